"""The sizes of restored topics, whether they fit, and a restore's speed."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.plan.archive.commits import TopicAtPoint
from sluice.plan.kafka_types import LogDir, TopicPartition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.position.restore_stall_reason import RestoreNote
from sluice.plan.replay.progress import CommittedPosition
from sluice.plan.restore.disk_space_check import find_room_wait, judge_room
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.restore.sizes import ArchivedBytes, expect_sizes
from sluice.plan.restore.status_messages import add_sample, describe_sizes, report_progress
from sluice.plan.restore.superseded import warn_of_superseded

GI = 2**30
TIERED = {"remote.storage.enable": "true"}


def make_topic(name, *sizes, config=None, **fields):
    starts, ends = [0] * len(sizes), [100] * len(sizes)
    in_bytes = [size * GI for size in sizes]
    return RestoredTopic(
        name=name,
        source_id=name,
        replicas=3,
        config=config or {},
        starts=starts,
        ends=ends,
        sizes=in_bytes,
        archived_bytes=sum(in_bytes),
        **fields,
    )


def make_plan(*topics, **fields):
    return RestorePlan(
        archive_id="archive",
        kafka_id="kafka",
        commit=1,
        newest_commit=1,
        point_ms=0,
        parallelism=1,
        topics=topics,
        groups={},
        acls=[],
        missing=0,
        warnings=[],
        **fields,
    )


def list_disks(*free):
    """Each has 100Gi, so 5Gi of it stay free."""
    return [LogDir(broker, 100 * GI, size * GI, ()) for broker, size in enumerate(free)]


def judge(plan, *free, replicas=3):
    by_name = {topic.name: replicas for topic in plan.topics}
    return judge_room(plan, by_name, range(len(free)), list_disks(*free), external=False)


@pytest.mark.parametrize(
    ("in_kafka", "is_exact", "kind", "expected"),
    [
        ([700], True, "plain", ([600], False)),
        ([], True, "plain", ([600], False)),
        ([500], False, "plain", ([500], False)),
        ([], False, "plain", ([600], True)),
        ([10], True, "compacted", ([10], False)),
        ([700], True, "compacted", ([600], False)),
        ([], True, "compacted", ([600], True)),
        ([10], True, "tiered", ([600], False)),
        ([10], False, "tiered", ([600], True)),
    ],
)
def test_a_size_is_an_estimate_unless_the_archive_or_the_lost_kafka_has_told_it(in_kafka, is_exact, kind, expected):
    topic, archived = (
        TopicAtPoint(topic_id="id", name="t", replicas=1, config={}, starts=[0], ends=[9], sizes=in_kafka),
        {0: ArchivedBytes(600, is_exact)},
    )
    assert (
        expect_sizes(topic, archived, {}, is_compacted=kind == "compacted", had_less_on_disk=kind == "tiered")
        == expected
    )


def test_all_replicas_count_and_a_reserve_stays_free():
    plan = make_plan(make_topic("orders", 30, 30), make_topic("clicks", 35))
    assert judge(plan, 100, 100, 100) == (None, ())
    assert judge(plan, 99, 99, 99).refusal == (
        "the restore doesn't fit on the brokers' disks: it needs 285Gi including all replicas, but there is only room"
        " for 282Gi (orders has 60Gi, clicks has 35Gi). Increase storage.size of the brokers' node pools, or add"
        " brokers. The restore starts automatically when there is enough space"
    )


def test_large_disks_dont_make_up_for_a_small_one_that_has_a_replica_of_everything():
    assert "room for 85Gi" in judge(make_plan(make_topic("orders", 20, 20)), 100, 100, 10).refusal


def test_no_room_at_all_has_a_unit():
    assert "there is only room for 0 bytes (" in judge(make_plan(make_topic("orders", 20)), 1, 1, 1).refusal


def test_a_partition_cannot_be_spread_over_brokers():
    refusal = judge(make_plan(make_topic("orders", 1, 50)), *[50] * 6, replicas=1).refusal
    assert "each replica of orders-1 needs 50Gi, but one replica would have to be placed" in refusal
    assert "on a broker that only has room for 45Gi" in refusal


def test_a_broker_that_is_too_small_for_its_share_is_only_a_doubt():
    refusal, (doubt,) = judge(make_plan(make_topic("orders", *[10] * 6)), 100, 100, 10, replicas=1)
    assert (refusal, "each broker will receive about 20Gi, but broker 2 has less free space" in doubt) == (None, True)


def test_an_estimate_refuses_nothing_and_hides_no_known_shortage():
    state = make_topic("state", 900, is_size_estimated=True)
    refusal, (doubt,) = judge(make_plan(state, make_topic("orders", 10)), 100, 100, 100)
    assert (refusal, "the size of topic state is an estimate" in doubt) == (None, True)
    assert "it needs 600Gi" in judge(make_plan(state, make_topic("orders", 200)), 100, 100, 100).refusal


def test_a_compacted_topics_size_is_marked_as_an_estimate_unless_a_hold_keeps_all_its_records():
    compact = {"cleanup.policy": "compact"}
    plan = make_plan(make_topic("state", 90, config=compact), make_topic("held", 2, config=compact), make_topic("a", 1))
    assert [topic.estimated for topic in describe_sizes(plan, {"held"})["largest_topics"]] == [True, None, None]


def test_a_compacted_topic_that_wouldnt_have_fitted_before_is_refused_by_an_estimate():
    plan = make_plan(make_topic("state", 90, config={"cleanup.policy": "compact"}), make_topic("orders", 10))
    refusal = judge(plan, 100, 100, 100).refusal
    assert "it needs an estimated 300Gi" in refusal
    assert "(state has an estimated 90Gi, orders has 10Gi)" in refusal


def test_a_small_restore_fits_on_a_large_disk_that_is_nearly_full():
    plan = make_plan(make_topic("orders", 1))
    assert judge(plan, 2, 2, 2) == (None, ())
    assert find_room_wait(plan, list_disks(1, 1, 1), timedelta(), external=False) is None


@pytest.mark.parametrize("disks", [[], [LogDir(0, None, None, ())]])
def test_disks_that_kafka_doesnt_tell_are_a_warning_with_the_size(disks):
    plan = make_plan(make_topic("orders", 500))
    refusal, (doubt,) = judge_room(plan, {"orders": 1}, [0], disks, external=True)
    assert (refusal, "of broker 0. Check that the brokers have room for about 500Gi" in doubt) == (None, True)
    assert find_room_wait(plan, disks, timedelta(), external=True) is None


def test_workers_wait_for_tiered_storage_and_block_the_restore_only_if_that_makes_no_room():
    plan = make_plan(make_topic("history", 900, config=TIERED), has_tiered_storage=True)
    waits = [find_room_wait(plan, list_disks(50, 4), timedelta(minutes=n), external=False) for n in (10, 40)]
    assert [wait.is_blocked for wait in waits] == [False, True]
    assert "broker 1 has too little free disk space, and tiered storage isn't freeing any" in waits[1].message
    assert find_room_wait(replace(plan, has_tiered_storage=False), list_disks(4), timedelta(), external=False)[1]


def test_the_status_lists_the_largest_of_thousands_of_topics_and_adds_up_all():
    sizes = describe_sizes(make_plan(*(make_topic(f"topic-{n}", n) for n in range(3000))), ())
    assert [one.name for one in sizes["largest_topics"]] == [f"topic-{n}" for n in range(2999, 2899, -1)]
    assert sizes["total_bytes"] == sum(range(3000)) * GI


def test_speed_and_time_left_are_those_of_the_last_minute_and_go_by_bytes_rather_than_offsets():
    plan, start, samples = make_plan(make_topic("large", 100), make_topic("tiny", 0)), datetime.now(UTC), []
    started = RestoreStatus(phase=RestorePhase.RUNNING, **describe_sizes(plan, ()))

    def report(seconds, offset):
        nonlocal samples
        positions = {
            TopicPartition("large", 0): CommittedPosition(offset=offset, counts=Counts(bytes=offset * GI)),
            TopicPartition("tiny", 0): CommittedPosition(offset=100),
        }
        samples = add_sample(samples, plan, positions, start + timedelta(seconds=seconds))
        return report_progress(started, plan, positions, samples, "")

    assert report(0, 0).message.endswith("50 % done, 0 bytes of about 100Gi")
    report(600, 1)
    report(630, 4)
    status = report(660, 7)
    assert (status.bytes, status.bytes_per_second, status.seconds_left) == (7 * GI, round(GI / 10), 930)
    assert status.message.endswith("53 % done, 7Gi of about 100Gi, 102.4Mi per second, about 16 minutes left")
    stalled = report(720, 7)
    assert (stalled.bytes_per_second, stalled.seconds_left) == (0, None)


def test_superseded_records_that_a_worker_of_the_previous_release_restored_are_still_reported():
    plan = make_plan(make_topic("state", 1, config={"cleanup.policy": "compact"}))
    position = SimpleNamespace(offset=100, note=RestoreNote.read("100,1"))
    (warning,) = warn_of_superseded(plan, dict.fromkeys(plan.ranges, position))
    assert warning.startswith("workers of an earlier release couldn't track all keys of state-0")
