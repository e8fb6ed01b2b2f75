"""Applying unchanged manifests writes nothing, even while records are being produced."""

import difflib
import os
import time
from collections.abc import Iterator
from datetime import UTC, datetime

import pytest
import yaml

from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, is_ready
from harness.scenarios.traffic import Traffic
from harness.waiting import PATIENCE

SECONDS = float(os.environ.get("SLUICE_E2E_IDLE_SECONDS", "75"))
"""How long nothing may be written. The operator's regular scans come every 72 seconds at the latest."""
SETTLING = 5.0
"""Seconds without a write after which what went before is over."""
NOON = datetime(2013, 2, 14, 17, tzinfo=UTC)
"""In February, and where the quickstart's Rewind goes back to: without older records, its group stays at the first one,
where other scenarios expect it."""
KINDS = (
    "sluice,pods,statefulsets,services,configmaps,secrets,persistentvolumeclaims,poddisruptionbudgets,"
    "networkpolicies,jobs,serviceaccounts"
)


def everything(space: Kubectl) -> dict[str, Body]:
    """Every object in the namespace, by kind and name."""
    return {f"{body['kind']}/{body['metadata']['name']}": body for body in space.list(KINDS)}


def written(before: dict[str, Body], after: dict[str, Body]) -> dict[str, str]:
    """What has come, gone or changed, and how: a bare resourceVersion doesn't say who wrote, and why."""
    changed = {}
    for name in sorted(before.keys() | after.keys()):
        old, new = before.get(name), after.get(name)
        if old is None or new is None or old["metadata"]["resourceVersion"] != new["metadata"]["resourceVersion"]:
            was, became = (yaml.safe_dump(body).splitlines() for body in (old, new))
            changed[name] = "\n".join(difflib.unified_diff(was, became, "before", "after", lineterm="", n=1))
    return changed


def settled(space: Kubectl) -> dict[str, Body]:
    """Every object, once nothing is written any more: kubelets tell of a pod's end in more than one go."""
    deadline, last = time.monotonic() + PATIENCE, everything(space)
    while True:
        time.sleep(SETTLING)  # that nothing happens can't be watched
        before, last = last, everything(space)
        if not written(before, last) or time.monotonic() > deadline:
            return last


def replay(space: Kubectl, body: Body) -> None:
    """Apply a ReplayJob, and wait until it is done, its credentials are taken back, and its worker is gone."""
    space.apply(body)
    name = body["metadata"]["name"]
    space.wait("replayjob", name, lambda found: is_ready(found) and not (found or {})["metadata"].get("finalizers"))
    for job in space.list("jobs", labels={"sluice.dev/replayjob": name}):
        space.wait_condition("job", job["metadata"]["name"], "Complete", "True")


@pytest.fixture
def applied(environment: Environment, trio: KafkaCluster) -> Iterator[list[Body]]:
    """All manifests of the quickstart, applied once: everything is ready, and what was to be replayed is."""
    manifests = objects.quickstart(trio.space.namespace, environment.node_address)
    for body in manifests:
        trio.space.wait_ready(f"{body['kind'].lower()}.sluice.dev", body["metadata"]["name"])
    trio.produce("departures", numbered(300, timestamp=int(NOON.timestamp() * 1000)))
    replays = objects.quickstart_replays(trio.space.namespace)
    try:
        for body in replays:
            replay(trio.space, body)
        yield manifests + replays
    finally:  # other scenarios have a replay called february, too
        trio.space.delete("replayjob", *(body["metadata"]["name"] for body in replays))


def test_applying_the_examples_twice_writes_nothing(trio: KafkaCluster, applied: list[Body]) -> None:
    with Traffic(trio.client(), "departures", rate=500) as traffic:
        before = settled(trio.space)
        assert {f"{body['kind']}/{body['metadata']['name']}" for body in applied} <= before.keys()
        trio.space.apply(applied)
        time.sleep(SECONDS)  # the point is that nothing happens in this time
        changed = written(before, everything(trio.space))
        assert not changed, "\n\n".join(f"{name}\n{how}" for name, how in changed.items())
    assert traffic.acknowledged
    assert not traffic.failed
