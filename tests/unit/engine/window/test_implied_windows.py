"""The deletion window of a day that a Topic gets if Argo CD tracks it."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER
from sluice.api.deleted_topic import AWAITS_NAMESPACE
from sluice.api.objects import Key
from sluice.engine.runtime.errors import UserError
from sluice.journal import ledger
from sluice.plan.window.admission import check_topic_window
from tests.unit.engine.window.windows import (
    EXTERNAL,
    ORDERS,
    find_topic_id,
    list_windows,
    make_window_world,
    put_topic,
    put_used_topic,
    restore_topic,
    settle_all,
)

TRACKED = {"metadata": {"annotations": {"argocd.argoproj.io/tracking-id": "shop"}}}
NAMESPACE = Key("Namespace", "", "ns")


async def prune(world, key):
    """Delete a Topic as Argo CD does, and let its grace period pass."""
    world.merge(key, TRACKED)
    world.delete(key)
    world.now += timedelta(minutes=6)
    await settle_all(world)


async def prune_used_topic(world, of=None, **spec):
    key = await put_used_topic(world, of, **spec)
    await prune(world, key)
    return key


@pytest.mark.parametrize("of", [None, "plain"])
async def test_a_pruned_topic_is_deleted_after_a_day(world, of):
    key = await prune_used_topic(world, of)
    assert not world.exists(key)

    await settle_all(world, days=0.99)
    assert "orders" in world.topic_names

    await settle_all(world, days=0.02)
    assert "orders" not in world.topic_names


@pytest.mark.parametrize(("of", "name"), [(None, "orders"), (None, "renamed"), ("payments", "orders")])
async def test_a_topic_that_returns_restores_its_records_and_may_delete_them_again(world, of, name):
    await prune_used_topic(world, of)
    topic_id = find_topic_id(world)

    returned = put_topic(world, of, name=name)
    await settle_all(world, days=0.9)
    await settle_all(world, days=1)

    assert world.condition(returned) == ("True", "Ready")
    assert find_topic_id(world) == topic_id
    assert world.status(returned)["origin"] == "Created"


@pytest.mark.parametrize(("namespace", "is_admitted"), [("ns", True), ("other", False)])
async def test_only_the_topics_own_namespace_may_return(world, namespace, is_admitted):
    await prune_used_topic(world)
    windows = [world.resource(key) for key in list_windows(world)]

    refusals = list(check_topic_window(None, {"metadata": {"namespace": namespace}}, windows))

    assert (not refusals) is is_admitted


async def test_a_namespace_that_was_created_again_has_to_ask_for_the_records(world):
    await prune_used_topic(world)
    (window,) = list_windows(world)
    world.delete(NAMESPACE)

    stranger = put_topic(world, None)
    await settle_all(world)
    assert isinstance(world.results[stranger], UserError)
    assert world.results[stranger].reason == "InDeletionWindow"
    assert "restored" not in world.status(window)

    world.delete(stranger)
    restored = restore_topic(world, window)
    await settle_all(world)
    assert world.condition(restored) == ("True", "Ready")


async def test_a_window_of_zero_deletes_the_topic_after_the_grace_period(world):
    await prune_used_topic(world, deletionWindow="0s")
    assert "orders" not in world.topic_names


@pytest.mark.parametrize(("of", "spec"), [("standard", {}), (None, {"deletionWindow": "1h"})])
async def test_a_window_that_somebody_has_chosen_still_needs_a_request_to_restore(world, of, spec):
    await prune_used_topic(world, of, **spec)
    (window,) = list_windows(world)
    assert AWAITS_NAMESPACE not in world.resource(window).annotations


async def test_an_empty_topic_gets_no_window(world):
    key = put_topic(world, None)
    await settle_all(world)

    await prune(world, key)

    assert "orders" not in world.topic_names
    assert list_windows(world) == []


async def test_a_topic_gets_no_window_if_its_namespace_is_deleted(world):
    world.merge(await put_used_topic(world, None), TRACKED)

    world.delete(NAMESPACE)
    await settle_all(world)

    assert "orders" not in world.topic_names


async def test_a_waiting_topic_of_another_namespace_still_adopts_the_topic(world):
    key = await put_used_topic(world, None)
    successor = put_topic(world, None, namespace="other")

    await prune(world, key)

    assert world.condition(successor) == ("True", "Ready")
    assert list_windows(world) == []


@pytest.mark.parametrize(
    ("operation", "topic"), [("AlterConfigs", "orders"), ("Read", "orders"), ("Describe", ledger.TOPIC)]
)
@pytest.mark.parametrize("solution", ["acl", "0s"])
async def test_without_the_acls_of_a_window_the_topic_waits_and_says_what_to_do(operation, topic, solution):
    world = make_window_world(EXTERNAL)
    key = await put_used_topic(world, None)
    denial = world.deny(operation, "Topic", topic)

    await prune(world, key)
    assert "set spec.deletionWindow: 0s" in world.results[key].message
    assert len(world.kafka.find_partition(*ORDERS).records()) == 100
    assert list_windows(world) == []

    if solution == "acl":
        world.kafka.remove_acl(denial)
    else:
        world.merge(key, {"spec": {"deletionWindow": "0s"}})
    await settle_all(world)
    assert not world.exists(key)
    assert bool(list_windows(world, CLUSTER.namespace)) is (solution == "acl")
    assert ("orders" in world.topic_names) is (solution == "acl")
