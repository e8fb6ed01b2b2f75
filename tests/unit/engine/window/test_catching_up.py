"""The time after a restore in which a topic keeps more, beside holds, backups, classes and the report."""

from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.runtime.holds import all_overrides
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.topic.record_lifetime import DeletionDelays
from sluice.plan.topic.retention_report import KeptTopic
from tests.unit.engine.window.backups import WEEK, from_backup
from tests.unit.engine.window.holds import hold, release
from tests.unit.engine.window.windows import (
    DAY,
    describe_config,
    describe_topic,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_config,
    read_retention_days,
    restore_topic,
    set_classes,
    settle_all,
)


async def test_records_that_a_hold_had_kept_come_back_with_the_topic(world: World) -> None:
    key = await put_used_topic(world)
    case = hold(world)
    await settle_all(world)
    await settle_all(world, days=100)
    world.delete(key)
    await settle_all(world)
    release(world, case)
    await settle_all(world, days=1)
    restore_topic(world, *list_windows(world))
    await settle_all(world)
    assert read_retention_days(world) == 101 + 7


@pytest.mark.parametrize("spec", [{"config": WEEK, "allowShorterRetention": WEEK}, {}], ids=["set", "default"])
async def test_a_backup_from_that_time_neither_ends_it_nor_makes_it_last(world: World, spec: dict[str, Any]) -> None:
    key = await put_used_topic(world, None, deletionWindow="30d", **spec)
    before = dict(read_config(world))
    world.delete(key)
    await settle_all(world)
    (window,) = list_windows(world)
    await settle_all(world, days=20)
    restore_topic(world, window)
    await settle_all(world)
    from_backup(world, window)
    await settle_all(world)
    assert read_retention_days(world) == 7 + 20 + 7
    await settle_all(world, days=8)
    assert (read_config(world), list_windows(world)) == (before, [])


async def test_a_restored_window_that_is_deleted_waits_for_the_end_of_read_only(world: World) -> None:
    window = await open_window(world)
    await settle_all(world, days=1)
    restore_topic(world, window)
    await settle_all(world)
    with world.read_only():
        world.delete(window)
        await settle_all(world, topics=False)
        assert (world.exists(window), read_retention_days(world)) == (True, 7 + 1 + 7)
    await settle_all(world, topics=False)
    assert (world.exists(window), read_retention_days(world)) == (False, 7)


async def test_a_class_that_keeps_more_by_now_is_applied_at_once_and_its_keep_afterwards(world: World) -> None:
    window = await open_window(world)
    set_classes(world, {"name": "standard", "keep": "12d", "atLeast": "10d"})
    await settle_all(world, days=1)
    key = restore_topic(world, window)
    await settle_all(world)
    assert (world.results[key], read_retention_days(world)) == (Outcome(), 7 + 1 + 7)
    assert read_config(world)["message.timestamp.before.max.ms"] == str(2 * DAY)
    set_classes(world, {"name": "standard", "keep": "11d", "atLeast": "10d"})
    await settle_all(world, days=8)
    assert read_retention_days(world) == 12, "nobody has consented to 11 days"


async def test_the_report_promises_a_new_record_no_more_than_the_topics_own_retention(world: World) -> None:
    window = await open_window(world, "payments")
    await settle_all(world, days=100)
    restore_topic(world, window)
    await settle_all(world)
    config = await describe_config(world, read_config(world))
    own = all_overrides(world.context.index).own(CLUSTER, await describe_topic(world), config)
    kept = KeptTopic.of(read_config(world), DeletionDelays(), None, {key: one.value for key, one in own.items()})
    assert (read_retention_days(world), kept.shortest_ms) == (400 + 100 + 7, 365 * DAY)


async def test_a_hold_says_that_consumed_records_go_at_its_end(world: World) -> None:
    rule = {"groups": ["billing"], "atMost": "14d", "whileDiskBelow": "80%"}
    await put_used_topic(world, None, retention={"class": "standard", "untilConsumedBy": rule})
    case = hold(world)
    await settle_all(world)
    assert "orders: consumed records older than 7d, and unconsumed ones too if a disk reaches 80%" in world.message(
        case
    )


async def test_less_time_for_unconsumed_records_needs_confirmation_meanwhile_too(world: World) -> None:
    def wait_for(at_most: str) -> None:
        put_topic(
            world, None, retention={"class": "standard", "untilConsumedBy": {"groups": ["billing"], "atMost": at_most}}
        )

    window = await open_window(world)
    await settle_all(world, days=2)
    restore_topic(world, window)
    await settle_all(world)
    wait_for("8d")
    await settle_all(world)
    wait_for("1d")
    await settle_all(world)
    await settle_all(world, days=8)
    assert read_retention_days(world) == 7 + 8, "nobody has consented to one day"
