"""A pod's news are read for deaths before anything that may have to wait is done about them."""

from types import SimpleNamespace
from typing import Any

import kopf

from sluice.handlers import owned_objects


def test_deaths_are_seen_before_the_owner_of_a_pod_is_looked_at() -> None:
    pods = [
        handler.fn
        for handler in kopf.get_default_registry()._watching._handlers
        if handler.selector is not None and handler.selector.any_name == "pods"
    ]
    # (kopf calls one after the other, and the queue may be full.)
    assert pods.index(owned_objects.on_pod) < pods.index(owned_objects.on_event)


async def test_whatever_is_told_of_a_pod_is_passed_on() -> None:
    seen: list[Any] = []
    memo = SimpleNamespace(broker_fencer=SimpleNamespace(on_pod_event=seen.append))
    event: Any = {"type": None, "object": {"kind": "Pod"}}
    on_pod: Any = owned_objects.on_pod  # kopf's type has all that it would tell
    await on_pod(event, memo)
    assert seen == [{"kind": "Pod"}]
