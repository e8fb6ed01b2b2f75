"""Finalizers: held with certainty, let go without touching others', never in the way of a deletion."""

import pytest

from harness.simulated_engine.world import World, before_next_write
from sluice.api.objects import Key, parse
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import (
    DueCleanup,
    add_finalizer,
    cleanup_duty,
    finalizer_of,
    read_fresh,
    remove_finalizer,
)
from sluice.engine.runtime.index import IndexChange
from tests.unit.engine.bodies import topic, topic_key

OURS = "sluice.dev/topic"
GOING = {"deletionTimestamp": "2026-11-24T00:00:00Z", "finalizers": ["other/one"]}
CLUSTER = Key("MessagingCluster", "ns", "demo")


def test_its_name() -> None:
    assert finalizer_of("Topic") == OURS


async def test_it_is_added_once_and_others_stay(world: World) -> None:
    world.store(topic("a", finalizers=["other/one"]))
    for _ in range(2):
        resource = world.resource(topic_key("a"))
        await add_finalizer(world.context, resource)
    assert world.get(topic_key("a"))["metadata"]["finalizers"] == ["other/one", OURS]
    assert len(world.writes) == 1


async def test_another_client_that_writes_at_the_same_time_loses_nothing(world: World) -> None:
    world.store(topic("a"))
    before_next_write(world.kubernetes, lambda: world.kubernetes.put(topic("a", finalizers=["just/now"])))
    resource = world.resource(topic_key("a"))
    await add_finalizer(world.context, resource)
    assert world.get(topic_key("a"))["metadata"]["finalizers"] == ["just/now", OURS]


async def test_nothing_is_held_for_an_object_that_is_going_or_gone(world: World) -> None:
    known = parse(topic("a"))
    with pytest.raises(ChangedError):
        await add_finalizer(world.context, known)
    world.kubernetes.put(topic("a", deletionTimestamp="2026-11-24T00:00:00Z", finalizers=["other/one"]))
    with pytest.raises(ChangedError):
        await add_finalizer(world.context, known)
    assert not world.writes


async def test_letting_go_of_what_is_gone_is_fine(world: World) -> None:
    await remove_finalizer(world.context, parse(topic("a", finalizers=[OURS])))


async def test_letting_go_keeps_others(world: World) -> None:
    body = world.kubernetes.put(topic("a", finalizers=[OURS, "other/one"], deletionTimestamp="2026-11-24T00:00:00Z"))
    await remove_finalizer(world.context, parse(body))
    assert world.get(topic_key("a"))["metadata"]["finalizers"] == ["other/one"]


async def test_an_effect_on_an_object_that_was_replaced_or_changed_is_stopped(world: World) -> None:
    known = parse(world.kubernetes.put(topic("a", uid="old")))
    assert (await read_fresh(world.context, known)).uid == "old"
    world.kubernetes.put(topic("a", uid="old", generation=2))
    with pytest.raises(ChangedError):
        await read_fresh(world.context, known)
    world.kubernetes.put(topic("a", uid="new"))
    with pytest.raises(ChangedError):
        await read_fresh(world.context, known)


@pytest.mark.parametrize(
    ("cluster", "terminating", "theirs", "expected"),
    [
        ("there", False, "ns", DueCleanup.ALL),
        ("going", False, "ns", DueCleanup.WARN),
        ("gone", False, "ns", DueCleanup.WARN),
        ("gone", True, "ns", DueCleanup.NONE),
        ("there", True, "ns", DueCleanup.NONE),
        ("there", True, "apps", DueCleanup.TRY),
        ("going", True, "apps", DueCleanup.NONE),
    ],
)
async def test_what_has_to_be_undone_before_an_object_may_go(
    world: World, cluster: str, terminating: bool, theirs: str, expected: DueCleanup
) -> None:
    world.kubernetes.runs_controllers = False
    if cluster != "gone":
        meta = {"namespace": "ns", "name": "demo"} | (GOING if cluster == "going" else {})
        world.kubernetes.put({"kind": "MessagingCluster", "metadata": meta})
    world.kubernetes.put({"kind": "Namespace", "metadata": {"name": theirs} | (GOING if terminating else {})})
    assert await cleanup_duty(world.context, CLUSTER, theirs) is expected


async def test_own_finalizers_are_no_news_and_what_others_changed_meanwhile_is(world: World) -> None:
    world.store(topic("a"))
    heard: list[IndexChange] = []
    world.context.index.subscribe(lambda _, change, *__: heard.append(change))
    resource = world.resource(topic_key("a"))
    await add_finalizer(world.context, resource)
    assert heard == []
    world.kubernetes.put(topic("a", finalizers=[OURS], labels={"changed": "by another"}))
    held = world.resource(topic_key("a"))
    await remove_finalizer(world.context, held)
    assert heard == [IndexChange.OBJECT]


async def test_an_object_that_is_found_gone_is_not_known_any_more(world: World) -> None:
    world.context.index.put(topic("a", finalizers=[OURS]))
    await remove_finalizer(world.context, parse(topic("a", finalizers=[OURS])))
    assert world.context.index.get(topic_key("a")) is None
