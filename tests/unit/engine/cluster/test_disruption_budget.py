"""The PodDisruptionBudget: it closes at once, opens only after a second look, and serves as a lock."""

import pytest

from harness.simulated_engine.world import CLUSTER, lose_connection
from sluice.engine.cluster.disruption_budget import (
    allow_evictions,
    needs_restart_gate,
    protect_existing_nodes,
    restrict_evictions,
    tighten_disruption_budget,
)
from sluice.engine.cluster.eviction_lock import block_evictions
from sluice.engine.cluster.reconciler import _update_budget
from sluice.engine.cluster.step_values import NodeDecision
from sluice.manifests import labels
from sluice.plan.cluster.restarts.evictions import NO_EVICTIONS, EvictionBudget
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode
from sluice.plan.times import format_time
from tests.unit.engine.cluster.running_nodes import (
    BUDGET,
    MINUTE,
    SECOND,
    ask_kafka,
    begin_deletion,
    claim_key,
    get_budget,
    load,
    make_nodes_world,
    observe,
    pod_key,
    put_pod,
    scale,
    set_budget,
    stateful_set_key,
)

OPEN = EvictionBudget(is_open=True)


def only(*ids):
    return EvictionBudget(unprotected=frozenset(ids))


@pytest.fixture
def world():
    made = make_nodes_world(4)
    made.kafka.create_topic("orders", config={"min.insync.replicas": "2"}, placements=[[0, 1, 2]])
    return made


async def restrict(world, **options):
    objects = await load(world)
    nodes, kafka = observe(world, objects).view.nodes, await ask_kafka(world)
    return await restrict_evictions(objects, nodes, kafka.state, world.now, **options)


@pytest.mark.parametrize("budget", [NO_EVICTIONS, OPEN, only(1, 3), EvictionBudget(True, frozenset({3}))])
async def test_a_budget_is_read_as_it_was_written_and_a_missing_one_is_closed(world, budget):
    assert await get_budget(world) == NO_EVICTIONS
    await set_budget(world, budget)
    assert await get_budget(world) == budget


async def test_blocking_closes_the_budget_and_finds_granted_evictions_and_nodes_that_went_down(world):
    await set_budget(world, OPEN)
    meta = {"namespace": CLUSTER.namespace, "name": "job", "labels": labels.cluster_labels(CLUSTER.name)}
    world.kubernetes.put({"kind": "Pod", "metadata": meta, "spec": {"containers": [{"name": "job", "image": "job"}]}})
    objects = await load(world)
    world.kubernetes.delete("Pod", CLUSTER.namespace, "job")
    assert (await block_evictions(objects), await get_budget(world)) == ([], NO_EVICTIONS)
    put_pod(world, 1, None)
    world.kubernetes.merge(*BUDGET, {"status": {"disruptedPods": {pod_key(2).name: format_time(world.now)}}})
    assert await block_evictions(objects) == [pod_key(1).name, pod_key(2).name]


@pytest.mark.parametrize(("state", "budget"), [("ready", OPEN), ("starting", NO_EVICTIONS)])
async def test_the_pods_alone_close_the_budget(world, state, budget):
    await set_budget(world, OPEN)
    put_pod(world, 1, state)
    objects = await load(world)
    await tighten_disruption_budget(objects, observe(world, objects).view.nodes)
    assert await get_budget(world) == budget


async def test_a_looser_budget_is_returned_and_only_another_one_is_written(world):
    await set_budget(world, only(2))
    assert (await restrict(world), await get_budget(world)) == (OPEN, NO_EVICTIONS)
    await set_budget(world, OPEN)
    assert (await restrict(world), await get_budget(world)) == (None, OPEN)
    assert (await restrict(world, busy=True), await get_budget(world)) == (None, NO_EVICTIONS)


@pytest.mark.parametrize(
    ("is_pinned", "is_busy", "looser"), [(True, False, only(2)), (True, True, None), (False, False, OPEN)]
)
async def test_machines_are_read_only_if_a_pinned_node_makes_drains_take_turns(world, is_pinned, is_busy, looser):
    world.kubernetes.put({"kind": "Node", "metadata": {"name": "machine-2"}, "spec": {"unschedulable": True}})
    if is_pinned:
        begin_deletion(world, claim_key(0))
    kinds = set()
    world.kubernetes.after_request = lambda request: kinds.add(request.key.kind)
    assert await restrict(world, busy=is_busy) == looser
    assert ("Node" in kinds) is (is_pinned and not is_busy)


@pytest.mark.parametrize(("goes_down", "budget"), [(False, OPEN), (True, NO_EVICTIONS)])
async def test_a_budget_opens_only_if_no_pod_has_gone_down_in_the_meantime(world, goes_down, budget):
    objects = await load(world)
    if goes_down:
        put_pod(world, 1, None)
    await allow_evictions(objects, OPEN)
    assert await get_budget(world) == budget


@pytest.mark.parametrize(
    ("budget", "lags", "is_needed"),
    [
        (OPEN, False, False),
        (OPEN, True, True),
        (NO_EVICTIONS, False, True),
        (EvictionBudget(True, frozenset({3})), False, True),
    ],
)
async def test_partitions_are_checked_unless_the_budget_is_open_and_all_replicas_are_in_sync(
    world, budget, lags, is_needed
):
    await set_budget(world, budget)
    if lags:
        world.kafka.fall_behind(2)
    kafka = await ask_kafka(world)
    assert await needs_restart_gate(await load(world), kafka.snapshot, kafka.state.quorum) is is_needed


async def protect(world):
    await protect_existing_nodes(world.context, await load(world))
    return await get_budget(world)


async def test_the_budget_follows_kafka_while_reconciliations_fail(world):
    assert await protect(world) == OPEN
    world.kafka.fall_behind(2)
    assert await protect(world) == only(2)
    world.kafka.catch_up(2)
    world.kubernetes.delete("ConfigMap", CLUSTER.namespace, "config")
    assert await protect(world) == NO_EVICTIONS


async def test_while_reconciliations_fail_the_budget_closes_before_kafka_is_asked(world):
    await set_budget(world, OPEN)
    put_pod(world, 1, "starting", SECOND)
    limits = set()
    world.kafka.before_request = lambda _: limits.add(world.get(BUDGET)["spec"]["maxUnavailable"])
    await protect(world)
    assert limits == {0}


@pytest.mark.parametrize("budget", [OPEN, NO_EVICTIONS])
async def test_while_reconciliations_fail_and_kafka_is_silent_the_budget_remains(world, budget):
    await set_budget(world, budget)
    world.kafka.before_request = lose_connection
    assert await protect(world) == budget


async def test_while_reconciliations_fail_a_broker_that_has_long_been_away_is_left_out(world):
    world.kafka.stop_broker(3)
    put_pod(world, 3, "starting", SECOND)
    assert await protect(world) == NO_EVICTIONS
    nodes = world.status(CLUSTER)["nodes"]
    nodes[3]["awaySince"] = format_time(world.now - 60 * MINUTE)
    world.merge(CLUSTER, {"status": {"nodes": nodes}})
    assert await protect(world) == EvictionBudget(True, frozenset({3}))


@pytest.mark.parametrize(("stopped", "has_budget"), [(1, True), (4, False)])
async def test_a_cluster_whose_nodes_are_all_stopped_gets_no_budget(world, stopped, has_budget):
    for id_ in range(stopped):
        scale(world, id_, 0)
    await protect(world)
    assert world.exists(BUDGET) is has_budget


@pytest.mark.parametrize(
    ("event", "after"),
    [("", OPEN), ("a restart", NO_EVICTIONS), ("a cold broker", NO_EVICTIONS), ("a removal", NO_EVICTIONS)],
)
async def test_the_budget_opens_after_the_moves_unless_a_node_is_going_down_or_has_just_come_back(world, event, after):
    objects = await load(world)
    observed = observe(world, objects)
    step = RestartNode(observed.view.nodes[0], "a change") if event == "a restart" else NodesUpToDate()
    decided = NodeDecision(step=step, view=observed.view, cold={1: "demo-n-1"} if event == "a cold broker" else {})
    async with _update_budget(world.context, objects, observed, await ask_kafka(world), decided):
        assert await get_budget(world) == NO_EVICTIONS
        if event == "a removal":
            await objects.patch(world.get(stateful_set_key(3)), {"spec": {"replicas": 0}})
    assert await get_budget(world) == after
