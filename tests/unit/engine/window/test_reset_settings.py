"""Another tool resets the settings of a topic in its deletion window: the window says that records may be lost."""

from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import KilledError, edit_replies
from tests.unit.engine.window.backups import back_up
from tests.unit.engine.window.holds import hold
from tests.unit.engine.window.windows import open_window, read_config, restart_and_relist, restore_topic, settle_all

MAY_BE_LOST = "records may be lost"


@pytest.mark.parametrize("change", [{"retention.ms": None}, {"retention.bytes": "1"}, {"cleanup.policy": "compact"}])
async def test_the_window_and_the_restore_report_a_reset_that_was_repaired(world, change):
    window = await open_window(world)
    assert "All records are kept" in world.message(window)
    world.kafka.set_config("orders", change)
    await settle_all(world)
    assert read_config(world)["retention.ms"] == read_config(world)["retention.bytes"] == "-1"
    restart_and_relist(world)
    await settle_all(world, days=1)
    assert MAY_BE_LOST in world.message(window)
    assert "All records are kept" not in world.message(window)
    restore_topic(world, window)
    await settle_all(world)
    assert world.condition(window) == ("True", "Restored")
    assert MAY_BE_LOST in world.message(window)


async def test_a_reset_just_before_the_restore_is_reported(world):
    window = await open_window(world)
    world.kafka.set_config("orders", {"retention.ms": None})
    restore_topic(world, window)
    await settle_all(world)
    assert MAY_BE_LOST in world.message(window)


@pytest.mark.parametrize("lives", range(2))
async def test_a_reset_is_stored_before_it_is_repaired(world, lives):
    window = await open_window(world)
    world.kafka.set_config("orders", {"retention.ms": None})
    world.lives = lives
    with pytest.raises(KilledError):
        await world.reconcile(window)
    assert "retention.ms" not in read_config(world)
    assert ("settingsResetAt" in world.status(window)) == bool(lives)


async def test_a_reset_loses_nothing_while_a_hold_keeps_the_records(world):
    window = await open_window(world)
    hold(world)
    await settle_all(world)
    world.kafka.set_config("orders", {"retention.ms": None})
    await settle_all(world)
    assert MAY_BE_LOST not in world.message(window)


@pytest.mark.parametrize("lagging", range(3))
async def test_the_response_of_a_lagging_broker_is_no_reset(world, lagging):
    def lag_behind(reply, node):
        if node != sorted(world.kafka.brokers)[lagging] and responses:
            return
        responses.append(reply)
        for result in reply.results:
            stale = {"value": "1000"}
            result.configs = [
                SimpleNamespace(**vars(one) | stale) if one.name == "retention.ms" else one for one in result.configs
            ]

    responses = []
    window = await open_window(world)
    edit_replies(world.kafka, "DescribeConfigs", lag_behind)
    await world.reconcile(window)
    assert len(responses) > 1
    assert "settingsResetAt" not in world.status(window)


async def test_a_backup_from_before_the_restore_is_no_reset(world):
    window = await open_window(world)
    restore_backup = back_up(world)
    restore_topic(world, window)
    await settle_all(world, days=1)
    restore_backup()
    await settle_all(world, days=1)
    assert read_config(world)["retention.ms"] == "-1"
    assert MAY_BE_LOST not in world.message(window)
