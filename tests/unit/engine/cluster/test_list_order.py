"""The order in which a spec has listeners and node pools means nothing."""

from typing import Any

from sluice.api.objects import Cluster, parse
from sluice.engine.cluster.nodes import keep_running_order
from sluice.engine.cluster.objects import ClusterObjects
from sluice.manifests import labels


def cluster(listeners: str, pools: str) -> Cluster:
    meta = {"namespace": "here", "name": "demo", "uid": "u", "creationTimestamp": "2026-11-24T00:00:00Z"}
    pool = {"roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    spec = {
        "nodePools": [{"name": name, **pool} for name in pools],
        "listeners": [{"name": name, "port": 9093 + ord(name)} for name in listeners],
    }
    found: Cluster = parse({"kind": "MessagingCluster", "metadata": meta, "spec": spec})
    return found


def test_nodes_keep_their_order_and_what_is_new_comes_last() -> None:
    applied = cluster("cdab", "zyx")
    nothing: Any = None
    objects = ClusterObjects(nothing, applied)
    for number, (pool, listeners) in enumerate([("x", "A://h:1,B://h:2"), ("y", "A://h:1,B://h:2,D://h:3")]):
        config = f"demo-{pool}-config-1"
        marks = {labels.NODE_ID: str(number * 100), labels.POOL: pool}
        volumes = [{"name": "config", "configMap": {"name": config}}]
        text = f"advertised.listeners=REPLICATION://h:9091,{listeners}\n"
        for body in (
            {
                "kind": "StatefulSet",
                "metadata": {"name": f"demo-{pool}", "labels": marks},
                "spec": {"template": {"spec": {"volumes": volumes}}},
            },
            {"kind": "ConfigMap", "metadata": {"name": config}, "data": {"server.properties": text}},
        ):
            objects._remember(body)
    ordered = keep_running_order(applied, objects).spec
    assert [listener.name for listener in ordered.listeners] == list("abdc")
    assert [pool.name for pool in ordered.node_pools or []] == list("xyz")
