"""Events: said once, not too often, and never in the way."""

import asyncio
from collections.abc import Mapping
from typing import Any

import pytest

from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.observability import events as events_module
from sluice.observability.events import Events
from tests.unit.engine.cluster.clusters import make_cluster

TOPIC = parse(
    {
        "apiVersion": "sluice.dev/v1alpha1",
        "kind": "Topic",
        "metadata": {"namespace": "ns", "name": "a", "uid": "u", "creationTimestamp": "2026-11-23T00:00:00Z"},
        "spec": {"clusterRef": {"name": "demo"}},
    }
)


class Writer:
    """Keeps what is written; may refuse."""

    def __init__(self, error: Exception | None = None) -> None:
        self.written: list[Mapping[str, Any]] = []
        self.error = error

    async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        if self.error:
            raise self.error
        self.written.append(body)
        return dict(body)


class Clock:
    """Seconds that a test moves."""

    now = 0.0

    def __call__(self) -> float:
        return self.now


async def test_the_same_event_is_said_once_in_ten_minutes() -> None:
    writer, clock = Writer(), Clock()
    events = Events(writer, instance="i", monotonic=clock)
    assert events.publish(TOPIC, "Warning", Reason.CONFLICT, "two")
    assert not events.publish(TOPIC, "Warning", Reason.CONFLICT, "two")
    assert events.publish(TOPIC, "Warning", Reason.CONFLICT, "three")
    clock.now = 601
    assert events.publish(TOPIC, "Warning", Reason.CONFLICT, "two")
    await events.flush()
    assert [body["note"] for body in writer.written] == ["two", "three", "two"]
    assert len({body["metadata"]["name"] for body in writer.written}) == 3


async def test_one_object_cannot_flood() -> None:
    writer, clock = Writer(), Clock()
    events = Events(writer, instance="i", monotonic=clock)
    said = sum(events.publish(TOPIC, "Normal", Reason.READY, str(n)) for n in range(100))
    assert said == 25
    clock.now = 300
    assert events.publish(TOPIC, "Normal", Reason.READY, "later")
    await events.flush()


async def test_each_of_a_hundred_nodes_has_its_event_and_no_flood_hides_a_warning() -> None:
    events, cluster = Events(Writer(), instance="i", monotonic=Clock()), make_cluster()
    published = [events.publish(cluster, "Normal", Reason.ROLLING, f"node {n} is restarted") for n in range(1000)]
    assert all(published[:100])
    assert not published[-1]
    assert events.publish(cluster, "Warning", Reason.SETTINGS_NOT_IN_EFFECT, "broker 7 ignored the settings")
    await events.flush()


async def test_an_event_that_cannot_be_written_is_no_error() -> None:
    events = Events(Writer(RuntimeError("down")), instance="i", monotonic=Clock())
    assert events.publish(TOPIC, "Normal", Reason.READY, "x")
    await events.flush()


async def test_it_says_what_it_is_about() -> None:
    writer = Writer()
    events = Events(writer, instance="i", monotonic=Clock())
    events.publish(TOPIC, "Normal", Reason.READY, "x" * 5000)
    await events.flush()
    body = writer.written[0]
    assert body["regarding"]["uid"] == "u"
    assert body["metadata"]["namespace"] == "ns"
    assert len(body["note"]) == 1024


async def test_a_long_text_is_cut_to_the_bytes_that_kubernetes_takes() -> None:
    writer = Writer()
    events = Events(writer, instance="i")
    events.publish(TOPIC, "Warning", Reason.CONFLICT, "ä" + "…" * 1000)
    await events.flush()
    note = writer.written[0]["note"]
    assert len(note.encode()) == 1022, "no character is cut in two"
    assert note.startswith("ä…")


@pytest.mark.timeout(10)
async def test_a_flush_ends_if_it_begins_just_after_the_last_event_was_written() -> None:
    writer = Writer()
    events = Events(writer, instance="i")
    events.publish(TOPIC, "Warning", Reason.CONFLICT, "two")
    await asyncio.sleep(0)
    assert writer.written
    await events.flush()


class SlowWriter(Writer):
    """Responds only after ``responding`` is set, and counts the requests that are open at the same time."""

    def __init__(self) -> None:
        super().__init__()
        self.responding = asyncio.Event()
        self.open = self.most_open = 0

    async def create(self, body: Mapping[str, Any]) -> dict[str, Any]:
        self.open += 1
        self.most_open = max(self.most_open, self.open)
        await self.responding.wait()
        self.open -= 1
        return await super().create(body)


async def test_a_burst_of_events_leaves_most_connections_to_other_requests() -> None:
    writer = SlowWriter()
    events = Events(writer, instance="i")
    for number in range(200):
        events.publish(TOPIC, "Normal", f"Reason{number}", "created")
    asyncio.get_running_loop().call_soon(writer.responding.set)
    await events.flush()
    assert writer.most_open == 8
    assert len(writer.written) == 200


async def test_an_event_that_a_full_backlog_has_rejected_can_be_published_again(monkeypatch, caplog) -> None:
    monkeypatch.setattr(events_module, "_MOST_WAITING", 20)
    writer = SlowWriter()
    events = Events(writer, instance="i")
    accepted = [events.publish(TOPIC, "Normal", f"Reason{number}", "created") for number in range(21)]
    assert accepted == [True] * 20 + [False]
    assert "Event Reason20 about a not written: too many Events are waiting" in caplog.text
    writer.responding.set()
    await events.flush()
    assert events.publish(TOPIC, "Normal", "Reason20", "created")
    await events.flush()
    assert len(writer.written) == 21


async def test_the_operator_stops_although_the_api_server_does_not_accept_its_events(caplog) -> None:
    writer = SlowWriter()
    events = Events(writer, instance="i")
    for number in range(20):
        events.publish(TOPIC, "Normal", f"Reason{number}", "created")
    await events.stop(0.01)
    assert "some Events were not written" in caplog.text
    await events.flush()
    assert not writer.written
