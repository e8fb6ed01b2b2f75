"""kafka-python's real connection manager and its thread, against the double of Kafka on this machine's ports."""

import asyncio
import random
import socket
import threading
import time
from collections.abc import AsyncIterator
from unittest.mock import Mock

import pytest
from kafka.protocol.metadata import MetadataRequest

from harness.simulation.kafka.cluster import Kafka
from harness.simulation.kafka.listeners import Listeners
from sluice.kafka.admin.requests import RequestChannel
from sluice.kafka.settings import ConnectionSettings


async def connect_socket(host: str, port: int, _: ConnectionSettings) -> socket.socket:
    sock = socket.socket()
    sock.setblocking(False)
    await asyncio.get_running_loop().sock_connect(sock, (host, port))
    return sock


@pytest.fixture(params=[None, connect_socket], ids=["direct", "routed"])
async def channel(request: pytest.FixtureRequest) -> AsyncIterator[RequestChannel]:
    async with Listeners(Kafka(time.time, random.Random(1), brokers=1)) as listeners:  # noqa: S311
        channel = RequestChannel(
            ConnectionSettings(bootstrap_servers=(f"127.0.0.1:{listeners.port}",), route=request.param)
        )
        yield channel
        await channel.close()


async def count_brokers(channel: RequestChannel) -> int:
    return len((await channel.read(MetadataRequest(topics=[]), "brokers")).brokers)


async def start_thread(channel: RequestChannel) -> threading.Thread:
    """Send the channel's first request, and return the thread that kafka-python has started for it."""
    before = set(threading.enumerate())
    assert await count_brokers(channel) == 1
    (thread,) = (thread for thread in set(threading.enumerate()) - before if thread.name.startswith("kafka-io"))
    return thread


async def test_closing_a_channel_ends_its_thread(channel: RequestChannel) -> None:
    thread = await start_thread(channel)
    await channel.close()
    assert not thread.is_alive()


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
async def test_a_channel_connects_again_after_its_thread_has_crashed(channel: RequestChannel) -> None:
    thread = await start_thread(channel)
    network = channel._manager.network
    network._poll_once = Mock(side_effect=OSError("the selector has failed"))
    network.wakeup()
    await asyncio.to_thread(thread.join)

    assert await count_brokers(channel) == 1
    assert channel._manager.network is not network
