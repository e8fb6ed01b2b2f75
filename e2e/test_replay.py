"""A replay copies each record exactly once, even if its worker or the operator is killed."""

import random
import time

import pytest

from harness.replay_checks.checker import by_partition, check
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import SYSTEM_NAMESPACE
from harness.scenarios.kubectl import Kubectl, KubectlError, condition
from harness.scenarios.replays import (
    PARTITIONS,
    SLOW_RECORDS,
    begin_slow_replay,
    completed,
    copied,
    topics,
    workers,
)
from harness.waiting import PATIENCE

RECORDS = 60_000
"""Of a kilobyte each."""
BYTES_PER_SECOND = 6_000_000
"""So that copying takes ten seconds on any machine, and whoever kills the worker in the middle finds one."""


@pytest.mark.alone
def test_a_replay_copies_exactly_once_although_worker_and_operator_are_killed(
    solo: KafkaCluster, space: Kubectl
) -> None:
    topics(space, solo, "orders", "orders-again")
    chance = random.Random(7)  # noqa: S311 - bytes that don't compress: the pace counts them as they are sent
    solo.produce(
        "orders",
        (
            kafka.Write(b"key-%d" % (n % 50), chance.randbytes(1000), None, (("number", b"%d" % n),))
            for n in range(RECORDS)
        ),
    )
    slowly = {"bytesPerSecond": BYTES_PER_SECOND}
    space.apply(objects.replay("all", solo.reference, "orders", "orders-again", backoffLimit=100, pace=slowly))
    _kill_worker(space, solo, "all", "orders-again", 0)  # in the middle of its first transaction
    system = space.within(SYSTEM_NAMESPACE)
    for operator in system.list("pods", labels={"app.kubernetes.io/name": "sluice"}):
        _kill(system, operator["metadata"]["name"])
    left = _offsets(solo, "orders-again")
    # Beyond what the first one left, and the marks of its end: the next one is in the middle of it all.
    _kill_worker(space, solo, "all", "orders-again", left + PARTITIONS + RECORDS // 4)
    body = completed(space, "all")
    assert body["status"]["progress"]["records"] == RECORDS
    again, orders = by_partition(solo.read("orders-again")), by_partition(solo.read("orders"))
    check(again, orders, "2 workers and the operator killed")


def test_revoking_its_credentials_stops_a_replay(solo: KafkaCluster, space: Kubectl) -> None:
    secret = begin_slow_replay(space, solo, "leaked", "parcels")
    space.run("annotate", "replayjob", "leaked", "sluice.dev/revoke=its key leaked")
    # It goes when Kafka has taken the permissions away. What the worker has left open is put right after that.
    space.wait_gone("secret", secret)
    body = space.wait("replayjob", "leaked", lambda body: condition(body, "Failed").get("reason") == "Revoked")
    assert workers(space, "leaked") == []
    assert len(solo.read("parcels-again")) == copied(body) < SLOW_RECORDS


def _kill_worker(space: Kubectl, cluster: KafkaCluster, name: str, target: str, offsets: int) -> None:
    """Kill the worker of a replay without mercy once ``target`` has more than so many offsets."""
    deadline = time.monotonic() + PATIENCE
    running: list[str] = []
    while not running:
        assert time.monotonic() < deadline, f"no worker of {name} runs"
        running = workers(space, name)
    while (found := _offsets(cluster, target)) <= offsets:
        assert time.monotonic() < deadline, f"{target} has {found} offsets, not above {offsets}"
    assert workers(space, name) == running, f"it was done too soon ({found} offsets): give it more records"
    for pod in running:
        _kill(space, pod)


def _offsets(cluster: KafkaCluster, topic: str) -> int:
    """How many offsets a topic has, those of open transactions included."""
    return sum(kafka.end_offsets(cluster.client() | {"isolation.level": "read_uncommitted"}, topic).values())


def _kill(space: Kubectl, pod: str) -> None:
    try:
        space.run("delete", "pod", pod, "--grace-period=0", "--force", "--ignore-not-found", "--wait=false")
    except KubectlError as error:
        if "NotFound" not in str(error):
            raise
