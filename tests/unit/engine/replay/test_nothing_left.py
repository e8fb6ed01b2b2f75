"""A changed ReplayJob whose earlier spec copied everything, and left records out, stays refused when applied again."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import World
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.offset_metadata import Counts
from tests.unit.engine.replay.planning.failed_replays import FAILS, SAID, SKIPS, delete, leave_failed_replay, message
from tests.unit.engine.replay.replays import put_topic, write_records

LEFT_OUT = (
    "and records that the earlier spec skipped aren't copied by this run (6 invalid). To copy the whole range again"
)


@pytest.fixture
def world(world: World) -> World:
    put_topic(world, schema=SAID)
    return world


async def completed_without_some(world: World) -> None:
    world.job.apply(uid="0", **SKIPS)
    await world.job.reconcile(2)
    world.traces.at(100, 100, 100)
    for place, position in world.traces.positions.items():
        world.traces.positions[place] = replace(position, counts=Counts(records=98, bytes=980, invalid=2))
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    await delete(world)


async def test_it_stays_refused_whatever_has_come_to_the_source_since(world: World) -> None:
    await completed_without_some(world)
    world.job.apply(uid="1", **FAILS)
    await world.job.reconcile()
    first = message(world)
    assert (world.job.phase, LEFT_OUT in first) == ("Refused", True)
    await delete(world)
    write_records(world, 50)
    world.job.apply(uid="2", **FAILS)
    await world.job.reconcile(2)
    assert (world.job.phase, message(world), world.job.workers()) == ("Refused", first, [])


async def test_a_dry_run_of_it_is_refused_and_enters_nothing(world: World) -> None:
    await completed_without_some(world)
    world.traces.did.clear()
    world.job.apply(uid="1", dryRun=True, **FAILS)
    await world.job.reconcile()
    assert (world.job.phase, LEFT_OUT in message(world), world.traces.did) == ("Refused", True, [])


async def test_so_does_one_whose_earlier_spec_came_to_its_end_after_the_plan_was_made(world: World) -> None:
    before = await leave_failed_replay(world, 60, 100, 10)
    world.job.apply(uid="1", **SKIPS)
    await world.job.reconcile()
    assert world.job.status["plan"]["offsets"] == 130
    positions = world.traces.positions_of(run_name(before))
    for number in range(3):  # by a worker on a node that nobody reached
        place = TopicPartition("source", number)
        positions[place] = replace(positions[place], offset=100)
    await world.job.reconcile()
    first = message(world)
    assert (world.job.phase, "copied the whole range" in first) == ("Refused", True)
    await delete(world)
    write_records(world, 50)
    world.job.apply(uid="2", **SKIPS)
    await world.job.reconcile(2)
    assert (world.job.phase, message(world), world.job.workers()) == ("Refused", first, [])
