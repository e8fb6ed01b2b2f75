"""A connection to a broker: proofs in between, pauses that the broker asks for, and what is written at once."""

import asyncio
from collections import deque
from itertools import count, pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import FindCoordinatorRequest, MetadataRequest
from kafka.protocol.sasl import SaslAuthenticateRequest

from harness.simulation.kafka.listeners import Lost
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire import connection as wire
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_produce import FETCH, fetch_request
from sluice.kafka.wire.incoming import ConnectionLostError
from sluice.kafka.wire.socket_writer import first_bytes
from sluice.worker.kafka_sink import SendWindow
from tests.unit.kafka.sockets import open_socket_pair
from tests.unit.kafka.wire.responses import response
from tests.unit.worker.copying import Brokers


async def test_a_proof_in_between_holds_other_requests_and_uses_renewed_credentials() -> None:
    passwords = count()

    def settings() -> ConnectionSettings:
        password = f"secret-{next(passwords)}"
        brokers.kafka.set_password("me", password)
        return ConnectionSettings(bootstrap_servers=(), sasl_mechanism="PLAIN", username="me", password=password)

    async with Brokers() as brokers:
        brokers.session_ms, proofs = 50, brokers.asked[SaslAuthenticateRequest]
        connection = await Connection.open("127.0.0.1", brokers.port, settings)
        answered = 0

        async def ask() -> None:
            nonlocal answered
            while len(proofs) < 5:
                await connection.call(MetadataRequest(topics=[], allow_auto_topic_creation=False))
                answered += 1

        async with asyncio.timeout(60):
            await asyncio.gather(*(ask() for _ in range(20)))
        connection.close()
    assert answered > 100
    assert [proof.auth_bytes.split(b"\0")[2] for proof in proofs[:5]] == [b"secret-%d" % n for n in range(5)]


async def test_what_is_held_during_a_proof_fails_with_the_connection() -> None:
    async with Brokers() as brokers:
        connection = await Connection.open("127.0.0.1", brokers.port, lambda: ConnectionSettings(bootstrap_servers=()))
        connection._deferred = deque()
        asked = asyncio.ensure_future(connection.call(FindCoordinatorRequest(key="a", key_type=1)))
        await asyncio.sleep(0)
        assert connection.in_flight == 1
        connection.close()
        with pytest.raises(ConnectionLostError):
            await asked


async def test_a_broker_that_pauses_has_that_much_longer_to_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    # Whoever waits until the handshake's requests would have been late outlasts the test.
    monkeypatch.setattr("sluice.kafka.wire.connection.CONNECT_SECONDS", 3600)
    monkeypatch.setattr("sluice.kafka.wire.connection.REQUEST_SECONDS", 3600)
    async with Brokers() as brokers:
        connection = await Connection.open("127.0.0.1", brokers.port, lambda: ConnectionSettings(bootstrap_servers=()))
        brokers.script(FetchRequest, Lost.NEVER, Lost.NEVER)
        fetch = fetch_request(13, [], 100, 0)
        before = connection.send(FETCH, 13, (fetch,), 0.05)
        started = asyncio.get_running_loop().time()
        connection.throttle(200)
        after = connection.send(FETCH, 13, (fetch,), 0.05)
        left = connection.throttled
        assert 0.199 - (asyncio.get_running_loop().time() - started) <= left <= 0.2
        for answer in (before, after):
            with pytest.raises(ConnectionLostError, match="in time"):
                await answer
        assert asyncio.get_running_loop().time() - started >= 0.2, "not at once"
        connection.close()


def test_requests_begin_small_grow_alone_and_shrink_under_a_quota() -> None:
    pace = SendWindow(8 * 1024 * 1024)
    assert (pace.request_bytes, pace.in_flight) == (1024 * 1024, 1)
    for _ in range(2):
        pace.adapt(0)
    assert (pace.request_bytes, pace.in_flight) == (8 * 1024 * 1024, 5)
    pace.adapt(300)
    assert pace.request_bytes == 8 * 1024 * 1024, "a short pause is what a quota is for"
    for _ in range(20):
        pace.adapt(20_000)
    assert (pace.request_bytes, pace.in_flight) == (16 * 1024, 1)
    assert SendWindow(1000).in_flight == 5


@given(st.lists(st.binary(min_size=1, max_size=40_000), min_size=1, max_size=8), st.data())
def test_small_parts_share_a_tls_record_and_nothing_is_lost(parts: list[bytes], draw: st.DataObject) -> None:
    out = deque(memoryview(part) for part in parts)
    written = b""
    while out:
        first = bytes(first_bytes(out))
        assert bytes(first_bytes(out))[: len(first)] == first, "the same again, if it couldn't be written"
        assert len(out) == 1 or len(first) >= 16 * 1024
        sent = draw.draw(st.integers(1, len(first)))
        written += first[:sent]
        out[0] = out[0][sent:]
        if not len(out[0]):
            out.popleft()
    assert written == b"".join(parts)


async def test_what_comes_slowly_of_a_large_response_is_read_all_the_same(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(wire, "_PATIENCE_SECONDS", 0.01)
    data = response(1, 400_000)
    with open_socket_pair() as (broker, ours):
        connection = Connection(ours, "broker:9092", lambda: ConnectionSettings(bootstrap_servers=()))
        asyncio.get_running_loop().add_reader(ours.fileno(), connection._on_readable)
        answer = connection.send(FETCH, 13, (), 60)
        async with asyncio.timeout(60):
            for begin, end in pairwise((0, 100_000, 110_000, 110_001, 400_007, len(data))):
                broker.sendall(data[begin:end])
                while connection._incoming.received < end:  # noqa: ASYNC110
                    await asyncio.sleep(0.001)
            assert await answer == data[9:]
        connection.close()
