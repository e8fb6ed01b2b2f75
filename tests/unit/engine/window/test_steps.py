"""The steps of a deletion window at their boundaries, and when Kafka refuses them."""

import json
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER
from harness.simulation.kafka import NewRecord
from sluice.api.deleted_topic import BEFORE_WINDOW
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import NotLeaderError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.window.ledger_and_audit_entries import WindowJournal
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.window.write_block_and_settings import deny_write_acl
from tests.unit.engine.window.backups import back_up, from_backup
from tests.unit.engine.window.windows import (
    DAY,
    commit,
    list_windows,
    open_window,
    put_topic,
    put_used_topic,
    read_config,
    read_retention_days,
    restore_topic,
    settle_all,
)

STOP = deny_write_acl("orders")


async def create_window(world, of="standard", **spec):
    """A DeletedTopic that hasn't been reconciled yet."""
    key = await put_used_topic(world, of, **spec)
    world.delete(key)
    await world.settle(key)
    (window,) = list_windows(world)
    return window


async def reconcile_after(world, key, **time):
    world.now += timedelta(**time)
    return await world.try_reconcile(key)


async def test_a_topic_is_deleted_in_the_second_in_which_its_window_ends(world):
    window = await open_window(world)
    assert await reconcile_after(world, window, days=30, seconds=-10) == Outcome(11)
    assert world.deleted_topics == []
    await reconcile_after(world, window, seconds=10)
    assert (world.deleted_topics, world.facts) == (["orders"], ["WindowOpened", "TopicDeleted"])


async def test_offsets_are_saved_every_ten_minutes_and_the_opening_is_audited_once(world):
    window = await open_window(world)
    saved = world.read_ledger()
    commit(world, 50)
    await reconcile_after(world, window, seconds=599)
    assert world.read_ledger() == saved
    await reconcile_after(world, window, seconds=1)
    assert world.read_ledger() != saved
    assert (world.status(window)["groups"], len(world.read_audit())) == (1, 1)


async def test_a_missing_acl_restarts_the_window_instead_of_ending_it(world):
    window = await open_window(world)
    world.remove_acls([STOP])
    await reconcile_after(world, window, days=31)
    assert (world.deleted_topics, world.acls, world.status(window)["remaining"]) == ([], {STOP}, "30d")
    assert world.reasons[-1] == "WindowRestarted"


async def test_a_restarted_window_of_no_length_does_not_delete_in_the_same_reconciliation(world):
    window = await create_window(world, "payments")
    world.kafka.delete_records("orders", 0, 100)
    await world.settle(window)
    world.remove_acls([STOP])
    await reconcile_after(world, window, minutes=1)
    assert world.deleted_topics == []
    await world.settle(window)
    assert world.deleted_topics == ["orders"]


async def test_a_cancellation_that_only_the_audit_log_shows_restarts_a_window_from_a_backup(world):
    world.add_acls([STOP])  # so the window changes nothing in Kafka
    window = await open_window(world, "personal")
    restore_backup = back_up(world)
    world.delete(window)
    await world.settle(window)
    restore_backup()
    assert await reconcile_after(world, window, days=11) == Outcome(1)
    await world.settle(window)
    assert (world.deleted_topics, world.status(window)["remaining"]) == ([], "10d")


async def test_a_reset_counts_from_its_first_sighting_although_the_audit_log_cannot_be_read(world, monkeypatch):
    window = await open_window(world)
    monkeypatch.setattr(WindowJournal, "read_undoings", AsyncMock(side_effect=KafkaError("no response")))
    first = world.now
    for _ in range(2):
        world.kafka.set_config("orders", {"retention.ms": None})
        await world.settle(window)
        world.now += timedelta(minutes=1)
    assert world.resource(window).status.settings_reset_at == first


async def test_the_cancellation_of_an_earlier_window_does_not_explain_a_reset(world):
    world.delete(await open_window(world))
    await settle_all(world)
    window = await open_window(world, allowRemovalOf=world.kafka.topics["orders"].id)
    world.kafka.set_config("orders", {"retention.ms": None})
    await world.settle(window)
    assert "settingsResetAt" in world.status(window)


async def test_producers_count_as_stopped_once_all_brokers_have_the_acl(world, monkeypatch):
    window = await create_window(world)
    for late, reason in (("broker 1 lags", "Watched"), (None, "Enforced"), ("not asked again", "Enforced")):
        monkeypatch.setattr(KafkaAdmin, "explain_late_brokers", AsyncMock(return_value=late))
        await world.settle(window)
        assert world.condition(window)[1] == reason
    world.remove_acls([STOP])
    await world.settle(window)
    assert world.condition(window)[1] == "Watched"


async def test_an_acl_that_sluice_can_no_longer_create_is_reported_and_not_tried(world):
    window = await open_window(world)
    world.kafka.authorizer = False
    await reconcile_after(world, window, days=1)
    assert (world.condition(window)[1], world.status(window)["remaining"]) == ("Watched", "29d")


async def test_the_countdown_does_not_start_while_kafka_refuses_to_keep_the_records(world):
    window = await create_window(world)
    world.deny("AlterConfigs", "Topic", "orders")
    assert isinstance(await world.try_reconcile(window), KafkaRefusedError)
    assert "until" not in world.status(window)
    assert json.loads(world.resource(window).annotations[BEFORE_WINDOW])["settings"] == world.status(window)["settings"]


async def test_a_kafka_that_cannot_change_settings_gets_no_window_and_loses_no_topic(world):
    world.kafka.unsupported.add("IncrementalAlterConfigs")
    window = await create_window(world, None, deletionWindow="1d")
    assert isinstance(await reconcile_after(world, window, days=31), KafkaRefusedError)
    assert (world.deleted_topics, world.acls, world.resource(window).status.settings) == ([], set(), [])


async def test_a_window_remains_in_place_while_kafka_refuses_the_deletion(world):
    window = await open_window(world)
    world.deny("Delete", "Topic", "orders")
    world.deny("Delete", "Cluster")
    assert isinstance(await reconcile_after(world, window, days=31), KafkaRefusedError)
    assert (world.exists(window), world.acls, world.facts) == (True, {STOP}, ["WindowOpened"])


@pytest.mark.parametrize(("days", "fact"), [(None, "TopicLost"), (29, "TopicLost"), (30, "TopicDeleted")])
async def test_a_topic_that_vanishes_before_the_end_of_its_window_is_reported_as_lost(world, days, fact):
    window = await create_window(world)
    if days:
        await world.settle(window)
    world.merge(window, {"spec": {"deletedBy": "ann"}})
    world.kafka.delete_topic("orders")
    await reconcile_after(world, window, days=days or 0)
    assert (world.facts[-1], "TopicLost" in world.reasons) == (fact, fact == "TopicLost")
    assert ("ann" in world.read_facts()[-1].values()) is (fact == "TopicDeleted")
    assert (world.exists(window), world.acls, world.read_ledger()) == (False, set(), {})


def condition(reason):
    usual = {"type": "Ready", "status": "False", "message": "why", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    return {"conditions": [usual | {"reason": reason}]}


@pytest.mark.parametrize(
    ("topics", "status", "is_held"),
    [
        (["orders", "typo"], condition("TopicNotFound"), True),
        (["orders"], condition("OutsideTenant"), False),
        (["orders"], {"heldSince": "2026-01-01T00:00:00Z"}, False),
        (["another"], {}, False),
    ],
)
async def test_a_hold_that_is_not_in_place_postpones_the_deletion_if_it_still_may_be(world, topics, status, is_held):
    window = await open_window(world)
    world.merge(world.put("RetentionHold", "case", {"topics": topics, "reason": "case 4711"}), {"status": status})
    await world.settle(window)
    assert world.condition(window)[1] == "Enforced"
    outcome = await reconcile_after(world, window, days=31)
    assert (outcome, world.deleted_topics) == ((Outcome(60), []) if is_held else (Outcome(), ["orders"]))
    assert not is_held or world.condition(window)[1] == "Held"


async def test_the_acl_of_an_unknown_hold_matters_only_at_the_end_of_the_window(world):
    window = await open_window(world)
    world.kafka.add_acl("User:*", "Delete", "Topic", "orders", permission="Deny")
    for days, reason in ((29, "Enforced"), (1, "Held")):
        await reconcile_after(world, window, days=days)
        assert (world.condition(window)[1], world.deleted_topics) == (reason, [])


@pytest.mark.parametrize("obstacle", ["deleted", "not allowed", None])
async def test_only_a_living_topic_object_of_an_allowed_namespace_restores_the_topic(world, obstacle):
    window = await open_window(world)
    put_topic(world, namespace="a-stranger", name="a")
    key = restore_topic(world, window, finalizers=["other/one"])
    world.deliver(key)
    if obstacle == "deleted":
        world.delete(key)
    elif obstacle:
        world.merge(CLUSTER, {"spec": {"allowedNamespaces": ["other"]}})
    await world.settle(window)
    assert (
        ("restored" in world.status(window)) is ("sluice.dev/topic" in world.resource(key).finalizers) is (not obstacle)
    )


@pytest.mark.parametrize(("ages", "days"), [((), 14), ((20, 50), 57), ((50, 20), 57)])
async def test_a_restored_topic_keeps_the_oldest_record_of_any_partition(world, ages, days):
    key = put_topic(world, partitions=3)
    await settle_all(world)
    for partition, age in enumerate(ages):
        world.kafka.produce("orders", partition, NewRecord("k", "v", (), world.kafka.now_ms() - age * DAY))
    world.delete(key)
    await settle_all(world)
    (window,) = list_windows(world)
    restore_topic(world, window)
    await settle_all(world)
    assert read_retention_days(world) == days


async def test_a_restored_window_from_a_backup_wakes_its_topic_once(world):
    window = await open_window(world)
    key = restore_topic(world, window)
    await settle_all(world)
    from_backup(world, window)
    for is_woken in (True, False):
        world.woken.clear()
        await world.settle(window)
        assert (key in world.woken) is is_woken


async def test_a_cancelled_window_wakes_the_waiting_topic_and_changes_no_later_topic_of_the_name(world):
    window = await open_window(world)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", config={"retention.ms": "-1"})
    waiting = put_topic(world)
    world.delete(window)
    world.woken.clear()
    assert await world.reconcilers["DeletedTopic"].reconcile([window]) == {}
    assert (read_config(world), world.acls, world.facts[-1]) == ({"retention.ms": "-1"}, set(), "WindowCancelled")
    assert (world.context.index.get(window), set(world.woken)) == (
        None,
        {waiting, Key("DeletedTopic", "ns", window.name)},
    )


async def test_deleting_a_restored_window_ends_the_longer_retention_and_cancels_nothing(world):
    window = await open_window(world)
    restore_topic(world, window)
    await settle_all(world)
    world.delete(window)
    await world.settle(window)
    assert (read_retention_days(world), world.facts) == (7, ["WindowOpened", "TopicRestored"])


@pytest.mark.parametrize(
    ("has_started", "code", "remains"),
    [(False, "POLICY_VIOLATION", False), (True, "POLICY_VIOLATION", True), (False, "TOPIC_AUTHORIZATION_FAILED", True)],
)
async def test_a_cancellation_needs_its_audit_entry_unless_the_window_never_could_start(
    world, monkeypatch, has_started, code, remains
):
    window = await (open_window if has_started else create_window)(world)
    refusal = KafkaRefusedError(Reason.KAFKA_REFUSED, "no", code=code)
    monkeypatch.setattr(WindowJournal, "audit", AsyncMock(side_effect=refusal))
    world.delete(window)
    await world.reconcile(window)
    assert world.exists(window) is (world.context.index.get(window) is not None) is remains


async def test_a_window_that_changed_no_settings_is_cancelled_even_in_a_read_only_cluster(world):
    window = await open_window(world, "personal")
    world.delete(window)
    with world.read_only():
        await world.settle(window)
    assert not world.exists(window)


async def test_a_window_waits_while_its_cluster_is_read_only_or_gone(world):
    window = await open_window(world)
    with world.read_only():
        error = await reconcile_after(world, window, days=31)
    assert (error.reason, error.retry_after) == (Reason.READ_ONLY, 60)
    world.delete(CLUSTER)
    assert (await world.try_reconcile(window)).reason is Reason.CLUSTER_NOT_FOUND
    assert (world.exists(window), world.deleted_topics) == (True, [])


async def test_the_loss_of_leadership_is_no_outcome_of_a_window(world, monkeypatch):
    window = await open_window(world)
    monkeypatch.setattr(KafkaAdmin, "each_topic", AsyncMock(side_effect=NotLeaderError))
    with pytest.raises(NotLeaderError):
        await world.reconcile(window)


async def test_each_deleted_topic_of_a_batch_gets_its_own_result(world):
    specs = {"offline": {}, "over": {}, "retained": {"of": "payments", "deletionPolicy": "Retain"}}
    keys = [put_topic(world, name=name, topicName=name, **spec) for name, spec in specs.items()]
    await settle_all(world)
    for key in keys:
        world.delete(key)
    await settle_all(world)
    world.kafka.offline.add(("offline", 0))
    world.now += timedelta(days=31)
    offline, over, retained = sorted(list_windows(world))
    results = await world.reconcile(offline, over, retained)
    assert isinstance(results[offline], KafkaError)
    assert (results[over], type(results[retained]), world.deleted_topics) == (Outcome(), Outcome, ["over"])
    assert world.acls == {deny_write_acl("offline")}
