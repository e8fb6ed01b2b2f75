"""Nodes carry the hash of their spec. If a release computed another one, upgrading the operator would restart them."""

from sluice.api.cluster import MessagingClusterSpec
from sluice.engine.cluster.nodes import hash_pool_spec

SPEC = {
    "version": "4.4.0",
    "nodePools": [
        {"name": "controllers", "roles": ["controller"], "replicas": 3, "storage": {"size": "10Gi"}},
        {
            "name": "brokers",
            "roles": ["broker"],
            "replicas": 3,
            "rack": "a",
            "storage": {"size": "100Gi"},
            "jvm": {"heap": "4g"},
            "resources": {"requests": {"cpu": "2", "memory": "8Gi"}},
        },
    ],
    "listeners": [
        {"name": "tls", "port": 9093},
        {"name": "outside", "port": 9095, "type": "NodePort", "authentication": "SCRAM-SHA-512"},
    ],
    "config": {"auto.create.topics.enable": "false", "log.retention.hours": "720", "num.replica.fetchers": "4"},
    "template": {"labels": {"team": "platform"}},
}


def test_an_unchanged_spec_has_the_hashes_that_every_release_gave_it() -> None:
    spec = MessagingClusterSpec.model_validate(SPEC)
    assert [hash_pool_spec(spec, pool) for pool in spec.node_pools or ()] == ["4b0d7a147a", "bfb39de9d8"]
