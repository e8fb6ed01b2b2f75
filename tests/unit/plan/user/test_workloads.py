"""A workload is rolled out only when no pod with the previous template is left."""

from typing import Any

import pytest

from sluice.plan.user.client_restarts import Workload, parse_workload, restart_annotation

DONE = {"observedGeneration": 2, "replicas": 2, "updatedReplicas": 2, "availableReplicas": 2}


def read(kind: str, status: dict[str, int], **spec: Any) -> Workload:
    body = {"kind": kind, "metadata": {"generation": 2}, "spec": {"replicas": 2, "template": {}, **spec}}
    return parse_workload({**body, "status": status}, "billing")


@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet"])
@pytest.mark.parametrize(
    "lack", [{"observedGeneration": 1}, {"replicas": 3}, {"updatedReplicas": 1}, {"availableReplicas": 1}]
)
def test_old_unavailable_and_unseen_pods_count(kind: str, lack: dict[str, int]) -> None:
    assert read(kind, DONE).rolled_out
    assert not read(kind, DONE | lack).rolled_out


def test_no_pods_are_rolled_out_at_once() -> None:
    assert read("Deployment", {"observedGeneration": 2}, replicas=0).rolled_out
    assert read("DaemonSet", {"observedGeneration": 2, "desiredNumberScheduled": 0}).rolled_out
    assert not read("DaemonSet", {"observedGeneration": 2, "desiredNumberScheduled": 1}).rolled_out


@pytest.mark.parametrize(
    "spec",
    [
        {"paused": True},
        {"updateStrategy": {"type": "OnDelete"}},
        {"updateStrategy": {"rollingUpdate": {"partition": 1}}},
    ],
)
def test_strategies_that_leave_pods_as_they_are_have_a_remedy(spec: dict[str, Any]) -> None:
    assert read("StatefulSet", DONE, **spec).obstacle


def test_long_names_give_valid_and_different_annotations() -> None:
    one, other = (restart_annotation("x" * 200 + end).partition("/")[2] for end in "ab")
    assert one != other
    assert len(one) == 63
