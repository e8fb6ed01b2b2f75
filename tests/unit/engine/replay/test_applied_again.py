"""A ReplayJob that is applied again, or under another name: what is done is done, and what isn't is said."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.kafka import Commit
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.api.base import DRY_RUN_OF
from sluice.api.reasons import Reason
from sluice.engine.replay import running
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.audit import AuditLog
from sluice.journal.ledger import Ledger, LedgerState
from sluice.plan.replay.ledger_key import run_name
from sluice.plan.replay.planning.duplicate_warnings import SharedOffsets, warn_of_repeats
from sluice.plan.replay.position.offset_metadata import Counts, producers_of
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import codes_of, texts_of, warnings_of
from tests.unit.engine.replay.replays import JOB, add_source, put_topic, recreate_topic, write_records


def message(world: World) -> str:
    return str(world.job.status["conditions"][0]["message"])


async def delete(world: World) -> None:
    world.delete(JOB)
    await world.job.reconcile()
    world.restart()


async def completed(world: World, **spec: Any) -> None:
    world.job.apply(uid="0", **spec)
    await world.job.reconcile(2)
    world.traces.at(100, 100, 100)
    await world.job.reconcile()
    assert world.job.phase == "Completed"


# -- the topics aren't the same any more -------------------------------------------------------------------------------


async def test_what_was_done_is_done(world: World) -> None:
    await completed(world)
    await delete(world)
    world.job.apply(uid="1")
    await world.job.reconcile()
    assert world.job.phase == "AlreadyCompleted"


@pytest.mark.parametrize(
    ("topic", "told"),
    [
        (
            "target",
            "topic target was deleted and created again since then, and nothing was copied",
        ),
        (
            "source",
            "topic source, was deleted and created again since then, and nothing was copied from the new",
        ),
    ],
)
async def test_a_topic_that_was_made_again_is_not_taken_for_the_one_that_was_filled(
    world: World, topic: str, told: str
) -> None:
    await completed(world)
    await delete(world)
    recreate_topic(world, topic)
    world.job.apply(uid="1")
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert told in message(world)
    assert "delete this ReplayJob and apply it with another spec.runId" in message(world)
    await delete(world)
    world.job.apply(uid="2", runId="again")
    await world.job.reconcile(2)
    assert world.job.phase == "Running", "the advice works"
    assert WarningCode.COPIED_BEFORE not in codes_of(world.job.status)


async def test_a_target_that_is_gone_is_waited_for(world: World) -> None:
    await completed(world)
    await delete(world)
    world.kafka.delete_topic("target")
    world.job.apply(uid="1")
    error = await world.job.expect_error()
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.TOPIC_NOT_FOUND


async def test_a_source_that_is_gone_since_all_of_it_was_copied_changes_nothing(world: World) -> None:
    await completed(world)
    await delete(world)
    world.kafka.delete_topic("source")
    world.job.apply(uid="1")
    await world.job.reconcile()
    assert world.job.phase == "AlreadyCompleted"


async def test_what_an_earlier_spec_has_done_stays_done_whatever_comes_later(world: World) -> None:
    await completed(world, source={"topic": "source", "range": {"to": {"offset": 100}}})
    for uid, more in (("1", 0), ("2", 50)):
        await delete(world)
        write_records(world, more)
        world.job.apply(uid=uid)
        await world.job.reconcile()
        assert (world.job.phase, world.job.workers()) == ("AlreadyCompleted", [])
    assert "already completed at 2026-11-24T00:00:00Z (300 records)" in message(world)


async def test_a_spec_that_continues_behind_an_earlier_one_inherits_its_producers(world: World) -> None:
    """Otherwise `SkipSuperseded` would take the earlier copies for newer records, and skip the rest of their keys."""
    world.job.apply(uid="0")
    await world.job.reconcile(2)
    world.traces.at(40, 40, 40)
    earlier = run_name(world.traces.key)
    world.kafka.commit(earlier, {("source", 0): Commit(40, Counts(records=40).to_offset_metadata(producers=[7]))})
    await delete(world)
    world.job.apply(uid="1", source={"topic": "source", "range": {"from": {"offset": 40}}})
    await world.job.reconcile(2)
    later = run_name(world.traces.key)
    assert (world.job.phase, later != earlier) == ("Running", True)
    assert producers_of(world.kafka.groups[later].commits["source", 0].metadata) == {7}


# -- the first try moved nothing ---------------------------------------------------------------------------------------


async def test_a_first_try_that_moved_nothing_is_planned_anew(world: World) -> None:
    world.job.apply()
    await world.job.reconcile()

    world.kafka.refuses["InitProducerId"] = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED"
    assert "isn't authorized for this transactional id" in str(await world.job.expect_error())
    del world.kafka.refuses["InitProducerId"]
    assert "Started" in world.traces.facts
    await delete(world)
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert world.job.phase == "Running"


@pytest.mark.parametrize("effects", range(14))
async def test_an_operator_may_die_after_each_effect_of_the_first_try(
    world: World, monkeypatch: pytest.MonkeyPatch, effects: int
) -> None:
    lifetime = Lifetime(monkeypatch)
    lifetime.counts(world.context.kube, "patch", "delete", "apply", "create_if_absent")
    lifetime.counts(Ledger, "write")
    lifetime.counts(AuditLog, "write")
    lifetime.counts(running, "commit_starts")
    world.job.apply()
    lifetime.left = effects
    for _ in range(3):
        if isinstance(await world.job.try_reconcile(), KilledError):
            break
    lifetime.left = None
    world.restart()
    await delete(world)
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert world.job.phase == "Running"


async def test_a_ledger_that_has_lost_the_end_is_not_taken_for_a_first_try(world: World) -> None:
    await completed(world)
    for state in (LedgerState.STARTED, LedgerState.COMPLETED):
        del world.traces.ledger[state]
    world.traces.positions.clear()
    await delete(world)
    world.job.apply(uid="2")
    await world.job.reconcile()
    assert world.job.phase == "Refused"


# -- changes after the end ---------------------------------------------------------------------------------------------


def generations(world: World) -> set[int]:
    """The generations that the status speaks of."""
    return {world.job.status["observedGeneration"], *(c["observedGeneration"] for c in world.job.status["conditions"])}


@pytest.mark.parametrize("phase", ["Completed", "Cancelled", "Planned", "Refused"])
async def test_what_has_ended_stays_so_when_its_pace_is_edited(world: World, phase: str) -> None:
    if phase == "Completed":
        await completed(world)
    elif phase == "Cancelled":
        world.job.apply()
        world.job.annotate(cancel="now")
        await world.job.reconcile()
    elif phase == "Planned":
        world.job.apply(dryRun=True)
        await world.job.reconcile()
    else:
        world.job.apply(validation={})
        await world.job.reconcile()
    assert world.job.phase == phase
    before = world.job.status
    world.job.edit(pace={"recordsPerSecond": 7000}, parallelism=2)
    await world.job.reconcile()
    assert generations(world) == {2}
    assert [(c["type"], c["status"]) for c in world.job.status["conditions"]] == [
        (c["type"], c["status"]) for c in before["conditions"]
    ]
    written = world.get(JOB)["metadata"]["resourceVersion"]
    await world.job.reconcile(2)
    assert world.get(JOB)["metadata"]["resourceVersion"] == written


# -- warnings ----------------------------------------------------------------------------------------------------------


async def test_a_warning_that_was_seen_to_is_gone_when_the_replay_goes_on(world: World) -> None:
    add_source(world, "source", 50)
    world.kafka.set_config("source", {"message.timestamp.after.max.ms": 10**9})
    write_records(world, 50, world.now + timedelta(days=1))
    source = {"topic": "source", "range": {"to": {"offset": 150}}}
    world.job.apply(uid="0", source=source)
    await world.job.reconcile(2)
    (refuses,) = texts_of(world.job.status, WarningCode.TIMESTAMPS_REJECTED)
    (ends,) = texts_of(world.job.status, WarningCode.END_AFTER_LATEST)
    world.traces.at(50, 50, 50)
    await delete(world)
    world.kafka.set_config("target", {"message.timestamp.after.max.ms": 10**9})
    world.job.apply(uid="1", source=source)
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert refuses not in world.job.status["plan"]["warnings"]
    assert ends in world.job.status["plan"]["warnings"], "its range ends there as before"
    world.restart()
    await world.job.reconcile()
    assert refuses not in world.job.status["plan"]["warnings"]


async def test_that_schemas_changed_since_the_plan_is_still_said_when_the_replay_goes_on(world: World) -> None:
    put_topic(world, schema={"format": "JSONSchema", "definition": '{"type": "object"}'})
    world.job.apply(uid="0", validation={})
    await world.job.reconcile()
    put_topic(world, schema={"format": "JSONSchema", "definition": "{}"})
    world.now += timedelta(hours=1)
    await world.job.reconcile(2)
    (told,) = texts_of(world.job.status, WarningCode.SCHEMAS_CHANGED)
    await delete(world)
    world.job.apply(uid="1", validation={})
    await world.job.reconcile()
    assert world.job.phase == "Running"
    assert told in world.job.status["plan"]["warnings"]


async def test_the_plan_says_who_has_copied_the_same_under_another_name(world: World) -> None:
    await completed(world)
    write_records(world, 10, topic="target")
    world.traces.rename("shop/rf/v1/0123")
    await delete(world)
    world.traces.lose_audit()
    world.job.apply(uid="1", dryRun=True, ordering="AcceptReordering")
    await world.job.reconcile()
    shared = SharedOffsets(job="shop/rf", target="target", when="by 2026-11-24T00:00:00Z", copied=300)
    assert warn_of_repeats(shared, has_own_filter=False) in warnings_of(world.job.status)


@pytest.mark.parametrize(
    ("spec", "name", "code"),
    [
        ({"dryRun": True}, "first", None),
        ({"dryRun": True}, "second", "CopiedBefore"),
        ({"dryRun": True, "runId": "2"}, "first", "RepeatsPossible"),
        ({"accept": ["CopiedBefore"]}, "first", "CopiedBefore"),
    ],
)
async def test_a_dry_run_does_not_warn_of_the_replay_that_it_stands_for(
    world: World, spec: dict[str, Any], name: str, code: str | None
) -> None:
    await completed(world)
    write_records(world, 10, topic="target")
    world.traces.rename("ns/first/v1/0123")
    await delete(world)
    world.traces.lose_audit()
    world.job.apply(uid="1", ordering="AcceptReordering", **spec)
    world.merge(JOB, {"metadata": {"annotations": {DRY_RUN_OF: name}}})
    await world.job.reconcile()
    assert {"CopiedBefore", "RepeatsPossible"}.intersection(codes_of(world.job.status)) == ({code} if code else set())


async def test_of_two_that_run_side_by_side_the_second_is_refused(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)
    world.traces.at(50, 50, 50)
    body = dict(world.get(JOB))
    body["metadata"] = {**body["metadata"], "name": "other", "uid": "other"}
    world.store(body)
    key = world.traces.key.replace("ns/job/", "ns/other/")
    world.traces.positions_of(run_name(key)).update(world.traces.positions)
    world.traces.positions.clear()
    world.traces.rename(key)
    world.restart()
    write_records(world, 50, topic="target")
    world.job.apply(uid="2", runId="mine", ordering="AcceptReordering")
    await world.job.reconcile()
    shared = SharedOffsets(job="ns/other", target="target", when="since 2026-11-24T00:00:00Z", copied=150, left=150)
    assert world.job.phase == "Refused"
    assert warn_of_repeats(shared, has_own_filter=False).text in message(world)


async def test_a_replay_beside_one_with_a_filter_is_told_of_that_filter(world: World) -> None:
    world.job.key = JOB._replace(name="uk")
    world.job.apply(uid="0", select={"key": {"exact": ["store-1"]}})
    await world.job.reconcile()
    world.job.key = JOB
    world.job.apply(uid="1", dryRun=True)
    await world.job.reconcile()
    shared = SharedOffsets(job="ns/uk", target="target", when="", copied=0, left=300, has_filter=True)
    assert warn_of_repeats(shared, has_own_filter=False) in warnings_of(world.job.status)


async def test_the_ledger_is_not_read_again_while_a_replay_runs(world: World) -> None:
    world.job.apply()
    await world.job.reconcile(2)

    world.kafka.refuses["Fetch"] = "TOPIC_AUTHORIZATION_FAILED"
    world.traces.at(50, 50, 50)
    await world.job.reconcile(3)
