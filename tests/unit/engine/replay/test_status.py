"""How often progress is written."""

from datetime import timedelta
from types import SimpleNamespace
from typing import Any

import pytest

from harness.simulated_engine.world import World
from sluice.engine.replay.running import _progress_every
from tests.unit.engine.replay.replays import JOB


async def test_progress_is_written_at_most_every_two_seconds_and_at_every_look(world: World) -> None:
    world.now += timedelta(milliseconds=900)  # of some second: parts of it count
    world.job.apply()
    pace = (await world.job.reconcile(2)).requeue_after
    assert pace == 2.0
    written: list[float] = []
    begun = world.now
    for step in range(1, 60):
        world.now = begun + timedelta(milliseconds=100 * step)
        world.traces.at(step, step, step)
        before = len(world.writes)
        again = (await world.job.reconcile()).requeue_after
        assert again == pytest.approx(2 - step % 20 / 10)  # however many looks there were in between
        if len(world.writes) > before:
            assert world.job.status["progress"]["positions"] == [step] * 3
            written.append(step / 10)
    assert written == [2.0, 4.0]
    world.now = begun + timedelta(seconds=4 + pace)
    world.traces.at(70, 70, 70)
    await world.job.reconcile()
    assert world.job.status["progress"]["recordsPerSecond"] == 45  # 90 records more than two seconds before


async def test_what_does_not_move_is_not_written(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    version = world.get(JOB)["metadata"]["resourceVersion"]
    for _ in range(3):
        world.now += timedelta(seconds=2)
        await world.job.reconcile()
    assert world.get(JOB)["metadata"]["resourceVersion"] == version


def test_large_replays_are_written_less_often() -> None:
    """Their whole plan, of up to a megabyte, is stored again each time."""
    plan = SimpleNamespace(partitions=[None] * 8_000)
    job: Any = SimpleNamespace(status=SimpleNamespace(plan=plan))
    assert _progress_every(job) == timedelta(seconds=20)
