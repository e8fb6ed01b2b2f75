"""The deletion of workers' Jobs and plans."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World, before_next_write
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.workers.jobs import WorkerJobs, delete_worker_job
from sluice.engine.workers.worker_set import WorkerPlan
from sluice.kube.errors import ConflictError
from tests.unit.engine.workers.topic_workers import make_workers, put_config_map, put_job


@pytest.fixture
def world() -> World:
    return World()


@pytest.mark.parametrize("exists", [False, True])
async def test_the_deletion_of_a_job_reports_whether_it_existed(world, exists):
    objects = make_workers(world).objects
    if exists:
        put_job(world, objects.job)
    assert (await delete_worker_job(world.context.kube, objects), world.find_keys("Job")) == (exists, [])


@pytest.mark.parametrize(("has_started", "exists"), [(False, True), (False, False), (True, True)])
async def test_only_a_job_from_before_the_first_workers_is_somebody_elses(world, has_started, exists):
    workers = make_workers(world, has_started=has_started)
    if exists:
        put_job(world, workers.objects.job)
    await WorkerJobs(world.context).prepare(workers)
    assert (bool(world.find_keys("Job")), len(world.events)) == (has_started, int(exists and not has_started))


async def test_a_job_that_replaces_a_foreign_one_at_the_last_moment_stays(world):
    workers = make_workers(world)
    key = put_job(world, workers.objects.job)
    before_next_write(world.kubernetes, lambda: (world.delete(key), put_job(world, key.name)))
    with pytest.raises(ConflictError):
        await WorkerJobs(world.context).observe(workers, WorkerPlan("{}", 1))
    assert world.exists(key)


@pytest.mark.parametrize("end", ["ended", "lost"])
async def test_the_plan_of_an_old_route_is_deleted_only_after_its_last_pod(world, end):
    workers = make_workers(world)
    objects, jobs = workers.objects, WorkerJobs(world.context)
    job, plan, other = put_job(world, objects.job), *(put_config_map(world, objects.plan(epoch)) for epoch in (2, 3))
    labels = {"batch.kubernetes.io/job-name": objects.job}
    for pod, phase in (("done", "Succeeded"), ("last", "Running")):
        metadata = {"namespace": "ns", "name": pod, "labels": labels, "finalizers": ["example.com/keep"]}
        world.kubernetes.put({"kind": "Pod", "metadata": metadata, "status": {"phase": phase}})
    with pytest.raises(WaitingError) as raised:
        await jobs.remove_for_new_route(workers, 2)
    assert (raised.value.retry_after, world.exists(job), world.exists(plan), world.events) == (2, False, True, [])
    if end == "ended":
        world.kubernetes.merge("Pod", "ns", "last", {"status": {"phase": "Failed"}})
    else:
        world.kubernetes.delete("Pod", "ns", "last")
        world.now += timedelta(minutes=5)
    await jobs.remove_for_new_route(workers, 2)
    assert (world.find_keys("ConfigMap"), len(world.events)) == ([other], 1)
