"""Rotation on an external cluster: whose password has which ACLs when, wherever the operator is killed."""

import itertools
from contextlib import suppress

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World, delay_acls
from sluice.api.objects import parse
from sluice.api.reasons import Reason
from sluice.cli.user_rotate_and_revoke import explain_refused_request
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.user import broker_propagation_check
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.user.users import (
    ACLS,
    SCRAM,
    SECRET_KEY,
    SPEC,
    USER_KEY,
    Secret,
    annotate_and_reconcile,
    annotate_user,
    apply_before_keys,
    apply_user,
    back_up_secret,
    die_and_go_on,
    has_all_access,
    join_group,
    list_acl_names,
    list_known_names,
    list_previous_logins,
    make_external_world,
    put_external_cluster,
    put_user,
    read_secret,
    reconcile_user,
    set_password,
)


@pytest.fixture
def world() -> World:
    return make_external_world()


@pytest.mark.parametrize("earlier", [0, 1])
async def test_both_principals_work_at_every_moment_of_a_rotation(earlier: int) -> None:
    for lives in itertools.count():
        world = make_external_world()
        first = await apply_before_keys(world)
        world.kafka.quotas["billing"]["controller_mutation_rate"] = 5
        world.kafka.set_quotas({"user": "billing", "client-id": "batch"}, {"producer_byte_rate": 9})
        if earlier:
            first = await annotate_and_reconcile(world, value="0")
            await reconcile_user(world, days=1)

        def both_work(world: World = world, first: Secret = first) -> None:
            assert has_all_access(world, first)
            assert has_all_access(world, read_secret(world))

        world.around_writes(after=both_work)
        annotate_user(world, "rotate")
        await die_and_go_on(world, lives)
        new = read_secret(world)["username"]
        assert list_known_names(world) == {first["username"], new} != {new}
        assert world.kafka.quotas[new]["controller_mutation_rate"] == 5
        assert world.kafka.quotas[("client-id", "batch"), ("user", new)] == {"producer_byte_rate": 9}
        assert (world.facts.count("LoginRotated"), world.facts.count("LoginEnded")) == (1 + earlier, earlier)
        assert world.status(USER_KEY)["rotate"] == "1"
        if world.lives is not None:
            break


async def test_a_revocation_leaves_one_new_principal_and_is_never_reported_early() -> None:
    for lives in itertools.count():
        world = make_external_world()
        leaked = {(await apply_before_keys(world))["username"], (await annotate_and_reconcile(world))["username"]}

        def not_early(world: World = world, leaked: set[str] = leaked) -> None:
            assert "revoke" not in world.status(USER_KEY) or not leaked & list_known_names(world)
            assert any(acl.name == "bills" for acl in world.acls), "a topic without ACLs may be open to all"

        world.around_writes(after=not_early)
        annotate_user(world, "revoke")
        await die_and_go_on(world, lives)
        assert list_known_names(world) == {read_secret(world)["username"]} - leaked
        assert has_all_access(world, read_secret(world))
        assert world.facts.count("LoginsRevoked") == 1
        if world.lives is not None:
            break


async def test_a_restore_at_any_moment_of_a_revocation_does_not_set_an_ended_password_again() -> None:
    for lives in itertools.count():
        world = make_external_world()
        await apply_before_keys(world)
        user, secret = world.get(USER_KEY), back_up_secret(world)
        annotate_user(world, "revoke")
        world.lives = lives
        with suppress(KilledError):
            await world.reconcile(USER_KEY)
        survived, world.lives = world.status(USER_KEY).get("revoke"), None
        had_ended = "billing" not in list_known_names(world)
        world.store(user)
        world.kubernetes.put(secret)
        world.billing.annotations = {}
        assert has_all_access(world, await reconcile_user(world))
        assert ("billing" not in list_known_names(world)) == had_ended
        if survived:
            break


async def test_deletion_removes_every_principal_also_one_that_is_half_made() -> None:
    for lives in itertools.count():
        world = make_external_world()
        await apply_before_keys(world)
        annotate_user(world, "rotate")
        world.lives = lives
        with suppress(KilledError):
            await world.reconcile(USER_KEY)
        survived, world.lives = world.status(USER_KEY).get("rotate"), None
        world.delete(USER_KEY)
        await die_and_go_on(world, lives)
        assert list_known_names(world) == set()
        if survived:
            break


async def test_a_new_user_gets_a_name_that_no_connection_has_had(world: World) -> None:
    put_external_cluster(world)
    secret = await apply_user(world, **SPEC)
    assert list_known_names(world) == {secret["username"]} - {"billing"}
    writes = len(world.writes)
    await reconcile_user(world, days=100)
    assert len(world.writes) == writes


async def test_the_status_names_members_that_were_not_restarted_and_says_what_it_cannot_see(world: World) -> None:
    first = await apply_before_keys(world)
    join_group(world, "others", "10.0.0.9")
    join_group(world, "billing", "10.0.0.7")
    second = await annotate_and_reconcile(world)
    assert await annotate_and_reconcile(world, value="2", days=5) == second
    assert "the rotation is postponed" in world.message(USER_KEY)
    assert "a member of group billing at 10.0.0.7. Sluice can't see" in world.message(USER_KEY)
    objects = [parse(world.get(key)) for key in (USER_KEY, CLUSTER)]
    assert "was recently used" in (explain_refused_request(objects[0], objects[1], revoke=False) or "")
    world.kafka.leave("billing")
    join_group(world, "billing", "10.0.0.8")
    assert await reconcile_user(world, minutes=5) == second
    assert "inUse" not in list_previous_logins(world)[0], "unknown, since producers can't be seen"
    assert (has_all_access(world, first), world.status(USER_KEY)["rotate"]) == (True, "1")
    third = await reconcile_user(world, days=1)
    assert list_known_names(world) == {second["username"], third["username"]}


async def test_a_previous_principal_is_not_ended_for_being_unseen_but_by_max_overlap(world: World) -> None:
    first = await apply_before_keys(world, keys={"maxOverlap": "30d"})
    await annotate_and_reconcile(world)
    await reconcile_user(world, days=29)
    assert has_all_access(world, first)
    await reconcile_user(world, days=1)
    assert list_known_names(world) == {read_secret(world)["username"]}


async def test_the_secret_stays_while_a_broker_lacks_the_acls(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(broker_propagation_check, "ANSWER_SECONDS", 0.5)
    first = await apply_before_keys(world)
    annotate_user(world, "rotate")
    delay_acls(world.kafka, {2: 1000})
    monkeypatch.setattr("sluice.engine.user.broker_propagation_check.ACL_SECONDS", 0.01)
    assert "broker 2 has not yet confirmed" in (await world.try_reconcile(USER_KEY)).message
    assert read_secret(world) == first
    world.billing.annotations = {}
    await apply_user(world, **SPEC)
    assert list_known_names(world) == {"billing"}, "a rotation that is withdrawn leaves nothing behind"


async def test_a_super_user_is_not_replaced_by_a_principal_with_fewer_permissions(world: World) -> None:
    first = await apply_before_keys(world)
    put_external_cluster(world, {"authentication": {"type": SCRAM, "secretName": "own"}})
    world.put_secret("kafka", "own", {"username": "sluice", "password": "secret"})
    set_password(world, "sluice", "secret")
    world.kafka.super_users |= {"User:sluice", "User:billing"}
    world.kafka.create_topic("salaries")
    annotate_user(world, "rotate")
    error = await world.try_reconcile(USER_KEY)
    assert (error.reason, read_secret(world)) == (Reason.RIGHTS_DIFFER, first)
    assert "User:billing may alter the cluster's configuration and describe topic salaries" in error.message


async def test_changed_acls_and_tenants_reach_both_principals(world: World) -> None:
    logins = [(await apply_before_keys(world))["username"], (await annotate_and_reconcile(world))["username"]]
    await apply_user(world, acls=[*ACLS, {"resource": "Topic", "name": "taxes", "operations": ["Read"]}])
    assert [list_acl_names(world, login) for login in logins] == [{"bills", "bill", "taxes"}] * 2
    annotate_user(world, "paused", "true")
    put_external_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await reconcile_user(world)
    assert [list_acl_names(world, login) for login in logins] == [{"bills", "bill"}] * 2


async def test_a_namespace_that_is_no_longer_allowed_loses_both_and_gets_the_present_one_back(world: World) -> None:
    await apply_before_keys(world)
    second = await annotate_and_reconcile(world)
    put_external_cluster(world, allowedNamespaces=[])
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    assert list_known_names(world) == set()
    put_external_cluster(world)
    assert await reconcile_user(world) == second
    assert (list_known_names(world), has_all_access(world, second)) == ({second["username"]}, True)


async def test_a_read_only_cluster_is_not_written_to(world: World) -> None:
    first = await apply_before_keys(world)
    put_external_cluster(world, {"readOnly": True})
    assert await reconcile_user(world) == first
    annotate_user(world, "revoke")
    assert "would revoke all principals" in (await world.try_reconcile(USER_KEY)).message
    assert (list_known_names(world), has_all_access(world, first)) == ({"billing"}, True)


async def test_principals_of_a_previous_holder_are_a_conflict(world: World) -> None:
    put_external_cluster(world)
    await (await world.admin()).upsert_scram("billing~0123abcd", "theirs", SCRAM)
    put_user(world, **SPEC)
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.CONFLICT


async def test_somebody_elses_user_that_is_named_like_a_principal_is_never_touched(world: World) -> None:
    await apply_before_keys(world, keys={"maxOverlap": "1d"})
    name = "billing~20260302"
    set_password(world, name, "theirs")
    world.kafka.store_acl(AclBinding("Topic", "salaries", "Literal", f"User:{name}", "*", "Read", "Allow"))
    await annotate_and_reconcile(world)
    assert f"passwords or ACLs for {name} that Sluice didn't create" in world.message(USER_KEY)
    await reconcile_user(world, days=2)
    await annotate_and_reconcile(world, "revoke")
    world.merge(SECRET_KEY, {"data": encode_secret_data({"username": name, "password": "mine"})})
    assert (await reconcile_user(world))["username"] != name
    world.delete(USER_KEY)
    await reconcile_user(world)
    assert (list_known_names(world), list_acl_names(world, name), world.kafka.accepts(name, "theirs")) == (
        {name},
        {"salaries"},
        True,
    )


async def test_a_user_that_has_lost_its_status_still_revokes_its_previous_principal(world: World) -> None:
    put_external_cluster(world)
    first, second = await apply_user(world, **SPEC), await annotate_and_reconcile(world)
    world.store({**world.get(USER_KEY), "status": {}})
    assert await reconcile_user(world) == second
    assert [one["name"] for one in list_previous_logins(world)] == [first["username"]]
    third = await annotate_and_reconcile(world, "revoke")
    assert list_known_names(world) == {third["username"]} - {second["username"]}


async def test_an_imported_principal_stays_valid_when_its_user_gets_a_password(world: World) -> None:
    put_external_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await apply_user(world, "External", **SPEC)
    secret = await apply_user(world, **SPEC)
    assert has_all_access(world, secret)
    assert ([one["name"] for one in list_previous_logins(world)], list_acl_names(world, "billing")) == (
        ["billing"],
        {"bills", "bill"},
    )
    put_user(world, "External", **SPEC)
    assert isinstance(await world.try_reconcile(USER_KEY), UserError), "the new principal would be left unmanaged"


async def test_a_restored_secret_does_not_bring_a_revoked_principal_back(world: World) -> None:
    await apply_before_keys(world)
    backup = back_up_secret(world)
    await annotate_and_reconcile(world, "revoke")
    world.kubernetes.put(backup)
    await reconcile_user(world)
    assert "billing" not in list_known_names(world)


async def test_a_revoked_connection_gains_nothing_from_rules_for_everybody(world: World) -> None:
    world.kafka.store_acl(AclBinding("Topic", "*", "Literal", "User:*", "*", "Read", "Allow"))
    await apply_before_keys(world)
    await apply_user(
        world, acls=[{"resource": "Topic", "name": "salaries", "operations": ["Read"], "permission": "Deny"}]
    )
    await annotate_and_reconcile(world, "revoke")
    await reconcile_user(world)
    assert (list_acl_names(world, "billing"), list_previous_logins(world)) == ({"salaries"}, [])


async def test_removing_keys_leaves_clients_as_they_are(world: World) -> None:
    first, second = await apply_before_keys(world), await annotate_and_reconcile(world)
    put_external_cluster(world, keys=None)
    assert await reconcile_user(world) == second
    assert has_all_access(world, first)
