"""A replay happens exactly once, whoever is killed while it runs."""

from __future__ import annotations

import random
import time
from datetime import UTC, datetime

import pytest

from e2e.support import kafka, objects
from e2e.support.checker import by_partition, check
from e2e.support.cluster import KafkaCluster, numbered
from e2e.support.environment import SYSTEM_NAMESPACE
from e2e.support.kubectl import Kubectl, KubectlError, condition
from e2e.support.replays import PARTITIONS, completed, copied, finished, topics, workers
from e2e.support.waiting import PATIENCE

RECORDS = 60_000
"""Of a kilobyte each."""
BYTES_PER_SECOND = 6_000_000
"""So that copying takes ten seconds on any machine, and whoever kills the worker in the middle finds one."""
REVOKED_WITHIN = 10
"""Seconds."""


def test_a_range_of_time_is_copied_and_nothing_else(solo: KafkaCluster, space: Kubectl) -> None:
    topics(space, solo, "calls", "calls-again")
    start = int(time.time() * 1000) - 3_600_000
    solo.produce("calls", numbered(5000, timestamp=start))
    first, last = start + 1000, start + 2500
    between = {"from": {"time": _rfc3339(first)}, "to": {"time": _rfc3339(last)}}
    space.apply(objects.replay("hour", solo.reference, "calls", "calls-again", between))
    completed(space, "hour")
    source = [read for read in solo.read("calls") if first <= read.timestamp < last]
    assert len(source) == 1500
    check(by_partition(solo.read("calls-again")), by_partition(source))


@pytest.mark.alone
def test_it_is_exactly_once_though_worker_and_operator_are_killed_and_the_worker_once_more(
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


@pytest.mark.alone
def test_revoked_credentials_stop_it_within_ten_seconds(solo: KafkaCluster, space: Kubectl) -> None:
    topics(space, solo, "parcels", "parcels-again")
    solo.produce("parcels", numbered(20_000))
    slowly = {"recordsPerSecond": 100}
    space.apply(objects.replay("leaked", solo.reference, "parcels", "parcels-again", pace=slowly))
    space.wait("replayjob", "leaked", lambda body: copied(body) > 0)
    (job,) = space.list("jobs")
    volumes = job["spec"]["template"]["spec"]["volumes"]
    (secret,) = [volume["secret"]["secretName"] for volume in volumes if "secret" in volume]
    asked = time.monotonic()
    space.run("annotate", "replayjob", "leaked", "sluice.dev/revoke=its key leaked")
    # It goes when Kafka has taken the rights away. What the worker has left open is put right after that.
    space.wait_gone("secret", secret)
    assert time.monotonic() - asked < REVOKED_WITHIN
    body = space.wait("replayjob", "leaked", lambda body: condition(body, "Failed").get("reason") == "Revoked")
    assert workers(space, "leaked") == []
    assert len(solo.read("parcels-again")) == copied(body) < 20_000


def test_a_job_that_was_deleted_and_applied_again_does_not_run_twice(solo: KafkaCluster, space: Kubectl) -> None:
    topics(space, solo, "bills", "bills-again")
    solo.produce("bills", numbered(1000))
    job = objects.replay("once", solo.reference, "bills", "bills-again")
    space.apply(job)
    completed(space, "once")
    space.delete("replayjob", "once")
    space.apply(job)
    body = space.wait("replayjob", "once", finished)
    assert body is not None
    assert body["status"]["phase"] == "AlreadyCompleted"
    assert len(solo.read("bills-again")) == 1000


def test_a_dry_run_plans_and_moves_nothing(solo: KafkaCluster, space: Kubectl) -> None:
    topics(space, solo, "visits", "visits-again")
    solo.produce("visits", numbered(1000))
    space.apply(objects.replay("try", solo.reference, "visits", "visits-again", dryRun=True))
    body = space.wait("replayjob", "try", lambda b: condition(b, "Planned").get("status") == "True")
    assert body is not None
    assert body["status"]["plan"]["offsets"] == 1000
    assert solo.read("visits-again") == []


def test_a_target_that_does_not_exist_is_said_and_nothing_runs(solo: KafkaCluster, space: Kubectl) -> None:
    topics(space, solo, "words")
    space.apply(objects.replay("nowhere", solo.reference, "words", "no-such-topic"))
    body = space.wait_condition("replayjob", "nowhere", "Ready", "False")
    body = (
        space.wait("replayjob", "nowhere", lambda b: "no-such-topic" in condition(b, "Ready").get("message", ""))
        or body
    )
    assert not space.list("jobs")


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


def _rfc3339(milliseconds: int) -> str:
    return datetime.fromtimestamp(milliseconds / 1000, UTC).isoformat()
