"""Objects as the API server returns them."""

import datetime
from typing import Any

from sluice.api.base import API_VERSION
from sluice.api.objects import Resource, parse

CREATED = datetime.datetime(2026, 11, 1, tzinfo=datetime.UTC)


def body(
    kind: str, name: str, spec: dict[str, Any], *, namespace: str = "shop", day: int = 1, **more: Any
) -> dict[str, Any]:
    """An object as the API server shows it, made on a day of November."""
    made = CREATED.replace(day=day).isoformat().replace("+00:00", "Z")
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "metadata": {"name": name, "namespace": namespace, "uid": name, "creationTimestamp": made},
        "spec": spec,
        **more,
    }


def topic(name: str = "orders", *, namespace: str = "shop", day: int = 1, **spec: Any) -> dict[str, Any]:
    return body(
        "Topic", name, {"clusterRef": {"name": "demo", "namespace": "kafka"}} | spec, namespace=namespace, day=day
    )


def cluster(brokers: int = 3, *, allowed: tuple[str, ...] = ("*",), **more: Any) -> Resource[Any, Any]:
    pools = [
        {"name": "c", "roles": ["controller"], "replicas": 3, "storage": {"size": "1Gi"}},
        {"name": "b", "roles": ["broker"], "replicas": brokers, "storage": {"size": "1Gi"}},
    ]
    spec = {"nodePools": pools, "allowedNamespaces": list(allowed)}
    return parse(body("MessagingCluster", "demo", spec, namespace="kafka", **more))
