"""The removal of a node that has left the spec: its steps, their order, and what becomes of its volume."""

import pytest

from harness.simulated_engine.world import CLUSTER, spy_on
from sluice.engine.cluster.replicas.reassignment import BrokerRemover
from sluice.manifests import labels
from sluice.plan.cluster.nodes.controllers import LeavingControllers
from sluice.plan.replicas.move_selection import PlacementBrokers
from sluice.plan.replicas.reassignment_steps import ObservedReplicas
from sluice.plan.times import format_time
from tests.unit.engine.cluster.running_nodes import (
    add_node,
    claim_key,
    count_replicas,
    list_deleted,
    load,
    make_node,
    make_nodes_world,
    put_pod,
    scale,
    stateful_set_key,
)
from tests.unit.engine.cluster.stray_world import put_hold
from tests.unit.plan.cluster.node_states import quorum


@pytest.fixture
def world():
    made = make_nodes_world(5, deletionPolicy="Delete")
    made.kafka.create_topic("orders", placements=[[0, 1]])
    return made


async def remove(world, *leaving, strays=(), may_stop=True, calm=True, controllers=None, settled=True, meanwhile=None):
    """Take one step. ``controllers``: whether each leaving controller is stopped. The voters are 0 to 2."""
    objects, admin = await load(world), await world.admin()
    replicas = ObservedReplicas(
        topics=list((await admin.describe_topics()).values()),
        moving=await admin.list_reassignments(),
        lists={},
        rates={},
        brokers=PlacementBrokers(staying=frozenset(range(3)), serving=frozenset(range(3))),
        leaving={id_: make_node(id_).name for id_ in leaving},
        calm=calm,
    )
    wanted = {id_: make_node(id_).name for id_ in range(3)}
    departure = LeavingControllers(
        stop_requested=controllers or {}, wanted=wanted, quorum=quorum(), settled=settled, forgets=True
    )
    known = (await admin.describe_cluster()).brokers
    if meanwhile:
        meanwhile()
    remover = BrokerRemover(world.context, objects, admin, strays)
    return await remover.advance(objects.cluster, known, replicas, departure, may_stop=may_stop)


def list_stopped(world):
    return [id_ for id_ in range(5) if count_replicas(world, id_) == 0]


def shut_down(world, id_):
    scale(world, id_, 0)
    put_pod(world, id_, None)
    world.kafka.stop_broker(id_)


async def remove_completely(world, **options):
    await remove(world, 4, **options)
    shut_down(world, 4)
    for _ in range(2):
        await remove(world, 4)
    assert not world.exists(stateful_set_key(4))


def read_annotations(world, key):
    return world.get(key)["metadata"].get("annotations") or {}


async def test_a_broker_is_stopped_and_unregistered_before_its_volume_and_its_stateful_set_are_deleted(world):
    assert (await remove(world, 3, 4), list_stopped(world)) == ([], [4])
    put_pod(world, 4, None)
    await remove(world, 3, 4)
    assert (4 in world.kafka.brokers, list_stopped(world)) == (True, [4]), "it still serves"
    put_pod(world, 4, "starting")
    world.kafka.stop_broker(4)
    await remove(world, 3, 4)
    assert 4 in world.kafka.brokers, "it still has a pod"
    put_pod(world, 4, None)
    await remove(world, 3, 4)
    assert (4 in world.kafka.brokers, list_deleted(world)) == (False, [])
    await remove(world, 3, 4)
    assert (list_deleted(world), world.reasons) == ([claim_key(4), stateful_set_key(4)], ["BrokerRemoved"])
    assert not world.asked["UnregisterController"]
    assert await remove(world, 4) is None


async def test_a_broker_with_replicas_keeps_running_and_delays_no_other(world):
    world.kafka.create_topic("late", placements=[[0, 4]])
    assert await remove(world, 4) is None
    await remove(world, 3, 4)
    assert list_stopped(world) == [3]


async def test_a_broker_that_has_just_begun_to_get_a_replica_keeps_running(world):
    def move_after_the_description(call):
        if call.api == "ListPartitionReassignments":
            world.kafka.reassign("orders", 0, [0, 4])

    world.kafka.copies_slowly, world.kafka.before_request = True, move_after_the_description
    await remove(world, 3, 4)
    assert list_stopped(world) == [3]


@pytest.mark.parametrize("obstacle", [{"may_stop": False}, {"calm": False}])
async def test_no_broker_stops_during_a_refusal_or_a_restart_but_a_stopped_one_is_unregistered(world, obstacle):
    shut_down(world, 3)
    await remove(world, 3, 4, **obstacle)
    assert (list_stopped(world), 3 in world.kafka.brokers) == ([3], False)


async def test_a_pod_that_has_just_gone_down_delays_only_the_stop(world):
    await remove(world, 4, meanwhile=lambda: put_pod(world, 1, None))
    assert list_stopped(world) == []
    shut_down(world, 4)
    await remove(world, 4, meanwhile=lambda: put_pod(world, 2, None))
    assert 4 not in world.kafka.brokers


async def test_a_stopped_broker_starts_again_only_for_a_partition_without_a_leader_and_is_then_unchecked(world):
    await remove(world, 4)
    world.kafka.create_topic("shared", placements=[[0, 4]])
    world.kafka.create_topic("single", placements=[[4]])
    await remove(world, 4)
    assert list_stopped(world) == [4]
    shut_down(world, 4)
    await remove(world, 4, controllers={3: False, 4: True})
    assert list_stopped(world) == []
    assert labels.DISK_CHECKED_ANNOTATION not in read_annotations(world, stateful_set_key(4))


async def test_a_controller_waits_for_the_other_nodes_and_for_the_replicas_of_leaving_brokers(world):
    [wait] = await remove(world, 4, controllers={4: False}, settled=False)
    assert wait.startswith("demo-n-4")
    world.kafka.create_topic("late", placements=[[0, 3]])
    assert await remove(world, 3, 4, controllers={4: False})
    assert list_stopped(world) == []
    await remove(world, 4, controllers={4: False})
    assert list_stopped(world) == [4]


async def test_a_stopped_controller_waits_silently_for_the_others(world):
    shut_down(world, 4)
    assert await remove(world, 4, controllers={3: False, 4: True}) == []
    assert 4 in world.kafka.brokers


async def test_a_dedicated_controller_is_unregistered_and_its_volume_needs_no_check(world):
    add_node(world, 5, ["controller"])
    scale(world, 5, 0)
    put_pod(world, 5, None)
    unregister = spy_on(await world.admin(), "unregister_controller")
    await remove(world, 5, controllers={5: True})
    unregister.assert_awaited_once_with(5)
    assert list_deleted(world) == [claim_key(5), stateful_set_key(5)]


def report_strays(world, broker, **entry):
    world.merge(CLUSTER, {"status": {"strayFolders": [{"broker": broker, "message": "kept", **entry}]}})


def retain(world):
    world.merge(CLUSTER, {"spec": {"deletionPolicy": "Retain"}})


@pytest.mark.parametrize(
    ("change", "strays", "cause"),
    [
        (retain, (), "Retain"),
        (put_hold, (), "RetentionHold"),
        (lambda world: report_strays(world, 4, folders=1), (), "it has stray"),
        (lambda world: report_strays(world, 4), (), "check"),
        (lambda _: None, [4], "check"),
    ],
    ids=["the policy", "a hold", "stray folders", "a failed check", "no check"],
)
async def test_a_volume_that_may_be_needed_is_only_marked_as_retired(world, change, strays, cause):
    change(world)
    await remove_completely(world, strays=strays)
    assert read_annotations(world, claim_key(4))[labels.RETIRED_ANNOTATION] == format_time(world.now)
    assert list_deleted(world) == [stateful_set_key(4)]
    assert cause in world.find_events("BrokerRemoved")[0]


async def test_a_volume_keeps_the_time_of_its_retirement(world):
    retain(world)
    world.kubernetes.merge(*claim_key(4), {"metadata": {"annotations": {labels.RETIRED_ANNOTATION: "earlier"}}})
    await remove_completely(world)
    assert read_annotations(world, claim_key(4))[labels.RETIRED_ANNOTATION] == "earlier"


async def test_stray_folders_of_another_broker_do_not_keep_a_volume(world):
    report_strays(world, 3, folders=1)
    await remove_completely(world, strays=[3])
    assert claim_key(4) in list_deleted(world)


async def test_a_claim_that_was_never_bound_needs_no_check(world):
    world.kubernetes.merge(*claim_key(4), {"spec": {"volumeName": None}})
    await remove_completely(world, strays=[4])
    assert claim_key(4) in list_deleted(world)


async def test_a_broker_without_a_claim_is_removed(world):
    world.kubernetes.delete(*claim_key(4), force=True)
    await remove_completely(world)
