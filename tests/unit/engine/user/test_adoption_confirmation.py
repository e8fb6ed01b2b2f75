"""The confirmation to take a principal over: in which Kafka it counts, and what stays when its User is deleted."""

import pytest

from harness.simulated_engine.world import CLUSTER, World, lose_connection, once_at
from sluice.engine.user.reconciler import UserReconciler
from tests.unit.engine.user.foreign_principals import (
    ALICE,
    SCRAM,
    SPEC,
    add_foreign_principal,
    assert_untouched,
    make_user,
    password,
)
from tests.unit.engine.user.users import lead_elsewhere


@pytest.fixture
def world() -> World:
    return World(UserReconciler)


@pytest.mark.parametrize(
    "confirms", [True, False], ids=["consent stays in the spec", "consent is removed when it is done"]
)
async def test_an_adopted_principal_that_logs_in_by_itself_outlives_its_user(world: World, confirms: bool) -> None:
    add_foreign_principal(world)
    before = set(world.acls)
    acls = [{"resource": "Topic", "name": "orders", "operations": ["Write"]}]
    spec = {"authentication": "External", "adoptExisting": True, "acls": acls}
    key = world.put("User", "alice", spec, namespace=CLUSTER.namespace)
    await world.settle(key)
    world.put("User", "alice", {**spec, "adoptExisting": confirms}, namespace=CLUSTER.namespace)
    await world.settle(key)
    assert world.acls == before, world.status(key)
    world.delete(key)
    await world.settle(key)
    assert world.acls == before
    assert world.kafka.accepts("alice", "of a stranger")
    assert [reason for _, reason, _ in world.events if reason == "PrincipalKept"]


async def test_a_confirmation_that_was_never_used_does_not_let_acls_outlive_their_user(world: World) -> None:
    spec = {**SPEC, "authentication": "External", "adoptExisting": True}
    key = world.put("User", "alice", spec, namespace=CLUSTER.namespace)
    await world.settle(key)
    assert world.acls == {ALICE}
    world.delete(key)
    await world.settle(key)
    assert not world.acls


@pytest.mark.parametrize("authentication", [SCRAM, "External"])
async def test_a_confirmation_that_stayed_in_the_spec_takes_nothing_over_in_another_kafka(
    world: World, authentication: str
) -> None:
    add_foreign_principal(world)
    spec = {**SPEC, "authentication": authentication, "adoptExisting": True}
    key = world.put("User", "alice", spec, namespace="kafka")
    await world.settle(key)
    assert world.acls == {ALICE}
    lead_elsewhere(world)
    add_foreign_principal(world)
    await assert_untouched(world, key)
    assert "or set spec.adoptIn: another to take it over" in str(await world.try_reconcile(key))


async def test_nor_does_it_after_a_restore_that_brought_the_secret_back_but_no_status(world: World) -> None:
    key = world.put("User", "alice", {**SPEC, "adoptExisting": True}, namespace="kafka")
    await world.settle(key)
    lead_elsewhere(world)
    add_foreign_principal(world)
    world.store({**world.get(key), "status": {}})
    await assert_untouched(world, key)


async def test_a_confirmation_that_names_another_kafka_takes_nothing_over(world: World) -> None:
    add_foreign_principal(world)
    spec = {**SPEC, "adoptExisting": True, "adoptIn": "staging"}
    await assert_untouched(world, world.put("User", "alice", spec, namespace="kafka"))


async def test_confirmation_replaces_the_password_in_another_kafka_also_after_an_interruption(world: World) -> None:
    key = await make_user(world, "kafka")
    lead_elsewhere(world)
    add_foreign_principal(world)
    assert "set spec.adoptExisting: true and spec.adoptIn: another" in str(await world.try_reconcile(key))
    world.put("User", "alice", {**SPEC, "adoptExisting": True, "adoptIn": "another"}, namespace="kafka")
    once_at(world.kafka, "before_request", "AlterUserScramCredentials", lose_connection)
    assert isinstance(await world.try_reconcile(key), Exception)
    await world.settle(key)
    assert world.kafka.accepts("alice", password(world, "kafka"))
    assert world.acls == {ALICE}
