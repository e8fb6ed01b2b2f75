"""A Rewind of a Kafka Streams application warns of its state stores, and lists its members."""

import pytest

from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of


@pytest.mark.parametrize(("owner", "is_warned"), [("billing", True), ("billing-eu", False)])
async def test_a_dry_run_recognizes_an_application_by_its_changelog_alone(world, owner, is_warned):
    world.kafka.create_topic(f"{owner}-totals-changelog", 1, {"cleanup.policy": "compact"})
    world.kafka.commit("billing-eu", {("orders", 0): 50})
    world.rewind.apply(dryRun=True)
    await world.job.reconcile_until("Planned")
    assert (WarningCode.STATE_NOT_RESET in codes_of(world.status(world.job.key))) is is_warned


async def test_a_refusal_lists_the_members_of_a_streams_group(world):
    world.kafka.join("billing", "orders", "m1", type="streams", client_id="thread-1")
    world.rewind.apply()
    await world.job.reconcile_until("Refused")
    assert "The member is m1 (client thread-1 at" in world.message(world.job.key)
