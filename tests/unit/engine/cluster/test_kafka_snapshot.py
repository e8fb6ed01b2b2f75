"""The steps of a reconciliation share one description of the topics, and the restart gate keeps only what it needs."""

from harness.simulated_engine.world import ADDRESS, World
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.upgrade.restarts import kafka_state, read_kafka_state


async def test_a_snapshot_asks_once_and_reading_kafkas_state_asks_again():
    world = World()
    world.kafka = world.add_kafka(ADDRESS, brokers=3)
    world.kafka.create_topic("orders", placements=[[0, 1, 2]])
    admin = world.connect()
    snapshot = KafkaSnapshot(admin)
    topics = await snapshot.topics()
    world.kafka.fall_behind(2)
    world.asked.clear()
    shared = await kafka_state(snapshot, await admin.describe_cluster(), await admin.describe_quorum())
    assert (await snapshot.topics() is topics, world.asked["Metadata"], shared.partitions) == (True, 0, [])
    assert [partition.isr for partition in (await read_kafka_state(admin)).partitions] == [{0, 1}]


async def test_the_gate_sees_every_partition_that_a_restart_may_disturb():
    world = World()
    kafka = world.kafka = world.add_kafka(ADDRESS, brokers=4)
    kafka.copies_slowly = True
    for name in ("whole", "lagging", "moving"):
        kafka.create_topic(name, placements=[[0, 1]], config={"min.insync.replicas": 1})
    kafka.create_topic("at-minimum", placements=[[0, 1]], config={"min.insync.replicas": 2})
    kafka.create_topic("on-fenced", placements=[[0, 3]], config={"min.insync.replicas": 1})
    kafka.fall_behind(1, [("lagging", 0)])
    kafka.reassign("moving", 0, [0, 2])
    kafka.stop_broker(3)
    kafka.find_partition("on-fenced", 0).isr = [0, 3]  # as told by a broker that hasn't heard of the fencing yet
    state = await read_kafka_state(world.connect())
    assert {partition.name.topic for partition in state.partitions} == {"lagging", "moving", "at-minimum", "on-fenced"}


async def test_the_gate_uses_the_stored_minimum_when_a_broker_that_has_dropped_the_defaults_answers():
    world = World()
    kafka = world.kafka = world.add_kafka(ADDRESS, brokers=3)
    for fetchers in (2, 4):
        kafka.set_broker_config({"min.insync.replicas": 2, "num.replica.fetchers": fetchers})
    kafka.boot_broker_settings(0, {}, new_disk=True)
    kafka.create_topic("inheriting", placements=[[0, 1, 2]])
    kafka.create_topic("own", placements=[[0, 1, 2]], config={"min.insync.replicas": 1})
    kafka.fall_behind(2)
    state = await read_kafka_state(world.connect())
    assert {partition.name.topic: partition.min_isr for partition in state.partitions} == {"inheriting": 2, "own": 1}
