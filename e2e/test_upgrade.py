"""Upgrades under load: a slow canary is rolled back, and the next attempt upgrades all nodes and is finalized."""

from collections.abc import Callable

import pytest
from confluent_kafka import KafkaException

from harness.chaos.faults import FIND_JVM, Target
from harness.chaos.unaware import Unaware
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment, image_archive, images_command, load_command, run
from harness.scenarios.kubectl import Body, Kubectl, condition
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import wait_until

Uids = dict[str, str]
"""Of pods, by name."""
WATCHED = {"canary": {"soakSeconds": 15}, "soakSeconds": 5, "analysis": {"maxLatencyPercent": 1000}}
"""All nodes share the cores of one machine with whatever runs beside, and some are slower for that."""
STUTTER = f"{FIND_JVM} (while kill -STOP $jvm; do sleep 2; kill -CONT $jvm; sleep 0.1; done) >/dev/null 2>&1 &"
"""Until it is gone. What is asked of it takes a second in the median."""


@pytest.fixture(autouse=True)
def older_image(environment: Environment) -> None:
    """No other scenario runs this version."""
    run(images_command("broker:4.3.1"), timeout=1800)
    run(load_command(image_archive("-kafka-4.3.1")))


def _cluster(space: Kubectl, environment: Environment) -> KafkaCluster:
    """Three combined nodes of the older version, probed every second."""
    host, probe = environment.node_address, {"intervalSeconds": 1}
    space.apply(objects.cluster("demo", host=host, nodes=3, version="4.3.1", upgrade=WATCHED, probe=probe))
    space.apply(objects.user("tester", {"name": "demo"}))
    reference, config = {"name": "demo"}, {"min.insync.replicas": "2"}
    topics = ("orders", "payments")
    space.apply([objects.topic(name, reference, partitions=6, replicas=3, config=config) for name in topics])
    space.wait_ready("messagingcluster", "demo")
    space.wait_ready("user.sluice.dev", "tester")
    for name in topics:
        space.wait_ready("topic", name)
    cluster = KafkaCluster(space, "demo", "tester")
    _wait_allowed(cluster)
    return cluster


def _wait_allowed(cluster: KafkaCluster) -> None:
    """Wait until every broker has heard of the new User's ACLs, which follow the controller's word by a moment."""

    def allowed() -> bool:
        try:
            kafka.produce(cluster.client(), "orders", numbered(20))
        except kafka.ProduceError, KafkaException:
            return False
        return True

    wait_until(allowed, "the User may write", every=0.5)


def _images(cluster: KafkaCluster) -> set[str]:
    return {pod["spec"]["containers"][0]["image"].rsplit("-")[-1] for pod in cluster.pods()}


def _finalize(cluster: KafkaCluster) -> None:
    """Have Kafka raise the feature levels that the upgrade has left, after which it can't be taken back any more."""

    def levels(body: Body | None) -> dict[str, bool]:
        """Those that are left, and whether there is a way back from them."""
        return {one["name"]: one["irreversible"] for one in (body or {}).get("status", {}).get("features", ())}

    space, name = cluster.space, cluster.name
    named = space.wait("messagingcluster", name, lambda body: bool(levels(body)))
    assert levels(named)["metadata.version"]
    assert "metadata.version can't be lowered again" in space.run("sluice", "upgrade", "finalize", name)
    raised = space.wait("messagingcluster", name, lambda body: not levels(body))
    assert raised is not None
    assert raised["status"]["formatVersion"] == "4.4.0"
    back = ("--type=merge", "-p", '{"spec":{"version":"4.3.1"}}', "--dry-run=server")
    assert "spec.version can't be downgraded to 4.3.1" in space.attempt("patch", "messagingcluster", name, *back).stderr


class Rollout:
    """What becomes of changes that restart nodes, and how many were ever down at once."""

    def __init__(self, cluster: KafkaCluster) -> None:
        self.down_together = 0
        self._cluster = cluster

    def until(self, phase: str, *, evidence: str = "", nodes: int = 0) -> Body:
        """Wait until the upgrade is so far, and has so many nodes; what the cluster says then."""

        def there(body: Body | None) -> bool:
            upgrade = (body or {"status": {}})["status"].get("upgrade") or {}
            found = " ".join(upgrade.get("evidence", []))
            return upgrade.get("phase") == phase and evidence in found and len(upgrade.get("nodes", [])) >= nodes

        found = self._cluster.space.wait("messagingcluster", self._cluster.name, there, seen=self._watch)
        assert found is not None
        return found

    def goes_back(self, change: Body, evidence: str, harm: Callable[[Uids], None]) -> None:
        """Ask for something, do ``harm`` meanwhile: only the canary gets it, and goes back by this ``evidence``."""
        before = self._cluster.pod_uids()
        self._cluster.patch(change)
        harm(before)
        held = self.until("RolledBack", evidence=evidence)["status"]["upgrade"]
        print(f"{change} was rolled back: {held['evidence']}")
        after = self._cluster.pod_uids()
        assert sum(after[name] != uid for name, uid in before.items()) == 1, "only the canary was to be touched"

    def slow_down(self, before: Uids) -> None:
        """Let the canary, whose pod isn't one of those from ``before``, stand still for most of the time."""
        (canary,) = self.until("Progressing", nodes=1)["status"]["upgrade"]["nodes"]
        nodes = {node["id"]: node["name"] for node in self._cluster.body()["status"]["nodes"]}
        name = f"{nodes[canary['id']]}-0"

        def runs(body: Body | None) -> bool:
            anew = body is not None and body["metadata"]["uid"] != before[name]
            return anew and condition(body, "Ready").get("status") == "True"

        pod = self._cluster.space.wait("pod", name, runs)
        assert pod is not None
        Target(self._cluster, pod).shell(STUTTER)

    def _watch(self, _: Body | None) -> None:
        up = sum(condition(pod, "Ready").get("status") == "True" for pod in self._cluster.pods())
        self.down_together = max(self.down_together, 3 - up)


@pytest.mark.timeout(1500)  # two upgrades in one story: ten minutes on a slow machine
def test_a_slow_canary_is_rolled_back_and_the_next_attempt_upgrades_all_nodes_without_disruption(
    space: Kubectl, environment: Environment
) -> None:
    cluster = _cluster(space, environment)
    rollout = Rollout(cluster)
    with Traffic(cluster.client(), "orders", rate=100) as traffic:
        # The harm has to begin early in the soak, also on a busy machine.
        impatient = {"canary": {"soakSeconds": 50}, "analysis": {"maxLatencyMillis": 500}}
        rollout.goes_back({"version": "4.4.0", "upgrade": impatient}, "on broker", rollout.slow_down)
        assert _images(cluster) == {"4.3.1"}, "with the data that a newer version has written meanwhile"

        cluster.patch({"upgrade": {"canary": WATCHED["canary"], "analysis": {"maxLatencyMillis": None}}})
        others = Unaware(cluster.client(), "payments", "orders")
        space.run("sluice", "upgrade", "retry", "demo")
        checked = rollout.until("Complete", nodes=3)["status"]["upgrade"]["clients"]
        assert checked.startswith("clients kept using topic"), checked
        assert "only offsets" not in checked, "the older version's counters have to be readable too"
        assert not others.close()
        assert _images(cluster) == {"4.4.0"}
        assert cluster.wait_ready()["status"]["version"] == "4.4.0"
        _finalize(cluster)
    assert rollout.down_together <= 1
    assert not traffic.failed
    assert len(traffic.acknowledged) > 1000
    written = [read for read in cluster.read("orders") if not read.headers]
    assert not lost_or_disordered(traffic.acknowledged, written)
    print(f"longest gap between two acknowledgements: {traffic.longest_gap:.1f} s")
