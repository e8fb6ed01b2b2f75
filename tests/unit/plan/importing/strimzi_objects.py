"""Strimzi's objects, as the input of a conversion."""

from typing import Any

DISK = {"type": "persistent-claim", "size": "40Gi"}
PLAIN = {"name": "plain", "port": 9092, "type": "internal", "tls": False}
MUTUAL = {"name": "mutual", "port": 9093, "type": "internal", "tls": True, "authentication": {"type": "tls"}}
SIMPLE = {"type": "simple"}
READING = {"type": "simple", "acls": [{"resource": {"type": "topic", "name": "loans"}, "operations": ["Read"]}]}


def build_object(kind: str, name: str, spec: dict[str, Any], of: str = "library", **metadata: Any) -> dict[str, Any]:
    labels = {} if kind == "Kafka" else {"labels": {"strimzi.io/cluster": of}}
    return {
        "apiVersion": "kafka.strimzi.io/v1",
        "kind": kind,
        "metadata": {"name": name, **labels, **metadata},
        "spec": spec,
    }


def build_kafka(name: str = "library", beside: dict[str, Any] | None = None, **kafka: Any) -> dict[str, Any]:
    return build_object("Kafka", name, {"kafka": {"listeners": [PLAIN, MUTUAL], **kafka}, **(beside or {})})


def build_pool(name: str = "mixed", of: str = "library", **spec: Any) -> dict[str, Any]:
    usual = {"replicas": 3, "roles": ["controller", "broker"], "storage": DISK}
    return build_object("KafkaNodePool", name, usual | spec, of)


def build_user(name: str, authentication: str, **spec: Any) -> dict[str, Any]:
    return build_object("KafkaUser", name, {"authentication": {"type": authentication}, **spec})
