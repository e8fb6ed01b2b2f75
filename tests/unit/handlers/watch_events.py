"""Objects as the events of kopf's watches carry them."""

from collections.abc import Awaitable, Callable
from typing import Any

from sluice.api.objects import Key

CLUSTER = Key("MessagingCluster", "ns", "demo")
TOPIC_SPEC: dict[str, Any] = {"clusterRef": {"name": "demo"}}
Send = Callable[[str | None, dict[str, Any]], Awaitable[list[Key]]]


def body(
    kind: str, name: str, version: int = 1, *, spec: Any = None, status: Any = None, **meta: Any
) -> dict[str, Any]:
    return {
        "apiVersion": "sluice.dev/v1alpha1",
        "kind": kind,
        "metadata": {
            "namespace": "ns",
            "name": name,
            "uid": f"u-{name}",
            "resourceVersion": str(version),
            "creationTimestamp": "2026-11-23T00:00:00Z",
            **meta,
        },
        "spec": spec or ({"external": {"bootstrapServers": ["k:9092"]}} if kind == CLUSTER.kind else TOPIC_SPEC),
        "status": status or {},
    }
