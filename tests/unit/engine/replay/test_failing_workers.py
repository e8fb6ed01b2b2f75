"""A replay whose workers die is reported from the first failure, until the failed worker makes progress again."""

from datetime import timedelta

import pytest

from sluice.plan.doctor.finding import Severity
from sluice.plan.doctor.object_advice import diagnose_object
from tests.unit.engine.replay.replays import JOB, start_replay


@pytest.fixture
async def world(world):
    await start_replay(world, parallelism=3)
    for worker in range(3):
        put_worker(world, f"first-{worker}", worker, "Running", {"running": {}})
    await reconcile_later(world)
    return world


def put_worker(world, name, worker, phase, state):
    status = {"phase": phase, "containerStatuses": [{"name": "worker", "state": state}]}
    annotations = {"batch.kubernetes.io/job-completion-index": str(worker)}
    world.job.put_pod(name, status, annotations=annotations)


def kill_for_memory(world, name="first-0"):
    ended = {"exitCode": 137, "reason": "OOMKilled", "finishedAt": world.now.isoformat()}
    put_worker(world, name, 0, "Failed", {"terminated": ended})


async def reconcile_later(world):
    world.now += timedelta(seconds=10)
    await world.job.reconcile()
    return world.condition(JOB)[1]


async def list_warnings(world):
    events = await world.flush_events()
    return [one["note"] for one in events if (one["type"], one["reason"]) == ("Warning", "WorkersFailing")]


def advance_worker(world, worker):
    shards = world.resource(JOB).status.plan.shards
    world.traces.at(*(10 if shard == worker else 0 for _, shard in sorted(shards.items())))


async def test_the_first_failure_is_in_the_condition_in_an_event_and_in_the_doctors_findings(world):
    kill_for_memory(world)

    reason = await reconcile_later(world)

    assert reason == "WorkersFailing"
    assert "Pod first-0 ran out of memory (OOMKilled): increase spec.template" in world.message(JOB)
    assert await list_warnings(world) == [world.message(JOB)]
    assert [one.severity for one in diagnose_object(world.get(JOB), world.now)] == [Severity.ERROR]


async def test_each_failure_has_one_event(world):
    kill_for_memory(world)
    for _ in range(2):
        await reconcile_later(world)
    kill_for_memory(world, "second-0")

    await reconcile_later(world)

    assert len(await list_warnings(world)) == 2


@pytest.mark.parametrize(("worker", "expected"), [(0, "Running"), (1, "WorkersFailing")])
async def test_only_the_progress_of_the_failed_worker_ends_the_report(world, worker, expected):
    kill_for_memory(world)
    await reconcile_later(world)
    put_worker(world, "second-0", 0, "Running", {"running": {}})
    advance_worker(world, worker)

    assert await reconcile_later(world) == expected


@pytest.mark.parametrize(("advancing", "expected"), [(0, "Running"), (1, "WorkersFailing")])
async def test_another_operator_reports_the_same(world, advancing, expected):
    kill_for_memory(world)
    await reconcile_later(world)
    put_worker(world, "second-0", 0, "Running", {"running": {}})
    advance_worker(world, advancing)
    await reconcile_later(world)

    world.restart()

    assert await reconcile_later(world) == expected
