"""A volume grows by itself while a producer fills it and one of its broker's Services is stuck. No client notices."""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from harness.local_kubernetes.embedded.volumes import LIMITED
from harness.scenarios import kafka, objects
from harness.scenarios.cluster import KafkaCluster
from harness.scenarios.environment import Environment
from harness.scenarios.kubectl import Body, Kubectl, condition, summary
from harness.scenarios.traffic import Traffic, lost_or_disordered
from harness.waiting import wait_until

STORAGE = {"size": "128Mi", "growTo": "4Gi", "storageClassName": LIMITED, "labels": {"team": "payments"}}
CLAIM = "data-growing-nodes-0"
SERVICE = "growing-tls-0"
"""The broker's Service for a listener that the clients of this test don't use."""
FINALIZER = "example.com/protection"
RECORDS_PER_MIB = 4
MOST_AT_ONCE = 20 * RECORDS_PER_MIB
"""Records that a broker acknowledges within the producer's timeout even on a busy machine."""


def _fill(cluster: KafkaCluster, records: int) -> None:
    """Write records that can't be compressed."""
    for written in range(0, records, MOST_AT_ONCE):
        values = [os.urandom(2**20 // RECORDS_PER_MIB) for _ in range(min(MOST_AT_ONCE, records - written))]
        assert cluster.produce("bulk", [kafka.Write(None, value) for value in values]) == len(values)


def _get_claim(cluster: KafkaCluster) -> Body:
    claim = cluster.space.get("persistentvolumeclaim", CLAIM)
    assert claim is not None
    return claim


def _list_disk_sizes(body: Body | None) -> list[str]:
    """The sizes of the file systems, as Kafka has reported them to the operator."""
    assert body is not None
    return [disk["size"] for disk in body["status"].get("storage", ())]


def _count_restarts(cluster: KafkaCluster) -> dict[str, int]:
    return {pod["metadata"]["uid"]: pod["status"]["containerStatuses"][0]["restartCount"] for pod in cluster.pods()}


def _set_finalizers(space: Kubectl, finalizers: list[str] | None) -> None:
    space.run("patch", "service", SERVICE, "--type=merge", "-p", json.dumps({"metadata": {"finalizers": finalizers}}))


def _reports_service(body: Body | None) -> bool:
    return f"Service {SERVICE} is being deleted" in condition(body, "Ready").get("message", "")


@contextmanager
def _hold_deleted_service(space: Kubectl) -> Iterator[None]:
    """Delete the Service, and keep it from disappearing, as the deletion protection of a load balancer does."""
    _set_finalizers(space, [FINALIZER])
    try:
        space.delete("service", SERVICE, wait=False)
        space.wait("messagingcluster", "growing", _reports_service)
        yield
    finally:
        _set_finalizers(space, None)


@pytest.mark.timeout(900)
def test_a_volume_grows_while_a_producer_fills_it_and_a_finalizer_blocks_a_services_deletion(
    environment: Environment, space: Kubectl
) -> None:
    if space.get("storageclass", LIMITED) is None:
        pytest.skip("only the embedded Kubernetes has the class `limited`")
    pool = objects.pool("nodes", "controller", "broker") | {"storage": STORAGE}
    space.apply(objects.cluster("growing", host=environment.node_address, nodePools=[pool], probe={"enabled": False}))
    space.apply(objects.user("tester", {"name": "growing"}))
    cluster = KafkaCluster(space, "growing", "tester")
    assert condition(cluster.wait_ready(), "VolumesCanGrow")["status"] == "True"
    space.wait_ready("user.sluice.dev", "tester")
    for name in ("bulk", "orders"):
        space.apply(objects.topic(name, {"name": "growing"}, partitions=1, replicas=1))
        space.wait_ready("topic", name)
    _fill(cluster, 1)  # waits until the broker has heard of the topics and the ACLs
    space.wait("messagingcluster", "growing", lambda body: _list_disk_sizes(body) == ["128Mi"])
    before = _count_restarts(cluster)

    def fills_until_grown() -> bool:
        _fill(cluster, 1)
        return bool(_get_claim(cluster)["status"]["capacity"]["storage"] != STORAGE["size"])

    with _hold_deleted_service(space), Traffic(cluster.client(), "orders", rate=50) as traffic:
        _fill(cluster, 101 * RECORDS_PER_MIB)  # a little less than the 80 % at which the volume grows
        # The operator measures the disk once a minute, and the rest of it lasts five minutes at this pace.
        wait_until(fills_until_grown, lambda: f"a larger volume: {summary(cluster.body())}", every=3, timeout=240)
        _fill(cluster, 40 * RECORDS_PER_MIB)  # more than it had room for
        space.wait("messagingcluster", "growing", lambda body: _list_disk_sizes(body) == ["1Gi"])
        assert _reports_service(cluster.body()), "the Service was held all the time"
    assert traffic.acknowledged
    assert not traffic.failed
    assert lost_or_disordered(traffic.acknowledged, cluster.read("orders")) == []
    assert _count_restarts(cluster) == before
    claim = _get_claim(cluster)
    assert claim["spec"]["resources"]["requests"] == claim["status"]["capacity"] == {"storage": "1Gi"}, "in one step"
    assert claim["metadata"]["labels"]["team"] == "payments"
    grown = cluster.wait_ready()
    service = space.get("service", SERVICE)
    assert service is not None
    assert "deletionTimestamp" not in service["metadata"]
    assert condition(grown, "VolumesCanGrow")["status"] == "True"
    assert grown["spec"]["nodePools"][0]["storage"] == STORAGE
