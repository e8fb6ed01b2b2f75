"""Topics that are kept for ever are read without being held in memory."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest
from kafka.protocol.consumer import FetchResponse
from kafka.protocol.producer import ProduceRequest

from sluice.journal import internal_topic
from sluice.journal.internal_topic import InternalTopic
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import PartitionDescription, TopicDescription, TopicPartition
from tests.support.fake_kafka import SOURCE, FakeKafka, kafka_id
from tests.unit.worker.selection.test_fetched_batches import batch

PLACE = TopicPartition(SOURCE, 0)


class Admin:
    """Knows the topic and its end."""

    def __init__(self, kafka: FakeKafka, end: int) -> None:
        self.settings = ConnectionSettings((f"127.0.0.1:{kafka.port()}",))
        self._end = end

    async def describe_topics(self, _: list[str]) -> dict[str, TopicDescription]:
        return {SOURCE: TopicDescription(SOURCE, kafka_id(SOURCE), (PartitionDescription(0, 0, 0, (0,), (0,)),))}

    async def earliest_offsets(self, *_: Any) -> dict[TopicPartition, int]:
        return {PLACE: 0}

    async def stable_offsets(self, *_: Any) -> dict[TopicPartition, int]:
        return {PLACE: self._end}


class OldAdmin:
    """Brokers that know ``produce`` and no newer version of that request; what they are told to make."""

    def __init__(self, produce: int, ids: bool = True) -> None:
        self.made: list[Any] = []
        self._produce = produce
        self._ids = ids

    async def version_of(self, request: Any) -> int:
        return self._produce if request is ProduceRequest else 17

    async def describe_topics(self, names: list[str]) -> dict[str, TopicDescription]:
        known = TopicDescription("__consumer_offsets", kafka_id(SOURCE) if self._ids else "", ())
        return {known.name: known} if known.name in names else {}

    async def describe_cluster(self) -> Any:
        raise AssertionError("it should have ended before")

    async def create_topics(self, topics: list[Any]) -> dict[str, None]:
        self.made += topics
        return {}


@pytest.mark.parametrize(
    ("admin", "told"),
    [
        (OldAdmin(7), r"replays need Kafka 3\.1 or newer.* Produce only up to version 7, but 9 is needed.*upgrade the"),
        (OldAdmin(9, ids=False), r"topic __consumer_offsets has no id.*inter\.broker\.protocol\.version"),
    ],
)
async def test_a_kafka_that_is_too_old_says_so_before_a_topic_is_made(admin: Any, told: str) -> None:
    with pytest.raises(KafkaRefusedError, match=told):
        await InternalTopic(admin, lambda: None, "sluice-replay-ledger", ()).ensure()
    assert admin.made == []


async def test_only_what_is_wanted_of_a_topic_is_kept() -> None:
    async with FakeKafka(batches_per_fetch=2) as kafka:
        kafka.source = [batch(first, 10) for first in range(0, 100, 10)]
        admin: Any = Admin(kafka, 100)
        topic = InternalTopic(admin, lambda: None, SOURCE, ())
        assert await topic.read(lambda _, value: value in (b"7", b"93")) == [(None, b"7"), (None, b"93")]
        assert len(await topic.read()) == 100


async def test_other_tasks_run_in_the_middle_of_one_fetch() -> None:
    async with FakeKafka() as kafka:
        kafka.source = [batch(0, 5_000)]
        admin: Any = Admin(kafka, 5_000)
        in_step, most = [], 0
        async for record in InternalTopic(admin, lambda: None, SOURCE, ()).records():
            if not in_step:
                asyncio.get_running_loop().call_soon(in_step.clear)
            in_step.append(record)
            most = max(most, len(in_step))
        assert 1 < most <= 256


def throttle(monkeypatch, times):
    """The first Fetches are answered as a broker does that throttles; returns the times at which all came."""
    asked, answer = [], FakeKafka._fetch

    def fetch(self, *request):
        asked.append(asyncio.get_running_loop().time())
        if len(asked) > times:
            return answer(self, *request)
        return FetchResponse(throttle_time_ms=50, error_code=0, session_id=0, responses=[])

    monkeypatch.setattr(FakeKafka, "_fetch", fetch)
    monkeypatch.setattr(internal_topic, "_EMPTY_SECONDS", 0.0)
    return asked


async def test_a_throttled_read_waits_and_misses_nothing(monkeypatch) -> None:
    asked = throttle(monkeypatch, 2)
    async with FakeKafka() as kafka:
        kafka.source = [batch(0, 10)]
        admin: Any = Admin(kafka, 10)
        assert len(await InternalTopic(admin, lambda: None, SOURCE, ()).read()) == 10
    assert len(asked) == 3
    assert asked[2] - asked[0] >= 0.09


async def test_a_read_that_gets_nothing_fails_rather_than_end_early(monkeypatch) -> None:
    throttle(monkeypatch, 1_000)
    monkeypatch.setattr(internal_topic, "_STALLED_SECONDS", 0.01)
    async with FakeKafka() as kafka:
        admin: Any = Admin(kafka, 10)
        with pytest.raises(KafkaUnreachableError, match="no records from offset 0 on"):
            await InternalTopic(admin, lambda: None, SOURCE, ()).read()
