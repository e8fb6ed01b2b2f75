"""The guide's rehearsal, and then the demo's switchover with fewer flights. One operator manages all clusters."""

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from rich.console import Console

from demo import flights
from demo.disaster import ARCHIVE, CLUSTER, GROUP, TOPIC, USER, Disaster
from demo.progress import Steps
from demo.switchover import FOLLOW, TOTAL_STEPS, create_primary, create_standby, move_clients
from harness.manual.docs import ROOT, shell_lines
from harness.replay_checks.checker import by_partition
from harness.scenarios import archives, kafka, objects
from harness.scenarios.cluster import numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.object_store import DeployedS3
from harness.waiting import PATIENCE, wait_until


@pytest.fixture
def rehearsal_namespace(space: Kubectl) -> Iterator[str]:
    name = f"{space.namespace}-rehearsal"
    space.apply(objects.namespace(name))
    yield name
    space.delete("namespace", name, wait=False)


def run_guide_section(space: Kubectl, heading: str) -> None:
    """Run the commands below a heading of the standby guide, with this test's names."""
    guide = (ROOT / "docs" / "guides" / "standby.md").read_text(encoding="utf-8")
    section = guide.split(f"# {heading}\n")[1].split("\n#")[0]
    commands = shell_lines(section)
    assert commands
    for command in commands:
        without_place = command.split(" -n ")[0]
        space.run(*shlex.split(without_place.replace("demo", CLUSTER))[1:], timeout=PATIENCE)


def rehearse_failover(east: Disaster, namespace: str, stored: list[kafka.Read]) -> None:
    rehearsal = east.copy_to(namespace, FOLLOW)
    rehearsal.apply("before")
    rehearsal.cluster.wait_ready()

    def can_fail_over() -> bool:
        shown = rehearsal.space.attempt("sluice", "standby", "show", CLUSTER, "-o", "json")
        standby = json.loads(shown.stdout)["standby"]
        return standby["canFailOver"] and not standby["canSwitchOver"]

    wait_until(can_fail_over, "only a failover is possible", every=5)
    run_guide_section(rehearsal.space, "Rehearse a failover")

    rehearsal.space.wait_ready("user.sluice.dev", USER)
    rehearsal.space.wait_condition(archives.KIND, ARCHIVE, "Ready", "False", reason="OtherTimeline")
    assert by_partition(rehearsal.cluster.read(TOPIC)) == by_partition(stored)
    assert rehearsal.cluster.produce(TOPIC, numbered(1)) == 1

    run_guide_section(rehearsal.space, "Delete the previous primary")
    assert rehearsal.space.list("persistentvolumeclaims,messagingclusters.sluice.dev") == []


@pytest.mark.timeout(1500)
def test_running_clients_move_to_a_standby_after_a_rehearsal_and_lose_nothing(
    environment: Environment,
    s3: DeployedS3,
    space: Kubectl,
    standby_namespace: str,
    rehearsal_namespace: str,
    tmp_path: Path,
) -> None:
    events = [flights.Event(b"N%d" % (n % 50), b"%d" % n, 1_357_000_000_000 + n, "UA") for n in range(10_000)]
    config = objects.cluster(CLUSTER, host=environment.node_address)["spec"]["config"]
    changes = [{"op": "add", "path": "/spec/config", "value": config}]
    steps = Steps(Console(soft_wrap=True), tmp_path, TOTAL_STEPS)
    east = Disaster(steps, environment, s3, events, tmp_path, space.namespace, cluster_changes=changes)

    stored = create_primary(east)
    west = create_standby(east, standby_namespace)

    rehearse_failover(east, rehearsal_namespace, stored)
    move_clients(east, west, stored)

    for kind, name in (("topic", TOPIC), ("user", USER), ("consumergroup", GROUP)):
        west.space.wait_ready(f"{kind}.sluice.dev", name)
    archived = west.space.wait_ready(archives.KIND, ARCHIVE)["status"]
    assert archived["restorePoint"] >= archived["writerSince"], "the status shows a point of the new primary"
    space.wait_condition("messagingcluster", CLUSTER, "Ready", "False")
    space.wait(archives.KIND, ARCHIVE, lambda body: (body or {})["status"]["handover"].get("strandedOffsets") == 0)
    with pytest.raises(kafka.ProduceError, match=r"(?i)authorization"):
        kafka.produce(east.cluster.client(), TOPIC, numbered(1))
