"""The duties of every `BatchSink`. A new one needs a fixture like ``kafka_target``, named in ``target``.

A worker is killed by closing its sink, which says nothing to the target.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from kafka.record import MemoryRecords

from harness.integration.replay import make_replay, make_topic, on_kafka, producer, read_back, records
from harness.integration.waiting import eventually
from harness.servers.kafka import KafkaCluster
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.record_errors import DoubtError, FencedError, PositionLostError, RefusedError
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.kafka.replay_positions import Position
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import TRANSACTION, BrokerConnections
from sluice.kafka.wire.transaction import NOBODY
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts, PartitionOwner
from sluice.worker.assignment import WorkerLimits
from sluice.worker.kafka_sink import KafkaSink
from sluice.worker.pace.rate import RateLimit, Rates
from sluice.worker.partition import BatchDestination, Outbox
from sluice.worker.selection.selected_batches import OutputBatch
from sluice.worker.sink import BatchSink
from sluice.worker.source import WantedBatches
from tests.unit.worker.selection.fetched_batches import batch

pytestmark = pytest.mark.usefixtures("broker", "old")
"""Shared brokers are paused during files whose tests don't name them, and `getfixturevalue` doesn't count."""
PARTITIONS = 2
PER_BATCH = 5
LARGEST_BATCH = 10_000
FULL_AT = 1000
"""Bytes after which a commit is due."""


class KafkaShardTarget:
    """An empty topic, the start position of one shard, and other clients than Sluice's that read and write there."""

    def __init__(self, kafka: KafkaCluster, folder: Path) -> None:
        self._kafka = kafka
        source, self._topic = (
            make_topic(kafka),
            make_topic(kafka, PARTITIONS, [("max.message.bytes", str(LARGEST_BATCH))]),
        )
        assert read_back(kafka, source) == {}  # which waits for the leader, whom the plan asks for offsets
        # A transaction that is left open mustn't end by itself while a test waits.
        limits = WorkerLimits(transaction_bytes=FULL_AT, transaction_timeout_ms=900_000)
        self._plan = make_replay(kafka, folder, source, self._topic, limits=limits).plan
        key = [self._plan.transactional_id(0)]
        wait_until(
            lambda: on_kafka(kafka, lambda admin: admin.each_coordinator(key, TRANSACTION)).found, "a coordinator"
        )
        assert self.read() == [[], []]  # which waits for the leaders, since no test here tries a second session
        self.position_name = TopicPartition(source, 0)
        topic_id = self._plan.routes[0].target_id
        self.destinations = [BatchDestination(TopicPartition(self._topic, n), topic_id) for n in range(PARTITIONS)]

    def make_sink(self, rate: RateLimit, previous: BatchSink | None) -> BatchSink:
        """A sink for a new worker, or for the next session of the worker that had the sink ``previous``."""
        assert previous is None or isinstance(previous, KafkaSink)
        identity = NOBODY if previous is None else previous.identity
        settings = ConnectionSettings(bootstrap_servers=tuple(self._kafka.bootstrap.split(",")))
        return KafkaSink(BrokerConnections(lambda: settings, "target"), self._plan, 0, rate, identity)

    def read(self) -> list[list[int]]:
        """The numbers that readers see now, for each partition."""
        found = records(read_back(self._kafka, self._topic))
        return [[int(value) for _, value, _, _ in found.get(partition, ())] for partition in range(PARTITIONS)]

    def append(self, number: int) -> None:
        """Write to the first partition as somebody else."""
        client = producer(self._kafka)
        client.produce(self._topic, value=str(number), partition=0)
        assert client.flush(PATIENCE) == 0


@pytest.fixture(autouse=True)
def patient_kafka_sink(monkeypatch: pytest.MonkeyPatch) -> None:
    """`abandon` and `settle` wait for a few seconds only, which may be too few for a broker on a busy machine."""
    monkeypatch.setattr("sluice.worker.kafka_sink._ABORT_SECONDS", PATIENCE)


@pytest.fixture
def kafka_target(broker: KafkaCluster, tmp_path: Path) -> KafkaShardTarget:
    return KafkaShardTarget(broker, tmp_path)


@pytest.fixture
def kafka_target_before_kip_890(old: KafkaCluster, tmp_path: Path) -> KafkaShardTarget:
    return KafkaShardTarget(old, tmp_path)


@pytest.fixture(params=["kafka_target", "kafka_target_before_kip_890"])
def target(request: pytest.FixtureRequest) -> KafkaShardTarget:
    return request.getfixturevalue(request.param)


class NumberOutbox(Outbox):
    """Batches of consecutive numbers. With ``is_urgent`` the next commit has to include them all."""

    is_urgent = False

    @property
    def unfinished(self) -> bool:
        return self.is_urgent and bool(self.queue)

    def describe(self, piece: OutputBatch) -> str:
        return f"the numbers before {piece.next_offset}"

    def add(self, numbers: range, partition: int = 0, per_batch: int = PER_BATCH) -> None:
        for first in numbers[::per_batch]:
            view = memoryview(bytearray(batch(first, per_batch)))
            self.queue.append(OutputBatch(view, per_batch, first + per_batch, destination=partition))
            self.queued_bytes += len(view)


class SinkWriter:
    """One session of a worker on the shard."""

    def __init__(self, target: KafkaShardTarget, rate: RateLimit | None, previous: BatchSink | None) -> None:
        self._target = target
        self.sink = target.make_sink(rate or RateLimit(), previous)
        self.outbox = NumberOutbox(source=target.position_name, destinations=target.destinations)
        self.written_bytes = 0

    async def take_over(self, name: TopicPartition | None = None) -> Position:
        name = name or self._target.position_name
        await self.sink.connect()
        topics = {(one.place.topic, one.topic_id) for one in self._target.destinations}
        positions = await self.sink.open(topics, [name])
        await self.sink.start([self.outbox], self._note_written)
        return positions[name]

    async def write(self, numbers: range, partition: int = 0) -> None:
        """Send numbers, and wait until the target has them, uncommitted."""
        self.outbox.add(numbers, partition)
        await self.send_until(lambda: not self.outbox.queued_bytes)

    async def send_until(self, condition: Callable[[], bool]) -> None:
        async def send() -> bool:
            await self.sink.send()
            if self.sink.error is not None:
                raise self.sink.error
            return condition()

        await eventually(send, "the sink's writes")

    async def commit(self, offset: int, check: Callable[[], None] = lambda: None) -> None:
        await self.sink.commit(
            {self._target.position_name: Position(offset=offset, counts=Counts(records=offset))}, check
        )

    async def end_in_doubt(self) -> None:
        await self.sink.settle()
        self.sink.close()

    def _note_written(self, size: int) -> None:
        self.written_bytes += size


MakeWriter = Callable[..., SinkWriter]


@pytest.fixture
async def make_writer(target: KafkaShardTarget) -> AsyncIterator[MakeWriter]:
    writers: list[SinkWriter] = []

    def make(rate: RateLimit | None = None, *, after: SinkWriter | None = None) -> SinkWriter:
        """A new worker, or the next session of the same worker ``after`` one that ended in doubt."""
        writers.append(SinkWriter(target, rate, None if after is None else after.sink))
        return writers[-1]

    yield make
    await make().take_over()  # which ends what a test has left open
    for one in writers:
        one.sink.close()


@pytest.fixture
async def writer(make_writer: MakeWriter) -> SinkWriter:
    """The shard's first worker."""
    first = make_writer()
    assert (await first.take_over()).offset == 0
    return first


async def await_numbers(target: KafkaShardTarget, first: Sequence[int], second: Sequence[int] = ()) -> None:
    """Wait until readers see exactly these numbers in the two partitions."""

    async def sees_them() -> bool:
        return await asyncio.to_thread(target.read) == [list(first), list(second)]

    await eventually(sees_them, f"{first} and {second} in the target")


async def test_records_of_all_partitions_and_the_position_become_visible_together(target, writer, make_writer):
    await writer.write(range(10))
    await writer.write(range(10, 20), partition=1)
    assert await asyncio.to_thread(target.read) == [[], []]
    await writer.commit(20)
    await await_numbers(target, range(10), range(10, 20))
    assert (await make_writer().take_over()).offset == 20


async def test_a_worker_that_is_killed_before_a_commit_leaves_neither_records_nor_position(target, writer, make_writer):
    await writer.write(range(10))
    await writer.commit(10)
    await writer.write(range(10, 20))
    writer.sink.close()
    successor = make_writer()
    assert (await successor.take_over()).offset == 10
    await successor.write(range(10, 30))
    await successor.commit(30)
    await await_numbers(target, range(30))


async def test_a_worker_that_is_killed_within_a_commit_leaves_neither_records_nor_position(target, writer, make_writer):
    def die() -> None:
        writer.sink.close()
        raise DoubtError("killed")

    await writer.write(range(10))
    with pytest.raises(DoubtError, match="killed"):
        await writer.commit(10, die)
    assert (await make_writer().take_over()).offset == 0
    await asyncio.to_thread(target.append, -1)
    await await_numbers(target, [-1])


async def test_a_worker_that_is_killed_after_a_commit_leaves_records_and_all_of_its_position(
    target, writer, make_writer
):
    counts = Counts(records=10, bytes=200, filtered=3, checksum=7)
    position = Position(
        offset=13,
        counts=counts,
        producers=frozenset({4}),
        pause="throttled:5",
        event=99,
        owner=PartitionOwner(1, 0),
        leader_epoch=2,
    )
    await writer.write(range(10))
    await writer.sink.commit({target.position_name: position}, lambda: None)
    writer.sink.close()
    assert replace(await make_writer().take_over(), committed_in=None) == position
    await await_numbers(target, range(10))


async def test_a_position_is_committed_without_any_record(writer, make_writer):
    await writer.commit(40)
    assert (await make_writer().take_over()).offset == 40


async def assert_fenced(earlier: SinkWriter, make_writer: MakeWriter, *, writes: bool) -> None:
    """Let a worker go on after another has taken over. It may be in doubt at first, but not in its next session."""

    async def go_on() -> None:
        if writes:
            earlier.outbox.add(range(110, 120), partition=1)
            await earlier.write(range(120, 130))
        await earlier.commit(130)

    with pytest.raises((FencedError, DoubtError)):
        await go_on()
    await earlier.end_in_doubt()
    with pytest.raises(FencedError):
        await make_writer(after=earlier).take_over()


@pytest.mark.parametrize("has_written", [False, True], ids=["idle", "has written"])
@pytest.mark.parametrize("writes", [False, True], ids=["only commits", "writes on"])
async def test_a_worker_commits_nothing_once_a_later_worker_has_taken_over_its_shard(
    target, writer, make_writer, has_written, writes
):
    if has_written:
        await writer.write(range(100, 110))
    later = make_writer()
    assert (await later.take_over()).offset == 0
    await assert_fenced(writer, make_writer, writes=writes)
    await later.write(range(10))
    await later.write(range(10, 20), partition=1)  # readers that see these have passed all of the earlier worker's
    await later.commit(20)
    await await_numbers(target, range(10), range(10, 20))
    assert (await make_writer().take_over()).offset == 20


async def test_a_fenced_worker_doesnt_overwrite_the_position_of_the_later_one(target, writer, make_writer):
    await writer.write(range(100, 110))
    later = make_writer()
    await later.take_over()
    await later.write(range(10))
    await later.commit(10)
    await assert_fenced(writer, make_writer, writes=False)
    assert (await make_writer().take_over()).offset == 10
    await asyncio.to_thread(target.append, -1)
    await await_numbers(target, [*range(10), -1])


async def test_a_worker_that_only_connects_fences_nobody(target, writer, make_writer):
    await writer.write(range(10))
    await make_writer().sink.connect()
    await writer.commit(10)
    await await_numbers(target, range(10))


async def test_an_abandoned_transaction_blocks_no_consumer(target, writer, make_writer):
    await writer.write(range(10))
    writer.outbox.add(range(10, 20))
    await writer.sink.send()  # these are still on their way
    await writer.sink.abandon()
    writer.sink.close()
    await asyncio.to_thread(target.append, -1)
    await await_numbers(target, [-1])
    assert (await make_writer().take_over()).offset == 0


async def test_the_session_after_an_uncertain_outcome_commits_only_its_own_writes(target, writer, make_writer):
    """This doesn't show that `settle` waits: a target may as well refuse the late writes, as these brokers do."""
    await writer.write(range(100, 105))
    writer.outbox.add(range(105, 120))
    await writer.sink.send()
    await writer.end_in_doubt()
    again = make_writer(after=writer)
    assert (await again.take_over()).offset == 0
    await again.write(range(10))
    await again.commit(10)
    await await_numbers(target, range(10))


async def test_a_commit_includes_only_the_urgent_records_of_an_outbox(target, writer):
    await writer.write(range(5))
    writer.outbox.add(range(5, 100))
    await writer.commit(5)
    await await_numbers(target, range(5))
    writer.outbox.is_urgent = True
    assert writer.outbox.queued_bytes > FULL_AT
    await writer.commit(100)
    await await_numbers(target, range(100))


async def test_a_full_sink_accepts_no_more_until_it_has_committed_and_accounts_for_every_byte(target, writer):
    writer.outbox.add(range(100))
    size = writer.outbox.queued_bytes
    await writer.send_until(lambda: writer.sink.full)
    waiting = len(writer.outbox.queue)
    await writer.sink.send()
    assert len(writer.outbox.queue) == waiting > 0
    while writer.outbox.queued_bytes:
        await writer.send_until(lambda: writer.sink.full or not writer.outbox.queue)
        await writer.commit(100 - len(writer.outbox.queue) * PER_BATCH)
        assert not writer.sink.full
    assert writer.written_bytes == size
    assert writer.outbox.counts.checksum
    await await_numbers(target, range(100))


async def test_no_more_is_sent_than_the_rate_limit_allows(make_writer, tmp_path):
    (tmp_path / "pace").write_text(Rates(records=1).to_json())
    paced = make_writer(RateLimit(tmp_path / "pace", clock=lambda: 0.0))
    await paced.take_over()
    paced.outbox.add(range(3 * PER_BATCH))
    for queued in paced.outbox.queue:
        queued.pace_seconds = 0.4
    await paced.send_until(lambda: paced.written_bytes > 0)
    await paced.sink.send()
    assert len(paced.outbox.queue) == 2


async def test_nothing_is_committed_after_a_batch_was_rejected(target, writer, make_writer):
    await writer.write(range(5))
    writer.outbox.add(range(5, 2005), per_batch=2000)
    assert writer.outbox.queued_bytes > LARGEST_BATCH
    await writer.sink.send()
    with pytest.raises(RefusedError, match="the numbers before 2005"):
        await writer.commit(2005)
    assert (await make_writer().take_over()).offset == 0
    await asyncio.to_thread(target.append, -1)
    await await_numbers(target, [-1])


async def test_a_missing_position_never_restarts_the_copy_from_the_beginning(target, make_writer):
    with pytest.raises(PositionLostError):
        await make_writer().take_over(target.destinations[1].place)


async def test_the_target_shows_committed_batches_under_the_sinks_producer_id(target, writer):
    await writer.write(range(5))
    own = writer.sink.producer_id
    await writer.commit(5)
    await await_numbers(target, range(5))
    place, topic_id = target.destinations[0]
    wanted = WantedBatches(topic_id, place, 0, 1, LeaderEpochs())
    ((_, part),) = [answer async for answer in writer.sink.contents.read([wanted], 1)]
    (first,) = MemoryRecords(bytes(part.records))
    assert (first.producer_id, [int(record.value) for record in first]) == (own, list(range(5)))
