"""The watch for sick leaders: when it marks a broker, what it remembers, and what ends the sickness."""

import math
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.upgrade import UpgradePhase, UpgradeStatus
from sluice.engine.cluster.failover.sick_leaders import SickLeaderWatch, read_state_for_stop
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.times import format_time
from tests.unit.engine.cluster.failover.sick_world import heal, make_sick_world
from tests.unit.engine.cluster.running_nodes import (
    MINUTE,
    SECOND,
    ask_kafka,
    change_member,
    load,
    make_node,
    observe,
    put_pod,
)

ORDERS = TopicPartition("orders", 0)


def make_watched_world(*arguments, **spec):
    world = make_sick_world(*arguments, **spec)
    world.failing_since = None
    world.watch = SickLeaderWatch(world.context, SimpleNamespace(writes_fail_since=lambda _: world.failing_since))
    return world


@pytest.fixture
def world():
    return make_watched_world()


async def watch(world, after=0, *, members=None, change=lambda observed: observed, is_busy=True, **kafka):
    """The nodes and Kafka's view some seconds later. ``is_busy``: the followers have copied from other leaders."""
    world.now += after * SECOND
    if is_busy:
        world.kafka.produce("other", 0, "a record")
    objects = await load(world)
    observed = change(observe(world, objects, members=members))
    observed, view = await world.watch.observe(objects, observed, await ask_kafka(world, **kafka))
    return {node.id: node for node in observed.view.nodes}, view


async def find_sick(world, *arguments, **options):
    nodes, _ = await watch(world, *arguments, **options)
    return {id_: node.sick_since for id_, node in nodes.items() if node.sick_since}


def store_sickness(world):
    since = world.now - 10 * MINUTE
    world.merge(CLUSTER, {"status": {"sickLeaders": [{"broker": 0, "since": format_time(since)}]}})
    return since


@pytest.mark.parametrize("members", [None, [1, 2]], ids=["in the spec", "left over"])
async def test_a_leader_is_marked_when_two_samples_show_that_it_leaves_its_followers_behind(world, members):
    start = world.now
    assert await find_sick(world, members=members) == {}
    nodes, kafka = await watch(world, 6.5, members=members)
    assert {id_: node.sick_since for id_, node in nodes.items()} == {0: start + 6 * SECOND, 1: None, 2: None}
    view = kafka.sick_leaders
    assert (view.partitions, view.watched_since, view.again) == ({0: [ORDERS]}, {0: start}, 3)
    assert [partition.eligible for partition in kafka.state.partitions] == [{2}]


@pytest.mark.parametrize("has_probe", [False, True])
async def test_idle_followers_show_a_sick_leader_only_in_a_cluster_without_the_probe(has_probe):
    world = make_watched_world(probe={"enabled": has_probe})
    await watch(world)
    assert bool(await find_sick(world, 6, is_busy=False)) is not has_probe


@pytest.mark.parametrize("kafka", [{}, {"state": None, "unreachable": "no answer"}], ids=["answers", "is silent"])
async def test_the_status_keeps_a_leader_sick_until_it_restarts(world, kafka):
    since = store_sickness(world)
    put_pod(world, 0, age=10 * MINUTE)
    assert await find_sick(world, **kafka) == {0: since}
    put_pod(world, 0, age=10 * MINUTE - SECOND)
    assert await find_sick(world, **kafka) == {}


@pytest.mark.parametrize("kafka", [{}, {"state": None, "unreachable": "no answer"}], ids=["answers", "is silent"])
@pytest.mark.parametrize("cause", ["stopping", "certificate_expired"])
async def test_a_leader_that_is_stopping_or_has_an_expired_certificate_is_not_sick(world, cause, kafka):
    store_sickness(world)
    nodes, view = await watch(world, change=lambda observed: change_member(observed, 0, {cause: True}), **kafka)
    assert (nodes[0].sick_since, view.sick_leaders.partitions) == (None, {})


@pytest.mark.parametrize(
    ("state", "age", "is_suspected"),
    [("ready", MINUTE, True), ("ready", MINUTE - SECOND, False), ("starting", MINUTE, False)],
)
async def test_followers_say_nothing_about_their_leader_in_their_first_minute(world, state, age, is_suspected):
    for follower in (1, 2):
        put_pod(world, follower, state, age)
    _, kafka = await watch(world)
    assert bool(kafka.sick_leaders.partitions) is is_suspected


@pytest.mark.parametrize("kafka", [{}, {"state": None}], ids=["with Kafka's state", "without"])
async def test_the_watch_and_the_sickness_end_when_all_replicas_are_in_sync(world, kafka):
    store_sickness(world)
    await watch(world)
    heal(world)
    for _ in range(2):
        nodes, view = await watch(world, **kafka)
        assert (nodes[0].sick_since, view.sick_leaders.watched_since, view.sick_leaders.again) == (None, {}, math.inf)
    assert world.asked["DescribeTopicPartitions"] == 1, "only while it was sick"


@pytest.mark.parametrize(("seconds", "again"), [(74, 3), (75, math.inf)])
async def test_the_cluster_is_watched_closely_for_a_while_after_the_probe_has_begun_to_fail(world, seconds, again):
    heal(world)
    world.failing_since = world.now
    _, kafka = await watch(world, seconds)
    assert kafka.sick_leaders.again == again


@pytest.mark.parametrize(("gap", "continues"), [(135, True), (136, False)])
async def test_a_watch_begins_again_after_a_long_gap(world, gap, continues):
    start = world.now
    for after in (0, 1, 1):
        await watch(world, after)
    nodes, kafka = await watch(world, gap)
    assert kafka.sick_leaders.watched_since == {0: start if continues else world.now}
    assert bool(nodes[0].sick_since) is continues


@pytest.mark.parametrize(("seconds", "is_sick"), [(45, True), (46, False)])
async def test_a_witness_counts_for_45_seconds(world, seconds, is_sick):
    await watch(world)
    await watch(world, 1)
    assert bool(await find_sick(world, seconds - 1, is_busy=False)) is is_sick


@pytest.mark.parametrize(
    ("policy", "member", "is_reverting"),
    [
        ("Alert", {"rolling_back": True}, True),
        ("Alert", {"superseded": True}, True),
        ("Alert", {"why_target": "a change"}, False),
        ("Restart", {"why_target": "a change"}, True),
        ("Restart", {"why_target": "a release", "release_only": True}, False),
        ("Restart", {}, False),
    ],
)
async def test_a_change_may_cure_a_sick_leader_only_if_sluice_may_stop_it_anyway(policy, member, is_reverting):
    world = make_watched_world(policy)
    nodes, _ = await watch(world, change=lambda observed: change_member(observed, 0, **member))
    assert not nodes[0].reverting, "it isn't sick yet"
    nodes, _ = await watch(world, 6, change=lambda observed: change_member(observed, 0, **member))
    assert nodes[0].reverting is is_reverting


async def test_a_change_that_was_rolled_back_is_no_cure(world):
    def roll_back(observed):
        observed = change_member(observed, 0, why_target="a change")
        upgrade = UpgradeStatus(phase=UpgradePhase.ROLLED_BACK, target="t", what="a change", started_at="")
        return replace(observed, view=replace(observed.view, upgrade=upgrade, target="t"))

    store_sickness(world)
    nodes, _ = await watch(world, change=roll_back)
    assert not nodes[0].reverting


async def test_a_leader_remains_sick_if_its_offsets_and_eligible_replicas_cannot_be_read(world):
    since, admin = store_sickness(world), await world.admin()
    error = KafkaUnreachableError("no answer")
    with (
        patch.object(admin, "log_end_offsets", side_effect=error),
        patch.object(admin, "describe_all_candidates", side_effect=error),
    ):
        nodes, kafka = await watch(world)
    assert (nodes[0].sick_since, [partition.eligible for partition in kafka.state.partitions]) == (since, [None])


async def test_the_eligible_replicas_are_read_together_with_the_in_sync_ones_and_only_where_the_leader_is_alone(world):
    world.kafka.create_topic("mixed", config={"min.insync.replicas": "2"}, placements=[[0, 1], [1, 2]])
    world.kafka.create_topic("deleted", placements=[[0, 1]])
    world.kafka.fall_behind(1, [("mixed", 0), ("deleted", 0)])
    admin = await world.admin()
    describe = admin.describe_all_candidates

    async def describe_later(topics):
        heal(world)
        del world.kafka.topics["deleted"]
        return await describe(topics)

    with patch.object(admin, "describe_all_candidates", describe_later):
        state = await read_state_for_stop(admin, make_node(0))
    assert {str(one.name): (one.isr, one.eligible) for one in state.partitions} == {
        "orders-0": ({0, 1, 2}, set()),
        "mixed-0": ({0, 1}, set()),
        "mixed-1": ({1, 2}, None),
        "deleted-0": ({0}, None),
    }
