"""DeletedTopics whose topics have got new ids in a restore from an archive."""

from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER, refuse_writes
from sluice.api.objects import Key
from sluice.engine.window.restored_clusters import replace_after_restore, shows_restore
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.window.windows import (
    find_topic_id,
    list_windows,
    open_window,
    read_config,
    read_retention_days,
    settle_all,
)


def restore_cluster(world, *, is_recorded=True):
    """The topic comes back with its settings and a new id."""
    old_id, config = find_topic_id(world), dict(read_config(world))
    world.kafka.delete_topic("orders")
    new_id = world.kafka.create_topic("orders", config=config, replicas=1).id
    world.remove_acls(world.acls)
    world.context.restores.read = AsyncMock(return_value=RestoredTopics({old_id: new_id} if is_recorded else {}))


def test_a_cluster_shows_a_restore_once_it_has_finished(world):
    assert not shows_restore(world.context, Key("MessagingCluster", "kafka", "gone"))
    assert not shows_restore(world.context, CLUSTER)
    world.merge(CLUSTER, {"status": {"restore": {"phase": "Running"}}})
    assert not shows_restore(world.context, CLUSTER)
    world.merge(CLUSTER, {"status": {"restore": {"phase": "Completed", "completionTime": "2026-11-24T00:00:00Z"}}})
    assert shows_restore(world.context, CLUSTER)


@pytest.mark.parametrize("is_interrupted", [False, True])
async def test_a_window_is_replaced_by_one_for_the_new_id_that_knows_the_previous_settings(world, is_interrupted):
    old = await open_window(world)
    restore_cluster(world)
    if is_interrupted:
        refuse_writes(world.kubernetes, old, 403, "Forbidden", "no")
        assert isinstance(await world.try_reconcile(old), Exception)
        world.kubernetes.before_write = None
    await world.settle(old)
    (new,) = list_windows(world)
    assert (world.resource(new).spec.topic_id, bool(world.resource(new).finalizers)) == (find_topic_id(world), True)
    assert (world.read_ledger(), world.facts, world.reasons[-1]) == ({}, ["WindowOpened"], "Replaced")
    world.delete(new)
    await world.reconcile(new)
    assert read_retention_days(world) == 7


async def test_the_record_of_a_retained_topic_is_replaced_without_a_finalizer_and_without_kafka(world):
    old = await open_window(world, "payments", deletionPolicy="Retain")
    restore_cluster(world)
    world.asked.clear()
    await replace_after_restore(world.context, [world.resource(old)])
    (new,) = list_windows(world)
    assert (world.resource(new).spec.topic_id, world.resource(new).finalizers) == (find_topic_id(world), ())
    assert not world.asked


async def test_a_topic_with_a_new_id_is_lost_only_once_sluice_knows_that_it_was_not_restored(world):
    window = await open_window(world)
    restore_cluster(world, is_recorded=False)
    world.context.restores.read.side_effect = KafkaUnreachableError("no response")
    assert isinstance(await world.try_reconcile(window), KafkaUnreachableError)
    assert world.exists(window)
    world.context.restores.read.side_effect = None
    await settle_all(world)
    assert (list_windows(world), world.facts[-1], world.deleted_topics) == ([], "TopicLost", [])
