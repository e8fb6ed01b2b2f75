"""Kubernetes is restored to an earlier day, and Kafka isn't: nothing is deleted against Kafka's evidence."""

import json

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.deleted_topic import BEFORE_WINDOW
from sluice.api.objects import Key
from sluice.engine.runtime.holds import own_settings_in
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.window.backups import WEEK, back_up, from_backup
from tests.unit.engine.window.holds import hold, release
from tests.unit.engine.window.windows import (
    DAY,
    ORDERS,
    commit,
    describe_config,
    describe_topic,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_config,
    read_retention_days,
    restore_topic,
    settle_all,
)

COMPACT = {"cleanup.policy": "compact"}
UNKNOWN = "has a hold's ACL in Kafka (Deny Delete for User:*), although no RetentionHold lists the topic"


async def lose_a_hold(world: World) -> None:
    restore = back_up(world)
    hold(world)
    await settle_all(world)
    restore()


async def follow_the_advice(world: World) -> None:
    spec = {"topics": ["orders"], "reason": "case 4711"}
    case = world.put("RetentionHold", "case", spec, namespace="other", uid="again")
    await settle_all(world)
    release(world, case)
    await settle_all(world)


@pytest.mark.parametrize("window", [{"deletionWindow": "3d"}, {}], ids=["after its window", "with its Topic"])
async def test_a_topic_whose_hold_is_lost_is_not_deleted(world: World, window: dict[str, str]) -> None:
    key = await put_used_topic(world, None, **window)
    await lose_a_hold(world)
    world.delete(key)
    await settle_all(world)
    await settle_all(world, days=4)
    assert world.deleted_topics == []
    assert UNKNOWN in (world.message(*list_windows(world)) if window else str(world.results[key]))
    await follow_the_advice(world)
    assert (world.deleted_topics, world.acls) == (["orders"], set())


async def test_a_topic_whose_hold_is_lost_is_not_compacted_by_a_confirmation_that_was_left(world: World) -> None:
    await put_used_topic(world, None, config=COMPACT, allowShorterRetention=COMPACT)
    await lose_a_hold(world)
    key = put_topic(world, None, config=COMPACT, allowShorterRetention=COMPACT, partitions=2)
    await settle_all(world)
    assert (read_config(world), world.condition(key)) == ({"cleanup.policy": ""}, ("False", "Held"))
    assert UNKNOWN in world.message(key)
    await follow_the_advice(world)
    assert (read_config(world), world.acls) == (COMPACT, set())


async def test_a_topic_whose_hold_was_lost_asks_for_a_new_confirmation_to_be_compacted_again(world: World) -> None:
    key = await put_used_topic(world, None, config=COMPACT, allowShorterRetention=COMPACT)
    await lose_a_hold(world)
    await follow_the_advice(world)
    assert (read_config(world), world.condition(key)) == ({"cleanup.policy": ""}, ("False", "ShorterRetentionRefused"))
    assert 'cleanup.policy "" → compact' in world.message(key)
    assert "remove the confirmation, apply the Topic, and set the confirmation again" in world.message(key)
    for confirmation in ({}, COMPACT):
        put_topic(world, None, config=COMPACT, allowShorterRetention=confirmation)
        await settle_all(world)
    assert (read_config(world), world.condition(key)) == (COMPACT, ("True", "Ready"))


async def test_a_topic_whose_hold_is_lost_is_compacted_for_replays_if_its_topic_says_so(world: World) -> None:
    await put_used_topic(world, None, config=COMPACT)
    await lose_a_hold(world)
    config = await describe_config(world, COMPACT)
    own = own_settings_in(world.context.index, CLUSTER)(await describe_topic(world), config)
    assert (config["cleanup.policy"].value, own["cleanup.policy"].value) == ("", "compact")


async def test_a_topic_whose_hold_is_lost_keeps_its_consumed_records(world: World) -> None:
    retention = {"class": "plain", "untilConsumedBy": {"groups": ["billing"], "atMost": "7d"}}
    key = await put_used_topic(world, None, retention=retention)
    commit(world, 100)
    await lose_a_hold(world)
    await settle_all(world, days=8)
    assert world.kafka.find_partition(*ORDERS).start == 0
    assert UNKNOWN in world.message(key, "KeptUntilConsumed")


async def test_a_window_whose_topic_was_restored_since_starts_again(world: World) -> None:
    window = await open_window(world, None, deletionWindow="3d")
    await settle_all(world, days=2)
    restore = back_up(world)
    restore_topic(world, window)
    await settle_all(world)
    restore()
    await settle_all(world, days=1.5)
    await settle_all(world, days=2.9)
    assert world.deleted_topics == []
    (told,) = world.find_events("WindowRestarted")
    assert "kubectl sluice topic restore orders -n ns" in told
    await settle_all(world, days=0.2)
    assert world.deleted_topics == ["orders"]


async def test_a_spec_from_before_a_longer_retention_does_not_shorten_it_by_its_old_confirmation(world: World) -> None:
    key = await put_used_topic(world, None, config=WEEK, allowShorterRetention=WEEK)
    restore = back_up(world)
    put_topic(world, None, config={"retention.ms": str(90 * DAY)})
    await settle_all(world)
    restore()
    await settle_all(world)
    assert (read_retention_days(world), world.condition(key)) == (90, ("False", "ShorterRetentionRefused"))
    assert "remove the confirmation, apply the Topic, and set the confirmation again" in world.message(key)
    for confirmation in ({}, WEEK):
        put_topic(world, None, config=WEEK, allowShorterRetention=confirmation)
        await settle_all(world)
    assert read_retention_days(world) == 7


async def test_a_hold_from_before_its_release_gives_back_the_policy_that_the_topic_has_since(world: World) -> None:
    await put_used_topic(world, None, config=COMPACT)
    case = hold(world)
    await settle_all(world)
    restore = back_up(world)
    release(world, case)
    put_topic(world, None, config={"cleanup.policy": "delete", "retention.ms": "-1"})
    await settle_all(world)
    restore()
    await settle_all(world)
    release(world, case)
    await settle_all(world)
    assert read_config(world)["cleanup.policy"] == "delete"


@pytest.mark.parametrize("days", [1, 20], ids=["while consumers catch up", "later"])
@pytest.mark.parametrize("noted", [True, False], ids=["of this release", "of an earlier one"])
async def test_a_restored_window_from_a_backup_does_not_open_again(world: World, days: int, noted: bool) -> None:
    window = await open_window(world)
    key = restore_topic(world, window)
    await settle_all(world)
    saved = world.get(window)
    if not noted:
        note = json.loads(saved["metadata"]["annotations"][BEFORE_WINDOW])
        note["restored"]["complete"] = False
        saved["metadata"]["annotations"][BEFORE_WINDOW] = json.dumps(note)
    await settle_all(world, days=days)
    world.kubernetes.put(saved)
    world.delete(Key("Topic", "ns", "orders"), force=True)
    from_backup(world, window)
    put_topic(world)
    await settle_all(world)
    assert (world.acls, world.results[key]) == (set(), Outcome())
    await settle_all(world, days=31)
    assert (world.deleted_topics, list_windows(world), read_retention_days(world)) == ([], [], 7)
