"""The kopf handlers of owned objects: their events lead to a reconciliation of the owner."""

from typing import Any, Final

import kopf

OWNED: Final = (
    ("apps", "v1", "statefulsets"),
    ("batch", "v1", "jobs"),
    ("", "v1", "pods"),
    ("", "v1", "persistentvolumeclaims"),
    ("", "v1", "services"),
    ("", "v1", "secrets"),
)
"""Group, version and plural of the watched resources. The API server sends only objects with our label."""


@kopf.on.event("", "v1", "pods")
async def on_pod(event: kopf.RawEvent, memo: Any, **_: Any) -> None:
    """Read the termination message of Kafka's container at once: kopf calls this before `on_event`, which may wait."""
    memo.broker_fencer.on_pod_event(event["object"])


async def on_event(event: kopf.RawEvent, memo: Any, **_: Any) -> None:
    """Queue the owner of an object that was listed, created, changed or deleted."""
    await memo.edge.on_owned_event(event)


for _resource in OWNED:
    kopf.on.event(*_resource)(on_event)
