"""Reconcilers keep namespaces to their names when admission was away, or the list of tenants changes later."""

import contextlib
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, lose_connection
from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.api.retention_hold import RetentionHoldSpec
from sluice.engine.group.reconciler import ConsumerGroupReconciler
from sluice.engine.hold.refusal import check_hold_topics
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.topic.reconciler import TopicReconciler
from sluice.engine.user.reconciler import UserReconciler
from sluice.kafka.errors import KafkaUnreachableError
from tests.unit.engine.hold import holds
from tests.unit.engine.hold.holds import no_pauses
from tests.unit.engine.replay.replays import JOB, LOGIN, make_replay_world, put_cluster
from tests.unit.engine.replay.rewind.rewinds import add_rewind

__all__ = ["no_pauses"]

EVERYTHING = [{"resource": "Topic", "name": "*", "operations": ["Read"]}]
SCRAM = {"authentication": "SCRAM-SHA-512"}


def listed(**prefixes: str) -> list[dict[str, Any]]:
    return [{"namespace": namespace, "prefixes": [prefix]} for namespace, prefix in prefixes.items()]


def tenants(world: World, **prefixes: str) -> None:
    spec = world.context.index.get(CLUSTER)["spec"] | {"tenants": listed(**prefixes)}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)


def outside(error: object) -> str:
    assert isinstance(error, UserError), error
    assert error.reason is Reason.OUTSIDE_TENANT
    return error.message


async def refused(world: World, key: Key) -> str:
    return outside(await world.try_reconcile(key))


def permissions(world: World) -> set[tuple[str, str]]:
    return {(acl.permission, acl.name) for acl in world.acls}


async def test_a_topic_of_another_tenant_is_neither_created_nor_changed_nor_deleted() -> None:
    world = World(TopicReconciler, allowed=["ns", "shop"])
    had = world.put("Topic", "shop.a", {"replicas": 1, "deletionPolicy": "Delete"})
    await world.settle(had)
    tenants(world, shop="shop.")
    assert "belongs to tenant shop" in await refused(world, had)
    world.put("Topic", "shop.a", {"replicas": 1, "deletionPolicy": "Delete", "config": {"segment.ms": "60000"}})
    await refused(world, had)
    await refused(world, world.put("Topic", "shop.b", {"replicas": 1}))
    world.delete(had)
    await world.settle(had)
    assert not world.exists(had)
    assert {name: world.kafka.topics[name].config for name in world.topic_names} == {"shop.a": {}}
    assert "spec.tenants" in next(message for _, reason, message in world.events if reason == "TopicKept")


async def test_the_tenant_takes_over_its_topic_from_who_had_it_before() -> None:
    world = World(TopicReconciler, allowed=["ns", "shop"])
    had = world.put("Topic", "shop.a", {"replicas": 1})
    await world.settle(had)
    topic_id = world.status(had)["topicId"]
    tenants(world, shop="shop.")
    own = world.put("Topic", "shop.a", {"replicas": 1}, namespace="shop", day=9)
    await world.settle(own)
    assert world.status(own)["topicId"] == topic_id
    assert "topicId" not in world.status(had)


async def test_no_position_is_committed_for_another_tenants_group_or_topic() -> None:
    world = World(ConsumerGroupReconciler)
    tenants(world, ns="ns.")
    for name, topic in (("shop.g", "ns.a"), ("ns.g", "shop.a")):
        world.kafka.create_topic(topic)
        await refused(world, world.put("ConsumerGroup", name, {"topics": [topic]}))
    assert not world.kafka.groups


async def test_a_user_keeps_its_login_and_its_own_names_and_gets_the_rest_back_with_the_list() -> None:
    world = World(UserReconciler)
    key = world.put("User", "app", {**SCRAM, "acls": EVERYTHING})
    await world.settle(key)
    passwords = dict(world.kafka.credentials)
    tenants(world, ns="ns.")
    await world.settle(key)
    assert permissions(world) == {("Allow", "ns.")}
    assert world.condition(key) == ("False", "OutsideTenant")
    tenants(world, shop="shop.")
    await world.settle(key)
    assert permissions(world) == {("Allow", "*"), ("Deny", "shop."), ("Deny", "__"), ("Deny", "sluice-")}
    tenants(world)
    await world.settle(key)
    assert permissions(world) == {("Allow", "*")}
    assert world.condition(key) == ("True", "Ready")
    assert world.kafka.credentials == passwords


async def test_a_principal_with_a_name_outside_stays_and_a_new_one_is_not_created() -> None:
    world = World(UserReconciler)
    old = world.put("User", "old", SCRAM)
    await world.settle(old)
    tenants(world, ns="ns.")
    await world.settle(old)
    assert "a new User couldn't use this name" in world.message(old)
    await refused(world, world.put("User", "new", SCRAM))
    assert set(world.kafka.credentials) == {"old"}


@pytest.mark.parametrize(
    ("spec", "meta"),
    [
        ({"acls": EVERYTHING}, {"annotations": {PAUSED_ANNOTATION: "true"}}),
        ({"acls": []}, {"annotations": {PAUSED_ANNOTATION: "true"}}),
        ({"acls": EVERYTHING, "adoptExisting": True}, {}),
        ({"acls": EVERYTHING, "listener": "none"}, {}),
    ],
)
async def test_a_user_that_is_paused_or_invalid_loses_the_names_of_others_too(spec: Any, meta: Any) -> None:
    world = World(UserReconciler)
    key = world.put("User", "ns.app", {**SCRAM, "acls": EVERYTHING})
    await world.settle(key)
    world.put("User", "ns.app", {**SCRAM, **spec}, **meta)
    tenants(world, ns="ns.")
    await world.reconcile(key)
    assert permissions(world) == {("Allow", "ns.")}


@pytest.mark.parametrize("paused", ["true", "false"])
@pytest.mark.parametrize("api", ["DescribeAcls", "CreateAcls", "DeleteAcls"])
async def test_acls_that_cannot_be_taken_now_are_taken_later(paused: str, api: str) -> None:
    world = World(UserReconciler)
    key = world.put("User", "ns.app", {**SCRAM, "acls": EVERYTHING})
    await world.settle(key)
    world.put("User", "ns.app", {**SCRAM, "acls": EVERYTHING}, annotations={PAUSED_ANNOTATION: paused})
    tenants(world, ns="ns.")
    world.kafka.before_request = lambda call: call.api == api and lose_connection()
    with contextlib.suppress(KafkaUnreachableError):
        assert isinstance(await world.try_reconcile(key), (WaitingError, KafkaUnreachableError))
    assert permissions(world), "its own topics stay readable"
    world.kafka.before_request = None
    world.restart()
    await world.reconcile(key)
    assert permissions(world) == {("Allow", "ns.")}


async def test_a_hold_in_force_stays_and_a_new_one_holds_nothing() -> None:
    world = holds.make_hold_world()
    old = holds.put_hold(world)
    await world.settle(old)
    tenants(world, legal="legal.")
    assert "protects no records" in await refused(world, holds.put_hold(world, "new", ("plain",)))
    await world.settle(old)
    assert (holds.policy(world), holds.policy(world, "plain")) == ("", None)
    assert "remains in force" in world.message(old)
    holds.release(world, old)
    await world.settle(old)
    assert holds.policy(world) == "compact,delete"


async def test_applying_a_hold_does_not_tell_which_topics_others_have() -> None:
    world = holds.make_hold_world()
    tenants(world, legal="legal.")
    for name in ("orders", "missing"):
        said = {"clusterRef": {"name": CLUSTER.name, "namespace": CLUSTER.namespace}, "topics": [name], "reason": "a"}
        assert await check_hold_topics(world.context, RetentionHoldSpec.model_validate(said), "legal") is None


async def test_a_topic_that_is_left_alone_no_longer_says_that_records_are_kept() -> None:
    world = World(TopicReconciler)
    key = world.put("Topic", "shop.a", {"replicas": 1})
    kept = {
        "type": "KeptUntilConsumed",
        "status": "True",
        "reason": "Kept",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    world.merge(key, {"status": {"conditions": [kept]}})
    tenants(world, shop="shop.")
    await world.make_loop()._settle_all(await world.reconcile(key))
    assert world.condition(key) == ("False", "OutsideTenant")
    assert world.condition(key, "KeptUntilConsumed") == ("Unknown", "OutsideTenant")


@pytest.fixture
def replay(monkeypatch: pytest.MonkeyPatch) -> World:
    made = make_replay_world(monkeypatch)
    put_cluster(made, LOGIN)
    return made


@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_replay_of_another_tenants_topic_is_not_even_planned(replay: World, dry_run: bool) -> None:
    put_cluster(replay, LOGIN, tenants=listed(others="source"))
    replay.job.apply(dryRun=dry_run)
    assert "topic source (spec.source.topic) belongs to tenant others" in outside(await replay.job.expect_error())
    assert "plan" not in replay.job.status
    assert replay.traces.did == []


async def test_a_running_replay_loses_its_workers_and_acls_and_goes_on_with_the_list(replay: World) -> None:
    replay.job.apply()
    await replay.job.reconcile(2)
    assert replay.traces.acls
    put_cluster(replay, LOGIN, tenants=listed(**{JOB.namespace: "source"}))
    assert "has no workers and no access to Kafka" in outside(await replay.job.expect_error())
    assert (replay.job.workers(), replay.traces.acls) == ([], set())
    put_cluster(replay, LOGIN)
    await replay.job.reconcile(2)
    assert replay.job.phase == "Running"
    assert replay.job.workers()


async def test_a_rewind_moves_no_group_of_another_tenant(monkeypatch: pytest.MonkeyPatch) -> None:
    world = add_rewind(make_replay_world(monkeypatch))
    put_cluster(world, {}, tenants=listed(others="billing"))
    world.job.apply(mode="Rewind", rewind={"group": "billing", "to": {"at": "Earliest"}})
    assert "doesn't move any offsets" in outside(await world.job.expect_error())
