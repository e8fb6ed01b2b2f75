"""A plan that was made by an earlier release, and begins with this one, perhaps hours later: its range stands."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.replay.planning.failed_replays import leave_failed_replay, ranges
from tests.unit.engine.replay.replays import put_topic

SAID = {"format": "JSONSchema", "definition": '{"type": "object"}'}


def more_than(amount: int) -> dict[str, Any]:
    return {"select": {"value": {"cel": f"value.amount > {amount}"}}}


@pytest.mark.parametrize("waited", [timedelta(minutes=1), timedelta(hours=5)])
async def test_what_it_copies_again_was_accepted_when_it_was_planned(world: World, waited: timedelta) -> None:
    put_topic(world, schema=SAID)
    await leave_failed_replay(world, 50, 50, 50, **more_than(100))
    # The first release planned each spec by itself, and stored nothing to compare specs by.
    known = dict(world.traces.texts)
    world.traces.texts.clear()
    world.job.apply(uid="1", **more_than(5))
    await world.job.reconcile()
    world.traces.texts.update(known)
    for entries in world.traces.entries.values():
        for state, entry in entries.items():
            entries[state] = replace(entry, likeness=None, lasting=None, confirmations=None)
    world.restart()
    world.now += waited
    await world.job.reconcile()
    assert world.job.phase == "Running", world.job.status["conditions"]
    assert ranges(world) == [(0, 100), (0, 100), (0, 100)]
