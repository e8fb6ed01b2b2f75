"""The losses of the primary that a standby finds in the archive, and the announcement before a kept copy is deleted."""

import pytest

from sluice.archive.format.chain import FAN_OUT, commit_name
from sluice.archive.format.summaries import cover_commits
from sluice.engine.standby.lost_records import announce_deletions, note_primary_losses
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import Gap, GapCause
from sluice.plan.standby.record import PrimaryLoss, SavedOffset, VanishedGroup
from tests.unit.engine.standby.standby_passes import (
    START,
    add_copy,
    approve_failover,
    archive,
    change_record,
    identify,
    make_pass_world,
    read_topic,
    set_notes,
)


@pytest.fixture
async def world():
    world = await make_pass_world()
    await add_copy(world)
    await add_copy(world, "clicks")
    return world


async def lose(world, first, name="orders", cause=GapCause.REPLACED, **options):
    world.writer.add_gap(Gap(identify(world, name), first, 16, cause))
    return (await archive(world, **options)).number


async def find_losses(world):
    await note_primary_losses(world.step)
    return {place.topic: (loss.first, loss.commit) for place, loss in world.step.record.losses.items()}


async def test_each_partition_has_the_state_before_its_own_first_loss(world):
    before = await archive(world, groups={"books": {identify(world): 15, identify(world, "clicks"): 11}})
    await lose(world, 14, groups={"books": {identify(world, "clicks"): 12}})
    await lose(world, 13, "clicks")
    await lose(world, 11)
    assert await find_losses(world) == {"orders": (14, before.number), "clicks": (13, before.number + 1)}
    saved = {"books": SavedOffset(15, "")}
    assert read_topic(world).losses == {0: PrimaryLoss(14, before.number, before.point.time_ms, START, saved)}
    assert read_topic(world, "clicks").losses[0].groups == {"books": SavedOffset(12, "")}


async def test_a_loss_is_reported_once_and_for_its_own_topic(world):
    assert (await find_losses(world), world.events) == ({}, [])
    await lose(world, 14)
    for _ in range(2):
        await find_losses(world)
    (message,) = world.find_events("RecordsMissed")
    assert ("orders" in message, "clicks" in message) == (True, False)


async def test_other_gaps_and_losses_that_the_copy_already_includes_do_not_count(world):
    await lose(world, 14, "clicks", GapCause.COMPACTED)
    set_notes(world, commit=await lose(world, 14))
    assert await find_losses(world) == {}


async def test_the_partition_that_is_furthest_behind_decides_where_the_search_starts(world):
    number = await lose(world, 14)
    set_notes(world, "clicks", commit=(await archive(world)).number)
    assert await find_losses(world) == {"orders": (14, number - 1)}


async def test_commits_are_searched_once(world):
    for _ in range(3):
        await archive(world)
    await find_losses(world)
    world.step.repository = await world.writer.reopen()
    world.bucket().requests.clear()
    await find_losses(world)
    assert commit_name(3) not in {name for _, name in world.bucket().requests}


async def test_a_loss_after_the_end_of_a_failover_does_not_count(world):
    approve_failover(world, last_commit=await lose(world, 14))
    await lose(world, 14, "clicks")
    assert list(await find_losses(world)) == ["orders"]


async def test_a_loss_of_the_next_primary_does_not_count(world):
    await world.writer.catalog.amend(NewTimeline(2, "another"))
    await lose(world, 14)
    assert await find_losses(world) == {}


async def test_a_stopped_worker_makes_the_operator_look_for_new_commits_and_search_again(world):
    number = await lose(world, 14, refresh=False)
    world.step.known.checks.losses_commit = number
    set_notes(world, commit=number - 1, outdated="Replaced")
    assert await find_losses(world) == {"orders": (14, number - 1)}


async def test_a_damaged_commit_does_not_hide_a_later_loss(world):
    damaged = await archive(world)
    await archive(world)
    number = await lose(world, 14)
    world.bucket().damage(commit_name(damaged.number))
    world.step.repository = await world.writer.reopen()
    assert await find_losses(world) == {"orders": (14, number - 1)}


@pytest.mark.parametrize("is_included", [False, True])
async def test_the_commits_of_a_summary_are_read_only_for_a_loss_that_the_copy_does_not_include(world, is_included):
    last = 2 * FAN_OUT
    while world.step.seen_commit < last - 1:
        await archive(world, point=False)
    await lose(world, 14)
    await world.writer.catalog.tree.summarize(cover_commits(1, last), 2)
    set_notes(world, commit=last if is_included else last - 1)
    set_notes(world, "clicks", commit=FAN_OUT)
    world.step.repository = await world.writer.reopen()
    world.bucket().requests.clear()
    assert await find_losses(world) == ({} if is_included else {"orders": (14, last - 1)})
    assert (("get", commit_name(last - 9)) in world.bucket().requests) is not is_included


async def test_the_groups_of_a_loss_include_those_that_had_vanished_and_not_expired(world):
    offsets = {identify(world).topic_id: {0: SavedOffset(12, "")}}
    change_record(
        world, vanished_groups={"kept": VanishedGroup(0, 2**60, offsets), "old": VanishedGroup(0, 1, offsets)}
    )
    await archive(world, groups={"unnoticed": {identify(world): 13}})
    await archive(world)
    await lose(world, 14)
    await find_losses(world)
    assert read_topic(world).losses[0].groups == {"kept": (12, ""), "unnoticed": (13, "")}


async def test_a_deletion_is_announced_once_and_again_after_it_was_called_off(world):
    rounds = [{"a"}, {"a", "b"}, {"a", "b"}, set(), {"a"}]
    seen = [
        (announce_deletions(world.step, names), len(world.step.known.warnings["erased copies"])) for names in rounds
    ]
    assert seen == [({"a"}, 1), ({"b"}, 1), (set(), 1), (set(), 0), ({"a"}, 1)]
    assert len(world.find_events("RecordsMissed")) == 3
