"""A connection that fails is told with its cause."""

import asyncio
import ssl
from contextlib import asynccontextmanager

import pytest

from harness.tls.certificates import CertificateAuthority
from sluice.kafka.connection_diagnosis import diagnose_connection
from sluice.kafka.errors import NOT_ACCEPTED
from sluice.kafka.settings import ConnectionSettings
from tests.unit.worker.copying import Brokers

LOGIN = {"sasl_mechanism": "PLAIN", "username": "sluice", "password": "mistyped"}


@asynccontextmanager
async def serve(context):
    """The address of a server that hangs up after the first bytes."""

    async def hang_up(reader, writer):
        await reader.read(1)
        writer.close()

    async with await asyncio.start_server(hang_up, "127.0.0.1", 0, ssl=context) as server:
        yield (f"127.0.0.1:{server.sockets[0].getsockname()[1]}",)


@pytest.fixture(scope="module")
def private_tls(tmp_path_factory):
    pair, path = CertificateAuthority("private").issue("broker"), tmp_path_factory.mktemp("tls") / "pair.pem"
    path.write_text(pair.cert_pem + pair.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(path)
    return context


async def test_a_diagnosis_names_each_address():
    told = (await diagnose_connection(ConnectionSettings(bootstrap_servers=("127.0.0.1:1", "127.0.0.1:bad")))).message
    assert "can't be reached: 127.0.0.1:1: " in told
    assert "; 127.0.0.1:bad: " in told


async def test_a_refused_password_is_told_as_the_broker_says_it():
    async with Brokers() as brokers:
        error = await diagnose_connection(ConnectionSettings(bootstrap_servers=(f"127.0.0.1:{brokers.port}",), **LOGIN))
    assert error.code == NOT_ACCEPTED
    assert "mistyped" not in error.message


@pytest.mark.parametrize(
    ("port_has_tls", "tls", "words"),
    [
        (True, False, "expects TLS: set spec.external.tls"),
        (True, True, "specify its CA in spec.external.tls.caSecretRef"),
        (False, True, "this port may not use TLS"),
        (False, False, "perhaps it rejects the credentials"),
    ],
)
async def test_tls_that_doesnt_fit_the_port_isnt_blamed_on_the_password(private_tls, port_has_tls, tls, words):
    async with serve(private_tls if port_has_tls else None) as address:
        assert (
            words
            in (await diagnose_connection(ConnectionSettings(bootstrap_servers=address, tls=tls, **LOGIN))).message
        )
