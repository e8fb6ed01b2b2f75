"""The times at which a session commits, the positions that it commits, and the ways in which it ends."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from sluice.kafka.record_errors import DoubtError, FencedError, RefusedError
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Partitioning, WorkerLimits
from sluice.worker.errors import GaveUpError, RangeLostError
from sluice.worker.pace.original_timing import Rhythm
from sluice.worker.pace.rate import Rates
from sluice.worker.selection.selected_batches import NOTHING, DeadLetterBatch, OutputBatch
from sluice.worker.source import MissingOffsets
from tests.unit.worker.copying import SOURCE
from tests.unit.worker.running_session import RunningSession
from tests.unit.worker.target_kafka import END, queue, reach_target_kafka, write_records
from tests.unit.worker.virtual_time import in_virtual_time, let_tasks_run

BY_KEY = Partitioning(by_key=2)


@pytest.fixture
def target(tmp_path):
    with reach_target_kafka(tmp_path) as target:
        yield target


async def start(target, **options):
    running = RunningSession(target, **options)
    await let_tasks_run()
    return running


@in_virtual_time
async def test_a_transaction_lasts_from_its_first_record_and_commits_only_the_positions_that_moved(target):
    running = await start(target)
    await running.wait_until(0.5)
    await running.fetch(0)
    await running.wait_until(1.5)
    await running.fetch(0, 1)
    await running.wait_until(5)
    await running.fetch(1)
    await running.wait_until(20)
    assert running.commits == [(2.3, {0: 2}), (6.8, {1: 1})]
    assert (running.progress, target.count_records(0, 1)) == ([2.3, 6.8], [2, 1])


@in_virtual_time
async def test_a_transaction_that_is_due_takes_no_further_batch(target):
    running = await start(target, limits={"transaction_ms": 1000})
    await running.fetch(0)
    await running.wait_until(0.5)
    queue(running.session.partitions[1])
    await running.wait_until(3)
    assert running.commits == [(1, {0: 1}), (2, {1: 1})]


@in_virtual_time
async def test_a_full_transaction_is_committed_without_waiting_for_an_answer(target):
    running = await start(target, limits={"transaction_bytes": 1})
    target.delay("Produce", 3)
    await running.fetch()
    assert running.commits == [(0, {0: 1})]


@pytest.mark.parametrize(
    ("shards", "rates", "seconds"),
    [((0, 1), Rates(records=1000), 0.5), ((0, 1), None, 1.8), ((0, 0), Rates(1000), 1.8)],
)
@in_virtual_time
async def test_transactions_are_short_if_paced_workers_wait_for_each_other(target, shards, rates, seconds):
    running = await start(target, plan=target.plan(shards, partitioning=BY_KEY), rates=rates)
    await running.fetch()
    await running.wait_until(3)
    assert running.commits == [(seconds, {0: 1})]


@in_virtual_time
async def test_a_session_ends_when_its_last_partition_is_complete(target):
    running = await start(target)
    await running.fetch(0, records=END)
    assert not running.task.done()
    await running.fetch(1, records=END)
    assert await running.task is True
    assert (running.commits, running.source.state) == ([(0, {0: END, 1: END})], "closed")


@pytest.mark.parametrize("reason", ["stop", "renew", "another rate"])
@in_virtual_time
async def test_a_session_that_leaves_commits_what_it_has_sent_and_sends_nothing_more(target, reason):
    running = await start(target, limits={"transaction_ms": 60_000})
    await running.fetch(0)
    if reason == "another rate":
        target.pace_file.write_text(Rates(records=5).to_json())
        await running.wait_until(0.5)
    else:
        getattr(running.session, reason)()
    queue(running.session.partitions[1])
    assert await running.task is False
    assert ([offsets for _, offsets in running.commits], target.count_records(0, 1)) == ([{0: 1}], [1, 0])
    assert (running.source.reads, running.source.state) == (0, "closed")


@in_virtual_time
async def test_a_session_that_leaves_without_progress_starts_no_transaction(target):
    running = await start(target)
    running.session.stop()
    assert await running.task is False
    assert (running.commits, target.list_calls("EndTxn"), running.progress) == ([], [], [])


@pytest.mark.parametrize(
    ("end", "is_reported"), [("stop", False), ("loss", False), ("completion", False), ("renew", True)]
)
@in_virtual_time
async def test_a_pause_is_reported_until_the_worker_exits(target, end, is_reported):
    running = await start(target, rates=Rates(throttled=True))
    target.rate.throttled(60_000)
    await running.wait_until(4)
    assert (len(running.commits), bool(target.position().pause)) == (1, True)
    if end == "loss":
        await running.answer(RangeLostError())
    elif end == "completion":
        for partition in running.session.partitions:
            partition.queue_batch(OutputBatch(NOTHING, 0, END))
    else:
        getattr(running.session, end)()
    await asyncio.wait([running.task])
    assert isinstance(running.task.exception(), RangeLostError) == (end == "loss")
    assert bool(target.position().pause) == is_reported


@in_virtual_time
async def test_all_positions_are_committed_again_every_ten_minutes_which_is_no_progress(target):
    running = await start(target, limits={"stall_seconds": 3600, "transaction_ms": 1000})
    await running.wait_until(100.5)
    await running.fetch(0, records=END)
    await running.wait_until(1100)
    assert running.commits == [(101.5, {0: END}), (600.5, {0: END, 1: 0})]
    assert running.progress == [101.5]


@in_virtual_time
async def test_positions_are_committed_again_only_after_ten_minutes_have_passed(target):
    running = await start(target, limits={"stall_seconds": 3600})
    await running.wait_until(602)
    assert running.commits == [(601, {0: 0, 1: 0})]


@in_virtual_time
async def test_a_new_note_is_committed_and_counts_as_progress(target):
    running = await start(target)
    await running.wait_until(5.5)
    await running.answer((TopicPartition(SOURCE, 1), RestoreNote(scanned=7)))
    await running.wait_until(20)
    assert (running.commits, running.progress) == ([(5.5, {1: 0})], [5.5])
    assert target.position(1).note.scanned == 7


@in_virtual_time
async def test_a_commit_counts_as_progress_if_any_of_its_positions_has_moved(target):
    running = await start(target, rates=Rates(original=Rhythm()), limits={"transaction_ms": 11_000})
    await running.fetch(1)
    await running.wait_until(12)
    assert (running.commits, running.progress) == ([(11, {0: 0, 1: 1})], [11])


@pytest.mark.parametrize("bookmarks", [(), ((0,), (0,))])
@in_virtual_time
async def test_positions_wait_for_the_answers_only_if_they_have_bookmarks(target, bookmarks):
    running = await start(target, plan=target.plan(bookmarks=bookmarks))
    target.delay("Produce", 3)
    await running.fetch(records=2)
    await running.wait_until(4)
    assert running.commits == [(3 if bookmarks else 1.8, {0: 2})]
    assert target.position().bookmarks[-1:] == ((2,) if bookmarks else ())


@in_virtual_time
async def test_a_position_passes_dead_letters_only_when_the_pace_allows(target):
    running = await start(target, rates=Rates(records=10), limits={"transaction_ms": 100})
    letters = (DeadLetterBatch(write_records(), 1),)
    running.session.partitions[1].queue_batch(OutputBatch(NOTHING, 0, 1, letters=letters, pace_seconds=0.1))
    target.rate.admit(3)
    target.rate.end_transaction()
    await running.wait_until(5)
    assert running.commits == [(3.1, {1: 1})]


@in_virtual_time
async def test_a_commit_waits_for_the_rest_of_a_routed_set(target):
    running = await start(target, plan=target.plan(partitioning=BY_KEY))
    first, second = running.session.partitions
    queue(first, ends=False)
    await running.fetch(1)
    running.session.stop()
    await running.wait_until(2.5)
    assert running.commits == []
    queue(first, 2, ends=False)
    queue(first, destination=1)
    queue(second)
    assert await running.task is False
    assert (running.commits, sum(target.count_records(0, 1))) == ([(3, {0: 1, 1: 1})], 5)


@pytest.mark.parametrize("error", [RangeLostError, DoubtError])
@in_virtual_time
async def test_nothing_is_committed_if_the_rest_of_a_routed_set_never_arrives(target, error):
    running = await start(target, plan=target.plan(partitioning=BY_KEY))
    queue(running.session.partitions[0], ends=False)
    await running.wait_until(5.5)
    await running.answer(error())
    with pytest.raises(error):
        await running.task
    assert (running.commits, target.count_records(0), running.now) == ([], [0], 5.5)


@in_virtual_time
async def test_all_fetched_records_are_committed_before_a_lost_range_is_reported(target):
    plan = target.plan(partitioning=BY_KEY, limits=WorkerLimits(transaction_bytes=1))
    running = await start(target, plan=plan)
    for _ in range(3):
        queue(running.session.partitions[0], ends=False)
        queue(running.session.partitions[0], destination=1)
    await running.answer(RangeLostError())
    with pytest.raises(RangeLostError):
        await running.task
    assert (target.position().offset, target.count_records(0, 1)) == (3, [3, 3])


@pytest.mark.parametrize(
    ("error", "seconds", "is_open"), [(RefusedError, 2, False), (DoubtError, 2, True), (FencedError, 0, True)]
)
@in_virtual_time
async def test_a_failed_session_aborts_only_if_no_other_session_will(target, error, seconds, is_open):
    target.use_version(1)
    running = await start(target)
    target.delay("Produce", 2)
    await running.fetch()
    await running.answer(error())
    with pytest.raises(error):
        await running.task
    assert (running.now, target.transaction.open, running.source.state) == (seconds, is_open, "closed")
    await asyncio.sleep(3)
    assert len(target.list_calls("Produce")) == (0 if error is FencedError else 1), "its connections are closed"


@in_virtual_time
async def test_a_rejected_batch_ends_the_session_before_its_transaction_is_due(target):
    running = await start(target)
    target.kafka.refuses["Produce"] = "MESSAGE_TOO_LARGE"
    await running.fetch()
    with pytest.raises(RefusedError):
        await running.task
    assert (running.now, running.commits) == (0, [])


@pytest.mark.parametrize("is_one_complete", [False, True])
@in_virtual_time
async def test_a_session_gives_up_when_nothing_has_moved_for_longer_than_its_limit(target, is_one_complete):
    running = await start(target, limits={"stall_seconds": 10, "transaction_ms": 1000})
    if is_one_complete:
        running.session.partitions[0].queue_batch(OutputBatch(NOTHING, 0, END))
    with pytest.raises(GaveUpError):
        await running.task
    assert running.now == 11


@in_virtual_time
async def test_waiting_for_the_time_of_the_next_record_is_progress(target):
    running = await start(target, rates=Rates(original=Rhythm()), limits={"stall_seconds": 3})
    running.session.partitions[1].queue_batch(OutputBatch(NOTHING, 0, END))
    await running.fetch(0)
    await running.fetch(0, 1, time_ms=8000)
    await running.wait_until(7.5)
    assert (running.task.done(), running.progress[-1] > 6) == (False, True)


@pytest.mark.parametrize(
    ("before", "is_progress"), [("nothing", False), ("a note", False), ("a commit", True), ("a pause", True)]
)
@in_virtual_time
async def test_waiting_for_the_rate_is_no_stall_but_only_progress_after_a_commit(target, before, is_progress):
    running = await start(target, rates=Rates(throttled=True), limits={"stall_seconds": 4})
    if before == "a commit":
        await running.fetch()
    elif before == "a note":
        await running.answer((TopicPartition(SOURCE, 0), RestoreNote(scanned=1)))
    await running.wait_until(3.5)
    running.progress.clear()
    if before == "a pause":
        target.rate.throttled(20_000)
    else:
        for _ in range(20):
            target.rate.admit(1)
            target.rate.end_transaction()
    await running.answer((TopicPartition(SOURCE, 0), running.session.partitions[0].note))
    await running.wait_until(26.5)
    assert (running.task.done(), bool(running.progress)) == (False, is_progress)


@in_virtual_time
async def test_the_last_moments_of_a_wait_for_the_rate_are_no_stall(target):
    running = RunningSession(target, limits={"stall_seconds": 1})
    await running.wait_until(0.9)
    target.rate.admit(1.4)
    target.rate.end_transaction()
    await running.wait_until(1.9)
    assert not running.task.done()


@in_virtual_time
async def test_a_new_session_waits_for_the_time_that_the_previous_transaction_has_used(target):
    running = RunningSession(target, rates=Rates(records=1000))
    target.rate.admit(3.5)
    await running.fetch()
    await running.wait_until(4)
    assert target.list_times("Produce", running.began) == [3]


@pytest.mark.parametrize("scan", ["seen_keys", "pointers"])
@in_virtual_time
async def test_scans_follow_the_fencing_and_nothing_is_copied_after_an_interrupted_one(target, scan):
    seen = []

    async def learn(*arguments):
        wanted, report = arguments[-1].goes_on, arguments[-1].moved
        seen.extend(("job-0" in target.kafka.transactions, wanted()))
        report()
        running.session.partitions[0].queue_batch(OutputBatch(NOTHING, 0, 5))
        running.session.renew()
        seen.append(wanted())

    running = RunningSession(target, **{scan: Mock(learn=learn, of=lambda *_: None)})
    assert await running.task is False
    assert (seen, running.progress, running.commits) == ([True, True, False], [0], [])


@in_virtual_time
async def test_a_position_lists_the_producer_so_that_deduplication_knows_its_own_records(target):
    keys = AsyncMock(of=lambda *_: SimpleNamespace(scans_target=True, needs_own=True, own=set()))
    running = await start(target, seen_keys=keys)
    queue(running.session.partitions[0])
    await running.wait_until(4)
    assert target.position().producers == {target.transaction.producer_id}
    await running.session.partitions[0].refresh()
    keys.learn_target.assert_awaited_once()


@pytest.mark.parametrize("fails", [None, "while it is idle", "with records", "with only positions"])
@in_virtual_time
async def test_each_transaction_has_a_span_from_its_start(target, fails):
    spans = Mock()
    running = await start(target, spans=spans)
    spans.begin_session.assert_called_once()
    assert spans.prepare.call_args.args[0]().records == 0
    await running.wait_until(3.5)
    if fails == "with only positions":
        target.kafka.refuses["EndTxn"] = "UNKNOWN_SERVER_ERROR"
        await running.answer((TopicPartition(SOURCE, 0), RestoreNote(scanned=1)))
    elif fails != "while it is idle":
        await running.fetch(records=2)
    await running.wait_until(4 if fails else 6)
    await running.answer(DoubtError())
    with pytest.raises(DoubtError):
        await running.task
    committed = [(round(c.args[0] - running.began, 3), c.args[1]().records) for c in spans.send_commit.call_args_list]
    failed = [round(call.args[0] - running.began, 3) for call in spans.send_failure.call_args_list]
    assert committed == ([] if fails else [(3.5, 2)])
    assert failed == ([3.5] if fails in ("with records", "with only positions") else [])


@in_virtual_time
async def test_a_batch_is_split_into_portions_for_the_maximum_rate(target):
    running = await start(target, rates=Rates(records=10))
    await running.fetch(records=20)
    assert running.commits == [(0, {0: 5})]


@in_virtual_time
async def test_a_position_passes_expired_records_if_the_plan_allows_that(target):
    running = await start(target, plan=target.plan(skip_expired=True))
    await running.answer((TopicPartition(SOURCE, 0), MissingOffsets(7)))
    await running.wait_until(2)
    assert (target.position().offset, target.position().counts.expired) == (7, 7)
