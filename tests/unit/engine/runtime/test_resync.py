"""The comparison with what is listed: soon after the start, at intervals, when asked to, until it succeeds."""

import asyncio
import random
from collections.abc import AsyncIterator, Collection
from typing import Any

import pytest

from harness.simulated_engine.world import World, in_background, until
from harness.simulation.kubernetes import ApiServer
from sluice.api.objects import Key
from sluice.engine.runtime import resync as module
from sluice.engine.runtime.resync import Resync
from sluice.kube.errors import ForbiddenError
from tests.unit.engine.bodies import namespace, topic, topic_key
from tests.unit.engine.runtime.listing_faults import ListingFaults

NEVER = 3600.0


class ResyncCalls:
    """Stands for the queue and the watches, and records what a resync asks of them."""

    def __init__(self) -> None:
        self.all_enqueued = self.restored = 0
        self.absent: list[str] = []

    async def wait_for_room(self) -> None:
        return None

    def enqueue_all(self, spread: float = 0.0) -> None:
        self.all_enqueued += 1

    def leave_out(self, namespaces: Collection[str]) -> None:
        self.absent = sorted(namespaces)

    def restore(self) -> None:
        self.restored += 1


def make_resync(world: World, calls: Any, *namespaces: str) -> Resync:
    hooks = {"on_absent": calls.leave_out, "on_restored": calls.restore}
    chance = random.Random(1)  # noqa: S311
    context = world.context
    return Resync(context.kube, context.index, calls, namespaces=namespaces, interval=NEVER, chance=chance, **hooks)


def list_known(world: World) -> list[Key]:
    return world.context.index.keys("Topic")


@pytest.fixture
def calls() -> ResyncCalls:
    return ResyncCalls()


@pytest.fixture
def resync(world: World, calls: ResyncCalls) -> Resync:
    return make_resync(world, calls)


@pytest.fixture
async def running(world: World, resync: Resync) -> AsyncIterator[Resync]:
    """A resync that knows two Topics, and runs."""
    for name in ("kept", "gone"):
        world.kubernetes.put(topic(name))
    await resync.fill_index()
    assert len(list_known(world)) == 2
    async with in_background(resync.run()):
        yield resync


@pytest.fixture
async def two(world: World, calls: ResyncCalls) -> Resync:
    """A resync of two namespaces, which knows a Topic in each."""
    made = make_resync(world, calls, "ns", "other")
    for space in ("ns", "other"):
        world.kubernetes.put(namespace(space))
        world.kubernetes.put(topic(f"in-{space}", namespace=space))
    await made.compare_now()
    assert len(list_known(world)) == 2
    return made


@pytest.fixture
async def before_restore(world: World, resync: Resync, calls: ResyncCalls) -> Resync:
    set_version(world.kubernetes, 90_000)
    world.kubernetes.put(topic("orders"))
    await resync.fill_index()
    await resync.compare_now()
    assert calls.restored == 0, "nothing has gone back yet"
    return resync


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "_STARTUP", 0.0)
    monkeypatch.setattr(module, "_SETTLE", 0.0)
    monkeypatch.setattr(module, "backoff", lambda *_: 0.0)


async def test_a_deletion_between_the_first_listing_and_the_watch_is_found_soon(
    world: World, resync: Resync, calls: ResyncCalls
) -> None:
    for name in ("kept", "gone"):
        world.kubernetes.put(topic(name))
    await resync.fill_index()
    assert len(list_known(world)) == 2
    async with in_background(resync.run()):
        world.kubernetes.delete(*topic_key("gone"))
        await until(lambda: list_known(world) == [topic_key("kept")])
        assert calls.all_enqueued == 0, "what a restart has looked at already isn't looked at again"


async def test_a_watch_that_starts_anew_has_everything_compared_and_looked_at(
    world: World, running: Resync, calls: ResyncCalls
) -> None:
    await asyncio.sleep(0.01)
    world.kubernetes.delete(*topic_key("gone"))
    running.request_soon()
    await until(lambda: calls.all_enqueued == 1)
    assert list_known(world) == [topic_key("kept")]


async def test_a_comparison_that_fails_is_tried_again_and_not_put_off_to_the_next_one(
    world: World, running: Resync, faults: ListingFaults
) -> None:
    await asyncio.sleep(0.01)
    world.kubernetes.delete(*topic_key("gone"))
    faults.unanswered = 3
    running.request_soon()
    await until(lambda: list_known(world) == [topic_key("kept")])
    assert faults.unanswered == 0


async def test_the_index_is_filled_as_soon_as_the_api_server_answers(
    world: World, resync: Resync, faults: ListingFaults
) -> None:
    world.kubernetes.put(topic("kept"))
    faults.unanswered = 3
    assert not resync.synced
    await resync.fill_index()
    assert resync.synced
    assert list_known(world) == [topic_key("kept")]


async def test_what_happens_while_it_is_listed_is_neither_lost_nor_undone(world: World, resync: Resync) -> None:
    for name in ("kept", "gone"):
        world.kubernetes.put(topic(name))
    await resync.fill_index()
    listing = world.context.kube.listing

    async def meanwhile(api_version: str, kind: str, namespace: str | None = None, **how: Any) -> Any:
        listed = await listing(api_version, kind, namespace, **how)
        if kind == "Topic":
            world.context.index.remove(topic_key("gone"), "uid-gone")
            world.context.index.put(world.kubernetes.put(topic("made")))
        return listed

    world.context.kube.listing = meanwhile  # type: ignore[method-assign]
    assert await resync.compare_now() == 0
    assert list_known(world) == [topic_key("kept"), topic_key("made")]


async def test_a_namespace_that_is_gone_is_forgotten_and_the_others_are_compared(
    world: World, two: Resync, calls: ResyncCalls, faults: ListingFaults
) -> None:
    faults.closed.add("other")
    world.kubernetes.delete("Namespace", "", "other")
    world.kubernetes.put(topic("made"))
    assert await two.compare_now() == 1
    assert list_known(world) == [topic_key("in-ns"), topic_key("made")]
    assert calls.absent == ["other"]


async def test_nothing_is_forgotten_of_a_namespace_that_is_closed_for_now(
    world: World, two: Resync, calls: ResyncCalls, faults: ListingFaults
) -> None:
    faults.closed.add("other")
    assert await two.compare_now() == 0
    assert len(list_known(world)) == 2
    assert calls.absent == ["other"]
    faults.closed.clear()
    assert await two.compare_now() == 0
    assert calls.absent == []


async def test_who_is_refused_everything_knows_nothing_and_asks_again(
    world: World, two: Resync, faults: ListingFaults
) -> None:
    faults.closed |= {"ns", "other"}
    with pytest.raises(ForbiddenError):
        await two.compare_now()
    assert len(list_known(world)) == 2


def restore(kubernetes: ApiServer, version: int, *bodies: dict[str, Any]) -> None:
    """Bring back a backup of etcd: the objects of then, and their versions."""
    kubernetes.restore(ApiServer().snapshot()._replace(version=version))
    for body in bodies:
        kubernetes.put(body)


def set_version(kubernetes: ApiServer, version: int) -> None:
    """As after many writes of other objects."""
    kubernetes.restore(kubernetes.snapshot(), bump=version - kubernetes.version)


async def test_a_restored_etcd_has_the_replica_restarted(
    world: World, before_restore: Resync, calls: ResyncCalls
) -> None:
    restore(world.kubernetes, 50_000, topic("orders", generation=2))
    await before_restore.compare_now()
    assert calls.restored


async def test_a_restored_etcd_is_noticed_when_its_versions_have_caught_up_already(
    world: World, before_restore: Resync, calls: ResyncCalls
) -> None:
    restore(world.kubernetes, 50_000, topic("orders", generation=2))
    set_version(world.kubernetes, 95_000)
    await before_restore.compare_now()
    assert calls.restored


async def test_a_restored_etcd_without_any_object_is_noticed(
    world: World, before_restore: Resync, calls: ResyncCalls
) -> None:
    restore(world.kubernetes, 50_000)
    await before_restore.compare_now()
    assert calls.restored


async def test_news_that_come_while_the_api_server_lists_are_no_restore(
    world: World, before_restore: Resync, calls: ResyncCalls
) -> None:
    answer = world.context.kube.listing

    async def slow(*question: Any, **how: Any) -> Any:
        found = await answer(*question, **how)
        world.context.index.put(world.kubernetes.put(topic("orders", generation=2)))
        return found

    world.context.kube.listing = slow  # type: ignore[method-assign]
    await before_restore.compare_now()
    assert calls.restored == 0
