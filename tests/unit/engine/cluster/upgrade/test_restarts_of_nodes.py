"""The state of the nodes and of Kafka before a restart, and the StatefulSet that the restart writes."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.engine.cluster.upgrade.restarts import (
    delete_previous_pod,
    find_cold_brokers,
    has_recent_start,
    node_states,
    read_kafka_state,
    readiness_times,
    write_template,
)
from sluice.manifests import revision
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.pods.log_recovery import RecoveryProgress
from sluice.plan.cluster.restarts.restart_gate import RestartNode
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import AdvanceNode
from sluice.plan.times import format_time
from tests.unit.engine.cluster.running_nodes import (
    MINUTE,
    MISSING_FILES,
    SECOND,
    build_stateful_set,
    change_member,
    list_deleted,
    load,
    make_node,
    make_nodes_world,
    observe,
    pod_key,
    put_pod,
    stateful_set_key,
)
from tests.unit.plan.cluster.node_states import node, partition

NAME = "demo-n-0"


@pytest.fixture
def world():
    return make_nodes_world()


async def read_node(world, *, image="kafka:1", expiry=None, replicas=1, **facts):
    """The state of node 0, which is to have this image. None: its StatefulSet can't be built."""
    objects = await load(world)
    vars(objects).update(facts)
    wanted = build_stateful_set(world, 0, image or "")
    wanted["spec"]["replicas"] = replicas
    [state] = node_states(
        objects, [make_node(0)], {0: wanted} if image else {}, {NAME: expiry} if expiry else {}, world.now
    )
    return state


async def test_a_missing_object_is_the_trouble_only_of_a_node_that_is_not_ready(world):
    ready = await read_node(world, absent=MISSING_FILES)
    assert ready.lacks
    assert not ready.trouble
    put_pod(world, 0, "pending")
    assert (await read_node(world, absent=MISSING_FILES)).trouble == ready.lacks


async def test_a_certificate_counts_as_expired_only_for_a_node_that_is_ready(world):
    assert "expired" in (await read_node(world, expiry=world.now)).trouble
    put_pod(world, 0, "starting")
    assert not (await read_node(world, expiry=world.now)).certificate_expired


@pytest.mark.parametrize(
    ("state", "is_blocked"), [(None, True), ("pending", True), ("crashing", False), ("ready", False)]
)
async def test_a_delay_of_kubernetes_blocks_only_a_pod_that_is_starting(world, state, is_blocked):
    put_pod(world, 0, state)
    assert not (await read_node(world)).pod_blocked
    delayed = await read_node(world, delays={NAME: "exceeded quota"})
    assert (delayed.pod_blocked, delayed.trouble == "exceeded quota") == (is_blocked, is_blocked)


async def test_each_reason_for_a_missing_pod_is_reported_differently(world):
    assert not (await read_node(world, replicas=0)).trouble
    put_pod(world, 0, None)
    expected, stopped, unbuilt = [await read_node(world, **spec) for spec in ({}, {"replicas": 0}, {"image": None})]
    assert f"StatefulSet {NAME}" in expected.trouble
    assert "stopped" in stopped.trouble
    assert "address" in unbuilt.trouble
    world.kubernetes.delete(*stateful_set_key(0))
    assert (await read_node(world)).trouble != expected.trouble


async def test_a_node_that_recovers_its_logs_reports_its_progress(world):
    put_pod(world, 0, "starting")
    recovery = RecoveryProgress(at=world.now - 60 * MINUTE, error="connection refused")
    assert "connection refused" in (await read_node(world, recoveries={NAME: recovery})).trouble


async def test_a_node_without_a_pod_is_compared_by_the_template_of_its_stateful_set(world):
    put_pod(world, 0, None)
    assert not (await read_node(world)).why_stale
    assert (await read_node(world, image="kafka:2")).why_stale


@pytest.mark.parametrize(
    ("state", "image", "request_", "is_restarting"),
    [
        ("ready", "kafka:1", None, False),
        ("starting", "kafka:1", None, True),
        ("ready", "kafka:2", None, True),
        ("ready", "kafka:1", {"node": 0, "state": "Waiting"}, True),
        ("ready", "kafka:1", {"node": 1, "state": "Waiting"}, False),
        ("ready", "kafka:1", {"node": 0, "state": "Restarting"}, False),
    ],
)
async def test_a_node_is_restarting_from_its_mark_until_its_next_pod_is_ready(
    world, state, image, request_, is_restarting
):
    put_pod(world, 0, state)
    if request_:
        put_pod(world, 1)
        uid = world.get(pod_key(request_["node"]))["metadata"]["uid"]
        record = {"request": "x", "requestedAt": format_time(world.now), "podUid": uid, **request_}
        world.merge(CLUSTER, {"status": {"restart": record}})
    assert not (await read_node(world, image=image)).restarting
    world.kubernetes.put(revision.mark_restarting(world.get(stateful_set_key(0))))
    assert (await read_node(world, image=image)).restarting is is_restarting


@pytest.mark.parametrize("state", ["ready", "starting"])
@pytest.mark.parametrize(("age", "is_recent"), [(MINUTE - SECOND, True), (MINUTE, False)])
async def test_replicas_get_a_minute_after_any_change_of_readiness(world, state, age, is_recent):
    put_pod(world, 0, None)
    put_pod(world, 1, state, age)
    objects, nodes = await load(world), [make_node(id_) for id_ in range(3)]
    assert readiness_times(objects, nodes) == {"demo-n-1": world.now - age, "demo-n-2": world.now - 60 * MINUTE}
    assert has_recent_start(objects, nodes, world.now) is is_recent


def test_only_a_ready_broker_that_has_just_started_and_keeps_its_replicas_is_cold(world):
    new = world.now - 29 * SECOND
    members = [
        UpgradeNode(node=node(0, roles="c"), ready_since=new),
        UpgradeNode(node=replace(node(1), drained=True), ready_since=new),
        UpgradeNode(node=node(2, health=NodeHealth.STARTING), ready_since=new),
        UpgradeNode(node=node(3)),
        UpgradeNode(node=node(4), ready_since=new - SECOND),
        UpgradeNode(node=node(5), ready_since=new),
        UpgradeNode(node=node(6), ready_since=new),
    ]
    assert find_cold_brokers(members, {5: new}, world.now) == {6: "node-6"}


async def write(world, make_step, *, stale=(1,), **member):
    """Write the template of node 1, and return its StatefulSet."""
    objects = await load(world)
    observed = change_member(observe(world, objects, stale=stale), 1, **member)
    await write_template(objects, observed, make_step(observed.view.nodes[1], "a change"), world.now)
    assert [one.key for one in world.writes] == [stateful_set_key(id_) for id_ in stale]
    return world.get(stateful_set_key(1))


@pytest.mark.parametrize(
    ("state", "member", "worked", "lagged"),
    [
        ("ready", {}, True, True),
        ("crashing", {}, False, True),
        ("crashing", {"superseded": True}, True, False),
        ("crashing", {"superseded": True, "worked": False, "lagged": True}, False, True),
        ("crashing", {"superseded": True, "obstacle": "its image is missing"}, False, False),
    ],
)
async def test_an_upgrade_records_how_the_node_did_before_the_first_unfinished_change(
    world, state, member, worked, lagged
):
    put_pod(world, 1, state)
    written = await write(world, lambda *step: AdvanceNode(*step, lags=True), **member)
    previous = revision.previous_revision(written)
    assert (previous.worked, previous.lagged, previous.since) == (worked, lagged, world.now)
    assert [
        template["spec"]["containers"][0]["image"] for template in (previous.template, written["spec"]["template"])
    ] == ["kafka:1", "kafka:2"]


async def test_only_the_upgrade_of_an_existing_node_can_be_rolled_back(world):
    assert revision.previous_revision(await write(world, RestartNode)) is None
    world.kubernetes.delete(*stateful_set_key(1))
    world.kubernetes.journal.clear()
    assert revision.previous_revision(await write(world, AdvanceNode)) is None


@pytest.mark.parametrize(
    ("state", "was_restarting", "stale", "is_marked"),
    [
        ("ready", False, [1], True),
        ("crashing", True, [1], True),
        ("crashing", False, [1], False),
        ("ready", False, [], False),
    ],
)
async def test_a_new_template_marks_a_node_that_worked_until_its_restarts(
    world, state, was_restarting, stale, is_marked
):
    put_pod(world, 1, state)
    written = await write(world, RestartNode, stale=stale, node={"restarting": was_restarting})
    assert revision.is_restarting(written) is is_marked


async def test_only_a_pod_that_its_stateful_set_would_replace_by_another_revision_is_deleted():
    world = make_nodes_world(4)
    for id_ in (1, 3):
        world.kubernetes.put(build_stateful_set(world, id_, "kafka:2"))
    put_pod(world, 1, None)
    world.kubernetes.delete(*stateful_set_key(2))
    objects = await load(world)
    for id_ in range(4):
        await delete_previous_pod(objects, make_node(id_).name)
    assert list_deleted(world) == [pod_key(3)]


async def test_kafkas_state_lists_exactly_the_partitions_that_a_restart_may_disturb():
    world = make_nodes_world(4)
    kafka, admin = world.kafka, await world.admin()
    kafka.set_broker_config({"min.insync.replicas": "2"})
    for name in ("whole", "lagging", "moving"):
        kafka.create_topic(name, placements=[[1, 0, 2]])
    kafka.create_topic("pair", placements=[[1, 0]])
    kafka.create_topic("strict", config={"min.insync.replicas": "3"}, placements=[[1, 0, 2]])
    kafka.fall_behind(2, [("lagging", 0)])
    kafka.copies_slowly = True
    kafka.reassign("moving", 0, [1, 0, 3])
    expected = [
        partition("lagging", {0, 1, 2}, {0, 1}),
        partition("moving", {0, 1, 2, 3}, {0, 1, 2}, staying={0, 1, 3}, adding={3}),
        partition("pair", {0, 1}),
        partition("strict", {0, 1, 2}, min_isr=3),
    ]
    state = await read_kafka_state(admin)
    assert sorted(state.partitions, key=lambda one: one.name) == [replace(one, leader=1) for one in expected]


async def test_a_partition_is_listed_while_kafka_still_counts_a_fenced_broker_as_in_sync(world):
    world.kafka.create_topic("orders", placements=[[0, 1, 2]])
    world.kafka.brokers[2].fenced = True
    state = await read_kafka_state(await world.admin())
    assert (state.brokers, [one.isr for one in state.partitions]) == ({0, 1}, [{0, 1, 2}])
