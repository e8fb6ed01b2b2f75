"""Reading record batches: one Fetch, the loop that reads a range of offsets to its end, and offsets by time."""

import asyncio
import uuid
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from kafka.protocol.consumer.offsets import ListOffsetsRequest

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.errors import ResultsByKey
from sluice.kafka.record_errors import DeniedError
from sluice.kafka.time_lookup import look_up_times
from sluice.kafka.wire.brokers import BrokerConnections, raise_session_error
from sluice.kafka.wire.connection import REQUEST_SECONDS, Connection
from sluice.kafka.wire.fetch_produce import (
    FETCH,
    FETCH_VERSIONS,
    FetchedPartition,
    WantedPartition,
    fetch_request,
    fetch_response,
    fetch_throttle,
)
from sluice.kafka.wire.incoming import Layout
from sluice.plan.topic_partition import OffsetAndTime, TopicPartition, kafka_uuid, partitions_by_topic

OFFSET_OUT_OF_RANGE: Final = 1
EARLIEST: Final = -2
LATEST: Final = -1
_SAMPLES_AT_ONCE: Final = 16
_SAMPLE_WAIT_MS: Final = 2000


@dataclass
class OffsetRange:
    """The offsets ``[position, end)`` of a partition, which are still to be read."""

    topic_id: str
    place: TopicPartition
    position: int
    end: int

    @property
    def done(self) -> bool:
        """Whether it has been read to the end."""
        return self.position >= self.end


async def fetch_partitions(
    connection: Connection,
    topics: Sequence[tuple[uuid.UUID, Sequence[WantedPartition]]],
    size: int,
    wait_ms: int,
    layout: Layout | None = None,
    *,
    read_committed: bool = True,
) -> list[FetchedPartition]:
    """Fetch about ``size`` bytes. A broker that throttles answers without partitions, and the next call waits first.

    Raises:
        DoubtError, DeniedError: the broker refuses the whole request, or is too old.
        KafkaUnreachableError: it doesn't answer.
    """
    version = min(connection.api_versions.get(FETCH, (0, 0))[1], FETCH_VERSIONS[1])
    if version < FETCH_VERSIONS[0]:
        raise DeniedError(
            f"{connection.address} runs a Kafka version older than 3.1, from which Sluice can't read records"
        )
    if connection.throttled:
        await asyncio.sleep(connection.throttled)
    request = fetch_request(version, topics, size, wait_ms, read_committed=read_committed)
    body = await connection.send(FETCH, version, (request,), REQUEST_SECONDS, layout)
    connection.throttle(fetch_throttle(body))
    error, parts = fetch_response(body)
    raise_session_error(error, f"fetching from {connection.address}")
    return parts


async def read_range(
    cluster: BrokerConnections, broker: int, left: OffsetRange, size: int, wait_ms: int, *, read_committed: bool = True
) -> AsyncGenerator[list[FetchedPartition]]:
    """Fetch the offsets that are ``left`` from a broker, and yield each response's list of at most one partition.

    The caller must advance ``left.position`` past the batches that it has used, and decides how long to accept empty
    responses. This function advances the position past offsets that Kafka has deleted. The only error in a yielded
    partition is `OFFSET_OUT_OF_RANGE`, which means that the replica ends before the position.

    Raise `DoubtError` if a leader has moved, `DeniedError` if a permission is missing, and `KafkaUnreachableError` if
    the broker doesn't respond.
    """
    while not left.done:
        is_last = left.end - left.position == 1
        wanted = WantedPartition(left.place.partition, left.position, 1 if is_last else size)  # at least a batch
        connection = await cluster.broker(broker, "scan")
        topics = [(kafka_uuid(left.topic_id), [wanted])]
        parts = await fetch_partitions(connection, topics, size, wait_ms, read_committed=read_committed)
        for part in parts:
            if part.error != OFFSET_OUT_OF_RANGE:
                raise_session_error(part.error, f"fetching {left.place} from broker {broker}")
            elif (first := await offset_at(cluster, left.place, EARLIEST)) is not None and first > left.position:
                left.position, parts = min(first, left.end), []
        yield parts


async def offset_at(cluster: BrokerConnections, place: TopicPartition, time_ms: int) -> int | None:
    """The first offset of this time or later, `EARLIEST`, or `LATEST`: the last stable one; None if there is none."""
    answer = await _ask(cluster, place, time_ms)
    return answer.offset if answer.offset >= 0 else None


async def first_time(cluster: BrokerConnections, place: TopicPartition) -> int | None:
    """Time of the first record that a partition still has, in Unix milliseconds; None if there is none."""
    answer = await _ask(cluster, place, 0)
    return answer.timestamp if answer.offset >= 0 else None


def list_offsets_request(places: Iterable[TopicPartition], time_ms: int, *, stable: bool) -> Any:
    """A request for offsets by time, `EARLIEST` or `LATEST`. ``stable``: nothing from an open transaction on counts."""
    make = ListOffsetsRequest.ListOffsetsTopic
    topics = [
        make(name=topic, partitions=[make.ListOffsetsPartition(partition_index=n, timestamp=time_ms) for n in numbers])
        for topic, numbers in partitions_by_topic(places).items()
    ]
    return ListOffsetsRequest(replica_id=-1, isolation_level=int(stable), topics=topics)


async def list_offsets(
    cluster: BrokerConnections, places: Iterable[TopicPartition], time_ms: int, *, stable: bool = True
) -> dict[TopicPartition, Any]:
    """Kafka's answers to `list_offsets_request`, from all leaders at once; ``offset`` is -1 where there is none."""

    async def ask(leader: int, led: Sequence[TopicPartition]) -> Any:
        connection = await cluster.broker(leader, "scan")
        return await connection.call(list_offsets_request(led, time_ms, stable=stable), 7)

    responses = await run_concurrently(*(ask(*each) for each in cluster.group_by_leader(places).items()))
    answers = {
        TopicPartition(topic.name, answer.partition_index): answer
        for response in responses
        for topic in response.topics
        for answer in topic.partitions
    }
    for place, answer in answers.items():
        raise_session_error(answer.error_code, f"looking for an offset of {place}")
    return answers


async def offsets_for_time(
    cluster: BrokerConnections, places: Iterable[TopicPartition], time_ms: int
) -> dict[TopicPartition, int]:
    """Return each partition's offset before which all records with a timestamp are older than ``time_ms``.

    A partition is left out if it has no record at or after that time.
    """

    async def ask(times_ms: Mapping[TopicPartition, int]) -> ResultsByKey[TopicPartition, OffsetAndTime]:
        found: dict[TopicPartition, OffsetAndTime] = {}
        for time in set(times_ms.values()):
            asked = [place for place in times_ms if times_ms[place] == time]
            # The end is needed to sample the last batch, and a sample can't be read from an open transaction.
            answers = await list_offsets(cluster, asked, time, stable=time == LATEST)
            for place, answer in answers.items():
                found[place] = OffsetAndTime(
                    answer.offset if answer.offset >= 0 else None, answer.timestamp if answer.timestamp >= 0 else None
                )
        return ResultsByKey(found)

    lookups = (await look_up_times(ask, dict.fromkeys(places, time_ms), BatchSampler(cluster).read_at)).all()
    return {place: lookup.offset for place, lookup in lookups.items() if lookup.offset is not None}


class BatchSampler:
    """Reads batches at single offsets, as the admin client does, but by connections that are open already."""

    def __init__(self, brokers: BrokerConnections) -> None:
        self._brokers, self._fetching = brokers, asyncio.Semaphore(_SAMPLES_AT_ONCE)

    async def read_at[Result](
        self,
        places: Sequence[tuple[TopicPartition, int]],
        read: Callable[[tuple[TopicPartition, int], bytes | None], Result],
        size: int = 1,
    ) -> list[Result]:
        """Results of ``read`` on ``size`` bytes, or one batch, from each offset on. It gets None for no batch."""

        async def ask(place: TopicPartition, offset: int) -> Result:
            wanted = [(kafka_uuid(self._brokers.ids[place.topic]), [WantedPartition(place.partition, offset, size)])]
            parts: list[FetchedPartition] = []
            async with self._fetching:
                while not parts:  # a broker that throttles answers without the partition
                    connection = await self._brokers.broker(self._brokers.leader(place), "scan")
                    parts = await fetch_partitions(connection, wanted, size, _SAMPLE_WAIT_MS)
            if parts[0].error != OFFSET_OUT_OF_RANGE:
                raise_session_error(parts[0].error, f"fetching {place}")
            return read((place, offset), bytes(parts[0].records) or None)

        return list(await run_concurrently(*(ask(*at) for at in places)))


async def _ask(cluster: BrokerConnections, place: TopicPartition, time_ms: int) -> Any:
    connection = await cluster.broker(cluster.leader(place), "scan")
    response = await connection.call(list_offsets_request([place], time_ms, stable=True), 7)
    answer = response.topics[0].partitions[0]
    raise_session_error(answer.error_code, f"looking for an offset of {place}")
    return answer
