"""Offsets of partitions: start, end, last stable, by time; the time of the record at an offset; and trimming."""

import asyncio
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cached_property, partial
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from kafka.protocol.admin import DeleteRecordsRequest
from kafka.protocol.consumer import FetchRequest, ListOffsetsRequest
from kafka.record.default_records import DefaultRecordBatch

from sluice.kafka.admin.requests import ATTEMPTS, THROTTLED_SECONDS
from sluice.kafka.admin.topics import WRITE_TIMEOUT_MS, TopicAdmin
from sluice.kafka.errors import (
    KafkaError,
    KafkaUnreachableError,
    ResultsByKey,
    check_error_code,
    code_name,
    error_from_code,
)
from sluice.kafka.records.leader_epochs import EpochEnd
from sluice.kafka.time_lookup import EARLIEST, LATEST, look_up_times
from sluice.plan.kafka_types import (
    OffsetAndTime,
    PartitionDescription,
    TopicDescription,
    TopicPartition,
    partitions_by_topic,
)

if TYPE_CHECKING:
    from sluice.plan.group.lag import BatchTime

ANY_REPLICA: Final = -2
"""Kafka's "debugging" replica id. With it, followers answer too, and the latest offset is the end of the log."""
READ_UNCOMMITTED: Final = 0
READ_COMMITTED: Final = 1
TOPICS_BY_NAME: Final = 12
"""Highest version of Fetch that says topics by name rather than by id."""
MAGIC_2: Final = 2
BATCHES_AT_ONCE: Final = 32
"""Requests for one batch each that are under way at a time: an answer is as large as a batch may be."""
MARKS_PASSED: Final = 10
"""Most transaction markers that are skipped in search of the next record."""
Topics = Mapping[str, TopicDescription]
_REMOTE_WAIT_MS: Final = 2000
"""For batches that are known to exist: a broker with tiered storage may have to fetch them first, and gives up then."""


class OffsetAdmin(TopicAdmin):
    """Looks up offsets at the partitions' leaders. Passing fresh ``topics`` saves a Metadata request."""

    async def earliest_offsets(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> dict[TopicPartition, int]:
        """First offset that is still kept."""
        return _offsets(await self._list_offsets(dict.fromkeys(partitions, EARLIEST), READ_UNCOMMITTED, topics))

    async def latest_offsets(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> dict[TopicPartition, int]:
        """Offset after the last record that consumers can read (the high watermark)."""
        return _offsets(await self._list_offsets(dict.fromkeys(partitions, LATEST), READ_UNCOMMITTED, topics))

    async def stable_offsets(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> dict[TopicPartition, int]:
        """Last stable offset: before it, every transaction is decided."""
        return _offsets(await self._list_offsets(dict.fromkeys(partitions, LATEST), READ_COMMITTED, topics))

    async def offsets_for_times(
        self, times_ms: Mapping[TopicPartition, int], topics: Topics | None = None
    ) -> dict[TopicPartition, OffsetAndTime]:
        """The offset before which no record is dated at or after a time (Unix milliseconds); None if no record is."""
        list_offsets = partial(self.each_offset, topics=topics)
        lookups = (await look_up_times(list_offsets, times_ms, partial(self.read_at, topics=topics))).all()
        return {place: OffsetAndTime(lookup.offset, lookup.timestamp_ms) for place, lookup in lookups.items()}

    async def each_earliest_offset(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> ResultsByKey[TopicPartition, int]:
        """The log start offset of each partition, or the partition's own error."""
        return await self._each_offset(partitions, EARLIEST, topics)

    async def each_latest_offset(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> ResultsByKey[TopicPartition, int]:
        """The high watermark of each partition, or the partition's own error."""
        return await self._each_offset(partitions, LATEST, topics)

    async def log_end_offsets(self, broker: int, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, int]:
        """The ends of a broker's own logs, as leader or follower. Partitions that it reports no end of are left out.

        Raises:
            KafkaUnreachableError: the broker doesn't answer.
        """
        topic = ListOffsetsRequest.ListOffsetsTopic
        request = ListOffsetsRequest(
            replica_id=ANY_REPLICA,
            isolation_level=READ_UNCOMMITTED,
            topics=[
                topic(
                    name=name,
                    partitions=[
                        topic.ListOffsetsPartition(partition_index=number, timestamp=LATEST) for number in numbers
                    ],
                )
                for name, numbers in partitions_by_topic(partitions).items()
            ],
            min_version=2,
        )
        response = await self.read(request, f"log ends of broker {broker}", node=broker)
        return {
            TopicPartition(answered.name, partition.partition_index): partition.offset
            for answered in response.topics
            for partition in answered.partitions
            if not partition.error_code and partition.offset >= 0
        }

    async def partitions_by_leader(
        self, partitions: Sequence[TopicPartition], topics: Topics | None = None
    ) -> dict[int, list[TopicPartition]]:
        """Partitions by the broker that leads them.

        Raises:
            KafkaUnreachableError: a partition doesn't exist (yet) or has no leader.
        """
        return group_by_leader((await self._leaders(partitions, topics)).all())

    async def _leaders(
        self, partitions: Sequence[TopicPartition], topics: Topics | None
    ) -> ResultsByKey[TopicPartition, int]:
        if topics is None:
            topics = await self.describe_topics(sorted({place.topic for place in partitions}))
        answers: ResultsByKey[TopicPartition, int] = ResultsByKey()
        for place in partitions:
            partition = _find_partition(topics, place)
            if partition is not None and partition.leader is not None:
                answers.found[place] = partition.leader
                continue
            problem = "doesn't exist" if partition is None else "has no leader at the moment"
            answers.errors[place] = KafkaUnreachableError(f"partition {place} {problem}", code="LEADER_NOT_AVAILABLE")
        return answers

    async def batch_times(
        self, positions: Mapping[TopicPartition, int], topics: Topics | None = None
    ) -> dict[TopicPartition, BatchTime]:
        """The first batch with records at or after each position: its offsets, and the time of its first record.

        Where only ends of transactions follow, it is the last of them. Positions at the end, or before the start, have
        no batch and are left out.
        """
        return (await self.each_batch_time(positions, topics)).all()

    async def each_batch_time(
        self, positions: Mapping[TopicPartition, int], topics: Topics | None = None
    ) -> ResultsByKey[TopicPartition, BatchTime]:
        """Offsets and time of the first batch at or after each position, or the partition's own error."""
        leaders = await self._leaders(list(positions), topics)
        answers: ResultsByKey[TopicPartition, BatchTime] = ResultsByKey(errors=leaders.errors)

        async def ask(place: TopicPartition, leader: int) -> None:
            try:
                batch = await self._batch_from(place, positions[place], leader)
            except KafkaError as error:
                answers.errors[place] = error
            else:
                if batch is not None:
                    answers.found[place] = batch

        await asyncio.gather(*(ask(place, leader) for place, leader in leaders.found.items()))
        return answers

    @cached_property
    def _fetching(self) -> asyncio.Semaphore:
        return asyncio.Semaphore(BATCHES_AT_ONCE)

    async def _batch_from(self, place: TopicPartition, position: int, leader: int) -> BatchTime | None:
        """The first batch at or after ``position`` that isn't a transaction marker, or None if there is no batch.

        If only markers follow, or more than `MARKS_PASSED` of them, the last marker that was read is returned.
        """
        async with self._fetching:
            batch = await self._batch_at(place, position, leader)
            for _ in range(MARKS_PASSED):
                if batch is None or not batch.control:
                    break
                following = await self._batch_at(place, batch.last + 1, leader)
                if following is None:
                    break
                batch = following
        return batch

    async def batches_at(
        self, places: Sequence[tuple[TopicPartition, int]], topics: Topics | None = None
    ) -> list[bytes | None]:
        """The batch at each offset, or the next one that exists, as it is in the log; None where there is none."""
        return await self.read_at(places, lambda _, data: data, topics=topics)

    async def committed_batches_at(self, places: Sequence[tuple[TopicPartition, int]]) -> list[bytes | None]:
        """As `batches_at`, but None also for a batch whose transaction was aborted or is still open."""
        leaders = (await self._leaders([place for place, _ in places], None)).all()

        async def ask(place: TopicPartition, offset: int) -> bytes | None:
            async with self._fetching:
                return await self._fetch_one(place, offset, leaders[place], 1, _REMOTE_WAIT_MS, READ_COMMITTED)

        return list(await asyncio.gather(*(ask(*at) for at in places)))

    async def read_at[Read](
        self,
        places: Sequence[tuple[TopicPartition, int]],
        read: Callable[[tuple[TopicPartition, int], bytes | None], Read],
        size: int = 1,
        topics: Topics | None = None,
    ) -> list[Read]:
        """Results of ``read`` on the batches from each offset on: ``size`` bytes, or one batch if that is larger.

        ``read`` gets None where there is no batch. Its result is kept, and the batches aren't, so that many places can
        be read.
        """
        leaders = (await self._leaders([place for place, _ in places], topics)).all()

        async def ask(at: tuple[TopicPartition, int]) -> Read:
            async with self._fetching:
                return read(at, await self._fetch_one(*at, leaders[at[0]], size, _REMOTE_WAIT_MS))

        return list(await asyncio.gather(*map(ask, places)))

    async def find_diverging(self, ends: Mapping[TopicPartition, EpochEnd]) -> dict[TopicPartition, EpochEnd]:
        """Find the partitions whose logs diverge from the leader epoch and end offset in ``ends``.

        Kafka makes this check for a Fetch request that includes the last fetched epoch. For each diverging partition,
        the result has the epoch and end offset that the leader reports instead. An offset that is out of range isn't
        reported.
        """
        leaders, topic = (await self._leaders(list(ends), None)).all(), FetchRequest.FetchTopic

        async def ask(place: TopicPartition) -> EpochEnd | None:
            epoch, offset = ends[place]
            wanted = topic.FetchPartition(
                partition=place.partition, fetch_offset=offset, last_fetched_epoch=epoch, partition_max_bytes=1
            )
            request = FetchRequest(
                max_wait_ms=0,
                min_bytes=0,
                max_bytes=1,
                isolation_level=READ_UNCOMMITTED,
                topics=[topic(topic=place.topic, partitions=[wanted])],
                min_version=TOPICS_BY_NAME,
                max_version=TOPICS_BY_NAME,
            )
            async with self._fetching:
                response = await self.fetch(request, f"leader epoch of {place}", leaders[place], ATTEMPTS)
            answered = response.responses[0].partitions[0]
            if answered.error_code and code_name(answered.error_code) == "OFFSET_OUT_OF_RANGE":
                return None
            check_error_code(answered.error_code, f"leader epoch of {place}")
            diverging = answered.diverging_epoch
            return (
                EpochEnd(diverging.epoch, diverging.end_offset)
                if diverging is not None and diverging.end_offset >= 0
                else None
            )

        answers = await asyncio.gather(*map(ask, ends))
        return {place: diverging for place, diverging in zip(ends, answers, strict=True) if diverging is not None}

    async def _batch_at(self, place: TopicPartition, position: int, leader: int) -> BatchTime | None:
        """Offsets and time of the batch at a position, from its header: nothing is decompressed."""
        return _batch_time(await self._fetch_one(place, position, leader))

    async def _fetch_one(
        self,
        place: TopicPartition,
        position: int,
        leader: int,
        size: int = 1,
        wait_ms: int = 0,
        isolation: int = READ_UNCOMMITTED,
    ) -> bytes | None:
        """The batch at a position, or the next one that exists; with a larger ``size`` also those behind it.

        A broker returns one whole batch for a request however large it is, so each partition is asked for by itself.
        With `READ_COMMITTED`, the result is None if the first batch was aborted.
        """
        topic = FetchRequest.FetchTopic
        wanted = topic.FetchPartition(partition=place.partition, fetch_offset=position, partition_max_bytes=size)
        request = FetchRequest(
            max_wait_ms=wait_ms,
            min_bytes=1 if wait_ms else 0,
            max_bytes=size,
            isolation_level=isolation,
            topics=[topic(topic=place.topic, partitions=[wanted])],
            max_version=TOPICS_BY_NAME,
        )
        response = await self.fetch(request, f"record at {place} offset {position}", leader, ATTEMPTS)
        answered = response.responses[0].partitions[0]
        if answered.error_code and code_name(answered.error_code) == "OFFSET_OUT_OF_RANGE":
            return None
        check_error_code(answered.error_code, f"record at {place}")
        if not answered.records and not wait_ms and position < answered.high_watermark:  # it is in tiered storage
            return await self._fetch_one(place, position, leader, size, _REMOTE_WAIT_MS, isolation)
        records: bytes | None = answered.records
        is_aborted = isolation == READ_COMMITTED and _is_aborted(records, answered.aborted_transactions or ())
        return None if is_aborted else records

    async def fetch(self, request: FetchRequest, what: str, leader: int, attempts: int) -> Any:
        """The answer to a Fetch. A broker that throttles answers without partitions, which says nothing about them.

        Raises:
            KafkaError: as `read`, or every attempt was throttled.
        """
        for attempts_left in reversed(range(attempts)):
            response = await self.read(request, what, node=leader)
            check_error_code(response.error_code, what)
            if response.responses:
                return response
            if attempts_left:
                await asyncio.sleep(min(response.throttle_time_ms / 1000, THROTTLED_SECONDS / attempts))
        raise KafkaUnreachableError(
            f"{what}: broker {leader} is throttling Sluice. Increase the quota of Sluice's Kafka user"
        )

    async def _each_offset(
        self, partitions: Sequence[TopicPartition], when: int, topics: Topics | None
    ) -> ResultsByKey[TopicPartition, int]:
        answers = await self.each_offset(dict.fromkeys(partitions, when), topics=topics)
        return ResultsByKey(_offsets(answers.found), answers.errors)

    async def _list_offsets(
        self, specs: Mapping[TopicPartition, int], isolation: int, topics: Topics | None
    ) -> dict[TopicPartition, OffsetAndTime]:
        return (await self.each_offset(specs, isolation, topics)).all()

    async def each_offset(
        self, specs: Mapping[TopicPartition, int], isolation: int = READ_UNCOMMITTED, topics: Topics | None = None
    ) -> ResultsByKey[TopicPartition, OffsetAndTime]:
        """Offsets by time (Unix milliseconds, `EARLIEST` or `LATEST`), each partition with its own error."""
        if not specs:
            return ResultsByKey()
        leaders = await self._leaders(list(specs), topics)
        answers: ResultsByKey[TopicPartition, OffsetAndTime] = ResultsByKey(errors=leaders.errors)
        topic_type = ListOffsetsRequest.ListOffsetsTopic

        async def ask(leader: int, places: Sequence[TopicPartition]) -> None:
            by_topic: dict[str, list[Any]] = defaultdict(list)
            for place in places:
                by_topic[place.topic].append(
                    topic_type.ListOffsetsPartition(partition_index=place.partition, timestamp=specs[place])
                )
            request = ListOffsetsRequest(
                isolation_level=isolation,
                topics=[topic_type(name=name, partitions=partitions) for name, partitions in by_topic.items()],
                min_version=2,
            )
            try:
                response = await self.read(request, "offsets", node=leader)
            except KafkaError as error:
                answers.errors.update(dict.fromkeys(places, error))
                return
            for topic in response.topics:
                for partition in topic.partitions:
                    place = TopicPartition(topic.name, partition.partition_index)
                    if partition.error_code:
                        answers.errors[place] = error_from_code(partition.error_code, f"offset of {place}")
                    else:
                        answers.found[place] = _offset(partition)

        await asyncio.gather(*(ask(leader, places) for leader, places in group_by_leader(leaders.found).items()))
        return answers

    async def trim(self, before: Mapping[TopicPartition, int], topics: Topics) -> dict[TopicPartition, KafkaError]:
        """Delete the records before an offset of each partition; returns what failed."""
        leaders = await self._leaders(list(before), topics)
        errors = dict(leaders.errors)
        item = DeleteRecordsRequest.DeleteRecordsTopic

        async def ask(leader: int, places: Sequence[TopicPartition]) -> None:
            by_topic: dict[str, list[Any]] = defaultdict(list)
            for place in places:
                by_topic[place.topic].append(
                    item.DeleteRecordsPartition(partition_index=place.partition, offset=before[place])
                )
            request = DeleteRecordsRequest(
                topics=[item(name=name, partitions=partitions) for name, partitions in by_topic.items()],
                timeout_ms=WRITE_TIMEOUT_MS,
            )
            try:
                response = await self.write(request, "delete records", node=leader)
            except KafkaError as error:
                errors.update(dict.fromkeys(places, error))
                return
            for topic in response.topics:
                for partition in topic.partitions:
                    if partition.error_code:
                        place = TopicPartition(topic.name, partition.partition_index)
                        errors[place] = error_from_code(partition.error_code, f"delete records of topic {topic.name}")

        await asyncio.gather(*(ask(leader, places) for leader, places in group_by_leader(leaders.found).items()))
        return errors


def group_by_leader(leaders: Mapping[TopicPartition, int]) -> dict[int, list[TopicPartition]]:
    """Invert a mapping of partitions to leaders: the partitions that each broker leads."""
    result: dict[int, list[TopicPartition]] = defaultdict(list)
    for place, leader in leaders.items():
        result[leader].append(place)
    return dict(result)


def _find_partition(topics: Topics, place: TopicPartition) -> PartitionDescription | None:
    """Look a partition up without going through the others: a search by time asks for thousands, one at a time."""
    partitions = topics[place.topic].partitions if place.topic in topics else ()
    index = bisect_left(partitions, place.partition, key=attrgetter("id"))
    return partitions[index] if index < len(partitions) and partitions[index].id == place.partition else None


def _offset(partition: Any) -> OffsetAndTime:
    return OffsetAndTime(
        offset=partition.offset if partition.offset >= 0 else None,
        timestamp_ms=partition.timestamp if partition.timestamp >= 0 else None,
        leader_epoch=partition.leader_epoch,
    )


def _offsets(found: Mapping[TopicPartition, OffsetAndTime]) -> dict[TopicPartition, int]:
    return {place: answer.offset for place, answer in found.items() if answer.offset is not None}


def _is_aborted(records: bytes | None, aborted: Iterable[Any]) -> bool:
    """Whether the first batch of a Fetch response belongs to one of the response's aborted transactions."""
    if not records or len(records) < DefaultRecordBatch.HEADER_STRUCT.size:
        return False
    batch = DefaultRecordBatch(bytes(records)[: DefaultRecordBatch.HEADER_STRUCT.size])
    if batch.magic != MAGIC_2 or not batch.is_transactional:
        return False
    return any(
        transaction.producer_id == batch.producer_id and transaction.first_offset <= batch.base_offset
        for transaction in aborted
    )


def _batch_time(records: bytes | None) -> BatchTime | None:
    from sluice.plan.group.lag import BatchTime  # late: it loads all kinds' models, which workers do without

    if not records or len(records) < DefaultRecordBatch.HEADER_STRUCT.size:
        return None
    batch = DefaultRecordBatch(bytes(records)[: DefaultRecordBatch.HEADER_STRUCT.size])
    if batch.magic != MAGIC_2:
        return None
    time = batch.max_timestamp if batch.timestamp_type == DefaultRecordBatch.LOG_APPEND_TIME else batch.first_timestamp
    return BatchTime(batch.base_offset, batch.last_offset, time, batch.is_control_batch, batch.max_timestamp)
