"""Workers whose owner is no ReplayJob: here a Topic, as if it were copied to an archive."""

import re
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine import workers as package
from sluice.engine.replay.identity import REPLAY_WORKERS
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.workers.credentials import WorkerCredentials, revoke_workers
from sluice.engine.workers.jobs import WorkerJobs, delete_worker_job, suspend_worker_job
from sluice.engine.workers.listener_choice import find_routes
from sluice.engine.workers.orphaned_credentials import OrphanedCredentials
from sluice.engine.workers.worker_set import WorkerCluster, WorkerKind, WorkerPlan, WorkerSet
from sluice.manifests.metadata import decode_secret
from sluice.plan.workers.pods import JobState

ARCHIVES = WorkerKind("Topic", "archive", lambda owner: str(owner.key))
PLAN = WorkerPlan('{"topic": "orders"}', shards=2)


@pytest.fixture
def world():
    """Sluice logs in by SCRAM, so workers get a password of their own."""
    made = World(TopicReconciler)
    made.kafka.set_password("boss", "secret", "SCRAM-SHA-512")
    made.kafka.super_users.add("User:boss")
    made.put_secret(CLUSTER.namespace, "login", {"username": "boss", "password": "secret"})
    login = {"type": "SCRAM-SHA-512", "secretName": "login"}
    made.merge(CLUSTER, {"spec": {"external": {"tls": {}, "authentication": login}}})
    made.context.clusters.invalidate(CLUSTER)
    return made


@pytest.fixture
def workers(world):
    owner = world.context.index.resource(world.put("Topic", "orders", {"partitions": 2}))
    clusters = [WorkerCluster(cluster=owner.spec.cluster_ref, reads=("orders",))]
    return WorkerSet(
        kind=ARCHIVES, owner=owner, clusters=clusters, has_started=False, template=None, backoff_limit=3, quota=1000.0
    )


async def grant(world, workers):
    routes = await find_routes(world.context, workers, None)
    return await WorkerCredentials(world.context).grant(workers, lambda _: world.admin(), routes)


def list_users(world):
    return {name for name, passwords in world.kafka.credentials.items() if passwords} - {"boss"}


async def test_they_are_started_observed_suspended_and_removed_and_no_status_is_written(world, workers):
    jobs, kube = WorkerJobs(world.context), world.context.kube
    assert await jobs.observe(workers, PLAN) == JobState(exist=False)
    await jobs.set_pace(workers, "{}")
    await jobs.start(workers, PLAN)

    (key,) = world.find_keys("Job")
    job = world.get(key)
    assert job["metadata"]["ownerReferences"] == [workers.owner.owner_reference()]
    assert job["metadata"]["labels"] == {
        "app.kubernetes.io/name": "sluice-archive",
        "app.kubernetes.io/managed-by": "sluice",
        "sluice.dev/topic": "orders",
    }
    assert (job["spec"]["completions"], job["spec"]["backoffLimit"]) == (2, 3)
    files = {name: text for one in world.find_keys("ConfigMap") for name, text in world.get(one)["data"].items()}
    assert files == {"plan.json": PLAN.assignment, "pace.json": "{}"}
    assert await jobs.observe(workers, PLAN) == JobState(exist=True)

    await suspend_worker_job(kube, workers.objects, on=True)
    assert await jobs.observe(workers, replace(PLAN, assignment="")) == JobState(exist=True, suspended=True)
    assert await delete_worker_job(kube, workers.objects)
    assert await jobs.observe(workers, PLAN) == JobState(exist=False)
    assert world.events == [("orders", "Running", f"Job {key.name} was created for 2 workers")]
    assert {write.key.kind for write in world.writes} == {"ConfigMap", "Job"}


async def test_their_failure_is_returned_to_the_owner(world, workers):
    jobs = WorkerJobs(world.context)
    await jobs.start(workers, PLAN)
    (key,) = world.find_keys("Job")
    world.kubernetes.merge(*key, {"status": {"conditions": [{"type": "Failed", "status": "True", "message": "no"}]}})
    assert (await jobs.observe(workers, PLAN)).failure == (Reason.WORKER_FAILED, "the workers failed: no")
    assert workers.owner.key not in {write.key for write in world.writes}


async def test_they_get_credentials_of_their_own_and_lose_them_after_the_audit_log_knows(world, workers):
    await grant(world, workers)
    await WorkerJobs(world.context).start(workers, PLAN)
    (user,), (secret,) = list_users(world), world.find_keys("Secret", "ns")
    assert re.fullmatch("sluice-archive-[0-9a-f]{12}", user)
    assert decode_secret(world.get(secret))["username"] == user
    assert {(acl.principal, acl.name) for acl in world.acls} == {(f"User:{user}", "orders"), (f"User:{user}", user)}
    assert world.kafka.quotas[user] == {"producer_byte_rate": 1000.0}

    users_at_audit = []

    async def audit():
        users_at_audit.append(list_users(world))

    await revoke_workers(world.context, replace(workers, has_started=True), audit)
    assert users_at_audit == [{user}]
    assert (list_users(world), world.acls, world.kafka.quotas.get(user) or {}) == (set(), set(), {})
    assert world.find_keys("Job") == world.find_keys("Secret", "ns") == []


async def test_their_credentials_are_orphans_only_for_their_own_kind_and_when_the_owner_is_gone(world, workers):
    async def sweep(kind):
        orphans = OrphanedCredentials(world.context, kind)
        for _ in range(2):
            await orphans.sweep(world.context.index.resource(CLUSTER), await world.admin())
            world.now += timedelta(minutes=10)
        return list_users(world), world.acls

    await grant(world, workers)
    granted = {workers.run_name}, world.acls
    assert await sweep(REPLAY_WORKERS) == await sweep(ARCHIVES) == granted
    world.delete(workers.owner.key)
    assert await sweep(REPLAY_WORKERS) == granted
    assert await sweep(ARCHIVES) == (set(), set())


def test_the_package_does_not_name_the_replay_job():
    """Import contracts know only modules, and `api.objects` has the type `ReplayJob` beside those of all kinds."""
    sources = list(Path(package.__file__).parent.glob("*.py"))
    assert sources
    assert [source.name for source in sources if "ReplayJob" in source.read_text()] == []
