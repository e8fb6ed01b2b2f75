"""The failed connections that a broker's start explains, and those that it doesn't."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.plan.cluster.pods.starting_brokers import find_starting_brokers

NOW = datetime(2026, 3, 2, 12, tzinfo=UTC)


def build_pod(ready, seconds, age=86_400, **metadata):
    """A pod whose readiness has changed ``seconds`` ago."""
    changed, created = ((NOW - timedelta(seconds=one)).isoformat() for one in (seconds, age))
    condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": changed}
    return {"metadata": {"creationTimestamp": created, **metadata}, "status": {"conditions": [condition]}}


def explain(*pods, broker=None, later=0):
    names = {id_: f"demo-{id_}" for id_ in range(len(pods))}
    starting = find_starting_brokers(names, dict(enumerate(pods)), NOW)
    return starting.explain_failure(broker, timedelta(seconds=later))


@pytest.mark.parametrize("broker", [0, None])
@pytest.mark.parametrize(
    "pod",
    [None, build_pod(False, 5, age=5), build_pod(True, 59), build_pod(True, 900, deletionTimestamp=NOW.isoformat())],
    ids=["no pod", "new pod", "just ready", "stopping"],
)
def test_a_start_explains_a_failed_connection(pod, broker):
    assert explain(pod, broker=broker) == "broker demo-0 is starting, and Sluice is waiting for a connection"


@pytest.mark.parametrize("broker", [0, None])
@pytest.mark.parametrize(
    "pod",
    [build_pod(True, 60), build_pod(False, 5), build_pod(True, -3600)],
    ids=["ready for a minute", "no longer ready", "wrong clock"],
)
def test_other_brokers_have_no_excuse(pod, broker):
    assert explain(pod, broker=broker) is None


def test_the_excuse_ends_even_if_the_cluster_is_not_observed_again():
    assert explain(build_pod(True, 20), later=39)
    assert explain(build_pod(True, 20), later=40) is None
    assert explain(None, later=60) is None


def test_one_start_does_not_explain_that_no_broker_responds():
    pods = build_pod(True, 5), build_pod(True, 900)
    assert [bool(explain(*pods, broker=broker)) for broker in (0, 1, 7, None)] == [True, False, False, False]
