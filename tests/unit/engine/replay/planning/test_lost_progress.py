"""What an earlier spec has copied can't be known any more, or says nothing about the topics that are there now."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import World
from sluice.journal.ledger import LedgerState
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.progress import CommittedPosition
from tests.unit.engine.replay.planning.failed_replays import SAID, SKIPS, WHOLE, leave_failed_replay, message, ranges
from tests.unit.engine.replay.replays import put_topic, recreate_topic


@pytest.fixture
def world(world: World) -> World:
    put_topic(world, schema=SAID)
    return world


@pytest.mark.parametrize("lost", ["position", "for good"])
async def test_what_nobody_knows_any_more_is_not_begun_again(world: World, lost: str) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    if lost == "position":
        del world.traces.positions_of(run_name(before))[TopicPartition("source", 1)]
    else:
        entry = world.traces.entries[before][LedgerState.STARTED]
        world.traces.entries[before][LedgerState.LOST] = replace(entry, state=LedgerState.LOST)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "Sluice can't determine how far that run got" in message(world)


async def test_a_position_that_was_set_back_before_the_range_is_not_gone_on_from(world: World) -> None:
    source = {"topic": "source", "range": {"from": {"offset": 50}}}
    before = await leave_failed_replay(world, 60, 100, 70, source=source)
    world.traces.positions_of(run_name(before))[TopicPartition("source", 0)] = CommittedPosition(offset=0)
    world.job.apply(uid="1", source=source, **SKIPS)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "Sluice can't determine how far that run got" in message(world)


async def test_what_was_copied_to_a_topic_that_is_gone_is_not_taken_for_done(world: World) -> None:
    await leave_failed_replay(world, 60, 100, 10)
    recreate_topic(world, "target")
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    assert ranges(world) == WHOLE


async def test_offsets_of_a_source_that_was_made_again_mean_other_records(world: World) -> None:
    await leave_failed_replay(world, 60, 100, 10)
    recreate_topic(world, "source")
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert (
        "one of its topics was deleted and created again since then. To copy the whole range again, delete this"
    ) in message(world)
