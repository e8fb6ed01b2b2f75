"""The registry's client with servers on loopback: credentials, certificates, and answers that are no registry's."""

import asyncio
import ssl
from base64 import b64encode

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from harness.servers.schema_registry import StandInRegistry, serve
from harness.simulated_engine.world import CLUSTER, World
from harness.tls.certificates import CertificateAuthority
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.kafka import schema_registry

CA = CertificateAuthority("registry")
PAIR = CA.issue("server")


async def read_subject(url, secret=None):
    world = World()
    world.merge(CLUSTER, {"spec": {"schemaRegistry": {"url": url, "secretName": secret and "login"}}})
    world.put_secret(CLUSTER.namespace, "login", secret or {})
    async with world.context.schemas.open_registry(world.resource(CLUSTER)) as registry:
        return await registry.make_client("ns").read_subject("orders-value")


@pytest.fixture
def tls(tmp_path):
    (file := tmp_path / "server.pem").write_text(PAIR.cert_pem + PAIR.key_pem)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(file)
    context.load_verify_locations(cadata=CA.ca_pem)
    return context


@pytest.mark.parametrize(
    ("login", "header"),
    [
        ({"username": "me", "password": "pässword\n"}, "Basic " + b64encode("me:pässword".encode()).decode()),
        ({"token": "abc"}, "Bearer abc"),
    ],
)
async def test_a_password_or_token_logs_in_and_a_wrong_one_is_not_quoted(tls, login, header):
    with serve(StandInRegistry(), tls, header) as url:
        assert await read_subject(url, login | {"ca.crt": CA.ca_pem}) == []
        with pytest.raises(WaitingError, match=r"refuses the credentials \(Unauthorized: Bearer \(redacted\)\)"):
            await read_subject(url, {"token": "s3cret", "ca.crt": CA.ca_pem})


async def test_certificates_are_checked_both_ways(tls):
    tls.verify_mode, own = ssl.CERT_REQUIRED, {"tls.crt": PAIR.cert_pem, "tls.key": PAIR.key_pem}
    with serve(StandInRegistry(), tls) as url:
        assert await read_subject(url, own | {"ca.crt": CA.ca_pem}) == []
        for secret, why in (
            ({"ca.crt": CA.ca_pem}, "can't be reached"),
            (own | {"ca.crt": CertificateAuthority("other").ca_pem}, "isn't trusted"),
            ({"ca.crt": "no certificate"}, "can't be used"),
        ):
            with pytest.raises(WaitingError, match=why):
                await read_subject(url, secret)


def answer_version(**fields):
    def answer(request):
        number = request.path.rpartition("/")[2]
        if number == "versions":
            return web.json_response([1])
        following = [{"name": f"n{number}", "subject": "next", "version": int(number) + 1}]
        return web.json_response({"id": 1, "version": int(number), "schema": "{}", "references": following} | fields)

    return answer


@pytest.mark.parametrize(
    ("answer", "error", "why"),
    [
        (lambda _: web.Response(status=307, headers={"Location": "/moved"}), WaitingError, "redirects aren't followed"),
        (lambda _: web.Response(status=404), WaitingError, "correct schemaRegistry.url"),
        (lambda _: web.Response(text="<html>"), WaitingError, "correct schemaRegistry.url"),
        (lambda _: web.Response(status=503), WaitingError, "status 503"),
        (lambda _: web.json_response({"a": 1}), WaitingError, "returned the versions of"),
        (lambda _: web.Response(body=bytes(2**20 + 1)), UserError, "more than 1 MiB"),
        (lambda _: web.json_response(list(range(201))), UserError, "more than 200 versions"),
        (answer_version(), UserError, "more than 100 references"),
        (
            lambda _: web.Response(status=429, headers={"Retry-After": "60"}),
            WaitingError,
            "limiting the rate of requests",
        ),
        (answer_version(schemaType="XML"), WaitingError, "returned a version of"),
    ],
)
async def test_other_answers_end_in_a_message(answer, error, why):
    paths = []

    async def handle(request):
        paths.append(request.path)
        return answer(request)

    async with RawTestServer(handle, host="127.0.0.1") as server:
        with pytest.raises(error, match=why):
            await read_subject(str(server.make_url("/api/")))
    assert all(path.startswith("/api/subjects/") for path in paths)


@pytest.mark.parametrize(
    ("headers", "seconds"),
    [
        ({"Retry-After": "7"}, 7),
        ({"Retry-After": "Fri, 02 Jan 2026 10:00:09 GMT", "Date": "Fri, 02 Jan 2026 10:00:00 GMT"}, 9),
        ({"Retry-After": "soon"}, None),
        ({}, None),
    ],
)
async def test_status_429_says_how_long_to_wait(headers, seconds):
    async def handle(_):
        return web.Response(status=429, headers=headers)

    async with (
        RawTestServer(handle, host="127.0.0.1") as server,
        schema_registry.connect_by_http(schema_registry.RegistryAccess(str(server.make_url("")))) as send,
    ):
        with pytest.raises(schema_registry.RegistryBusyError) as raised:
            await send("GET", "/subjects", None)
    assert raised.value.seconds == seconds


async def test_a_request_beyond_the_limit_is_repeated_no_sooner_than_the_registry_asks():
    registry = StandInRegistry()
    registry.limit = 1
    with serve(registry) as url:
        assert await read_subject(url) == []
    *_, (refused_at, is_answered), (repeated_at, _) = registry.arrivals
    assert (is_answered, repeated_at - refused_at > 0.99) == (False, True)


async def test_a_silent_registry_is_given_up(monkeypatch):
    monkeypatch.setattr(schema_registry, "REQUEST_SECONDS", 0.05)
    async with RawTestServer(lambda _: asyncio.Event().wait(), host="127.0.0.1") as server:
        with pytest.raises(WaitingError, match="didn't respond within"):
            await read_subject(str(server.make_url("")))
