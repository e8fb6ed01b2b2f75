"""The record of a group's snapshots in its status, and the choice of those that are removed."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.group_snapshots import SnapshotSchedule, SnapshotsStatus
from sluice.api.objects import parse
from sluice.plan.group.snapshot import Snapshot, SnapshotCause, make_snapshot_name
from sluice.plan.group.snapshot_schedule import (
    MANUAL_KEPT,
    offsets_hash,
    partitions_hash,
    recorded_snapshots,
    surplus_snapshots,
    with_listed_snapshots,
    with_newest,
)
from sluice.plan.kafka_types import TopicPartition
from tests.unit.plan.stored_objects import body

NOW = datetime(2026, 11, 24, tzinfo=UTC)
OFFSETS = {TopicPartition("a", 0): 5}
NEWEST = Snapshot(name="b", group="g", taken_at="2026-11-24T00:00:00Z", topic_ids={}, positions=OFFSETS)
STATUS = SnapshotsStatus(cluster_id="here", kept=["b", "c"], partitions_hash="old", offsets_hash="old")
HASHES = {"partitions_hash": partitions_hash(OFFSETS), "offsets_hash": offsets_hash(OFFSETS)}


def list_names(cause, count):
    return [make_snapshot_name("g", NOW + timedelta(hours=hours), cause) for hours in range(count)]


def test_the_snapshots_of_another_kafka_do_not_count():
    spec = {"clusterRef": {"name": "demo"}, "topics": ["a"]}
    group = parse(body("ConsumerGroup", "g", spec, status={"snapshots": STATUS.manifest()}))
    assert (recorded_snapshots(group, "here"), recorded_snapshots(group, "there")) == (STATUS, None)


def test_the_newest_snapshot_is_listed_once_and_last_with_the_hashes_of_its_offsets():
    assert with_newest(STATUS, NEWEST) == SnapshotsStatus(cluster_id="here", kept=["c", "b"], **HASHES)


def test_a_status_forgets_the_snapshots_that_kafka_does_not_have():
    assert with_listed_snapshots(STATUS, [], None) == SnapshotsStatus(cluster_id="here")
    listed = SnapshotsStatus(cluster_id="here", kept=["a", "b"], **HASHES)
    assert with_listed_snapshots(STATUS, ["a", "b"], NEWEST) == listed


@pytest.mark.parametrize("known", [None, NOW + timedelta(hours=1)])
def test_a_status_without_the_groups_last_activity_takes_it_from_the_newest_snapshot(known):
    status, newest = STATUS.model_copy(update={"active_at": known}), replace(NEWEST, active_at=NEWEST.taken_at)
    assert with_listed_snapshots(status, ["b"], newest).active_at == (known or NOW)


def test_the_oldest_manual_and_scheduled_snapshots_are_surplus_each_by_their_own_limit():
    manual, scheduled = list_names(SnapshotCause.MANUAL, MANUAL_KEPT + 1), list_names(SnapshotCause.SCHEDULE, 4)
    status = SnapshotsStatus(cluster_id="here", kept=[*scheduled, *manual])
    assert surplus_snapshots(status, SnapshotSchedule(keep=2)) == [manual[0], *scheduled[:2]]
    assert surplus_snapshots(status, None) == [manual[0]]


@pytest.mark.parametrize(("last_loss", "removed"), [(None, MANUAL_KEPT + 1), ("offsets have expired", 1)])
def test_older_automatic_snapshots_remain_only_for_a_group_that_has_lost_offsets(last_loss, removed):
    automatic = list_names(SnapshotCause.AUTOMATIC, MANUAL_KEPT + 2)
    status = SnapshotsStatus(cluster_id="here", kept=automatic, last_loss=last_loss)

    surplus = surplus_snapshots(status, None)

    assert surplus == automatic[:removed]
