"""More positions than Kafka takes at once: each request is a batch of its topic of offsets, which takes 1 MiB."""

from dataclasses import dataclass, field
from typing import Any

import pytest
from kafka.protocol.consumer import OffsetCommitResponse
from kafka.protocol.producer import TxnOffsetCommitRequest, TxnOffsetCommitResponse

from sluice.journal.replay_positions import recommit_positions
from sluice.kafka.replay_positions import Position, ShardTransactions
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts, invalid_sample, limit_samples
from sluice.plan.replay.progress import CommittedPosition

SAMPLES = limit_samples(invalid_sample(number, "é" * 240, b"k" * 100, b"v" * 100) for number in range(10))
COUNTS = Counts(records=1, invalid=10, samples=SAMPLES)
PLACES = [TopicPartition("orders", number) for number in range(1_000)]


@dataclass
class Coordinator:
    """Takes what it is asked to commit, for workers and for the operator."""

    features: dict[str, int] = field(default_factory=lambda: {"transaction.version": 2})
    asked: list[Any] = field(default_factory=list)

    async def coordinator(self, *_: Any) -> Coordinator:
        return self

    async def coordinators(self, groups: list[str]) -> dict[str, int]:
        return dict.fromkeys(groups, 0)

    async def call(self, request: Any, _: int) -> Any:
        self.asked.append(request)
        return TxnOffsetCommitResponse(topics=[])

    async def write(self, request: Any, *_: Any, **__: Any) -> Any:
        self.asked.append(request)
        return OffsetCommitResponse(topics=[])


@pytest.mark.parametrize("who", ["worker", "operator"])
async def test_they_are_committed_in_parts_that_it_takes(who: str) -> None:
    kafka: Any = Coordinator()
    if who == "worker":
        await ShardTransactions(kafka, "id", "group", 1000).commit_positions(
            dict.fromkeys(PLACES, Position(offset=7, counts=COUNTS))
        )
        assert {type(request) for request in kafka.asked} == {TxnOffsetCommitRequest}, "one transaction has them all"
    else:
        await recommit_positions(kafka, "group", dict.fromkeys(PLACES, CommittedPosition(offset=7, counts=COUNTS)))
    parts = [request.topics[0].partitions for request in kafka.asked]
    assert [TopicPartition("orders", one.partition_index) for part in parts for one in part] == PLACES
    sizes = [sum(100 + len(one.committed_metadata.encode()) for one in part) for part in parts]
    assert sum(sizes) > 2**20 > 2 * max(sizes)
