"""The Rewind reconciler: moved once, only while nobody is there, and never without a snapshot."""

import json
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from harness.simulation.lifetime import KilledError, Lifetime
from sluice.api.objects import Key
from sluice.engine.replay.rewind import observation
from sluice.engine.replay.rewind import steps as engine
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal import ledger
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.warnings.warning_codes import WarningCode
from tests.support.plan_warnings import texts_of
from tests.unit.engine.replay.replays import JOB, put_cluster, put_object, write_records


@pytest.fixture
def lifetime(monkeypatch: pytest.MonkeyPatch) -> Lifetime:
    """Of operators, in their commits and their entries in the ledger."""
    made = Lifetime(monkeypatch)
    made.counts(ledger.Ledger, "put")
    made.counts(engine, "move_positions", "remove_rewind_mark")
    return made


def group_of(world: World, namespace: str) -> None:
    """A ConsumerGroup that has the group."""
    spec = {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, "topics": ["orders"]}
    put_object(world, Key("ConsumerGroup", namespace, "billing"), spec)


# -- there -------------------------------------------------------------------------------------------------------------


async def test_planned_then_kept_then_moved_then_entered(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.list_offsets()) == ("Planned", [100, 100, 100])
    assert "snapshot" not in world.job.status["rewind"]
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]
    assert world.rewind.did == ["planned", "snapshot", "moved", "completed", "unmarked"]
    assert not world.rewind.marked
    status = world.job.status["rewind"]
    assert (status["moved"], status["backward"], status["forward"]) == (3, 180, 0)
    assert status["positions"][0] == {"topic": "orders", "partition": 0, "from": 100, "to": 40}
    snapshot = json.loads(world.traces.texts[f"snapshot:ns/{status['snapshot']}"])
    assert snapshot["positions"] == {"orders": {"0": 100, "1": 100, "2": 100}}
    assert world.job.finalizers == []


async def test_what_is_done_is_left_in_peace(world: World) -> None:
    await world.rewind.complete()
    world.rewind.did.clear()
    writes = len(world.writes)
    assert await world.job.reconcile(3) == Outcome(requeue_after=15), "it keeps the group in range"
    world.now += timedelta(days=7)
    assert await world.job.reconcile() == Outcome()
    world.restart()
    await world.job.reconcile()
    assert (world.rewind.did, len(world.writes)) == ([], writes)


async def test_a_dry_run_shows_the_plan_and_what_stands_against_it(world: World) -> None:
    world.rewind.join()
    world.rewind.apply(dryRun=True)
    await world.job.reconcile(3)
    assert (world.job.phase, world.rewind.did, world.rewind.list_offsets()) == ("Planned", [], [100, 100, 100])
    assert "this is a dry run, so nothing is changed" in world.job.message()
    assert world.job.status["rewind"]["moved"] == 3
    (active,) = texts_of(world.job.status, WarningCode.GROUP_ACTIVE)
    assert "billing-1-abc (client billing-1 at 10.0.0.7)" in active


async def test_the_dry_run_of_a_rewind_that_waits_does_not_advise_waiting(world: World) -> None:
    world.rewind.join()
    world.rewind.apply(dryRun=True, wait=600)
    await world.job.reconcile(3)
    (active,) = texts_of(world.job.status, WarningCode.GROUP_ACTIVE)
    assert active.startswith("group billing has 1 member: the Rewind waits up to 10m for you to stop the consumers")


@pytest.mark.parametrize("dry", [False, True])
async def test_a_kafka_that_is_too_old_for_the_ledger_is_told_before_anything_is_done(world: World, dry: bool) -> None:
    world.kafka.max_versions["Fetch"] = 12
    world.rewind.apply(dryRun=dry)
    error = await world.job.expect_error()
    assert isinstance(error, KafkaRefusedError)
    assert "Rewinds need Kafka 3.1 or newer" in error.message
    assert (world.rewind.did, world.traces.audit, world.rewind.list_offsets()) == ([], [], [100, 100, 100])


async def test_what_is_skipped_unread_is_said_before_and_after(world: World) -> None:
    world.rewind.commit(None, 20)
    world.rewind.apply(accept=["RecordsSkipped"])
    await world.job.reconcile_until("Planned")
    skipped = "the group skips up to 20 records that it hasn't read: 20 in orders"
    assert skipped in world.job.message("Planned")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]
    assert skipped in world.job.message("Complete")
    assert world.job.message("Complete").endswith("To undo the Rewind, run kubectl sluice replay undo job -n ns")
    assert world.job.status["rewind"]["skipped"] == 20


async def test_an_offset_beyond_the_end_is_said_when_it_is_done(world: World) -> None:
    world.rewind.apply({"offset": 5000})
    await world.job.reconcile_until("Completed")
    assert "end before offset 5000, and the group is already at the end there" in world.job.message("Complete")


@pytest.mark.parametrize("to", [{"time": "2030-01-01T00:00:00Z"}, {"shift": 5}])
async def test_a_group_that_stays_at_the_end_is_not_said_to_be_moved_there(world: World, to: dict[str, Any]) -> None:
    await world.rewind.complete(to=to)
    assert "MovedToEnd" not in world.job.status["rewind"].get("warningCodes", ())


async def test_a_partition_that_is_taken_for_a_topic_is_recognized(world: World) -> None:
    world.job.apply(mode="Rewind", rewind={"group": "billing", "to": {"offset": 1}, "topics": [{"topic": "orders-2"}]})
    await world.job.reconcile_until("Refused")
    assert "write orders:2 in a command" in world.job.message()


async def test_who_approves_reads_what_is_skipped(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.commit(None, 20)
    world.rewind.apply(accept=["RecordsSkipped"])
    await world.job.reconcile_until("AwaitingApproval")
    assert "skips up to 20 records" in world.job.message("Planned")


async def test_a_plan_of_an_earlier_release_is_carried_out(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile_until("Planned")
    (key,) = (key for key in world.traces.texts if key.startswith("planned:"))
    entry = json.loads(world.traces.texts[key])
    del entry["rewind"]["skipped"]
    world.traces.texts[key] = json.dumps(entry)
    world.restart()
    await world.job.reconcile_until("Completed")
    assert (world.rewind.list_offsets(), world.rewind.moves) == ([40, 40, 40], 1)
    assert "skipped" not in world.job.status["rewind"]


async def test_nothing_to_move_is_completed_without_a_commit(world: World) -> None:
    await world.rewind.complete(to={"at": "Latest"})
    assert world.rewind.did == ["planned", "completed"]
    assert "group billing was already at the requested offsets" in world.job.message()


async def test_without_a_snapshot_nothing_moves(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    world.kafka.set_config(ledger.TOPIC, {"cleanup.policy": "delete"})
    assert isinstance(await world.job.expect_error(), KafkaRefusedError)
    assert (world.rewind.list_offsets(), world.rewind.marked) == ([100, 100, 100], False)
    world.kafka.set_config(ledger.TOPIC, {"cleanup.policy": "compact"})
    await world.job.reconcile_until("Completed")
    assert world.rewind.moves == 1


# -- members -----------------------------------------------------------------------------------------------------------


async def test_a_group_with_members_is_refused_and_they_are_named(world: World) -> None:
    world.rewind.join()
    world.rewind.apply()
    await world.job.reconcile(2)
    assert (world.job.phase, world.rewind.did) == ("Refused", [])
    message = world.job.message("Failed")
    assert message.startswith("group billing has 1 member: stop the consumers first")
    assert "billing-1-abc (client billing-1 at 10.0.0.7)" in message


async def test_it_waits_for_a_group_to_be_empty_and_goes_on_with_where_it_is_then(world: World) -> None:
    world.rewind.join()
    world.rewind.apply({"shift": -10}, wait=60)
    assert await world.job.reconcile() == Outcome(requeue_after=2.0)
    assert world.job.phase == "Pending"
    assert "the Rewind waits until 2026-11-24T00:01:00Z for all members to leave the group" in world.job.message(
        "Reconciling"
    )
    world.now += timedelta(seconds=50)
    world.restart()
    await world.job.reconcile()
    assert world.job.phase == "Pending"
    world.rewind.commit(90)
    world.rewind.leave()
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [80, 90, 90]


async def test_its_patience_has_an_end(world: World) -> None:
    world.rewind.join()
    world.rewind.apply(wait=60)
    await world.job.reconcile()
    world.now += timedelta(seconds=60)
    await world.job.reconcile()
    assert (world.job.phase, world.rewind.did) == ("Refused", [])


async def test_records_are_read_for_their_times_once_however_long_people_take_to_approve(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    looks, find = [], observation.starts_by_time

    async def starts(admin: Any, since_ms: int, *rest: Any) -> Any:
        looks.append(since_ms)
        return await find(admin, since_ms, *rest)

    monkeypatch.setattr(observation, "starts_by_time", starts)
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.apply(to={"time": "2026-11-20T00:00:00Z"})
    await world.job.reconcile_until("AwaitingApproval")
    await world.job.reconcile(3)
    assert len(looks) == 1
    world.rewind.commit(90)  # it is planned anew
    world.now += timedelta(minutes=2)
    await world.job.reconcile(3)
    assert (world.job.phase, len(looks)) == ("AwaitingApproval", 2)


async def test_the_time_that_people_take_to_approve_uses_up_none_of_its_patience(world: World) -> None:
    put_cluster(world, {}, replayPolicy={"approvals": 1})
    world.rewind.apply({"shift": -60}, wait=60, activeDeadlineSeconds=3600)
    await world.job.reconcile_until("AwaitingApproval")
    world.now += timedelta(hours=1)
    world.rewind.join()
    assert await world.job.reconcile() == Outcome(requeue_after=2.0)
    assert "the Rewind waits until 2026-11-24T01:01:00Z for all members to leave the group" in world.job.message()
    world.rewind.leave()
    await world.job.reconcile_until("AwaitingApproval")
    world.rewind.join()
    await world.job.reconcile()
    world.now += timedelta(seconds=60)
    await world.job.reconcile_until("Refused")


async def test_the_deadline_bounds_the_waiting_too(world: World) -> None:
    world.rewind.join()
    world.rewind.apply(wait=3600, activeDeadlineSeconds=30)
    await world.job.reconcile()
    world.now += timedelta(seconds=30)
    await world.job.reconcile()
    assert world.job.phase == "Failed"
    assert "activeDeadlineSeconds (30 s), and no offsets were moved" in world.job.message("Failed")


async def test_a_member_that_joins_at_the_last_moment_is_seen_by_kafka(world: World) -> None:
    world.rewind.apply(wait=60)
    await world.job.reconcile()

    def join(call: Any) -> None:
        if call.api == "OffsetCommit":
            world.kafka.before_request = None
            world.rewind.join()

    world.kafka.before_request = join
    await world.job.reconcile()
    assert world.rewind.list_offsets() == [100, 100, 100]
    await world.job.reconcile()
    assert world.job.phase == "Pending"
    world.rewind.leave()
    write_records(world, 1, topic="orders")
    world.rewind.commit(None, 101)
    world.now += timedelta(seconds=40)
    await world.job.reconcile_until("Completed")
    assert world.job.status["rewind"]["positions"][1]["from"] == 101
    assert world.rewind.moves == 1


async def test_what_it_has_done_is_seen_though_members_came_back_at_once(world: World, lifetime: Lifetime) -> None:
    world.rewind.apply(wait=3600)
    await world.job.reconcile()
    world.rewind.join()
    await world.job.reconcile()
    assert world.job.phase == "Pending"
    world.rewind.leave()
    await world.job.reconcile_until("Planned")
    lifetime.left = 1  # the snapshot, then the move
    await world.job.expect_error()
    lifetime.left = None
    world.rewind.join()
    world.restart()
    await world.job.reconcile_until("Completed")


async def test_a_group_that_moves_without_members_is_not_fought_with(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    world.rewind.commit(99)
    await world.job.reconcile()
    assert world.job.phase == "Refused"
    assert "committed by clients that aren't members" in world.job.message("Failed")


# -- once --------------------------------------------------------------------------------------------------------------


async def test_applied_again_after_the_ledger_was_lost_it_moves_nothing_either(world: World) -> None:
    await world.rewind.complete()
    world.traces.texts.clear()
    world.rewind.commit(100, 100, 100)
    world.rewind.apply(uid="2")
    await world.job.reconcile_until("Refused")
    assert world.rewind.list_offsets() == [100, 100, 100]


async def test_applied_again_it_moves_nothing_and_another_run_does(world: World) -> None:
    await world.rewind.complete()
    world.rewind.commit(100, 100, 100)
    world.rewind.apply(uid="2")
    await world.job.reconcile_until("AlreadyCompleted")
    assert world.rewind.list_offsets() == [100, 100, 100]
    assert "so nothing was moved again. To run it again, create a Rewind with another name" in world.job.message()
    assert world.job.status["rewind"]["moved"] == 3
    world.rewind.apply(uid="3", runId="again")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40, 40, 40]


@pytest.mark.parametrize("undo", [False, True])
@pytest.mark.parametrize("survived", range(9))
async def test_each_step_may_be_an_operators_last(world: World, lifetime: Lifetime, undo: bool, survived: int) -> None:
    """And if it has moved the group, consumers come and go before the next one, to where they were at first."""
    if undo:
        await world.rewind.complete()
        world.job.annotate(undo="a")
    else:
        world.rewind.apply()
    lifetime.counts(world.context.kube, "patch")
    before, start = world.rewind.moves, world.rewind.list_offsets()
    lifetime.left = survived
    for _ in range(6):
        result = await world.job.try_reconcile()
        if isinstance(result, KilledError):
            break
        assert isinstance(result, Outcome), result
    moved = world.rewind.moves > before
    if moved:
        world.rewind.commit(*start)
    lifetime.left = None
    world.restart()
    world.deliver(JOB)
    await world.job.reconcile(6)
    assert world.job.phase == ("Undone" if undo else "Completed")
    assert world.rewind.moves == before + 1
    assert not world.rewind.marked
    assert world.rewind.list_offsets() == (start if moved else [100, 100, 100] if undo else [40, 40, 40])


async def test_a_commit_that_another_rewind_died_after_is_entered_for_it(world: World, lifetime: Lifetime) -> None:
    world.rewind.apply({"offset": 20})
    await world.job.reconcile()
    lifetime.left = 1  # the snapshot, then the move
    await world.job.expect_error()
    lifetime.left = None
    world.restart()
    world.rewind.apply({"shift": 40}, uid="2", runId="other")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [60, 60, 60]
    assert world.job.status["rewind"]["positions"][0]["from"] == 20
    world.rewind.apply({"offset": 20}, uid="3")
    await world.job.reconcile_until("AlreadyCompleted")
    assert world.rewind.list_offsets() == [60, 60, 60]


# -- whose -------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("namespace", "phase"), [("ns", "Completed"), ("elsewhere", "Refused")])
async def test_a_group_of_another_namespace_is_not_ours_to_move(world: World, namespace: str, phase: str) -> None:
    group_of(world, namespace)
    world.rewind.apply()
    await world.job.reconcile_until(phase)
    if phase == "Refused":
        assert "belongs to ConsumerGroup elsewhere/billing" in world.job.message("Failed")
        assert world.rewind.did == []


async def test_a_group_of_another_namespace_remains_claimed_while_argo_cd_renames_it(world: World) -> None:
    group_of(world, "elsewhere")
    key = Key("ConsumerGroup", "elsewhere", "billing")
    tracked = {"argocd.argoproj.io/tracking-id": "shop:sluice.dev/ConsumerGroup:elsewhere/billing"}
    world.merge(key, {"metadata": {"annotations": tracked, "finalizers": ["sluice.dev/consumergroup"]}})
    world.delete(key)
    world.rewind.apply()
    await world.job.reconcile_until("Refused")
    assert "belongs to ConsumerGroup elsewhere/billing" in world.job.message("Failed")


async def test_a_share_group_has_nothing_to_move(world: World) -> None:
    world.kafka.delete_group("billing")
    world.kafka.join("billing", "orders", type="share")
    world.rewind.leave()
    world.rewind.apply()
    await world.job.reconcile_until("Refused")
    assert world.rewind.did == []


async def test_it_goes_when_its_time_has_come(world: World) -> None:
    await world.rewind.complete(ttlSecondsAfterFinished=60)
    world.now += timedelta(seconds=61)
    await world.job.reconcile()
    assert not world.exists(JOB)


@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_refused_one_outlives_its_ttl_unless_it_is_a_dry_run(world: World, dry_run: bool) -> None:
    world.rewind.apply(to={"snapshot": "unknown"}, ttlSecondsAfterFinished=60, dryRun=dry_run)
    await world.job.reconcile_until("Refused")
    assert ("despite ttlSecondsAfterFinished" in world.job.message()) != dry_run
    world.now += timedelta(days=5)
    await world.job.reconcile()
    assert world.exists(JOB) != dry_run


@pytest.mark.parametrize(("minutes", "phase"), [(25, "Completed"), (26, "Refused")])
async def test_one_that_an_outage_has_delayed_expires_after_its_wait(world: World, minutes: int, phase: str) -> None:
    world.rewind.join()
    world.rewind.apply(wait=600)
    await world.job.reconcile_until("Pending")
    world.now += timedelta(minutes=minutes)
    world.rewind.leave()
    await world.job.reconcile_until(phase)
    assert world.rewind.moves == (phase == "Completed")


async def test_the_time_of_a_suspension_does_not_count_as_a_delay(world: World) -> None:
    world.rewind.apply()
    world.job.annotate(suspend="a")
    await world.job.reconcile_until("Suspended")
    world.now += timedelta(days=5)
    world.job.annotate(resume="b")
    await world.job.reconcile_until("Completed")
    assert world.rewind.list_offsets() == [40] * 3


async def test_an_undo_that_an_outage_has_delayed_expires_and_can_be_requested_again(world: World) -> None:
    await world.rewind.complete(wait=600)
    world.rewind.join()
    world.job.annotate(undo="a")
    await world.job.reconcile()
    world.now += timedelta(days=5)
    world.rewind.leave()
    await world.job.reconcile(2)
    assert "couldn't be undone: the request expired at 2026-11-24T00:25:00Z" in world.job.message()
    assert world.rewind.list_offsets() == [40] * 3
    world.job.annotate(undo="b")
    await world.job.reconcile_until("Undone")


async def test_deleted_it_leaves_at_once(world: World) -> None:
    world.rewind.apply()
    await world.job.reconcile()
    world.delete(JOB)
    assert await world.job.reconcile() == Outcome()
    assert (world.get(JOB), world.job.workers()) == (None, [])
