"""Brokers' disks: measured also while nodes are restarted, and never an old number as if it were true."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import ADDRESS, World
from sluice.api.storage_status import BrokerStorage, Room
from sluice.engine.cluster.disk_metrics import AGAIN, DiskMonitor
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.plan.replicas.follower_lag import TOPICS_PER_BROKER
from tests.unit.engine.cluster.clusters import DEMO, list_ready_nodes, read_broker_metric

GIB = 2**30


@pytest.fixture
def disks(world: World) -> DiskMonitor:
    """Two brokers with half of their disks free. Broker 0 leads both partitions of a topic."""
    world.kafka = world.add_kafka(ADDRESS, brokers=2)
    world.kafka.create_topic("orders", placements=[[0, 1]] * 2)
    for broker in world.kafka.brokers.values():
        broker.other_bytes = 50 * GIB
    world.merge(DEMO, {"status": {"nodes": list_ready_nodes("n", 2)}})
    return DiskMonitor(world.context)


async def measure(world: World, disks: DiskMonitor) -> list[BrokerStorage]:
    """Measure the brokers that run, and write the result to the status."""
    serving = [broker.id for broker in world.kafka.brokers.values() if not broker.fenced]
    found = list(await disks.measure(world.resource(DEMO), KafkaSnapshot(world.connect()), serving))
    world.merge(DEMO, {"status": {"storage": [one.manifest() for one in found]}})
    return found


def read_lag(world: World, broker: int, topic: str = "orders") -> float | None:
    return read_broker_metric(world, "sluice_replication_lag_records", broker, topic=topic)


def fall_behind(world: World, partition: int, records: int, topic: str = "orders") -> None:
    """Write records that broker 1 doesn't copy."""
    log = world.kafka.find_partition(topic, partition)
    world.kafka.fall_behind(1, [log.place])
    world.kafka.produce(topic, partition, *[b"x"] * records)
    log.behind[1] += log.batches[-1].size


async def test_the_worst_partition_counts_and_brokers_are_not_asked_at_every_look(
    world: World, disks: DiskMonitor
) -> None:
    world.kafka.produce("orders", 0, b"copied")
    fall_behind(world, 0, 5)
    fall_behind(world, 1, 3)
    await measure(world, disks)
    assert (read_lag(world, 0), read_lag(world, 1)) == (None, 5)
    fall_behind(world, 1, 87)
    await measure(world, disks)
    assert (read_lag(world, 1), world.asked["DescribeLogDirs"]) == (5, 2), "one request to each broker"
    world.now += AGAIN
    await measure(world, disks)
    assert read_lag(world, 1) == 90


async def test_a_topic_whose_replicas_have_caught_up_has_no_series_and_costs_no_request(
    world: World, disks: DiskMonitor
) -> None:
    fall_behind(world, 0, 5)
    await measure(world, disks)
    world.kafka.catch_up(1)
    world.now += AGAIN
    world.asked.clear()
    await measure(world, disks)
    assert (read_lag(world, 1), world.asked["ListOffsets"]) == (None, 0)


async def test_of_very_many_lagging_topics_those_that_lag_most_have_a_series(world: World, disks: DiskMonitor) -> None:
    lags = range(1, TOPICS_PER_BROKER + 3)
    for lag in lags:
        world.kafka.create_topic(f"t{lag}", placements=[[0, 1]])
        fall_behind(world, 0, lag, f"t{lag}")
    await measure(world, disks)
    assert [read_lag(world, 1, f"t{lag}") for lag in lags] == [None, None, *lags[2:]]


async def test_a_broker_that_begins_to_serve_is_asked_at_once(world: World, disks: DiskMonitor) -> None:
    """So that all is in the status by the time that the cluster is ready, and nothing is written a minute later."""
    world.kafka.stop_broker(1)
    await measure(world, disks)
    world.kafka.start_broker(1)
    assert [one.broker for one in await measure(world, disks)] == [0, 1]


async def test_what_a_look_that_came_to_nothing_has_measured_is_told_by_the_next(
    world: World, disks: DiskMonitor
) -> None:
    """And not when the brokers are next asked, a minute after the cluster has become ready."""
    await measure(world, disks)
    world.merge(DEMO, {"status": {"storage": []}})  # somebody else had changed the cluster, and nothing was written
    assert [one.broker for one in await measure(world, disks)] == [0, 1]


async def test_a_broker_out_of_reach_has_no_lag_and_without_any_answer_nobody_has(
    world: World, disks: DiskMonitor
) -> None:
    fall_behind(world, 0, 5)
    await measure(world, disks)
    disks.clear_metrics(DEMO)
    assert read_lag(world, 1) is None
    await measure(world, disks)  # at once, as soon as they answer again
    assert read_lag(world, 1) == 5
    world.kafka.stop_broker(1)
    world.now += timedelta(minutes=1)
    await measure(world, disks)
    assert read_lag(world, 1) is None


async def test_free_bytes_are_metrics_and_the_status_changes_only_when_a_disk_is_nearly_full(
    world: World, disks: DiskMonitor
) -> None:
    first = await measure(world, disks)
    sizes = [read_broker_metric(world, f"sluice_disk_{what}_bytes", 1) for what in ("size", "free")]
    assert sizes == [100 * GIB, 50 * GIB]
    assert [(one.broker, one.room) for one in first] == [(0, Room.ENOUGH), (1, Room.ENOUGH)]
    world.now += AGAIN
    world.kafka.brokers[1].other_bytes = 51 * GIB
    assert await measure(world, disks) == first
    world.now += AGAIN
    world.kafka.brokers[1].other_bytes = 91 * GIB
    assert [(one.broker, one.room) for one in await measure(world, disks)] == [(0, Room.ENOUGH), (1, Room.LOW)]
    world.now += AGAIN
    await measure(world, disks)
    (event,) = await world.flush_events()
    assert event["reason"] == "DiskFilling"
    assert "the disk of broker 1 may run out of space (91Gi of 100Gi used)" in event["note"]


async def test_a_broker_that_does_not_answer_has_neither_an_entry_nor_metrics(world: World, disks: DiskMonitor) -> None:
    await measure(world, disks)
    world.kafka.stop_broker(1)
    assert [one.broker for one in await measure(world, disks)] == [0]
    assert read_broker_metric(world, "sluice_disk_free_bytes", 1) is None


async def test_a_warning_outlasts_the_restart_of_its_broker(world: World, disks: DiskMonitor) -> None:
    world.kafka.brokers[1].other_bytes = 91 * GIB
    await measure(world, disks)
    world.kafka.stop_broker(1)
    await measure(world, disks)
    world.kafka.start_broker(1)
    world.kafka.brokers[1].other_bytes = 89 * GIB
    assert [one.room for one in await measure(world, disks)] == [Room.ENOUGH, Room.LOW]


async def test_the_warning_for_a_broker_of_a_removed_pool_does_not_refer_to_the_pools_size(
    world: World, disks: DiskMonitor
) -> None:
    world.merge(DEMO, {"status": {"nodes": list_ready_nodes("gone", 2)}})
    world.kafka.brokers[1].other_bytes = 91 * GIB
    await measure(world, disks)
    (event,) = await world.flush_events()
    assert "raise the size in its PersistentVolumeClaim" in event["note"]
    assert "storage.size" not in event["note"]


async def test_the_measurements_of_a_removed_broker_are_dropped(world: World, disks: DiskMonitor) -> None:
    await measure(world, disks)
    world.kafka.brokers[1].fenced = True
    world.merge(DEMO, {"status": {"nodes": list_ready_nodes("n", 1)}})
    world.now += AGAIN
    await measure(world, disks)
    assert disks._room[DEMO].keys() == {0}


async def test_measurements_say_which_disks_were_receiving_copies(world: World, disks: DiskMonitor) -> None:
    async def list_copying(*, is_moving: bool = False) -> list[int]:
        world.now += AGAIN
        await disks.measure(world.resource(DEMO), KafkaSnapshot(world.connect()), [0, 1], is_moving=is_moving)
        return [broker for broker, samples in disks.recall(DEMO).items() if samples[-1].is_copying]

    assert await list_copying() == []
    fall_behind(world, 0, 5)
    assert await list_copying() == [1]
    world.kafka.catch_up(1)
    assert await list_copying(is_moving=True) == [0, 1]


async def fill_hosts_disk(world: World, disks: DiskMonitor, claimed: int, used_gib: range) -> BrokerStorage:
    """Let other programs write a GiB a minute to broker 1's file system of 100Gi; return its last entry."""
    for used in used_gib:
        world.now += timedelta(minutes=1)
        world.kafka.brokers[1].other_bytes = used * GIB
        found = await disks.measure(world.resource(DEMO), KafkaSnapshot(world.connect()), [0, 1], claims={1: claimed})
        world.merge(DEMO, {"status": {"storage": [one.manifest() for one in found]}})
    return found[1]


async def test_a_small_broker_on_a_laptop_is_warned_only_when_the_hosts_disk_is_nearly_full(
    world: World, disks: DiskMonitor
) -> None:
    disk = await fill_hosts_disk(world, disks, 2 * GIB, range(50, 80))
    assert (disk.room, disk.shared) == (Room.ENOUGH, True)
    assert await world.flush_events() == []
    assert (await fill_hosts_disk(world, disks, 2 * GIB, range(80, 92))).room is Room.LOW
    (event,) = await world.flush_events()
    assert "a larger storage.size doesn't help" in event["note"]
    assert (await fill_hosts_disk(world, disks, 2 * GIB, range(89, 90))).room is Room.LOW, "it doesn't come and go"


@pytest.mark.parametrize(
    ("claimed", "shared"),
    [
        pytest.param(30 * GIB, True, id="a local volume of a realistic size"),
        pytest.param(100, True, id="a broker that stores more than it has claimed"),
        pytest.param(100 * GIB, None, id="a volume of its own"),
    ],
)
async def test_other_brokers_are_warned_as_soon_as_their_file_system_fills_up(
    world: World, disks: DiskMonitor, claimed: int, shared: bool | None
) -> None:
    world.kafka.produce("orders", 0, b"x" * 200)
    disk = await fill_hosts_disk(world, disks, claimed, range(50, 60))
    assert (disk.room, disk.shared) == (Room.LOW, shared)
    event, *_ = await world.flush_events()
    assert ("Raise storage.size" in event["note"]) == (not shared)
