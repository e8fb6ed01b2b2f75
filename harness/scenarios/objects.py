"""Builds minimal manifests for scenarios, and moves the quickstart's manifests to another namespace."""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

from harness.scenarios.kubectl import Body

API: Final = "sluice.dev/v1alpha1"
QUICK_START: Final = "-XX:TieredStopAtLevel=1"
"""A JVM that won't run for long had better not optimise what it runs: that takes a third of its time."""
_FEW_PARTITIONS: Final = {"offsets.topic.num.partitions": "4", "transaction.state.log.num.partitions": "4"}
"""Of Kafka's own topics, which have fifty each else: small nodes are up sooner, and back."""
_CALM_NODES: Final = {
    "metadata.max.idle.interval.ms": "5000",
    "group.coordinator.threads": "1",
    "log.cleaner.dedupe.buffer.size": str(8 * 2**20),
}
"""Settings with which a node that has nothing to do uses little CPU: seven of them would use a whole core.

The cleaner's usual buffer would fill half of a small heap, and garbage would be collected all the time.
"""
CALM: Final = {**_CALM_NODES, "replica.fetch.wait.max.ms": "1000"}
"""Followers ask less often for records that aren't there, too. Not in the quickstart, which shows failover."""
QUICKSTART: Final = Path(__file__).parents[2] / "examples" / "quickstart"


def _object(kind: str, name: str, spec: Body) -> Body:
    return {"apiVersion": API, "kind": kind, "metadata": {"name": name}, "spec": spec}


def namespace(name: str) -> Body:
    """A namespace that the suite knows as its own, under the strictest Pod Security Standard."""
    return {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": {
            "name": name,
            "labels": {"sluice-e2e": "true", "pod-security.kubernetes.io/enforce": "restricted"},
        },
    }


def pool(name: str, *roles: str, replicas: int = 1) -> Body:
    """A pool of small nodes."""
    return {
        "name": name,
        "roles": list(roles),
        "replicas": replicas,
        "storage": {"size": "1Gi"},
        "jvm": {"heap": "256m", "options": [QUICK_START]},
        "resources": {"requests": {"cpu": "50m", "memory": "400Mi"}},
    }


def cluster(name: str, *, host: str, nodes: int = 1, config: Mapping[str, str] = CALM, **spec: Any) -> Body:
    """A small cluster of combined nodes; ``host`` is where a NodePort is reached. ``spec`` goes over all of it."""
    return _object(
        "MessagingCluster",
        name,
        {
            "nodePools": [pool("nodes", "controller", "broker", replicas=nodes)],
            "listeners": [
                {"name": "tls", "port": 9093},
                {"name": "outside", "port": 9095, "type": "NodePort", "advertisedHost": host},
                {
                    "name": "password",
                    "port": 9096,
                    "type": "NodePort",
                    "authentication": "SCRAM-SHA-512",
                    "advertisedHost": host,
                },
            ],
            "config": {**_FEW_PARTITIONS, **config},
            **spec,
        },
    )


def unreachable(name: str) -> Body:
    """A cluster that is somewhere else, at a port of the discard range: nothing listens there."""
    return _object("MessagingCluster", name, {"external": {"bootstrapServers": ["127.0.0.1:9"]}})


def topic(name: str, reference: Body, *, partitions: int = 1, replicas: int = 1, **spec: Any) -> Body:
    """A Topic that keeps records however old."""
    config = {"retention.ms": "-1", **spec.pop("config", {})}
    return _object(
        "Topic",
        name,
        {"clusterRef": reference, "partitions": partitions, "replicas": replicas, "config": config, **spec},
    )


def user(name: str, reference: Body, *, authentication: str = "TLS", acls: Sequence[Body] | None = None) -> Body:
    """A User who may read and write every topic and group and look at the cluster, unless ``acls`` says otherwise."""
    everything = [
        {"resource": "Cluster", "operations": ["Describe", "DescribeConfigs"]},
        *({"resource": kind, "name": "*", "operations": ["All"]} for kind in ("Topic", "Group", "TransactionalId")),
    ]
    return _object(
        "User",
        name,
        {"clusterRef": reference, "authentication": authentication, "acls": everything if acls is None else list(acls)},
    )


def group(name: str, reference: Body, topics: Sequence[str], **spec: Any) -> Body:
    """A ConsumerGroup that starts at the first record."""
    return _object(
        "ConsumerGroup",
        name,
        {"clusterRef": reference, "topics": list(topics), "startPosition": {"from": "Earliest"}, **spec},
    )


def replay(name: str, reference: Body, source: str, target: str, range_: Body | None = None, **spec: Any) -> Body:
    """A ReplayJob that copies ``source`` (all of it, unless a range is given) to ``target``."""
    return _object(
        "ReplayJob",
        name,
        {
            "clusterRef": reference,
            "source": {"topic": source, **({"range": range_} if range_ else {})},
            "target": {"topic": target},
            **spec,
        },
    )


def quickstart(namespace_name: str, host: str) -> list[Body]:
    """The manifests of ``examples/quickstart`` without their namespace, for another one and for this machine."""
    found = _moved(QUICKSTART, namespace_name)
    for body in found:
        if body["kind"] == "MessagingCluster":
            body["spec"]["config"] |= _FEW_PARTITIONS | _CALM_NODES
        for nodes in body["spec"].get("nodePools", []):
            nodes["jvm"]["options"] = [QUICK_START]
        for listener in body["spec"].get("listeners", []):
            if "advertisedHost" in listener:
                listener["advertisedHost"] = host
    return found


def quickstart_replays(namespace_name: str) -> list[Body]:
    """The quickstart's ReplayJobs for another namespace: the copy, and then what goes back in it."""
    return sorted(_moved(QUICKSTART / "replay", namespace_name), key=lambda body: "mode" in body["spec"])


def _moved(folder: Path, namespace_name: str) -> list[Body]:
    """The manifests of a folder for another namespace, without their own."""
    found: list[Body] = []
    for path in sorted(folder.glob("*.yaml")):
        for body in yaml.safe_load_all(path.read_text()):
            if body["kind"] != "Namespace":
                body["metadata"]["namespace"] = namespace_name
                found.append(body)
    return found
