"""Users against a Kafka in memory: whose principal it is, and that credentials stay what they are."""

from typing import Any
from unittest.mock import patch

import pytest

from harness.simulated_engine.world import CLUSTER, World, delay_acls
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.user.reconciler import UserReconciler
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.user.user_objects import SCRAM, conflict, password, user
from tests.unit.engine.user.users import find_mechanisms, set_password


def acl(name: str, operation: str = "Read") -> AclBinding:
    return AclBinding("Topic", "orders", "Literal", f"User:{name}", "*", operation, "Allow")


@pytest.fixture
def world() -> World:
    return World(UserReconciler, allowed=["ns", "other"])


async def test_a_name_that_no_certificate_can_hold_is_the_users_to_change_also_where_no_webhook_answered(
    world: World,
) -> None:
    key = user(world, "u" * 65, authentication="TLS")
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert result.reason is Reason.INVALID_SPEC
    assert "64 characters" in result.message
    await world.settle(user(world, "p" * 65))  # a password has no such limit


async def test_who_is_ready_may_log_in_at_every_broker(world: World) -> None:
    late = delay_acls(world.kafka, {1: 2, 2: 1})
    keys = [user(world, name) for name in ("ann", "bob", "cem")]
    results = await world.reconcile(*keys)
    assert all(isinstance(result, Outcome) for result in results.values()), results
    assert late == {1: 0, 2: 0}


async def test_an_acl_that_was_accepted_and_matches_nothing_is_told(world: World) -> None:
    key = user(world, "hopeful", acls=[{"resource": "Topic", "name": "orders-*", "operations": ["Read"]}])
    await world.settle(key)
    assert world.condition(key) == ("True", "Ready")
    assert "set name: orders- and pattern: Prefixed" in world.message(key)


# Whose principal it is


async def test_the_login_of_sluice_itself_is_nobodys(world: World) -> None:
    set_password(world, "admin", "theirs")
    world.kafka.super_users.add("User:admin")
    world.put_secret("kafka", "login", {"username": "admin", "password": "theirs"})
    world.merge(CLUSTER, {"spec": {"external": {"authentication": {"type": SCRAM, "secretName": "login"}}}})
    key = user(world, "thief", "kafka", userName="admin", adoptExisting=True)
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert "admin" in result.message
    assert world.acls == set()
    assert world.asked["AlterUserScramCredentials"] == 0
    # Not even by an object that comes with a finalizer and goes.
    world.put("User", "thief", {"userName": "admin"}, namespace="kafka", finalizers=["sluice.dev/user"])
    world.delete(key)
    await world.settle(key)
    assert world.kafka.credentials.keys() == {"admin"}


@pytest.mark.parametrize("traces", ["scram", "acls", "quotas"])
async def test_a_principal_that_somebody_else_made_is_taken_over_only_with_confirmation(
    world: World, traces: str
) -> None:
    if traces == "scram":
        set_password(world, "alice", "theirs")
    elif traces == "acls":
        world.kafka.store_acl(acl("alice", "Write"))
    else:
        world.kafka.quotas["alice"] = {"producer_byte_rate": 5.0}
    before = (set(world.acls), dict(world.kafka.quotas))
    key = user(world, "alice", "kafka")
    assert "adoptExisting" in await conflict(world, key)
    assert (world.acls, world.kafka.quotas) == before
    assert world.asked["AlterUserScramCredentials"] == 0
    assert not world.exists(Key("Secret", "kafka", "alice-kafka"))
    assert "finalizers" not in world.get(key)["metadata"]
    user(world, "alice", "kafka", adoptExisting=True)
    await world.settle(key)
    assert world.acls == {acl("alice")}
    assert world.kafka.accepts("alice", password(world, "alice-kafka", "kafka"))
    user(world, "alice", "kafka")  # confirmation was needed once
    await world.settle(key)


@pytest.mark.parametrize(
    "more",
    [
        {"adoptExisting": True},
        {"acls": [{"resource": "Cluster", "operations": ["Describe", "Alter"]}]},
        {"acls": [{"resource": "User", "name": "boss", "operations": ["CreateTokens"]}]},
    ],
)
async def test_who_is_let_in_from_another_namespace_is_not_the_clusters_administrator(
    world: World, more: dict[str, Any]
) -> None:
    key = user(world, "tenant", **more)
    result = await world.try_reconcile(key)
    assert isinstance(result, UserError)
    assert "the cluster's own namespace" in result.message
    assert not world.acls
    await world.settle(user(world, "chief", "kafka", **more))
    harmless = {"resource": "Cluster", "operations": ["Describe", "IdempotentWrite"]}
    await world.settle(user(world, "tenant", acls=[harmless]))


async def test_what_was_made_before_the_operator_was_killed_is_ours(world: World) -> None:
    key = user(world, "alice")
    await world.settle(key)
    world.merge(key, {"status": None})
    world.merge(Key("Secret", "ns", "alice-kafka"), {"metadata": {"annotations": {"sluice.dev/scram-applied": None}}})
    world.restart()
    await world.settle(key)
    assert world.kafka.accepts("alice", password(world, "alice-kafka"))


async def test_a_user_of_a_cluster_that_came_back_finds_its_own(world: World) -> None:
    key = user(world, "alice")
    await world.settle(key)
    kept = password(world, "alice-kafka")
    world.delete(key, force=True)
    key = world.put("User", "alice", {"authentication": SCRAM}, uid="another")
    await world.settle(key)
    assert password(world, "alice-kafka") == kept


async def test_a_secret_that_speaks_of_another_principal_or_cluster_proves_nothing(world: World) -> None:
    key = user(world, "alice", userName="bob")
    await world.settle(key)
    world.delete(key, force=True)
    set_password(world, "carol", "theirs")
    key = world.put("User", "alice", {"authentication": SCRAM, "userName": "carol"}, uid="another")
    await conflict(world, key)
    assert world.kafka.accepts("carol", "theirs")


async def test_an_object_that_never_had_the_principal_takes_nothing_along(world: World) -> None:
    set_password(world, "alice", "theirs")
    world.kafka.store_acl(acl("alice", "Write"))
    key = world.put("User", "alice", {}, finalizers=["sluice.dev/user"])
    world.delete(key)
    await world.settle(key)
    assert world.acls == {acl("alice", "Write")}
    assert world.kafka.credentials.keys() == {"alice"}
    assert not world.exists(key)


async def test_a_claim_from_a_namespace_that_the_cluster_refuses_is_none(world: World) -> None:
    user(world, "alice", namespace="stranger", day=1)
    key = user(world, "alice", day=2)
    await world.settle(key)


async def test_an_object_that_can_not_be_read_holds_up_nobody(world: World) -> None:
    user(world, "broken", novelty=1)
    rival, other = user(world, "rival", userName="broken", day=2), user(world, "other")
    results = await world.reconcile(rival, other)
    assert isinstance(results[rival], UserError)
    assert isinstance(results[other], Outcome)


# What is known may be old


async def test_nothing_is_changed_for_a_user_that_was_deleted_meanwhile(world: World) -> None:
    key = user(world, "alice")
    await world.settle(key)
    world.kafka.store_acl(acl("alice", "Write"))
    world.kubernetes.delete(*key, force=True)
    assert isinstance(await world.try_reconcile(key), WaitingError)
    assert acl("alice", "Write") in world.acls


# Secrets


async def test_another_name_for_the_secret_is_no_other_credential(world: World) -> None:
    key = user(world, "alice")
    await world.settle(key)
    before = password(world, "alice-kafka")
    user(world, "alice", secretName="elsewhere")
    await world.settle(key)
    assert password(world, "elsewhere") == before
    assert not world.exists(Key("Secret", "ns", "alice-kafka"))
    assert world.asked["AlterUserScramCredentials"] == 1
    assert world.status(key)["secretName"] == "elsewhere"


# Users that go


async def test_deletions_have_a_lane_of_their_own_and_are_tried_again_soon(world: World) -> None:
    key, other = user(world, "alice"), user(world, "bob")
    await world.settle(key, other)
    world.delete(key)
    assert world.reconciler.lane(key) != world.reconciler.lane(other)
    world.kafka.unreachable = True
    waiting = await world.try_reconcile(key)
    assert isinstance(waiting, WaitingError)
    assert waiting.reason is Reason.KAFKA_UNREACHABLE
    assert waiting.retry_after * 1.2 <= 15
    world.kafka.unreachable = False
    await world.settle(key)
    assert world.acls == {acl("bob")}
    assert not find_mechanisms(world, "alice")


@pytest.mark.parametrize("dead", [False, True])
async def test_a_namespace_that_goes_takes_its_acls_in_a_living_cluster_along(world: World, dead: bool) -> None:
    key = user(world, "alice")
    await world.settle(key)
    world.delete(key)
    world.delete(Key("Namespace", "", "ns"))
    world.kafka.unreachable = dead
    await world.settle(key)
    assert not world.exists(key), "a dead cluster holds up no namespace"
    assert world.acls == ({acl("alice")} if dead else set())


async def test_who_may_not_come_any_more_can_go_and_leaves_nothing(world: World) -> None:
    key = user(world, "alice")
    await world.settle(key)
    world.cluster(["other"])
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert world.acls == set()


async def test_who_has_waited_for_a_name_gets_it_afresh(world: World) -> None:
    first, second = user(world, "alice", day=1), user(world, "heir", namespace="other", userName="alice", day=2)
    user(world, "bystander")
    await world.settle(first)
    await conflict(world, second)
    world.delete(first)
    await world.settle(first)
    world.woken.clear()
    await world.reconciler.reconcile([first])
    assert world.woken == [second], "thousands of others have nothing to gain"
    await world.settle(second)
    assert world.kafka.accepts("alice", password(world, "heir-kafka", "other"))


async def test_a_user_keeps_its_name_when_the_namespace_of_an_older_one_is_allowed(world: World) -> None:
    mine = user(world, "alice", day=2)
    await world.settle(mine)
    elder = user(world, "elder", namespace="kafka", userName="alice", day=1, adoptExisting=True)
    assert isinstance(await world.try_reconcile(elder), UserError)
    await world.settle(mine)


async def test_a_principal_that_another_object_has_by_now_stays(world: World) -> None:
    mine = user(world, "alice", day=2)
    await world.settle(mine)
    world.cluster([])
    elder = user(world, "elder", namespace="kafka", userName="alice", day=1, adoptExisting=True)
    await world.settle(elder)
    world.cluster(["ns"])
    world.delete(mine)
    await world.settle(mine)
    assert world.acls == {acl("alice")}
    assert find_mechanisms(world, "alice") == {SCRAM}


async def test_a_deletion_takes_the_quota_and_the_password_that_a_broker_hasnt_heard_of(world: World) -> None:
    await world.settle(key := user(world, "alice", quotas={"producerByteRate": 1024}))
    kafka, answer = world.kafka, world.kafka.answer
    assert kafka.quotas["alice"]
    assert kafka.credentials["alice"]

    def answer_late(request: Any, *arguments: Any) -> Any:
        if not request.name.startswith("Describe"):
            return answer(request, *arguments)
        with patch.multiple(kafka, quotas={}, credentials={}):
            return answer(request, *arguments)

    kafka.answer = answer_late
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)
    assert not kafka.quotas.get("alice")
    assert not kafka.credentials.get("alice")
