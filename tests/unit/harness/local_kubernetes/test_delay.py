"""The slow network of the embedded Kubernetes."""

import asyncio
import time
from functools import partial

import pytest

from harness.local_kubernetes.embedded import delay


async def test_questions_and_answers_arrive_whole_and_late(monkeypatch: pytest.MonkeyPatch) -> None:
    async def shout(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write((await reader.read()).upper())
        await writer.drain()
        writer.close()

    server = await asyncio.start_server(shout, "127.0.0.1")
    monkeypatch.setattr(delay, "original_destination", lambda _: server.sockets[0].getsockname())
    slow = await asyncio.start_server(partial(delay.serve, 0.05), "127.0.0.1")
    async with server, slow:
        begun = time.monotonic()
        reader, writer = await asyncio.open_connection(*slow.sockets[0].getsockname())
        writer.write(b"word " * 100_000)
        writer.write_eof()
        assert await reader.read() == b"WORD " * 100_000
        assert time.monotonic() - begun >= 0.1
        writer.close()
