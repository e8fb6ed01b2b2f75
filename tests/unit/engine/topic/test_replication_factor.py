"""More replicas for a topic take no more of the brokers' network than the cluster allows, and leave nothing behind."""

import asyncio
from collections.abc import Mapping
from typing import Any
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World, edit_replies, hide_disk_sizes, pause
from harness.simulation.kafka.errors import CODES
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.cluster.dynamic_config import apply_dynamic_config
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.replicas.reassignment import ReplicaMover
from sluice.engine.cluster.step_values import DesiredNodes, KafkaView, NodeDecision, NodesView, ObservedCluster
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.topic.replication_factor import change_replica_counts
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.manifests.node import Node
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas import throttles
from sluice.plan.replicas.move_limits import LARGE_PER_BROKER, MOST_AT_ONCE

RATE = 1_000_000
LARGE = 60 * RATE
POOL = {"name": "n", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}


@pytest.fixture
def world() -> World:
    made = World(TopicReconciler)
    spec = {"nodePools": [POOL], "rebalance": {"bytesPerSecond": RATE}, "allowedNamespaces": ["ns"]}
    made.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    made.start_nodes()
    made.kafka.copies_slowly = True
    return made


def half_full(world: World, sizes: Mapping[str, int], partitions: int = 1) -> None:
    """Half of each disk, of 1000 kB, is used; ``sizes``: of topics' first partitions, in kB."""
    for name, size in sizes.items():
        for partition in world.kafka.topics[name].partitions[:partitions]:
            partition.move_start(partition.end, "retention")
            partition.drop_segments()
            world.kafka.produce(*partition.place, bytes(size * 1000))
    logs = [partition for topic in world.kafka.topics.values() for partition in topic.partitions]
    for broker in world.kafka.brokers.values():
        used = max(500_000, own := sum(log.size for log in logs if broker.id in log.replicas))
        broker.disk_bytes, broker.other_bytes = 2 * used, used - own


def find_moves(world: World) -> dict[TopicPartition, Any]:
    """The replicas that each running reassignment adds and removes."""
    logs = [partition for topic in world.kafka.topics.values() for partition in topic.partitions]
    return {TopicPartition(*log.place): log.moving for log in logs if log.moving}


def grows(world: World, name: str, partitions: int = 1, size: int = 0) -> Key:
    """A topic with one replica that is to have two."""
    for partition in world.kafka.create_topic(name, placements=[[0]] * partitions).partitions:
        partition.extra_bytes = size
    return world.put("Topic", name, {"partitions": partitions, "replicas": 2})


def throttled(world: World) -> dict[str, str]:
    """Everything in Kafka that slows replicas down."""
    lists = {
        f"{name} {key}": one.config[key]
        for name, one in world.kafka.topics.items()
        for key in throttles.LISTS
        if key in one.config
    }
    return lists | {key: value for key, value in world.kafka.default_config.items() if key in throttles.RATES}


def dies_after(world: World, effects: int) -> None:
    """Have the operator do only so many more things in Kafka."""
    left = iter(range(effects))

    def count(call: Any) -> None:
        if call.writes and next(left, None) is None:
            raise KilledError

    world.kafka.before_request = count


async def look_after_cluster(world: World) -> None:
    """What the cluster's reconciler does about replicas."""
    cluster: Any = world.context.index.resource(CLUSTER)
    kafka = await world.admin()
    nodes = [
        Node(cluster=CLUSTER.name, namespace=CLUSTER.namespace, pool=cluster.spec.node_pools[0], id=number)
        for number in range(3)
    ]
    identity = ClusterIdentity(
        cluster_id="c",
        pools={},
        directories={},
        initial_controllers="",
        format_version="4.4.0",
        version="4.4.0",
        bootstrapped=True,
    )
    seen = ObservedCluster(
        identity=identity,
        version="4.4.0",
        desired=DesiredNodes(nodes=nodes, stateful_sets={}, addresses=Addresses(advertised={}, bootstrap={}, hosts={})),
        view=NodesView(bodies={}, members=[]),
    )
    rates = (await apply_dynamic_config(world.context, cluster, kafka, 3)).rates
    answers = KafkaView(
        identity=identity, description=await kafka.describe_cluster(), snapshot=KafkaSnapshot(kafka), rates=rates
    )
    objects = ClusterObjects(world.context.kube, cluster)
    await ReplicaMover(world.context).advance(
        cluster, objects, seen, answers, NodeDecision(step=NodesUpToDate(), view=seen.view)
    )


async def test_new_replicas_are_copied_at_the_clusters_rate(world: World) -> None:
    key = grows(world, "orders")
    assert (await world.try_reconcile(key)) == Outcome(requeue_after=5.0)
    (move,) = find_moves(world).values()
    (added,), _ = move
    assert f"0:{added}" in world.kafka.topics["orders"].config[throttles.FOLLOWERS].split(",")
    assert "0:0" in world.kafka.topics["orders"].config[throttles.LEADERS].split(",")
    assert {world.kafka.default_config[rate] for rate in throttles.RATES} == {str(RATE)}
    assert CLUSTER in world.woken, "who removes the throttle looks at once"
    await look_after_cluster(world)
    assert len(throttled(world)) == 4, "it stays while replicas are copied"
    world.kafka.finish_reassignments()
    await look_after_cluster(world)
    assert not throttled(world)
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")


@pytest.mark.parametrize("first", ["topic", "cluster"])
async def test_a_partition_that_has_its_replicas_is_no_longer_throttled_while_the_others_are_copied(
    world: World, first: str
) -> None:
    key = grows(world, "orders", 2 * LARGE_PER_BROKER, LARGE)
    await world.reconcile(key)
    world.kafka.finish_reassignment(world.kafka.find_partition("orders", 1))
    await (world.reconcile(key) if first == "topic" else look_after_cluster(world))
    for setting in throttles.LISTS:
        listed = {int(entry.partition(":")[0]) for entry in world.kafka.topics["orders"].config[setting].split(",")}
        assert listed == {place.partition for place in find_moves(world)} >= {0, 2, 3, 4}


async def copy(world: World, key: Key) -> None:
    """Both reconcilers at work, until the replicas are there and nothing slows them down any more."""
    await world.reconcile(key)
    await look_after_cluster(world)
    world.kafka.finish_reassignments()
    await look_after_cluster(world)


@pytest.mark.parametrize("effects", range(6))
async def test_no_throttle_is_left_wherever_the_operator_was_killed(world: World, effects: int) -> None:
    key = grows(world, "orders", 2)
    dies_after(world, effects)
    with pytest.raises(KilledError):
        await copy(world, key)
    dies_after(world, 1000)
    world.restart()
    world.kafka.finish_reassignments()
    await look_after_cluster(world)
    assert not throttled(world), "whatever becomes of the Topic"
    await copy(world, key)
    assert not throttled(world)
    assert [len(part.replicas) for part in world.kafka.topics["orders"].partitions] == [2, 2]


async def test_a_broker_sends_a_few_large_partitions_of_all_topics_at_a_time(world: World) -> None:
    keys = [grows(world, "a", LARGE_PER_BROKER - 2, LARGE), grows(world, "b", 4, LARGE)]
    assert set((await world.reconcile(*keys)).values()) == {Outcome(requeue_after=5.0)}
    assert len(find_moves(world)) == LARGE_PER_BROKER
    world.asked.clear()
    await world.reconcile(*keys)
    assert world.condition(keys[1]) == ("False", "Reassigning")
    assert world.asked["AlterPartitionReassignments"] == 0
    world.kafka.finish_reassignments()
    await world.reconcile(*keys)
    assert {place.topic for place in find_moves(world)} == {"b"}
    world.kafka.finish_reassignments()
    await world.settle(*keys)
    assert {world.condition(key) for key in keys} == {("True", "Ready")}


@pytest.mark.parametrize("running", [MOST_AT_ONCE - 1, MOST_AT_ONCE])
async def test_the_disks_are_not_measured_for_a_topic_while_no_further_move_may_begin(
    world: World, running: int
) -> None:
    for partition in world.kafka.create_topic("others", placements=[[1]] * running).partitions:
        world.kafka.reassign(*partition.place, [1, 2])
    key = grows(world, "orders")
    await world.reconcile(key)
    assert world.condition(key) == ("False", "Reassigning")
    assert bool(world.asked["DescribeLogDirs"]) is (running < MOST_AT_ONCE)


async def test_a_topic_without_room_for_more_replicas_says_who_lacks_how_much_and_holds_up_no_other(
    world: World,
) -> None:
    large, small = grows(world, "large"), grows(world, "small")
    half_full(world, {"large": 400, "small": 100})
    result = (await world.reconcile(large, small))[large]
    assert isinstance(result, KafkaRefusedError)
    assert result.reason is Reason.REASSIGNMENT_BLOCKED
    assert "broker 1 needs" in result.message
    assert {place.topic for place in find_moves(world)} == {"small"}
    half_full(world, {"large": 300})
    await world.reconcile(large)
    assert {place.topic for place in find_moves(world)} == {"large", "small"}


async def test_partitions_without_room_hold_up_none_behind_them(world: World) -> None:
    world.kafka.create_topic("a", placements=[[0]] * 25)
    half_full(world, {"a": 400}, 20)
    keys = [world.put("Topic", "a", {"partitions": 25, "replicas": 2}), grows(world, "b", 2)]
    first = (await world.reconcile(*keys))[keys[0]]
    assert {str(place) for place in find_moves(world)} == {*(f"a-{n}" for n in range(20, 25)), "b-0", "b-1"}
    assert isinstance(first, WaitingError), "it is looked at again soon, as the others may need another turn"
    assert first.reason is Reason.REASSIGNMENT_BLOCKED
    world.kafka.finish_reassignments()
    results = await world.reconcile(*keys)
    assert isinstance(results[keys[0]], KafkaRefusedError), "nothing else can be done for it"
    assert results[keys[1]] == Outcome()


async def test_moves_that_wait_for_room_count_as_still_to_be_done(world: World) -> None:
    """So that the alert for moves that don't get on tells of them."""
    world.kafka.start_broker(3)  # it has left the spec
    world.kafka.create_topic("large", placements=[[3]])
    half_full(world, {"large": 400})
    world.kafka.default_config |= throttles.throttle_rates(RATE)
    await look_after_cluster(world)
    assert not find_moves(world)
    labels = {"namespace": CLUSTER.namespace, "cluster": CLUSTER.name}
    assert world.read_metric("sluice_replicas_to_move", **labels) == 1


async def test_replicas_wait_for_brokers_that_do_not_say_how_much_room_they_have(world: World) -> None:
    hide_disk_sizes(world.kafka)
    key = grows(world, "orders")
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    assert not find_moves(world)
    world.cluster(["ns"])
    await world.reconcile(key)
    assert find_moves(world), "an external cluster is its owner's"


async def test_throttles_wait_for_whoever_removes_those_of_no_use(world: World) -> None:
    key = grows(world, "orders")
    async with world.context.clusters.throttle_lock(CLUSTER):
        begins = asyncio.create_task(world.reconcile(key))
        await pause()
        assert not throttled(world)
    await begins
    assert throttled(world)
    assert find_moves(world)


async def test_fewer_replicas_external_clusters_and_other_tools_throttles_get_none(world: World) -> None:
    world.kafka.create_topic("shrinks", replicas=2)
    confirmation = world.kafka.topics["shrinks"].id
    shrinks = world.put("Topic", "shrinks", {"replicas": 1, "allowRemovalOf": confirmation})
    theirs = grows(world, "theirs")
    world.kafka.topics["theirs"].config[throttles.FOLLOWERS] = "0:1"
    await world.reconcile(shrinks, theirs)
    assert (len(world.kafka.find_partition("shrinks", 0).replicas), len(find_moves(world))) == (1, 1)
    assert throttled(world) == {f"theirs {throttles.FOLLOWERS}": "0:1"}
    world.kafka.finish_reassignments()
    world.cluster(["ns"])
    await world.reconcile(grows(world, "elsewhere", MOST_AT_ONCE + 1))
    assert len(find_moves(world)) == MOST_AT_ONCE + 1
    assert throttled(world) == {f"theirs {throttles.FOLLOWERS}": "0:1"}


async def change(world: World, **moves: list[tuple[int, ...]]) -> dict[str, Exception]:
    """Give the partitions of these topics the listed replicas."""
    placements = {
        TopicPartition(name, number): to for name, wanted in moves.items() for number, to in enumerate(wanted)
    }
    return await change_replica_counts(world.context, world.resource(CLUSTER), await world.admin(), placements)


def cordon(world: World, broker: int) -> None:
    nodes = world.status(CLUSTER)["nodes"]
    nodes[broker]["drain"] = {"state": "Moving", "cordoned": True}
    world.merge(CLUSTER, {"status": {"nodes": nodes}})


async def test_a_move_that_has_begun_since_the_plan_is_left_alone_and_wakes_nobody(world: World) -> None:
    grows(world, "orders")
    world.kafka.reassign("orders", 0, [2])
    world.woken.clear()
    assert await change(world, orders=[(0, 1)]) == {}
    assert (find_moves(world), world.woken, world.asked["AlterPartitionReassignments"]) == (
        {("orders", 0): ([2], [0])},
        [],
        0,
    )


@pytest.mark.parametrize("is_external", [False, True])
async def test_only_a_cluster_that_sluice_runs_is_woken_and_has_a_limit_on_its_moves(
    world: World, is_external: bool
) -> None:
    if is_external:
        world.cluster(["ns"])
    grows(world, "orders", MOST_AT_ONCE + 1)
    world.woken.clear()
    assert await change(world, orders=[(0, 1)] * (MOST_AT_ONCE + 1)) == {}
    assert (len(find_moves(world)) > MOST_AT_ONCE, world.woken) == (is_external, [] if is_external else [CLUSTER])


async def test_replicas_are_dropped_without_a_look_at_the_disks_but_not_beside_a_drained_broker(world: World) -> None:
    for name in ("orders", "drained"):
        world.kafka.create_topic(name, placements=[[0, 1, 2]])
    cordon(world, 2)
    errors = await change(world, orders=[(0, 1)], drained=[(0, 2)])
    assert {name: type(error) for name, error in errors.items()} == {"drained": WaitingError}
    assert [one.replicas for one in world.kafka.list_partitions()] == [[0, 1], [0, 1, 2]]
    assert not world.asked["DescribeLogDirs"]


async def test_a_topic_whose_throttle_is_rejected_gets_no_replicas_and_delays_no_other(world: World) -> None:
    def reject(reply: Any, _: int) -> None:
        for response in reply.responses:
            if response.resource_name == "rejected":
                response.error_code = CODES["POLICY_VIOLATION"]

    for name in ("orders", "rejected"):
        grows(world, name)
    edit_replies(world.kafka, "IncrementalAlterConfigs", reject)
    assert list(await change(world, orders=[(0, 1)], rejected=[(0, 1)])) == ["rejected"]
    assert list(find_moves(world)) == [("orders", 0)]


async def test_kafkas_rejection_of_a_move_is_the_error_of_its_topic(world: World) -> None:
    key = grows(world, "orders", 2)
    error = KafkaRefusedError(Reason.KAFKA_REFUSED, "a policy forbids it")
    with patch.object(
        await world.admin(),
        "reassign",
        return_value={TopicPartition("orders", 0): None, TopicPartition("orders", 1): error},
    ):
        assert await world.try_reconcile(key) is error


async def test_a_topic_that_needs_no_move_is_ready_although_moves_may_not_be_listed(world: World) -> None:
    world.kafka.create_topic("lagging", placements=[[0, 1]])
    world.kafka.fall_behind(1)
    key = world.put("Topic", "lagging", {"partitions": 1, "replicas": 2})
    error = KafkaRefusedError(Reason.KAFKA_REFUSED, "not authorized")
    with patch.object(await world.admin(), "list_reassignments", side_effect=error):
        await world.settle(key)


async def test_an_external_cluster_that_hides_its_disks_gets_the_replicas(world: World) -> None:
    world.cluster(["ns"])
    grows(world, "orders")
    with patch.object(
        await world.admin(), "describe_log_dirs", side_effect=KafkaRefusedError(Reason.KAFKA_REFUSED, "not authorized")
    ):
        assert await change(world, orders=[(0, 1)]) == {}
    assert list(find_moves(world)) == [("orders", 0)]


async def test_a_new_replica_goes_to_another_broker_if_the_planned_one_has_no_room(world: World) -> None:
    grows(world, "orders")
    half_full(world, {"orders": 100})
    world.kafka.brokers[1].other_bytes = 990_000
    await change(world, orders=[(0, 1)])
    assert find_moves(world) == {("orders", 0): ([2], [])}
