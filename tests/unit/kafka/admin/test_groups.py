"""A group's coordinator is followed while it is made, or moves to another broker."""

from typing import Any

import pytest
from kafka.protocol.consumer import OffsetCommitResponse

from sluice.kafka.admin import groups
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError, ResultsByKey
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition

NOT_COORDINATOR = 16
PLACE = TopicPartition("read", 0)


class Moving(KafkaAdmin):
    """A cluster whose coordinator isn't one yet when it is asked for the first ``times``."""

    def __init__(self, times: int) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("nowhere:1",)))
        self.left = times

    async def each_coordinator(self, keys: Any, kind: Any = None) -> ResultsByKey[str, int]:
        return ResultsByKey(dict.fromkeys(keys, 1))

    async def write(self, request: Any, what: str, node: int | None = None) -> Any:
        self.left -= 1
        topic = OffsetCommitResponse.OffsetCommitResponseTopic
        place = topic.OffsetCommitResponsePartition(
            partition_index=PLACE.partition, error_code=NOT_COORDINATOR if self.left >= 0 else 0
        )
        return OffsetCommitResponse(topics=[topic(name=PLACE.topic, partitions=[place])])


@pytest.fixture(autouse=True)
def no_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(groups, "ATTEMPT_PAUSE_SECONDS", 0)


async def test_a_coordinator_that_is_being_made_is_waited_for() -> None:
    await Moving(4).alter_group_offsets("readers", {PLACE: 0})


async def test_one_that_never_comes_is_told() -> None:
    with pytest.raises(KafkaUnreachableError, match="NOT_COORDINATOR"):
        await Moving(100).alter_group_offsets("readers", {PLACE: 0})


async def test_more_positions_than_a_request_may_commit_are_sent_in_parts() -> None:
    sizes: list[int] = []

    class Counting(Moving):
        async def write(self, request: Any, what: str, node: int | None = None) -> Any:
            sizes.append(sum(len(topic.partitions) for topic in request.topics))
            return OffsetCommitResponse(topics=[])

    places = [TopicPartition("t" * 200, number) for number in range(5_000)]
    await Counting(0).alter_group_offsets("readers", dict.fromkeys(places, 1))
    assert sum(sizes) == 5_000
    assert max(sizes) * 320 <= 1_000_000, "Kafka writes a request's positions as one batch of 1 MiB at most"
