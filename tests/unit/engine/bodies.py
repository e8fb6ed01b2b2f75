"""Objects as the API server shows them."""

from typing import Any

from sluice.api.objects import Key


def topic(name: str, *, uid: str = "", version: int = 1, generation: int = 1, **meta: Any) -> dict[str, Any]:
    """A Topic as the API server shows it."""
    return {
        "apiVersion": "sluice.dev/v1alpha1",
        "kind": "Topic",
        "metadata": {
            "namespace": "ns",
            "name": name,
            "uid": uid or f"uid-{name}",
            "resourceVersion": str(version),
            "generation": generation,
            "creationTimestamp": "2026-11-23T00:00:00Z",
            **meta,
        },
        "spec": {"clusterRef": {"name": "demo"}},
    }


def namespace(name: str, **meta: Any) -> dict[str, Any]:
    """A Namespace as the API server shows it."""
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, **meta}}


def topic_key(name: str) -> Key:
    """Key of such a Topic."""
    return Key("Topic", "ns", name)
