"""Manifests of objects in a cluster with tenants."""

from typing import Any

Body = dict[str, Any]
DEMO = {"name": "demo", "namespace": "kafka"}


def body(kind: str, namespace: str, name: str = "shop.a", **spec: Any) -> Body:
    metadata = {"namespace": namespace, "name": name, "uid": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    reference = {} if kind == "MessagingCluster" else {"clusterRef": DEMO}
    return {"kind": kind, "metadata": metadata, "spec": reference | spec}


def user(namespace: str, resource: str, name: str | None, **more: Any) -> Body:
    acl = {"resource": resource, "operations": ["Describe"], **({"name": name} if name else {}), **more}
    return body("User", namespace, f"{namespace}.app", acls=[acl])


def copy(**more: Any) -> Body:
    return body("ReplayJob", "shop", **{"source": {"topic": "shop.a"}, "target": {"topic": "shop.b"}, **more})
