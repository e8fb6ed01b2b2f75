"""``python floor.py FILE``: measures the lower bound of a command's time, by sending only its requests.

`bench.commands.recording` writes these requests to the file.

It imports ``kubernetes``, and kafka-python if the command queries Kafka, but neither Sluice nor typer. It saves all
that a command could save: it collects no garbage, decodes no response, uses one connection for each broker and User,
and runs its connections at the same time, although a command needs one response for its next request.
"""

# ruff: noqa: E402

import gc

gc.disable()  # before the imports, during which the collector would run most often

import asyncio
import json
import socket
import ssl
import sys
import tempfile
from contextlib import AsyncExitStack
from typing import Any

import aiohttp
from kubernetes.aio.client.configuration import Configuration
from kubernetes.aio.client.rest import RESTClientObject
from kubernetes.aio.config import load_kube_config


async def send_requests(recording: dict[str, Any]) -> None:
    """Send all requests, and read their responses."""
    configuration = Configuration()
    await load_kube_config(client_configuration=configuration)
    token = await configuration.get_api_key_with_prefix("BearerToken", alias="authorization")
    connector = aiohttp.TCPConnector(ssl=RESTClientObject(configuration).ssl_context)
    headers = {"Authorization": token} if token else {}
    async with aiohttp.ClientSession(configuration.host, connector=connector, headers=headers) as session:
        await asyncio.gather(
            _query_kubernetes(session, recording["kubernetes"]),
            *(_query_broker(session, connection) for connection in recording["kafka"]),
        )


async def _query_kubernetes(session: aiohttp.ClientSession, requests: list[dict[str, Any]]) -> None:
    for request in requests:
        headers = {"Content-Type": request["content"]}
        async with session.request(request["method"], request["path"], json=request["body"], headers=headers) as reply:
            assert reply.ok or reply.status == 404, f"{request['path']}: {reply.status}"
            await reply.read()


async def _query_broker(session: aiohttp.ClientSession, connection: dict[str, Any]) -> None:
    import kafka  # noqa: F401 - a command can't encode its requests without it

    host, port = connection["address"]
    async with AsyncExitStack() as stack:
        if connection["forward"]:
            target = {"sock": await _forward_port(stack, session, connection["forward"])}
        else:
            target = {"host": host, "port": port}
        reader, writer = await asyncio.open_connection(**target, ssl=_make_context(connection), server_hostname=host)  # type: ignore[arg-type]
        stack.callback(writer.transport.abort)

        async def read_response() -> bytes:
            return await reader.readexactly(int.from_bytes(await reader.readexactly(4)))

        if connection["sasl_mechanism"]:
            await _log_in(connection, writer, read_response)
        writer.writelines(map(bytes.fromhex, connection["frames"]))
        for _ in connection["frames"]:
            await read_response()


def _make_context(connection: dict[str, Any]) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=connection["ca_pem"])
    if connection["cert_pem"]:
        with tempfile.NamedTemporaryFile("w") as file:
            print(connection["cert_pem"], connection["key_pem"], sep="\n", file=file, flush=True)
            context.load_cert_chain(file.name)
    return context


async def _log_in(connection: dict[str, Any], writer: asyncio.StreamWriter, read_response: Any) -> None:
    from kafka.net.sasl import get_sasl_mechanism
    from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

    async def exchange(request: Any) -> Any:
        request.with_header(0, "floor")
        writer.write(request.encode(version=1, header=True, framed=True))
        response = request.header.get_response_class().decode((await read_response())[4:])
        assert not response.error_code, response
        return response

    mechanism = connection["sasl_mechanism"]
    login = get_sasl_mechanism(mechanism)(
        sasl_mechanism=mechanism,
        security_protocol="SASL_SSL",
        sasl_plain_username=connection["username"],
        sasl_plain_password=connection["password"],
    )
    await exchange(SaslHandshakeRequest(mechanism=mechanism))
    while not login.is_done():
        response = await exchange(SaslAuthenticateRequest(auth_bytes=login.auth_bytes()))
        login.receive(bytes(response.auth_bytes))


async def _forward_port(stack: AsyncExitStack, session: aiohttp.ClientSession, path: str) -> socket.socket:
    """A socket that leads to a pod until ``stack`` is closed."""
    loop = asyncio.get_running_loop()
    near, far = socket.socketpair()
    stack.enter_context(far).setblocking(False)
    timeout = aiohttp.ClientWSTimeout(ws_close=0.01)
    stream = await stack.enter_async_context(session.ws_connect(path, protocols=["v4.channel.k8s.io"], timeout=timeout))

    async def send() -> None:
        while data := await loop.sock_recv(far, 1 << 18):
            await stream.send_bytes(b"\0" + data)

    async def receive() -> None:
        header = 3  # the channel's number, and in its first message also the port
        async for message in stream:
            if message.data[:1] == b"\0":
                await loop.sock_sendall(far, message.data[header:])
                header = 1
        far.shutdown(socket.SHUT_WR)

    for direction in (send, receive):
        stack.push_async_callback(_stop, asyncio.create_task(direction()))
    return near


async def _stop(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


if __name__ == "__main__":
    with open(sys.argv[1]) as recorded:
        asyncio.run(send_requests(json.load(recorded)))
    gc.freeze()  # otherwise Python searches all objects for garbage when it exits
