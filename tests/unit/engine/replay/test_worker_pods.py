"""Workers in a company's Kubernetes: their pods are refused, don't start, or get sidecars."""

import json
from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import World, refuse_writes
from harness.simulation.obstacles import tell_creation
from sluice.api.objects import Key
from sluice.engine.runtime.settings import Settings
from tests.unit.engine.replay.replays import JOB

POD = Key("Pod", JOB.namespace, "job-0-abcde")
FIRST = {"batch.kubernetes.io/job-completion-index": "0"}
QUOTA = "failed quota: compute: must specify limits.cpu for: worker"
PROXY = {"name": "proxy", "state": {"running": {}}}


@pytest.fixture
async def world(world: World) -> World:
    world.job.apply()
    await world.job.reconcile(3)
    return world


async def ready_after(world, *pauses):
    for seconds in pauses:
        world.now += timedelta(seconds=seconds)
        await world.job.reconcile()
    ready = next(one for one in world.job.status["conditions"] if one["type"] == "Ready")
    return ready["reason"], ready["message"]


def get_job(world):
    (key,) = world.job.workers()
    return world.get(key)


def get_resources(world):
    return get_job(world)["spec"]["template"]["spec"]["containers"][0]["resources"]


def put_worker(world, state, *others, phase="Running", **status):
    statuses = [*others, {"name": "worker", "state": state}]
    world.job.put_pod(POD.name, {"phase": phase, "containerStatuses": statuses, **status}, annotations=FIRST)


def build_exit(world, code, **more):
    return {"terminated": {"exitCode": code, "finishedAt": world.now.isoformat(), **more}}


async def test_refused_pods_are_told_after_a_minute_in_kubernetes_words_until_a_worker_runs(world):
    tell_creation(world.kubernetes, get_job(world), world.now.timestamp(), QUOTA)
    assert await ready_after(world, 30) == ("Running", "waiting for the workers to copy records to target")
    reason, message = await ready_after(world, 31)
    assert reason == "WorkersNotStarted"
    assert f"no pod for 1 worker, because Kubernetes rejects the pod: pods is forbidden: {QUOTA}." in message
    world.restart()
    before = len(world.writes)
    assert await ready_after(world, 10) == (reason, message)
    assert "to copy records" not in str([one.body for one in world.writes[before:] if one.key == JOB])
    put_worker(world, {"running": {}})
    assert (await ready_after(world, 10))[0] == "Running"


@pytest.mark.parametrize(
    ("refusal", "remedy"),
    [
        (QUOTA, "Set spec.template.resources"),
        ("minimum memory usage per Container is 1Gi, but request is 160Mi", "Set spec.template.resources"),
        ("exceeded quota: budget, requested: pods=1, used: pods=1, limited: pods=1", "Increase the quota"),
        ("no PriorityClass with name low was found", "Correct spec.template"),
    ],
)
async def test_the_remedy_fits_the_refusal(world, refusal, remedy):
    tell_creation(world.kubernetes, get_job(world), world.now.timestamp(), refusal)
    assert f"{refusal}. {remedy}" in (await ready_after(world, 61))[1]


@pytest.mark.parametrize(("kind", "place"), [("Secret", 0), ("ConfigMap", 0), ("ConfigMap", 1)])
async def test_a_full_quota_for_another_object_of_the_workers_is_no_internal_error(world, kind, place):
    key = [key for key in world.job.list_keys(kind) if key.name.startswith(JOB.name)][place]
    world.delete(key)
    world.delete(world.job.workers()[0])
    refuse_writes(world.kubernetes, key, 403, "Forbidden", "exceeded quota: budget")
    world.restart()
    error = await world.job.expect_error()
    assert error.reason == "WorkersNotStarted"
    assert "exceeded quota: budget" in error.message


async def test_a_replay_that_misses_its_deadline_still_says_why_its_workers_didnt_start(world):
    world.job.edit(activeDeadlineSeconds=80)
    tell_creation(world.kubernetes, get_job(world), world.now.timestamp(), QUOTA)
    reason, message = await ready_after(world, 61, 20)
    assert reason == "DeadlineExceeded"
    assert QUOTA in message


async def test_without_events_the_condition_points_to_them(world):
    reason, message = await ready_after(world, 61)
    assert reason == "WorkersNotStarted"
    assert message.endswith("has no pod for 1 worker: see the Events of the Job for the reason")


async def test_a_refusal_that_is_over_isnt_blamed_while_kubernetes_backs_off(world):
    tell_creation(world.kubernetes, get_job(world), world.now.timestamp(), QUOTA)
    tell_creation(world.kubernetes, get_job(world), world.now.timestamp() + 5)
    put_worker(world, build_exit(world, 1), phase="Failed")
    reason, message = await ready_after(world, 10, 70)
    assert reason == "WorkersFailing"
    assert QUOTA not in message


@pytest.mark.parametrize(
    ("status", "words"),
    [
        (
            {"conditions": [{"type": "PodScheduled", "status": "False", "message": "3 Insufficient cpu"}]},
            "can't be scheduled: 3 Insufficient cpu",
        ),
        (
            {"containerStatuses": [PROXY, {"name": "worker", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]},
            "can't start container worker: ImagePullBackOff",
        ),
        (
            {
                "initContainerStatuses": [
                    {"name": "mesh", "state": {"waiting": {"reason": "ErrImagePull", "message": "401"}}}
                ]
            },
            "can't start container mesh: ErrImagePull: 401",
        ),
        ({"initContainerStatuses": [PROXY]}, "is waiting for its init container proxy"),
        ({}, "hasn't started yet: check its Events for the reason"),
    ],
)
async def test_a_pod_that_doesnt_start_for_a_minute_is_named(world, status, words):
    world.job.put_pod(POD.name, {"phase": "Pending", **status}, annotations=FIRST)
    assert (await ready_after(world, 50))[0] == "Running"
    assert await ready_after(world, 11) == ("WorkersNotStarted", f"worker pod {POD.name} {words}")


async def test_a_job_that_a_policy_refuses_is_told_with_the_policys_words(world):
    (key,) = world.job.workers()
    world.delete(key)
    refuse_writes(world.kubernetes, key, 400, "BadRequest", "the label team is required")
    error = await world.job.expect_error()
    assert error.reason == "WorkersNotStarted"
    assert "the label team is required" in error.message


@pytest.mark.parametrize(("code", "deadline"), [(12, 1), (137, 1), (0, None)])
async def test_a_sidecar_doesnt_keep_the_pod_of_a_failed_worker_running(world, code, deadline):
    put_worker(world, build_exit(world, code), PROXY)
    await ready_after(world, 10)
    assert world.get(POD)["spec"].get("activeDeadlineSeconds") == deadline


async def test_a_worker_that_is_done_isnt_missed_when_its_sidecar_fails(world):
    put_worker(world, build_exit(world, 0), {"name": "proxy", "state": build_exit(world, 2)}, phase="Failed")
    assert (await ready_after(world, 10, 70))[0] == "Running"


async def test_an_eviction_that_uses_up_no_retry_is_quoted_only_while_no_worker_runs(world):
    disrupted = [{"type": "DisruptionTarget", "status": "True"}]
    put_worker(world, build_exit(world, 137), phase="Failed", reason="Evicted", message="low", conditions=disrupted)
    assert (await ready_after(world, 10))[0] == "Running"
    reason, message = await ready_after(world, 70)
    assert reason == "WorkersNotStarted"
    assert message.endswith(f"has no pod for 1 worker: Kubernetes terminated pod {POD.name}: Evicted: low")


async def test_an_eviction_is_quoted_while_no_worker_runs_and_when_the_replay_fails(world):
    words = "Pod ephemeral local storage usage exceeds the total limit of containers 1"
    put_worker(world, build_exit(world, 137), phase="Failed", reason="Evicted", message=f"{words}. ")
    reason, message = await ready_after(world, 10, 70)
    assert reason == "WorkersFailing"
    assert f"Kubernetes terminated pod {POD.name}: Evicted: {words}" in message
    world.merge(world.job.workers()[0], {"status": {"conditions": [{"type": "Failed", "status": "True"}]}})
    reason, message = await ready_after(world, 10)
    assert reason == "WorkerFailed"
    assert words in message


async def test_the_deadline_by_which_sluice_ends_a_sidecar_is_not_blamed(world):
    put_worker(world, build_exit(world, 137, reason="OOMKilled"), PROXY)
    await ready_after(world, 10)
    world.merge(POD, {"status": {"phase": "Failed", "reason": "DeadlineExceeded"}})
    world.merge(world.job.workers()[0], {"status": {"conditions": [{"type": "Failed", "status": "True"}]}})
    assert "increase spec.template.resources.limits.memory" in (await ready_after(world, 10))[1]


async def test_positions_of_an_ended_worker_dont_expire_though_its_sidecar_runs(world):
    put_worker(world, build_exit(world, 137), PROXY, startTime=world.now.isoformat())
    await ready_after(world, *[3600] * 7)
    assert "kept [0, 1, 2]" in world.traces.did


@pytest.mark.parametrize(
    ("worker", "words"),
    [
        ({"code": 12, "message": json.dumps({"code": "RANGE_LOST", "error": "records are gone"})}, "records are gone"),
        ({"code": 137, "reason": "OOMKilled"}, "increase spec.template.resources.limits.memory"),
        ({"code": 0}, f"Container proxy, which was injected into pod {POD.name}, exited with code 2"),
    ],
)
async def test_a_failure_is_blamed_on_the_container_that_caused_it(world, worker, words):
    proxy = {"name": "proxy", "state": build_exit(world, 2, message=json.dumps({"code": "X", "error": "the proxy's"}))}
    put_worker(world, build_exit(world, **worker), proxy, phase="Failed")
    world.merge(world.job.workers()[0], {"status": {"conditions": [{"type": "Failed", "status": "True"}]}})
    assert words in (await ready_after(world, 10))[1]


async def test_resources_come_from_the_spec_then_from_the_chart_and_a_change_replaces_the_workers(world):
    chart = Settings.from_environment({"SLUICE_REPLAY_RESOURCES": '{"limits": {"cpu": 1, "memory": "400Mi"}}'})
    world.context.settings = replace(world.context.settings, worker_resources=chart.worker_resources)
    await ready_after(world, 10)
    assert get_resources(world) == {
        "requests": {"cpu": "100m", "memory": "160Mi"},
        "limits": {"cpu": 1, "memory": "400Mi"},
    }
    world.job.edit(template={"resources": {"requests": {"memory": "1Gi"}, "limits": {"cpu": 0.05}}})
    await ready_after(world, 10)
    assert get_resources(world) == {
        "requests": {"cpu": 0.05, "memory": "1Gi"},
        "limits": {"cpu": 0.05, "memory": "1Gi"},
    }
    uid = get_job(world)["metadata"]["uid"]
    await ready_after(world, 10)
    assert get_job(world)["metadata"]["uid"] == uid


@pytest.mark.parametrize(
    ("resources", "words"),
    [
        ({"limits": {"memory": "256Mi"}}, "Set at least 320Mi"),
        ({"limits": {"memory": "512m"}}, "Set at least 320Mi"),
        ({"limits": {"memory": "1GB"}}, "limits.memory is 1GB, which isn't a valid Kubernetes quantity"),
        ({"requests": {"cpus": 1}}, "requests.cpus isn't a Kubernetes resource"),
        ({"requests": {"cpu": 2}, "limits": {"cpu": "1500m"}}, "requests.cpu is above limits.cpu"),
    ],
)
def test_resources_with_which_no_worker_could_run_are_refused(resources, words):
    with pytest.raises(ValueError, match=words):
        Settings.from_environment({"SLUICE_REPLAY_RESOURCES": json.dumps(resources)})
