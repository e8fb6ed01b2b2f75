"""Holds whose topics were restored or copied by a standby, and the audit log's knowledge of holds."""

from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from harness.simulated_engine.world import CLUSTER, delay_acls, refuse_writes
from sluice.api.reasons import Reason
from sluice.engine.hold import reconciler
from sluice.engine.runtime.audited_holds import read_hold_ends, read_holds_in_force, read_previous_policies
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kube.errors import KubeError
from sluice.plan.restored_topics import RestoredTopics
from tests.unit.engine.hold.holds import RULES, make_cluster_external, no_pauses, policy, put_hold, release, world

__all__ = ["no_pauses", "world"]


def list_ids(world, key):
    return {topic["name"]: topic["topicId"] for topic in world.status(key)["topics"]}


def restore_orders(world, *, is_complete=True):
    """The topic comes back with a new id, and with offsets that start later."""
    old = world.kafka.topics["orders"]
    world.kafka.delete_topic("orders")
    new = world.kafka.create_topic("orders", replicas=1)
    new.config = dict(old.config)
    world.kafka.produce("orders", 0, "a", "b")
    world.kafka.delete_records("orders", 0, 1)
    world.context.restores.read = AsyncMock(return_value=RestoredTopics({old.id: new.id}, is_complete=is_complete))


@pytest.mark.parametrize("is_complete", [True, False])
async def test_a_hold_follows_its_topic_only_through_a_complete_restore(world, is_complete):
    key, other = put_hold(world, topics=("orders", "plain")), put_hold(world, "other", ("plain",))
    await world.settle(key, other)
    before, untouched = list_ids(world, key), world.get(other)
    restore_orders(world, is_complete=is_complete)
    await world.reconcile(key, other)
    assert list_ids(world, key) == before | ({"orders": world.kafka.topics["orders"].id} if is_complete else {})
    assert world.condition(key)[1] == ("Enforced" if is_complete else "HoldBroken")
    assert world.get(other) == untouched


async def test_a_hold_that_cannot_record_the_new_id_stops_no_other(world):
    stuck = put_hold(world)
    await world.settle(stuck)
    restore_orders(world)
    refuse_writes(world.kubernetes, stuck, 403, "Forbidden", "no")
    other = put_hold(world, "other", ("plain",))
    results = await world.reconcile(stuck, other)
    assert isinstance(results[stuck], KubeError)
    assert (world.condition(other)[1], policy(world), policy(world, "plain")) == ("Enforced", "", "")


async def test_the_record_of_a_restore_is_not_needed_while_no_topic_has_a_new_id(world):
    key = put_hold(world, topics=("orders", "plain"))
    await world.settle(key)
    world.context.restores.read = AsyncMock(side_effect=KafkaUnreachableError("no response"))
    world.kafka.delete_topic("plain")
    release(world, key)
    await world.settle(key)
    assert policy(world) == "compact,delete"


async def lose_hold(world, *, is_promoted):
    """An external cluster has a held topic's empty policy and the audit log, but neither the hold nor ACLs."""
    make_cluster_external(world)
    key = put_hold(world)
    await world.settle(key)
    world.delete(key, force=True)
    world.kafka.topics["plain"].config["cleanup.policy"] = ""
    if is_promoted:
        standby = {"id": "a1", "state": "Promoted", "primaryKafkaId": "primary", "timeline": 1}
        restore = {"phase": "Completed", "kafkaId": "cluster", "startTime": "2026-01-01T00:00:00Z", "standby": standby}
        world.merge(CLUSTER, {"status": {"clusterId": "cluster", "restore": restore}})


@pytest.mark.parametrize(("is_promoted", "previous"), [(True, "compact,delete"), (False, "")])
async def test_on_a_promoted_standby_a_hold_gives_back_the_policy_from_the_audit_log(world, is_promoted, previous):
    await lose_hold(world, is_promoted=is_promoted)
    key = put_hold(world, topics=("orders", "plain"))
    await world.settle(key)
    release(world, key)
    await world.settle(key)
    assert (policy(world), policy(world, "plain")) == (previous, "")


async def test_on_a_promoted_standby_a_policy_that_was_set_since_is_the_topics_own(world):
    await lose_hold(world, is_promoted=True)
    world.kafka.set_config("orders", {"cleanup.policy": "compact"})
    key = put_hold(world)
    await world.settle(key)
    assert world.status(key)["topics"][0]["cleanupPolicy"] == "compact"


@pytest.mark.parametrize("is_promoted", [True, False])
async def test_on_a_promoted_standby_no_topic_object_ends_a_hold_of_the_audit_log(world, is_promoted):
    await lose_hold(world, is_promoted=is_promoted)
    spec = {"config": {"cleanup.policy": "compact"}}
    keys = [world.put("Topic", name, spec, namespace="legal") for name in ("orders", "plain")]
    results = await TopicReconciler(world.context).reconcile(keys)
    assert (policy(world), policy(world, "plain")) == ("" if is_promoted else "compact", "compact")
    assert not is_promoted or results[keys[0]].reason is Reason.HELD


async def test_the_audit_log_knows_the_holds_in_force_and_the_ends_of_the_others(world):
    released, expired = (
        put_hold(world, "released", ("plain",)),
        put_hold(world, "expired", ("plain",), until="2026-11-24"),
    )
    lasting = put_hold(world, "lasting")
    await world.settle(released, expired, lasting)
    release(world, released)
    world.now += timedelta(days=1)
    await world.reconcile(released, expired)
    context, admin = world.context, await world.admin()
    assert await read_holds_in_force(context, admin) == {"legal/lasting": ["orders"]}
    assert await read_previous_policies(context, admin) == {"orders": "compact,delete"}
    assert [len(await read_hold_ends(context, admin, key)) for key in (released, expired, lasting)] == [1, 1, 0]


async def test_the_audit_log_has_no_previous_policy_for_a_topic_whose_policy_was_already_empty(world):
    world.kafka.topics["plain"].config["cleanup.policy"] = ""
    await world.settle(put_hold(world, topics=("orders", "plain")))
    assert await read_previous_policies(world.context, await world.admin()) == {"orders": "compact,delete"}


async def test_an_ended_hold_that_has_to_wait_stops_no_other_end(world):
    lost, waiting, other = put_hold(world, "lost"), put_hold(world, "a-waiting"), put_hold(world, "other", ("plain",))
    await world.settle(lost, waiting, other)
    world.delete(lost, force=True)
    release(world, waiting)
    release(world, other)
    results = await world.reconcile(waiting, other)
    assert (results[waiting].reason, results[waiting].retry_after) == (Reason.HELD, 60)
    assert (policy(world), policy(world, "plain"), world.facts.count("HoldReleased")) == ("", None, 1)


async def test_an_ended_hold_whose_topic_is_hidden_stops_no_other_end(world):
    make_cluster_external(world)
    hidden, other = put_hold(world, "hidden"), put_hold(world, "other", ("plain",))
    await world.settle(hidden, other)
    release(world, hidden)
    release(world, other)
    world.deny("DescribeConfigs", "Topic", "orders")
    assert isinstance((await world.reconcile(hidden, other))[hidden], KafkaRefusedError)
    assert (policy(world), policy(world, "plain"), world.facts.count("HoldReleased")) == ("", None, 1)


async def test_a_hold_that_is_deleted_before_it_began_leaves_without_kafka(world):
    key = put_hold(world)
    world.merge(key, {"metadata": {"finalizers": ["sluice.dev/retentionhold"]}})
    world.delete(key)
    world.kafka.unreachable = True
    assert await world.reconcile(key) == {}
    assert not world.exists(key)


async def test_no_hold_begins_in_a_read_only_cluster(world):
    key = put_hold(world)
    with world.read_only(), pytest.raises(WaitingError) as raised:
        await world.reconcile(key)
    assert (raised.value.reason, raised.value.retry_after, policy(world)) == (Reason.READ_ONLY, 60, "compact,delete")


async def test_a_hold_is_not_reported_while_a_broker_never_gets_its_acls(world, monkeypatch):
    monkeypatch.setattr(reconciler, "_ROUNDS", 4)
    delay_acls(world.kafka, {1: 99})
    with pytest.raises(WaitingError) as raised:
        await world.reconcile(put_hold(world))
    assert (raised.value.reason, policy(world)) == (Reason.KAFKA_UNREACHABLE, "compact,delete")


async def test_a_change_of_the_policy_that_gets_no_response_is_an_error(world, monkeypatch):
    key = put_hold(world)
    await world.settle(key)
    release(world, key)
    failure = KafkaUnreachableError("no response")
    monkeypatch.setattr(KafkaAdmin, "alter_topic_configs", AsyncMock(return_value={"orders": failure}))
    with pytest.raises(KafkaUnreachableError):
        await world.reconcile(key)
    assert world.acls == RULES
