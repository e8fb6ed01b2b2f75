"""The positions, gaps and restore point that surveys and fetched runs leave for the writer's next commit."""

from dataclasses import replace

import pytest

from sluice.kafka.records.leader_epochs import UNKNOWN
from sluice.plan.archive.commits import (
    ArchiveCommit,
    ArchivePosition,
    Gap,
    GapCause,
    KeyId,
    PartitionId,
    RestorePoint,
    TopicAtPoint,
    TopicHistory,
)
from sluice.plan.archive.purged_records import MOST_DROPPED_POINTS
from sluice.plan.archive.repairs import Repair
from sluice.plan.archive.writer_full_copy_decisions import format_key_day, is_repairing
from sluice.worker.archiver.assignment import WriterTopics
from sluice.worker.archiver.batches import BatchRun
from sluice.worker.archiver.kafka_metadata_polling import SurveyedPartition, WriterSurvey
from sluice.worker.archiver.next_commit_state import RepairProgress, WriterProgress
from sluice.worker.archiver.open_transaction_restore_points import PointHistory

NOW, RETENTION, EPOCH = 1_000_000, 60_000, 3
ORDERS, SECOND, NEW = PartitionId("orders-id", 0), PartitionId("orders-id", 1), PartitionId("new-id", 0)
NAMES = {"orders-id": "orders"}
BOTH = NAMES | {"new-id": "new"}
AT_TEN = ArchivePosition(10, EPOCH, caught_up_ms=NOW - 1)
LONG_AGO = NOW - RETENTION - 1
REPAIR = Repair(2, 8, commit=1)


def seen(end=20, *, start=0, compacted=False):
    return SurveyedPartition(("broker", 1), start, end, EPOCH, compacted, RETENTION)


def make_point(partitions, time_ms=NOW):
    ends = {place.topic_id: [] for place in partitions}
    for place, partition in partitions.items():
        ends[place.topic_id].append(partition.end)
    topics = [
        TopicAtPoint(topic_id=topic_id, name=BOTH[topic_id], replicas=1, config={}, starts=[0] * len(at), ends=at)
        for topic_id, at in ends.items()
    ]
    return RestorePoint(time_ms=time_ms, topics=topics, groups={})


def resume(position=AT_TEN, *, repair=None, **head):
    """A writer whose last commit has a position in ``orders``, and whose last restore point has only that topic."""
    fields = {"names": NAMES, "positions": {ORDERS: position}, "base_ms": NOW} | head
    commit = ArchiveCommit(number=1, previous="", writer="w", time_ms=NOW - 1, timeline=1, kafka_id="k", **fields)
    points = PointHistory()
    points.resume(make_point({ORDERS: seen(10)}, NOW - 1))
    return WriterProgress(commit, 10**7, points, {ORDERS: RepairProgress(repair, (repair,))} if repair else {})


def survey(progress, partitions, *, point=False, topics=None, time_ms=NOW, **fields):
    """Take a survey in which the partitions with None can't be read, and let a Fetch confirm all positions."""
    readable = {place: partition for place, partition in partitions.items() if partition is not None}
    topics = topics or WriterTopics(names={place.topic_id: BOTH[place.topic_id] for place in partitions})
    proposed = make_point(readable, time_ms) if point else None
    found = WriterSurvey(time_ms=time_ms, places=list(partitions), partitions=readable, point=proposed, **fields)
    progress.take_survey(topics, found, with_point=point)
    for partition in progress.partitions.values():
        partition.checked = progress.surveys
    return progress


def fetch(progress, end, place=ORDERS, *, first=None, watermark=None, holes=False, base=False, now_ms=NOW):
    partition = progress.partitions[place]
    first = partition.find_next(base=base) if first is None else first
    run = BatchRun(first=first, end=end, size=100, epoch=EPOCH, has_holes=holes)
    progress.advance(partition, run, watermark or end, now_ms, base=base)
    return partition


@pytest.mark.parametrize(
    ("place", "topics", "deleted", "is_gap"),
    [
        (NEW, WriterTopics(names=BOTH), set(), False),
        (NEW, WriterTopics(names={"new-id": "new"}), set(), False),
        (NEW, WriterTopics(names=BOTH, created=frozenset({"new-id"})), set(), True),
        (SECOND, WriterTopics(names=NAMES), set(), True),
        (NEW, WriterTopics(names={"new-id": "orders"}), set(), True),
        (NEW, WriterTopics(names=NAMES | {"new-id": "orders"}), {"orders-id"}, True),
    ],
)
def test_a_new_partition_lacks_its_deleted_records_only_if_the_archive_should_have_all(place, topics, deleted, is_gap):
    contents = survey(resume(), {place: seen(start=5)}, topics=topics, deleted=deleted).take_contents()
    assert contents.positions[place] == ArchivePosition(5, UNKNOWN, caught_up_ms=NOW)
    assert contents.gaps == ([Gap(place, 0, 5, GapCause.EXPIRED)] if is_gap else [])


def test_a_partition_that_could_not_be_read_when_its_topic_was_selected_starts_at_its_first_record():
    late = PartitionId("new-id", 1)
    progress = survey(resume(), {ORDERS: seen(), SECOND: None, NEW: seen(), late: None})
    assert progress.take_contents().positions.keys() == {ORDERS, SECOND, NEW}
    contents = survey(progress, {ORDERS: seen(), NEW: seen(), late: seen(start=5)}).take_contents()
    assert (contents.positions[late].offset, contents.gaps) == (5, [])


@pytest.mark.parametrize(
    ("start", "processed", "offset", "epoch"),
    [(10, {}, 10, EPOCH), (11, {}, 11, UNKNOWN), (11, {ORDERS: None}, 10, EPOCH)],
)
def test_a_position_skips_deleted_records_unless_they_may_have_been_processed(start, processed, offset, epoch):
    progress = survey(resume(), {ORDERS: seen(start=start)}, processed=processed)
    contents = progress.take_contents()
    assert contents.positions[ORDERS] == AT_TEN._replace(offset=offset, epoch=epoch)
    assert contents.gaps == ([Gap(ORDERS, 10, 11, GapCause.EXPIRED)] if offset > 10 else [])
    assert progress.partitions[ORDERS].epochs.before(offset) == epoch


def test_only_adjoining_gaps_of_one_partition_are_joined_and_each_is_committed_once():
    progress = resume(positions={ORDERS: AT_TEN, SECOND: AT_TEN})
    for starts in ((10, 12), (12, 12), (14, 12), (15, 12)):
        survey(progress, {ORDERS: seen(start=starts[0]), SECOND: seen(start=starts[1])})
    fetch(progress, 16)
    survey(progress, {ORDERS: seen(start=18)})
    assert [gap[:3] for gap in progress.take_contents().gaps] == [(SECOND, 10, 12), (ORDERS, 10, 15), (ORDERS, 16, 18)]
    assert progress.take_contents().gaps == []


@pytest.mark.parametrize(("end", "names"), [(10, {}), (11, NAMES)])
def test_a_deleted_topic_remains_in_a_commit_only_for_its_gap(end, names):
    head = {"residency": {"orders-id": ("eu",)}, "histories": {"orders-id": TopicHistory(NOW)}}
    topics = WriterTopics(names=NAMES, residency=head["residency"])
    progress = survey(resume(**head), {ORDERS: seen(end, compacted=True)}, topics=topics)
    contents = survey(progress, {}).take_contents()
    assert (contents.names, contents.positions, len(contents.gaps)) == (names, {}, len(names))
    assert contents.residency.keys() == contents.compacted.keys() == contents.histories.keys() == names.keys()


def test_a_commit_lists_the_problems_of_surveys_and_of_fetches_with_their_topics():
    progress = survey(resume(), {ORDERS: seen(), SECOND: seen(), NEW: None}, problems={NEW: "no leader"})
    progress.partitions[SECOND].problem = "denied"
    contents = progress.take_contents()
    assert (contents.stuck, contents.names) == ({NEW: "no leader", SECOND: "denied"}, BOTH)


@pytest.mark.parametrize(
    ("is_first", "compacted", "caught_up_ms", "restarts"),
    [
        (True, True, LONG_AGO, True),
        (False, True, LONG_AGO, False),
        (True, False, LONG_AGO, False),
        (True, True, LONG_AGO + 1, False),
    ],
)
def test_a_session_restarts_the_copies_that_may_have_missed_a_tombstone(is_first, compacted, caught_up_ms, restarts):
    progress = resume(ArchivePosition(10, EPOCH, 4, 8, 8, caught_up_ms), repair=REPAIR)
    if not is_first:
        survey(progress, {ORDERS: seen(compacted=True)}, time_ms=caught_up_ms)
    partition = survey(progress, {ORDERS: seen(compacted=compacted)}).partitions[ORDERS]
    expected = (0, None, []) if restarts else (4, REPAIR, [REPAIR])
    assert (partition.position.base_offset, partition.repair, partition.repairs) == expected


def test_a_full_copy_skips_the_records_that_kafka_has_deleted():
    progress = survey(resume(ArchivePosition(10, EPOCH, 2, 8, 8, NOW)), {ORDERS: seen(start=5)})
    assert progress.partitions[ORDERS].find_next(base=True) == 5


@pytest.mark.parametrize(("is_compacted", "was_compacted"), [(False, False), (True, False), (False, True)])
def test_a_topic_that_was_ever_compacted_is_repaired_from_its_start(is_compacted, was_compacted):
    progress = resume(compacted={"orders-id": 1} if was_compacted else {})
    survey(
        progress, {ORDERS: seen(compacted=is_compacted)}, topics=WriterTopics(names=NAMES, repairs={ORDERS: (REPAIR,)})
    )
    expected = (0, {"orders-id": RETENTION}) if is_compacted or was_compacted else (2, {})
    assert (progress.partitions[ORDERS].repair.first, progress.take_contents().compacted) == expected


def test_a_partition_counts_as_caught_up_at_the_first_survey_whose_end_it_has_reached():
    progress = survey(resume(), {ORDERS: seen(20)})
    survey(progress, {ORDERS: seen(30)}, time_ms=NOW + 1)
    assert fetch(progress, 19).position.caught_up_ms == NOW - 1
    assert fetch(progress, 20).position.caught_up_ms == NOW
    survey(progress, {ORDERS: seen(20)}, time_ms=NOW + 2)
    assert progress.take_contents().positions[ORDERS].caught_up_ms == NOW + 2


@pytest.mark.parametrize(
    ("later", "deleted", "is_kept"),
    [
        ({ORDERS: seen(20), NEW: seen(20)}, set(), True),
        ({ORDERS: seen(20), NEW: None}, set(), True),
        ({ORDERS: seen(20), NEW: seen(19)}, set(), False),
        ({ORDERS: seen(20), NEW: None}, {"new-id"}, False),
        ({ORDERS: seen(20)}, set(), False),
    ],
)
def test_a_pending_point_is_dropped_if_kafka_no_longer_has_records_that_it_waits_for(later, deleted, is_kept):
    progress = survey(resume(), {ORDERS: seen(), NEW: seen()}, point=True)
    assert (survey(progress, later, deleted=deleted).pending is not None) == is_kept


@pytest.mark.parametrize("base", [False, True])
@pytest.mark.parametrize(
    ("compacted", "run", "is_kept"),
    [
        (True, {"first": 19, "watermark": 21, "holes": True}, False),
        (True, {"first": 20, "watermark": 21, "holes": True}, True),
        (True, {"first": 19, "watermark": 20, "holes": True}, True),
        (True, {"first": 19, "watermark": 21, "holes": False}, True),
        (False, {"first": 19, "watermark": 21, "holes": True}, True),
    ],
)
def test_a_point_is_dropped_if_a_later_record_may_have_replaced_one_of_its_own(compacted, run, is_kept, base):
    progress = survey(resume(), {ORDERS: seen(20, compacted=compacted)}, point=True)
    fetch(progress, run["watermark"], base=base, **run)
    assert (progress.pending is not None) == is_kept


def test_compaction_in_a_new_topic_only_leaves_that_topic_out_of_the_point():
    progress = survey(resume(), {ORDERS: seen(10), NEW: seen(20, compacted=True)}, point=True)
    fetch(progress, 5, NEW, watermark=21, holes=True)
    assert [topic.name for topic in progress.take_contents().point.topics] == ["orders"]


@pytest.mark.parametrize("point", [False, True])
@pytest.mark.parametrize(("holes", "caught_up_ms"), [(True, LONG_AGO), (False, LONG_AGO), (True, LONG_AGO + 1)])
def test_a_hole_that_may_have_been_a_tombstone_is_a_gap_and_starts_a_full_copy(holes, caught_up_ms, point):
    progress = survey(resume(AT_TEN._replace(caught_up_ms=caught_up_ms)), {ORDERS: seen(start=4)}, point=point)
    position = fetch(progress, 15, holes=holes).position
    may_be_tombstone = holes and caught_up_ms == LONG_AGO
    assert (progress.pending is not None) == (point and not may_be_tombstone)
    assert (position.offset, is_repairing(position)) == (15, may_be_tombstone)
    assert (position.base_offset, position.base_end) == ((4, 15) if may_be_tombstone else (0, 0))
    contents = progress.take_contents()
    assert contents.gaps == ([Gap(ORDERS, 10, 15, GapCause.COMPACTED)] if may_be_tombstone else [])
    assert contents.compacted == ({"orders-id": RETENTION} if holes else {})


def test_a_run_of_a_full_copy_moves_only_that_copy():
    position = ArchivePosition(10, EPOCH, 2, 8, 8, NOW)
    progress = survey(resume(position), {ORDERS: seen()})
    fetch(progress, 6, base=True)
    contents = progress.take_contents()
    assert (contents.positions[ORDERS], contents.spare_bytes) == (position._replace(base_offset=6), 0)


def test_the_runs_of_a_compacted_partition_are_one_chunk_of_its_history_and_others_are_spare_bytes():
    progress = survey(resume(spare_bytes=7), {ORDERS: seen(), NEW: seen(compacted=True)})
    for end in (12, 14):
        fetch(progress, end)
        fetch(progress, end, NEW, now_ms=NOW + 5)
    for _ in range(2):
        contents = progress.take_contents()
        assert (contents.spare_bytes, contents.histories) == (207, {"new-id": TopicHistory(NOW + 5, 200, 1)})


def test_a_commit_has_the_time_of_the_last_round_of_full_copies():
    assert survey(resume(base_ms=-(10**12)), {ORDERS: seen()}).take_contents().base_ms == NOW


def test_a_point_is_committed_once_when_every_partition_has_reached_it():
    progress = survey(resume(), {ORDERS: seen(20), SECOND: seen(5)}, point=True)
    fetch(progress, 20)
    fetch(progress, 4, SECOND)
    assert (progress.is_point_complete(), progress.take_contents().point) == (False, None)
    fetch(progress, 5, SECOND)
    assert progress.take_contents().point == make_point({ORDERS: seen(20), SECOND: seen(5)})
    assert (progress.is_point_complete(), progress.take_contents().point) == (False, None)


@pytest.mark.parametrize("behind", [ORDERS, SECOND])
def test_a_point_no_longer_depends_on_a_partition_that_has_reached_it(behind):
    (ahead,) = {ORDERS, SECOND} - {behind}
    progress = survey(resume(), {ORDERS: seen(), SECOND: seen()}, point=True)
    fetch(progress, 20, ahead)
    assert not progress.is_point_complete()
    assert survey(progress, {behind: seen(), ahead: seen(19)}).pending is not None


def test_a_point_waits_for_a_fetch_after_its_survey():
    progress = survey(resume(), {ORDERS: seen(10)}, point=True)
    progress.partitions[ORDERS].checked -= 1
    assert not progress.is_point_complete()
    progress.partitions[ORDERS].checked += 1
    assert progress.is_point_complete()


def test_a_point_waits_for_the_full_copy_after_missed_tombstones():
    progress = survey(resume(ArchivePosition(10, EPOCH, 0, 10, 0, NOW)), {ORDERS: seen(10)}, point=True)
    assert not progress.is_point_complete()
    fetch(progress, 10, base=True)
    assert progress.is_point_complete()


@pytest.mark.parametrize(("at_point", "is_kept"), [(EPOCH - 1, False), (0, False), (EPOCH, True), (UNKNOWN, True)])
def test_a_point_is_dropped_if_a_later_leader_wrote_the_records_before_its_end(at_point, is_kept):
    progress = survey(resume(), {ORDERS: seen(10)._replace(epoch=at_point)}, point=True)
    assert (progress.is_point_complete(), progress.pending is not None) == (is_kept, is_kept)


def hold_back(progress, partitions, **fields):
    """Propose a point that ends before an open transaction at the position of ``orders``."""
    survey(progress, partitions, point=True, **fields).partitions[ORDERS].stable_end = 10
    progress.stop_waiting()
    return progress.freeze_for_tail()


@pytest.mark.parametrize("tail", [None, []])
def test_a_point_that_ends_before_an_open_transaction_waits_for_the_attempt_to_copy_its_tail(tail):
    progress = resume()
    pending = hold_back(progress, {ORDERS: seen()})
    assert progress.take_contents().point is None
    pending.has_tried_tail, pending.tail = True, tail
    point = progress.take_contents().point
    assert (list(point.topics[0].ends), point.held_back) == ([10], {ORDERS: NOW - 1})
    assert (point.tail is None) == (tail is None)


def test_a_held_back_point_has_the_offsets_and_metadata_of_the_survey_that_its_partitions_have_passed():
    progress = resume()
    for end, metadata in ((10, "earlier"), (20, "later")):
        groups, stored = {"app": {ORDERS: end}}, {"app": {ORDERS: metadata}}
        survey(progress, {ORDERS: seen(end)}, point=True, groups=groups, streams_metadata=stored)
        progress.pending.point = replace(progress.pending.point, groups=groups, streams_metadata=stored)
        progress.partitions[ORDERS].stable_end = 10
        progress.stop_waiting()
        progress.pending.has_tried_tail = True
        point = progress.take_contents().point
    assert (point.groups, point.streams_metadata) == ({"app": {ORDERS: 10}}, {"app": {ORDERS: "earlier"}})


def test_one_complete_point_lets_purges_drop_as_many_points_again():
    key = KeyId("orders-id", format_key_day(NOW))
    topics, progress = WriterTopics(names=NAMES, keys={key: bytes(32)}), resume()

    def is_dropped_by_purge():
        end = progress.partitions[ORDERS].position.offset + 10
        survey(progress, {ORDERS: seen(end)}, topics=topics, point=True)
        survey(progress, {ORDERS: seen(end, start=end)}, topics=topics, processed={ORDERS: end})
        is_dropped = progress.pending is None
        progress.take_contents()
        return is_dropped

    for _ in range(2):
        assert [is_dropped_by_purge() for _ in range(MOST_DROPPED_POINTS + 2)] == [True] * MOST_DROPPED_POINTS + [
            False
        ] * 2
        end = progress.partitions[ORDERS].position.offset
        assert survey(progress, {ORDERS: seen(end)}, topics=topics, point=True).take_contents().point


def test_replaced_records_become_a_gap_of_the_commit_after_the_one_that_may_contain_them():
    progress = resume(positions={ORDERS: AT_TEN, SECOND: AT_TEN}, repair=REPAIR)
    survey(progress, {ORDERS: seen(20), SECOND: seen()}, point=True)
    partition = fetch(progress, 15)
    progress.note_replacement(partition, 12)
    assert (progress.pending, partition.readable, progress.is_following(partition)) == (None, False, False)
    survey(progress, {ORDERS: seen(30, start=17), SECOND: seen()}, point=True, time_ms=NOW + 1)
    assert not partition.readable
    contents = progress.take_contents()
    assert (contents.positions[ORDERS].offset, contents.gaps, progress.pending) == (15, [], None)
    assert (partition.repair, partition.repairs, progress.is_following(partition)) == (None, [], True)
    contents = survey(progress, {ORDERS: seen(12), SECOND: seen()}, time_ms=NOW + 2).take_contents()
    assert contents.positions == {ORDERS: ArchivePosition(12, EPOCH, caught_up_ms=NOW + 2), SECOND: AT_TEN}
    assert (contents.gaps, partition.readable) == ([Gap(ORDERS, 12, 15, GapCause.REPLACED)], True)
