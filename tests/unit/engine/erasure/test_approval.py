"""An Erasure waits for its approval, and keeps it once it is given."""

import pytest

from harness.simulated_engine.world import lose_connection
from sluice.engine.runtime.reconciler import Outcome
from sluice.plan.approval.approvers import APPROVED_BY, GLASS_BROKEN_BY
from tests.unit.engine.erasure.erasures import annotate, make_filled_world, put_erasure, read_phase, run_to_end


@pytest.mark.parametrize("record", [APPROVED_BY, GLASS_BROKEN_BY])
async def test_a_stored_approval_outlasts_its_annotation_if_the_start_is_interrupted(record):
    world = await make_filled_world(replayPolicy={"approvals": 1})
    key = put_erasure(world)
    assert await world.try_reconcile(key) == Outcome(requeue_after=60)
    assert (read_phase(world, key), "Archive" in world.message(key)) == ("AwaitingApproval", False)
    plan = world.status(key)["plan"]["hash"]
    given = {"user": "bob", "planHash": plan, "at": "2026-11-24T00:00:00Z"}
    annotate(world, key, record, [given] if record == APPROVED_BY else given | {"reason": "court order"})
    world.kafka.before_request = lambda call: call.api == "Produce" and lose_connection()
    assert isinstance(await world.try_reconcile(key), Exception)
    assert world.status(key)["approval"]["planHash"] == plan

    world.kafka.before_request = None
    world.merge(key, {"metadata": {"annotations": {record: None}}})
    await run_to_end(world, key)
    assert (read_phase(world, key), world.reasons.count("GlassBroken")) == ("ValuesErased", record == GLASS_BROKEN_BY)
