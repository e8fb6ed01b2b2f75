"""The brokers that are leaving are known from the spec, also while Sluice refuses to remove them."""

from sluice.api.objects import parse
from sluice.plan.cluster.nodes.spec_brokers import read_spec_brokers
from sluice.plan.kafka_types import SpecBrokers


def test_brokers_leave_with_their_pool_with_a_lower_number_of_replicas_or_by_their_id():
    pool = {"name": "a", "roles": ["controller", "broker"], "replicas": 2, "storage": {"size": "1Gi"}}
    pools = {0: "a", 1: "a", 2: "a", 3: "a", 100: "old"}
    nodes = [
        {"id": id_, "name": f"n{id_}", "pool": name, "ready": True, "current": True} for id_, name in pools.items()
    ]
    metadata = {"name": "demo", "namespace": "ns", "uid": "u", "creationTimestamp": "2026-01-10T00:00:00Z"}
    spec = {"nodePools": [pool | {"removedIds": [1]}]}
    cluster = parse({"kind": "MessagingCluster", "metadata": metadata, "spec": spec, "status": {"nodes": nodes}})
    assert read_spec_brokers(cluster) == SpecBrokers(2, frozenset({1, 3, 100}))
