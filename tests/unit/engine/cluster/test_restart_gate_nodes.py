"""The facts about each node that restarts and evictions depend on, also for nodes that have left the spec."""

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.engine.cluster.restart_gate_nodes import mark_idle_nodes
from sluice.manifests import labels
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.pods.log_recovery import RecoveryProgress
from sluice.plan.times import format_time
from tests.unit.engine.cluster.running_nodes import (
    MINUTE,
    MISSING_FILES,
    SECOND,
    add_node,
    ask_kafka,
    begin_deletion,
    build_stateful_set,
    claim_key,
    load,
    make_nodes_world,
    observe,
    pod_key,
    put_pod,
    scale,
    stateful_set_key,
)

NAME = "demo-n-3"
RETURN_TIME = 5 * MINUTE


@pytest.fixture
def world():
    return make_nodes_world(4)


@pytest.fixture(params=[range(4), range(3)], ids=["in the spec", "left over"])
def members(request):
    return request.param


async def read_view(world, members=range(4), *, stale=(), **facts):
    objects = await load(world)
    vars(objects).update(facts)
    return objects, observe(world, objects, members=members, stale=stale).view


async def read_node(world, members=range(4), **facts):
    """The state of node 3."""
    _, view = await read_view(world, members, **facts)
    return view.nodes[3]


async def mark(world, members=range(4), *, away=None, answers=True, **facts):
    objects, view = await read_view(world, members, **facts)
    state = (await ask_kafka(world)).state if answers else None
    return mark_idle_nodes(objects, view, state, away or {}, world.now).nodes


def note_absence(world, age):
    nodes = world.status(CLUSTER)["nodes"]
    nodes[3]["awaySince"] = format_time(world.now - age)
    world.merge(CLUSTER, {"status": {"nodes": nodes}})


async def test_each_node_that_has_left_the_spec_is_listed_with_its_own_roles(world):
    add_node(world, 4, ["controller"])
    add_node(world, 5)
    world.kubernetes.merge(*stateful_set_key(5), {"metadata": {"labels": {labels.NODE_ID: None}}})
    _, view = await read_view(world, range(3))
    assert view.leftover == [
        NodeState(
            id=id_, name=f"demo-n-{id_}", controller=id_ == 4, broker=id_ == 3, health=NodeHealth.READY, leaving=True
        )
        for id_ in (3, 4)
    ]
    assert view.stopped == set()


async def test_a_node_that_is_scaled_down_is_stopping_although_its_pod_is_ready(world):
    scale(world, 3, 0)
    _, view = await read_view(world, range(2))
    assert view.stopped == {3}
    running, stopped = view.leftover
    assert (running.stopping, stopped.stopping, stopped.health) == (False, True, NodeHealth.STARTING)
    assert "removed" in stopped.trouble


@pytest.mark.parametrize(
    ("state", "health", "is_stopping", "is_full"),
    [
        ("ready after a full disk", NodeHealth.READY, False, False),
        ("starting", NodeHealth.STARTING, False, False),
        ("pending", NodeHealth.STARTING, True, False),
        ("crashing", NodeHealth.STUCK, False, False),
        ("full", NodeHealth.STUCK, False, True),
        (None, NodeHealth.STARTING, True, False),
    ],
)
async def test_a_node_is_described_by_its_pod(world, members, state, health, is_stopping, is_full):
    put_pod(world, 3, state)
    node = await read_node(world, members)
    assert (node.health, node.stopping) == (health, is_stopping)
    assert (node.disk_fails, node.full_disk is not None) == (is_full, is_full)
    assert bool(node.trouble) is (health is not NodeHealth.READY)


async def test_a_pod_that_is_being_deleted_is_stopping_and_no_longer_waits_for_its_disk(world, members):
    put_pod(world, 3, "full")
    begin_deletion(world, pod_key(3))
    node = await read_node(world, members)
    assert (node.stopping, node.disk_fails, node.full_disk) == (True, False, None)


async def test_only_a_claim_that_is_being_deleted_would_go_with_the_pod(world, members):
    assert not (await read_node(world, members)).volume_deleting
    begin_deletion(world, claim_key(3))
    assert (await read_node(world, members)).volume_deleting
    world.kubernetes.delete(*claim_key(3), force=True)
    assert not (await read_node(world, members)).volume_deleting


async def test_a_node_is_pinned_while_its_files_or_its_stateful_set_are_missing(world):
    assert not (await read_node(world)).is_pinned
    assert (await read_node(world, absent=MISSING_FILES)).is_pinned
    begin_deletion(world, stateful_set_key(3))
    assert (await read_node(world)).is_pinned
    world.kubernetes.delete(*stateful_set_key(3), force=True)
    assert (await read_node(world)).is_pinned


@pytest.mark.parametrize(("age", "is_overdue"), [(RETURN_TIME - SECOND, False), (RETURN_TIME, True)])
async def test_a_pod_is_overdue_after_five_minutes(world, members, age, is_overdue):
    put_pod(world, 3, "starting", age)
    assert (await read_node(world, members)).overdue is is_overdue


@pytest.mark.parametrize(
    ("watched", "recovers", "is_overdue", "is_idle"),
    [(SECOND, False, False, False), (60 * MINUTE, False, True, True), (SECOND, True, True, False)],
    ids=["too soon to tell", "no progress", "recovering"],
)
async def test_a_broker_that_may_be_recovering_its_logs_is_not_idle(
    world, members, watched, recovers, is_overdue, is_idle
):
    put_pod(world, 3, "starting")
    world.kafka.stop_broker(3)
    recovery = RecoveryProgress(at=world.now - watched, recovering=recovers)
    node = (await mark(world, members, recoveries={NAME: recovery}))[3]
    assert (node.recovering, node.overdue, node.idle) == (recovers, is_overdue, is_idle)


async def test_a_node_whose_pod_is_refused_is_overdue_at_once_only_if_nothing_awaits_it(world):
    put_pod(world, 3, None)
    delays = {NAME: "exceeded quota"}
    assert not (await read_node(world, range(3))).overdue
    assert (await read_node(world, range(3), delays=delays)).overdue
    assert not (await read_node(world, delays=delays)).overdue
    world.kubernetes.delete(*stateful_set_key(3), force=True)
    assert (await read_node(world, delays=delays)).overdue


@pytest.mark.parametrize(
    ("away", "ready", "is_hung"),
    [
        (RETURN_TIME, RETURN_TIME, True),
        (RETURN_TIME - SECOND, RETURN_TIME, False),
        (RETURN_TIME, RETURN_TIME - SECOND, False),
    ],
)
async def test_a_broker_hangs_if_it_has_been_both_ready_and_fenced_for_five_minutes(
    world, members, away, ready, is_hung
):
    world.kafka.stop_broker(3)
    note_absence(world, away)
    put_pod(world, 3, age=ready)
    nodes = await mark(world, members)
    assert [(node.hung, bool(node.trouble)) for node in nodes] == [(False, False)] * 3 + [(is_hung, is_hung)]


async def test_a_broker_does_not_hang_unless_kafka_still_fences_it_and_its_pod_runs(world, members):
    note_absence(world, RETURN_TIME)
    assert not (await mark(world, members))[3].hung
    world.kafka.stop_broker(3)
    assert not (await mark(world, members, answers=False))[3].hung
    begin_deletion(world, pod_key(3))
    assert not (await mark(world, members))[3].hung


@pytest.mark.parametrize(("age", "idle"), [(RETURN_TIME - SECOND, []), (RETURN_TIME, [3])])
async def test_a_broker_without_replicas_is_idle_after_five_minutes_although_its_pod_is_new(world, members, age, idle):
    world.kafka.stop_broker(3)
    put_pod(world, 3, "starting", SECOND)
    away = {3: format_time(world.now - age)}
    assert [node.id for node in await mark(world, members, away=away) if node.idle] == idle
    assert not any(node.idle for node in await mark(world, members, away=away, answers=False))


async def test_a_broker_that_is_scaled_down_is_idle_at_once_beside_those_that_are_away(world):
    add_node(world, 4)
    world.kafka.stop_broker(3)
    scale(world, 4, 0)
    nodes = await mark(world, range(2), away={3: format_time(world.now - RETURN_TIME)})
    assert [node.id for node in nodes if node.idle] == [3, 4]


async def test_the_restart_of_an_idle_node_whose_pod_never_stops_is_done_with_its_template(world):
    async def read_idle_node():
        node = (await mark(world, away={3: format_time(world.now - RETURN_TIME)}, stale=[3]))[3]
        assert node.idle
        return node

    world.kafka.stop_broker(3)
    old_template = world.get(stateful_set_key(3))
    world.kubernetes.put(build_stateful_set(world, 3, "kafka:2"))
    assert (await read_idle_node()).why_stale, "its pod hasn't been deleted yet"
    begin_deletion(world, pod_key(3))
    assert not (await read_idle_node()).why_stale
    world.kubernetes.put(old_template)
    assert (await read_idle_node()).why_stale
    world.kubernetes.delete(*stateful_set_key(3), force=True)
    assert (await read_idle_node()).why_stale
