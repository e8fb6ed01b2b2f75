"""Changes that arrive while a Rewind is about to overwrite the offsets of its group."""

from functools import partial

import pytest

from tests.unit.engine.last_checks import DestructiveAct, list_unnoticed, reconcile_once
from tests.unit.engine.replay.replays import JOB, make_replay_world
from tests.unit.engine.replay.rewind.rewinds import add_rewind


@pytest.fixture
def rewind():
    async def plan_rewind():
        patches.undo()  # those of the previous world
        world = add_rewind(make_replay_world(patches))
        world.rewind.apply()
        await world.job.reconcile_until("Planned")
        return world

    with pytest.MonkeyPatch.context() as patches:
        yield DestructiveAct(
            prepare=plan_rewind,
            run=partial(reconcile_once, JOB),
            is_done=lambda world: 40 in world.rewind.list_offsets(),
        )


async def test_a_consumer_that_joins_at_any_time_keeps_its_offsets(rewind):
    assert await list_unnoticed(rewind, lambda world: world.rewind.join()) == []


async def test_a_rewind_can_be_cancelled_until_its_object_is_read_again(rewind):
    def cancel(world):
        world.kubernetes.merge(*JOB, {"metadata": {"annotations": {"sluice.dev/cancel": "1"}}})

    first, *others = await list_unnoticed(rewind, cancel)
    assert first == "get ReplayJob"
    # The other requests save the offsets in the ledger, and write to the audit log.
    assert not [request for request in others if request.endswith("ReplayJob") or request == "DescribeGroups"]
