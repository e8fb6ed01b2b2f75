"""Guards decide by a topic's own settings: the same with a hold, a window or a restore as without."""

import itertools
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from harness.simulation.kafka.errors import CODES
from sluice.api.objects import Key
from sluice.engine.cluster.dynamic_config import apply_dynamic_config
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.window.write_block_and_settings import KEYS
from tests.unit.engine.window.holds import hold, release
from tests.unit.engine.window.windows import (
    DAY,
    OWN,
    describe_config,
    describe_topic,
    list_windows,
    make_window_world,
    put_topic,
    put_used_topic,
    read_config,
    read_retention_days,
    restore_topic,
    settle_all,
)

POLICY, TIME = "cleanup.policy", "retention.ms"
WEEK = str(7 * DAY)
OVERRIDES = ["hold", "window", "hold and window", "restore", "restore and window"]


async def override(world: World, key: Key, how: str) -> None:
    if "hold" in how:
        hold(world)
        await settle_all(world)
    if how != "hold":
        world.delete(key)
        await settle_all(world)
    if "restore" in how:
        await settle_all(world, days=3)
        restore_topic(world, *list_windows(world))
        await settle_all(world)
    if how == "restore and window":
        world.delete(key)
        await settle_all(world)


@pytest.mark.parametrize("how", OVERRIDES)
@pytest.mark.parametrize("config", [{}, {POLICY: "compact,delete", TIME: str(DAY)}], ids=["defaults", "set"])
async def test_the_own_settings_are_those_from_before(world: World, config: dict[str, str], how: str) -> None:
    key = await put_used_topic(world, None, deletionWindow="30d", config=config)
    before = await describe_config(world, KEYS)
    await override(world, key, how)
    now = await describe_config(world, KEYS)
    assert now != before
    assert all_overrides(world.context.index).own(CLUSTER, await describe_topic(world), now) == before


async def default_of(world: World, days: int) -> list[str]:
    """Ask for another default retention; the problems with it."""
    spec = {**OWN, "allowedNamespaces": ["ns", "other"], "config": {"log.retention.ms": str(days * DAY)}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    cluster: Any = world.context.index.resource(CLUSTER)
    return [
        one.message for one in (await apply_dynamic_config(world.context, cluster, await world.admin(), 3)).problems
    ]  # type: ignore[arg-type]


@pytest.mark.parametrize("how", OVERRIDES)
async def test_a_shorter_default_names_the_topic_and_stays_as_it_is_today(world: World, how: str) -> None:
    await override(world, await put_used_topic(world, None, deletionWindow="30d"), how)
    assert await default_of(world, 90) == []
    (problem,) = await default_of(world, 30)
    assert "Topics that use the default and contain records: orders" in problem
    assert world.kafka.default_config["log.retention.ms"] == str(90 * DAY)


STATES = [{POLICY: policy} | time for policy in ("delete", "compact", "compact,delete") for time in ({}, {TIME: "-1"})]


async def change_topics(keys: tuple[str, ...], *, held: bool) -> dict[str, tuple[dict[str, str], bool]]:
    """For each change from one state to another: the settings after it, and whether its Topic is ready."""
    world = make_window_world()
    changes = {f"from-{a}-to-{b}": (STATES[a], STATES[b]) for a, b in itertools.permutations(range(len(STATES)), 2)}
    topics = [put_topic(world, None, name=name, topicName=name, config=before) for name, (before, _) in changes.items()]
    await settle_all(world)
    for name in changes:
        world.kafka.produce(name, 0, ("key", "value"))
    if held:
        case = world.put("RetentionHold", "case", {"topics": list(changes), "reason": "case 4711"}, namespace="other")
        await settle_all(world)
        assert world.condition(case) == ("True", "Enforced")
    for name, (_, after) in changes.items():
        confirmation = {key: after.get(key, WEEK) for key in keys}
        put_topic(world, None, name=name, topicName=name, config=after, allowShorterRetention=confirmation)
    await settle_all(world)
    if held:
        release(world, case)
        await settle_all(world, topics=False)  # the Topics may be paused
        for name, (before, after) in changes.items():
            between = world.kafka.topics[name].config
            if "delete" in between[POLICY] and before.get(TIME) == "-1" and between.get(TIME) != "-1":
                assert (TIME in keys, "delete" in after[POLICY] or POLICY not in keys) == (True, True), name
        await settle_all(world)
    await settle_all(world)  # with a new policy, a time that was refused may be harmless
    return {key.name: (world.kafka.topics[key.name].config, world.results[key] == Outcome()) for key in topics}


@pytest.mark.parametrize("keys", [(), (POLICY,), (TIME,), (POLICY, TIME)], ids=str)
async def test_a_change_ends_the_same_with_a_hold_and_loses_nothing_more_on_its_way(keys: tuple[str, ...]) -> None:
    assert await change_topics(keys, held=True) == await change_topics(keys, held=False)


async def test_a_hold_opens_no_way_below_a_minimum_retention(world: World) -> None:
    key = await put_used_topic(world, "payments")
    case = hold(world)
    await settle_all(world)
    put_topic(world, None, config={POLICY: "compact"}, allowShorterRetention={POLICY: "compact", TIME: WEEK})
    await settle_all(world)
    release(world, case)
    await settle_all(world)
    assert (read_retention_days(world), read_config(world)[POLICY]) == (400, "delete")
    assert world.condition(key) == ("False", "BelowFloor")


async def test_a_hold_that_kafka_hides_its_topic_from_says_so_and_forgets_nothing(world: World) -> None:
    def hide_orders(reply: Any, _: int) -> None:
        for topic in reply.topics:
            if topic.name == "orders":
                topic.error_code, topic.partitions = CODES[hidden], []

    hidden = "TOPIC_AUTHORIZATION_FAILED"
    await put_used_topic(world, None, config={POLICY: "compact"})
    case = hold(world)
    await settle_all(world)
    edit_replies(world.kafka, "Metadata", hide_orders)
    await settle_all(world, topics=False)
    assert (world.results[case].code, [reason for _, reason, _ in world.events if reason == "HoldBroken"]) == (
        hidden,
        [],
    )
    release(world, case)
    await settle_all(world, topics=False)
    assert world.results[case].code == hidden
    del world.kafka.answer
    await settle_all(world, topics=False)
    assert (read_config(world)[POLICY], world.condition(case)) == ("compact", ("True", "Released"))


async def test_a_held_topic_whose_namespace_goes_is_deleted_after_its_hold(world: World) -> None:
    key = await put_used_topic(world, None)
    case = hold(world)
    await settle_all(world)
    world.delete(Key("Namespace", "", "ns"))
    world.delete(key)
    await settle_all(world)
    await settle_all(world, days=60)
    assert (world.exists(key), world.deleted_topics) == (False, [])
    release(world, case)
    await settle_all(world)
    assert (world.deleted_topics, world.acls) == (["orders"], set())
