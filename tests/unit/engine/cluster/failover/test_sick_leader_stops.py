"""The stop of a sick leader: the last look at Kafka before it, its record, and the start of a stopped broker."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, lose_connection
from sluice.api.failover import SickLeaderStop
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.engine.cluster.failover.sick_leader_stops import check_stop_again, start_needed_broker, track_stops
from sluice.engine.cluster.failover.sick_leaders import read_state_for_stop
from sluice.engine.cluster.node_restarts import restart_next_node
from sluice.engine.cluster.reconciler import _update_budget
from sluice.engine.cluster.step_values import NodeDecision, SickLeadersView
from sluice.manifests import labels
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode
from sluice.plan.cluster.upgrade.steps import RecordUpgrade
from sluice.plan.times import format_time
from tests.unit.engine.cluster.failover.sick_world import heal, make_sick_world
from tests.unit.engine.cluster.running_nodes import (
    BUDGET,
    MINUTE,
    ask_kafka,
    begin_deletion,
    change_member,
    count_replicas,
    get_budget,
    list_deleted,
    load,
    make_node,
    observe,
    pod_key,
    put_pod,
    refuse,
    scale,
    stateful_set_key,
)


@pytest.fixture
def world():
    return make_sick_world()


def lose_successor(world):
    world.kafka.find_partition("orders", 0).eligible.clear()


def silence_kafka(world):
    world.kafka.before_request = lose_connection


async def observe_sickness(world, *, stale=()):
    """The cluster after broker 0 has been sick for five minutes. It is the last node in the list."""
    objects, since = await load(world), world.now - 5 * MINUTE
    observed = change_member(observe(world, objects, members=[1, 2, 0], stale=stale), 0, {"sick_since": since})
    state = await read_state_for_stop(await world.admin(), make_node(0))
    return (
        objects,
        observed,
        await ask_kafka(world, state=state, sick_leaders=SickLeadersView(watched_since={0: since})),
    )


async def take_step(world, choose=lambda _: NodesUpToDate(), meanwhile=lambda _: None, *, stale=(), **changes):
    async def decide(observed, _):
        return NodeDecision(step=choose({node.id: node for node in observed.view.nodes}), view=observed.view)

    objects, observed, kafka = await observe_sickness(world, stale=stale)
    meanwhile(world)
    return await restart_next_node(world.context, objects, observed, replace(kafka, **changes), decide)


def roll_back(nodes):
    return RestartNode(nodes[0], "a rollback", ["a note"])


def store_stop(world, *, broker=0, **changes):
    cluster = world.resource(CLUSTER)
    stop = SickLeaderStop(
        broker=broker, at=format_time(world.now - 10 * MINUTE), pod_uid="old", generation=cluster.generation
    )
    stop = stop.model_copy(update=changes)
    world.merge(
        CLUSTER, {"status": {"sickLeaderStops": [one.manifest() for one in (*cluster.status.sick_leader_stops, stop)]}}
    )
    return stop


def read_stops(world):
    return world.resource(CLUSTER).status.sick_leader_stops


async def test_the_first_stop_is_recorded_and_then_deletes_the_pod(world):
    uid = world.get(pod_key(0))["metadata"]["uid"]
    decided = await take_step(world)
    assert (decided.is_unasked, decided.step.node.id, world.reasons) == (True, 0, ["SickLeader"])
    assert [write.key for write in world.writes] == [BUDGET, CLUSTER, pod_key(0)]
    assert read_stops(world) == [
        SickLeaderStop(broker=0, at=format_time(world.now), pod_uid=uid, generation=world.resource(CLUSTER).generation)
    ]


async def test_a_relapse_scales_only_that_broker_down(world):
    store_stop(world)
    await take_step(world)
    assert ([count_replicas(world, id_) for id_ in range(3)], list_deleted(world)) == ([0, 1, 1], [])
    assert [stop.kept_stopped for stop in read_stops(world)] == [None, True]


@pytest.mark.parametrize(
    "meanwhile",
    [heal, lose_successor, silence_kafka, lambda world: put_pod(world, 2, None), lambda world: refuse(world, CLUSTER)],
    ids=["healed", "no successor", "no answer", "an eviction", "no record"],
)
async def test_a_change_since_the_decision_prevents_the_automatic_stop(world, meanwhile):
    decided = await take_step(world, meanwhile=meanwhile)
    assert (decided.restarts, list_deleted(world), read_stops(world)) == (False, [], [])


async def test_a_cluster_that_only_wants_an_alert_is_not_touched():
    world = make_sick_world("Alert")
    assert not (await take_step(world)).restarts
    assert world.writes == []


async def test_no_sick_leader_is_stopped_beside_a_step_of_an_upgrade(world):
    upgrade = UpgradeStatus(phase=UpgradePhase.PROGRESSING, target="t", what="a change", started_at="")
    await take_step(world, lambda _: RecordUpgrade(upgrade, ""))
    await take_step(world, lambda nodes: RestartNode(nodes[1], "a change"))
    assert (list_deleted(world), read_stops(world)) == ([], [])


async def test_a_rollback_of_a_sick_leader_reports_the_records_at_stake(world):
    world.kafka.find_partition("orders", 0).unreplicated = 7
    stake, note = (await take_step(world, roll_back, stale=[0])).step.notes
    assert ("7 unreplicated" in stake, note, list_deleted(world)) == (True, "a note", [pod_key(0)])


@pytest.mark.parametrize(("meanwhile", "is_blocked"), [(heal, False), (lose_successor, True), (silence_kafka, True)])
async def test_a_change_since_the_decision_turns_a_rollback_into_a_wait(world, meanwhile, is_blocked):
    wait = (await take_step(world, roll_back, meanwhile, stale=[0])).step
    assert (wait.blocked, wait.brief, list_deleted(world)) == (is_blocked, not is_blocked, [])


async def test_a_restart_that_was_decided_without_kafka_does_not_ask_it_about_a_sick_leader(world):
    await take_step(world, roll_back, stale=[0], state=None)
    assert list_deleted(world) == [pod_key(0)]


@pytest.mark.parametrize("missing", ["snapshot", "state"])
async def test_the_last_check_fails_if_kafka_has_not_answered(world, missing):
    _, observed, kafka = await observe_sickness(world)
    nodes = observed.view.nodes
    assert (await check_stop_again(nodes[-1], nodes, replace(kafka, **{missing: None}))).blocked


@pytest.mark.parametrize(("meanwhile", "left_out"), [(lambda _: None, {0}), (lose_successor, set())])
async def test_the_budget_leaves_out_a_sick_leader_only_after_a_last_check_and_a_warning(world, meanwhile, left_out):
    objects, observed, kafka = await observe_sickness(world)
    async with _update_budget(
        world.context, objects, observed, kafka, NodeDecision(step=NodesUpToDate(), view=observed.view)
    ):
        meanwhile(world)
    assert ((await get_budget(world)).unprotected, world.reasons) == (left_out, ["SickLeader"] * len(left_out))


async def test_the_eviction_of_a_lagging_follower_needs_no_check_of_a_sick_leader(world):
    lose_successor(world)
    objects, observed, kafka = await observe_sickness(world)
    async with _update_budget(
        world.context, objects, observed, kafka, NodeDecision(step=NodesUpToDate(), view=observed.view)
    ):
        pass
    assert ((await get_budget(world)).unprotected, world.events) == ({1}, [])


async def track(world):
    objects = await load(world)
    await track_stops(world.context, objects)
    assert objects.cluster.status.sick_leader_stops == read_stops(world)


async def test_a_recorded_stop_is_dropped_if_its_pod_is_still_running(world):
    meta = {"namespace": CLUSTER.namespace, "name": "job", "labels": labels.cluster_labels(CLUSTER.name)}
    world.kubernetes.put({"kind": "Pod", "metadata": meta, "spec": {"containers": [{"name": "job", "image": "job"}]}})
    store_stop(world, pod_uid=world.get(pod_key(0))["metadata"]["uid"])
    await track(world)
    assert "sickLeaderStops" not in world.status(CLUSTER)


async def test_a_recorded_stop_remains_once_its_pod_is_being_deleted(world):
    stop = store_stop(world, pod_uid=world.get(pod_key(0))["metadata"]["uid"])
    begin_deletion(world, pod_key(0))
    await track(world)
    assert (read_stops(world), world.writes) == ([stop], [])


def keep_stopped(world, **changes):
    """Broker 1 is kept stopped, in a cluster that is otherwise well."""
    heal(world)
    store_stop(world, broker=1, kept_stopped=True, **changes)
    scale(world, 1, 0)
    put_pod(world, 1, None)
    world.kafka.stop_broker(1)


def is_started(world):
    """Whether broker 1 is started. The StatefulSet, the record and the Events have to agree."""
    signs = {count_replicas(world, 1) == 1, not read_stops(world)[0].kept_stopped, world.reasons == ["SickLeader"]}
    [sign] = signs
    return sign


@pytest.mark.parametrize(("changes", "starts"), [({}, False), ({"generation": 99}, True)])
async def test_a_change_of_the_spec_starts_a_broker_that_is_kept_stopped(world, changes, starts):
    keep_stopped(world, **changes)
    await track(world)
    assert is_started(world) is starts


async def test_a_broker_remains_recorded_as_stopped_if_its_start_is_refused(world):
    keep_stopped(world, generation=99)
    refuse(world, stateful_set_key(1))
    await track(world)
    assert not is_started(world)


async def start_if_needed(world, **changes):
    objects = await load(world)
    await start_needed_broker(
        world.context, objects, observe(world, objects).view.nodes, await ask_kafka(world, **changes)
    )


async def test_a_stopped_broker_starts_when_a_partition_needs_it(world):
    await start_if_needed(world)
    keep_stopped(world)
    await start_if_needed(world)
    await start_if_needed(world, state=None, may_answer=True)
    assert not is_started(world)
    world.kafka.fall_behind(2)
    await start_if_needed(world)
    assert is_started(world)


async def test_a_broker_that_has_only_just_been_stopped_is_not_started_again(world):
    store_stop(world, broker=1, kept_stopped=True)
    put_pod(world, 2, None)
    await start_if_needed(world)
    assert world.writes == []
