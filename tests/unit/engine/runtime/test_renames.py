"""Which objects are being renamed, and which of several new ones is the successor."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import finalizer_of
from sluice.engine.runtime.renames import list_renames, require_takeover


@pytest.fixture
def world() -> World:
    return World(allowed=["ns", "other"])


def put_user(world: World, name: str, day: int = 1, namespace: str = "ns", *, manages: bool = False, **spec) -> Key:
    """A User for the principal ``app``. ``manages``: its status has that principal."""
    spec = {"userName": "app", "authentication": "SCRAM-SHA-512", **spec}
    key = world.put("User", name, spec, day=day, namespace=namespace, finalizers=[finalizer_of("User")])
    if manages:
        world.merge(key, {"status": {"userName": "app"}})
    return key


def delete_later(world: World, key: Key) -> None:
    world.now += timedelta(minutes=1)
    world.delete(key)


def describe(world: World, key: Key) -> list[tuple[str, str, bool]]:
    """The old and the new name of each rename, and whether the takeover is due."""
    return [(rename.old.name, rename.new.name, rename.is_due) for rename in list_renames(world.context, key)]


def test_a_takeover_is_due_from_the_deletion_until_the_successor_has_the_status(world):
    old, new = put_user(world, "old", manages=True), put_user(world, "new", 2)
    assert describe(world, old) == describe(world, new) == [("old", "new", False)]
    require_takeover(world.context, old)
    world.delete(old)
    assert describe(world, old) == [("old", "new", True)]
    with pytest.raises(WaitingError):
        require_takeover(world.context, old)
    assert world.woken == [new]
    put_user(world, "third", 3)
    put_user(world, "new", 2, manages=True)
    assert describe(world, old) == [("new", "third", False), ("old", "new", False)]


def test_the_oldest_user_that_fits_is_the_successor(world):
    old = put_user(world, "old", manages=True)
    put_user(world, "elsewhere", 2, "other")
    put_user(world, "unreadable", 3, acls=1)
    put_user(world, "certificate", 4, authentication="TLS")
    assert describe(world, old) == []
    put_user(world, "a-later-one", 6)
    put_user(world, "fit", 5)
    assert describe(world, old) == [("old", "fit", False)]


def test_any_readable_consumer_group_fits(world):
    old, _ = (world.put("ConsumerGroup", name, {"groupId": "g", "topics": [name]}) for name in ("old", "new"))
    world.put("ConsumerGroup", "broken", {"groupId": "g", "topics": 1})
    world.merge(old, {"status": {"groupId": "g"}})
    assert describe(world, old) == [("old", "new", False)]


def test_an_object_that_only_another_finalizer_keeps_is_no_longer_renamed(world):
    old, new = put_user(world, "old", manages=True), put_user(world, "new", 2)
    world.merge(old, {"metadata": {"finalizers": ["example.com/keep"]}})
    assert describe(world, new) == [("old", "new", False)]
    world.delete(old)
    assert describe(world, new) == []


def test_there_is_no_rename_without_the_object_or_its_cluster(world):
    old, new = put_user(world, "old", manages=True), put_user(world, "new", 2)
    assert describe(world, old._replace(name="missing")) == []
    world.delete(CLUSTER)
    assert describe(world, new) == []


@pytest.mark.parametrize(("namespace", "is_second_deleted"), [("ns", True), ("ns", False), ("other", True)])
def test_an_object_whose_successor_is_renamed_in_turn_passes_to_the_last_one(world, namespace, is_second_deleted):
    first = put_user(world, "first", namespace=namespace, manages=True, authentication="TLS")
    delete_later(world, first)
    second, _ = put_user(world, "second", 2, manages=True), put_user(world, "third", 3)
    put_user(world, "never-applied", 4, authentication="External")
    if is_second_deleted:
        delete_later(world, second)
    passed_on = [("first", "third", True)] if is_second_deleted and namespace == "ns" else []
    assert describe(world, first) == [("second", "third", is_second_deleted), *passed_on]
