"""A changed ReplayJob whose earlier spec copied everything, and left records out, stays refused when applied again."""

from __future__ import annotations

from dataclasses import replace

import pytest

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.position.counts import Counts
from tests.unit.engine.replay.planning.test_continuation import FAILS, SAID, SKIPS, delete, message, stopped
from tests.unit.engine.replay.replay_stage import Stage, stage

LEFT_OUT = "and records that the earlier spec left out aren't copied now (6 invalid). To copy the whole range again"


@pytest.fixture
def here(monkeypatch: pytest.MonkeyPatch) -> Stage:
    made = stage(monkeypatch)
    made.topic(schema=SAID)
    return made


async def completed_without_some(here: Stage) -> None:
    here.apply(uid="0", **SKIPS)
    await here.reconcile(2)
    here.traces.at(100, 100, 100)
    for place, position in here.traces.positions.items():
        here.traces.positions[place] = replace(position, counts=Counts(98, 980, invalid=2))
    await here.reconcile()
    assert here.status["phase"] == "Completed"
    await delete(here)


async def test_it_stays_refused_whatever_has_come_to_the_source_since(here: Stage) -> None:
    await completed_without_some(here)
    here.apply(uid="1", **FAILS)
    await here.reconcile()
    first = message(here)
    assert (here.status["phase"], LEFT_OUT in first) == ("Refused", True)
    await delete(here)
    here.write(50)
    here.apply(uid="2", **FAILS)
    await here.reconcile(2)
    assert (here.status["phase"], message(here), here.workers()) == ("Refused", first, [])


async def test_a_dry_run_of_it_is_refused_and_enters_nothing(here: Stage) -> None:
    await completed_without_some(here)
    here.traces.did.clear()
    here.apply(uid="1", dryRun=True, **FAILS)
    await here.reconcile()
    assert (here.status["phase"], LEFT_OUT in message(here), here.traces.did) == ("Refused", True, [])


async def test_so_does_one_whose_earlier_spec_came_to_its_end_after_the_plan_was_made(here: Stage) -> None:
    before = await stopped(here, 60, 100, 10)
    here.apply(uid="1", **SKIPS)
    await here.reconcile()
    assert here.status["plan"]["offsets"] == 130
    positions = here.traces.positions_of(run_name(before))
    for number in range(3):  # by a worker on a node that nobody reached
        place = TopicPartition("source", number)
        positions[place] = replace(positions[place], offset=100)
    await here.reconcile()
    first = message(here)
    assert (here.status["phase"], "copied the whole range" in first) == ("Refused", True)
    await delete(here)
    here.write(50)
    here.apply(uid="2", **SKIPS)
    await here.reconcile(2)
    assert (here.status["phase"], message(here), here.workers()) == ("Refused", first, [])
