"""Which node is fenced, as the status of its pod says it, and which never."""

import json
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.manifests import labels
from sluice.plan.cluster.failover.broker_fencing import DeadNode, NoFencing, find_dead_node

NOW = datetime(2026, 11, 25, 14, tzinfo=UTC)
LEFT = '{"brokerEpoch":42,"quorumEpoch":5}'
RUNNING: dict[str, Any] = {"running": {"startedAt": "2026-11-25T13:59:59Z"}}


def terminated(message: str | None = LEFT, **changed: Any) -> dict[str, Any]:
    ended = {
        "exitCode": 137,
        "reason": "OOMKilled",
        "startedAt": "2026-11-25T13:00:00Z",
        "finishedAt": "2026-11-25T13:59:58Z",
        "containerID": "containerd://one",
    }
    return {"terminated": {**ended, **({"message": message} if message is not None else {}), **changed}}


def pod(
    state: Mapping[str, Any], last: Mapping[str, Any] | None = None, node: str | None = "2", name: str = "kafka"
) -> dict[str, Any]:
    marks = {labels.CLUSTER: "demo", **({labels.NODE_ID: node} if node is not None else {})}
    container = {"name": name, "state": state, "lastState": last or {}}
    return {
        "metadata": {"name": "demo-nodes-2-0", "namespace": "ns", "labels": marks},
        "status": {"containerStatuses": [container]},
    }


DEAD = DeadNode(2, "containerd://one", 42, 5, "OOMKilled, exit code 137")


@pytest.mark.parametrize(
    "seen",
    [
        pod(terminated()),
        pod({"waiting": {"reason": "CrashLoopBackOff"}}, terminated()),
        pod(RUNNING, terminated()),
        pod(terminated(f"{LEFT}            \n")),
        pod(terminated(f"{LEFT}\ndisk full: 0 MiB of 1024 MiB are free\n")),
    ],
    ids=["ended", "waits to be restarted", "restarted before anybody looked", "padded", "its disk was full"],
)
def test_a_container_that_was_killed_names_the_registration_that_died(seen: dict[str, Any]) -> None:
    assert find_dead_node(seen, (), NOW) == DEAD


def test_a_broker_that_never_led_and_a_controller_that_is_no_broker() -> None:
    broker = find_dead_node(pod(terminated('{"brokerEpoch":0}')), (), NOW)
    controller = find_dead_node(pod(terminated('{"quorumEpoch":7}')), (), NOW)
    assert isinstance(broker, DeadNode)
    assert isinstance(controller, DeadNode)
    assert (broker.broker_epoch, broker.quorum_epoch) == (0, None)
    assert (controller.broker_epoch, controller.quorum_epoch) == (None, 7)


def test_the_container_that_is_there_counts_before_the_one_before_it() -> None:
    seen = pod(terminated('{"brokerEpoch":43}', containerID="containerd://two"), terminated())
    found = find_dead_node(seen, (), NOW)
    assert isinstance(found, DeadNode)
    assert (found.container, found.broker_epoch) == ("containerd://two", 43)


@pytest.mark.parametrize(
    ("seen", "why"),
    [
        (pod(RUNNING), "hasn't exited"),
        (pod({"waiting": {"reason": "ContainerCreating"}}), "hasn't exited"),
        (pod(terminated(), name="proxy"), "hasn't exited"),
        (pod(terminated(), node=None), "neither a broker nor a controller"),
        (pod(terminated(None)), "left no termination message"),
        (
            pod(terminated("the broker was ended by signal 9; its registration was fenced")),
            "left no termination message",
        ),
        (pod(terminated("Kafka ended by itself with exit code 143", exitCode=143)), "left no termination message"),
        (pod(terminated("The container could not be located", containerID="")), "never ran"),
        (pod(terminated(finishedAt=None)), "so long ago"),
        (pod(terminated(finishedAt="2026-11-25T13:54:00Z")), "so long ago"),
    ],
)
def test_nothing_is_sent_where_nothing_died_or_the_node_has_been_fenced(seen: dict[str, Any], why: str) -> None:
    found = find_dead_node(seen, (), NOW)
    assert isinstance(found, NoFencing)
    assert why in found.why


def test_a_pod_without_a_status_is_not_fenced() -> None:
    assert isinstance(find_dead_node({"metadata": {"name": "p", "labels": {labels.NODE_ID: "1"}}}, (), NOW), NoFencing)


def test_a_death_that_was_seen_before_is_not_seen_again() -> None:
    assert find_dead_node(pod(RUNNING, terminated()), {DEAD.container}, NOW) == NoFencing(
        "this failure has been handled already"
    )


def test_clocks_of_machines_differ() -> None:
    assert find_dead_node(pod(terminated()), (), NOW - timedelta(hours=1)) == DEAD


@given(st.recursive(st.none() | st.booleans() | st.integers() | st.text(), st.lists), st.text())
def test_whatever_a_container_leaves_only_epochs_are_taken_from_it(value: Any, text: str) -> None:
    for message in (text, json.dumps(value), json.dumps({"brokerEpoch": value}), json.dumps({"quorumEpoch": value})):
        found = find_dead_node(pod(terminated(message)), (), NOW)
        if isinstance(found, DeadNode):
            epochs = [epoch for epoch in (found.broker_epoch, found.quorum_epoch) if epoch is not None]
            assert epochs
            assert all(type(epoch) is int and epoch >= 0 for epoch in epochs)
