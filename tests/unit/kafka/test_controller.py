"""A connection to a controller that answers late."""

import asyncio

import pytest

from sluice.kafka import broker_fencing
from sluice.kafka.broker_fencing import ControllerClient
from sluice.kafka.errors import KafkaUnreachableError


async def test_a_late_answer_is_not_taken_for_a_brokers_fencing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(broker_fencing, "ANSWER_SECONDS", 0.01)
    connections: asyncio.Queue[asyncio.StreamWriter] = asyncio.Queue()
    async with await asyncio.start_server(lambda _, writer: connections.put_nowait(writer), "127.0.0.1", 0) as server:
        client = await ControllerClient.open(f"127.0.0.1:{server.sockets[0].getsockname()[1]}", None)
        with pytest.raises(KafkaUnreachableError, match="no answer within"):
            await client.leader(1)
        late = await connections.get()
        late.write((15).to_bytes(4, "big") + bytes(15))  # as a heartbeat's answer, these bytes say "no error"
        with pytest.raises(KafkaUnreachableError, match="an earlier request is still waiting for its response"):
            await client.fence_broker(1, 7)
        client.close()
        late.close()
