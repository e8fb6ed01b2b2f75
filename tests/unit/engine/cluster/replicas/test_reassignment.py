"""One step of moving replicas: which brokers take part, what is sent to Kafka, and what a failure leaves behind."""

from dataclasses import replace
from unittest.mock import AsyncMock, patch

import pytest

from harness.simulated_engine.world import CLUSTER, edit_replies
from sluice.api.node_requests import DrainState, NodeDrain
from sluice.api.objects import Key
from sluice.api.placement import REBALANCE_ANNOTATION, Transfer
from sluice.engine.cluster.replicas.reassignment import ReplicaMover, wanted_transfers
from sluice.engine.cluster.step_values import NodeDecision
from sluice.kafka.errors import KafkaUnreachableError
from sluice.manifests import lost_broker_replica_records, names
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas import cordons, throttles
from sluice.plan.replicas.cordons import ObservedCordons
from sluice.plan.replicas.drains import DrainRequests
from tests.unit.engine.cluster.running_nodes import (
    ask_kafka,
    count_replicas,
    load,
    make_node,
    make_nodes_world,
    observe,
    put_pod,
    refuse,
)

ORDERS = TopicPartition("orders", 0)
RECORD = Key("ConfigMap", CLUSTER.namespace, names.placements(CLUSTER.name, 3))
DRAIN_OF_3 = DrainRequests(frozenset({3}), {3: NodeDrain(state=DrainState.WAITING)})


@pytest.fixture
def world():
    made = make_nodes_world(4, rebalance={"bytesPerSecond": 1_000_000})
    made.kafka.copies_slowly = True
    made.kafka.create_topic("orders", placements=[[0, 3]])
    return made


async def prepare(world, *, leaving=(), transfers=None, drains=None, **kafka):
    objects = await load(world)
    observed = observe(world, objects, members=[id_ for id_ in world.kafka.brokers if id_ not in leaving])
    leftover = [LeftoverNode(id_, make_node(id_).name, "n") for id_ in leaving]
    observed = replace(
        observed,
        desired=replace(observed.desired, leaving=frozenset(leaving), leftover=leftover),
        transfers=dict.fromkeys(leaving, Transfer.DRAINING) | (transfers or {}),
        drains=drains or DrainRequests(),
    )
    usual = {"rates": await read_rates(world), "cordons": ObservedCordons(asked=frozenset(world.kafka.brokers))}
    return objects, observed, await ask_kafka(world, **usual | kafka)


async def move(world, *, restarts=False, meanwhile=lambda: None, **options):
    objects, observed, kafka = await prepare(world, **options)
    decided = NodeDecision(step=NodesUpToDate(), view=observed.view, is_requested=restarts)
    meanwhile()
    return await ReplicaMover(world.context, AsyncMock()).advance(objects.cluster, objects, observed, kafka, decided)


async def observe_replicas(world, **options):
    objects, observed, kafka = await prepare(world, **options)
    return await ReplicaMover(world.context).observe_replicas(objects, observed, kafka, kafka.snapshot)


async def read_rates(world):
    defaults = await (await world.admin()).describe_broker_defaults()
    return {key: entry.value for key, entry in defaults.items() if key in throttles.RATES}


def find_move(world, topic="orders"):
    """The replicas that are being added and removed."""
    return world.kafka.find_partition(topic, 0).moving


def is_throttled(world):
    return any(world.kafka.topics["orders"].config.get(key) for key in throttles.LISTS)


def list_cordoned(world):
    return [id_ for id_, broker in world.kafka.brokers.items() if cordons.CORDON in broker.config]


def put_record(world, broker):
    owner = world.resource(CLUSTER).owner_reference()
    placements = {"orders": {0: (0, broker)}}
    world.kubernetes.put(
        lost_broker_replica_records.placements_record(CLUSTER.name, CLUSTER.namespace, broker, placements, owner)
    )


async def test_transfers_follow_the_records_the_drains_the_spec_and_the_request_for_a_rebalance(world):
    async def list_transfers():
        objects = await load(world)
        return wanted_transfers(objects.cluster, objects, [0, 1, 3, 4], [2], DRAIN_OF_3)

    put_record(world, 1)
    others = {1: Transfer.REPLACED, 2: Transfer.DRAINING, 3: Transfer.DRAINING}
    assert await list_transfers() == others | {4: Transfer.FILLING}
    world.merge(CLUSTER, {"spec": {"rebalance": {"newBrokers": "Leave"}}})
    assert await list_transfers() == others
    world.merge(CLUSTER, {"metadata": {"annotations": {REBALANCE_ANNOTATION: "now"}}})
    assert await list_transfers() == others | dict.fromkeys([0, 4], Transfer.BALANCING)


async def test_a_leaving_broker_is_cordoned_and_emptied_at_the_clusters_rate_and_then_stopped(world):
    assert (await move(world, leaving=[3])).moving
    assert (find_move(world)[1], is_throttled(world), list_cordoned(world)) == ([3], True, [3])
    assert await read_rates(world) == throttles.throttle_rates(1_000_000)
    world.kafka.finish_reassignments()
    progress = await move(world, leaving=[3])
    assert (progress.moving, count_replicas(world, 3)) == (True, 0)
    assert (is_throttled(world), await read_rates(world)) == (False, {})


async def test_a_drained_broker_is_emptied_and_remains_cordoned_without_further_planning(world):
    progress = await move(world, drains=DRAIN_OF_3)
    assert (progress.transfers, find_move(world)[1], list_cordoned(world)) == ({3: Transfer.DRAINING}, [3], [3])
    world.kafka.finish_reassignments()
    progress = await move(world, drains=DRAIN_OF_3, rates={}, meanwhile=world.asked.clear)
    assert (progress.transfers, progress.drains[3].cordoned) == ({3: Transfer.DRAINING}, True)
    assert not world.asked["DescribeLogDirs"]


@pytest.mark.parametrize("kafka", [{"snapshot": None}, {"unreachable": "no answer"}])
async def test_transfers_and_drains_remain_as_they_are_while_kafka_is_silent(world, kafka):
    progress = await move(world, transfers={2: Transfer.FILLING}, drains=DRAIN_OF_3, **kafka)
    assert (progress.transfers, progress.drains, find_move(world)) == ({2: Transfer.FILLING}, DRAIN_OF_3.statuses, None)


async def test_a_failed_request_is_reported_and_tried_again_soon(world):
    with patch.object(await world.admin(), "reassign", side_effect=KafkaUnreachableError("no answer")):
        progress = await move(world, leaving=[3])
    assert (progress.waits, progress.moving, progress.transfers) == (["no answer"], True, {3: Transfer.DRAINING})


async def test_no_move_begins_while_a_node_restarts(world):
    progress = await move(world, leaving=[3], restarts=True)
    assert (find_move(world), progress.moving, await read_rates(world)) == (None, False, {})
    assert not world.asked["AlterPartitionReassignments"]


async def test_a_refused_removal_cordons_and_stops_no_broker(world):
    world.kafka.create_topic("wide", placements=[[0, 1, 2]])
    world.kafka.reassign("orders", 0, [0])
    progress = await move(world, leaving=[2, 3])
    assert (len(progress.problems), list_cordoned(world), count_replicas(world, 3)) == (1, [], 1)


@pytest.mark.parametrize("is_refused", [False, True])
async def test_the_replicas_of_a_lost_broker_move_only_after_they_are_recorded(world, is_refused):
    world.kafka.stop_broker(3)
    if is_refused:
        refuse(world, RECORD)
    await move(world, gone=frozenset({3}))
    assert (world.exists(RECORD), find_move(world) is not None) == (not is_refused, not is_refused)


async def test_a_move_to_a_broker_that_leaves_is_cancelled(world):
    await move(world, leaving=[3])
    [taker] = find_move(world)[0]
    await move(world, leaving=[taker])
    assert (find_move(world), world.kafka.find_partition(*ORDERS).replicas) == (None, [0, 3])


async def test_a_move_that_somebody_has_just_begun_is_not_replaced(world):
    def move_by_hand(_):
        world.kafka.reassign("orders", 0, [1, 2])

    world.kafka.after_write = move_by_hand
    await move(world, leaving=[3])
    assert not world.asked["AlterPartitionReassignments"]


async def test_a_move_never_restores_a_replication_factor_that_has_just_changed_and_leaves_no_throttle(world):
    world.kafka.after_write = lambda _: world.kafka.reassign("orders", 0, [0])
    await move(world, leaving=[3])
    assert (world.kafka.find_partition(*ORDERS).replicas, is_throttled(world)) == ([0], False)


async def test_replicas_go_only_to_brokers_that_serve_with_the_right_settings_and_a_known_disk():
    world = make_nodes_world(8)
    world.kafka.stop_broker(1)
    edit_replies(
        world.kafka,
        "DescribeLogDirs",
        lambda reply, id_: id_ == 2 and vars(reply.results[0]).update(total_bytes=-1, usable_bytes=-1),
    )
    foreign = ObservedCordons(asked=frozenset(range(8)), cordoned=frozenset({5}))
    placed = await observe_replicas(
        world, leaving=[7], drains=DRAIN_OF_3, misconfigured=frozenset({4}), cordons=foreign
    )
    assert (placed.brokers.staying, placed.brokers.serving, placed.silent) == ({0, 1, 2, 4, 5, 6}, {0, 6}, [2])
    assert (placed.brokers.draining, placed.leaving) == ({3, 7}, {7: "demo-n-7"})


async def test_a_leaving_broker_that_is_gone_is_lost_and_no_longer_draining(world):
    put_pod(world, 3, "starting")
    placed = await observe_replicas(world, leaving=[3], gone=frozenset({2, 3}))
    assert (placed.brokers.gone, placed.lost, placed.brokers.draining) == ({2}, {3}, set())


async def test_a_broker_gets_its_replicas_back_once_it_serves_and_its_disk_is_cleared(world):
    for broker in (1, 2, 3):
        put_record(world, broker)
    world.kafka.stop_broker(1)
    placed = await observe_replicas(world, clearing=frozenset({2}))
    assert (placed.brokers.returned, set(placed.records)) == ({3: {ORDERS: (0, 3)}}, {1, 2, 3})


@pytest.mark.parametrize("transfer", [Transfer.FILLING, Transfer.BALANCING])
async def test_brokers_that_are_filled_or_balanced_get_a_share(world, transfer):
    world.kafka.brokers[1].rack = "a"
    brokers = (await observe_replicas(world, transfers={1: transfer, 2: Transfer.REPLACED})).brokers
    assert (brokers.new, brokers.is_rebalance, brokers.racks) == ({1}, transfer is Transfer.BALANCING, {1: "a"})


async def test_a_move_that_has_ended_since_the_snapshot_is_told_from_one_that_runs(world):
    world.kafka.create_topic("slow", placements=[[0, 3]])
    for topic in ("orders", "slow"):
        world.kafka.reassign(topic, 0, [0, 1])
    objects, observed, kafka = await prepare(world)
    await kafka.snapshot.topics()
    world.kafka.finish_reassignment(world.kafka.find_partition(*ORDERS))
    placed = await ReplicaMover(world.context).observe_replicas(objects, observed, kafka, kafka.snapshot)
    assert (list(placed.ended), list(placed.moving)) == ([ORDERS], [("slow", 0)])


async def test_a_move_that_is_running_needs_no_further_write(world):
    await move(world, leaving=[3])
    writes = []
    world.kafka.after_write = writes.append
    await move(world, leaving=[3], cordons=ObservedCordons(asked=frozenset(range(3))), meanwhile=world.asked.clear)
    assert (writes, world.asked["AlterPartitionReassignments"]) == ([], 0)


async def test_the_record_of_a_broker_is_deleted_when_it_leaves_the_spec(world):
    put_record(world, 3)
    await move(world, leaving=[3])
    assert not world.exists(RECORD)


async def test_traffic_is_sampled_while_replicas_move(world):
    await move(world, leaving=[3])
    assert len(world.context.traffic.samples_of(world.resource(CLUSTER)).history.slots) == 1
