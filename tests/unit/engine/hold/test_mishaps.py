"""Retention holds when other things happen at the same time: outages, restores, uninstalling, other holds."""

from types import SimpleNamespace
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, edit_replies, once_at
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RetentionHoldSpec
from sluice.engine.hold import refusal
from sluice.engine.hold.refusal import check_hold_topics
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.hold.holds import (
    CLIENTS,
    RULES,
    make_cluster_external,
    no_pauses,
    policy,
    put_hold,
    release,
    world,
)

__all__ = ["no_pauses", "world"]


async def doomed(world: World, name: str = "orders") -> tuple[TopicReconciler, Key]:
    """A Topic that takes its topic with it, and its reconciler."""
    topics = TopicReconciler(world.context)
    key = world.put("Topic", name, {"deletionPolicy": "Delete", "allowRemovalOf": world.kafka.topics[name].id})
    await topics.reconcile([key])
    return topics, key


def edit(world: World, key: Key, part: str, **fields: Any) -> None:
    world.merge(key, {part: fields})


async def test_a_deletion_does_not_overtake_a_hold_that_was_applied_during_an_outage(world: World) -> None:
    topics, topic = await doomed(world)
    key = put_hold(world)
    world.delete(topic)
    assert isinstance((await topics.reconcile([topic]))[topic], WaitingError)
    await world.settle(key)
    assert policy(world) == ""


async def test_a_hold_that_was_refused_delays_no_deletion(world: World) -> None:
    topics, topic = await doomed(world)
    edit(world, put_hold(world, topics=("orders", "oders")), "status", conditions=[{"reason": "TopicNotFound"}])
    world.delete(topic)
    await topics.reconcile([topic])
    assert "orders" not in world.kafka.topics


async def test_a_hold_says_that_its_end_deletes_a_topic_whose_object_waits(world: World) -> None:
    _, topic = await doomed(world)
    key = put_hold(world)
    await world.settle(key)
    world.woken.clear()
    world.delete(topic)
    assert key in world.woken
    await world.settle(key)
    assert "Sluice deletes topic orders with all records" in world.message(key)


async def test_a_hold_says_what_a_policy_that_waits_for_its_end_deletes(world: World) -> None:
    key = put_hold(world, topics=("plain",))
    world.put("Topic", "plain", {"config": {"cleanup.policy": "compact"}})
    await world.settle(key)
    assert "all but the latest record of each key" in world.message(key)


async def test_a_hold_that_is_deleted_with_its_crd_holds_until_it_is_released(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    world.delete(key)
    await world.settle(key)
    assert (policy(world), world.acls) == ("", RULES)
    assert "remains until the hold is released" in world.message(key)
    release(world, key)
    await world.settle(key)
    assert (policy(world), world.acls) == ("compact,delete", set())
    assert not world.exists(key)


async def test_a_hold_gets_its_finalizer_back_after_the_chart_was_uninstalled(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    edit(world, key, "metadata", finalizers=[])
    await world.settle(key)
    release(world, key)
    world.delete(key)
    await world.settle(key)
    assert world.acls == set()


async def test_a_hold_from_a_backup_removes_the_rules_of_its_previous_self(world: World) -> None:
    world.kafka.topics["orders"].config["cleanup.policy"] = ""
    world.add_acls(RULES)
    key = put_hold(world)
    await world.settle(key)
    release(world, key)
    await world.settle(key)
    assert (policy(world), world.acls) == ("", set())


async def test_a_hold_from_a_backup_does_not_free_the_topic_of_a_later_hold_that_is_lost(world: World) -> None:
    old, later = put_hold(world), put_hold(world, "later")
    await world.settle(old, later)
    world.delete(later, force=True)
    release(world, old)
    waiting = await world.try_reconcile(old)
    assert (policy(world), world.acls) == ("", RULES)
    assert "RetentionHold legal/later still holds topic orders" in str(waiting)

    await world.settle(put_hold(world, "later"), old)
    assert world.condition(old)[1] == "Released"
    assert (policy(world), world.acls) == ("", RULES)
    release(world, later)
    await world.settle(later)
    assert world.acls == set()


async def test_a_hold_that_comes_between_two_steps_is_checked_like_any_other(world: World) -> None:
    once_at(world.kafka, "before_request", "CreateAcls", lambda: put_hold(world, "late", ("plain", "oders")))
    await world.settle(put_hold(world))
    assert (policy(world, "plain"), world.acls) == (None, RULES)


async def test_a_hold_is_ready_only_when_every_broker_has_the_empty_policy(world: World) -> None:
    def lag_behind(reply: Any, node: int) -> None:
        if node != 2:
            return
        for result in reply.results:
            stale = {"value": "compact,delete"}
            result.configs = [
                SimpleNamespace(**vars(one) | stale) if one.name == "cleanup.policy" else one for one in result.configs
            ]

    edit_replies(world.kafka, "DescribeConfigs", lag_behind)
    key = put_hold(world)
    assert "some brokers haven't received" in str(await _error(world, key))
    del world.kafka.answer
    await world.settle(key)
    assert world.condition(key) == ("True", "Enforced")


async def _error(world: World, key: Key) -> object:
    try:
        return await world.try_reconcile(key)
    except WaitingError as error:
        return error


async def test_records_that_were_deleted_though_held_are_reported(world: World) -> None:
    world.kafka.produce("orders", 0, *[("key", "value")] * 1240)
    world.kafka.delete_records("orders", 0, 40)
    key = put_hold(world)
    await world.settle(key)
    assert world.condition(key) == ("True", "Enforced")
    world.kafka.find_partition("orders", 0).move_start(1240, "retention")
    world.restart()
    await world.settle(key)
    assert world.condition(key) == ("False", "HoldBroken")
    assert "records were deleted in Kafka despite the hold (orders: up to 1,200)" in world.message(key)


async def test_a_topic_that_was_created_again_gets_its_own_policy_back_and_can_be_held_anew(world: World) -> None:
    first = put_hold(world, "first")
    await world.settle(first)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", config={"cleanup.policy": "compact"}, replicas=1)
    await world.settle(first)
    second = put_hold(world, "second")
    await world.settle(first, second)
    assert (world.condition(first), world.condition(second)) == (("False", "HoldBroken"), ("True", "Enforced"))
    for key in (second, first):
        release(world, key)
        await world.settle(key)
    assert policy(world) == "compact"


async def test_a_hold_may_last_until_the_last_day_of_the_calendar(world: World) -> None:
    key = put_hold(world, until="9999-12-31")
    await world.settle(key)
    assert world.condition(key) == ("True", "Enforced")


# External clusters


async def test_a_hold_stays_enforced_when_all_other_acls_are_deleted(world: World) -> None:
    make_cluster_external(world)
    world.add_acls(CLIENTS)
    key = put_hold(world)
    await world.settle(key)
    world.remove_acls(CLIENTS)
    await world.settle(key)
    assert world.acls == RULES


async def test_a_hold_says_which_of_its_topics_kafka_protects_and_which_are_only_watched(world: World) -> None:
    make_cluster_external(world)
    world.kafka.create_topic("others", replicas=1)
    world.add_acls(
        {
            AclBinding(kind, name, "Literal", "User:shop", "*", "Describe", "Allow")
            for kind, name in (("Topic", "orders"), ("Cluster", "kafka-cluster"))
        }
    )
    key = put_hold(world, topics=("orders", "plain"))
    await world.settle(key, put_hold(world, "other", ("others",)))
    assert world.acls >= cluster_deny_acls() | topic_deny_acls("orders")
    assert world.condition(key) == ("True", "Watched")
    assert "Kafka enforces the hold for topic orders:" in world.message(key)
    assert "Sluice only watches topic plain and can't enforce the hold, because" in world.message(key)
    assert "others" not in world.message(key)


@pytest.mark.parametrize("runs_it", [True, False])
async def test_all_holds_of_a_kafka_name_the_same_cluster(world: World, runs_it: bool) -> None:
    if not runs_it:
        make_cluster_external(world)
        await world.settle(put_hold(world))
    edit(world, CLUSTER, "status", clusterId="cluster")
    world.put("MessagingCluster", "again", {"external": {"bootstrapServers": ["a:1"]}}, namespace="legal")
    key = put_hold(world, "second", ("plain",), clusterRef={"name": "again"})
    error = await world.try_reconcile(key)
    assert isinstance(error, WaitingError)
    assert (error.reason, policy(world, "plain")) == (Reason.CONFLICT, None)
    assert "clusterRef is kafka/demo" in error.message


# When it is applied


async def verdict(world: World, *topics: str) -> Any:
    reference = {"name": CLUSTER.name, "namespace": CLUSTER.namespace}
    spec = RetentionHoldSpec.model_validate({"clusterRef": reference, "topics": topics, "reason": "r"})
    return await check_hold_topics(world.context, spec, "legal")


async def test_a_hold_on_a_topic_that_does_not_exist_is_refused_when_applied(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(refusal, "_CATCH_UP_SECONDS", 0.0)
    assert await verdict(world, "orders") is None
    found = await verdict(world, "orders", "oders")
    assert found.refused
    assert found.message.startswith("topic oders doesn't exist in MessagingCluster kafka/demo")


async def test_a_hold_that_has_to_wait_for_its_topic_or_for_kafka_is_let_in_with_a_warning(world: World) -> None:
    world.put("Topic", "new", {})
    found = await verdict(world, "new")
    assert (found.refused, "takes effect when all of its topics exist" in found.message) == (False, True)
    world.kafka.unreachable = True
    found = await verdict(world, "orders")
    assert (found.refused, "wait until the hold is Ready" in found.message) == (False, True)
