"""A Copy that would repeat another replay's records is refused, and one that wouldn't runs."""

import asyncio
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulation.kafka import NewRecord
from sluice.engine.replay.identity import run_name_of
from sluice.journal.ledger import LedgerState
from tests.support.plan_warnings import codes_of
from tests.unit.engine.replay.planning.failed_replays import delete
from tests.unit.engine.replay.replays import JOB, put_cluster, write_records

JANE = {"key": {"exact": ["jane"]}}
JOE = {"key": {"exact": ["joe"]}}
ACCEPT = "spec.accept: [CopiedBefore]"


async def apply(world, name, **spec):
    """Create a ReplayJob, and reconcile it until it runs, waits or has ended. Returns its phase."""
    world.job.key = JOB._replace(name=name)
    world.job.apply(uid=f"{name}-{world.kubernetes.version}", ordering="AcceptReordering", **spec)
    await world.job.reconcile(2)
    return world.job.phase


async def copy(world, name, offset=100, **spec):
    """Run a replay up to an offset of each partition. Ten records in the target stand for its copies."""
    assert await apply(world, name, **spec) == "Running", world.job.message()
    world.traces.at(offset, offset, offset)
    write_records(world, 10, topic="target")
    await world.job.reconcile()
    world.now += timedelta(minutes=1)


async def test_the_same_copy_under_another_name_is_refused_with_its_solution(world):
    await copy(world, "first")

    phase = await apply(world, "second")

    assert phase == "Refused"
    assert "ReplayJob ns/first copied 300 of these offsets" in world.job.message()
    assert world.job.message().index("spec.skipPresent") < world.job.message().index(ACCEPT)


@pytest.mark.parametrize(
    ("name", "spec", "code"),
    [
        ("second", {"accept": ["CopiedBefore"]}, "CopiedBefore"),
        ("first", {"runId": "again"}, "RepeatsPossible"),
        ("second", {"skipPresent": {"by": "Header", "header": "id"}}, "CopiedUnlessPresent"),
    ],
)
async def test_a_repeat_that_is_requested_or_guarded_runs_with_a_warning(world, name, spec, code):
    await copy(world, "first")
    await delete(world)

    phase = await apply(world, name, **spec)

    assert phase == "Running"
    assert code in codes_of(world.job.status)


@pytest.mark.parametrize(("provenance", "phase"), [("Headers", "Running"), ("None", "Refused")])
async def test_skipping_by_provenance_needs_earlier_copies_with_provenance_headers(world, provenance, phase):
    await copy(world, "first", provenance=provenance)

    assert await apply(world, "second", skipPresent={"by": "Provenance"}) == phase


async def test_skipping_present_records_does_not_help_beside_a_replay_that_is_still_copying(world):
    await copy(world, "first", 50, provenance="Headers")

    assert await apply(world, "second", skipPresent={"by": "Provenance"}) == "Refused"


@pytest.mark.parametrize("is_deleted", [False, True], ids=["object exists", "object is gone"])
@pytest.mark.parametrize(
    ("first", "second", "phase", "is_warned"),
    [
        (JANE, JOE, "Running", False),
        (JANE, {"value": {"cel": "value.amount > 1"}}, "Running", True),
        (JANE, {"key": {"exact": ["joe", "jane"]}}, "Refused", False),
        (JANE, None, "Refused", False),
        (None, JANE, "Refused", False),
    ],
)
async def test_two_filters_are_refused_only_if_they_provably_overlap(
    world, first, second, phase, is_warned, is_deleted
):
    await copy(world, "first", select=first)
    if is_deleted:
        await delete(world)

    assert await apply(world, "second", select=second) == phase
    assert ("RepeatsPossible" in codes_of(world.job.status)) == is_warned


async def copy_german_order(world, writer=None):
    """Run a replay whose only copy is an order of 500, which a worker or another ``writer`` commits."""
    assert await apply(world, "first", select={"value": {"cel": "value.country == 'DE'"}}) == "Running"
    transaction = world.kafka.begin(writer or f"{run_name_of(world.resource(world.job.key))}-0")
    world.kafka.produce("target", 0, NewRecord(b"k", b'{"country": "DE", "amount": 500}'), transaction=transaction)
    world.kafka.commit(transaction)
    world.traces.at(100, 100, 100)
    await world.job.reconcile_until("Completed")
    world.now += timedelta(minutes=1)


@pytest.mark.parametrize("is_deleted", [False, True], ids=["object exists", "object is gone"])
@pytest.mark.parametrize(
    ("cel", "phase"),
    [
        ("value.amount > 100", "Refused"),
        ("value.amount > 1000", "Running"),
        ("value.country == 'FR'", "Running"),
        ("value.missing > 100", "Running"),
        ("offset < 1", "Running"),
        ("value.amount >", "Refused"),
    ],
)
async def test_filters_overlap_if_one_selects_a_copy_of_the_other(world, cel, phase, is_deleted):
    await copy_german_order(world)
    if is_deleted:
        await delete(world)

    assert await apply(world, "second", select={"value": {"cel": cel}}) == phase


async def test_a_record_of_another_producer_does_not_prove_that_filters_overlap(world):
    await copy_german_order(world, writer="shop-checkout")

    assert await apply(world, "second", select={"value": {"cel": "value.amount > 100"}}) == "Running"


async def test_a_filter_that_needs_an_approval_reveals_nothing_of_the_copies_before_it_may_start(world):
    await copy_german_order(world)
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    assert await apply(world, "second", select={"value": {"cel": "value.amount > 100"}}) == "AwaitingApproval"
    put_cluster(world, {})

    await world.job.reconcile()

    assert world.job.phase == "Refused"
    assert ACCEPT in world.job.message()


@pytest.mark.parametrize(
    ("second", "filtered", "phase"), [(JANE, 9, "Refused"), (JOE, 9, "Running"), (JOE, 0, "Refused")]
)
async def test_an_entry_of_an_earlier_release_is_compared_by_its_hash_and_its_counts(world, second, filtered, phase):
    await copy(world, "first", select=JANE)
    entry = world.traces.ledger[LedgerState.COMPLETED]
    counts = replace(entry.counts, filtered=filtered)
    world.traces.ledger[LedgerState.COMPLETED] = replace(entry, filter=None, counts=counts)
    await delete(world)

    assert await apply(world, "second", select=second) == phase


@pytest.mark.parametrize(
    ("deleted_below", "has_new_records", "phase"),
    [(10, False, "Running"), (10, True, "Running"), (0, True, "Refused")],
)
async def test_copies_that_kafka_has_deleted_may_be_made_again(world, deleted_below, has_new_records, phase):
    await copy(world, "first")
    if has_new_records:
        write_records(world, 5, world.now, topic="target")
    for number in range(3):
        world.kafka.delete_records("target", number, deleted_below)

    assert await apply(world, "second") == phase


async def test_of_two_identical_copies_in_one_commit_only_one_runs(world):
    keys = [JOB._replace(name=name) for name in ("one", "other")]
    for key in keys:
        world.job.key = key
        world.job.apply(uid=key.name)

    for _ in range(2):
        await asyncio.gather(*map(world.try_reconcile, keys))

    assert sorted(world.status(key)["phase"] for key in keys) == ["Refused", "Running"]


async def test_a_plan_that_starts_late_does_not_repeat_what_was_copied_in_the_meantime(world):
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    assert await apply(world, "late") == "AwaitingApproval"
    put_cluster(world, {})
    world.now += timedelta(minutes=1)
    await copy(world, "urgent", accept=["CopiedBefore"])

    world.job.key = JOB._replace(name="late")
    await world.job.reconcile()

    assert world.job.phase == "Refused"
    assert "ReplayJob ns/urgent copied 300 of these offsets" in world.job.message()


@pytest.mark.parametrize(("spec", "phase"), [({}, "Refused"), ({"accept": ["CopiedBefore"]}, "Running")])
async def test_a_stopped_replay_does_not_continue_with_records_that_another_has_copied_since(world, spec, phase):
    await copy(world, "first", 40)
    await delete(world)
    await copy(world, "rest", source={"topic": "source", "range": {"from": {"offset": 40}}})

    assert await apply(world, "first", **spec) == phase


async def test_a_stopped_replay_continues_if_another_has_only_repeated_what_it_had_copied(world):
    await copy(world, "first", 40)
    await delete(world)
    await copy(world, "again", 40, source={"topic": "source", "range": {"to": {"offset": 40}}}, accept=["CopiedBefore"])

    assert await apply(world, "first") == "Running"


async def test_a_stopped_replay_is_not_refused_for_copies_that_had_expired_before_its_plan(world):
    await copy(world, "old")
    for number in range(3):
        world.kafka.delete_records("target", number, 10)
    await copy(world, "new", 40)
    await delete(world)

    assert await apply(world, "new") == "Running"


async def test_an_entry_that_this_release_cannot_read_refuses_a_copy_to_its_target(world):
    target_id = world.kafka.topics["target"].id
    world.traces.texts["completed:ns/newer/v1/0123"] = f'{{"plan": {{"targetTopicId": "{target_id}"}}}}'

    assert await apply(world, "second") == "Refused"
    assert "Upgrade the operator" in world.job.message()
