"""The objects that wait for a standby's promotion, and the readers of its journal."""

import json
from datetime import timedelta
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from harness.simulated_engine.world import CLUSTER, World, until
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.hold.reconciler import RetentionHoldReconciler
from sluice.engine.replay.reconciler import ReplayJobReconciler
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.window.reconciler import DeletedTopicReconciler
from sluice.handlers.index_and_admission_dispatch import Dispatcher
from sluice.journal import audit, ledger
from sluice.journal.internal_topic import InternalTopic
from sluice.plan.standby.started import is_being_filled
from tests.unit.engine.hold.holds import policy, release
from tests.unit.engine.restore.reconciling import reconcile_often
from tests.unit.engine.restore.restores import advance, pass_time, story
from tests.unit.engine.standby.standby_status import show_promoted, show_standby
from tests.unit.engine.standby.standbys import check_copy, follow, promote, start_standby
from tests.unit.engine.user.users import ACLS, SCRAM, list_acl_names, read_secret

SPECS = {
    "Topic": {"partitions": 3},
    "ConsumerGroup": {"topics": ["orders"], "snapshots": {"every": "1h"}},
    "RetentionHold": {"topics": ["orders"], "reason": "a case"},
    "ReplayJob": {"source": {"topic": "orders"}, "target": {"topic": "copy"}},
}


@pytest.mark.parametrize("kind", SPECS)
async def test_an_object_reports_the_standby_and_can_be_deleted_without_a_request_to_kafka(kind):
    world = World(TopicReconciler, ConsumerGroupReconciler, RetentionHoldReconciler, ReplayJobReconciler)
    show_standby(world)
    key = world.put(kind, "orders", SPECS[kind])
    async with world.run_loop() as loop:
        await until(lambda: world.status(key).get("conditions") and loop.idle)
    assert world.condition(key) == ("False", "Standby")
    assert "is a standby" in world.message(key)
    assert not [sample for metric in world.context.metrics.condition_failing.collect() for sample in metric.samples]
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert not world.asked


async def test_a_topic_object_from_before_the_standby_can_be_deleted_and_leaves_the_copy():
    world = World(TopicReconciler)
    await world.settle(key := world.put("Topic", "orders", {"partitions": 1, "deletionPolicy": "Delete"}))
    show_standby(world)
    world.delete(key)
    await world.settle(key)
    assert (world.exists(key), "orders" in world.kafka.topics) == (False, True)
    assert "only when its primary does" in "".join(world.find_events("TopicKept"))


async def test_a_deletion_window_waits_on_a_standby():
    world = World(TopicReconciler, DeletedTopicReconciler)
    spec = {"partitions": 1, "deletionPolicy": "Delete", "deletionWindow": "1d"}
    await world.settle(key := world.put("Topic", "orders", spec))
    show_standby(world)
    world.delete(key)
    await world.settle(key)
    (window,) = world.find_keys("DeletedTopic")
    world.now += timedelta(days=2)
    async with world.run_loop() as loop:
        await until(lambda: world.status(window).get("conditions") and loop.idle)
    assert world.condition(window) == ("False", "Standby")
    assert (world.exists(key), "orders" in world.kafka.topics) == (False, True)


@story
async def test_a_standby_warns_of_copied_topics_that_its_own_archive_does_not_select(world):
    await start_standby(world)
    for name, expected in (("other", ["topic orders won't be archived after a promotion"]), ("orders", [])):
        world.merge(*world.find_keys("Archive"), {"spec": {"topics": {"all": None, "names": [name]}}})
        await pass_time(world, 60)
        warnings = (await advance(world, 1, workers=False)).get("warnings", [])
        assert [each.partition(". ")[0] for each in warnings if "won't be archived" in each] == expected


async def test_the_start_and_the_promotion_wake_all_objects_and_progress_wakes_none():
    world, woken = World(), set()
    keys = {world.put(kind, "orders", spec) for kind, spec in (SPECS | {"User": {}}).items()}
    show_standby(world, startTime=None)
    Dispatcher(world.context.index, SimpleNamespace(enqueue=lambda key, _=0: woken.add(key)), Mock(), Mock())
    show_standby(world, state="Filling")
    assert woken == keys
    woken.clear()
    show_standby(world, message="later")
    assert not woken
    show_promoted(world)
    assert woken == keys


async def test_disks_have_a_forecast_once_the_standby_is_filled():
    show_standby(world := World(), state="Filling")
    assert is_being_filled(world.resource(CLUSTER))
    show_standby(world)
    assert not is_being_filled(world.resource(CLUSTER))


async def test_the_journal_is_read_without_aborted_and_open_transactions():
    kafka = (world := World()).kafka
    kafka.create_topic(ledger.TOPIC)
    for value, end in ((b"aborted", kafka.abort), (b"committed", kafka.commit), (b"open", lambda _: None)):
        kafka.produce(ledger.TOPIC, 0, value, transaction=(transaction := kafka.begin("worker")))
        kafka.produce(ledger.TOPIC, 0, b"own")
        end(transaction)
    records = await InternalTopic(await world.admin(), lambda: None, ledger.TOPIC, ()).read()
    assert [value for _, value in records] == [b"own", b"committed", b"own"]


@story
async def test_a_revocation_and_a_hold_travel_through_the_archive_and_last_through_a_failover(world):
    await world.settle(CLUSTER)
    await reconcile_often(world, hold := world.put("RetentionHold", "case", SPECS["RetentionHold"]))
    primary = await start_standby(world, keys={})
    world.put("RetentionHold", "case", SPECS["RetentionHold"])
    await world.settle(user := world.put("User", "billing", {"authentication": SCRAM, "acls": ACLS}))
    old = read_secret(world)
    fact = {"id": "1", "fact": "LoginsRevoked", "userName": "billing", "login": "billing~00000001"}
    primary.produce(audit.TOPIC, 0, json.dumps(fact | {"at": world.now.isoformat()}, separators=(",", ":")))
    await follow(world)
    assert not world.kafka.accepts(old["username"], old["password"])
    await world.settle(user)
    new = read_secret(world)
    assert not list_acl_names(world, new["username"])
    promote(world, "Failover")
    assert (await advance(world))["phase"] == "Completed"
    await world.settle(user)
    assert (read_secret(world), list_acl_names(world, new["username"])) == (new, {"bills", "bill"})
    check_copy(world)
    assert policy(world) == ""
    await world.settle(hold)
    release(world, hold)
    await world.settle(hold)
    assert policy(world) == "delete"
