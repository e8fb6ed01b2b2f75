"""The double of Kafka and three real nodes agree on who is in sync, who leads and who votes, while nodes stop."""

import asyncio

import pytest
from kafka.protocol.admin import CreateTopicsRequest

from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import TopicPartition
from tests.integration.doubles import kafka_requests as requests
from tests.integration.doubles.test_kafka import pair_with
from tests.integration.support.waiting import eventually
from tests.simulation.kafka import Record
from tests.support.kafka import start_cluster

TOPICS = {"lagging": ([0, 2], "1"), "moved": ([0, 1], "1"), "eligible": ([1, 2], "2"), "ineligible": ([1, 2], "1")}
"""The replicas of each topic's only partition, and its minimum of in-sync replicas."""
MOVED = TopicPartition("moved", 0)


async def create_topics(clients):
    make = CreateTopicsRequest.CreatableTopic
    topics = [
        make(
            name=name,
            num_partitions=-1,
            replication_factor=-1,
            assignments=[make.CreatableReplicaAssignment(partition_index=0, broker_ids=replicas)],
            configs=[make.CreatableTopicConfig(name="min.insync.replicas", value=least)],
        )
        for name, (replicas, least) in TOPICS.items()
    ]
    answer = await clients.admin.write(CreateTopicsRequest(topics=topics, timeout_ms=20_000), "topics")
    return [topic.error_code for topic in answer.topics]


async def describe_partitions(clients):
    topics = await clients.admin.describe_topics(list(TOPICS))
    partitions = {name: topic.partitions[0] for name, topic in topics.items()}
    return {name: (one.leader, list(one.replicas), sorted(one.isr)) for name, one in partitions.items()}


async def wait_for_voters(clients, voters):
    """A voter that has stopped still counts as caught up for two seconds, in the double too."""

    async def have_caught_up():
        return (await clients.admin.describe_quorum()).caught_up == voters

    return await eventually(have_caught_up, f"only voters {voters} have caught up", despite=KafkaError)


async def count_racks(clients):
    racks = {broker.id: broker.rack for broker in (await clients.admin.describe_cluster()).brokers}
    topics = await clients.admin.describe_topics(["spread"])
    return [len({racks[node] for node in one.replicas}) for topic in topics.values() for one in topic.partitions]


async def stop_node(cluster, double, node):
    await asyncio.to_thread(cluster.nodes[node].process.stop)
    double.stop_broker(node)
    double.stop_controller(node)


async def start_node(cluster, double, node, rack):
    with cluster.nodes[node].properties.open("a") as properties:
        properties.write(f"\nbroker.rack={rack}\n")
    await asyncio.to_thread(cluster.start, node)
    double.start_controller(node)
    double.start_broker(node, rack=rack)


@pytest.mark.timeout(600)
async def test_replicas_leave_and_join_the_isr_move_and_are_elected_alike(tmp_path, draw):
    with start_cluster(tmp_path, 3, config={"broker.rack": "a", "replica.fetch.max.bytes": "1000"}) as cluster:
        async with pair_with(cluster, "own", draw) as pair:
            double = pair.double
            double.catches_up_slowly = double.copies_slowly = True
            for broker in double.brokers.values():
                broker.rack = "a"
            await pair.write("create", create_topics)
            await pair.read("all in sync", describe_partitions)

            await stop_node(cluster, double, 2)
            await pair.read("a follower has stopped", describe_partitions)
            await pair.read("a voter has stopped", lambda c: wait_for_voters(c, {0, 1}))
            records = [Record(0, None, bytes(100_000), (), double.now_ms(), 0.0)]
            for _ in range(10):
                await pair.write(
                    "produce", lambda c: requests.produce(c.admin, "lagging", records, leader=0), metadata=False
                )
            await pair.write("move", lambda c: c.admin.reassign({MOVED: (0, 2)}, resizes=False))
            await pair.read("a move waits for its broker", lambda c: c.admin.list_reassignments())
            await pair.read("its partition has all replicas", describe_partitions)
            for title in ("cancel", "cancel again"):
                await pair.write(title, lambda c: c.admin.reassign({MOVED: None}))
            await pair.read("the move is cancelled", describe_partitions)
            throttled = {"lagging": {"follower.replication.throttled.replicas": "*"}}
            await pair.write("throttle", lambda c: c.admin.alter_topic_configs(throttled))
            await pair.write(
                "rate", lambda c: c.admin.alter_broker_configs({"follower.replication.throttled.rate": "1"})
            )

            await stop_node(cluster, double, 1)
            await start_node(cluster, double, 2, "b")
            await pair.read("only an eligible replica leads, and a follower lags", describe_partitions)
            await pair.read("the voter is back", lambda c: wait_for_voters(c, {0, 2}))
            await pair.write("place", lambda c: requests.create_topic(c.admin, "spread", 6, replicas=2))
            await pair.read("new partitions are on both racks", count_racks)

            await pair.write(
                "free", lambda c: c.admin.alter_topic_configs({"lagging": dict.fromkeys(throttled["lagging"])})
            )
            double.catch_up(2)
            await pair.read("the follower has caught up", describe_partitions)
