"""Windows and minimum retentions beside backups, ``atMost``, erasures, ``untilConsumedBy`` and changes of owners."""

import asyncio
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.deleted_topic import RESTORE_ANNOTATION
from sluice.api.objects import Key
from sluice.engine.runtime import deletion
from sluice.plan.topic.retention_check_findings import topics_named_by_holds
from sluice.plan.topic.retention_report import KeptLimits, KeptTopic, RetentionFacts, retention_rows
from tests.unit.engine.window.backups import WEEK, from_backup
from tests.unit.engine.window.windows import (
    CLASSES,
    DAY,
    ORDERS,
    commit,
    find_topic_id,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_config,
    read_retention_days,
    restore_topic,
    set_classes,
    settle_all,
)


async def remove_at_once(world: World) -> None:
    """Delete the topic by a Topic that has no class."""
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": find_topic_id(world)}
    world.delete(world.put("Topic", "orders", removal, finalizers=["sluice.dev/topic"]))
    await settle_all(world)


# Minimum retentions


async def test_a_minimum_retention_outlasts_a_topic_that_restores_it_and_is_deleted_before_it_has_a_status(
    world: World,
) -> None:
    window = await open_window(world, "payments")
    annotations = {RESTORE_ANNOTATION: window.name, "sluice.dev/paused": "true"}
    key = world.put("Topic", "orders", {"deletionPolicy": "Retain"}, uid="again", annotations=annotations)
    await settle_all(world, topics=False)
    world.delete(key)
    await settle_all(world)
    await settle_all(world, days=8)
    await remove_at_once(world)
    assert world.deleted_topics == []


async def test_a_minimum_retention_goes_with_its_topic_to_the_namespace_that_gets_the_name(world: World) -> None:
    await put_used_topic(world, "payments")
    spec = {**world.get(CLUSTER)["spec"], "allowedNamespaces": ["other"]}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    key = put_topic(world, None, namespace="other", config=WEEK, allowShorterRetention=WEEK)
    await settle_all(world)
    assert (read_retention_days(world), world.condition(key)) == (400, ("False", "BelowFloor"))


async def test_a_namespace_that_goes_waits_for_a_slow_api_server_to_take_its_windows(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def create_slowly(request: Any) -> None:
        if request.verb == "create":
            await asyncio.sleep(0.02)

    key = await put_used_topic(world, "payments")
    monkeypatch.setattr(deletion, "LAST_TRY_SECONDS", 0.01)
    world.kubernetes.before_write = create_slowly
    world.delete(Key("Namespace", "", "ns"))
    world.delete(key)
    await settle_all(world)
    assert len(list_windows(world)) == 1


# Backups


@pytest.mark.parametrize("looked", [True, False], ids=["later", "at once"])
async def test_a_window_from_a_backup_gives_producers_and_settings_back(world: World, looked: bool) -> None:
    key = await put_used_topic(world, None, deletionWindow="30d", config={"cleanup.policy": "compact,delete"})
    before = dict(read_config(world))
    world.delete(key)
    await settle_all(world)
    (window,) = list_windows(world)
    from_backup(world, window)
    if looked:
        await settle_all(world)
    restore_topic(world, window)
    await settle_all(world)
    await settle_all(world, days=8)
    assert (world.acls, read_config(world)) == (set(), before)


async def test_a_window_from_a_backup_leaves_no_rule_against_the_next_topic(world: World) -> None:
    from_backup(world, await open_window(world))
    await settle_all(world)
    await settle_all(world, days=31)
    assert (world.deleted_topics, world.acls) == (["orders"], set())


# Maximum retentions


async def test_a_maximum_retention_holds_in_the_window_if_its_class_is_removed_with_the_topic(world: World) -> None:
    world.delete(await put_used_topic(world, "personal"))
    set_classes(world, CLASSES[1])
    await settle_all(world)
    assert (len(list_windows(world)), read_retention_days(world)) == (1, 20)


# After a restore


async def test_a_retention_that_was_raised_after_a_restore_is_never_the_previous_one_again(world: World) -> None:
    window = await open_window(world, None, deletionWindow="30d", config=WEEK)
    await settle_all(world, days=25)
    restore_topic(world, window)
    await settle_all(world)
    put_topic(world, None, config={"retention.ms": str(20 * DAY)})
    await settle_all(world)
    await settle_all(world, days=8, topics=False)
    assert (list_windows(world), read_retention_days(world)) == ([], 20)


async def test_settings_that_an_erasure_has_lowered_are_not_taken_for_the_topics_own(world: World) -> None:
    key = await put_used_topic(world, None, deletionWindow="30d", config={"cleanup.policy": "compact"})
    before = dict(read_config(world))
    read_config(world)["max.compaction.lag.ms"] = "5000"
    previous = [{"name": "max.compaction.lag.ms", "value": str(2**63 - 1), "overridden": False}]
    erasure = {
        "kind": "Erasure",
        "metadata": {"name": "ann", "namespace": "ns", "uid": "e", "resourceVersion": "1"},
        "spec": {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}},
        "status": {"plan": {"topicId": find_topic_id(world)}, "formerSettings": previous},
    }
    world.context.index.replace("Erasure", [erasure])
    world.delete(key)
    await settle_all(world)
    world.context.index.replace("Erasure", [])
    restore_topic(world, list_windows(world)[0])
    await settle_all(world)
    assert read_config(world) == before


async def test_consumed_records_stay_after_a_restore_until_other_groups_could_catch_up(world: World) -> None:
    retention = {"class": "standard", "untilConsumedBy": {"groups": ["billing"], "atMost": "7d"}}
    key = await put_used_topic(world, None, retention=retention)
    commit(world, 100)
    world.delete(key)
    await settle_all(world)
    await settle_all(world, days=20)
    restore_topic(world, list_windows(world)[0])
    await settle_all(world)
    assert world.kafka.find_partition(*ORDERS).start == 0
    assert "so that consumers can catch up" in world.message(key, "KeptUntilConsumed")
    await settle_all(world, days=8)
    assert world.kafka.find_partition(*ORDERS).start == 100


# Others


@pytest.mark.parametrize("of", ["payments", None], ids=["present", "former"])
async def test_a_minimum_retention_keeps_the_records_in_tiered_storage(world: World, of: str | None) -> None:
    world.kafka.static_config["remote.log.storage.system.enable"] = "true"
    await put_used_topic(world, "payments", config={"remote.storage.enable": "true"})
    config = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "True"}
    key = put_topic(world, of, config=config if of else config | {"retention.ms": "-1"})
    await settle_all(world)
    assert read_config(world)["remote.storage.enable"] == "true"
    assert "before atLeast: 365d of retention class payments has passed" in str(world.results[key])


async def test_a_topic_that_leaves_its_maximum_retention_is_told_so(world: World) -> None:
    await put_used_topic(world, "personal")
    put_topic(world, None, config={"retention.ms": "-1"})
    await settle_all(world)
    (told,) = world.find_events("CeilingRaised")
    assert "had the maximum retention atMost: 30d of retention class personal, and has no atMost now" in told


async def test_the_report_has_the_class_of_the_topic_that_owns_the_name(world: World) -> None:
    keys = [await put_used_topic(world, "payments"), put_topic(world, "plain", namespace="other")]
    facts = RetentionFacts(
        topics={
            "orders": KeptTopic(
                keeps="400d",
                shortest_ms=0,
                longest_ms=None,
                oldest_ms=None,
                limits=KeptLimits(retention_ms=None, retention_bytes=None, compacted=False),
            )
        }
    )
    (row,) = retention_rows(facts, (CLUSTER.namespace, CLUSTER.name), [world.get(key) for key in keys], world.now)
    assert row.class_ == "payments"


def test_a_hold_on_another_tenants_topic_delays_nothing() -> None:
    refused = {"spec": {"topics": ["orders"]}, "status": {"conditions": [{"reason": "OutsideTenant"}]}}
    assert topics_named_by_holds([refused]) == set()
