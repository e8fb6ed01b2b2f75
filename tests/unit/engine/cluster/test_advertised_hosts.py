"""Load balancers with several addresses: the one that brokers tell clients stays, as long as it is among them."""

from typing import Any

import pytest

from sluice.api.objects import parse
from sluice.engine.cluster.advertised_hosts import hosts_in_use
from sluice.engine.cluster.nodes import _address
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels


def objects_with(properties: str, bootstrap: str) -> ClusterObjects:
    meta = {"namespace": "here", "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    pool = {"name": "n", "roles": ["broker", "controller"], "replicas": 1, "storage": {"size": "1Gi"}}
    status = {"listeners": [{"name": "out", "bootstrapServers": bootstrap}]}
    cluster = parse({"kind": "MessagingCluster", "metadata": meta, "spec": {"nodePools": [pool]}, "status": status})
    volumes = [{"name": "config", "configMap": {"name": "demo-n-0-config-1"}}]
    nothing: Any = None
    objects = ClusterObjects(nothing, cluster)
    for body in (
        {
            "kind": "StatefulSet",
            "metadata": {"name": "demo-n-0", "labels": {labels.NODE_ID: "0"}},
            "spec": {"template": {"spec": {"volumes": volumes}}},
        },
        {"kind": "ConfigMap", "metadata": {"name": "demo-n-0-config-1"}, "data": {"server.properties": properties}},
    ):
        objects._remember(body)
    return objects


def test_hosts_are_read_from_what_brokers_run_with() -> None:
    text = "node.id=0\nadvertised.listeners=REPLICATION://demo-n-0:9091,OUT://192.0.2.2:9095\nlog.dirs=/x\n"
    found = hosts_in_use(objects_with(text, "[2001:db8::1]:9095"))
    assert found["demo-out-0"] == "192.0.2.2"
    assert found["demo-out-bootstrap"] == "2001:db8::1"


@pytest.mark.parametrize(
    ("hosts", "in_use", "chosen"),
    [
        (["192.0.2.1", "192.0.2.2"], "192.0.2.2", "192.0.2.2"),
        (["192.0.2.1", "192.0.2.2"], "192.0.2.3", "192.0.2.1"),
        (["192.0.2.1"], None, "192.0.2.1"),
        ([], "192.0.2.1", None),
    ],
)
def test_an_address_stays_as_long_as_the_load_balancer_has_it(
    hosts: list[str], in_use: str | None, chosen: str | None
) -> None:
    service = {"status": {"loadBalancer": {"ingress": [{"ip": host} for host in hosts]}}}
    assert _address(service, in_use).host == chosen
