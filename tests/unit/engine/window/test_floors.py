"""A floor is one: neither deleting a Topic nor changing its class or policy gets its records deleted early."""

from __future__ import annotations

import pytest

from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from tests.unit.engine.window.window_fakes import CLASSES, DAY, ORDERS, OWN, Shop
from tests.unit.engine.world import CLUSTER

WEEK = {"retention.ms": str(7 * DAY)}


async def stays_for(shop: Shop, days: int) -> None:
    await shop.run()
    await shop.run(days=days - 1)
    assert shop.deleted_topics == []
    await shop.run(days=1)
    assert (shop.deleted_topics, shop.windows()) == (["orders"], [])


async def test_a_topic_with_a_floor_stays_until_its_last_record_has_had_its_time(shop: Shop) -> None:
    window = await shop.deleted("payments", deletionWindow="1d")
    assert "because retention class payments guarantees that records are kept for 365d" in shop.message(window)
    await stays_for(shop, 365)


async def test_a_topic_without_records_has_promised_nothing(shop: Shop) -> None:
    key = shop.topic("payments")
    await shop.run()
    shop.topic("plain")
    await shop.run()
    assert "floors" not in shop.status(key) or not shop.status(key)["floors"]
    shop.topic("payments")
    await shop.run()
    shop.delete(key)
    await shop.run()
    assert shop.deleted_topics == ["orders"]


@pytest.mark.parametrize("seen", [True, False], ids=["later", "in the same moment"])
async def test_a_topic_that_leaves_its_class_and_is_deleted_stays_as_long(shop: Shop, seen: bool) -> None:
    key = await shop.in_use("payments")
    shop.topic(None, config={"retention.ms": "-1"})
    if seen:
        await shop.run()
        await shop.run(days=65)
    shop.delete(key)
    await stays_for(shop, 300 if seen else 365)


async def test_no_consent_shortens_the_retention_until_the_former_floor_is_over(shop: Shop) -> None:
    await shop.in_use("payments")
    key = shop.topic("plain", allowShorterRetention=WEEK)
    await shop.run()
    error = shop.results[key]
    assert isinstance(error, UserError)
    assert (error.reason, shop.days()) == (Reason.BELOW_FLOOR, 400)
    assert "class payments guarantees that the topic's records are kept until 2027-11-24T00:00:00Z" in error.message
    await shop.run(days=365)
    assert (shop.results[key], shop.days()) == (Outcome(), 7)


async def test_the_owner_of_the_cluster_can_lower_a_floor(shop: Shop) -> None:
    await shop.in_use("payments")
    shop.topic("plain", allowShorterRetention=WEEK)
    await shop.run()
    shop.classes(CLASSES[1], {**CLASSES[2], "atLeast": "2d"})
    await shop.run(days=2)
    assert shop.days() == 7


@pytest.mark.parametrize("applied", [True, False], ids=["and applied", "and deleted at once"])
async def test_a_retained_topic_brings_its_floor_to_the_next_topic(shop: Shop, applied: bool) -> None:
    retained = await shop.deleted("payments", deletionPolicy="Retain")
    assert (shop.condition(retained), shop.acls, shop.days()) == (("True", "Retained"), set(), 400)
    await shop.run(days=65)
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": shop.topic_id}
    key = shop.put("Topic", "orders", removal, finalizers=["sluice.dev/topic"])
    if applied:
        await shop.run()
        assert shop.windows() == []
    shop.delete(key)
    await stays_for(shop, 300)


async def test_a_retained_topic_is_never_deleted_and_its_floor_is_forgotten_when_it_is_over(shop: Shop) -> None:
    await shop.deleted("payments", deletionPolicy="Retain")
    await shop.run(days=365)
    assert (shop.deleted_topics, shop.windows(), shop.windows("ns")) == ([], [], [])


async def test_a_topic_that_is_restored_without_its_class_keeps_the_floor(shop: Shop) -> None:
    window = await shop.deleted("payments")
    key = shop.restore(window)
    shop.topic("plain", allowShorterRetention=WEEK)
    await shop.run()
    assert shop.days() == 400 + 7  # with the time for consumers to catch up
    shop.kafka.produce(*ORDERS, ("key", "late"))
    shop.delete(key)
    await stays_for(shop, 365)


@pytest.mark.parametrize("cluster", ["gone", "read-only"])
async def test_a_floor_outlasts_a_topic_that_is_deleted_while_sluice_can_not_act(shop: Shop, cluster: str) -> None:
    key = await shop.in_use("payments")
    if cluster == "gone":
        shop.delete(CLUSTER)
    else:
        spec = {"external": {"bootstrapServers": ["a:1"], "readOnly": True}, "allowedNamespaces": ["ns"]}
        shop.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    shop.delete(key)
    await shop.run()
    assert not shop.exists(key)
    spec = {**OWN, "allowedNamespaces": ["ns"], "retention": {"classes": CLASSES}}
    shop.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace, uid="again")
    shop.start_nodes()
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": shop.topic_id}
    shop.delete(shop.put("Topic", "orders", removal, finalizers=["sluice.dev/topic"]))
    await stays_for(shop, 365)
