"""RetentionHolds on a Kafka in memory: create them, release them, and read their effects."""

import json
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.hold import reconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import AclBinding

OWN = {"nodePools": [{"name": "kafka", "roles": ["controller", "broker"], "replicas": 3, "storage": {"size": "1Gi"}}]}
RULES = cluster_deny_acls() | topic_deny_acls("orders")
CLIENTS = {AclBinding(kind, "*", "Literal", "User:shop", "*", "Describe", "Allow") for kind in ("Topic", "Cluster")}


@pytest.fixture(autouse=True)
def no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reconciler, "_PAUSE", 0.0)


def make_hold_world() -> World:
    """A cluster that Sluice runs, with a topic that has a policy of its own, and one that goes by the default."""
    world = World(RetentionHoldReconciler, allowed=["ns", "legal"])
    world.put("MessagingCluster", CLUSTER.name, {**OWN, "allowedNamespaces": ["ns", "legal"]}, namespace="kafka")
    world.start_nodes()
    world.kafka.create_topic(
        "orders", config={"cleanup.policy": "compact,delete", "retention.ms": "604800000"}, replicas=1
    )
    world.kafka.create_topic("plain", replicas=1)
    return world


@pytest.fixture
def world() -> World:
    return make_hold_world()


def put_hold(world: World, name: str = "case", topics: tuple[str, ...] = ("orders",), **spec: Any) -> Key:
    return world.put("RetentionHold", name, {"topics": list(topics), "reason": "case 4711", **spec}, namespace="legal")


def release(world: World, key: Key) -> None:
    """As admission records it."""
    record = {"user": "ann", "reason": "closed", "at": "2026-11-24T00:00:00Z"}
    world.merge(key, {"metadata": {"annotations": {RELEASED_BY: json.dumps(record)}}})


def policy(world: World, topic: str = "orders") -> str | None:
    """The topic's own; None if it has none."""
    return world.kafka.topics[topic].config.get("cleanup.policy")


def read_protected_objects(world: World) -> str:
    """What the admission policy refuses to delete."""
    found = world.get(Key("ValidatingAdmissionPolicy", "", "sluice-operator-held"))
    return "\n".join(rule["message"] for rule in found["spec"]["validations"]) if found else ""


def make_cluster_external(world: World) -> None:
    spec = {"external": {"bootstrapServers": ["a:1"]}, "allowedNamespaces": ["legal"]}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace="kafka")
