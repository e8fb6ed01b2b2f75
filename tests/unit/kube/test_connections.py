"""How connections to the API server are opened and kept."""

import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from kubernetes.aio.client.configuration import Configuration

from sluice.kube import connections
from sluice.kube.client import Kube
from sluice.kube.connections import TimeSlots


def test_what_is_asked_for_at_once_is_started_one_after_the_other() -> None:
    turns = TimeSlots(0.5)
    assert [turns.wait(100.0) for _ in range(3)] == [0.0, 0.5, 1.0]
    assert turns.wait(101.25) == 0.25
    assert turns.wait(200.0) == 0.0


async def test_requests_side_by_side_have_a_connection_each_and_leave_it_to_later_ones() -> None:
    together, peers = asyncio.Barrier(5), []

    async def answer(request: web.Request) -> web.Response:
        assert request.transport is not None
        peers.append(request.transport.get_extra_info("peername"))
        await together.wait()
        return web.json_response({"kind": "Version"})

    app = web.Application()
    app.router.add_get("/version", answer)
    async with TestServer(app) as running:
        kube = Kube(Configuration(host=str(running.make_url("/")).rstrip("/")))
        for _ in range(2):
            await asyncio.gather(*(kube.version() for _ in range(5)))
        await kube.close()
    assert len(peers) == 10
    assert len(set(peers)) == 5


async def test_after_a_burst_one_connection_gets_all_requests_so_that_the_others_become_idle() -> None:
    together, peers = asyncio.Barrier(5), []

    async def answer(request: web.Request) -> web.Response:
        assert request.transport is not None
        peers.append(request.transport.get_extra_info("peername"))
        if len(peers) <= together.parties:
            await together.wait()
        return web.json_response({"kind": "Version"})

    app = web.Application()
    app.router.add_get("/version", answer)
    async with TestServer(app) as running:
        kube = Kube(Configuration(host=str(running.make_url("/")).rstrip("/")))
        await asyncio.gather(*(kube.version() for _ in range(5)))
        for _ in range(10):
            await kube.version()
        await kube.close()
    assert (len(set(peers[:5])), len(set(peers[5:]))) == (5, 1)


async def test_only_new_connections_wait_for_a_time_slot(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "APART_SECONDS", 0.1)
    loop, together, arrivals = asyncio.get_running_loop(), asyncio.Barrier(3), []

    async def answer(_: web.Request) -> web.Response:
        arrivals.append(loop.time())
        await together.wait()
        return web.json_response({"kind": "Version"})

    app = web.Application()
    app.router.add_get("/version", answer)
    async with TestServer(app) as running:
        kube = Kube(Configuration(host=str(running.make_url("/")).rstrip("/")))
        started = loop.time()
        await asyncio.gather(*(kube.version() for _ in range(3)))
        assert arrivals[-1] - started >= 0.19

        monkeypatch.setattr(TimeSlots, "wait", lambda *_: pytest.fail("an open connection needs no slot"))
        await asyncio.gather(*(kube.version() for _ in range(3)))
        await kube.close()


async def test_a_command_opens_its_connections_without_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "APART_SECONDS", 3600)
    together = asyncio.Barrier(3)

    async def answer(_: web.Request) -> web.Response:
        await together.wait()
        return web.json_response({"kind": "Version"})

    app = web.Application()
    app.router.add_get("/version", answer)
    async with TestServer(app) as running, asyncio.timeout(20):
        kube = Kube(Configuration(host=str(running.make_url("/")).rstrip("/")), is_paced=False)
        await asyncio.gather(*(kube.version() for _ in range(3)))
        await kube.close()


async def test_closing_the_client_closes_its_idle_connections() -> None:
    closed = asyncio.Event()

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}")
        await reader.read()
        writer.close()
        closed.set()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        kube = Kube(Configuration(host=f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"))
        await kube.version()
        assert not closed.is_set()
        await kube.close()
        await asyncio.wait_for(closed.wait(), connections.KEPT_SECONDS / 2)
