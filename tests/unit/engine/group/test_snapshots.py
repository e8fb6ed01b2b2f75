"""Snapshots of groups: taken on time and on request, whole or missing, removed when old, and cheap in between."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies, lose_connection, once_at
from harness.simulation.kafka.errors import CODES
from sluice.api.group_snapshots import SNAPSHOT_ANNOTATION
from sluice.journal.group_snapshots import TOPIC
from sluice.journal.rewind_positions import MARK
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from tests.unit.engine.group.groups import A, B, commit, list_kept, lose_object, put_group, scan_and_die, scan_later


@pytest.fixture
def world(world: World) -> World:
    commit(world, {A: 5, B: 7})
    return world


async def test_the_first_is_taken_at_once_and_the_next_just_before_the_hour(world: World) -> None:
    key = put_group(world)
    await world.settle(key)
    commit(world, {A: 9})
    await scan_later(world, key, minutes=49, seconds=20)
    assert list_kept(world, key) == ["g-20261124t001000z"]
    await scan_later(world, key, seconds=15)
    await scan_later(world, key, seconds=30)
    assert list_kept(world, key) == ["g-20261124t001000z", "g-20261124t005935z"] == list(world.snapshots.stored())
    newest = world.snapshots.stored()["g-20261124t005935z"]
    assert (newest.taken_at, newest.positions, newest.topic_ids) == (
        "2026-11-24T00:59:35Z",
        {A: 9, B: 7},
        {"a": world.kafka.topics["a"].id},
    )
    assert world.condition(key, "SnapshotsTaken") == ("True", "Ready")


async def test_a_metric_has_the_time_of_the_newest_that_was_stored(world: World) -> None:
    def read_metric() -> datetime | None:
        labels = {"namespace": "ns", "cluster": "demo", "cluster_namespace": "kafka", "group": "g"}
        name = "sluice_consumer_group_last_snapshot_timestamp_seconds"
        seconds = world.read_metric(name, **labels)
        return None if seconds is None else datetime.fromtimestamp(seconds, UTC)

    key = put_group(world)
    await world.settle(key)
    world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"
    await scan_later(world, key, hours=2)
    assert read_metric() == datetime(2026, 11, 24, 0, 10, tzinfo=UTC)
    world.kafka.refuses.clear()
    await scan_later(world, key, minutes=1)
    assert read_metric() == datetime(2026, 11, 24, 2, 11, tzinfo=UTC)
    world.delete(key)
    await world.reconcile(key)
    assert read_metric() is None


async def test_it_has_the_offsets_in_all_topics_but_no_mark_of_a_rewind(world: World) -> None:
    other = world.kafka.create_topic("other")
    commit(world, {TopicPartition("other", 0): 3, TopicPartition("gone", 0): 1, MARK: 0})
    await world.settle(put_group(world))
    (snapshot,) = world.snapshots.stored().values()
    assert snapshot.topic_ids == {"a": world.kafka.topics["a"].id, "other": other.id, "gone": ""}


async def test_old_ones_are_removed_and_manual_ones_are_counted_apart(world: World) -> None:
    key = put_group(world, snapshots={"every": "10m", "keep": 2}, annotations={SNAPSHOT_ANNOTATION: "before-release"})
    for _ in range(4):
        await scan_later(world, key, minutes=10)
    assert list_kept(world, key) == ["g-20261124t002000z-manual", "g-20261124t004000z", "g-20261124t005000z"]
    assert list(world.snapshots.stored()) == list_kept(world, key)


async def test_each_value_of_the_annotation_takes_one_also_without_a_schedule(world: World) -> None:
    for number in range(22):
        key = put_group(world, snapshots=None, annotations={SNAPSHOT_ANNOTATION: str(number)})
        await world.settle(key)
        await world.settle(key)
    status = world.status(key)["snapshots"]
    assert (status["request"], status["requested"]) == ("21", status["kept"][-1])
    assert (len(world.snapshots.stored()), world.snapshots.writes) == (20, 22)


async def test_a_clock_that_was_set_back_stops_no_snapshots(world: World) -> None:
    key = put_group(world, snapshots={"keep": 1})
    await scan_later(world, key, days=400)
    await scan_later(world, key, days=-400)
    assert list(world.snapshots.stored()) == ["g-20261124t001000z"]


async def test_many_groups_share_requests_and_a_new_operator_reads_nothing(world: World) -> None:
    keys = [put_group(world, f"g{number}") for number in range(60)]
    for batch in (keys[:30], keys[30:]):
        await world.settle(*batch)
    assert (world.snapshots.reads, world.snapshots.writes, len(world.snapshots.stored())) == (1, 2, 60)
    writes = len(world.writes)
    world.restart()
    world.now += timedelta(minutes=1)
    await world.settle(*keys)
    assert (world.snapshots.reads, world.snapshots.writes, len(world.writes)) == (1, 2, writes)
    world.now += timedelta(hours=1)
    await world.settle(*keys)
    assert (world.snapshots.reads, world.snapshots.writes) == (1, 3)


async def test_they_survive_kubernetes_and_stay_in_their_namespace(world: World) -> None:
    key = put_group(world)
    await world.settle(key)
    await scan_later(world, key, hours=1)
    before = list_kept(world, key)
    lose_object(world, key)
    await world.settle(put_group(world, "renamed", groupId="g"))
    assert list_kept(world, key._replace(name="renamed")) == before
    lose_object(world, key._replace(name="renamed"))
    stranger = put_group(world, namespace="other")
    await scan_later(world, stranger, minutes=1)
    assert list_kept(world, stranger) == ["g-20261124t011100z"]


async def test_none_is_stored_while_a_coordinator_or_a_topic_does_not_answer(world: World) -> None:
    key = put_group(world)
    world.kafka.refuses["OffsetFetch"] = "COORDINATOR_NOT_AVAILABLE"
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    world.kafka.refuses.clear()
    world.kafka.create_topic("other")

    def withhold(reply, _):
        for topic in reply.topics:
            if topic.name == "other":
                topic.error_code, topic.partitions = CODES["REQUEST_TIMED_OUT"], []

    edit_replies(world.kafka, "Metadata", withhold)
    commit(world, {TopicPartition("other", 0): 1})
    await world.settle(key)
    assert (world.snapshots.records, world.condition(key, "SnapshotsTaken")) == ([], ("False", "KafkaUnreachable"))


async def test_one_that_kafka_did_not_acknowledge_is_not_named_until_it_is_found(world: World) -> None:
    key = put_group(world)
    await world.settle(key)
    once_at(world.kafka, "after_write", "Produce", lose_connection)
    await scan_later(world, key, hours=1)
    assert (len(list_kept(world, key)), world.condition(key, "SnapshotsTaken")) == (1, ("False", "KafkaUnreachable"))
    await scan_later(world, key, seconds=15)
    assert list_kept(world, key) == list(world.snapshots.stored()) == ["g-20261124t001000z", "g-20261124t011000z"]


async def test_missing_permissions_are_a_condition_and_the_group_still_starts(world: World) -> None:
    world.deny("All", "Topic", TOPIC)
    key = put_group(world, "new")
    await world.settle(key)
    assert world.offsets["new"] == {A: 100, B: 100}
    assert world.condition(key, "SnapshotsTaken") == ("False", "KafkaRefused")
    assert "sluice-group-snapshots" in world.message(key, "SnapshotsTaken")


async def test_a_read_only_cluster_gets_none(world: World) -> None:
    spec = {"external": {"bootstrapServers": ["a:1"], "readOnly": True}, "allowedNamespaces": ["ns"]}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    key = put_group(world)
    await world.settle(key)
    assert (world.snapshots.writes, world.condition(key, "SnapshotsTaken")) == (0, ("False", "ReadOnly"))


@pytest.mark.parametrize("effects", range(2))
@pytest.mark.parametrize("away", [timedelta(seconds=20), timedelta(hours=5)])
async def test_an_operator_killed_after_any_effect_leaves_no_snapshot_behind(
    world: World, effects: int, away: timedelta
) -> None:
    key = put_group(world, snapshots={"keep": 1})
    await world.settle(key)
    world.now += timedelta(hours=1)
    put_group(world, snapshots={"keep": 1}, annotations={SNAPSHOT_ANNOTATION: "now"})
    assert await scan_and_die(world, key, effects)
    await scan_later(world, key, seconds=away.total_seconds())
    assert world.status(key)["snapshots"]["requested"] in world.snapshots.stored()
    for _ in range(24):
        await scan_later(world, key, hours=1)
    assert list_kept(world, key) == list(world.snapshots.stored())
    assert sum(not name.endswith("manual") for name in list_kept(world, key)) == 1
