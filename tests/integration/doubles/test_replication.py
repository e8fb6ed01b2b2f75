"""The double of Kafka and three real nodes agree on who is in sync, who leads and who votes, while nodes stop.

It is one story in several parts, because each start of a node takes many seconds.
"""

import asyncio
import re

import pytest
from kafka.protocol.admin import CreateTopicsRequest, DescribeLogDirsRequest

from harness.integration.waiting import eventually
from harness.servers.kafka import start_cluster
from harness.simulation.kafka import Record
from harness.simulation.kafka.quorum import CONTROLLER_APIS
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import NewTopic, TopicPartition
from tests.integration.doubles import kafka_requests as requests
from tests.integration.doubles.controller_requests import list_unanswered
from tests.integration.doubles.kafka_pair import PATIENCE, pair_with

MIN_ISR = "min.insync.replicas"
TOPICS = {
    "lagging": ([0, 2], {MIN_ISR: "1"}),
    "moved": ([0, 1], {MIN_ISR: "1"}),
    "shrunk": ([0, 2], {}),
    "eligible": ([1, 2], {MIN_ISR: "2"}),
    "ineligible": ([1, 2], {MIN_ISR: "1"}),
    "unclean": ([1, 2], {MIN_ISR: "1", "unclean.leader.election.enable": "true"}),
    "preferring": ([2, 1, 0], {MIN_ISR: "1"}),
}
"""The replicas of each topic's only partition, and its settings."""
LAGGING, MOVED, SHRUNK, INELIGIBLE, UNCLEAN, PREFERRING = (
    TopicPartition(name, 0) for name in ("lagging", "moved", "shrunk", "ineligible", "unclean", "preferring")
)
THROTTLED = "follower.replication.throttled.replicas"
SIDES = ("leader", "follower")
"""Both sides are throttled, because a follower that starts may fetch before it has applied its own throttle."""
BATCHES = 30
"""A throttled follower still gets one batch in about ten seconds, so it needs five minutes for these."""


async def create_topics(clients):
    make = CreateTopicsRequest.CreatableTopic
    topics = [
        make(
            name=name,
            num_partitions=-1,
            replication_factor=-1,
            assignments=[make.CreatableReplicaAssignment(partition_index=0, broker_ids=replicas)],
            configs=[make.CreatableTopicConfig(name=key, value=value) for key, value in config.items()],
        )
        for name, (replicas, config) in TOPICS.items()
    ]
    answer = await clients.admin.write(CreateTopicsRequest(topics=topics, timeout_ms=20_000), "topics")
    return [topic.error_code for topic in answer.topics]


async def describe_partitions(clients):
    """Each partition's leader, and its replicas: all, in sync, offline, eligible to lead, and last known to lead."""
    described = {}
    for name, topic in (await clients.admin.describe_topics(list(TOPICS))).items():
        one, candidates = topic.partitions[0], await clients.admin.describe_candidates(TopicPartition(name, 0))
        if candidates is None:  # another broker has answered, which doesn't have the topic
            return None
        sets = (one.isr, one.offline, candidates.eligible, candidates.last_known)
        described[name] = (one.leader, list(one.replicas), *map(sorted, sets))
    return described


async def list_fenced(clients):
    return {broker.id: broker.fenced for broker in (await clients.admin.describe_cluster()).brokers}


async def measure_replica(clients, place, node):
    """A replica's size and lag as its broker reports them, and the end of its log."""
    (folder,) = (await clients.admin.read(DescribeLogDirsRequest(topics=None), "disks", node=node)).results
    found = [one for topic in folder.topics if topic.name == place.topic for one in topic.partitions]
    ends = await clients.admin.log_end_offsets(node, [place])
    return (found[0].partition_size, found[0].offset_lag, ends[place]) if found and ends else None


async def compare_with_leader(clients, place):
    """What broker 2 lacks of broker 0's log. How much a real one has copied varies, so this is given per record."""
    leader, follower = [await measure_replica(clients, place, node) for node in (0, 2)]
    if follower is None or follower[2] >= leader[2]:
        return leader, follower
    bytes_per_missing_record = (leader[0] - follower[0]) / (leader[2] - follower[2])
    return leader, bytes_per_missing_record, follower[1]


async def wait_for_voters(clients, voters):
    """A voter that has stopped still counts as caught up for two seconds, in the double too."""

    async def have_caught_up():
        return (await clients.admin.describe_quorum()).caught_up == voters

    return await eventually(have_caught_up, f"only voters {voters} have caught up", despite=KafkaError)


async def count_racks(clients):
    racks = {broker.id: broker.rack for broker in (await clients.admin.describe_cluster()).brokers}
    topics = await clients.admin.describe_topics(["spread"])
    return [len({racks[node] for node in one.replicas}) for topic in topics.values() for one in topic.partitions]


async def throttle_replicas(clients, replicas):
    """Throttle these replicas of the two topics that broker 2 has to copy. None removes the throttle."""
    settings = {f"{side}.replication.throttled.replicas": replicas for side in SIDES}
    return await clients.admin.alter_topic_configs({LAGGING.topic: settings, MOVED.topic: settings})


async def produce(pair, place, batches):
    """Write batches of one record each. In the double, broker 2 is told that it lacks them."""
    partition = pair.double.find_partition(*place)
    records, size = [Record(0, None, bytes(10_000), (), pair.double.now_ms(), 0.0)], partition.size
    for _ in range(batches):
        await pair.write(
            f"produce to {place}",
            lambda c: requests.produce(c.admin, place.topic, records, leader=partition.leader),
            metadata=False,
        )
    if 2 in partition.behind:
        partition.behind[2] += partition.size - size


async def start_node(cluster, double, node, rack):
    with cluster.nodes[node].properties.open("a") as properties:
        properties.write(f"\nbroker.rack={rack}\n")
    await asyncio.to_thread(cluster.start, node)
    double.start_controller(node)
    double.start_broker(node, rack=rack)


async def stop_a_follower(cluster, pair):
    await asyncio.to_thread(cluster.nodes[2].process.stop)
    pair.double.stop_broker(2)
    pair.double.stop_controller(2)
    await pair.read("a follower has stopped", describe_partitions)
    await pair.read("a voter has stopped", lambda c: wait_for_voters(c, {0, 1}))
    for place, batches in {LAGGING: BATCHES, MOVED: BATCHES, INELIGIBLE: 2, UNCLEAN: 2}.items():
        await produce(pair, place, batches)


async def change_replicas_of_the_stopped_broker(pair):
    await pair.write("move", lambda c: c.admin.reassign({MOVED: (0, 2)}, resizes=False))
    await pair.read("a move waits for its broker", lambda c: c.admin.list_reassignments())
    await pair.read("its partition has all replicas", describe_partitions)
    for title in ("cancel", "cancel again"):
        await pair.write(title, lambda c: c.admin.reassign({MOVED: None}))
    await pair.write("take a replica away", lambda c: c.admin.reassign({SHRUNK: (0,)}))
    await pair.write("reorder", lambda c: c.admin.reassign({PREFERRING: (2, 0, 1)}))
    await pair.write("elect a stopped broker", lambda c: c.admin.elect_preferred([PREFERRING]))
    await pair.read("the move is cancelled, and the leader stays", describe_partitions)
    await pair.write("delete", lambda c: c.admin.delete_topics([PREFERRING.topic]))
    await pair.write("throttle", lambda c: throttle_replicas(c, "*"))
    rates = {f"{side}.replication.throttled.rate": "1" for side in SIDES}
    await pair.write("rate", lambda c: c.admin.alter_broker_configs(rates))


async def lose_the_quorum(cluster, pair):
    port = cluster.nodes[0].ports["CONTROLLER"]
    await pair.read("with a quorum, all is answered", lambda c: list_unanswered(c, port, PATIENCE))
    cluster.kill(1)
    pair.double.stop_controller(1)
    pair.double.stop_broker(1)

    async def list_timeouts(clients):
        return await list_unanswered(clients, port, seconds=4)

    await pair.read("requests to the controller time out", list_timeouts)
    assert pair.last_answer == CONTROLLER_APIS
    await pair.read("the dead broker isn't fenced", list_fenced)
    await pair.read("it still leads, and is in sync", describe_partitions)
    await pair.read("settings are described", lambda c: c.admin.each_topic_config({"moved": [THROTTLED]}, node=0))
    await produce(pair, LAGGING, 1)
    await pair.read("logs are described", lambda c: measure_replica(c, LAGGING, 0))


async def return_with_old_logs(cluster, pair):
    await start_node(cluster, pair.double, 2, "b")
    await pair.read("the voter is back", lambda c: wait_for_voters(c, {0, 2}))
    await pair.read("the dead broker is fenced", list_fenced)
    await pair.read("an eligible replica leads, or any if the topic allows it", describe_partitions)
    strays = [re.fullmatch(r"(.+)-0\.\w+-stray", folder.name) for folder in cluster.nodes[2].data.iterdir()]
    assert sorted(one[1] for one in strays if one) == sorted(one.topic for one in pair.double.brokers[2].strays)

    await pair.write("move", lambda c: c.admin.reassign({MOVED: (0, 2)}, resizes=False))
    for place in (LAGGING, MOVED):
        await pair.read(f"the size and lag of {place}", lambda c, place=place: compare_with_leader(c, place))

    async def read_epoch(clients):
        return (await clients.admin.describe_candidates(INELIGIBLE)).leader_epoch

    await pair.read("the epoch without a leader", read_epoch)
    await pair.write("elect uncleanly", lambda c: c.admin.elect_unclean(INELIGIBLE))
    await pair.read("a replica leads that lacks records", describe_partitions)
    await pair.read("the epoch of that leader", read_epoch)
    await pair.read("the records are lost", lambda c: c.admin.each_latest_offset([INELIGIBLE, UNCLEAN]))

    await pair.write("place", lambda c: requests.create_topic(c.admin, "spread", 6, replicas=2))
    await pair.read("new partitions are on both racks", count_racks)
    await pair.write("free", lambda c: throttle_replicas(c, None))
    pair.double.catch_up(2)
    pair.double.finish_reassignments()
    await pair.read("the follower has caught up, and the move has ended", describe_partitions)
    await pair.read("the moved replica is complete", lambda c: compare_with_leader(c, MOVED))


async def return_with_too_few_threads(cluster, pair):
    defaults = {"log.retention.ms": "2592000000", MIN_ISR: "2", "num.replica.fetchers": "4"}

    async def read_values(clients, node):
        """A topic's inherited settings and the broker's own, as one broker reports them."""
        topic = await clients.admin.each_topic_config({"shrunk": ["retention.ms", MIN_ISR]}, node=node)
        return topic.all(), await clients.admin.describe_settings_in_effect(node, list(defaults))

    async def cordon(clients):
        return await clients.admin.alter_broker_configs({"cordoned.log.dirs": "*"}, broker=1)

    for changes in ({"num.replica.fetchers": "2"}, *({key: value} for key, value in defaults.items())):
        await pair.write(f"set {changes}", lambda c, changes=changes: c.admin.alter_broker_configs(changes))
        for node in (0, 2):
            await pair.read(f"broker {node} uses that", lambda c, node=node: read_values(c, node))
    await start_node(cluster, pair.double, 1, "a")
    pair.double.boot_broker_settings(1, {})
    await pair.read("a broker ignores the defaults", lambda c: read_values(c, 1))
    assert pair.last_answer[0]["shrunk"][MIN_ISR].value == "1"
    await pair.read("it knows the stored ones all the same", lambda c: c.admin.describe_broker_defaults(node=1))
    await pair.write("it can't be cordoned", cordon)
    assert pair.last_answer == "INVALID_REQUEST"
    await pair.write("repair", lambda c: c.admin.alter_broker_configs({"num.replica.fetchers": "2"}, broker=1))
    await pair.read("it uses the defaults", lambda c: read_values(c, 1))
    await pair.write("now it can be cordoned", cordon)
    assert pair.last_answer is None


async def avoid_the_cordoned_broker(pair):
    async def try_factors(clients):
        trials = [NewTopic("two", 1, 2), NewTopic("three", 1, 3)]
        answers = await clients.admin.create_topics(trials, validate_only=True)
        return {name: error and error.code for name, error in answers.items()}

    async def reorder(clients):
        error = (await clients.admin.reassign({UNCLEAN: (2, 1)}))[UNCLEAN]
        return error and (error.code, "cordoned" in error.message)

    await pair.read("new topics have to do without it", try_factors)
    assert pair.last_answer == {"two": None, "three": "INVALID_REPLICATION_FACTOR"}
    await pair.write("even the order of its partitions can't change", reorder)
    assert pair.last_answer == ("INVALID_REPLICATION_ASSIGNMENT", True)


@pytest.mark.timeout(600)
async def test_replicas_lag_move_and_are_elected_alike_while_nodes_stop_and_return(tmp_path, draw):
    config = {"broker.rack": "a", "replica.fetch.max.bytes": "1000", "auto.leader.rebalance.enable": "false"}
    with start_cluster(tmp_path, 3, config=config) as cluster:
        async with pair_with(cluster, "own", draw) as pair:
            pair.double.catches_up_slowly = pair.double.copies_slowly = True
            for broker in pair.double.brokers.values():
                broker.rack = "a"
            await pair.write("create", create_topics)
            await pair.read("all in sync", describe_partitions)
            await stop_a_follower(cluster, pair)
            await change_replicas_of_the_stopped_broker(pair)
            await lose_the_quorum(cluster, pair)
            await return_with_old_logs(cluster, pair)
            await return_with_too_few_threads(cluster, pair)
            await avoid_the_cordoned_broker(pair)
