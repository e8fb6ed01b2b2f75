"""A Rewind of a Kafka Streams application is refused if it would spoil the state stores, and lists its members."""

import pytest

from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of


@pytest.mark.parametrize(("owner", "is_warned"), [("billing", True), ("billing-eu", False)])
async def test_a_dry_run_recognizes_an_application_by_its_changelog_alone(world, owner, is_warned):
    world.kafka.create_topic(f"{owner}-totals-changelog", 1, {"cleanup.policy": "compact"})
    world.kafka.commit("billing-eu", {("orders", 0): 50})
    world.rewind.apply(dryRun=True)
    await world.job.reconcile_until("Refused" if is_warned else "Planned")
    assert (WarningCode.STATE_NOT_RESET in codes_of(world.status(world.job.key))) is is_warned


async def test_a_refusal_lists_the_members_of_a_streams_group(world):
    world.kafka.join("billing", "orders", "m1", type="streams", client_id="thread-1")
    world.rewind.apply()
    await world.job.reconcile_until("Refused")
    assert "The member is m1 (client thread-1 at" in world.message(world.job.key)


@pytest.fixture
def stateful(world):
    world.kafka.create_topic("billing-totals-changelog", 1, {"cleanup.policy": "compact"})
    world.rewind.commit(70, 70, 70)
    return world


async def test_a_move_back_is_refused_before_the_application_stops(stateful):
    stateful.rewind.join()

    stateful.rewind.apply({"time": "2026-01-01T00:00:00Z"}, wait=600)

    await stateful.job.reconcile_until("Refused")
    assert "spec.accept: [StateNotReset]" in stateful.job.message()


async def test_a_skip_needs_no_acceptance(stateful):
    await stateful.rewind.complete(to={"shift": 1})

    assert stateful.rewind.list_offsets() == [71, 71, 71]


async def test_an_accepted_move_back_is_recorded_in_the_audit_log(stateful):
    await stateful.rewind.complete(accept=["StateNotReset"])

    assert stateful.rewind.list_offsets() == [40, 40, 40]
    assert stateful.traces.audit[0]["accept"] == ["StateNotReset"]


async def test_the_acceptance_of_an_earlier_object_does_not_count(stateful):
    stateful.rewind.apply(accept=["StateNotReset"])
    await stateful.job.reconcile_until("Planned")

    stateful.rewind.apply(uid="2")

    await stateful.job.reconcile_until("Refused")
    assert stateful.rewind.moves == 0
