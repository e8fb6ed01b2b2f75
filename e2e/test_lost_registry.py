"""A region fails with its image registry, just after the standby has lost its worker. One operator manages both."""

import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import pytest
from rich.console import Console

from demo import flights
from demo.disaster import ARCHIVE, CLUSTER, GROUP, TOPIC, Disaster
from demo.progress import Steps
from demo.switchover import TOTAL_STEPS, create_primary, create_standby
from e2e.support import injector, unkind
from harness.manual.docs import ROOT
from harness.replay_checks.checker import by_partition, check
from harness.scenarios import archives, kafka, objects
from harness.scenarios.cluster import numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.scenarios.object_store import DeployedS3
from harness.waiting import wait_until

FLIGHTS: Final = 3_000
CONSUMED: Final = 1_000
UNCOPIED: Final = 100
FAILOVER: Final = ("sluice", "standby", "failover", CLUSTER)
SHOW: Final = ("sluice", "standby", "show", CLUSTER)
PAUSED: Final = "sluice.dev/paused"


def get_restore(cluster: Body | None) -> Body:
    return dict((cluster or {}).get("status", {}).get("restore", {}))


def list_worker_pods(space: Kubectl) -> list[Body]:
    return space.list("pods", labels={"batch.kubernetes.io/job-completion-index": "0"})


def lose_worker(west: Disaster) -> None:
    (worker,) = list_worker_pods(west.space)
    west.space.delete("pod", worker["metadata"]["name"])

    def has_no_image() -> bool:
        containers = [one for pod in list_worker_pods(west.space) for one in pod["status"].get("containerStatuses", ())]
        return [one["state"].get("waiting", {}).get("reason") for one in containers] == ["ErrImageNeverPull"]

    wait_until(has_no_image, "the next worker can't get its image", every=2)


def fail_region(east: Disaster) -> None:
    """Stop the broker and the archive writer, and keep the operator from acting for them."""
    east.space.run("annotate", f"messagingcluster/{CLUSTER}", f"{archives.KIND}/{ARCHIVE}", f"{PAUSED}=true")
    for kind, name in (("messagingcluster", CLUSTER), (archives.KIND, ARCHIVE)):
        east.space.wait(kind, name, lambda body: condition(body, "Ready")["reason"] == "Paused")
    east.space.run("delete", "jobs,statefulsets", "--all")
    east.space.run("delete", "pods", "--all", "--grace-period=1")


def fail_over_with_break_glass(west: Disaster) -> subprocess.CompletedProcess[str]:
    with ThreadPoolExecutor(1) as other_terminal:
        failover = other_terminal.submit(west.space.attempt, *FAILOVER, "--reason=INC-4711")
        west.space.wait("messagingcluster", CLUSTER, lambda body: get_restore(body)["phase"] == "AwaitingApproval")
        west.space.run("sluice", "restore", "approve", CLUSTER, "--break-glass=no approver is awake")
        return failover.result()


def close_as_in_the_guide(east: Disaster) -> None:
    guide = (ROOT / "docs" / "guides" / "disaster-failover.md").read_text(encoding="utf-8")
    script = guide.split("<<'END'\n")[1].split("\nEND\n")[0]
    (broker,) = east.cluster.pods()
    east.space.run("exec", "-i", broker["metadata"]["name"], "-c", "kafka", "--", "sh", stdin=script)


@pytest.mark.timeout(1500)
def test_a_standby_whose_worker_cant_start_opens_with_every_record_that_it_has(
    environment: Environment, s3: DeployedS3, space: Kubectl, standby_namespace: str, tmp_path: Path
) -> None:
    events = [flights.Event(b"N%d" % (n % 50), b"%d" % n, 1_357_000_000_000 + n, "UA") for n in range(FLIGHTS)]
    config = objects.cluster(CLUSTER, host=environment.node_address)["spec"]["config"]
    changes = [{"op": "add", "path": "/spec/config", "value": config}]
    steps = Steps(Console(soft_wrap=True), tmp_path, TOTAL_STEPS)
    east = Disaster(steps, environment, s3, events, tmp_path, space.namespace, cluster_changes=changes)
    stored = create_primary(east)
    assert kafka.consume_as_group(east.cluster.client(), GROUP, TOPIC, CONSUMED) == CONSUMED
    east.wait_for_restore_point()
    west = create_standby(east, standby_namespace)
    west.cluster.patch({"replayPolicy": {"approvals": 1}})

    with unkind.inject_into_pods(west.space, [standby_namespace], injector.WITHOUT_IMAGES):
        lose_worker(west)
        east.cluster.produce(TOPIC, numbered(UNCOPIED))
        east.wait_for_restore_point()
        fail_region(east)
        wait_until(lambda: "--open-now" in west.space.attempt(*SHOW).stdout, "the way out is shown", every=5)

        blocked = fail_over_with_break_glass(west)
        assert blocked.returncode == 1, blocked.stderr
        assert f"standby failover {CLUSTER} --open-now" in blocked.stderr.splitlines()[-1]
        opened = west.space.attempt(*FAILOVER, "--open-now")
        assert opened.returncode == 3, opened.stderr
        standby = get_restore(west.cluster.body())["standby"]
        assert (standby["state"], standby["promotion"]) == ("Promoted", "Failover")
        assert TOPIC in standby["incomplete"]

        check(by_partition(west.cluster.read(TOPIC)), by_partition(stored), "a failover without a worker")
        assert west.cluster.produce(TOPIC, numbered(10, start=FLIGHTS)) == 10
        unread = FLIGHTS - CONSUMED + 10
        assert kafka.consume_as_group(west.cluster.client(), GROUP, TOPIC, unread) == unread
        committed = kafka.committed_offsets(west.cluster.client(), GROUP)
        for read in west.cluster.read(TOPIC):
            assert read.offset < committed[TOPIC, read.partition], "the group has repeated records"
    west.space.run("delete", "pods", "--field-selector=status.phase=Pending")  # their successors get the real image

    # With its Archive still paused, the previous primary returns like one that can't read the bucket.
    space.run("annotate", "messagingcluster", CLUSTER, f"{PAUSED}-")
    east.cluster.wait_ready()
    assert east.cluster.produce(TOPIC, numbered(1)) == 1
    close_as_in_the_guide(east)
    with pytest.raises(kafka.ProduceError, match=r"(?i)authorization"):
        kafka.produce(east.cluster.client(), TOPIC, numbered(1))

    space.run("annotate", archives.KIND, ARCHIVE, f"{PAUSED}-")
    space.wait(
        archives.KIND, ARCHIVE, lambda body: (body or {})["status"]["handover"].get("strandedOffsets") == UNCOPIED + 1
    )
    west.wait_for_next_timeline()
