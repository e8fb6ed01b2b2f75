"""How events of watched objects come to the handlers."""

import inspect
from types import SimpleNamespace
from typing import Any

import kopf
import pytest
from kopf._cogs.structs.references import Resource
from kopf._core.reactor import processing

import sluice.handlers
from sluice.handlers import kopf_event_shortcut

TOPICS = Resource(group="sluice.dev", version="v1alpha1", plural="topics", kind="Topic", preferred=True)
PODS = Resource(group="", version="v1", plural="pods", kind="Pod", preferred=True)


async def _passed_on(registry: kopf.OperatorRegistry, resource: Resource) -> list[str]:
    """Names of the memo's methods that an event ends in."""
    called: list[str] = []

    async def note(name: str) -> None:
        called.append(name)

    memo = SimpleNamespace(
        edge=SimpleNamespace(on_event=lambda _: note("event"), on_owned_event=lambda _: note("owned")),
        broker_fencer=SimpleNamespace(on_pod_event=lambda _: called.append("seen")),
    )
    event: Any = {"type": "ADDED", "object": {}}
    await kopf_event_shortcut.deliver_event(
        registry=registry, memobase=memo, resource=resource, raw_event=event, settings=None
    )
    return called


async def test_events_reach_the_handlers_of_their_resource_and_no_others() -> None:
    assert sluice.handlers.__all__
    registry = kopf.get_default_registry()
    assert await _passed_on(registry, TOPICS) == ["event"]
    assert sorted(await _passed_on(registry, PODS)) == ["owned", "seen"]


async def test_a_handler_that_fails_is_logged_and_holds_up_no_other(caplog: pytest.LogCaptureFixture) -> None:
    registry, reached = kopf.OperatorRegistry(), []

    @kopf.on.event("topics", registry=registry, id="first")
    async def fails(**_: Any) -> None:
        raise ValueError("broken")

    @kopf.on.event("topics", registry=registry, id="second")
    async def works(event: kopf.RawEvent, **_: Any) -> None:
        reached.append(event["type"])

    event: Any = {"type": "DELETED", "object": {}}
    await kopf_event_shortcut.deliver_event(registry=registry, memobase=None, resource=TOPICS, raw_event=event)
    assert reached == ["DELETED"]
    assert "broken" in caplog.text


def test_kopf_gives_what_is_needed_to_whatever_stands_in_its_place(monkeypatch: pytest.MonkeyPatch) -> None:
    needed = {
        name
        for name, one in inspect.signature(kopf_event_shortcut.deliver_event).parameters.items()
        if one.kind is one.KEYWORD_ONLY
    }
    assert needed <= inspect.signature(processing.process_resource_event).parameters.keys()
    monkeypatch.setattr(processing, "process_resource_event", processing.process_resource_event)
    kopf_event_shortcut.install_event_delivery()
    assert processing.process_resource_event is kopf_event_shortcut.deliver_event  # type: ignore[comparison-overlap]


def test_no_handler_needs_more_than_events() -> None:
    registry = kopf.get_default_registry()
    for others in (registry._indexing, registry._changing, registry._spawning):
        assert not others.get_all_handlers()
