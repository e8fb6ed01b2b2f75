"""Deletion windows against a Kafka in memory: what stays, who gets it back, and when it goes."""

import json
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies
from sluice.api.deleted_topic import RESTORE_ANNOTATION, RESTORED_BY
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Outcome
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from sluice.journal import audit
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.admission.rules import ClusterView, list_refusals
from sluice.plan.window.write_block_and_settings import deny_write_acl
from tests.unit.engine.window.windows import (
    CLASSES,
    ORDERS,
    commit,
    create_copy,
    find_topic_id,
    list_offsets,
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

STOP = deny_write_acl("orders")


def refused(world: World, key: Key) -> UserError:
    error = world.results[key]
    assert isinstance(error, UserError), error
    return error


async def test_a_deleted_topic_stays_without_producers_for_its_window_and_is_deleted_then(world: World) -> None:
    window = await open_window(world)
    assert not world.exists(Key("Topic", "ns", "orders"))
    assert world.acls == {STOP}
    assert read_config(world) == {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
    assert world.condition(window) == ("True", "Enforced")
    assert "is kept until 2026-12-24T00:00:00Z" in world.message(window)
    await settle_all(world, days=29.5)
    (copy,) = list_windows(world, "ns")
    assert (world.status(copy)["remaining"], world.message(copy)) == ("12h", world.message(window))
    await settle_all(world, days=0.5)
    assert world.deleted_topics == ["orders"]
    assert (world.acls, list_windows(world), list_windows(world, "ns"), world.read_ledger()) == (set(), [], [], {})
    assert world.facts == ["WindowOpened", "TopicDeleted"]


@pytest.mark.parametrize(("of", "own", "days"), [(None, "2d", 2), ("standard", "2d", 30), ("standard", "40d", 40)])
async def test_the_longer_window_of_topic_and_class_counts(world: World, of: str | None, own: str, days: int) -> None:
    assert world.status(await open_window(world, of, deletionWindow=own))["remaining"] == f"{days}d"


async def test_without_a_window_a_topic_is_deleted_at_once_and_a_retained_one_is_left_alone(world: World) -> None:
    world.delete(await put_used_topic(world, "plain"))
    await settle_all(world)
    assert world.deleted_topics == ["orders"]
    world.delete(await put_used_topic(world, "standard", deletionPolicy="Retain"))
    await settle_all(world)
    assert (list_windows(world), world.acls, read_retention_days(world)) == ([], set(), 7)


async def test_an_adopted_topic_gets_no_window_as_it_is_not_deleted(world: World) -> None:
    world.kafka.create_topic("orders", replicas=1)
    world.delete(await put_used_topic(world))
    await settle_all(world, days=31)
    assert (list_windows(world), world.deleted_topics) == ([], [])
    assert world.events[-1][1] == "TopicKept"


async def test_a_namespace_goes_at_once_even_while_kafka_is_away_and_the_window_begins_later(world: World) -> None:
    key = await put_used_topic(world)
    world.kafka.unreachable = True
    world.delete(Key("Namespace", "", "ns"))
    world.delete(key)
    await settle_all(world)
    assert not world.exists(key)
    world.kafka.unreachable = False
    await settle_all(world, days=40)
    assert (world.status(list_windows(world)[0])["remaining"], list_windows(world, "ns")) == ("30d", [])
    world.kubernetes.put({"kind": "Namespace", "metadata": {"name": "ns"}})
    await settle_all(world)
    assert len(list_windows(world, "ns")) == 1


async def test_a_window_survives_the_removal_of_its_class_with_the_topic(world: World) -> None:
    world.delete(await put_used_topic(world))
    set_classes(world, CLASSES[1])
    await settle_all(world)
    assert world.status(list_windows(world)[0])["remaining"] == "30d"


async def test_a_compacted_topic_is_not_compacted_and_changes_by_hand_are_undone(world: World) -> None:
    await open_window(world, None, deletionWindow="1d", config={"cleanup.policy": "compact,delete"})
    kept = dict(read_config(world))
    assert kept["min.compaction.lag.ms"] == str(2**63 - 1)
    read_config(world)["retention.ms"] = "1"
    world.kafka.acls.clear()
    await settle_all(world)
    assert (read_config(world), world.acls) == (kept, {STOP})


async def test_a_maximum_retention_holds_in_the_window_and_after_a_restore(world: World) -> None:
    key = await put_used_topic(world, "personal")
    before = dict(read_config(world))
    world.delete(key)
    await settle_all(world)
    (window,) = list_windows(world)
    assert (read_config(world), world.acls) == (before, {STOP})
    assert "continues to delete old records, because its class has atMost: 30d" in world.message(window)
    await settle_all(world, days=5)
    restore_topic(world, window)
    await settle_all(world)
    assert (read_config(world), world.acls) == (before, set())


async def test_a_record_that_gets_in_starts_the_window_again(world: World) -> None:
    window = await open_window(world)
    world.kafka.produce(*ORDERS, ("key", "late"))
    await settle_all(world, days=30)
    assert (world.deleted_topics, world.status(window)["remaining"]) == ([], "30d")


async def test_another_topic_of_the_same_name_is_neither_deleted_nor_stopped(world: World) -> None:
    await open_window(world)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", replicas=1)
    await settle_all(world, days=1)
    assert (world.deleted_topics, world.acls, read_config(world), list_windows(world)) == ([], set(), {}, [])
    assert world.facts[-1] == world.events[-1][1] == "TopicLost"


async def test_nothing_is_deleted_while_the_audit_log_refuses_the_window(world: World) -> None:
    world.deny("Write", "Topic", audit.TOPIC)
    window = await open_window(world)
    await settle_all(world, days=31)
    assert isinstance(world.results[window], KafkaRefusedError)
    assert (world.deleted_topics, world.acls, read_config(world)["retention.ms"]) == ([], {STOP}, "-1")


async def test_deleting_the_deleted_topic_keeps_the_topic_and_deleting_its_copy_does_nothing(world: World) -> None:
    window = await open_window(world)
    world.delete(list_windows(world, "ns")[0])
    await settle_all(world)
    assert (len(list_windows(world, "ns")), world.acls) == (1, {STOP})
    world.delete(window)
    await settle_all(world, days=31)
    assert (world.deleted_topics, world.acls, read_retention_days(world), list_windows(world, "ns")) == (
        [],
        set(),
        7,
        [],
    )
    assert world.facts[-1] == "WindowCancelled"


async def test_a_deleted_window_waits_for_the_end_of_read_only_to_give_the_topic_its_settings_back(
    world: World,
) -> None:
    window = await open_window(world)
    with world.read_only():
        world.delete(window)
        await settle_all(world)
        assert world.exists(window)
    await settle_all(world)
    assert (world.exists(window), world.acls, read_retention_days(world)) == (False, set(), 7)


# Restores


async def test_a_restore_brings_back_object_producers_settings_and_expired_offsets(world: World) -> None:
    window = await open_window(world, config={"max.message.bytes": "5000"})
    commit(world, 60)  # consumers read on
    await settle_all(world, days=1)
    world.now = world.now.replace(day=30)
    world.kafka.delete_group("billing", "expiry")
    key = restore_topic(world, window, annotations={RESTORE_ANNOTATION: window.name, RESTORED_BY: "ann"})
    await settle_all(world)
    assert (world.condition(key), world.status(key)["origin"]) == (("True", "Ready"), "Created")
    assert (world.acls, list_offsets(world)) == (set(), {"billing": {ORDERS: 60}})
    assert "retention.bytes" not in read_config(world)
    assert read_config(world)["max.message.bytes"] == "5000"
    assert [(one["fact"], one.get("by")) for one in world.read_facts()][-1] == ("TopicRestored", "ann")


async def test_a_restored_topic_loses_no_record_until_consumers_could_catch_up(world: World) -> None:
    window = await open_window(world)
    await settle_all(world, days=20)
    key = restore_topic(world, window)
    await settle_all(world)
    await settle_all(world, days=6)
    assert (read_retention_days(world), world.results[key]) == (7 + 20 + 7, Outcome())
    assert "No record expires before 2026-12-21T00:00:00Z" in world.message(window)
    await settle_all(world, days=1)
    assert (read_retention_days(world), world.results[key], list_windows(world), list_windows(world, "ns")) == (
        7,
        Outcome(),
        [],
        [],
    )


async def test_a_confirmation_that_was_given_while_the_topic_was_in_its_window_deletes_nothing_of_it(
    world: World,
) -> None:
    window = await open_window(world)
    set_classes(world, {"name": "standard", "keep": "1d", "allowShorterKeep": "1d"})
    await settle_all(world, days=2)
    key = restore_topic(world, window)
    await settle_all(world)
    assert (refused(world, key).reason, read_retention_days(world)) == (Reason.SHORTER_RETENTION_REFUSED, 7 + 2 + 7)
    await settle_all(world, days=8)
    assert "allowShorterKeep: 1d was set before this change" in refused(world, key).message
    assert read_retention_days(world) == 7
    for confirmation in ({}, {"allowShorterKeep": "1d"}):
        set_classes(world, {"name": "standard", "keep": "1d", **confirmation})
        await settle_all(world)
    assert read_retention_days(world) == 1


async def test_a_class_stays_while_a_topic_in_its_window_needs_it(world: World) -> None:
    window = await open_window(world)
    old = world.get(CLUSTER)
    view = ClusterView(windows=[world.context.index.resource(window)])
    for classes, found in ((CLASSES[:1], 0), (CLASSES[1:], 1)):
        new = {**old, "spec": {**old["spec"], "retention": {"classes": list(classes)}}}
        said = [one for one in list_refusals(new, old, view) if "restoring topic orders would require it" in one]
        assert len(said) == found


async def test_a_shorter_retention_in_that_time_takes_the_usual_confirmation(world: World) -> None:
    window = await open_window(world)
    await settle_all(world, days=20)
    restore_topic(world, window)
    await settle_all(world)
    shorter = {"retention.ms": "432000000"}
    key = put_topic(world, None, config=shorter)
    await settle_all(world)
    assert (refused(world, key).reason, read_retention_days(world)) == (Reason.SHORTER_RETENTION_REFUSED, 34)
    put_topic(world, None, config=shorter, allowShorterRetention=shorter)
    await settle_all(world)
    await settle_all(world, days=8)
    assert read_retention_days(world) == 5


async def test_a_restored_topic_gets_a_new_window_which_the_old_annotation_does_not_restore(world: World) -> None:
    first = await open_window(world)
    await settle_all(world, days=20)
    key = restore_topic(world, first)
    await settle_all(world)
    world.delete(key)
    await settle_all(world)
    restore_topic(world, first)
    await settle_all(world, days=2)
    assert refused(world, key).reason is Reason.IN_DELETION_WINDOW
    world.delete(key)
    (second,) = set(list_windows(world)) - {first}
    await settle_all(world)
    restore_topic(world, second)
    await settle_all(world)
    assert read_retention_days(world) == 34 + 2 + 7
    await settle_all(world, days=7)
    assert (read_retention_days(world), list_windows(world)) == (7, [])


async def test_offsets_of_a_group_with_members_are_named_as_missing(world: World) -> None:
    window = await open_window(world)
    world.kafka.delete_group("billing", "expiry")
    world.kafka.join("billing", "orders")
    restore_topic(world, window)
    await settle_all(world)
    (missed,) = world.status(window)["restored"]["missed"]
    ((key, value),) = world.read_ledger().items()
    assert f"rewind the group to snapshot:{key.removeprefix('snapshot:ns/')}" in missed
    assert json.loads(value) == {
        "group": "billing",
        "takenAt": "2026-11-24T00:00:00Z",
        "topics": {"orders": find_topic_id(world)},
        "positions": {"orders": {"0": 40}},
    }


async def test_a_new_topic_of_the_same_name_gets_a_sentence_and_after_the_window_an_empty_topic(world: World) -> None:
    await open_window(world)
    key = put_topic(world)
    await settle_all(world)
    assert "run kubectl sluice topic restore orders -n ns" in refused(world, key).message
    assert "topicId" not in world.status(key)
    await settle_all(world, days=30)
    assert (world.deleted_topics, world.status(key)["topicId"], world.acls) == (["orders"], find_topic_id(world), set())


async def test_admission_knows_the_windows_of_a_name(world: World) -> None:
    key = await put_used_topic(world)
    body = {name: said for name, said in world.get(key).items() if name != "status"}
    world.delete(key)
    await settle_all(world)
    unused: Any = None
    edge = Dispatcher(world.context.index, unused, unused, unused)
    (said,) = edge.review({**body, "metadata": key._asdict()}, None).refusals
    assert "topic orders is in its deletion window until 2026-12-24T00:00:00Z" in said


async def test_a_restore_that_comes_too_late_gets_a_sentence_and_no_empty_topic(world: World) -> None:
    window = await open_window(world)
    await settle_all(world, days=30)
    key = world.put("Topic", "orders", {"replicas": 1}, annotations={RESTORE_ANNOTATION: window.name})
    await settle_all(world)
    assert "can't be restored" in refused(world, key).message
    assert world.topic_names == {"another"}


async def test_a_window_from_an_old_backup_does_not_delete_a_topic_that_is_in_use_again(world: World) -> None:
    window = await open_window(world)
    backup = {**world.get(window), "status": {}}
    restore_topic(world, window)
    await settle_all(world)
    await settle_all(world, days=8)
    create_copy(world, backup)
    await settle_all(world)
    await settle_all(world, days=31)
    assert (world.deleted_topics, world.acls, read_retention_days(world)) == ([], set(), 7)


# Tenants


async def test_another_namespace_can_neither_restore_nor_delete_the_topic(world: World) -> None:
    window = await open_window(world)
    key = restore_topic(world, window, namespace="other")
    await settle_all(world)
    assert "Only that namespace can restore it" in refused(world, key).message
    world.delete(key)
    removal = {"deletionPolicy": "Delete", "allowRemovalOf": find_topic_id(world)}
    world.delete(world.put("Topic", "orders", removal, namespace="other", finalizers=["sluice.dev/topic"]))
    await settle_all(world)
    assert (world.deleted_topics, world.acls, list_windows(world)) == ([], {STOP}, [window])


@pytest.mark.parametrize("together", [False, True], ids=["it waits", "it is deleted at the same time"])
async def test_a_topic_of_another_namespace_that_wants_the_name_gets_nothing(world: World, together: bool) -> None:
    key = await put_used_topic(world)
    said = {"deletionPolicy": "Delete", "allowRemovalOf": find_topic_id(world)}
    other = world.put("Topic", "orders", said, namespace="other", day=2, finalizers=["sluice.dev/topic"])
    for one in (key, other) if together else (key,):
        world.delete(one)
    await settle_all(world)
    assert (world.deleted_topics, world.acls, len(list_windows(world, "ns"))) == ([], {STOP}, 1)


async def test_an_older_topic_of_another_namespace_does_not_get_what_is_restored(world: World) -> None:
    window = await open_window(world)
    other = put_topic(world, namespace="other")
    await settle_all(world)
    key = restore_topic(world, window)
    world.woken.clear()
    await settle_all(world)
    assert window in world.woken
    assert (world.status(key)["topicId"], refused(world, other).reason) == (find_topic_id(world), Reason.CONFLICT)


async def test_a_topic_that_is_renamed_within_its_namespace_goes_on_without_a_window(world: World) -> None:
    key = await put_used_topic(world)
    successor = put_topic(world, name="renamed")
    world.delete(key)
    await settle_all(world)
    assert (list_windows(world), world.condition(successor)) == ([], ("True", "Ready"))


async def test_a_deleted_topic_that_a_tenant_writes_decides_nothing(world: World) -> None:
    await put_used_topic(world)
    spec = {
        "clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace},
        "topicName": "orders",
        "topicId": find_topic_id(world),
        "deletedAt": "2020-01-01T00:00:00Z",
        "window": "0s",
        "former": {"namespace": "other", "name": "orders", "spec": {}},
    }
    world.put("DeletedTopic", "forged", spec, namespace="other")
    await settle_all(world, days=1)
    assert (world.deleted_topics, world.acls, list_windows(world, "other")) == ([], set(), [])


# At rest


async def test_a_window_in_which_nothing_happens_writes_nothing(world: World) -> None:
    await open_window(world)
    await settle_all(world, days=0.01)
    before = len(world.writes), world.asked["IncrementalAlterConfigs"], world.read_ledger()
    await settle_all(world, days=0.1)
    assert (len(world.writes), world.asked["IncrementalAlterConfigs"], world.read_ledger()) == before


async def test_a_group_that_kafka_stops_listing_is_not_set_back_to_its_saved_offsets(world: World) -> None:
    await open_window(world)
    commit(world, 60)
    edit_replies(world.kafka, "ListGroups", lambda reply, _: reply.groups.clear())
    await settle_all(world, days=1)
    assert list_offsets(world)["billing"][ORDERS] == 60
