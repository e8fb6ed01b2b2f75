"""A connection to a pod's port through the API server, as a socket that only this process has."""

import asyncio
import socket
from contextlib import AsyncExitStack, suppress
from http.client import HTTPConnection, HTTPException
from typing import Final

import aiohttp

from sluice.kube.client import Kube, path_of
from sluice.kube.errors import UnavailableError

_PROTOCOL: Final = "v4.channel.k8s.io"
"""Each message begins with its channel. The first of a channel has only the port's number."""
_DATA, _ERROR = 0, 1
_CHUNK: Final = 256 * 1024
_PAGE_LIMIT: Final = 64 * 1024 * 1024
_PAGE_SECONDS: Final = 20.0


async def forward_port(kube: Kube, namespace: str, pod: str, port: int) -> tuple[socket.socket, asyncio.Task[str]]:
    """Connect to a pod. Return the socket, and the task that carries its bytes until either end closes.

    The task's result is the reason that the far end has closed; it is empty if the socket was closed first.

    Raises:
        KubeError: the API server refuses or doesn't answer.
    """
    async with AsyncExitStack() as stack:
        path = f"{path_of('v1', 'Pod', namespace, pod)}/portforward?ports={port}"
        caller_end, relay_end = socket.socketpair()
        stack.enter_context(relay_end)  # closed last, so that the task has its result when the reader notices
        try:
            stream = await stack.enter_async_context(kube.open_websocket(path, _PROTOCOL))
        except BaseException:
            caller_end.close()
            raise
        for end in (caller_end, relay_end):
            end.setblocking(False)
            end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4 * _CHUNK)
        task = asyncio.create_task(_carry(stack.pop_all(), stream, relay_end), name=f"port-forward to {pod}")
    try:
        await asyncio.sleep(0)  # a task that is cancelled before its start would close nothing
    except asyncio.CancelledError:
        caller_end.close()
        raise
    return caller_end, task


async def fetch_pod_page(kube: Kube, namespace: str, pod: str, port: int, target: str) -> str:
    """A page that a pod serves over HTTP. NetworkPolicies block the API server's proxy, but not a port-forward.

    Raises:
        KubeError: the API server refuses, or the pod doesn't return the complete page.
    """
    sock, tunnel = await forward_port(kube, namespace, pod, port)
    with sock:
        try:
            return await asyncio.to_thread(_get_page, sock, target)
        except (OSError, HTTPException) as error:
            why = tunnel.result() if tunnel.done() else ""
            raise UnavailableError(0, "", f"port {port} of pod {pod} returned no page: {why or error}") from error
        finally:
            tunnel.cancel()
            await asyncio.wait([tunnel])


def _get_page(sock: socket.socket, target: str) -> str:
    sock.settimeout(_PAGE_SECONDS)
    connection = HTTPConnection("localhost")
    connection.sock = sock
    connection.request("GET", target)
    with connection.getresponse() as response:
        page = response.read(_PAGE_LIMIT)
        if response.status != 200 or response.length or len(page) == _PAGE_LIMIT:
            raise HTTPException(f"the response with status {response.status} is an error, incomplete or too large")
    return page.decode(errors="replace")


async def _carry(stack: AsyncExitStack, stream: aiohttp.ClientWebSocketResponse, sock: socket.socket) -> str:
    async with stack:
        directions = [asyncio.create_task(_receive(stream, sock)), asyncio.create_task(_send(stream, sock))]
        try:
            return await next(asyncio.as_completed(directions))
        finally:
            for direction in directions:
                direction.cancel()
            await asyncio.wait(directions)


async def _receive(stream: aiohttp.ClientWebSocketResponse, sock: socket.socket) -> str:
    """Copy the pod's bytes from the WebSocket to the socket, and return the reason that the connection ended.

    The reason is empty if the local socket was closed.
    """
    loop = asyncio.get_running_loop()
    opened = set[int]()
    async for message in stream:
        if message.type is not aiohttp.WSMsgType.BINARY:
            return f"the connection to the API server broke: {message.data}"
        if not message.data:
            continue
        # A message starts with its channel's number. A channel's first message also has two bytes with the port.
        channel = message.data[0]
        content = memoryview(message.data)[1 if channel in opened else 3 :]
        opened.add(channel)
        if content and channel == _ERROR:
            return bytes(content).decode(errors="replace")
        try:
            await loop.sock_sendall(sock, content)
        except ConnectionError:
            return ""
    return "the pod closed the connection"


async def _send(stream: aiohttp.ClientWebSocketResponse, sock: socket.socket) -> str:
    loop = asyncio.get_running_loop()
    with suppress(ConnectionError):  # of the socket: it was closed with unread bytes
        while data := await loop.sock_recv(sock, _CHUNK):
            try:
                await stream.send_bytes(bytes([_DATA]) + data)
            except (aiohttp.ClientError, OSError) as error:
                return f"the connection to the API server broke: {error}"
    return ""
