"""A socket to a pod, through an API server's WebSocket."""

import asyncio
import secrets
from collections.abc import AsyncIterator

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from kubernetes.aio.client.configuration import Configuration

from sluice.kube.client import Kube
from sluice.kube.errors import ForbiddenError, UnavailableError
from sluice.kube.port_forward import fetch_pod_page, forward_port

RESPONSES = {
    "sized": b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nup 1\n",
    "chunked": b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nup\r\n3\r\n 1\n\r\n0\r\n\r\n",
    "cut": b"HTTP/1.1 200 OK\r\nContent-Length: 50\r\n\r\nup 1\n",
    "failing": b"HTTP/1.1 500 Error\r\nContent-Length: 0\r\n\r\n",
}
"""The HTTP responses of pods, by the pods' names."""


@pytest.fixture
def requests() -> list[web.Request]:
    return []


@pytest.fixture
async def address(requests: list[web.Request]) -> AsyncIterator[str]:
    """An API server whose pod ``echo`` sends back what it gets, and whose pod ``deaf`` listens at no port."""

    async def forward(request: web.Request) -> web.StreamResponse:
        requests.append(request)
        if request.match_info["pod"] == "private":
            raise web.HTTPForbidden
        stream = web.WebSocketResponse(protocols=["v4.channel.k8s.io"])
        await stream.prepare(request)
        for channel in (b"\0", b"\1"):
            await stream.send_bytes(channel + int(request.query["ports"]).to_bytes(2, "little"))
        if request.match_info["pod"] == "deaf":
            await stream.send_bytes(b"\1connection refused")
        if response := RESPONSES.get(request.match_info["pod"]):
            assert (await stream.receive_bytes()).startswith(b"\0GET /metrics HTTP/1.1\r\n")
            await stream.send_bytes(b"\0" + response)
            return stream
        async for message in stream:
            await stream.send_bytes(message.data)
        return stream

    app = web.Application()
    app.router.add_get("/api/v1/namespaces/shop/pods/{pod}/portforward", forward)
    async with TestServer(app) as running:
        yield str(running.make_url("/")).rstrip("/")


async def test_bytes_pass_whole_and_in_order_and_closing_the_socket_ends_the_tunnel(address: str) -> None:
    sent = secrets.token_bytes(5_000_000)
    sock, tunnel = await forward_port(Kube(Configuration(host=address)), "shop", "echo", 9093)
    reader, writer = await asyncio.open_connection(sock=sock)
    writer.write(sent)
    assert await reader.readexactly(len(sent)) == sent
    writer.close()
    assert await tunnel == ""


async def test_a_port_that_takes_no_connection_closes_the_socket_and_says_why(address: str) -> None:
    sock, tunnel = await forward_port(Kube(Configuration(host=address)), "shop", "deaf", 9093)
    with sock:
        assert await tunnel == "connection refused"
        assert sock.recv(1) == b""


async def test_a_tunnel_that_is_cancelled_at_once_closes_its_socket(address: str) -> None:
    sock, tunnel = await forward_port(Kube(Configuration(host=address)), "shop", "echo", 9093)
    with sock:
        tunnel.cancel()
        await asyncio.wait([tunnel])
        assert sock.recv(1) == b""


async def test_it_has_the_kubeconfigs_token_impersonation_and_proxy(address: str, requests: list[web.Request]) -> None:
    configuration = Configuration(host="http://127.0.0.1:1", api_key={"BearerToken": "Bearer secret"})
    configuration.proxy = address
    kube = Kube(configuration)
    kube._as = [("Impersonate-User", "ann"), ("Impersonate-Group", "a"), ("Impersonate-Group", "b")]
    with pytest.raises(ForbiddenError):
        await forward_port(kube, "shop", "private", 9093)
    headers = requests[0].headers
    assert (headers["Host"], headers["Authorization"]) == ("127.0.0.1:1", "Bearer secret")
    assert (headers["Impersonate-User"], headers.getall("Impersonate-Group")) == ("ann", ["a", "b"])


@pytest.mark.parametrize("pod", ["sized", "chunked"])
async def test_a_page_is_read_through_a_tunnel(address: str, pod: str) -> None:
    assert await fetch_pod_page(Kube(Configuration(host=address)), "shop", pod, 9404, "/metrics") == "up 1\n"


@pytest.mark.parametrize(("pod", "why"), [("deaf", "connection refused"), ("cut", "no page"), ("failing", "no page")])
async def test_a_missing_or_partial_page_is_an_error(address: str, pod: str, why: str) -> None:
    with pytest.raises(UnavailableError, match=why):
        await fetch_pod_page(Kube(Configuration(host=address)), "shop", pod, 9404, "/metrics")
