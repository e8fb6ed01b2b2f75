"""Samples many partitions with one Fetch request for each broker, which returns their ends and a few batches each."""

import asyncio
from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from kafka.protocol.consumer import FetchRequest

from sluice.kafka.admin.offsets import (
    READ_COMMITTED,
    READ_UNCOMMITTED,
    TOPICS_BY_NAME,
    OffsetAdmin,
    Topics,
    group_by_leader,
)
from sluice.kafka.errors import KafkaError, ResultsByKey, error_from_code
from sluice.plan.kafka_types import TopicPartition

if TYPE_CHECKING:
    from sluice.plan.group.lag import PartitionEnds

ANSWER_BYTES: Final = 8 * 1024 * 1024
"""Size limit of the batches in one broker's answer. Partitions get their share in the order of the request."""


class PartitionSample(NamedTuple):
    """One partition's offsets and first few batches, from a Fetch response.

    Attributes:
        stable: last stable offset.
        batches: as they are in the log. Only the answer's first batch may be larger than was requested.
        aborted: producer id and first offset of each aborted transaction among them.
        crowded: whether other partitions may have taken its room in the answer.
    """

    ends: PartitionEnds
    stable: int
    batches: bytes
    aborted: Sequence[tuple[int, int]]
    crowded: bool


class SamplingAdmin(OffsetAdmin):
    """Fetches a few batches from each of many partitions, with one request for each broker."""

    async def each_sample(
        self,
        wanted: Mapping[TopicPartition, tuple[int, int]],
        topics: Topics,
        *,
        committed: bool = True,
        wait_ms: int = 0,
    ) -> ResultsByKey[TopicPartition, PartitionSample]:
        """Fetch a few batches from each partition, with one request to each leader.

        ``wanted`` contains each partition's offset and byte limit, and ``topics`` is used to find the leaders. With
        ``committed``, only batches below the last stable offset are returned.
        """
        leaders = await self._leaders(list(wanted), topics)
        answers: ResultsByKey[TopicPartition, PartitionSample] = ResultsByKey(errors=leaders.errors)

        async def ask(leader: int, places: Sequence[TopicPartition]) -> None:
            request = FetchRequest(
                max_wait_ms=wait_ms,
                min_bytes=1 if wait_ms else 0,
                max_bytes=ANSWER_BYTES,
                isolation_level=READ_COMMITTED if committed else READ_UNCOMMITTED,
                topics=_in_order(places, wanted),
                min_version=5,
                max_version=TOPICS_BY_NAME,
            )
            try:
                response = await self.fetch(request, "ends of partitions", leader, attempts=1)
            except KafkaError as error:
                answers.errors.update(dict.fromkeys(places, error))
            else:
                answers.add(_samples(response, wanted))

        await asyncio.gather(*(ask(leader, places) for leader, places in group_by_leader(leaders.found).items()))
        return answers


def _in_order(places: Sequence[TopicPartition], wanted: Mapping[TopicPartition, tuple[int, int]]) -> list[Any]:
    """The request's topics. A topic may be named several times, so that the partitions keep their order."""
    topic = FetchRequest.FetchTopic
    return [
        topic(
            topic=name,
            partitions=[
                topic.FetchPartition(
                    partition=place.partition, fetch_offset=wanted[place][0], partition_max_bytes=wanted[place][1]
                )
                for place in of_topic
            ],
        )
        for name, of_topic in groupby(places, key=lambda place: place.topic)
    ]


def _samples(
    response: Any, wanted: Mapping[TopicPartition, tuple[int, int]]
) -> ResultsByKey[TopicPartition, PartitionSample]:
    """Turn a Fetch response into a sample or an error for each partition.

    ``wanted`` contains each partition's offset and byte limit. A sample is ``crowded`` if the response had less space
    left than that limit, so that Kafka may have left out records.
    """
    from sluice.plan.group.lag import PartitionEnds  # late: it loads all kinds' models, which commands do without

    answers: ResultsByKey[TopicPartition, PartitionSample] = ResultsByKey()
    unused_bytes = ANSWER_BYTES - sum(
        len(part.records or b"") for topic in response.responses for part in topic.partitions
    )
    for topic in response.responses:
        for part in topic.partitions:
            place = TopicPartition(topic.topic, part.partition_index)
            if part.error_code:
                answers.errors[place] = error_from_code(part.error_code, f"records of {place}")
                continue
            answers.found[place] = PartitionSample(
                PartitionEnds(part.log_start_offset, part.high_watermark),
                part.last_stable_offset if part.last_stable_offset >= 0 else part.high_watermark,
                part.records or b"",
                [(aborted.producer_id, aborted.first_offset) for aborted in part.aborted_transactions or ()],
                crowded=wanted[place][1] > unused_bytes,
            )
    return answers
