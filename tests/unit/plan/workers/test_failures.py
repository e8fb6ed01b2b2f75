"""The pods that count as a worker's failure, their explanations, and how long a failure is reported."""

import json
from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.workers.failures import FailureWatch, WorkerFailure, list_failures

NOW = datetime(2026, 11, 24, tzinfo=UTC)
JOB = {"metadata": {"uid": "job"}, "spec": {"backoffLimit": 6}}
DISRUPTED = {"type": "DisruptionTarget", "status": "True"}


def ago(minutes):
    return (NOW - timedelta(minutes=minutes)).isoformat()


def make_pod(state, age=1, worker=0, owner="job", phase="Failed", metadata=None, **status):
    return {
        "metadata": {
            "name": f"pod-{worker}-{age}",
            "creationTimestamp": ago(age),
            "annotations": {"batch.kubernetes.io/job-completion-index": str(worker)},
            "ownerReferences": [{"uid": owner}],
            **(metadata or {}),
        },
        "spec": {"containers": [{"name": "worker", "resources": {"limits": {"memory": "512Mi"}}}]},
        "status": {"phase": phase, "containerStatuses": [{"name": "worker", "state": state}], **status},
    }


def make_exit_state(code, **more):
    return {"terminated": {"exitCode": code, "finishedAt": ago(0), **more}}


def make_running(age):
    return make_pod({"running": {"startedAt": ago(age)}}, age, phase="Running")


@pytest.mark.parametrize(
    ("pod", "words"),
    [
        (
            make_pod(make_exit_state(137, reason="OOMKilled")),
            "a limit of 512Mi, ran out of memory (OOMKilled): increase spec.",
        ),
        (make_pod(make_exit_state(137, reason="Error")), "was killed (exit code 137)"),
        (make_pod(make_exit_state(1, message=json.dumps({"code": "UNEXPECTED", "error": "a bug"}))), "reported: a bug"),
        (make_pod(make_exit_state(128, reason="StartError")), "exited with code 128 (StartError)"),
        (make_pod({}, reason="OutOfcpu", message="no CPU left"), "terminated pod pod-0-1: OutOfcpu: no CPU left"),
        (
            make_pod({}, initContainerStatuses=[{"name": "mesh", "state": make_exit_state(3)}]),
            "Container mesh, which was",
        ),
    ],
)
def test_a_failure_is_explained_as_far_as_kubernetes_shows_it(pod, words):
    (failure,) = list_failures(JOB, [pod], NOW)

    assert words in failure.message


@pytest.mark.parametrize(
    "pod",
    [
        pytest.param(make_pod(make_exit_state(137), conditions=[DISRUPTED], reason="Evicted"), id="evicted"),
        pytest.param(make_pod({"running": {}}, conditions=[DISRUPTED]), id="lost node"),
        pytest.param(make_pod(make_exit_state(137), metadata={"deletionTimestamp": ago(0)}), id="deleted"),
        pytest.param(make_pod(make_exit_state(15)), id="stopped"),
        pytest.param(make_pod(make_exit_state(14)), id="outage"),
        pytest.param(make_pod(make_exit_state(12)), id="fails the Job"),
        pytest.param(make_pod(make_exit_state(0)), id="only a sidecar has failed"),
        pytest.param(make_pod(make_exit_state(137), owner="previous"), id="previous Job"),
    ],
)
def test_a_pod_that_uses_up_no_retry_is_no_failure(pod):
    assert list_failures(JOB, [pod], NOW) == []


@pytest.mark.parametrize(
    ("later", "remains"),
    [
        (make_running(14), True),
        (make_running(16), False),
        (make_pod(make_exit_state(0), phase="Succeeded"), False),
        (make_pod(make_exit_state(14)), False),
        (make_pod(make_exit_state(0), worker=1, phase="Succeeded"), True),
    ],
)
def test_a_failure_is_over_once_its_worker_has_finished_or_has_run_for_a_long_time(later, remains):
    failures = list_failures(JOB, [later, make_pod(make_exit_state(137), age=30)], NOW)

    assert bool(failures) is remains


def test_each_worker_has_only_its_last_failure_and_all_are_counted():
    pods = [make_pod(make_exit_state(137), age, worker) for age, worker in ((3, 0), (2, 1), (1, 0))]

    failures = list_failures(JOB, pods, NOW)

    assert [one.pod for one in failures] == ["pod-0-1", "pod-1-2"]
    assert failures[0].message.startswith("the workers have failed 3 times, and are restarted up to 6 times. ")


@pytest.mark.parametrize(
    ("is_fresh", "is_reported", "expected"), [(True, False, "why"), (False, True, "why"), (False, False, None)]
)
def test_a_new_operator_reports_an_old_failure_only_if_the_status_still_does(is_fresh, is_reported, expected):
    watch = FailureWatch(is_reported, [WorkerFailure("pod", 0, "why", is_fresh)])

    assert watch.explain(lambda _: 10) == expected
