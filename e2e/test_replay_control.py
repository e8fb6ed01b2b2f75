"""Suspending and resuming a replay, and workers that fail, with real kubelets and the real Job controller.

One that takes longer than its credentials live goes on beside the other scenarios.
"""

import json
import secrets
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Final

import pytest

from harness.replay_checks.checker import by_partition, check
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl, condition
from harness.scenarios.replays import completed, copied, credentials, end_of, finished, topics, workers
from harness.waiting import wait_until

RECORDS: Final = 6_000
"""A millisecond apart."""
SLOWLY: Final = {"original": {"factor": 0.01}}
"""In the rhythm of the source, which takes ten minutes: whoever wants the middle finds it."""
START: Final = 1_357_000_000_000


@dataclass(frozen=True)
class Lasting:
    """A slow replay ``tours`` in a namespace of its own, and when the credentials end that it began with."""

    space: Kubectl
    until: datetime


@pytest.fixture(scope="module")
def lasting(environment: Environment, solo: KafkaCluster) -> Iterator[Lasting]:
    """It copies already."""
    space = environment.kubectl.within(f"e2e-lasting-{secrets.token_hex(2)}")
    space.apply(objects.namespace(space.namespace))
    begin(space, solo, "tours")
    first = credentials(space, "tours")
    space.wait("replayjob", "tours", lambda body: copied(body) > 0)
    yield Lasting(space, end_of(first))
    environment.kubectl.delete("namespace", space.namespace, wait=False)


def begin(space: Kubectl, cluster: KafkaCluster, name: str) -> None:
    """A slow replay of a topic of its name."""
    topics(space, cluster, name, f"{name}-again")
    cluster.produce(name, numbered(RECORDS, timestamp=START))
    space.apply(objects.replay(name, cluster.reference, name, f"{name}-again", pace=SLOWLY))


def test_suspending_a_replay_deletes_its_workers_and_the_reported_progress_matches_the_target(
    solo: KafkaCluster, lasting: Lasting
) -> None:
    space = lasting.space
    (worker,) = workers(space, "tours")
    space.run("sluice", "replay", "suspend", "tours")
    space.wait_gone("pod", worker)
    there = len(solo.read("tours-again"))
    assert 0 < there < RECORDS
    space.wait("replayjob", "tours", lambda body: condition(body, "Suspended") != {} and copied(body) == there)
    space.run("sluice", "replay", "resume", "tours")
    space.wait("replayjob", "tours", lambda body: copied(body) > there)


def test_a_worker_that_fails_permanently_is_not_retried_and_the_replay_reports_its_error(
    solo: KafkaCluster, space: Kubectl
) -> None:
    schema = {"format": "JSONSchema", "definition": json.dumps({"maximum": 499})}
    space.apply([objects.topic("permits", solo.reference), objects.topic("valid", solo.reference, schema=schema)])
    for name in ("permits", "valid"):
        space.wait_ready("topic", name)
    solo.produce("permits", numbered(1000))
    space.apply(objects.replay("permits", solo.reference, "permits", "valid", validation={"onInvalid": "Fail"}))
    failed = condition(space.wait("replayjob", "permits", finished), "Failed")
    assert failed["reason"] == "InvalidRecord"
    assert "permits-0, offset 500: the value is invalid" in failed["message"]
    made = [event for event in space.list("events") if event.get("reason") == "SuccessfulCreate"]
    assert len(made) == 1, "another one would have ended in the same way"


def test_a_replay_outlives_its_credentials_and_copies_each_record_once(solo: KafkaCluster, lasting: Lasting) -> None:
    space = lasting.space
    (job,) = space.list("jobs")

    def renewed() -> bool:
        """Whether the kubelet has shown the worker others, and the first ones are of no use any more."""
        log = space.run("logs", f"job/{job['metadata']['name']}")
        return "the credentials were renewed" in log and datetime.now(UTC) > lasting.until

    wait_until(renewed, "credentials that a running worker takes up", every=1)
    assert workers(space, "tours")
    space.run("patch", "replayjob", "tours", "--type=merge", "--patch", json.dumps({"spec": {"pace": None}}))
    assert copied(completed(space, "tours")) == RECORDS
    again, tours = by_partition(solo.read("tours-again")), by_partition(solo.read("tours"))
    check(again, tours, "suspended and resumed; its credentials ended")
