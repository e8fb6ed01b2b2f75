"""A failover deletes a copy for a refill only after new workers have shown that they can start."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from sluice.engine.restore.step import RESTORE_WORKERS
from sluice.engine.standby.failover_refills import is_about_to_open, limit_refills_in_failover
from sluice.engine.standby.refill_verification import RefillFindings
from sluice.plan.standby.refill_obstacles import NO_WORKERS
from tests.unit.engine.standby.standby_passes import (
    add_copy,
    approve_failover,
    change_record,
    lose_position,
    make_pass_world,
    request_failover,
    set_notes,
)

FINDINGS = RefillFindings({"orders"}, {"clicks": "damaged"})
WAITING = (set(), FINDINGS.obstacles)


@pytest.fixture
async def world():
    """The workers have applied commit 1 to ``orders``, and the newest commit, 2, to ``clicks``."""
    world = await make_pass_world()
    await add_copy(world)
    await add_copy(world, "clicks")
    world.workers = AsyncMock()
    return world


async def limit(world, findings=FINDINGS):
    return await limit_refills_in_failover(world.step, world.workers, findings)


def put_pod(world, job, name, state, uid=None):
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": job["name"], "uid": uid or job["uid"], "controller": True}
    labels = {"batch.kubernetes.io/job-name": job["name"]}
    metadata = {"namespace": "kafka", "name": name, "labels": labels, "ownerReferences": [owner]}
    status = {"containerStatuses": [{"name": "worker", "state": {state: {}}}]}
    world.kubernetes.put({"kind": "Pod", "metadata": metadata, "status": status})


async def test_an_opening_and_a_late_erasure_count_like_a_failover(world):
    step, current = world.step, world.step.current
    assert not is_about_to_open(step)
    assert is_about_to_open(replace(step, current=replace(current, implied=current.restore_from)))
    change_record(world, has_late_erasure=True)
    assert is_about_to_open(step)


async def test_without_a_failover_nothing_is_limited_and_earlier_workers_prove_nothing(world):
    world.step.known.checks.has_replaced_workers = True
    assert (await limit(world), world.step.known.checks.has_replaced_workers) == (FINDINGS, False)


async def test_the_workers_keep_running_if_nothing_is_to_be_filled_again(world):
    request_failover(world)
    set_notes(world, commit=2)
    assert (await limit(world, RefillFindings(*WAITING)), world.workers.pause.await_count) == (WAITING, 0)


async def test_a_refill_is_blocked_if_no_worker_would_be_started(world):
    request_failover(world)
    lose_position(world)
    assert await limit(world) == WAITING
    lose_position(world, "clicks")
    assert await limit(world) == (set(), {"orders": NO_WORKERS, "clicks": "damaged"})


@pytest.mark.parametrize(
    ("approved", "is_replaced"),
    [
        (None, False),
        ({"commit": 1}, True),
        ({"commit": 2}, False),
        ({"commit": 1, "last_commit": 2}, False),
        ({"commit": 2, "left_behind": ("orders",)}, True),
    ],
)
async def test_the_workers_are_replaced_only_after_they_have_copied_what_the_failover_needs(
    world, approved, is_replaced
):
    request_failover(world)
    if approved:
        approve_failover(world, **approved)
    assert (await limit(world), world.workers.pause.await_count) == (WAITING, is_replaced)


async def test_the_refill_starts_when_all_pods_of_the_new_job_are_running(world):
    request_failover(world)
    change_record(world, parallelism=2)
    for name in ("orders", "clicks"):
        set_notes(world, name)
    assert [await limit(world) for _ in range(2)] == [WAITING] * 2
    metadata = {"namespace": "kafka", "name": RESTORE_WORKERS.objects(world.step.current.cluster).job}
    job = world.kubernetes.put({"kind": "Job", "metadata": metadata})["metadata"]
    previous = world.kubernetes.put({"kind": "Job", "metadata": metadata | {"name": "previous"}})["metadata"]
    put_pod(world, job, "previous", "running", previous["uid"])
    put_pod(world, job, "first", "running")
    put_pod(world, job, "second", "waiting")
    assert await limit(world) == WAITING
    put_pod(world, job, "second", "running")
    assert (await limit(world), world.workers.pause.await_count) == (FINDINGS, 1)
