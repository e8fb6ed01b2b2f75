"""A record is read from tiered storage, and from a broker that throttles: an empty answer says nothing."""

from typing import Any

import pytest
from kafka.protocol.consumer import FetchResponse

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import TopicPartition

PLACE, END = TopicPartition("archive", 0), 100


class Tiered(KafkaAdmin):
    """A broker whose records are all in remote storage."""

    def __init__(self) -> None:
        super().__init__(ConnectionSettings(bootstrap_servers=("nowhere:1",)))
        self.waited: list[bool] = []

    async def read(self, request: Any, what: str, node: int | None = None) -> Any:
        self.waited.append(request.max_wait_ms > 0 and request.min_bytes > 0)
        topic = FetchResponse.FetchableTopicResponse
        records = b"batch" if self.waited[-1] else b""
        partition = topic.PartitionData(partition_index=0, error_code=0, high_watermark=END, records=records)
        return FetchResponse(error_code=0, responses=[topic(topic=PLACE.topic, partitions=[partition])])


async def test_an_empty_answer_below_the_end_is_asked_for_again_with_a_wait() -> None:
    broker = Tiered()
    assert await broker._fetch_one(PLACE, END - 1, leader=0) == b"batch"
    assert broker.waited == [False, True]


async def test_nobody_waits_at_the_end_of_a_partition() -> None:
    broker = Tiered()
    assert not await broker._fetch_one(PLACE, END, leader=0)
    assert broker.waited == [False]


class Throttling(Tiered):
    """The same broker, which answers so many requests without partitions."""

    def __init__(self, throttled: int) -> None:
        super().__init__()
        self.throttled = throttled

    async def read(self, request: Any, what: str, node: int | None = None) -> Any:
        if not self.throttled:
            return await super().read(request, what, node)
        self.throttled -= 1
        return FetchResponse(error_code=0, throttle_time_ms=1, responses=[])


async def test_a_throttled_fetch_is_sent_again() -> None:
    assert await Throttling(2)._fetch_one(PLACE, END - 1, leader=0) == b"batch"


async def test_a_fetch_that_stays_throttled_is_an_error_and_no_missing_batch() -> None:
    with pytest.raises(KafkaUnreachableError, match="is throttling"):
        await Throttling(100)._fetch_one(PLACE, END - 1, leader=0)
