"""A namespace that was deleted comes back from its volumes and Secrets, as docs/guides/backup.md says."""

from collections.abc import Iterator
from typing import Final

import pytest

from harness.replay_checks.checker import by_partition, check
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.replays import completed, finished

OWN: Final = {"name": "ledger"}
KEPT: Final = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
GIVEN_UP: Final = '{"spec":{"persistentVolumeReclaimPolicy":"Delete"}}'
FREED: Final = '{"spec":{"claimRef":{"uid":null,"resourceVersion":null}}}'
"""The volume waits for a claim of the same name, and goes to no other."""


class Volumes:
    """PersistentVolumes of a cluster."""

    def __init__(self, space: Kubectl, cluster: str) -> None:
        self._space = space
        claims = space.list("persistentvolumeclaims", labels={"sluice.dev/cluster": cluster})
        self.names = [claim["spec"]["volumeName"] for claim in claims]

    def patch(self, change: str) -> None:
        """Change all of them."""
        for name in self.names:
            self._space.run("patch", "persistentvolume", name, "--type=merge", "-p", change)


@pytest.fixture
def ledger(environment: Environment, space: Kubectl) -> Iterator[tuple[KafkaCluster, Volumes]]:
    """A cluster whose volumes outlive their namespace, until the end of the test."""
    space.apply(objects.cluster("ledger", host=environment.node_address))
    space.wait_ready("messagingcluster", "ledger")
    volumes = Volumes(space, "ledger")
    volumes.patch(KEPT)
    yield KafkaCluster(space, "ledger", "clerk"), volumes
    volumes.patch(GIVEN_UP)


def test_a_deleted_namespace_is_recovered_with_records_credentials_offsets_and_replay_history(
    environment: Environment, ledger: tuple[KafkaCluster, Volumes], space: Kubectl
) -> None:
    cluster, volumes = ledger
    manifests = [
        objects.cluster("ledger", host=environment.node_address),
        objects.topic("entries", OWN, partitions=2),
        objects.topic("copies", OWN, partitions=2),
        objects.user("clerk", OWN),
        objects.user("teller", OWN, authentication="SCRAM-SHA-512"),
        objects.group("readers", OWN, ["entries"]),
    ]
    replay = objects.replay("again", OWN, "entries", "copies")
    space.apply(manifests)
    _wait_ready(space)
    before = cluster.wait_ready()
    cluster.produce("entries", numbered(500))
    by_certificate, by_password = cluster.client(), cluster.client("teller", listener="password")
    assert kafka.consume_as_group(by_certificate, "readers", "entries", 200) == 200
    positions = kafka.committed_offsets(by_certificate, "readers")
    space.apply(replay)
    completed(space, "again")
    entries = by_partition(cluster.read("entries"))

    kept = space.run("get", "secrets", "-o", "yaml")
    environment.kubectl.delete("namespace", space.namespace)

    space.apply(objects.namespace(space.namespace))
    space.run("apply", "-f", "-", stdin=kept)
    volumes.patch(FREED)
    space.apply([*manifests, replay])
    after = cluster.wait_ready()
    _wait_ready(space)

    assert after["status"]["clusterId"] == before["status"]["clusterId"]
    # Node ports may be others; certificate, password and CA are those that clients had.
    for config, listener in ((by_certificate, "outside"), (by_password, "password")):
        same_credentials = {**config, "bootstrap.servers": kafka.bootstrap_servers(after, listener)}
        check(by_partition(kafka.read_topic(same_credentials, "entries")), entries, "its namespace was lost")
    assert kafka.committed_offsets(cluster.client(), "readers") == positions
    done = space.wait("replayjob", "again", finished)
    assert done is not None
    assert done["status"]["phase"] == "AlreadyCompleted"
    check(by_partition(cluster.read("copies")), entries, "its namespace was lost, and it was applied again")


def _wait_ready(space: Kubectl) -> None:
    for kind, name in (
        ("topic", "entries"),
        ("topic", "copies"),
        ("user.sluice.dev", "clerk"),
        ("user.sluice.dev", "teller"),
        ("consumergroup", "readers"),
    ):
        space.wait_ready(kind, name)
