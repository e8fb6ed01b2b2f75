"""The comparison with what is listed: soon after the start, at intervals, when asked to, until it succeeds."""

from __future__ import annotations

import asyncio
import random
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Any

import pytest

from sluice.api.objects import Key
from sluice.engine.runtime import resync
from sluice.engine.runtime.index import Index
from sluice.engine.runtime.resync import Resync
from sluice.kube.errors import ForbiddenError
from tests.simulation.kubernetes import ApiServer
from tests.unit.engine.bodies import namespace, topic, topic_key
from tests.unit.engine.runtime.listing_faults import ListingFaults
from tests.unit.engine.world import (
    until,
)

NEVER = 3600.0


class Looks:
    """Stands for the workers: counts how often everything is to be looked at."""

    def __init__(self) -> None:
        self.all = 0

    async def room(self) -> None:
        return None

    def enqueue_all(self, spread: float = 0.0) -> None:
        self.all += 1


class Rig:
    """A resync over the API server."""

    def __init__(self, *namespaces: str) -> None:
        self.kubernetes = ApiServer()
        self.faults, self.kube = ListingFaults(self.kubernetes), self.kubernetes.client()
        self.absent: list[str] = []
        self.restored = 0
        self.index = Index()
        self.looks = Looks()
        parts: Any = (self.kube, self.index, self.looks)
        self.resync = Resync(
            *parts,
            namespaces=namespaces,
            interval=NEVER,
            on_absent=self.leave_out,
            on_restored=self.restore,
            chance=random.Random(1),  # noqa: S311
        )

    def leave_out(self, namespaces: Collection[str]) -> None:
        self.absent = sorted(namespaces)

    def restore(self) -> None:
        self.restored += 1

    @property
    def known(self) -> list[Key]:
        return self.index.keys("Topic")

    def delete(self, name: str) -> None:
        """As another client does, in a moment in which nothing is watched."""
        self.kubernetes.delete(*topic_key(name))


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resync, "_STARTUP", 0.0)
    monkeypatch.setattr(resync, "_SETTLE", 0.0)
    monkeypatch.setattr(resync, "backoff", lambda *_: 0.0)


@asynccontextmanager
async def running() -> AsyncIterator[Rig]:
    """A rig that knows two topics, and runs."""
    rig = Rig()
    for name in ("kept", "gone"):
        rig.kubernetes.put(topic(name))
    await rig.resync.first()
    assert len(rig.known) == 2
    task = asyncio.create_task(rig.resync.run())
    try:
        yield rig
    finally:
        task.cancel()


async def test_a_deletion_between_the_first_listing_and_the_watch_is_found_soon() -> None:
    async with running() as rig:
        rig.delete("gone")
        await until(lambda: rig.known == [topic_key("kept")])
        assert rig.looks.all == 0, "what a restart has looked at already isn't looked at again"


async def test_a_watch_that_starts_anew_has_everything_compared_and_looked_at() -> None:
    async with running() as rig:
        await asyncio.sleep(0.01)
        rig.delete("gone")
        rig.resync.relisted()
        await until(lambda: rig.looks.all == 1)
        assert rig.known == [topic_key("kept")]


async def test_a_comparison_that_fails_is_tried_again_and_not_put_off_to_the_next_one() -> None:
    async with running() as rig:
        await asyncio.sleep(0.01)
        rig.delete("gone")
        rig.faults.unanswered = 3
        rig.resync.relisted()
        await until(lambda: rig.known == [topic_key("kept")])
        assert rig.faults.unanswered == 0


async def test_the_index_is_filled_as_soon_as_the_api_server_answers() -> None:
    rig = Rig()
    rig.kubernetes.put(topic("kept"))
    rig.faults.unanswered = 3
    assert not rig.resync.synced
    await rig.resync.first()
    assert rig.resync.synced
    assert rig.known == [topic_key("kept")]


async def test_what_happens_while_it_is_listed_is_neither_lost_nor_undone() -> None:
    rig = Rig()
    for name in ("kept", "gone"):
        rig.kubernetes.put(topic(name))
    await rig.resync.first()
    listing = rig.kube.listing

    async def meanwhile(api_version: str, kind: str, namespace: str | None = None, **how: Any) -> Any:
        listed = await listing(api_version, kind, namespace, **how)
        if kind == "Topic":
            rig.index.remove(topic_key("gone"), "uid-gone")
            rig.index.put(rig.kubernetes.put(topic("made")))
        return listed

    rig.kube.listing = meanwhile  # type: ignore[method-assign]
    assert await rig.resync.once() == 0
    assert rig.known == [topic_key("kept"), topic_key("made")]


@pytest.fixture
async def two() -> Rig:
    """A rig of two namespaces, which knows a topic in each."""
    rig = Rig("ns", "other")
    for space in ("ns", "other"):
        rig.kubernetes.put(namespace(space))
        rig.kubernetes.put(topic(f"in-{space}", namespace=space))
    await rig.resync.once()
    assert len(rig.known) == 2
    return rig


async def test_a_namespace_that_is_gone_is_forgotten_and_the_others_are_compared(two: Rig) -> None:
    two.faults.closed.add("other")
    two.kubernetes.delete("Namespace", "", "other")
    two.kubernetes.put(topic("made"))
    assert await two.resync.once() == 1
    assert two.known == [topic_key("in-ns"), topic_key("made")]
    assert two.absent == ["other"]


async def test_nothing_is_forgotten_of_a_namespace_that_is_closed_for_now(two: Rig) -> None:
    two.faults.closed.add("other")
    assert await two.resync.once() == 0
    assert len(two.known) == 2
    assert two.absent == ["other"]
    two.faults.closed.clear()
    assert await two.resync.once() == 0
    assert two.absent == []


async def test_who_is_refused_everything_knows_nothing_and_asks_again(two: Rig) -> None:
    two.faults.closed |= {"ns", "other"}
    with pytest.raises(ForbiddenError):
        await two.resync.once()
    assert len(two.known) == 2


def restore(kubernetes: ApiServer, version: int, *bodies: dict[str, Any]) -> None:
    """Bring back a backup of etcd: the objects of then, and their versions."""
    kubernetes.restore(ApiServer().snapshot()._replace(version=version))
    for body in bodies:
        kubernetes.put(body)


def set_version(kubernetes: ApiServer, version: int) -> None:
    """As after many writes of other objects."""
    kubernetes.restore(kubernetes.snapshot(), bump=version - kubernetes.version)


async def rig_before_a_restore() -> Rig:
    rig = Rig()
    set_version(rig.kubernetes, 90_000)
    rig.kubernetes.put(topic("orders"))
    await rig.resync.first()
    await rig.resync.once()
    assert rig.restored == 0, "nothing has gone back yet"
    return rig


async def test_a_restored_etcd_has_the_replica_restarted() -> None:
    rig = await rig_before_a_restore()
    restore(rig.kubernetes, 50_000, topic("orders", generation=2))
    await rig.resync.once()
    assert rig.restored


async def test_a_restored_etcd_is_noticed_when_its_versions_have_caught_up_already() -> None:
    rig = await rig_before_a_restore()
    restore(rig.kubernetes, 50_000, topic("orders", generation=2))
    set_version(rig.kubernetes, 95_000)
    await rig.resync.once()
    assert rig.restored


async def test_a_restored_etcd_without_any_object_is_noticed() -> None:
    rig = await rig_before_a_restore()
    restore(rig.kubernetes, 50_000)
    await rig.resync.once()
    assert rig.restored


async def test_news_that_come_while_the_api_server_lists_are_no_restore() -> None:
    rig = await rig_before_a_restore()
    answer = rig.kube.listing

    async def slow(*question: Any, **how: Any) -> Any:
        found = await answer(*question, **how)
        rig.index.put(rig.kubernetes.put(topic("orders", generation=2)))
        return found

    rig.kube.listing = slow  # type: ignore[method-assign]
    await rig.resync.once()
    assert rig.restored == 0
