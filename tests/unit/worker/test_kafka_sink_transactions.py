"""The batches that a sink sends and waits for, and the failures that prevent its commit."""

import asyncio
import time
from itertools import pairwise
from types import SimpleNamespace

import pytest

from harness.simulation.kafka import RefusalError
from sluice.kafka.record_errors import DoubtError, MissingPermissionError, RejectedBatchError
from sluice.kafka.records.batch import HEADER_BYTES
from sluice.kafka.replay_positions import Position
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Partitioning, WorkerLimits
from sluice.worker.errors import DamagedError, GaveUpError
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import Rates
from sluice.worker.partition import DeadLetterOutbox
from sluice.worker.selection.selected_batches import NOTHING, DeadLetterBatch, OutputBatch
from tests.unit.worker.copying import SOURCE, TARGET
from tests.unit.worker.target_kafka import BATCH_BYTES, queue, reach_target_kafka, write_records
from tests.unit.worker.virtual_time import in_virtual_time, let_tasks_run, start_stopwatch

FIRST = TopicPartition(SOURCE, 0)
PACED = Rates(records=10)
both_versions = pytest.mark.parametrize("version", [1, 2])


@pytest.fixture
def target(tmp_path):
    with reach_target_kafka(tmp_path) as target:
        yield target


async def start(target, *outboxes, rates=None, plan=None, **limits):
    """A sink for these outboxes. ``target.written`` collects the sizes that it reports."""
    sink = target.make_sink(plan or target.plan(limits=WorkerLimits(**{"request_bytes": 10_000} | limits)), rates)
    target.written = []
    await sink.connect()
    await sink.open([(TARGET, target.route.target_id)], [FIRST])
    await sink.start(outboxes, target.written.append)
    return sink


async def send(sink, **options):
    await sink.send(**options)
    await let_tasks_run()


async def commit(sink, offset=1):
    """Commit, and return the number of checks."""
    checks = 0

    def check():
        nonlocal checks
        checks += 1
        assert checks < 1000, "the sink doesn't wait between its checks"

    await sink.commit({FIRST: Position(offset=offset, counts=Counts())}, check)
    return checks


def list_produced(target):
    """The partitions of each Produce request."""
    return [[data.index for data in call.request.topic_data[0].partition_data] for call in target.list_calls("Produce")]


def list_added(target):
    calls = target.list_calls("AddPartitionsToTxn")
    return [sorted(call.request.v3_and_below_topics[0].partitions) for call in calls]


def queue_letters(copy):
    """Queue a batch that has only a dead letter."""
    letters = (DeadLetterBatch(write_records(), 1),)
    copy.queue_batch(OutputBatch(NOTHING, 0, copy.fetch_offset + 1, letters=letters))
    return copy


@both_versions
@in_virtual_time
async def test_sources_that_share_a_target_partition_continue_its_sequence_in_each_transaction(target, version):
    target.use_version(version)
    copies = target.make_copy(0), target.make_copy(0)
    sink = await start(target, *copies)
    for offset in (1, 2):
        for copy in copies:
            queue(copy, records=3)
        await send(sink)
        await send(sink)
        identity = sink.identity
        await commit(sink, offset)
        assert (target.position().offset, target.position().committed_in) == (offset, identity)
    assert target.count_records(0) == [12]
    assert list_added(target) == ([[0], [0]] if version == 1 else [])


@in_virtual_time
async def test_a_batch_counts_as_in_flight_until_it_is_acknowledged(target):
    first, second = queue(target.make_copy(0), 2, records=3), queue(target.make_copy(3), records=2)
    sizes = [len(batch.view) for batch in (first.queue[0], second.queue[0])]
    offsets = []
    first.map_offsets = lambda _, offset: offsets.append(offset)
    sink = await start(target, first, second)
    await sink.send()
    assert (target.rate.gate.taken, target.rate.gate.arrived, first.queued_bytes) == (5, 0, 2 * sizes[0])
    await let_tasks_run()
    assert (target.rate.gate.arrived, first.queued_bytes, second.queued_bytes) == (5, sizes[0], 0)
    await send(sink)
    await asyncio.sleep(2)
    assert (target.written, offsets) == ([sum(sizes), sizes[0]], [0, 3])


@in_virtual_time
async def test_the_checksum_is_the_sum_over_the_batches(target):
    one, two = queue(target.make_copy(0)), queue(queue(target.make_copy(1, 2)), destination=1)
    sink = await start(target, one, two)
    await send(sink)
    await send(sink)
    assert two.counts.checksum == 2 * one.counts.checksum > 0


@in_virtual_time
async def test_the_first_batch_of_each_transaction_is_sent_alone_and_then_five_are_in_flight(target):
    copy = target.make_copy(0)
    sink = await start(target, copy)
    for _ in range(2):
        queue(copy, 7)
        for left in (6, 1, 0):
            await sink.send()
            assert len(copy.queue) == left
            await let_tasks_run()
        await commit(sink)
    assert target.count_records(0) == [14]


@in_virtual_time
async def test_a_routed_set_goes_to_the_leader_of_each_partition_without_waiting_for_answers(target):
    copy = target.make_copy(0, 1, 2, 4)
    for destination in (2, 1, 0):
        queue(copy, destination=destination, ends=not destination)
    target.use_version(1)
    sink = await start(target, copy)
    await sink.send()
    assert (len(copy.queue), list_added(target)) == (0, [[0, 1, 2]])
    await commit(sink)
    assert target.count_records(0, 1, 2, 4) == [1, 1, 1, 0]


@in_virtual_time
async def test_an_outbox_that_has_to_wait_delays_no_other(target):
    target.use_version(1)
    empty, letters = target.make_copy(0), queue_letters(target.make_copy(0))
    waiting, ready = queue(target.make_copy(3), 2), target.make_copy(6)
    sink = await start(target, empty, letters, waiting, ready)
    target.delay("Produce", 1)
    await sink.send()
    queue(ready)
    await sink.send()
    await asyncio.sleep(2)
    assert list_produced(target) == [[3], [6]]
    assert list_added(target) == [[3], [6]]


@in_virtual_time
async def test_a_batch_that_arrives_while_partitions_are_added_waits_for_its_own_partition(target):
    target.use_version(1)
    early, late = queue(target.make_copy(0)), target.make_copy(3)
    sink = await start(target, early, late)
    target.delay("AddPartitionsToTxn", 1)
    asyncio.get_running_loop().call_later(0.2, queue, late)
    await send(sink)
    assert (list_produced(target), len(late.queue)) == ([[0]], 1)


@pytest.mark.parametrize(
    ("request_bytes", "requests"),
    [(1, [[0], [3], [6]]), (2 * BATCH_BYTES - 1, [[0], [3], [6]]), (2 * BATCH_BYTES, [[0, 3], [6]])],
)
@in_virtual_time
async def test_a_request_has_as_many_batches_as_fit_and_at_least_one(target, request_bytes, requests):
    sink = await start(target, *(queue(target.make_copy(n)) for n in (0, 3, 6)), request_bytes=request_bytes)
    await send(sink)
    assert list_produced(target) == requests


@in_virtual_time
async def test_outboxes_take_turns_if_a_request_has_no_room_for_all(target):
    copies = [queue(target.make_copy(n)) for n in (0, 3, 6)]
    sink = await start(target, *copies, request_bytes=2 * BATCH_BYTES)
    await send(sink)
    for copy in copies:
        queue(copy, 2)
    await send(sink)
    assert list_produced(target)[2:] == [[6, 0], [3, 6], [0, 3]]


@pytest.mark.parametrize(("transaction_bytes", "batches"), [(2 * BATCH_BYTES, 2), (2 * BATCH_BYTES + 1, 3)])
@in_virtual_time
async def test_each_transaction_takes_batches_until_it_is_full(target, transaction_bytes, batches):
    sink = await start(target, queue(target.make_copy(0), 9), transaction_bytes=transaction_bytes)
    for transactions in (1, 2):
        await send(sink)
        await send(sink)
        await commit(sink)
        assert target.count_records(0) == [transactions * batches]


@both_versions
@pytest.mark.parametrize("rates", [None, PACED, Rates(original=Rhythm())])
@in_virtual_time
async def test_a_commit_sends_the_rest_of_a_routed_set_and_dead_letters_but_nothing_else(target, version, rates):
    target.use_version(version)
    routed, same_partition, other = target.make_copy(0, 1), target.make_copy(1), target.make_copy(4)
    dead = DeadLetterOutbox(source=FIRST, destinations=target.make_copy(2).destinations)
    sink = await start(target, other, same_partition, routed, dead, rates=rates, transaction_bytes=1)
    queue(routed, ends=False)
    await send(sink)
    queue(routed, destination=1)
    for copy in (routed, same_partition, other):
        queue(copy, pace_seconds=0.4 if rates == PACED else 0)
    dead.queue.extend(OutputBatch(write_records(), 1, 0) for _ in range(2))
    target.rate.admit(60)
    target.rate.end_transaction()
    elapsed = start_stopwatch()
    await commit(sink)
    assert (target.count_records(0, 1, 2, 4), elapsed()) == ([1, 1, 2, 0], 0)
    assert list_added(target) == ([[0], [1, 2]] if version == 1 else [])


@in_virtual_time
async def test_a_commit_waits_for_the_last_answer_and_checks_every_second(target):
    sink = await start(target, queue(target.make_copy(0), 2))
    await send(sink)
    target.delay("Produce", 5)
    await sink.send()
    elapsed = start_stopwatch()
    assert await commit(sink) in (6, 7)
    assert (elapsed(), target.count_records(0)) == (5, [2])


@in_virtual_time
async def test_a_failed_check_prevents_the_commit(target):
    def give_up():
        raise GaveUpError

    sink = await start(target, queue(target.make_copy(0)))
    await send(sink)
    with pytest.raises(GaveUpError):
        await sink.commit({FIRST: Position(offset=1, counts=Counts())}, give_up)
    assert (target.count_records(0), target.position().offset) == ([0], 0)


@pytest.mark.parametrize(
    ("code", "error"),
    [
        ("CORRUPT_MESSAGE", DamagedError),
        ("MESSAGE_TOO_LARGE", RejectedBatchError),
        ("TOPIC_AUTHORIZATION_FAILED", MissingPermissionError),
        ("NOT_LEADER_OR_FOLLOWER", DoubtError),
    ],
)
@in_virtual_time
async def test_the_first_rejection_prevents_the_commit(target, code, error):
    first, second = queue(target.make_copy(0)), target.make_copy(1)
    sink = await start(target, first, second)
    target.kafka.refuses["Produce"] = code
    await send(sink)
    target.kafka.refuses["Produce"] = "REQUEST_TIMED_OUT"
    queue(second)
    await send(sink)
    with pytest.raises(error, match="target-0") as raised:
        await commit(sink)
    assert (type(raised.value), first.is_refused) == (error, error is RejectedBatchError)
    assert (target.written, target.position().offset) == ([0, 0], 0)


@in_virtual_time
async def test_a_response_that_leaves_out_a_partition_prevents_the_commit(target):
    first, second = queue(target.make_copy(0)), target.make_copy(1)
    sink = await start(target, first, second)
    target.kafka.before_request = lambda call: call.request.topic_data.clear() if call.api == "Produce" else None
    await send(sink)
    error = sink.error
    queue(second)
    await send(sink)
    with pytest.raises(DoubtError) as raised:
        await commit(sink)
    assert (raised.value, target.position().offset) == (error, 0)


@in_virtual_time
async def test_only_the_batch_that_a_busy_broker_rejected_is_sent_again_and_the_commit_waits_for_it(target):
    append, rejections = target.kafka.append, [RefusalError("CONCURRENT_TRANSACTIONS")] * 2

    def reject_twice(partition, *arguments):
        if partition.index == 0 and rejections:
            raise rejections.pop()
        return append(partition, *arguments)

    target.kafka.append = reject_twice
    sink = await start(target, queue(target.make_copy(0)), queue(target.make_copy(3)))
    await send(sink)
    await commit(sink)
    assert (list_produced(target), target.count_records(0, 3)) == ([[0, 3], [0], [0]], [1, 1])


@in_virtual_time
async def test_a_broker_that_remains_busy_is_asked_with_growing_pauses_for_twenty_seconds(target):
    sink = await start(target, queue(target.make_copy(0)))
    target.kafka.refuses["Produce"] = "CONCURRENT_TRANSACTIONS"
    await sink.send()
    with pytest.raises(DoubtError):
        await commit(sink)
    pauses = [after - before for before, after in pairwise(target.list_times("Produce", 0))]
    assert [*pauses[:2], pauses[-1]] == pytest.approx([0.0075, 0.01125, 0.1], abs=2e-4)
    assert len(pauses) == 200


@in_virtual_time
async def test_a_later_batch_of_a_transaction_is_never_sent_again_because_another_could_overtake_it(target):
    sink = await start(target, queue(target.make_copy(0), 2))
    await send(sink)
    target.kafka.refuses["Produce"] = "NOT_ENOUGH_REPLICAS"
    await send(sink)
    with pytest.raises(DoubtError):
        await commit(sink)
    assert list_produced(target) == [[0], [0]]


@in_virtual_time
async def test_the_first_batch_is_read_from_its_pipe_because_it_may_have_to_be_sent_again(target):
    whole = write_records()
    view = memoryview(bytearray(whole[:HEADER_BYTES]) + bytes(len(whole) - HEADER_BYTES))
    pipe = SimpleNamespace(read_into=lambda rest: rest.__setitem__(slice(None), whole[HEADER_BYTES:]))
    sink = await start(target, queue(target.make_copy(0), view=view, piped=pipe))
    await send(sink)
    await commit(sink)
    assert target.count_records(0) == [1]


@pytest.mark.parametrize("compacted", [(), (TARGET,)])
@in_virtual_time
async def test_only_a_compacted_target_needs_keys(target, compacted):
    copy = queue(target.make_copy(0), view=write_records(key=None))
    sink = await start(target, copy, plan=target.plan(compacted=compacted))
    if compacted:
        with pytest.raises(RejectedBatchError):
            await send(sink)
    else:
        await send(sink)
    assert list_produced(target) == ([] if compacted else [[0]])


@pytest.mark.parametrize(("version", "by_id"), [(12, False), (13, True)])
@in_virtual_time
async def test_a_request_identifies_the_topic_as_its_version_requires(target, version, by_id):
    target.kafka.max_versions["Produce"] = version
    sink = await start(target, queue(target.make_copy(0)))
    await send(sink)
    await commit(sink)
    (call,) = target.list_calls("Produce")
    assert (call.version, not call.request.topic_data[0].name, target.count_records(0)) == (version, by_id, [1])
    assert call.request.timeout_ms == 30_000


@in_virtual_time
async def test_a_throttled_connection_rests_and_the_session_is_woken_afterwards(target):
    target.kafka.produced_bytes_per_second = BATCH_BYTES / 2
    copy = queue(target.make_copy(0), 2)
    sink = await start(target, copy, rates=Rates(throttled=True))
    await send(sink)
    assert target.rate.pause() is not None
    target.pace_file.write_text(Rates().to_json())
    await asyncio.sleep(1.999)
    await send(sink)
    assert (len(copy.queue), target.written) == (1, [BATCH_BYTES])
    await asyncio.sleep(0.0015)
    assert target.written == [BATCH_BYTES, 0]
    await send(sink)
    assert not copy.queue


@in_virtual_time
async def test_more_requests_are_in_flight_once_the_broker_has_answered_without_throttling(target):
    copy = queue(target.make_copy(0), 9)
    sink = await start(target, copy, request_bytes=8 * 1024 * 1024)
    for left in (8, 7, 2):
        await send(sink)
        assert len(copy.queue) == left


@both_versions
@in_virtual_time
async def test_a_transaction_is_abandoned_only_after_its_last_batch_has_arrived(target, version):
    target.use_version(version)
    sink = await start(target, queue(target.make_copy(0), 2))
    await send(sink)
    target.delay("Produce", 2)
    await sink.send()
    await sink.abandon()
    log = target.kafka.topics[TARGET].partitions[0]
    assert (len(target.list_calls("Produce")), sink.error, target.transaction.open) == (2, None, False)
    assert (log.records(), log.stable_end) == ([], log.end)


@pytest.mark.parametrize(
    ("code", "seconds"), [("CONCURRENT_TRANSACTIONS", 5), ("UNKNOWN_SERVER_ERROR", 0), ("PRODUCER_FENCED", 0)]
)
@in_virtual_time
async def test_a_failed_abort_raises_nothing_and_takes_at_most_five_seconds(target, code, seconds):
    sink = await start(target, queue(target.make_copy(0)))
    await send(sink)
    target.kafka.refuses["EndTxn"] = code
    elapsed = start_stopwatch()
    await sink.abandon()
    assert (elapsed(), target.transaction.open) == (seconds, True)


@pytest.mark.parametrize(("version", "delay", "seconds"), [(1, 2, 2), (1, 60, 5), (2, 2, 0)])
@in_virtual_time
async def test_late_batches_are_awaited_only_if_the_next_transaction_has_the_same_epoch(
    target, version, delay, seconds
):
    target.use_version(version)
    sink = await start(target, queue(target.make_copy(0)))
    target.delay("Produce", delay)
    await sink.send()
    elapsed = start_stopwatch()
    await sink.settle()
    assert elapsed() == seconds


@in_virtual_time
async def test_a_paced_transaction_has_the_partitions_that_fit_and_the_others_go_first_in_the_next(target):
    target.use_version(1)
    idle = target.make_copy(5), queue_letters(target.make_copy(5))
    copies = [queue(target.make_copy(n), 3, pace_seconds=0.24) for n in range(5)]
    sink = await start(target, *idle, *copies, rates=PACED)
    for _ in range(4):
        await send(sink)
        assert not sink.full
        await send(sink)
        assert sink.full
        await commit(sink)
        await asyncio.sleep(1)
    assert list_added(target) == [[0, 1], [2, 3], [0, 4], [1, 2]]
    assert target.count_records(0, 1, 2, 3, 4) == [2, 2, 2, 1, 1]


@in_virtual_time
async def test_a_small_batch_does_not_overtake_one_that_the_pace_has_no_room_for(target):
    target.use_version(1)
    copies = [queue(target.make_copy(n), pace_seconds=seconds) for n, seconds in enumerate((0.3, 0.3, 0.1))]
    await send(await start(target, *copies, rates=PACED))
    assert (list_added(target), list_produced(target)) == ([[0]], [[0]])


@pytest.mark.parametrize("rates", [PACED, Rates(throttled=True)])
@in_virtual_time
async def test_no_transaction_starts_during_a_wait(target, rates):
    target.use_version(1)
    sink = await start(target, queue(target.make_copy(0)), rates=rates)
    target.rate.admit(2)
    target.rate.end_transaction()
    await send(sink)
    assert not target.transaction.open
    await asyncio.sleep(2)
    await send(sink)
    assert list_produced(target) == [[0]]


@in_virtual_time
async def test_a_pause_that_starts_while_partitions_are_added_stops_the_batches(target):
    target.use_version(1)
    sink = await start(target, queue(target.make_copy(0)), rates=Rates(throttled=True))
    target.kafka.before_request = lambda _: target.rate.throttled(5000)
    await send(sink)
    assert (target.transaction.open, target.rate.gate.taken) == (True, 0)


@pytest.mark.parametrize("records", [None, 10])
@in_virtual_time
async def test_a_batch_that_is_not_due_is_neither_sent_nor_planned(target, records):
    target.use_version(1)
    early, due = queue(target.make_copy(0)), target.make_copy(3)
    sink = await start(target, early, due, rates=Rates(records=records, original=Rhythm()))
    await send(sink)
    queue(early, view=write_records(time_ms=60_000), pace_seconds=0.4)
    await send(sink)
    await commit(sink)
    queue(due, pace_seconds=0.4)
    await send(sink)
    assert (list_added(target), list_produced(target)) == ([[0], [3]], [[0], [3]])


@pytest.mark.parametrize("rates", [None, PACED])
@in_virtual_time
async def test_only_a_paced_worker_waits_for_the_transaction_that_another_had_open_at_its_commit(target, rates):
    copy = queue(target.make_copy(0))
    plan = target.plan(shards=(0, 1), partitioning=Partitioning(by_key=1))
    sink = await start(target, copy, rates=rates, plan=plan)
    await send(sink)
    other = target.kafka.begin("job-1")
    await commit(sink)
    queue(copy)
    began = time.monotonic()
    await send(sink)
    assert (len(copy.queue), time.monotonic() > began + 0.05) == ((1, True) if rates else (0, False))
    target.kafka.commit(other)
    await send(sink)
    assert not copy.queue
