"""The topic of snapshots lists each group's usable snapshots in the order of writing."""

import pytest

from harness.simulated_engine.world import World
from sluice.journal.group_snapshots import TOPIC, SnapshotListing, SnapshotTopic
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.snapshot import Snapshot
from tests.unit.engine.group.groups import A

G, H = ("ns", "g"), ("ns", "h")


def make_snapshot(minute: int, group: str = "g") -> Snapshot:
    name, time = f"{group}-20261124t00{minute:02}00z", f"2026-11-24T00:{minute:02}:00Z"
    return Snapshot(name=name, group=group, taken_at=time, topic_ids={"a": "id"}, positions={A: minute})


ONE, TWO, THREE = map(make_snapshot, (1, 2, 3))


@pytest.fixture
async def topic(world: World) -> SnapshotTopic:
    """The group ``g`` has three snapshots."""
    topic = SnapshotTopic(await world.admin(), lambda: None)
    await topic.write([("ns", snapshot) for snapshot in (ONE, TWO, THREE)], [])
    return topic


async def test_one_read_lists_only_the_groups_own_snapshots_with_the_last_written_as_the_newest(world, topic):
    await topic.write([("other", make_snapshot(4)), ("ns", make_snapshot(5, "i")), ("ns", ONE)], [("ns", TWO.name)])
    world.snapshots.add((b"ns/\xff", "no text"), ("ns/g-notes", "no snapshot"))
    assert await topic.listings([G, H]) == {G: SnapshotListing([THREE.name, ONE.name], ONE), H: SnapshotListing()}
    assert world.snapshots.reads == 1


async def test_the_snapshot_before_a_removed_one_is_the_newest(topic):
    await topic.write([], [("ns", THREE.name)])
    assert await topic.listings([G]) == {G: SnapshotListing([ONE.name, TWO.name], TWO)}


async def test_damaged_snapshots_are_reported_and_never_counted_among_the_kept_ones(world, topic):
    sound, lone = make_snapshot(1, "i"), make_snapshot(1, "h").name
    await topic.write([("ns", sound)], [])
    world.snapshots.add(*((f"ns/{name}", "damaged") for name in (make_snapshot(4).name, lone)))
    assert await topic.listings([G, H, ("ns", "i")]) == {
        G: SnapshotListing([ONE.name, TWO.name, THREE.name], THREE, [make_snapshot(4).name]),
        H: SnapshotListing([], None, [lone]),
        ("ns", "i"): SnapshotListing([sound.name], sound),
    }


async def test_nothing_is_written_to_a_topic_in_which_kafka_would_delete_snapshots(world, topic):
    world.kafka.set_config(TOPIC, {"cleanup.policy": "compact,delete"})
    with pytest.raises(KafkaRefusedError):
        await topic.write([("ns", make_snapshot(4))], [("ns", ONE.name)])
    assert len(world.snapshots.records) == 3
