"""A writer's session against a broker whose answers the test chooses: when it fetches and commits, and how it ends."""

import asyncio
from collections import defaultdict
from dataclasses import replace
from itertools import pairwise
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from harness.simulation.bucket import MemoryBucket
from sluice.archive.store.interface import read_clock_ms
from sluice.archive.transfer_window import TransferWindow
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd
from sluice.kafka.wire.fetch_loop import OFFSET_OUT_OF_RANGE
from sluice.kafka.wire.fetch_produce import FetchedPartition
from sluice.plan.archive.commits import ArchivePosition, Gap, GapCause, KeyId, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.repairs import Repair
from sluice.plan.archive.writer_full_copy_decisions import format_key_day
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.archiver import fetch_and_commit_loop
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics
from sluice.worker.archiver.fetch_and_commit_loop import WriterSession
from sluice.worker.archiver.kafka_metadata_polling import SurveyedPartition, WriterSurvey
from sluice.worker.archiver.next_commit_state import RepairProgress
from sluice.worker.archiver.open_transaction_restore_points import PointHistory
from sluice.worker.archiver.pack_upload_and_fencing import PackUploads, WriterChain
from sluice.worker.assignment import KafkaAccess
from tests.support.archive_writer import ARCHIVE_ID, INDEX_KEYS, WrittenArchive, begin_timeline
from tests.unit.worker.target_kafka import write_records
from tests.unit.worker.virtual_time import in_virtual_time, start_stopwatch

TOPIC_ID, EPOCH, NOT_LEADER = "AAAAAAAAAAAAAAAAAAAAAQ", 3, 6
PLACE, NAME = PartitionId(TOPIC_ID, 0), TopicPartition("orders", 0)
AT_TEN = ArchivePosition(10, EPOCH)
WITH_FULL_COPY = ArchivePosition(10, EPOCH, 0, 6, 6)


def records(*bounds):
    """An answer with a batch between each two offsets."""
    data = bytearray()
    for first, end in pairwise(bounds):
        view = write_records(end - first)
        view[:8], view[12:16] = first.to_bytes(8), EPOCH.to_bytes(4)
        data += view
    return {"records": memoryview(data)}


class ScriptedBroker:
    """A broker with a writer's session that commits every 10 s. Times are seconds since the start of the session.

    ``answers`` has the fields of the next responses for each offset. With None, a response leaves out the partition.
    """

    settings, places = None, (PLACE,)

    def __init__(self, monkeypatch):
        self.bucket, self.answers, self.start_offset, self.end = MemoryBucket(), defaultdict(list), 2, 10
        self.fetches, self.surveys, self.commits, self.group_offsets = [], [], [], []
        self.points, self.failure, self.stable_end, self.repairs, self.is_readable = 0, None, -1, {}, True
        self.tails, self.is_only_compacted = AsyncMock(), AsyncMock(return_value=False)
        self.tails.copy.return_value = []
        connection = SimpleNamespace(closed=False, close=lambda: None)
        monkeypatch.setattr(fetch_and_commit_loop, "Connection", AsyncMock(**{"open.return_value": connection}))
        monkeypatch.setattr(fetch_and_commit_loop, "fetch_partitions", self._fetch)
        monkeypatch.setattr(fetch_and_commit_loop, "is_only_compacted", self.is_only_compacted)
        monkeypatch.setattr(fetch_and_commit_loop, "TailCopy", lambda *_: self.tails)

    async def start(self, position=AT_TEN):
        store = self.bucket.open()
        assignment = WriterAssignment(
            name="main",
            kafka=KafkaAccess(()),
            kafka_id="east",
            group="group",
            archive_id=ARCHIVE_ID,
            timeline=1,
            url=store.url,
            keep_seconds=10**7,
            commit_seconds=10,
        )
        await begin_timeline(store, 1, "east")
        self.chain = chain = WriterChain(assignment, "writer")
        chain.use_keys(INDEX_KEYS)
        await chain.fence(store, 0)
        self.names = {TOPIC_ID: "orders"}
        position = position._replace(caught_up_ms=read_clock_ms())
        await chain.commit(replace(chain.head, names=self.names, positions=dict.fromkeys(self.places, position)))
        packs = PackUploads(store, ARCHIVE_ID, tuple, chain.clock, TransferWindow(1000))
        self.session = WriterSession(assignment, chain, packs, PointHistory(), {}, self, lambda: None, self._topics)
        self.now = start_stopwatch()
        self.task = asyncio.create_task(self.session.run(lambda: self.commits.append(self.now())))

    async def run_until(self, seconds):
        await asyncio.sleep(seconds - self.now())
        if self.task.done():
            self.task.result()

    async def read_commits(self):
        """The commits of the session."""
        return (await WrittenArchive(self.bucket.open()).refresh()).commits[2:]

    def _topics(self):
        keys = {KeyId(TOPIC_ID, format_key_day(read_clock_ms())): bytes(32)}
        return WriterTopics(names=self.names, keys=keys, repairs=self.repairs)

    async def survey(self, _assignment, topics, time_ms, *, with_point):
        self.surveys.append(self.now())
        if self.failure is not None:
            raise self.failure
        found = WriterSurvey(time_ms=time_ms)
        if self.is_readable and topics.names:
            seen = SurveyedPartition(("broker", 1), self.start_offset, self.end, EPOCH, False, 10**9)
            found.partitions |= dict.fromkeys(self.places, seen)
        if with_point and self.points:
            self.points -= 1
            topic = TopicAtPoint(topic_id=TOPIC_ID, name="orders", replicas=1, config={}, starts=[0], ends=[self.end])
            found.point = RestorePoint(time_ms=time_ms, topics=[topic], groups={})
        return found

    async def alter_group_offsets(self, _group, offsets):
        self.group_offsets.append(offsets)

    async def explain_standstills(self, offsets):
        return dict.fromkeys(offsets, "stands still")

    async def _fetch(self, _connection, topics, *_):
        ((topic_id, (wanted,)),) = topics
        self.fetches.append((self.now(), wanted[1]))
        self.last_epoch = wanted[3]
        assert len(self.fetches) < 500, "the writer doesn't pause"
        await asyncio.sleep(0)
        answer = self.answers[wanted[1]].pop(0) if self.answers[wanted[1]] else {}
        nothing = FetchedPartition(topic_id, 0, 0, (), memoryview(b""), 0, self.end, None, self.stable_end)
        return [] if answer is None else [nothing._replace(**answer)]


@pytest.fixture
def broker(monkeypatch):
    return ScriptedBroker(monkeypatch)


@pytest.mark.parametrize(("points", "times"), [(0, [10, 20, 30]), (1, [0, 16, 26])])
@in_virtual_time
async def test_after_a_restore_point_a_commit_waits_for_the_next_point(broker, points, times):
    broker.points = points
    await broker.start()
    await broker.run_until(31)
    first, second, _ = await broker.read_commits()
    assert broker.commits == times
    assert second.spare_bytes == len(broker.bucket.read(f"commits/{first.number:020}"))


@pytest.mark.parametrize(
    ("failure", "offsets"), [(None, [15]), (KafkaUnreachableError("no answer"), [15]), (ValueError(), [])]
)
@in_virtual_time
async def test_a_last_commit_has_the_fetched_records_unless_the_failure_is_unexpected(broker, failure, offsets):
    broker.answers[10] = [records(10, 15)]
    await broker.start()
    await broker.run_until(2.5)
    broker.bucket.before, broker.failure = lambda *_: asyncio.sleep(2), failure
    if failure is None:
        broker.session.end()
    else:
        broker.answers[15] = [{"error": NOT_LEADER}]
    assert await asyncio.gather(broker.task, return_exceptions=True) == [failure]
    broker.bucket.before = None
    assert [chunk.end for commit in await broker.read_commits() for chunk in commit.chunks] == offsets
    assert (broker.chain.head.number, broker.commits, broker.fetches[-1][0] <= 3) == (2 + len(offsets), [], True)


@in_virtual_time
async def test_a_cancelled_session_leaves_no_task_and_no_upload(broker):
    broker.answers[10] = [records(10, 90)]
    await broker.start()
    broker.bucket.before = lambda *_: asyncio.sleep(60)
    await broker.run_until(2)
    broker.task.cancel()
    await asyncio.wait([broker.task])
    assert asyncio.all_tasks() == {asyncio.current_task()}
    broker.tails.close.assert_awaited_once()


@in_virtual_time
async def test_the_next_session_continues_a_repair_where_the_last_commit_has_it(broker):
    wanted = Repair(2, 8, 1)
    broker.repairs, broker.answers[2] = {PLACE: (wanted,)}, [records(2, 5)]
    await broker.start()
    await broker.run_until(9)
    assert broker.session.committed_repairs == {}
    await broker.run_until(11)
    assert broker.session.committed_repairs == {PLACE: RepairProgress(Repair(5, 8, 1), (wanted,))}


@pytest.mark.parametrize(
    ("change", "offsets"), [("fetched", {NAME: 10}), ("replaced", {NAME: 7}), ("unreadable", {}), ("left", {})]
)
@in_virtual_time
async def test_the_group_gets_only_offsets_that_are_archived_in_a_topic_that_kafka_still_has(broker, change, offsets):
    broker.answers[10] = [{"diverging": EpochEnd(EPOCH, 7)} if change == "replaced" else records(10, 15)]
    await broker.start()
    await broker.run_until(0.5)
    broker.bucket.before = lambda *_: asyncio.sleep(60)
    broker.is_readable = change != "unreadable"
    if change == "left":
        broker.names = {}
    await broker.run_until(10.5)
    assert broker.group_offsets[-1] == offsets


@in_virtual_time
async def test_a_writer_continues_if_it_cannot_commit_to_its_group(broker):
    broker.alter_group_offsets = AsyncMock(side_effect=KafkaUnreachableError("no coordinator"))
    await broker.start()
    await broker.run_until(21)
    assert broker.commits == [10, 20]


@in_virtual_time
async def test_a_point_waits_half_an_interval_for_an_open_transaction_and_then_gets_its_tail(broker):
    broker.points, broker.end, broker.stable_end = 1, 20, 10
    await broker.start()
    await broker.run_until(9)
    assert broker.commits == [5]
    broker.tails.copy.assert_awaited_once()


@pytest.mark.parametrize(("end", "answer", "second"), [(20, (10, 15), 0), (15, (10, 15), 1), (20, (5, 10), 1)])
@in_virtual_time
async def test_the_next_fetch_follows_immediately_only_if_the_last_has_advanced_and_more_waits(
    broker, end, answer, second
):
    broker.end, broker.answers[10] = end, [{}, records(*answer)]
    await broker.start()
    await broker.run_until(1.5)
    assert broker.fetches[2] == (second, answer[1])


@in_virtual_time
async def test_a_full_copy_is_fetched_without_pauses_and_stops_at_its_end(broker):
    broker.answers |= {2: [records(2, 4)], 4: [records(4, 6, 9)]}
    await broker.start(WITH_FULL_COPY)
    await broker.run_until(11)
    (commit,) = await broker.read_commits()
    assert broker.fetches[:4] == [(0, 10), (0, 2), (0, 10), (0, 4)]
    assert [(chunk.first, chunk.end, chunk.base) for chunk in commit.chunks] == [(2, 6, True)]
    assert (commit.positions[PLACE].offset, broker.last_epoch) == (10, EPOCH)


@pytest.mark.parametrize(
    ("end", "answers", "is_stuck"),
    [(10, {}, False), (11, {}, True), (11, {2: [records(2, 6)]}, True), (11, {10: [records(10, 11)]}, False)],
)
@in_virtual_time
async def test_a_partition_is_stuck_while_it_is_behind_and_gets_no_new_records(broker, end, answers, is_stuck):
    broker.end = end
    await broker.start(WITH_FULL_COPY)
    await broker.run_until(12.5)
    broker.answers |= {offset: list(its) for offset, its in answers.items()}
    await broker.run_until(13.5)
    broker.session.end()
    await broker.task
    assert broker.chain.head.stuck == ({PLACE: "stands still"} if is_stuck else {})


@in_virtual_time
async def test_a_fetch_for_a_full_copy_confirms_no_position_for_a_restore_point(broker):
    broker.points, broker.answers[10] = 1, [None] * 4
    await broker.start(WITH_FULL_COPY)
    await broker.run_until(9)
    assert broker.commits == [3]


@pytest.mark.parametrize("answer", [{"error": NOT_LEADER}, {"records": memoryview(bytearray(b"\0" * 11 + b"\1" * 99))}])
@pytest.mark.parametrize("recovers", [False, True])
@in_virtual_time
async def test_an_error_or_a_corrupt_batch_suspends_a_partition_until_a_survey(broker, answer, recovers):
    broker.answers[10] = [answer] * (1 if recovers else 9)
    await broker.start()
    await broker.run_until(10.5)
    assert broker.surveys == [0, 1, 10]
    assert (list(broker.chain.head.stuck), len(broker.fetches) > 5) == ([] if recovers else [PLACE], recovers)


@pytest.mark.parametrize(("refusals", "stuck"), [(1, []), (9, [PLACE])])
@in_virtual_time
async def test_an_offset_that_is_out_of_range_is_a_problem_only_if_a_survey_does_not_settle_it(broker, refusals, stuck):
    broker.answers[10] = [{"error": OFFSET_OUT_OF_RANGE}] * refusals
    await broker.start()
    await broker.run_until(0.5)
    broker.is_readable = refusals > 1
    await broker.run_until(10.5)
    assert (broker.surveys[:2], list(broker.chain.head.stuck)) == ([0, 1], stuck)
    assert len(broker.fetches) <= (1 if refusals == 1 else 4)


@pytest.mark.parametrize(("epoch", "end", "is_replaced"), [(UNKNOWN, 9, True), (UNKNOWN, 10, False), (EPOCH, 9, False)])
@in_virtual_time
async def test_a_shorter_log_is_copied_again_if_no_epoch_shows_where_it_differs(broker, epoch, end, is_replaced):
    broker.end, broker.answers[10] = end, [{"error": OFFSET_OUT_OF_RANGE}]
    await broker.start(ArchivePosition(10, epoch))
    await broker.run_until(21)
    assert list(broker.chain.head.gaps) == ([Gap(PLACE, 2, 10, GapCause.REPLACED)] if is_replaced else [])


@pytest.mark.parametrize(
    ("diverging", "log_start", "first"), [(EpochEnd(EPOCH, 7), 2, 7), (EpochEnd(1, 7), 2, 2), (EpochEnd(1, 1), 2, 1)]
)
@in_virtual_time
async def test_replaced_records_are_committed_immediately_and_from_the_start_of_the_log_if_in_doubt(
    broker, diverging, log_start, first
):
    broker.start_offset, broker.answers[10] = log_start, [{"diverging": diverging}]
    await broker.start()
    await broker.run_until(10.5)
    assert broker.commits == [0, 10]
    assert broker.chain.head.gaps[0] == Gap(PLACE, first, 10, GapCause.REPLACED)


@in_virtual_time
async def test_an_epoch_that_compaction_has_removed_is_no_loss(broker):
    broker.is_only_compacted.return_value, broker.answers[10] = True, [{"diverging": EpochEnd(1, 10)}]
    await broker.start()
    await broker.run_until(21)
    assert (broker.commits, broker.last_epoch, list(broker.chain.head.gaps)) == ([10, 20], 1, [])


@in_virtual_time
async def test_a_divergence_is_ignored_if_a_survey_moves_the_partition_while_it_is_examined(broker):
    async def examine_slowly(*_):
        broker.start_offset = broker.end = 12
        await asyncio.sleep(11)
        return False

    broker.is_only_compacted.side_effect, broker.answers[10] = examine_slowly, [{"diverging": EpochEnd(EPOCH, 7)}]
    await broker.start()
    await broker.run_until(31)
    assert [gap for commit in await broker.read_commits() for gap in commit.gaps] == [
        Gap(PLACE, 10, 12, GapCause.EXPIRED)
    ]


@pytest.mark.parametrize(("bytes_short_of_half", "is_stuck"), [(0, False), (1, True)])
@in_virtual_time
async def test_a_partition_is_not_stuck_if_another_one_has_filled_the_response(
    broker, monkeypatch, bytes_short_of_half, is_stuck
):
    async def fetch(_connection, topics, size, _wait_ms):
        await asyncio.sleep(0.3)
        incomplete_batch = memoryview(bytearray((bytes(8) + size.to_bytes(4)).ljust(size // 2 - bytes_short_of_half)))
        nothing = FetchedPartition(topics[0][0], 0, 0, (), memoryview(b""), 0, broker.end, None, -1)
        return [nothing._replace(partition=1, records=incomplete_batch), nothing]

    broker.end, broker.places = 11, (PLACE, PartitionId(TOPIC_ID, 1))
    monkeypatch.setattr(fetch_and_commit_loop, "fetch_partitions", fetch)
    await broker.start()
    await broker.run_until(25)
    assert (PLACE in broker.chain.head.stuck) is is_stuck
