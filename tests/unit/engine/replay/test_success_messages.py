"""A replay that did all it was asked to says so, and sounds like no loss. A real shortfall is still reported."""

from dataclasses import replace
from typing import Any, Final

import pytest

from harness.simulated_engine.world import World
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.status_messages import describe_outcome
from tests.unit.engine.replay.loss_words import LOSS, find_losses
from tests.unit.engine.replay.replays import add_targets
from tests.unit.plan.replay.finished_replays import plan, progress

REDRIVE: Final[dict[str, Any]] = {
    "mode": "Redrive",
    "source": {"topic": "source"},
    "redrive": {"format": "Connect", "topics": [{"origin": "orders"}]},
    "provenance": "Headers",
}
MODES: Final = pytest.mark.parametrize("spec", [{}, REDRIVE], ids=["Copy", "Redrive"])


async def complete(world: World, spec: dict[str, Any], **counts: int) -> None:
    """Run a replay whose workers end each of the three partitions with 90 records and these ``counts``."""
    add_targets(world, "orders")
    world.job.apply(**spec)
    await world.job.reconcile(3)
    world.traces.at(100, 100, 100)
    positions = world.traces.positions
    handled = HandledOffsets(100, OffsetRanges.between(counts.get("filtered", 0), 100))
    for place, position in positions.items():
        positions[place] = replace(position, counts=Counts(records=90, **counts), handled=handled)
    await world.job.reconcile_until("Completed")


@MODES
@pytest.mark.parametrize("counts", [{}, {"filtered": 4, "superseded": 3, "present": 3}], ids=["all", "some"])
async def test_records_that_the_spec_excludes_are_no_loss(
    world: World, spec: dict[str, Any], counts: dict[str, int]
) -> None:
    await complete(world, spec, **counts)
    assert world.job.message("Complete").startswith("the replay succeeded: 270 records were copied to ")
    assert find_losses(world) == []


def test_a_range_that_ends_before_its_partition_is_no_loss() -> None:
    message = describe_outcome("again", plan(unread_from=10, to_time="2013-03-01T00:00:00Z"), progress(5))
    assert message.startswith("the replay succeeded: ")
    assert LOSS.findall(message) == []


@pytest.mark.parametrize(
    ("spec", "counter", "words"),
    [
        ({}, "expired", "30 offsets are missing"),
        ({}, "invalid", "30 records were invalid and weren't copied"),
        (REDRIVE, "exhausted", "30 dead letters had reached spec.redrive.maxReplays"),
        (REDRIVE, "unroutable", "30 dead letters couldn't be routed"),
        (REDRIVE, "unresolvable", "30 dead letters weren't sent"),
        (REDRIVE, "copies", "30 records were sent with only key and value"),
    ],
)
async def test_a_shortfall_is_reported(world: World, spec: dict[str, Any], counter: str, words: str) -> None:
    await complete(world, spec, **{counter: 10})
    message = world.job.message("Complete")
    assert message.startswith("the replay completed with warnings: 270 records were copied to ")
    assert words in message
