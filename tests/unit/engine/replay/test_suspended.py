"""A replay that is suspended, resumed and cancelled: what stops, what stays, and what never begins again."""

from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import World
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.ledger import LedgerState
from sluice.kafka.errors import KafkaUnreachableError
from tests.unit.engine.replay.replays import JOB, start_replay


def conditions(world: World) -> dict[str, tuple[str, str]]:
    return {c["type"]: (c["status"], c["reason"]) for c in world.job.status["conditions"]}


def message(world: World) -> str:
    return str(world.job.status["conditions"][0]["message"])


def job_suspended(world: World) -> bool:
    (key,) = world.job.workers()
    return bool(world.get(key)["spec"].get("suspend"))


async def suspended(world: World, **spec: Any) -> None:
    await start_replay(world, **spec)
    world.traces.at(60, 60, 60)
    world.job.annotate(suspend="one")
    await world.job.reconcile()
    assert world.job.phase == "Suspended"


# -- suspend -----------------------------------------------------------------------------------------------------------


async def test_a_suspended_replay_has_its_workers_stopped_and_says_how_far_it_is(world: World) -> None:
    await suspended(world)
    assert job_suspended(world)
    assert conditions(world) == {
        "Ready": ("False", "Suspended"),
        "Planned": ("True", "Planned"),
        "Suspended": ("True", "Suspended"),
    }
    assert message(world) == (
        "the replay is suspended; it has processed 180 of 300 offsets and written 180 records. To continue, run "
        "kubectl sluice replay resume job -n ns (or set the annotation sluice.dev/resume with "
        "kubectl annotate --field-manager=sluice-cli)"
    )
    assert world.job.secret() is not None
    assert world.job.finalizers == ["sluice.dev/replayjob"]


async def test_a_suspended_replay_is_left_in_peace(world: World) -> None:
    await suspended(world)
    outcome = await world.job.reconcile()
    writes, did = len(world.writes), list(world.traces.did)
    await world.job.reconcile(3)
    assert outcome.requeue_after == 60
    assert (len(world.writes), world.traces.did) == (writes, did)


async def test_what_workers_commit_while_they_stop_is_told(world: World) -> None:
    await suspended(world)
    world.traces.at(70, 60, 60)
    assert (await world.job.reconcile()).requeue_after == 2
    assert world.job.status["progress"]["positions"] == [70, 60, 60]


async def test_its_positions_are_kept_from_expiring_however_long_it_rests(world: World) -> None:
    await suspended(world)
    await world.job.reconcile()
    assert "kept [0, 1, 2]" not in world.traces.did  # its workers have just committed
    for _ in range(2):
        world.traces.did.clear()
        world.now += timedelta(minutes=10)
        await world.job.reconcile(2)
        assert world.traces.did == ["kept [0, 1, 2]"]
    world.restart()  # since when it rests isn't known
    world.traces.did.clear()
    await world.job.reconcile(2)
    assert world.traces.did == ["kept [0, 1, 2]"]


async def test_a_replay_that_is_suspended_before_it_began_is_planned_and_not_started(world: World) -> None:
    world.job.apply()
    world.job.annotate(suspend="one")
    await world.job.reconcile(3)
    assert world.job.phase == "Suspended"
    assert world.job.status["plan"]["offsets"] == 300
    assert message(world).startswith("the replay is suspended; copying hasn't started. To continue, run")
    assert (world.job.workers(), world.job.secret(), world.traces.did) == ([], None, ["entered planned"])
    world.job.annotate(resume="two")
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    assert world.job.workers()


async def test_workers_are_stopped_while_kafka_is_away(world: World) -> None:
    await start_replay(world)

    world.kafka.unreachable = True
    world.job.annotate(suspend="one")
    assert isinstance(await world.job.expect_error(), (KafkaUnreachableError, WaitingError))
    assert job_suspended(world)
    world.job.annotate(cancel="two")
    assert isinstance(await world.job.expect_error(), (KafkaUnreachableError, WaitingError))
    assert world.job.workers() == []


async def test_a_suspended_replay_whose_records_are_all_there_is_complete(world: World) -> None:
    await start_replay(world)
    world.traces.at(100, 100, 100)
    world.job.annotate(suspend="one")
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"


async def test_a_position_that_is_lost_while_it_rests_ends_it(world: World) -> None:
    await suspended(world)
    world.traces.positions.clear()
    await world.job.reconcile()
    assert conditions(world)["Failed"] == ("True", "PositionLost")


async def test_a_suspended_replay_whose_entry_is_lost_was_begun_all_the_same(world: World) -> None:
    await suspended(world)
    world.traces.ledger.clear()
    world.traces.positions.clear()
    world.restart()
    await world.job.reconcile()
    assert "starts committed" not in world.traces.did[-2:]
    assert conditions(world)["Failed"] == ("True", "PositionLost")


async def test_a_dry_run_has_nothing_to_suspend(world: World) -> None:
    world.job.apply(dryRun=True)
    world.job.annotate(suspend="one", cancel="two")
    await world.job.reconcile(2)
    assert world.job.phase == "Planned"
    assert "control" not in world.job.status


# -- resume ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("restart", [False, True])
async def test_resumed_it_goes_on_with_the_same_plan(world: World, restart: bool) -> None:
    await suspended(world)
    plan, told = world.job.status["plan"], world.job.plan_of_workers()
    world.job.annotate(resume="two")
    if restart:
        world.restart()
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["plan"]) == ("Running", plan)
    assert world.job.plan_of_workers() == told
    assert not job_suspended(world)
    assert set(conditions(world)) == {"Ready", "Reconciling", "Planned"}
    assert world.traces.did.count("starts committed") == 1
    world.traces.at(100, 100, 100)
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"


async def test_the_deadline_counts_anew_from_when_it_is_resumed(world: World) -> None:
    await suspended(world, activeDeadlineSeconds=60)
    world.now += timedelta(hours=1)
    await world.job.reconcile()
    assert world.job.phase == "Suspended"
    world.job.annotate(resume="two")
    await world.job.reconcile()
    world.now += timedelta(seconds=59)
    await world.job.reconcile()
    assert world.job.phase == "Running"
    world.now += timedelta(seconds=2)
    await world.job.reconcile()
    assert conditions(world)["Failed"] == ("True", "DeadlineExceeded")


async def test_who_had_the_lead_before_sees_what_another_one_did(world: World) -> None:
    await start_replay(world)
    previous = world.reconcilers
    world.restart()
    world.job.annotate(suspend="one")
    await world.job.reconcile()
    world.reconcilers, other = previous, world.reconcilers
    await world.job.reconcile()
    assert (world.job.phase, job_suspended(world)) == ("Suspended", True)
    world.job.annotate(resume="two")
    world.reconcilers = other
    await world.job.reconcile()
    assert (world.job.phase, job_suspended(world)) == ("Running", False)


async def test_an_act_is_done_once_though_its_annotation_stays(world: World) -> None:
    await suspended(world)
    world.job.annotate(resume="two")
    await world.job.reconcile(2)
    world.job.annotate(suspend="one")  # a GitOps tool puts it back
    world.restart()
    await world.job.reconcile(2)
    assert world.job.phase == "Running"
    world.job.annotate(suspend="three")
    await world.job.reconcile()
    assert world.job.phase == "Suspended"
    assert [entry.split(":")[0] for entry in world.job.status["control"]["handled"]] == ["suspend", "resume", "suspend"]


# -- cancel ------------------------------------------------------------------------------------------------------------


async def test_a_cancelled_replay_leaves_nothing_behind_and_says_how_far_it_came(world: World) -> None:
    await start_replay(world, parallelism=3)
    world.traces.at(60, 60, 60)
    world.job.annotate(cancel="one")
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"
    assert conditions(world) == {
        "Ready": ("False", "Cancelled"),
        "Stalled": ("True", "Cancelled"),
        "Failed": ("True", "Cancelled"),
    }
    assert message(world) == (
        "the replay was cancelled at 2026-11-24T00:00:00Z; it has processed 180 of 300 offsets and written 180 "
        "records. Applying the same spec again won't restart the replay. To copy the whole range again, delete this "
        "ReplayJob and apply it with another spec.runId. The target then receives the records that were already "
        "copied a second time"
    )
    assert world.job.status["progress"]["positions"] == [60, 60, 60]
    assert world.traces.did[-4:] == [
        "transactions of 3 ended",
        "entered cancelled",
        "rights taken",
        "transactions of 3 ended",
    ]
    assert (world.job.workers(), world.job.secret(), world.job.finalizers) == ([], None, [])
    assert world.traces.ledger[LedgerState.CANCELLED].counts.records == 180


@pytest.mark.parametrize("phase", ["new", "suspended"])
async def test_what_never_moved_a_record_can_be_cancelled(world: World, phase: str) -> None:
    world.job.apply()
    if phase == "suspended":
        world.job.annotate(suspend="one")
        await world.job.reconcile(2)
    world.job.annotate(cancel="two")
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"
    assert "copying hasn't started" in message(world)
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"
    assert world.job.workers() == []


async def test_applied_again_it_stays_cancelled_and_says_what_to_do(world: World) -> None:
    await start_replay(world)
    world.traces.at(60, 60, 60)
    world.job.annotate(cancel="one")
    await world.job.reconcile(2)
    world.restart()
    world.job.apply(uid="2")
    await world.job.reconcile(3)
    assert world.job.phase == "Cancelled"
    assert conditions(world)["Failed"] == ("True", "Cancelled")
    assert (
        "was cancelled at 2026-11-24T00:00:00Z, after copying 180 records. Applying the same spec again won't restart "
        "the replay. To copy the whole range again, " in message(world)
    )
    assert "another spec.runId" in message(world)
    assert (world.job.workers(), world.job.finalizers) == ([], [])


async def test_workers_that_came_back_before_it_was_let_go_are_stopped_too(world: World) -> None:
    """Somebody who didn't lead any more may have started them late."""
    await start_replay(world)
    (key,) = world.job.workers()
    body = world.get(key)
    world.job.annotate(cancel="one")
    await world.job.reconcile()
    assert world.job.phase == "Cancelled"
    world.kubernetes.put(body)
    await world.job.reconcile()
    assert (world.job.workers(), world.job.finalizers) == ([], [])


async def test_cancelled_and_deleted_at_once_it_is_not_begun_again(world: World) -> None:
    await start_replay(world)
    world.job.annotate(cancel="one")
    world.delete(JOB)
    await world.job.reconcile()
    assert world.job.finalizers == []
    world.restart()
    world.job.apply(uid="2")
    await world.job.reconcile(2)
    assert world.job.phase == "Cancelled"


async def test_deleted_without_a_word_it_goes_on_where_it_was(world: World) -> None:
    await start_replay(world)
    world.delete(JOB)
    await world.job.reconcile()
    assert LedgerState.CANCELLED not in world.traces.ledger


async def test_what_is_complete_is_not_cancelled_any_more(world: World) -> None:
    await start_replay(world)
    world.traces.at(100, 100, 100)
    world.job.annotate(cancel="one")
    await world.job.reconcile(2)
    assert world.job.phase == "Completed"
    world.job.annotate(cancel="two")
    await world.job.reconcile()
    assert world.job.phase == "Completed"


# -- whoever dies ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("asked", "phase"),
    [
        ({"suspend": "a"}, "Suspended"),
        ({"cancel": "a"}, "Cancelled"),
        ({"revoke": "a"}, "Cancelled"),
        ({"resume": "b"}, "Running"),
    ],
)
async def test_each_step_may_be_an_operators_last(
    world: World, asked: dict[str, str], phase: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    await (suspended(world) if "resume" in asked else start_replay(world))
    world.traces.at(60, 60, 60)
    world.job.annotate(**asked)
    lifetime = Lifetime(monkeypatch)
    lifetime.counts(world.context.kube, "patch", "delete", "apply", "create_if_absent")
    for survived in range(20):
        lifetime.left = survived
        world.restart()
        world.deliver(JOB)
        results = [await world.job.try_reconcile() for _ in range(2)]
        if all(isinstance(result, Outcome) for result in results):
            break
        assert all(isinstance(result, (Outcome, KilledError)) for result in results), results
    assert world.job.phase == phase
    assert len(world.job.status["control"]["handled"]) == (2 if "resume" in asked else 1)
    assert (world.job.workers() == []) is (phase == "Cancelled")
    if world.job.workers():
        assert job_suspended(world) is (phase == "Suspended")
