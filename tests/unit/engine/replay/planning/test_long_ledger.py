"""The work for a Copy doesn't grow with the replays that have copied earlier ranges to its target."""

from dataclasses import replace
from unittest.mock import patch

import pytest

from sluice.journal.ledger import LedgerEntry, LedgerState
from sluice.plan.times import format_time
from tests.unit.engine.replay.planning.table_parts import add_table, apply_part, hours_ago

FAILS_EVERY = 10


async def wait_behind(world, nights):
    """A Copy waits for another, after one for each earlier night. Some of those have failed, and are deleted."""
    add_table(world)
    early = apply_part(world, "early")
    await early.reconcile_until("Running")
    entry = world.traces.ledger[LedgerState.STARTED]
    for night in range(1, nights + 1):
        start, end = hours_ago(24 * night + 24), hours_ago(24 * night)
        plan = entry.plan.model_copy(update={"planned_at": end, "from_time": start, "to_time": end})
        started = replace(entry, key=f"ns/night-{night}/v1/0123", plan=plan, at=format_time(end))
        for state in [LedgerState.STARTED] + ([LedgerState.COMPLETED] if night % FAILS_EVERY else []):
            one = replace(started, state=state)
            world.traces.texts[one.record_key] = one.to_json()
    return apply_part(world, "late")


@pytest.mark.parametrize("nights", [0, 365])
async def test_a_copy_reads_only_the_progress_of_the_replay_that_it_waits_for(world, nights):
    late = await wait_behind(world, nights)
    world.asked.clear()
    await late.reconcile()
    for_plan = world.asked["OffsetFetch"]
    world.asked.clear()

    with patch.object(LedgerEntry, "from_json", wraps=LedgerEntry.from_json) as parse:
        waiting = await late.expect_error()

    assert "ReplayJob ns/early has yet to copy" in waiting.message
    assert for_plan == 1
    assert world.asked["OffsetFetch"] == 1
    assert parse.call_count <= 2 + nights // FAILS_EVERY
