"""Each kind of outgoing HTTP request keeps the rules of docs/reference/outgoing-connections.md.

All servers and proxies here are the tests' own, on 127.0.0.1.
"""

import asyncio
import base64
import json
import socket
import tracemalloc
import zlib
from collections.abc import Awaitable, Callable
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass
from functools import cache
from types import SimpleNamespace
from unittest.mock import AsyncMock
from urllib.parse import urlsplit

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from sluice.api.tokens import Oidc
from sluice.archive.errors import ArchiveError, BucketRefusedError, BucketUnreachableError, DamagedArchiveError
from sluice.archive.keys.root_keys import VaultAddress, VaultRootKey
from sluice.archive.store import cloud_store
from sluice.archive.store.interface import BucketAddress, open_signed_reader, open_store
from sluice.engine.cluster import token_keys
from sluice.http_requests import KIB, MIB, ResponseTooLargeError, open_session, send_request
from sluice.kafka.schema_registry import RegistryAccess, RegistryError, connect_by_http
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.supervisors import SupervisorClient, SupervisorError
from sluice.kafka.token_sources import ClientCredentials
from sluice.kafka.tokens import TokenError
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import read_log_recovery
from sluice.observability.promql import PrometheusClient
from sluice.plan.cluster.listeners.token_listeners import UnusableError
from tests.support.loopback_tls import make_loopback_tls

ERRORS = (TokenError, RegistryError, ArchiveError, FetchError, UnusableError, SupervisorError)
RANGE = 1000
"""The bytes that `read_signed_url` requests."""


async def fetch_token(url, ca):
    await ClientCredentials(url=url, client_id="app", client_secret="secret", ca_pem=ca).fetch()


async def fetch_issuer_keys(url, ca):
    secret = {"data": {"ca.crt": base64.b64encode((ca or "").encode()).decode()}}
    keys = token_keys.TokenKeys(SimpleNamespace(kube=SimpleNamespace(get=AsyncMock(return_value=secret))))
    reference = SimpleNamespace(name="issuer", key="ca.crt") if ca else None
    await keys._read_oidc_keys("kafka", Oidc.model_construct(issuer=url, jwks_uri=url, ca_secret_ref=reference))


async def query_registry(url, ca):
    async with connect_by_http(RegistryAccess(url, ca_pem=ca)) as send:
        await send("GET", "/subjects", None)


async def query_vault(url, ca):
    await VaultRootKey(VaultAddress(url=url, ca=ca, token="token")).create("archive")


async def read_signed_url(url, ca, at=0, size=RANGE):
    reader = open_signed_reader(ca)
    try:
        return await reader.read(f"{url}/pack?signature=hidden", at, size)
    finally:
        await reader.close()


async def query_prometheus(url, ca):
    async with PrometheusClient(url, ca_pem=ca) as client:
        await client.ask("up")


async def read_node_metrics(url, _ca):
    await read_log_recovery(urlsplit(url).netloc)


async def query_supervisor(url, ca):
    client = SupervisorClient()
    client.address = lambda host: host
    await client.list_stray_folders(urlsplit(url).netloc, ConnectionSettings(bootstrap_servers=(), tls=True, ca_pem=ca))


@dataclass(frozen=True)
class Caller:
    """A kind of request, and its released rules. ``too_large`` is part of its message about a large response."""

    send: Callable[[str, str | None], Awaitable[object]]
    limit: int
    too_large: str
    uses_proxy: bool
    adds_ca: bool = False
    has_tls: bool = True
    status: int = 200


CALLERS = [
    Caller(fetch_token, 256 * KIB, "more than 256 KiB", uses_proxy=True),
    Caller(fetch_issuer_keys, 16 * MIB, "larger than 16 MiB", uses_proxy=True),
    Caller(query_registry, MIB, "more than 1 MiB", uses_proxy=True),
    Caller(query_vault, 4 * MIB, "more than 4 MiB", uses_proxy=True, adds_ca=True),
    Caller(read_signed_url, RANGE, "than the range", uses_proxy=True, adds_ca=True, status=206),
    Caller(query_prometheus, 16 * MIB, "larger than 16 MiB", uses_proxy=False),
    Caller(read_node_metrics, 16 * MIB, "larger than 16 MiB", uses_proxy=False, has_tls=False),
    Caller(query_supervisor, 32 * MIB, "larger than 32 MiB", uses_proxy=False),
]


def for_each(callers):
    return pytest.mark.parametrize("caller", callers, ids=lambda caller: caller.send.__name__)


@pytest.fixture(autouse=True)
def only_loopback(monkeypatch, tmp_path):
    """Every host name leads to 127.0.0.1, and neither the machine's proxies nor its CAs take part."""
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda _, *args, **kwargs: resolve("127.0.0.1", *args, **kwargs))
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)
    (tmp_path / "system.pem").write_text(make_loopback_tls(tmp_path, "unrelated")[1])
    (tmp_path / "empty").mkdir()
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "system.pem"))
    monkeypatch.setenv("SSL_CERT_DIR", str(tmp_path / "empty"))


@pytest.fixture
def serve(tmp_path):
    """Starts a server, and yields its ``url``, its ``ca``, and the ``requests`` that have reached it."""

    @asynccontextmanager
    async def start(respond, *, tls=False):
        context, ca = make_loopback_tls(tmp_path) if tls else (None, None)
        requests = []

        async def record(request):
            requests.append(SimpleNamespace(path=request.path, port=request.transport.get_extra_info("peername")[1]))
            return await respond(request)

        server = RawTestServer(record, host="127.0.0.1")
        await server.start_server(ssl=context)
        try:
            yield SimpleNamespace(url=str(server.make_url("")).rstrip("/"), ca=ca, requests=requests)
        finally:
            await server.close()

    return start


def respond_with(status, body=b"", **headers):
    async def respond(_):
        return web.Response(status=status, body=body, headers=headers)

    return respond


def declare_too_much(status, limit):
    """Announces one byte more than the limit, and never sends it. A client that waits for the body would time out."""

    async def respond(request):
        response = web.StreamResponse(status=status, headers={"Content-Length": str(limit + 1)})
        await response.prepare(request)
        await response.write(b"{")
        await asyncio.Event().wait()

    return respond


def stream_without_end(status, _limit=None):
    """Sends chunks until the client hangs up."""

    async def respond(request):
        response = web.StreamResponse(status=status)
        await response.prepare(request)
        with suppress(ConnectionError):
            while True:
                await response.write(bytes(64 * KIB))
                await asyncio.sleep(0)
        return response

    return respond


@cache
def compress_zeros():
    """128 MiB in about 130 KiB of gzip, which is below every limit except that of the range."""
    compressor = zlib.compressobj(wbits=31)
    return b"".join([*(compressor.compress(bytes(MIB)) for _ in range(128)), compressor.flush()])


def compress_too_much(status, _limit=None):
    return respond_with(status, compress_zeros(), **{"Content-Encoding": "gzip"})


@asynccontextmanager
async def at_most_in_memory(size):
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < size
    finally:
        tracemalloc.stop()


@for_each(CALLERS)
@pytest.mark.parametrize("too_much", [declare_too_much, stream_without_end, compress_too_much])
async def test_a_response_beyond_the_limit_ends_in_a_message_and_is_not_kept_in_memory(serve, caller, too_much):
    respond = too_much(caller.status, caller.limit)
    async with serve(respond, tls=caller.has_tls) as server, at_most_in_memory(caller.limit + 16 * MIB):
        with pytest.raises(ERRORS, match=caller.too_large) as raised:
            await caller.send(server.url, server.ca)
    assert "hidden" not in str(raised.value)


@pytest.mark.parametrize("form", ["declared", "chunked", "compressed"])
async def test_a_body_may_be_exactly_as_large_as_the_limit(serve, form):
    body = b"0123456789" * 50_000

    async def respond(_):
        response = web.Response(body=body)
        if form == "chunked":
            response.enable_chunked_encoding()
        if form == "compressed":
            response.enable_compression(web.ContentCoding.gzip)
        return response

    async with serve(respond) as server, open_session(30) as session:
        assert (await send_request(session, "GET", server.url, limit=len(body))).body == body
        with pytest.raises(ResponseTooLargeError, match="499,999 bytes"):
            await send_request(session, "GET", server.url, limit=len(body) - 1)


@pytest.mark.parametrize(
    ("send", "status", "words"),
    [
        (fetch_token, 503, "Sluice will retry"),
        (query_vault, 503, "is sealed"),
        (query_vault, 403, "Renew the token"),
        (read_signed_url, 503, "HTTP 503"),
        (read_signed_url, 403, "has expired or was rejected"),
    ],
)
async def test_a_large_error_page_is_explained_by_its_status(serve, monkeypatch, send, status, words):
    monkeypatch.setattr("sluice.archive.store.busy_retries.PAUSES", ())
    async with serve(stream_without_end(status)) as server:
        with pytest.raises(ERRORS, match=words):
            await send(server.url, None)


async def reaches(server, send, ca=None, url=None):
    """Whether a request arrives. The servers' responses are of no use to the callers, so their errors don't count."""
    before = len(server.requests)
    with suppress(*ERRORS):
        await send(url or server.url, ca)
    return len(server.requests) > before


@for_each([caller for caller in CALLERS if caller.has_tls])
async def test_a_given_ca_replaces_those_of_the_system_or_adds_to_them(serve, tmp_path, caller):
    _, other_ca = make_loopback_tls(tmp_path, "other")
    async with serve(respond_with(404), tls=True) as server:
        assert await reaches(server, caller.send, server.ca)
        with pytest.raises(ERRORS, match=r"isn't trusted|TLS .* failed"):
            await caller.send(server.url, other_ca)
        (tmp_path / "system.pem").write_text(server.ca)
        # Another text, because the registry's client keeps its TLS context for each CA.
        assert await reaches(server, caller.send, f"{other_ca}\n") == caller.adds_ca


async def test_a_buckets_ca_adds_to_the_systems_except_in_requests_for_versions(serve, tmp_path, monkeypatch):
    monkeypatch.setattr(cloud_store, "RETRIES", 0)
    _, other_ca = make_loopback_tls(tmp_path, "other")
    credentials = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret"}
    async with serve(respond_with(200, b"data"), tls=True) as server:
        (tmp_path / "system.pem").write_text(server.ca)
        store = open_store(
            BucketAddress(url="s3://acme", endpoint=server.url, region=None, credentials=credentials, ca=other_ca)
        )
        assert await store.get("a") == b"data"
        with pytest.raises(BucketRefusedError, match="isn't trusted"):
            await store.get_oldest("a")


@for_each(CALLERS)
async def test_the_proxy_is_used_only_for_servers_that_may_be_outside_of_kubernetes(monkeypatch, caller):
    arrived = []

    @asynccontextmanager
    async def listen(name):
        async def refuse(reader, writer):
            with closing(writer):
                arrived.append(name)
                await reader.read(4096)
                writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")

        async with await asyncio.start_server(refuse, "127.0.0.1", 0) as server:
            yield server.sockets[0].getsockname()[1]

    async with listen("proxy") as proxy_port, listen("server") as port:
        for name in ("HTTP_PROXY", "HTTPS_PROXY"):
            monkeypatch.setenv(name, f"http://me:hunter2@127.0.0.1:{proxy_port}")
        # A host name, because a loopback address never has a proxy.
        with pytest.raises(ERRORS) as raised:
            await caller.send(f"https://server.test:{port}", None)
        assert set(arrived) == {"proxy" if caller.uses_proxy else "server"}
        assert ("the proxy" in str(raised.value)) == caller.uses_proxy
        assert "hunter2" not in str(raised.value)

        arrived.clear()
        monkeypatch.setenv("NO_PROXY", "server.test")
        with pytest.raises(ERRORS):
            await caller.send(f"https://server.test:{port}", None)
        assert set(arrived) == {"server"}


@for_each(CALLERS)
@pytest.mark.parametrize("status", [302, 307])
async def test_a_redirect_is_not_followed(serve, caller, status):
    async with serve(respond_with(status, Location="/moved"), tls=caller.has_tls) as server:
        assert await reaches(server, caller.send, server.ca)
    assert "/moved" not in [request.path for request in server.requests]


PACK = bytes(range(251)) * 8000


async def send_range(request):
    return web.Response(status=206, body=PACK[request.http_range])


async def test_ranges_of_signed_urls_share_one_connection(serve):
    reader = open_signed_reader()
    async with serve(send_range) as server:
        for at, size in ((0, 1), (7, 1_500_000), (len(PACK) - 10, 10)):
            assert await reader.read(f"{server.url}/pack", at, size) == PACK[at : at + size]
        await reader.close()
    assert len({request.port for request in server.requests}) == 1


@pytest.mark.parametrize(("at", "size"), [(0, 1), (300_000, 900_000), (len(PACK) - 5, 5), (0, len(PACK))])
async def test_a_store_that_ignores_the_range_still_gives_the_right_bytes(serve, at, size):
    async with serve(respond_with(200, PACK)) as server:
        assert await read_signed_url(server.url, None, at, size) == PACK[at : at + size]


async def test_of_a_whole_object_only_the_range_is_kept_in_memory(serve):
    async with serve(stream_without_end(200)) as server, at_most_in_memory(16 * MIB):
        assert await read_signed_url(server.url, None, 32 * MIB, RANGE) == bytes(RANGE)


@pytest.mark.parametrize("respond", [send_range, respond_with(200, PACK)], ids=["range", "whole object"])
async def test_a_pack_that_ends_within_the_range_is_damaged(serve, respond):
    async with serve(respond) as server:
        with pytest.raises(DamagedArchiveError, match="too short"):
            await read_signed_url(server.url, None, len(PACK) - 5, 6)


async def test_a_connection_that_breaks_within_the_range_is_no_damage_of_the_archive(serve):
    async def hang_up(request):
        response = web.StreamResponse(status=206, headers={"Content-Length": str(RANGE)})
        await response.prepare(request)
        await response.write(bytes(RANGE // 2))
        request.transport.close()
        return response

    async with serve(hang_up) as server:
        with pytest.raises(BucketUnreachableError):
            await read_signed_url(server.url, None)


async def test_a_token_endpoint_with_a_ca_that_is_no_certificate_is_not_contacted(serve):
    async with serve(respond_with(200, json.dumps({"access_token": "token"}))) as server:
        with pytest.raises(TokenError, match="provide a PEM certificate"):
            await fetch_token(server.url, "no certificate")
    assert not server.requests
