"""A problem of one hold, of one topic or of the admission policy doesn't stop the other holds."""

import pytest

from harness.simulated_engine.world import refuse_writes
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.hold import reconciler
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.plan.hold.deny_acls import topic_deny_acls
from tests.unit.engine.hold.holds import RULES, no_pauses, policy, put_hold, read_protected_objects, release, world

__all__ = ["no_pauses", "world"]


def refuse_policy_of(monkeypatch, refused):
    alter = KafkaAdmin.alter_topic_configs

    async def alter_others(admin, changes, **options):
        errors = await alter(admin, {name: keys for name, keys in changes.items() if name != refused}, **options)
        if refused in changes:
            errors[refused] = KafkaRefusedError(Reason.KAFKA_REFUSED, "a policy forbids it", code="POLICY_VIOLATION")
        return errors

    monkeypatch.setattr(KafkaAdmin, "alter_topic_configs", alter_others)


async def test_records_are_held_although_kubernetes_rejects_the_admission_policy(world):
    guard = Key("ValidatingAdmissionPolicy", "", "sluice-operator-held")
    refuse_writes(world.kubernetes, guard, 403, "Forbidden", "no new policies")
    key = put_hold(world)
    await world.settle(key)
    assert policy(world) == ""
    assert topic_deny_acls("orders") <= world.acls
    assert world.condition(key) == ("False", "InternalError")
    assert "may not be protected against deletion" in world.message(key)
    world.kubernetes.before_write = None
    await world.settle(key)
    assert world.condition(key) == ("True", "Enforced")
    assert read_protected_objects(world)


async def test_a_hold_whose_status_can_not_be_written_stops_no_other(world):
    stuck = put_hold(world, "stuck")
    other = put_hold(world, "other", ("plain",))
    refuse_writes(world.kubernetes, stuck, 403, "Forbidden", "not this object")
    results = await world.reconcile(stuck, other)
    assert isinstance(results[stuck], KubeError)
    assert isinstance(results[other], Outcome)
    assert policy(world, "plain") == ""
    assert policy(world) == "compact,delete"  # nothing could record that value


async def test_a_topic_that_kafka_does_not_free_keeps_its_hold_and_stops_no_other(world, monkeypatch):
    stuck = put_hold(world, "stuck")
    other = put_hold(world, "other", ("plain",))
    await world.settle(stuck, other)
    release(world, stuck)
    release(world, other)
    world.delete(stuck)
    with monkeypatch.context() as patches:
        refuse_policy_of(patches, "orders")
        results = await world.reconcile(stuck, other)
    assert isinstance(results[stuck], KafkaRefusedError)
    assert policy(world, "plain") is None
    assert topic_deny_acls("plain").isdisjoint(world.acls)
    assert topic_deny_acls("orders") <= world.acls
    await world.settle(stuck)
    assert policy(world) == "compact,delete"
    assert not world.acls
    assert not world.exists(stuck)


async def test_a_topic_that_kafka_does_not_hold_stops_no_other_hold(world, monkeypatch):
    stuck = put_hold(world, "stuck")
    other = put_hold(world, "other", ("plain",))
    await world.settle(stuck)
    world.kafka.topics["orders"].config["cleanup.policy"] = "delete"
    refuse_policy_of(monkeypatch, "orders")
    results = await world.reconcile(stuck, other)
    assert isinstance(results[stuck], KafkaRefusedError)
    assert world.condition(other) == ("True", "Enforced")


async def refuse_check(*_):
    raise KafkaRefusedError(Reason.KAFKA_REFUSED, "not authorized", code="CLUSTER_AUTHORIZATION_FAILED")


@pytest.mark.parametrize("is_deleted", [False, True])
@pytest.mark.parametrize("failure", ["status", "check"])
async def test_an_ending_hold_keeps_a_topic_until_a_failed_hold_has_taken_it_over(
    world, monkeypatch, failure, is_deleted
):
    ending = put_hold(world, "ending")
    other = put_hold(world, "other", ("plain",))
    await world.settle(ending, other)
    following = put_hold(world, "following")
    release(world, ending)
    release(world, other)
    if is_deleted:
        world.delete(ending)
    with monkeypatch.context() as patches:
        if failure == "status":
            refuse_writes(world.kubernetes, following, 500, "InternalError", "etcd leader changed")
        else:
            patches.setattr(reconciler, "find_hold_refusal", refuse_check)
        results = await world.reconcile(ending, following, other)
    assert policy(world) == ""
    assert world.acls == RULES
    assert isinstance(results[ending], WaitingError)
    assert "legal/following" in str(results[ending])
    assert policy(world, "plain") is None
    world.kubernetes.before_write = None
    await world.settle(ending, following)
    assert policy(world) == ""
    assert world.condition(following) == ("True", "Enforced")
    release(world, following)
    await world.settle(following)
    assert policy(world) == "compact,delete"
    assert not world.acls
