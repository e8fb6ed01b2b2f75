"""A spec with `readToEnd` added or removed is the same replay, although it has another ledger key."""

from dataclasses import replace
from datetime import timedelta

import pytest

from sluice.journal.ledger import LedgerState
from tests.unit.engine.replay.planning.failed_replays import delete, ranges
from tests.unit.engine.replay.replays import add_source, add_targets, write_records

LAST_DAYS = {"from": {"ago": "2d"}, "to": {"ago": "1h"}}

both_directions = pytest.mark.parametrize("was_set", [False, True], ids=["added", "removed"])


def source(is_set, chosen=LAST_DAYS):
    return {"topic": "source", "range": chosen | ({"readToEnd": True} if is_set else {})}


async def leave_replay(world, offset, **spec):
    """Run a replay up to an offset and delete it. Then the source gets records that a new plan would copy."""
    world.job.apply(uid=f"until-{offset}", **spec)
    await world.job.reconcile(2)
    world.traces.at(offset, offset, offset)
    await world.job.reconcile()
    await delete(world)
    write_records(world, 50, world.now)
    world.now += timedelta(hours=2)


async def apply(world, uid="second", **spec):
    world.job.apply(uid=uid, **spec)
    await world.job.reconcile(2)
    return world.job.phase


@both_directions
@pytest.mark.parametrize("chosen", [LAST_DAYS, {"overrides": [{"partition": 1, "to": {"ago": "1h"}}]}])
async def test_the_twin_of_a_completed_copy_copies_nothing(world, was_set, chosen):
    await leave_replay(world, 100, source=source(was_set, chosen))

    assert await apply(world, source=source(not was_set, chosen)) == "AlreadyCompleted"


@both_directions
async def test_the_twin_of_a_cancelled_copy_of_several_topics_is_cancelled(world, was_set):
    add_source(world, "more")
    add_targets(world, "more-copy")
    topics = [{"topic": "source"}, {"topic": "more", "to": {"ago": "1h"}}]
    target = {"topics": [{"source": "source", "topic": "target"}, {"source": "more", "topic": "more-copy"}]}
    sources = {True: {"topics": topics, "range": {"readToEnd": True}}, False: {"topics": topics}}
    await apply(world, "first", source=sources[was_set], target=target)
    world.job.annotate(cancel="now")
    await world.job.reconcile_until("Cancelled")
    await delete(world)

    assert await apply(world, source=sources[not was_set], target=target) == "Cancelled"


@both_directions
@pytest.mark.parametrize("has_hashes", [True, False], ids=["with hashes", "from a release without hashes"])
async def test_the_twin_of_a_begun_copy_copies_the_rest_of_the_frozen_range(world, was_set, has_hashes):
    await leave_replay(world, 40, source=source(was_set))
    if not has_hashes:
        entries = world.traces.ledger
        entries[LedgerState.STARTED] = replace(entries[LedgerState.STARTED], likeness=None)

    assert await apply(world, source=source(not was_set)) == "Running"
    assert ranges(world) == [(40, 100)] * 3


@both_directions
async def test_a_copy_that_its_twin_has_finished_is_completed(world, was_set):
    await leave_replay(world, 40, source=source(was_set))
    await leave_replay(world, 100, source=source(not was_set))

    assert await apply(world, source=source(was_set)) == "AlreadyCompleted"


@both_directions
async def test_a_twin_that_only_the_audit_log_remembers_does_not_run_again(world, was_set):
    await leave_replay(world, 100, source=source(was_set))
    world.traces.ledger.clear()

    assert await apply(world, source=source(not was_set)) == "Refused"
    assert "according to the audit log" in world.job.message()


@both_directions
async def test_the_twin_of_a_completed_redrive_sends_nothing(world, was_set):
    redrive = {"format": "Connect", "topics": [{"origin": "target"}]}
    spec = {"mode": "Redrive", "redrive": redrive, "provenance": "Headers"}
    await leave_replay(world, 100, source=source(was_set), **spec)

    assert await apply(world, source=source(not was_set), **spec) == "AlreadyCompleted"
