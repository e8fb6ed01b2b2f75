"""The duties of every `BatchSource`.

A new one needs fixtures like ``kafka_log`` and ``unshared_kafka_log``, named in ``log`` and ``unshared_log``.
Tests that name ``kafka_log`` itself are about a `SearchableSource`, or a source that connects before its first read.
"""

import asyncio
import shutil
import uuid
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, Message, Producer
from kafka import KafkaAdminClient
from kafka.record import MemoryRecords
from kafka.structs import TopicPartition as KafkaPlace

from harness.integration.replay import JANUARY_2013, make_topic, on_kafka, producer, read_back
from harness.servers.kafka import KafkaCluster
from harness.simulation.bucket import MemoryBucket
from harness.simulation.filled_archive import FilledArchive, read_as_chunks
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.record_errors import DeniedError, DoubtError
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.time_lookup import NEWEST
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicPartition, format_kafka_id
from sluice.worker.archive_chunks import PackReader
from sluice.worker.archive_source import ArchiveSource
from sluice.worker.assignment import ArchiveReading, WorkerLimits
from sluice.worker.deduplication_scans import PartitionScan, ScanCallbacks, run_scans
from sluice.worker.errors import RangeLostError
from sluice.worker.kafka_source import KafkaSource
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.source import BatchSource, FetchedBatches, MissingOffsets, WantedBatches

pytestmark = pytest.mark.usefixtures("broker")
"""Shared brokers are paused during files whose tests don't name them, and `getfixturevalue` doesn't count."""
PARTITIONS = 2
PLENTY = 1024 * 1024


class KafkaLog:
    """A topic that tests fill by other clients than Sluice's. A record is a number: its value, and its time in 2013."""

    def __init__(self, kafka: KafkaCluster, config: Sequence[tuple[str, str]] = (("segment.ms", "100"),)) -> None:
        self._kafka = kafka
        self.topic = make_topic(kafka, PARTITIONS, [*config, ("min.cleanable.dirty.ratio", "0.01")])
        describe = partial(on_kafka, kafka, lambda admin: admin.describe_topics([self.topic]))
        wait_until(describe, "the new topic")
        self.topic_id = describe()[self.topic].id
        assert read_back(kafka, self.topic) == {}  # which waits for the leaders, since no test here tries again

    async def prepare_source(self) -> BatchSource:
        """The source under test."""
        return self.make_source()

    def make_source(self, *, reachable: bool = True) -> KafkaSource:
        servers = tuple(self._kafka.bootstrap.split(",")) if reachable else ()
        return KafkaSource(BrokerConnections(lambda: ConnectionSettings(bootstrap_servers=servers), "source"))

    def append(self, numbers: Sequence[int], partition: int = 0, keys: int = 10**6) -> None:
        """Write one batch. Records have the same key if their numbers differ by a multiple of ``keys``."""
        when_full = {"batch.num.messages": len(numbers), "linger.ms": 200_000}  # a flush might send it in parts
        self._produce(producer(self._kafka, **when_full), numbers, partition, keys)

    def begin(self, numbers: Sequence[int]) -> None:
        """Write to the first partition in a transaction, which stays open."""
        self._open = producer(self._kafka, **{"transactional.id": uuid.uuid4().hex})
        self._open.init_transactions(PATIENCE)
        self._open.begin_transaction()
        self._produce(self._open, numbers, 0, 10**6)

    def end(self, *, commit: bool) -> None:
        """End that transaction; its marker takes an offset."""
        (self._open.commit_transaction if commit else self._open.abort_transaction)(PATIENCE)
        wait_until(self._has_no_open_transaction, "the transaction's marker")

    def expire(self, before: int) -> None:
        client = KafkaAdminClient(bootstrap_servers=self._kafka.bootstrap)
        client.delete_records({KafkaPlace(self.topic, 0): before})
        client.close()

    def compact(self, left: int) -> None:
        """Leave only the last record of each key, which are ``left`` many, and append one with another key."""
        client = producer(self._kafka)
        client.produce(self.topic, key="last", value="-1", partition=0)  # today's time begins a new segment
        assert client.flush(PATIENCE) == 0
        on_kafka(self._kafka, lambda admin: admin.alter_topic_configs({self.topic: {"cleanup.policy": "compact"}}))
        wait_until(lambda: len(read_back(self._kafka, self.topic)[0]) == left + 1, "the cleaner")

    def lose_records(self) -> None:
        """Lose all of the first partition, so that new records get the same offsets. This restarts the broker."""
        self._kafka.kill(0)
        shutil.rmtree(self._kafka.nodes[0].data / f"{self.topic}-0")
        self._kafka.start(0)
        assert 0 not in read_back(self._kafka, self.topic)  # which waits for the leaders

    def _has_no_open_transaction(self) -> bool:
        place = TopicPartition(self.topic, 0)
        stable = on_kafka(self._kafka, lambda admin: admin.stable_offsets([place]))
        return bool(stable[place] > self._last_offset)

    def _produce(self, client: Producer, numbers: Sequence[int], partition: int, keys: int) -> None:
        offsets: list[int | None] = []

        def note(error: KafkaError | None, message: Message) -> None:
            assert error is None
            offsets.append(message.offset())

        def is_delivered() -> bool:
            client.poll(0.1)
            return len(offsets) == len(numbers)

        client.list_topics(self.topic, timeout=PATIENCE)  # so that the records wait in one queue from the first on
        for n in numbers:
            record = {"key": str(n % keys), "value": str(n), "timestamp": JANUARY_2013 + n}
            client.produce(self.topic, partition=partition, on_delivery=note, **record)
        wait_until(is_delivered, "the records' delivery")
        self._last_offset = offsets[-1]


@pytest.fixture
def kafka_log(broker: KafkaCluster) -> KafkaLog:
    return KafkaLog(broker)


class ArchivedLog(KafkaLog):
    """A topic of which each source finds about two thirds in an archive, and the rest only in Kafka."""

    def __init__(self, kafka: KafkaCluster, grant: Path) -> None:
        super().__init__(kafka)
        self._grant = grant

    async def prepare_source(self) -> BatchSource:
        bucket = MemoryBucket()
        archive = await FilledArchive.create(bucket.open())
        places = [PartitionId(self.topic_id, number) for number in range(PARTITIONS)]
        async with open_source(self, source=self.make_source()) as live:
            for place in places:
                end = await live.end_offset(TopicPartition(self.topic, place.partition))
                if chunks := await read_as_chunks(live, self.topic, place, 0, end):
                    await archive.commit(chunks[: len(chunks) - len(chunks) // 3])
        await archive.grant(self._grant, dict.fromkeys(places, (0, 1000)))
        reading, packs = ArchiveReading(archive.id, (self.topic_id,)), PackReader(bucket.open_signed_reader())
        return ArchiveSource(reading, self._grant, packs, self.make_source())


@pytest.fixture
def archived_log(broker: KafkaCluster, tmp_path: Path) -> KafkaLog:
    return ArchivedLog(broker, tmp_path / "grant")


@pytest.fixture(params=["kafka_log", "archived_log"])
def log(request: pytest.FixtureRequest) -> KafkaLog:
    return request.getfixturevalue(request.param)


@pytest.fixture
def unshared_kafka_log(forgetful: KafkaCluster) -> KafkaLog:
    return KafkaLog(forgetful)


@pytest.fixture(params=["unshared_kafka_log"])
def unshared_log(request: pytest.FixtureRequest) -> KafkaLog:
    """A log on a server of this file's own, which may lose records."""
    return request.getfixturevalue(request.param)


@asynccontextmanager
async def open_source(
    log: KafkaLog, topic: tuple[str, str] | None = None, source: BatchSource | None = None
) -> AsyncIterator[BatchSource]:
    source = source or await log.prepare_source()
    try:
        async with asyncio.timeout(PATIENCE):
            await source.connect()
            await source.open([topic or (log.topic, log.topic_id)])
            yield source
    finally:
        source.close()


def read_once(
    log: KafkaLog, offset: int, size: int = PLENTY, epochs: LeaderEpochs | None = None
) -> FetchedBatches | MissingOffsets:
    """One answer for the first partition. ``epochs``: of what was read before."""

    async def read() -> FetchedBatches | MissingOffsets:
        wanted = WantedBatches(log.topic_id, TopicPartition(log.topic, 0), offset, size, epochs or LeaderEpochs())
        async with open_source(log) as source:
            ((place, part),) = [answer async for answer in source.read([wanted], size)]
        assert place == wanted.place
        return part

    return asyncio.run(read())


def decode(part: FetchedBatches | MissingOffsets) -> Iterator[tuple[int, int]]:
    """Offsets and numbers of the records in whole batches, as another library than Sluice's reads them."""
    assert isinstance(part, FetchedBatches)
    assert not part.piped
    assert not part.records.readonly, "a sink writes its producer into the headers"
    for batch in MemoryRecords(bytes(part.records)):
        assert batch.validate_crc()
        if not batch.is_control_batch:
            yield from ((record.offset, int(record.value)) for record in batch)


def scan(log: KafkaLog, start: int, end: int, partitions: int = 1, size: int = PLENTY) -> list[list[tuple[int, int]]]:
    """Offsets and numbers that a worker gets of a range, for each partition."""
    found: list[list[tuple[int, int]]] = [[] for _ in range(partitions)]

    def make_scan(partition: int) -> PartitionScan:
        def take(columns, there) -> None:
            for at, begin, length in zip(
                columns.offsets[there], columns.values[there], columns.value_sizes[there], strict=True
            ):
                found[partition].append((int(at), int(bytes(columns.data[begin : begin + length]))))

        selection = PartitionSelection(end=end, from_ms=None, to_ms=None, max_batch_bytes=PLENTY, where=log.topic)
        return PartitionScan(
            topic_id=log.topic_id,
            place=TopicPartition(log.topic, partition),
            position=start,
            selection=selection,
            take=take,
        )

    async def run() -> None:
        scans = [make_scan(partition) for partition in range(partitions)]
        async with open_source(log) as source:
            await run_scans(source, scans, WorkerLimits(fetch_bytes=size), ScanCallbacks(lambda: True, lambda: None))

    asyncio.run(run())
    return found


def ask(log: KafkaLog, method: str, *arguments: int, partition: int = 0) -> int | None:
    async def run() -> int | None:
        async with open_source(log, source=log.make_source()) as source:
            return await getattr(source, method)(TopicPartition(log.topic, partition), *arguments)

    return asyncio.run(run())


def count_partitions(log: KafkaLog) -> int:
    async def run() -> int:
        async with open_source(log) as source:
            return source.count_partitions(log.topic)

    return asyncio.run(run())


def pair_up(offsets: range, first_number: int | None = None) -> list[tuple[int, int]]:
    return [(offset, n) for n, offset in enumerate(offsets, offsets.start if first_number is None else first_number)]


@pytest.mark.parametrize("size", [1, 300, PLENTY], ids=["a batch at a time", "batches cut off", "all at once"])
def test_a_range_is_read_exactly_in_each_partition(log: KafkaLog, size: int) -> None:
    for first in range(0, 50, 10):
        log.append(range(first, first + 10))
        log.append(range(100 + first, 110 + first), partition=1)
    assert scan(log, 7, 43, PARTITIONS, size) == [pair_up(range(7, 43)), pair_up(range(7, 43), 107)]


def test_a_batch_is_returned_complete_and_unchanged_even_if_fewer_bytes_are_requested(log: KafkaLog) -> None:
    for first in range(0, 30, 10):
        log.append(range(first, first + 10))
    assert list(decode(read_once(log, 15, size=1))) == pair_up(range(10, 20))


def test_records_of_an_aborted_transaction_are_skipped(log: KafkaLog) -> None:
    log.append(range(5))
    log.begin(range(5, 10))
    log.end(commit=False)
    log.begin(range(11, 15))
    log.end(commit=True)
    assert scan(log, 0, 16) == [pair_up(range(5)) + pair_up(range(11, 15))]
    assert scan(log, 7, 16, size=1) == [pair_up(range(11, 15))], "also from its middle on"


def test_reading_stops_at_an_open_transaction(log: KafkaLog) -> None:
    log.append(range(5))
    log.begin(range(5, 10))
    log.append(range(10, 15))
    assert ask(log, "end_offset") == 5
    assert list(decode(read_once(log, 0))) == pair_up(range(5))
    log.end(commit=True)
    assert ask(log, "end_offset") == 16
    assert scan(log, 0, 16) == [pair_up(range(15))]


def test_expired_offsets_are_reported_with_the_offset_that_follows_them(log: KafkaLog) -> None:
    log.append(range(10))
    log.append(range(10, 20))
    log.expire(before=13)
    missing = read_once(log, 12)
    assert isinstance(missing, MissingOffsets)
    assert missing.first == 13
    assert ask(log, "first_offset") == 13
    assert scan(log, 0, 20) == [pair_up(range(13, 20))]


def test_an_offset_beyond_the_end_is_not_mistaken_for_an_expired_offset(log: KafkaLog) -> None:
    log.append(range(10))
    assert read_once(log, 11) == MissingOffsets(None)


def test_compaction_gaps_are_not_reported_as_loss_and_records_keep_their_offsets(log: KafkaLog) -> None:
    for first in range(0, 30, 10):
        log.append(range(first, first + 10), keys=4)
    log.compact(left=4)
    assert isinstance(read_once(log, 3), FetchedBatches)
    assert scan(log, 3, 30, size=1) == [pair_up(range(26, 30))]
    assert scan(log, 3, 20) == [[]], "a range that ends in a gap ends all the same"


def test_a_source_reports_that_records_which_were_already_read_have_been_replaced(unshared_log: KafkaLog) -> None:
    log, epochs = unshared_log, LeaderEpochs()
    log.append(range(10))
    first = read_once(log, 0, epochs=epochs)
    assert list(decode(first)) == pair_up(range(10))
    epochs.note_batches(first.records, last=first.records, end=20)
    log.append(range(10, 20))
    assert list(decode(read_once(log, 10, epochs=epochs))) == pair_up(range(10, 20)), "a log that grows loses nothing"

    log.lose_records()
    for others in (range(100, 105), range(105, 120)):  # the log ends before the reader's offset, and then after it
        log.append(others)
        with pytest.raises(RangeLostError, match=f"{log.topic}-0: the source lost the records from offset 0 "):
            read_once(log, 10, epochs=epochs)
    assert scan(log, 0, 20) == [pair_up(range(20), 100)], "a new reader gets the new records"


def test_offsets_are_found_by_time(kafka_log: KafkaLog) -> None:
    log = kafka_log
    log.append(range(100, 110))
    assert [ask(log, "first_offset", JANUARY_2013 + ms) for ms in (0, 104, 110)] == [0, 4, None]
    assert count_partitions(log) == PARTITIONS
    assert ask(log, "first_time") == JANUARY_2013 + 100
    assert (ask(log, "first_time", partition=1), ask(log, "end_offset", partition=1)) == (None, 0)


def test_a_deleted_record_of_a_later_time_hides_no_record_from_a_scan(kafka_log: KafkaLog) -> None:
    """Kafka searches only the first segment that has had a record of that time."""
    log = kafka_log
    log.append([50, 1])
    log.append([1000])  # it is more than segment.ms later, and begins a new segment
    log.expire(before=1)
    assert scan(log, ask(log, "first_offset", JANUARY_2013 + 40), 3) == [[(1, 1), (2, 1000)]]


@pytest.mark.parametrize("size", [1, PLENTY * 2 // 3], ids=["in a shared segment", "in a segment of its own"])
def test_a_compacted_record_with_the_latest_timestamp_hides_no_record_from_a_lookup(
    broker: KafkaCluster, size: int
) -> None:
    """The cleaner keeps the header of a producer's last batch, and with it the timestamp."""
    log = KafkaLog(broker, [("cleanup.policy", "compact"), ("segment.bytes", str(PLENTY))])
    place = TopicPartition(log.topic, 0)
    large = b"x" * (PLENTY * 2 // 3)  # two of these don't fit into one segment
    for key, value, ms in (("price", b"x" * size, 9000), ("price", large, 1), ("later", large, 1000)):
        client = producer(broker, **{"enable.idempotence": True})
        client.produce(log.topic, key=key, value=value, partition=0, timestamp=JANUARY_2013 + ms)
        assert client.flush(PATIENCE) == 0
    wait_until(lambda: len(read_back(broker, log.topic)[0]) == 2, "the cleaner")
    for asked in (JANUARY_2013 + 500, NEWEST):
        answers = on_kafka(broker, lambda admin, asked=asked: admin.each_offset({place: asked}))
        assert answers.all()[place].offset is None

    for ms, offset in ((500, 0), (2000, None)):
        found = on_kafka(broker, lambda admin, ms=ms: admin.offsets_for_times({place: JANUARY_2013 + ms}))
        assert found[place].offset == offset
        assert ask(log, "first_offset", JANUARY_2013 + ms) == offset

    log.begin([1001])
    assert [ask(log, "first_offset", JANUARY_2013 + ms) for ms in (500, 2000)] == [0, None]
    log.end(commit=False)


def test_a_dry_run_samples_no_batch_of_an_aborted_transaction(kafka_log: KafkaLog, broker: KafkaCluster) -> None:
    log, place = kafka_log, TopicPartition(kafka_log.topic, 0)
    for commit in (False, True):
        log.begin([1])
        log.end(commit=commit)
    aborted, committed = on_kafka(broker, lambda admin: admin.committed_batches_at([(place, 0), (place, 2)]))
    assert (aborted, bool(committed)) == (None, True)


async def test_grouping_partitions_includes_each_partition_exactly_once(log: KafkaLog) -> None:
    async with open_source(log) as source:
        places = [TopicPartition(log.topic, number) for number in range(PARTITIONS)]
        assert sorted(place for group in source.group(places) for place in group) == places


@pytest.mark.parametrize("change", ["created again", "doesn't exist"])
async def test_a_topic_that_differs_from_the_planned_topic_is_rejected(kafka_log: KafkaLog, change: str) -> None:
    log = kafka_log
    name = log.topic if change == "created again" else f"{log.topic}-gone"
    with pytest.raises(DeniedError, match=change):
        async with open_source(log, (name, format_kafka_id(uuid.uuid4()))):
            pass


async def test_an_unreachable_source_raises_an_error_that_allows_a_retry(kafka_log: KafkaLog) -> None:
    with pytest.raises(DoubtError):
        await kafka_log.make_source(reachable=False).connect()
