"""The demo's switchover, with fewer flights. One operator manages both clusters."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from rich.console import Console

from demo import flights
from demo.disaster import ARCHIVE, CLUSTER, GROUP, TOPIC, USER, Disaster
from demo.progress import Steps
from demo.switchover import TOTAL_STEPS, move_clients
from e2e.support import archives, kafka, objects
from e2e.support.cluster import numbered
from e2e.support.environment import Environment
from e2e.support.kubectl import Kubectl
from e2e.support.object_store import DeployedS3


@pytest.fixture
def standby_namespace(space: Kubectl) -> Iterator[str]:
    name = f"{space.namespace}-west"
    space.apply(objects.namespace(name))
    yield name
    space.delete("namespace", name, wait=False)


@pytest.mark.timeout(1500)
def test_running_clients_move_to_a_standby_and_lose_nothing(
    environment: Environment, s3: DeployedS3, space: Kubectl, standby_namespace: str, tmp_path: Path
) -> None:
    events = [flights.Event(b"N%d" % (n % 50), b"%d" % n, 1_357_000_000_000 + n, "UA") for n in range(10_000)]
    config = objects.cluster(CLUSTER, host=environment.node_address)["spec"]["config"]
    changes = [{"op": "add", "path": "/spec/config", "value": config}]
    steps = Steps(Console(soft_wrap=True), tmp_path, TOTAL_STEPS)
    east = Disaster(steps, environment, s3, events, tmp_path, space.namespace, cluster_changes=changes)

    west = move_clients(east, standby_namespace)

    for kind, name in (("topic", TOPIC), ("user", USER), ("consumergroup", GROUP)):
        west.space.wait_ready(f"{kind}.sluice.dev", name)
    archived = west.space.wait_ready(archives.KIND, ARCHIVE)["status"]
    assert archived["restorePoint"] >= archived["writerSince"], "the status shows a point of the new primary"
    space.wait_condition("messagingcluster", CLUSTER, "Ready", "False")
    space.wait(archives.KIND, ARCHIVE, lambda body: (body or {})["status"]["handover"].get("strandedOffsets") == 0)
    with pytest.raises(kafka.ProduceError, match=r"(?i)authorization"):
        kafka.produce(east.cluster.client(), TOPIC, numbered(1))
