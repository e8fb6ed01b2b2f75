"""What remains of the workers of a restore or a standby when they are paused or removed."""

from types import SimpleNamespace

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.restore.step import RESTORE_WORKERS, RestorePass
from sluice.engine.restore.worker_setup import RestoreWorkers
from sluice.engine.standby.workers import StandbyWorkers
from sluice.engine.workers.worker_set import epoch_of_digest
from tests.unit.engine.restore.restores import advance, restart_operator, story
from tests.unit.engine.restore.small_restores import begin_restore, make_commits
from tests.unit.engine.workers.topic_workers import put_config_map, put_job

DIGEST = "abcdef12" * 8


@pytest.fixture
async def world() -> World:
    """``world.current`` is a reconciliation of the restore, whose workers have all their Secrets and ConfigMaps."""
    world = World()
    world.current = RestorePass(
        context=world.context, cluster=world.resource(CLUSTER), admin=await world.admin(), kafka_id="cluster"
    )
    objects = world.objects = RESTORE_WORKERS.objects(world.current.cluster)
    for name in (objects.grant, objects.archive_access):
        world.put_secret("kafka", name, {})
    world.put_secret("kafka", objects.secret, {"username": f"{world.current.run_name}-5", "password": "secret"})
    for name in (objects.pace, *map(objects.plan, (0, 1, epoch_of_digest(DIGEST)))):
        put_config_map(world, name, "kafka")
    return world


def list_names(world: World) -> set[str]:
    return {key.name for kind in ("Secret", "ConfigMap") for key in world.find_keys(kind)}


@pytest.mark.parametrize(
    ("kind", "command", "loses_plan"),
    [
        (RestoreWorkers, ["--plan-sha256", DIGEST], False),
        (StandbyWorkers, ["--plan-sha256", DIGEST], True),
        (StandbyWorkers, [], False),
        (StandbyWorkers, None, False),
    ],
)
async def test_paused_workers_lose_their_job_and_the_root_key_and_a_standbys_also_their_plan(
    world, kind, command, loses_plan
):
    objects, before = world.objects, list_names(world)
    if command is not None:
        put_job(world, objects.job, *command, namespace="kafka")
    await kind(world.context).pause(world.current)
    gone = {objects.archive_access, *([objects.plan(epoch_of_digest(DIGEST))] if loses_plan else [])}
    assert (before - list_names(world), world.find_keys("Job")) == (gone, [])


@pytest.mark.parametrize(
    ("job", "is_kept"),
    [
        pytest.param(None, False, id="no Job"),
        pytest.param({}, True, id="starting"),
        pytest.param({"status": {"active": 1}}, True, id="running"),
        pytest.param({"status": {"completionTime": "2026-11-24T00:00:00Z"}}, False, id="complete"),
        pytest.param({"status": {"conditions": [{"type": "Failed", "status": "True"}]}}, False, id="failed"),
    ],
)
async def test_the_copy_of_the_root_key_stays_only_while_workers_may_run(world, job, is_kept):
    if job is not None:
        put_job(world, world.objects.job, namespace="kafka", **job)
    await RestoreWorkers(world.context).withdraw_unused_key(world.current.cluster)
    assert (world.objects.archive_access in list_names(world)) == is_kept


async def test_removed_workers_leave_no_access_and_no_files(world):
    put_job(world, world.objects.job, namespace="kafka")
    world.kafka.add_acl(f"{world.current.run_name}-5", "Write", "Topic", "orders")
    await RestoreWorkers(world.context).remove(world.current, SimpleNamespace(topics=()))
    assert (world.acls, world.find_keys("Job")) == (set(), [])
    assert list_names(world) == {world.objects.plan(epoch_of_digest(DIGEST))}


@story
async def test_a_new_operator_keeps_the_running_workers_and_their_assignment(world):
    await make_commits(world, 1, orders=1)
    await begin_restore(world)
    objects, [key] = RESTORE_WORKERS.objects(world.resource(CLUSTER)), world.find_keys("Job")
    body, plan = world.get(key), world.kubernetes.get("ConfigMap", "kafka", objects.plan(1))
    await restart_operator(world)
    await advance(world, 1, workers=False)
    assert world.get(key)["metadata"]["uid"] == body["metadata"]["uid"]
    assert world.kubernetes.get("ConfigMap", "kafka", objects.plan(1)) == plan
