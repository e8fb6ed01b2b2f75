"""Dead letters that were sent or given up on the primary, before and after a promotion."""

from copy import deepcopy

import pytest

from sluice.engine.runtime.errors import ClusterStandbyError
from sluice.journal import ledger
from tests.unit.engine.restore.dead_letters import (
    GROUP,
    GROUP_SPEC,
    add_dead_letters,
    build_redrive,
    dismiss_before,
    fail,
    handle_first_four,
    list_waiting_again,
    read_waiting_groups,
    redrive_waiting,
    run_job,
)
from tests.unit.engine.restore.restores import advance, read_restore, story
from tests.unit.engine.standby.standbys import close_primary, follow, promote, read_standby, start_standby


async def take_over(world, mode, **fields):
    promote(world, mode, **fields)
    if mode == "Switchover":
        await advance(world, 1)
        await close_primary(world)
    result = await advance(world)
    assert result["standby"]["state"] == "Promoted", result
    return result


@pytest.mark.parametrize("mode", ["Switchover", "Failover"])
@story
async def test_after_a_promotion_a_redrive_sends_only_those_that_were_waiting(world, mode):
    await add_dead_letters(world)
    await handle_first_four(world)
    await start_standby(world)
    following = await follow(world)
    assert (following["groups"], list_waiting_again(following)) == (2, [])
    assert not list_waiting_again(await take_over(world, mode))
    assert await redrive_waiting(world) == ([4, 5], set())


@story
async def test_a_standby_that_opens_as_it_is_keeps_the_first_waiting_offset(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    await start_standby(world)
    await follow(world)
    await take_over(world, "Failover", openNow=f"{read_standby(world)['id']}/INC-1")
    # Its offsets aren't translated exactly, so Sluice can't rule out that earlier ones wait again.
    assert (await redrive_waiting(world, accept=["WaitingAgain"]))[0] == [4, 5]


@story
async def test_the_standby_warns_before_and_after_a_promotion_of_those_beyond_the_first_waiting_one(world):
    await add_dead_letters(world)
    await dismiss_before(world, 2)
    await run_job(world, build_redrive({"from": {"offset": 6}, "to": {"offset": 8}}))
    await start_standby(world)
    (before,) = list_waiting_again(await follow(world))
    assert "in topic dead that were sent or given up would wait again after a promotion" in before
    (after,) = list_waiting_again(await take_over(world, "Switchover"))
    assert "in topic dead that were sent or given up may wait again" in after
    assert await redrive_waiting(world, accept=["WaitingAgain"]) == ([1, 2, 3, 4, 5], {"WaitingAgain"})


@story
async def test_the_standby_warns_as_soon_as_it_has_copied_a_redrive_that_moves_no_first_waiting_offset(world):
    await add_dead_letters(world)
    await dismiss_before(world, 2)
    logs = world.kafka.topics[ledger.TOPIC].partitions
    earlier = deepcopy(logs[0])
    await run_job(world, build_redrive({"from": {"offset": 6}, "to": {"offset": 8}}))
    # Only the standby has an operator here, so the Redrive's entries are held back until the standby follows.
    entries = [(one.key, one.value) for one in logs[0].records() if one.offset >= earlier.end]
    logs[0] = earlier
    primary = await start_standby(world)
    assert not list_waiting_again(await follow(world))
    primary.produce(ledger.TOPIC, 0, *entries)
    assert list_waiting_again(await follow(world))


@story
async def test_a_skipped_dead_letter_that_was_given_up_waits_for_no_group_after_a_promotion(world):
    await add_dead_letters(world, 1)
    fail(world.kafka, 1, origin=b"refunds")
    await redrive_waiting(world, on_unroutable="Skip")
    await dismiss_before(world, 4)
    await start_standby(world)
    assert not list_waiting_again(await follow(world))
    await take_over(world, "Switchover")
    assert await redrive_waiting(world, origin="refunds") == ([], set())


@story
async def test_a_consumer_group_object_commits_nothing_on_a_standby(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    await start_standby(world)
    await follow(world)
    followed = read_waiting_groups(world.kafka)
    world.put(GROUP.kind, GROUP.name, GROUP_SPEC)
    assert isinstance((await world.reconcile(GROUP))[GROUP], ClusterStandbyError)
    assert read_waiting_groups(world.kafka) == followed
    assert followed.keys() == read_waiting_groups(world.primary).keys()


@story
async def test_sluices_own_group_doesnt_hide_that_all_others_have_vanished(world):
    await add_dead_letters(world)
    await handle_first_four(world)
    primary = await start_standby(world)
    await follow(world)
    for group in ("billing", "mail"):
        del primary.groups[group]
    await follow(world)
    assert any("keeps the last offsets of groups billing" in warning for warning in read_restore(world)["warnings"])
