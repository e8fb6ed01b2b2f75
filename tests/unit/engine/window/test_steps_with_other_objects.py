"""A deletion window beside other windows, holds of other MessagingClusters, and a restore that has begun."""

from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import OWN_SLUICE, refuse_writes
from sluice.api.objects import Key
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import ResultsByKey
from tests.unit.engine.window.windows import (
    create_copy,
    find_topic_id,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_retention_days,
    restore_topic,
    settle_all,
)


@pytest.mark.parametrize("is_same_topic", [True, False])
async def test_a_window_waits_only_for_an_earlier_window_of_the_same_topic(world, is_same_topic):
    window = await open_window(world)
    body = world.get(window)
    body["metadata"]["name"] = "earlier"
    body["spec"] |= {"deletedAt": "2026-11-01T00:00:00Z", **({} if is_same_topic else {"topicId": "another"})}
    create_copy(world, body)
    world.deliver(Key("DeletedTopic", window.namespace, "earlier"))
    world.now += timedelta(days=31)
    assert isinstance(await world.try_reconcile(window), WaitingError) is is_same_topic
    assert world.deleted_topics == ([] if is_same_topic else ["orders"])


async def test_a_hold_of_another_cluster_object_postpones_the_deletion_by_the_topics_id(world):
    window = await open_window(world)
    spec = {"topics": ["orders"], "reason": "case 4711", "clusterRef": {"namespace": "kafka", "name": "twin"}}
    held = {"name": "orders", "topicId": find_topic_id(world), "cleanupPolicy": "delete", "overridden": True}
    world.merge(world.put("RetentionHold", "case", spec), {"status": {"topics": [held]}})
    world.now += timedelta(days=31)
    await world.settle(window)
    assert (world.condition(window)[1], world.deleted_topics) == ("Held", [])


async def test_records_that_no_broker_returns_are_kept_by_a_restore_whatever_their_age(world, monkeypatch):
    window = await open_window(world)
    world.deliver(restore_topic(world, window))
    monkeypatch.setattr(KafkaAdmin, "each_batch_time", AsyncMock(return_value=ResultsByKey({})))
    await world.settle(window)
    assert read_retention_days(world) == world.now.timestamp() / 86_400 + 7


async def test_a_restore_that_has_begun_is_not_planned_again_and_its_own_changes_are_no_reset(world):
    window = await open_window(world)
    world.deliver(restore_topic(world, window))
    world.deny("AlterConfigs", "Topic", "orders")
    await world.reconcile(window)
    begun = world.resource(window).status.restored
    assert not begun.complete
    world.kafka.super_users.add(OWN_SLUICE)
    world.kafka.set_config("orders", {"retention.ms": str(begun.retention_ms)})
    world.now += timedelta(hours=1)
    await world.settle(window)
    status = world.resource(window).status
    assert (status.restored.at, status.restored.complete, status.settings_reset_at) == (begun.at, True, None)


async def test_a_topic_object_whose_window_is_open_already_leaves_and_stops_no_other_deletion(world):
    key = await put_used_topic(world)
    world.delete(key)
    refuse_writes(world.kubernetes, key, 403, "Forbidden", "no")
    await world.reconcile(key)
    world.kubernetes.before_write = None
    plain = put_topic(world, "plain", name="plain", topicName="plain")
    await world.settle(plain)
    world.delete(plain)
    world.kubernetes.journal.clear()
    await world.settle(key, plain)
    assert (world.find_keys("Topic"), world.deleted_topics, len(list_windows(world))) == ([], ["plain"], 1)
    assert all(entry.key.kind != "DeletedTopic" for entry in world.kubernetes.journal)


async def test_a_restoring_topic_object_that_is_deleted_before_it_got_the_topic_leaves_the_window_as_it_is(world):
    window = await open_window(world)
    key = restore_topic(world, window, finalizers=["sluice.dev/topic"])
    world.delete(key)
    await settle_all(world)
    assert (list_windows(world), world.deleted_topics, world.exists(key)) == ([window], [], False)
