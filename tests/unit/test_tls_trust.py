"""A private CA without the extensions that RFC 5280 asks for is accepted wherever a user names it, and only then."""

import asyncio
import ssl

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from kubernetes.aio.client.configuration import Configuration

from harness.tls.certificates import CertificateAuthority
from sluice.archive.store.interface import build_tls_context
from sluice.handlers import startup
from sluice.kafka.settings import ConnectionSettings
from sluice.kube.connections import KubeConnections
from sluice.observability.trace_sender import SpanSender
from sluice.observability.tracing import FinishedSpan

CA = CertificateAuthority("company")
OTHER_CA = CertificateAuthority("other")


@pytest.fixture
def paths():
    """The paths that the server has been asked for."""
    return []


@pytest.fixture
async def url(tmp_path, paths):
    pair = CA.issue("server")
    (tmp_path / "server.pem").write_text(pair.cert_pem + pair.key_pem)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server.pem")

    async def answer(request):
        paths.append(request.path)
        return web.Response()

    server = RawTestServer(answer)
    await server.start_server(ssl=tls)
    yield f"https://127.0.0.1:{server.port}"
    await server.close()


async def is_trusted(url, context):
    try:
        async with aiohttp.ClientSession() as session, session.get(url, ssl=context):
            return True
    except aiohttp.ClientConnectorCertificateError:
        return False


async def for_kafka(ca_pem, _monkeypatch):
    return ConnectionSettings(bootstrap_servers=("127.0.0.1:9092",), tls=True, ca_pem=ca_pem).ssl_context()


async def for_buckets_and_vault(ca_pem, _monkeypatch):
    return build_tls_context(ca_pem)


async def for_the_api_server(ca_pem, _monkeypatch):
    configuration = Configuration()
    configuration.ca_cert_data = ca_pem
    connections = KubeConnections(configuration)
    await connections.close()
    return connections.ssl_context


async def for_kopfs_watches(ca_pem, monkeypatch):
    found = startup.kopf.ConnectionInfo(server="https://127.0.0.1", ca_data=ca_pem)
    monkeypatch.setattr(startup, "_find_credentials", lambda: found)
    return startup.login().as_ssl_context()


async def test_pythons_default_checks_reject_the_ca_of_these_tests(url):
    assert not await is_trusted(url, ssl.create_default_context(cadata=CA.ca_pem))


@pytest.mark.parametrize("create", [for_kafka, for_buckets_and_vault, for_the_api_server, for_kopfs_watches])
async def test_a_client_trusts_the_named_ca_and_no_other(create, url, monkeypatch):
    assert await is_trusted(url, await create(CA.ca_pem, monkeypatch))
    assert not await is_trusted(url, await create(OTHER_CA.ca_pem, monkeypatch))


@pytest.mark.parametrize(("authority", "expected"), [(CA, ["/v1/traces"]), (OTHER_CA, [])])
async def test_traces_reach_only_a_collector_with_the_named_ca(authority, expected, url, paths, tmp_path, monkeypatch):
    for name in ("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"):  # requests prefers these to the exporter's CA
        monkeypatch.delenv(name, raising=False)
    (tmp_path / "ca.pem").write_text(authority.ca_pem)
    variables = {
        "OTEL_EXPORTER_OTLP_ENDPOINT": url,
        "OTEL_EXPORTER_OTLP_CERTIFICATE": str(tmp_path / "ca.pem"),
        "OTEL_EXPORTER_OTLP_TIMEOUT": "30" if expected else "1",
    }
    sender = SpanSender(variables, "test")
    sender.send(FinishedSpan(name="step", start=1, end=2, attributes={}))
    await asyncio.to_thread(sender.close, 40)
    assert paths == expected
