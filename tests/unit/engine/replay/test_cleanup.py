"""What is removed after a replay has ended or its object was deleted, and when the object itself expires."""

from contextlib import suppress
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World, before_next_write, refuse_writes
from sluice.api.objects import Key
from sluice.api.replay import ReplayPhase
from sluice.engine.replay.cleanup import clean_up_deleted, clean_up_ended, delete_if_expired
from sluice.engine.replay.identity import objects_of
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import ConflictError, KubeError
from sluice.plan.times import format_time
from tests.unit.engine.replay.replays import JOB, LOGIN, add_traced_kafka, delete_cluster, put_cluster, start_replay
from tests.unit.engine.replay.target_cluster import TARGET
from tests.unit.engine.replay.target_cluster import cluster as put_target_cluster

FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"
FINALIZER = "sluice.dev/replayjob"


@pytest.fixture
def world(world: World) -> World:
    put_cluster(world, LOGIN)
    return world


def describe_job(world: World, phase: str | None = None, **status):
    """The ReplayJob, as if its status were different."""
    job = world.resource(JOB)
    return replace(job, status=job.status.model_copy(update=status | ({"phase": ReplayPhase(phase)} if phase else {})))


def list_fencings(traces) -> list[str]:
    return [effect for effect in traces.did if effect.startswith("transactions")]


@pytest.mark.parametrize(
    ("phase", "containers", "keeps_job"),
    [("Completed", 1, True), ("Completed", 2, False), ("Failed", 1, False), ("Cancelled", 1, False)],
)
async def test_an_ended_replay_loses_its_access_and_keeps_only_workers_that_end_by_themselves(
    world, phase, containers, keeps_job
):
    await start_replay(world)
    world.job.put_pod("worker", {"phase": "Running"})
    world.kubernetes.merge(
        "Pod", "ns", "worker", {"spec": {"containers": [{"name": f"c{n}"} for n in range(containers)]}}
    )
    facts = world.traces.facts
    await clean_up_ended(world.context, describe_job(world, phase))
    assert (bool(world.job.workers()), world.job.secret(), world.traces.scram, world.job.finalizers) == (
        keeps_job,
        None,
        {},
        [],
    )
    assert (bool(list_fencings(world.traces)), world.traces.facts) == (phase != "Completed", facts)


@pytest.mark.parametrize("clean_up", [clean_up_ended, clean_up_deleted])
async def test_a_replay_without_its_finalizer_is_not_cleaned_up_again(world, clean_up):
    await start_replay(world)
    await clean_up(world.context, replace(describe_job(world, "Failed"), finalizers=()))
    assert all((world.job.workers(), world.job.secret(), world.traces.scram))


@pytest.mark.parametrize("clean_up", [clean_up_ended, clean_up_deleted])
@pytest.mark.parametrize("reads_archive", [False, True])
async def test_the_access_to_an_archive_ends_even_while_the_cluster_is_read_only(world, clean_up, reads_archive):
    put_cluster(world, LOGIN | {"readOnly": True})
    world.job.apply(source={"topic": "source", **({"archive": {"name": "main"}} if reads_archive else {})})
    world.merge(JOB, {"metadata": {"finalizers": [FINALIZER]}})
    grant = Key("Secret", "ns", objects_of(world.resource(JOB)).grant)
    world.put_secret("ns", grant.name, {})
    await clean_up(world.context, describe_job(world, "Failed"))
    assert (world.exists(grant), bool(world.job.finalizers)) == (not reads_archive, clean_up is clean_up_ended)


async def test_a_read_only_source_keeps_only_its_own_login_and_that_is_reported(world):
    there = add_traced_kafka(world, "other:9092")
    put_target_cluster(world, LOGIN)
    await start_replay(world, **TARGET)
    put_cluster(world, LOGIN | {"readOnly": True})
    await clean_up_ended(world.context, describe_job(world, "Failed"))
    assert (len(world.traces.scram), there.scram, world.job.secret(), world.job.finalizers) == (1, {}, None, [])
    assert "ReadOnly" in [event["reason"] for event in await world.flush_events()]


async def test_only_the_target_has_transactions_and_ledger_entries_of_a_deleted_replay(world):
    there = add_traced_kafka(world, "other:9092")
    put_target_cluster(world, LOGIN)
    await start_replay(world, **TARGET)
    await clean_up_deleted(world.context, describe_job(world))
    assert (world.traces.did, len(list_fencings(there)), world.job.workers()) == (["rights taken"], 1, [])


@pytest.mark.parametrize(("status", "workers"), [({}, 3), ({"plan": None}, 1)])
async def test_the_transactions_of_all_planned_workers_end_and_without_a_plan_those_of_the_spec(world, status, workers):
    await start_replay(world, parallelism=3)
    world.job.edit(parallelism=1)
    await clean_up_ended(world.context, describe_job(world, "Failed", **status))
    assert list_fencings(world.traces) == [f"transactions of {workers} ended"]


async def test_a_cancellation_is_recorded_before_a_revocation_that_fails(world):
    await start_replay(world)
    world.job.annotate(cancel="1")
    world.traces.refuse_access(FORBIDDEN)
    with pytest.raises(KafkaRefusedError):
        await clean_up_deleted(world.context, describe_job(world))
    assert (world.traces.did[-1], world.job.finalizers) == ("entered cancelled", [FINALIZER])


@pytest.mark.parametrize(("has_secret", "has_started"), [(True, False), (False, True), (False, False)])
async def test_a_refused_revocation_blocks_the_deletion_unless_no_credentials_were_created(
    world, has_secret, has_started
):
    await start_replay(world)
    if not has_secret:
        world.delete(*world.job.list_keys("Secret"))
    world.traces.refuse_access(FORBIDDEN)
    job = describe_job(world) if has_started else describe_job(world, start_time=None)
    with suppress(KafkaRefusedError):
        await clean_up_deleted(world.context, job)
    assert bool(world.job.finalizers) == (has_secret or has_started)


async def test_the_secret_stays_as_the_record_of_a_login_in_a_cluster_that_is_being_deleted(world):
    await start_replay(world)
    delete_cluster(world, CLUSTER)
    world.kubernetes.journal.clear()
    await clean_up_deleted(world.context, describe_job(world))
    assert (len(world.traces.scram), world.job.finalizers) == (1, [])
    assert "Secret" not in {entry.key.kind for entry in world.kubernetes.journal}


@pytest.mark.parametrize("failing", [None, "Kafka", "Kubernetes"])
async def test_a_namespace_that_is_being_deleted_waits_for_kubernetes_but_not_for_kafka(world, failing):
    await start_replay(world)
    world.kubernetes.runs_controllers = False
    world.kubernetes.delete("Namespace", "", "ns")
    if failing == "Kafka":
        world.traces.refuse_access(FORBIDDEN)
    elif failing == "Kubernetes":
        refuse_writes(world.kubernetes, *world.job.list_keys("Secret"), 403, "Forbidden", "no")
    with suppress(KubeError):
        await clean_up_deleted(world.context, describe_job(world))
    assert (bool(world.traces.scram), bool(world.job.finalizers)) == (failing == "Kafka", failing == "Kubernetes")


# The TTL


def put_ended_job(world: World, phase: str = "Completed", ttl: int | None = 60, **status) -> None:
    ended = {"phase": phase, "completionTime": format_time(world.now), **status}
    world.job.apply(status=ended, **({"ttlSecondsAfterFinished": ttl} if ttl else {}))


@pytest.mark.parametrize(("seconds", "left"), [(0, 60), (59, 1), (59.5, 0.5), (60, None), (61, None)])
async def test_a_job_is_deleted_exactly_when_its_ttl_is_over(world, seconds, left):
    put_ended_job(world)
    world.now += timedelta(seconds=seconds)
    assert (await world.job.try_reconcile(), world.exists(JOB)) == (Outcome(left), left is not None)


async def test_a_job_that_waits_for_its_ttl_confirms_an_edit_without_starting_again(world):
    put_ended_job(world)
    world.job.edit(parallelism=2)
    await world.job.reconcile()
    assert (world.job.phase, world.job.status["observedGeneration"]) == ("Completed", 2)


@pytest.mark.parametrize("obstacle", ["no TTL", "no time", "paused", "refused"])
async def test_a_job_is_kept_if_no_ttl_applies(world, obstacle):
    phase, ttl = "Refused" if obstacle == "refused" else "Completed", None if obstacle == "no TTL" else 60
    put_ended_job(world, phase, ttl, **({"completionTime": None} if obstacle == "no time" else {}))
    if obstacle == "paused":
        world.job.annotate(paused="true")
    world.now += timedelta(days=1)
    assert (await delete_if_expired(world.context, world.resource(JOB)), world.exists(JOB)) == (None, True)


async def test_a_job_that_was_applied_again_does_not_expire_in_place_of_the_old_one(world):
    put_ended_job(world)
    world.now += timedelta(days=1)
    before_next_write(world.kubernetes, lambda: world.job.apply(uid="2"))
    with pytest.raises(ConflictError):
        await delete_if_expired(world.context, world.resource(JOB))
    assert world.exists(JOB)
