"""A Rewind that skips no record says that it succeeded, and sounds like no loss. Skipped records are reported."""

from harness.simulated_engine.world import World
from tests.unit.engine.replay.loss_words import find_losses


async def test_a_rewind_that_skips_no_record_has_succeeded(world: World) -> None:
    await world.rewind.complete()
    assert world.job.message("Complete") == (
        "the Rewind succeeded: group billing was moved back by 180 offsets in total in 3 partitions of topic orders"
    )
    assert find_losses(world) == []


async def test_a_rewind_that_skips_records_reports_them(world: World) -> None:
    world.rewind.commit(70, 70, 70)
    world.rewind.apply(to={"at": "Latest"})
    await world.job.reconcile_until("Completed")
    message = world.job.message("Complete")
    assert message.startswith("the Rewind completed with warnings: group billing was moved forward by ")
    assert "records that it hasn't read" in message
