"""Retention holds against a Kafka in memory: what is held stays held, whenever the operator dies."""

from datetime import datetime
from typing import Any

import pytest

from harness.simulated_engine.world import (
    CLUSTER,
    SLUICE,
    KilledError,
    World,
    delay_acls,
    edit_replies,
    keep_unknown_fields,
)
from harness.simulation.kafka.errors import CODES
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.hold.status import CHECK_SECONDS
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.errors import KafkaError
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from tests.unit.engine.hold.holds import (
    CLIENTS,
    OWN,
    RULES,
    make_cluster_external,
    make_hold_world,
    no_pauses,
    policy,
    put_hold,
    read_protected_objects,
    release,
    world,
)

__all__ = ["no_pauses", "world"]


async def test_the_status_has_the_effect_of_the_end_on_its_own(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    assert world.message(key).endswith(f". {world.status(key)['effectOfEnd']}")


async def test_a_held_topic_loses_nothing_until_its_release_puts_back_what_it_had(world: World) -> None:
    key = put_hold(world, until="2027-12-31")
    await world.settle(key)
    assert policy(world) == ""
    assert world.acls == RULES
    assert world.condition(key) == ("True", "Enforced")
    assert "older than 7 days" in world.message(key)
    assert "MessagingCluster kafka/demo can't be deleted, because RetentionHold legal/case" in read_protected_objects(
        world
    )
    release(world, key)
    await world.settle(key)
    assert policy(world) == "compact,delete"
    assert world.acls == set()
    assert world.condition(key) == ("True", "Released")
    assert read_protected_objects(world) == ""
    assert [(one["fact"], one.get("by")) for one in world.read_audit()] == [
        (AuditFact.HELD, None),
        (AuditFact.HOLD_RELEASED, "ann"),
    ]


async def test_a_topic_without_a_policy_of_its_own_goes_by_the_clusters_default_again(world: World) -> None:
    key = put_hold(world, topics=("plain",))
    await world.settle(key)
    assert policy(world, "plain") == ""
    release(world, key)
    await world.settle(key)
    assert policy(world, "plain") is None


async def test_a_topic_with_two_holds_is_free_when_the_last_one_ends(world: World) -> None:
    first, second = put_hold(world, "first"), put_hold(world, "second", ("orders", "plain"))
    await world.settle(first, second)
    release(world, first)
    await world.settle(first)
    assert (policy(world), policy(world, "plain")) == ("", "")
    assert world.acls == RULES | topic_deny_acls("plain")
    assert "topic orders is still held" in world.message(first)
    world.restart()
    release(world, second)
    await world.settle(second)
    assert (policy(world), policy(world, "plain")) == ("compact,delete", None)
    assert world.acls == set()


async def test_a_hold_ends_by_itself_after_its_last_day(world: World) -> None:
    key = put_hold(world, until="2026-11-24")
    outcome = await world.try_reconcile(key)
    assert isinstance(outcome, Outcome)
    assert outcome.requeue_after == CHECK_SECONDS
    assert policy(world) == ""
    world.now = datetime.fromisoformat("2026-11-25T00:00:00Z")
    await world.settle(key)
    assert policy(world) == "compact,delete"
    assert world.condition(key) == ("True", "Expired")
    assert world.read_audit()[-1]["fact"] == AuditFact.HOLD_EXPIRED


async def test_a_released_and_deleted_hold_frees_its_topics_before_it_is_gone(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    release(world, key)
    world.delete(key)
    await world.settle(key)
    assert policy(world) == "compact,delete"
    assert world.acls == set()
    assert not world.exists(key)


@pytest.mark.parametrize("namespace_goes", [False, True])
async def test_a_deleted_hold_waits_for_the_end_of_read_only_unless_its_namespace_goes(
    world: World, namespace_goes: bool
) -> None:
    key = put_hold(world)
    await world.settle(key)
    with world.read_only():
        release(world, key)
        world.delete(key)
        if namespace_goes:
            world.delete(Key("Namespace", "", key.namespace))
        result = (await world.reconcile(key)).get(key)
        assert (world.exists(key), policy(world)) == (not namespace_goes, "")
        assert read_protected_objects(world) == "", "a hold that is over keeps nobody from deleting the cluster"
    if not namespace_goes:
        assert "can't revert the topic settings" in str(result)
        await world.settle(key)
        assert (world.exists(key), policy(world)) == (False, "compact,delete")


async def test_a_protected_cluster_and_its_namespace_stay_closed_after_a_hold_and_open_with_the_field(
    world: World,
) -> None:
    spec = world.get(CLUSTER)["spec"]
    world.put("MessagingCluster", CLUSTER.name, spec | {"deletionProtection": True}, namespace="kafka")
    await world.reconcile(*world.woken)
    protected = read_protected_objects(world)
    assert [line.split()[0] for line in protected.splitlines()] == ["MessagingCluster", "Namespace"]
    key = put_hold(world)
    await world.settle(key)
    release(world, key)
    await world.settle(key)
    assert read_protected_objects(world) == protected
    world.woken.clear()
    world.put("MessagingCluster", CLUSTER.name, spec, namespace="kafka")
    await world.reconcile(*world.woken)
    assert read_protected_objects(world) == ""


# The operator dies


def mortal(world: World, effect: int, *, before: bool) -> None:
    """Have the process die right before or after its nth write; each write must leave the topic safe."""
    count, number = iter(range(10_000)), -1

    def begin_write() -> None:
        nonlocal number
        number = next(count)
        if before and number == effect:
            raise KilledError

    def end_write() -> None:
        assert policy(world) != "" or world.acls >= RULES, "the setting without the rules"
        if not before and number == effect:
            raise KilledError

    world.around_writes(begin_write, end_write)


@pytest.mark.parametrize("before", [True, False], ids=["before", "after"])
async def test_killed_at_any_write_it_goes_on_to_hold_and_to_free(before: bool) -> None:
    effect, died = 0, True
    while died:
        world, died = make_hold_world(), False
        mortal(world, effect, before=before)
        key = put_hold(world)
        for act, acls, wanted in ((None, RULES, ""), (release, set(), "compact,delete")):
            if act is not None:
                act(world, key)
            try:
                await world.run_as_process(world.settle(key))
            except KilledError:
                died = True
                world.restart()
                world.relist("RetentionHold", "Topic")
                await world.settle(key)
            assert (policy(world), world.acls) == (wanted, acls), f"write {effect}"
        effect += 1
    assert effect > 10


# Others undo it


async def test_what_somebody_changed_is_put_back_and_told(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    world.kafka.topics["orders"].config["cleanup.policy"] = "delete"
    world.kafka.acls.clear()
    await world.settle(key)
    assert (policy(world), world.acls) == ("", RULES)
    [(_, reason, message)] = world.events
    assert reason == "HoldBroken"
    assert "records may be lost" in message


async def test_a_held_topic_that_was_made_anew_is_a_broken_hold(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    world.kafka.delete_topic("orders")
    world.kafka.create_topic("orders", replicas=1)
    await world.settle(key)
    assert world.condition(key) == ("False", "HoldBroken")
    assert policy(world) == ""


async def test_rules_of_somebody_else_outlive_the_hold(world: World) -> None:
    theirs = cluster_deny_acls(["Delete"]) | topic_deny_acls("orders", ["AlterConfigs"])
    world.add_acls(theirs)
    key = put_hold(world)
    await world.settle(key)
    assert world.acls == RULES
    release(world, key)
    await world.settle(key)
    assert world.acls == theirs


# Where Kafka can't refuse


async def test_an_external_kafka_enforces_a_hold_if_sluice_is_a_super_user_there(world: World) -> None:
    make_cluster_external(world)
    world.add_acls(CLIENTS)
    key = put_hold(world)
    await world.settle(key)
    assert world.acls == CLIENTS | RULES
    assert world.condition(key) == ("True", "Enforced")


async def test_rules_that_would_bind_sluice_are_taken_back_and_the_hold_is_watched(world: World) -> None:
    make_cluster_external(world)
    world.add_acls(CLIENTS)
    world.kafka.super_users.clear()
    world.kafka.add_acl(SLUICE, "All", "Cluster")
    world.kafka.add_acl(SLUICE, "All", "Topic", "*")
    key = put_hold(world)
    await world.settle(key)
    await world.settle(key)
    assert (policy(world), world.acls) == ("", CLIENTS)
    assert world.condition(key) == ("True", "Watched")
    assert "isn't a super user" in world.message(key)
    release(world, key)
    await world.settle(key)
    assert policy(world) == "compact,delete"


async def test_the_first_rule_on_a_topic_would_lock_its_clients_out_so_the_hold_is_watched(world: World) -> None:
    make_cluster_external(world)
    key = put_hold(world)
    await world.settle(key)
    assert (policy(world), world.acls) == ("", set())
    assert world.condition(key) == ("True", "Watched")
    assert "allow.everyone.if.no.acl.found" in world.message(key)


async def test_on_msk_with_iam_no_acl_binds_so_a_hold_is_watched(world: World) -> None:
    make_cluster_external(world)
    world.log_in_by_iam()
    world.add_acls(CLIENTS)
    key = put_hold(world)
    await world.settle(key)
    assert (policy(world), world.acls, world.condition(key)) == ("", CLIENTS, ("True", "Watched"))
    assert "MSK doesn't apply ACLs" in world.message(key)


async def test_without_an_authorizer_a_hold_is_watched(world: World) -> None:
    world.kafka.authorizer = False
    make_cluster_external(world)
    key = put_hold(world)
    await world.settle(key)
    assert policy(world) == ""
    assert world.condition(key) == ("True", "Watched")
    assert "no authorizer" in world.message(key)


# Holds that can't be


@pytest.mark.parametrize(
    ("topics", "spec", "sentence"),
    [
        (("orders", "oders"), {}, "topic oders doesn't exist in MessagingCluster kafka/demo"),
        (("orders",), {"until": "2026-11-23"}, "spec.until 2026-11-23 is in the past"),
        (("__consumer_offsets",), {}, "compact or expire them"),
        (("tiered",), {}, "topic tiered uses tiered storage"),
    ],
)
async def test_a_hold_that_can_not_be_changes_nothing(
    world: World, topics: tuple[str, ...], spec: dict[str, Any], sentence: str
) -> None:
    world.kafka.static_config["remote.log.storage.system.enable"] = "true"
    world.kafka.create_topic("tiered", config={"remote.storage.enable": "true"}, replicas=1)
    key = put_hold(world, topics=topics, **spec)
    error = await world.try_reconcile(key)
    assert isinstance(error, (UserError, WaitingError))
    assert sentence in error.message
    assert "protects no records" in error.message
    assert (policy(world), world.acls) == ("compact,delete", set())
    assert "topics" not in world.status(key)


async def test_a_kafka_that_takes_no_empty_policy_is_named_and_nothing_is_held(world: World) -> None:
    def refuse_orders(reply: Any, _: int) -> None:
        for one in reply.responses:
            if one.resource_name == "orders":
                one.error_code = CODES["INVALID_CONFIG"]

    edit_replies(world.kafka, "IncrementalAlterConfigs", refuse_orders)
    key, other = put_hold(world), put_hold(world, "other", ("plain",))
    results = await world.reconcile(key, other)
    error = results[key]
    assert isinstance(error, WaitingError)
    assert error.reason is Reason.KAFKA_REFUSED
    assert "refuses an empty cleanup.policy" in error.message
    assert isinstance(results[other], Outcome)
    assert world.acls == cluster_deny_acls() | topic_deny_acls("plain")


async def test_a_namespace_that_may_not_use_the_cluster_holds_nothing_there(world: World) -> None:
    spec = {"topics": ["orders"], "reason": "r"}
    key = world.put("RetentionHold", "case", spec, namespace="stranger")
    assert isinstance(await world.try_reconcile(key), WaitingError)
    assert policy(world) == "compact,delete"


async def test_a_hold_outlives_the_end_of_its_namespaces_access(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    world.put("MessagingCluster", CLUSTER.name, {**OWN, "allowedNamespaces": []}, namespace="kafka")
    await world.settle(key)
    assert (policy(world), world.acls) == ("", RULES)


async def test_topics_stay_held_until_the_audit_log_has_their_release(world: World) -> None:
    key = put_hold(world)
    await world.settle(key)
    release(world, key)
    world.kafka.refuses["Produce"] = "TOPIC_AUTHORIZATION_FAILED"
    error = await world.try_reconcile(key)
    world.kafka.refuses.clear()
    assert isinstance(error, KafkaError)
    assert "stay held" in error.message
    assert (policy(world), world.acls) == ("", RULES)
    await world.settle(key)
    assert policy(world) == "compact,delete"


async def test_holds_wait_for_brokers_that_do_not_know_the_rules_yet(world: World) -> None:
    late = delay_acls(world.kafka, {2: 5})
    await world.settle(put_hold(world))
    assert late[2] == 0
    assert policy(world) == ""


async def test_a_hold_that_only_a_later_release_can_read_keeps_its_topics_when_another_ends(world: World) -> None:
    known, later = put_hold(world, "known"), put_hold(world, "later")
    await world.settle(known, later)
    keep_unknown_fields(world.kubernetes, "RetentionHold")
    body = world.get(later)
    body["spec"]["topics"] = {"matching": "orders.*"}
    world.store(body)
    release(world, known)
    await world.settle(known)
    assert world.condition(known) == ("True", "Released")
    assert policy(world) == ""
    assert world.acls == RULES
