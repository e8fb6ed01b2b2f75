"""The ReplayJob reconciler: what moves nothing, what never moves twice, and what is left behind."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.replay import suspend_resume_cancel
from sluice.engine.runtime import deletion
from sluice.engine.runtime.errors import WaitingError
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.wire import transaction
from sluice.plan.replay.position.offset_metadata import Counts
from tests.unit.engine.replay.replays import (
    JOB,
    add_source,
    delete_cluster,
    make_replay_world,
    start_replay,
    write_records,
)


def condition(world: World, type_: str = "Ready") -> tuple[str, str, str]:
    found = next(c for c in world.job.status["conditions"] if c["type"] == type_)
    return found["status"], found["reason"], found["message"]


# -- what moves nothing ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("state", [LedgerState.PLANNED, LedgerState.STARTED])
async def test_a_dry_run_of_what_was_begun_shows_its_plan_and_moves_nothing(world: World, state: LedgerState) -> None:
    await start_replay(world)
    plan = world.job.status["plan"]
    for other in set(world.traces.ledger) - {state}:
        del world.traces.ledger[other]
    world.traces.did.clear()
    for key in world.job.workers():
        world.delete(key, force=True)
    world.restart()
    world.job.apply(uid="2", dryRun=True)
    await world.job.reconcile(3)
    assert world.job.phase == "Planned"
    assert world.job.status["plan"] == plan
    assert (world.job.workers(), world.traces.did, world.job.finalizers) == ([], [], [])


async def test_a_dry_run_enters_nothing(world: World) -> None:
    world.job.apply(dryRun=True)
    await world.job.reconcile(3)
    assert world.job.phase == "Planned"
    assert (world.job.workers(), world.traces.did, world.job.finalizers) == ([], [], [])


async def test_a_dry_run_says_what_it_would_come_to_and_which_record_would_end_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    world = make_replay_world(monkeypatch, judges_in_child=True)
    add_source(world, "source", 0)
    for _ in range(10):
        write_records(world, [(b"k%d" % n, b'{"n": %d}' % n) for n in range(10)])
    world.job.apply(dryRun=True, select={"value": {"cel": "value.n < 3", "onError": "Fail"}})
    await world.job.reconcile(2)
    found = world.job.status["estimate"]
    assert (found["records"], found["lookedAt"]) == (90, 160)
    assert [(one["partition"], one["offset"]) for one in found["samples"]] == [
        (0, first + n) for first in range(0, 100, 20) for n in (0, 1)
    ], "the first two of each batch that was looked at, up to ten"
    assert "key" not in found["samples"][0], "whoever may read ReplayJobs reads it"
    add_source(world, "source", [(b"k", b"no json")])
    world.job.apply(uid="2", dryRun=True, select={"value": {"cel": "value.n < 3"}})
    await world.job.reconcile(2)
    assert "source-0, offset 0" in world.job.status["estimate"]["problem"]


async def test_a_dry_run_of_a_range_inside_of_a_batch_counts_and_shows_that_range_alone(world: World) -> None:
    bounds = {"from": {"offset": 4}, "to": {"offset": 6}}
    world.job.apply(dryRun=True, source={"topic": "source", "range": bounds})
    await world.job.reconcile(2)
    found = world.job.status["estimate"]
    assert (world.job.status["plan"]["offsets"], found["records"], found["lookedAt"]) == (6, 6, 6)
    assert {one["offset"] for one in found["samples"]} == {4, 5}


# -- once --------------------------------------------------------------------------------------------------------------


async def test_a_running_replay_whose_entry_is_lost_goes_on_with_its_own_plan(world: World) -> None:
    await start_replay(world)
    world.traces.at(60, 60, 60)
    await world.job.reconcile()
    plan = world.job.status["plan"]
    world.traces.ledger.clear()
    world.traces.did.clear()
    world.restart()
    await world.job.reconcile()
    assert world.traces.did == ["entered started"]  # and no position was committed
    assert world.job.status["plan"] == plan
    assert world.job.status["progress"]["offsetsDone"] == 180


async def test_without_entry_and_positions_a_running_replay_is_lost(world: World) -> None:
    await start_replay(world)
    world.traces.ledger.clear()
    world.traces.positions.clear()
    world.restart()
    await world.job.reconcile()
    assert condition(world, "Failed")[1] == "PositionLost"


@pytest.mark.parametrize(("offsets", "told"), [(100, "this name and spec completed at"), (60, "started at")])
async def test_what_the_ledger_has_lost_and_the_audit_knows_is_not_done_again(
    world: World, offsets: int, told: str
) -> None:
    """As when the only disk with the ledger was replaced, and a GitOps tool applies what was deleted by its TTL."""
    await start_replay(world)
    world.traces.at(offsets, offsets, offsets)
    await world.job.reconcile(2)
    world.traces.ledger.clear()
    world.traces.did.clear()
    world.restart()
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert (world.job.phase, world.traces.did) == ("Refused", [])
    assert told in condition(world, "Failed")[2]
    world.job.apply(uid="3", runId="again")
    await world.job.reconcile()
    assert world.job.phase == "Planned"


async def test_a_plan_that_was_shown_stays_the_plan(world: World) -> None:
    world.job.apply()
    await world.job.reconcile()
    assert world.job.phase == "Planned"
    plan = world.job.status["plan"]
    world.traces.ledger.clear()
    world.now += timedelta(hours=1)
    world.restart()
    await world.job.reconcile()
    assert world.job.status["plan"] == plan
    assert world.traces.did[-3:] == ["entered planned", "starts committed", "entered started"]


async def test_a_plan_that_was_edited_in_the_status_is_put_right(world: World) -> None:
    await start_replay(world)
    plan = world.job.status["plan"]
    world.merge(JOB, {"status": {"plan": {"partitions": [{**plan["partitions"][0], "end": 0}]}}})
    await world.job.reconcile()
    assert (world.job.status["plan"], world.job.phase) == (plan, "Running")


@pytest.mark.parametrize("restart", [False, True])
async def test_a_position_that_went_back_ends_it_for_good(world: World, restart: bool) -> None:
    await start_replay(world)
    world.traces.at(60, 60, 60)
    world.now += timedelta(seconds=2)
    await world.job.reconcile()
    assert world.job.status["progress"]["positions"] == [60, 60, 60]
    world.traces.at(60, 59, 60)
    if restart:
        world.restart()
    await world.job.reconcile()
    assert condition(world, "Failed")[1:] == (
        "PositionLost",
        (
            "the replay's committed position in partition 1 went back from 60 to 59; continuing could copy records "
            "twice. Check which records the target contains, delete this ReplayJob, and apply it with another "
            "spec.runId and a range that starts after those records"
        ),
    )
    assert world.job.status["progress"]["positions"] == [60, 60, 60]
    await world.job.reconcile()
    assert world.job.workers() == []
    world.restart()
    world.job.apply(uid="2")
    await world.job.reconcile(3)
    assert condition(world, "Failed")[1] == "PositionLost"
    assert world.job.workers() == []


async def test_what_was_seen_counts_even_if_it_was_not_written(world: World) -> None:
    await start_replay(world)
    world.traces.at(60, 60, 60)
    await world.job.reconcile()  # too soon after the last for another write
    assert world.job.status["progress"]["positions"] == [0, 0, 0]
    world.traces.at(60, 59, 60)
    await world.job.reconcile()
    assert condition(world, "Failed")[1] == "PositionLost"


async def test_positions_at_their_ends_are_kept_from_expiring(world: World) -> None:
    await start_replay(world, parallelism=3)
    world.traces.at(100, 60, 100)
    await world.job.reconcile()
    assert world.traces.did[-1] == "entered started"
    world.now += timedelta(minutes=10)
    await world.job.reconcile(2)
    assert world.traces.did[-2:] == ["entered started", "recommitted [0, 2]"]


async def test_trying_again_after_the_target_was_made_to_take_more_takes_more(world: World) -> None:
    await start_replay(world)
    assert world.job.plan_of_workers().routes[0].max_batch_bytes == 1_000
    world.kafka.set_config("target", {"max.message.bytes": 5_000})
    world.restart()
    world.job.apply(uid="2")
    await world.job.reconcile()
    assert world.job.plan_of_workers().routes[0].max_batch_bytes == 5_000


async def test_it_is_completed_when_readers_of_the_target_see_its_last_records_too(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Until then its transactions have come to no end, though the positions in them may be seen already."""
    await start_replay(world, parallelism=3)
    world.traces.at(100, 100, 100)

    world.kafka.refuses["InitProducerId"] = "CONCURRENT_TRANSACTIONS"
    monkeypatch.setattr(transaction, "_RETRY_SECONDS", 0.0)
    assert isinstance(await world.job.expect_error(), KafkaUnreachableError)
    world.restart()  # another operator has to wait, too
    assert isinstance(await world.job.expect_error(), KafkaUnreachableError)
    assert (world.job.phase, LedgerState.COMPLETED in world.traces.ledger) == ("Running", False)
    del world.kafka.refuses["InitProducerId"]
    await world.job.reconcile()
    assert world.job.phase == "Completed"
    assert world.traces.did[-2:] == ["transactions of 3 ended", "entered completed"]


async def test_positions_that_vanish_while_a_replay_completes_are_reported_as_lost(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def delete_target(*_: object) -> None:
        world.traces.positions.clear()

    await start_replay(world)
    world.traces.at(100, 100, 100)
    monkeypatch.setattr(suspend_resume_cancel, "end_transactions", delete_target)
    await world.job.reconcile(2)
    assert condition(world, "Failed")[1] == "PositionLost"
    assert LedgerState.COMPLETED not in world.traces.ledger


# -- what is left behind -----------------------------------------------------------------------------------------------


async def test_at_its_deadline_workers_are_stopped_and_their_transactions_ended(world: World) -> None:
    await start_replay(world, parallelism=3, activeDeadlineSeconds=60)
    world.now += timedelta(seconds=61)
    await world.job.reconcile(2)
    assert condition(world, "Failed")[1] == "DeadlineExceeded"
    # In this order: whoever still runs can open another transaction until its ACLs are gone.
    assert world.traces.did[-2:] == ["rights taken", "transactions of 3 ended"]
    assert (world.job.workers(), world.job.secret(), world.job.finalizers) == ([], None, [])


async def test_what_is_completed_has_no_transaction_to_end(world: World) -> None:
    await start_replay(world)
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"
    assert world.traces.did[-1] == "rights taken"


async def test_a_deleted_job_takes_its_acls_with_it(world: World) -> None:
    await start_replay(world)
    world.delete(JOB)
    await world.job.reconcile()
    assert world.traces.did[-2:] == ["rights taken", "transactions of 1 ended"]
    assert (world.job.workers(), world.job.secret(), world.job.finalizers) == ([], None, [])


@pytest.mark.parametrize("gone", [True, False])
async def test_it_lets_go_of_a_cluster_that_goes(world: World, gone: bool) -> None:
    await start_replay(world)
    world.delete(JOB)
    delete_cluster(world, CLUSTER)
    if gone:
        world.delete(CLUSTER, force=True)
    before = list(world.traces.did)
    await world.job.reconcile()
    assert (world.traces.did, world.job.finalizers) == (before, [])


async def test_a_namespace_that_goes_takes_acls_in_a_cluster_that_stays_with_it(world: World) -> None:
    await start_replay(world)
    world.delete(Key("Namespace", "", JOB.namespace))
    world.delete(JOB)
    await world.job.reconcile()
    assert world.traces.did[-2:] == ["rights taken", "transactions of 1 ended"]
    assert world.job.finalizers == []


@pytest.mark.parametrize("how", ["unreachable", "silent", "refuses the namespace"])
async def test_a_namespace_that_goes_never_waits_for_long(
    world: World, how: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    await start_replay(world)
    world.delete(Key("Namespace", "", JOB.namespace))
    world.delete(JOB)
    if how == "unreachable":
        world.kafka.unreachable = True
    elif how == "silent":
        monkeypatch.setattr(deletion, "LAST_TRY_SECONDS", 0.01)
        world.kafka.latency = lambda: 60
    else:
        body = world.get(CLUSTER)
        body["spec"]["allowedNamespaces"] = []
        world.store(body)
    await world.job.reconcile()
    assert world.job.finalizers == []


async def test_otherwise_it_is_tried_until_nothing_is_left(world: World) -> None:
    await start_replay(world)
    world.delete(JOB)
    world.kafka.unreachable = True
    assert isinstance(await world.job.expect_error(), (KafkaUnreachableError, WaitingError))
    assert world.job.finalizers == ["sluice.dev/replayjob"]
    world.kafka.unreachable = False
    await world.job.reconcile()
    assert world.job.finalizers == []


async def test_another_pace_reaches_workers_that_run_and_is_no_other_plan(world: World) -> None:
    world.job.apply(pace={"recordsPerSecond": 100})
    await world.job.reconcile(3)
    assert json.loads(world.job.pace_of_workers()) == {"records": 100}
    before = world.job.status["plan"]["hash"]
    world.job.apply(status=world.job.status, pace={"recordsPerSecond": 100, "bytesPerSecond": 2048})
    await world.job.reconcile()
    assert json.loads(world.job.pace_of_workers()) == {"records": 100, "bytes": 2048}
    world.job.apply(status=world.job.status)
    await world.job.reconcile()
    assert json.loads(world.job.pace_of_workers()) == {}
    assert world.job.status["plan"]["hash"] == before
    assert world.job.phase == "Running"


async def test_workers_run_where_the_spec_says_by_now(world: World) -> None:
    """Such as on machines with a taint, of which nobody thought before they didn't start."""
    await start_replay(world)
    world.traces.at(60, 10, 10)
    world.traces.did.clear()
    world.job.apply(status=world.job.status, template={"tolerations": [{"key": "batch"}]})
    await world.job.reconcile()
    (workers,) = world.job.workers()
    assert world.get(workers)["spec"]["template"]["spec"]["tolerations"][0] == {"key": "batch"}
    writes = len(world.writes)
    await world.job.reconcile()
    assert (len(world.writes), world.traces.did) == (writes, [])
    assert world.job.phase == "Running"


async def test_a_changed_backoff_limit_holds_for_workers_that_run_already(world: World) -> None:
    await start_replay(world, backoffLimit=1)
    (workers,) = world.job.workers()
    uid = world.get(workers)["metadata"]["uid"]
    world.job.edit(backoffLimit=9)
    await world.job.reconcile()
    assert world.job.workers() == [workers]
    assert (world.get(workers)["metadata"]["uid"], world.get(workers)["spec"]["backoffLimit"]) == (
        uid,
        9,
    )
    writes = len(world.writes)
    await world.job.reconcile()
    assert len(world.writes) == writes


async def test_workers_are_let_skip_what_retention_deleted_and_the_end_says_how_much(world: World) -> None:
    await start_replay(world, source={"topic": "source", "onExpired": "Skip"})
    assert world.job.plan_of_workers().skip_expired
    world.traces.at(100, 100, 100)
    for place, at in world.traces.positions.items():
        world.traces.positions[place] = replace(
            at, counts=Counts.parse(Counts(records=60, expired=40).to_offset_metadata())
        )
    await world.job.reconcile(2)
    assert condition(world)[:2] == ("True", "Completed")
    assert (
        "; 120 offsets are missing, because the source's retention deleted the records before they were copied"
        in condition(world)[2]
    )
    assert world.job.status["progress"]["expired"] == 120
