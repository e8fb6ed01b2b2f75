"""The records that ``untilConsumedBy`` lets Sluice delete."""

from dataclasses import replace
from datetime import UTC, datetime

import pytest

from sluice.api.retention import AppliedRetention, UntilConsumedBy
from sluice.api.retention_status import RetentionWatch
from sluice.plan.group.lag import BatchTime, PartitionEnds
from sluice.plan.kafka_types import LogDir, LogDirReplica, TopicPartition
from sluice.plan.records.offset_at_time import DeletionLimit
from sluice.plan.topic.retention_check_findings import watched_conditions
from sluice.plan.topic.until_consumed import Backlog, DiskUsage, fullest_disks, moved_groups, plan_trim, trim_delay_ms

FIRST, SECOND = TopicPartition("orders", 0), TopicPartition("orders", 1)
RULE = UntilConsumedBy(groups=["billing"], at_most="7d", while_disk_below="80%")
FULL = {FIRST: DiskUsage(80, 0)}
MARKER_AT_7, RECORDS_AT_7 = {FIRST: BatchTime(7, 7, 0, control=True)}, {FIRST: BatchTime(7, 9, 0, control=False)}


def make_backlog(position, **more):
    """A partition with the offsets 2 to 9, of which those before 8 are older than ``keep``."""
    committed = {"billing": {FIRST: position}}
    return Backlog(
        rule=RULE, keep="7d", ends={FIRST: PartitionEnds(2, 10)}, older={FIRST: 8}, committed=committed, **more
    )


@pytest.mark.parametrize(
    ("position", "more", "before"),
    [
        (2, {}, None),
        (3, {}, 3),
        (10, {}, 8),
        (11, {}, None),
        (10, {"replays": {"a": {FIRST: 6}, "b": {FIRST: 4}, "c": {SECOND: 0}}}, 4),
        (3, {"disks": FULL}, 8),
        (3, {"disks": {FIRST: DiskUsage(79, 0), SECOND: DiskUsage(99, 1)}}, 3),
        (10, {"disks": FULL, "replays": {"a": {FIRST: 4}}}, 8),
        (7, {"disks": FULL, "batches": MARKER_AT_7}, 7),
        (7, {"disks": FULL, "batches": RECORDS_AT_7}, 8),
        (3, {"disks": FULL, "limits": {FIRST: DeletionLimit(5)}}, 5),
        (3, {"limits": {FIRST: DeletionLimit(5)}}, 3),
    ],
)
def test_old_records_are_deleted_up_to_the_slowest_reader_or_all_on_a_full_disk(position, more, before):
    assert plan_trim(make_backlog(position, **more)) == ({FIRST: before} if before else {})


def test_a_group_needs_all_of_a_partition_in_which_it_has_no_valid_offset():
    ends = dict.fromkeys((FIRST, SECOND), PartitionEnds(0, 10))
    backlog = replace(make_backlog(11), ends=ends, older={FIRST: 8, SECOND: 8})
    assert backlog.groups == {"billing": {FIRST: 0, SECOND: 0}}
    assert plan_trim(backlog) == {}


@pytest.mark.parametrize(("position", "waiting"), [(0, {FIRST: 2}), (7, {FIRST: 7}), (8, {})])
def test_records_wait_only_if_they_are_old_and_unconsumed(position, waiting):
    assert make_backlog(position).waiting == waiting


@pytest.mark.parametrize(
    ("position", "batches", "needed"), [(5, {}, 5), (5, RECORDS_AT_7, 7), (8, RECORDS_AT_7, 8), (7, MARKER_AT_7, 8)]
)
def test_a_group_needs_neither_gaps_nor_commit_markers(position, batches, needed):
    assert make_backlog(position, batches=batches).needed(FIRST) == needed


def test_a_disk_is_full_only_by_a_limit_and_within_the_margin():
    backlog = make_backlog(0, disks={FIRST: DiskUsage(75, 0)})
    assert [backlog.is_full(FIRST, margin) for margin in (4, 5)] == [False, True]
    assert not replace(backlog, rule=UntilConsumedBy(groups=["billing"], at_most="7d")).is_full(FIRST, 99)


def test_each_partition_gets_the_fullest_disk_of_known_size_among_its_replicas():
    def folder(broker, size, free, *places):
        return LogDir(broker, size, free, [LogDirReplica(broker, *place, 1) for place in places])

    folders = [
        folder(0, None, 0, FIRST),
        folder(1, 0, 0, FIRST),
        folder(2, 1000, None, FIRST),
        folder(3, 1000, 500, FIRST),
        folder(4, 1000, 201, ("other", 0), FIRST),
        folder(5, 1000, 900, FIRST, SECOND),
    ]
    assert fullest_disks(folders, ["orders"]) == {FIRST: DiskUsage(79, 4), SECOND: DiskUsage(10, 5)}


def test_the_delay_of_trimming_is_the_keep_of_the_topic_with_that_id_and_a_rule():
    topics = [
        {"status": {"topicId": "plain", "retention": {"keep": "3s"}}},
        {"status": {"topicId": "classless"}},
        {"status": {"topicId": "id", "retention": {"keep": "2s", "untilConsumedBy": {}}}},
    ]
    assert [trim_delay_ms(one, topics) for one in ("id", "plain", "classless", "other")] == [2000, None, None, None]


def test_a_group_was_moved_if_it_has_lost_records_since_the_second_of_the_last_check():
    def group(name, spec=None, **changes):
        notice = {
            "reason": "PositionOutOfRange",
            "at": "2026-12-01T00:00:01Z",
            "message": "",
            "loss": True,
            "records": 3,
        }
        return {"metadata": {"name": name}, "spec": spec or {}, "status": {"notices": [notice | changes]}}

    groups = [
        group("moved"),
        group("object", {"groupId": "renamed"}),
        group("earlier", at="2026-12-01T00:00:00Z"),
        group("harmless", loss=False),
        group("without-records", records=0),
    ]
    last = RetentionWatch(topic_id="id", seen_at=datetime(2026, 12, 1, 0, 0, 1, 500, tzinfo=UTC), ends=[])
    assert moved_groups(groups, last) == ["moved", "renamed"]
    assert moved_groups(groups, None) == []


def test_records_are_watched_only_for_a_rule_or_for_accepted_late_records():
    plain = AppliedRetention(class_="standard", keep="7d")
    both = AppliedRetention(class_="legal", keep="7d", at_least="5d", late_records="Accept", until_consumed_by=RULE)
    assert watched_conditions(None) == watched_conditions(plain) == []
    assert watched_conditions(both) == ["KeptUntilConsumed", "FloorKept"]
