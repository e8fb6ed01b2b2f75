"""Responses as they come over TLS: whole, and without being woken for each TLS record."""

import select
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.tls.certificates import CertificateAuthority
from sluice.kafka.wire.incoming import ConnectionLostError, ResponseReader
from sluice.tls_trust import create_client_context
from tests.unit.kafka.sockets import open_socket_pair
from tests.unit.kafka.wire.responses import response


@contextmanager
def encrypted(folder: Path) -> Iterator[tuple[ssl.SSLSocket, ssl.SSLSocket]]:
    """Two ends of a TLS connection; the second one doesn't block."""
    ca = CertificateAuthority("test CA")
    pair = ca.issue("broker")
    (folder / "broker.pem").write_text(pair.key_pem + pair.cert_pem)
    theirs = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    theirs.load_cert_chain(folder / "broker.pem")
    with open_socket_pair() as (one, other):
        other.setblocking(True)
        accepted: list[ssl.SSLSocket] = []
        accepting = threading.Thread(target=lambda: accepted.append(theirs.wrap_socket(one, server_side=True)))
        accepting.start()
        ours = create_client_context(ca.ca_pem).wrap_socket(other, server_hostname="127.0.0.1")
        accepting.join()
        ours.setblocking(False)
        with accepted[0], ours:
            yield accepted[0], ours


@pytest.mark.parametrize("piece", [32_768, 16_383, 999])
def test_responses_over_tls_arrive_whole_however_they_are_cut(piece: int, tmp_path: Path) -> None:
    sizes = (1, 700_000, 5, 17_500, 300_001, 2_000_000, 16_384, 1)
    responses = [response(number, size) for number, size in enumerate(sizes)]
    data = b"".join(responses)
    with encrypted(tmp_path) as (broker, ours):

        def send() -> None:
            for at in range(0, len(data), piece):
                broker.sendall(data[at : at + piece])

        sending = threading.Thread(target=send)
        sending.start()
        incoming = ResponseReader(ours, "broker:9093", lambda: None)
        found: list[bytes] = []
        while len(found) < len(responses):
            assert select.select([ours], [], [], 60)[0]
            found += [
                (len(body) + 4).to_bytes(4, "big") + id.to_bytes(4, "big") + body for id, body in incoming.receive()
            ]
        sending.join()
    assert found == responses


def test_more_of_a_large_response_has_to_come_before_it_is_read_on() -> None:
    data = response(1, 400_000)
    with open_socket_pair() as (broker, ours):
        incoming = ResponseReader(ours, "broker:9092", lambda: None)
        broker.sendall(data[:8])
        assert select.select([ours], [], [], 60)[0]
        assert not list(incoming.receive())
        broker.sendall(data[8:60_000])
        assert not select.select([ours], [], [], 0)[0]
        sending = threading.Thread(target=broker.sendall, args=(data[60_000:],))
        sending.start()
        found: list[tuple[int, memoryview]] = []
        while not found:
            assert select.select([ours], [], [], 60)[0]
            found += incoming.receive()
        sending.join()
        broker.sendall(response(2, 1))
        assert select.select([ours], [], [], 60)[0]
        found += incoming.receive()
    assert [(number, bytes(body)) for number, body in found] == [(1, data[8:]), (2, response(2, 1)[8:])]


def test_a_broker_that_hangs_up_within_a_response_is_noticed(tmp_path: Path) -> None:
    with encrypted(tmp_path) as (broker, ours):
        incoming = ResponseReader(ours, "broker:9093", lambda: None)
        broker.sendall(response(1, 400_000)[:50_000])
        broker.close()

        def read_on() -> None:
            while select.select([ours], [], [], 60)[0]:
                assert not list(incoming.receive())

        with pytest.raises(ConnectionLostError):
            read_on()
