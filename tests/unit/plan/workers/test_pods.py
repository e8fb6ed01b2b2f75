"""What the pods of workers tell: machines that died, and a Kafka that is away."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from sluice.api.replay_progress import ReplayOutage
from sluice.plan.replay.progress import find_outage
from sluice.plan.workers.pods import all_gave_up, is_lost, lost_pod_status, worker_exits

NOW = datetime(2026, 11, 24, 12, 0, tzinfo=UTC)


def stamp(seconds_ago: float) -> str:
    return (NOW - timedelta(seconds=seconds_ago)).strftime("%Y-%m-%dT%H:%M:%SZ")


def running(**metadata: Any) -> dict[str, Any]:
    return {"metadata": metadata, "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}


def ended(exit_code: int, seconds_ago: float, **said: str) -> dict[str, Any]:
    state = {"exitCode": exit_code, "finishedAt": stamp(seconds_ago), "message": json.dumps(said) if said else ""}
    return {
        "metadata": {},
        "status": {"phase": "Failed", "containerStatuses": [{"name": "worker", "state": {"terminated": state}}]},
    }


def of(worker: int, pod: dict[str, Any]) -> dict[str, Any]:
    return pod | {"metadata": {"annotations": {"batch.kubernetes.io/job-completion-index": str(worker)}}}


def unreachable(seconds_ago: float, error: str = "kafka-0:9092: refused") -> dict[str, Any]:
    return ended(17, seconds_ago, code="UNREACHABLE", error=error)


@pytest.mark.parametrize(
    ("pod", "lost"),
    [
        (running(), False),
        (running(deletionTimestamp=stamp(-20)), False),  # it has time to commit
        (running(deletionTimestamp=stamp(5)), False),  # its kubelet is about to say that it has ended
        (running(deletionTimestamp=stamp(31)), True),
        (unreachable(100) | {"metadata": {"deletionTimestamp": stamp(100)}}, False),
    ],
)
def test_a_pod_is_lost_when_nobody_confirms_its_end(pod: dict[str, Any], lost: bool) -> None:
    assert is_lost(pod, NOW) is lost


def test_kubernetes_lets_go_of_a_lost_pod_without_counting_a_failure() -> None:
    status = lost_pod_status(running(), NOW)
    assert status["phase"] == "Failed"
    assert [(c["type"], c["status"]) for c in status["conditions"]] == [("Ready", "True"), ("DisruptionTarget", "True")]


@pytest.mark.parametrize(
    ("pods", "begin"),
    [
        ([], False),
        ([unreachable(60), unreachable(40)], True),
        ([unreachable(60), unreachable(10)], False),  # Kubernetes starts that one again in a moment
        ([unreachable(60), running()], False),
        ([ended(1, 60)], False),  # of which Kubernetes counts the tries
        ([unreachable(60), ended(0, 500, code="DONE")], True),
        ([of(0, ended(1, 60)), of(1, unreachable(40))], False),  # the broken one would have all its tries again
        ([of(0, unreachable(400)), of(0, ended(1, 60))], False),
        ([of(0, ended(1, 400)), of(0, unreachable(60))], True),  # it got over its failure
    ],
)
def test_when_all_have_given_up_they_begin_again_at_once(pods: list[dict[str, Any]], begin: bool) -> None:
    assert all_gave_up(pods, NOW) is begin


def test_it_is_said_since_when_kafka_is_away_also_by_the_next_operator() -> None:
    moved = NOW - timedelta(seconds=400)
    words = worker_exits([unreachable(500, "before it moved"), unreachable(90, "first"), unreachable(10, "last")])
    assert find_outage(words[-1:], None, moved) is None
    found = find_outage(words, None, moved)
    assert found == ReplayOutage(since=moved, reason="KafkaUnreachable", message="last")
    later = find_outage(worker_exits([unreachable(5, "newest")]), found, NOW - timedelta(seconds=20))
    assert later is not None
    assert (later.since, later.message) == (moved, "newest")
    assert find_outage([], found, NOW) == found


def test_a_kafka_that_answers_isnt_called_away() -> None:
    words = worker_exits([ended(14, 10, code="GAVE_UP", error="an open transaction may be blocking them")])
    found = find_outage(words, None, NOW - timedelta(seconds=400))
    assert found is not None
    assert (found.reason, found.message) == ("Running", "an open transaction may be blocking them")
