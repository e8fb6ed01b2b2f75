"""The first half of a revocation, which a paused User gets too: old credentials end, and the next login is named."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.user import broker_propagation_check
from sluice.plan.user.login_names import login_acl
from tests.unit.engine.user.edits import answer_from_the_past, edit_unseen, pause_user, read_access
from tests.unit.engine.user.own_passwords import SOURCE, set_up, with_keys, write
from tests.unit.engine.user.users import (
    ACLS,
    SPEC,
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_before_keys,
    apply_user,
    lets_in,
    list_acl_names,
    list_known_names,
    list_valid_logins,
    make_login_world,
    put_own_cluster,
    reconcile_user,
    set_password,
)

DENIAL = {"resource": "Topic", "name": "salaries", "operations": ["Read"], "permission": "Deny"}


def request_revocation(world: World, value: str = "1") -> None:
    pause_user(world)
    annotate_user(world, "revoke", value)


def name_successor(world: World) -> str:
    return world.status(USER_KEY)["nextLogin"]["name"]


@with_keys
async def test_nothing_is_revoked_for_a_user_that_has_changed(where):
    world = set_up(where)
    await apply_user(world, **SPEC)
    before = read_access(world)
    request_revocation(world)
    edit_unseen(world)
    await world.reconcile(USER_KEY)
    assert read_access(world) == before


@with_keys
async def test_a_revocation_that_has_ended_the_credentials_changes_nothing_more(where):
    world = set_up(where)
    await apply_user(world, **SPEC)
    request_revocation(world)
    await reconcile_user(world)
    status = world.status(USER_KEY)
    world.asked.clear()
    await reconcile_user(world, minutes=1)
    assert world.status(USER_KEY) == status
    assert not [api for api in world.asked if api.startswith(("Create", "Delete", "Alter"))]
    assert "tokensRevoke" not in status
    assert any(acl.principal == "LastRevocation:billing" for acl in world.acls)


async def test_the_password_of_a_plain_name_from_before_the_keys_ends():
    world = set_up("own without keys")
    await apply_user(world)
    put_own_cluster(world, keys={})
    request_revocation(world)
    await reconcile_user(world)
    assert world.kafka.credentials == {}


async def test_a_repeated_revocation_spares_the_successor():
    world = set_up("own")
    await apply_user(world)
    request_revocation(world)
    await reconcile_user(world)
    successor = name_successor(world)
    world.add_acls([login_acl("billing", successor), login_acl("billing", "billing~00000001")])
    await reconcile_user(world)
    assert list_valid_logins(world, "billing") == {successor}


@pytest.mark.parametrize("sign", ["still lists the login", "has no record", "has an older record"])
async def test_a_revocation_is_not_confirmed_by_a_broker_that_is_behind(monkeypatch, sign):
    monkeypatch.setattr(broker_propagation_check, "ANSWER_SECONDS", 0.2)
    world = set_up("own")
    await apply_user(world)
    await annotate_and_reconcile(world, "revoke", "0")
    about = "Login:" if sign == "still lists the login" else "LastRevocation:"
    answer_from_the_past(world, about, acls=[] if sign == "has no record" else list(world.kafka.acls))
    request_revocation(world)
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    assert "othersEnded" not in world.status(USER_KEY)["nextLogin"]


# External clusters


async def test_a_revocation_is_not_confirmed_by_a_broker_that_still_has_the_password(monkeypatch):
    monkeypatch.setattr(broker_propagation_check, "ANSWER_SECONDS", 0.2)
    world = set_up("external without keys")
    await apply_before_keys(world)
    answer_from_the_past(world, "DescribeUserScram", credentials=dict(world.kafka.credentials))
    request_revocation(world)
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    assert "othersEnded" not in world.status(USER_KEY)["nextLogin"]


@pytest.mark.parametrize("is_rotated", [False, True])
async def test_the_successor_gets_the_acls_and_quotas_of_the_current_principal(is_rotated):
    world = set_up("external without keys")
    current = (await apply_before_keys(world))["username"]
    if is_rotated:
        current = (await annotate_and_reconcile(world))["username"]
    else:
        world.merge(USER_KEY, {"status": {"login": None}})
    world.kafka.add_acl(current, "Read", "Topic", "added")
    request_revocation(world)
    await reconcile_user(world)
    successor = name_successor(world)
    assert (list_known_names(world), world.kafka.quotas) == ({successor}, {successor: {"producer_byte_rate": 1000}})
    assert list_acl_names(world, successor) == {"bills", "bill", "added"}


async def test_a_previous_principal_ends_even_if_the_current_one_is_gone():
    world = set_up("external without keys")
    await apply_before_keys(world)
    current = (await annotate_and_reconcile(world))["username"]
    world.remove_acls({acl for acl in world.acls if acl.principal == f"User:{current}"})
    del world.kafka.credentials[current], world.kafka.quotas[current]
    request_revocation(world)
    await reconcile_user(world)
    assert list_known_names(world) == {name_successor(world)}


async def test_a_successor_that_has_its_password_gets_nothing_from_a_principal_that_comes_back():
    world = set_up("external")
    current = (await apply_user(world, **SPEC))["username"]
    request_revocation(world)
    await reconcile_user(world)
    set_password(world, name_successor(world), "new")
    world.kafka.add_acl(current, "Read", "Topic", "added")
    await reconcile_user(world)
    assert (list_acl_names(world, name_successor(world)), list_acl_names(world, current)) == ({"bills", "bill"}, set())


@pytest.mark.parametrize("allows_everybody", [False, True])
@pytest.mark.parametrize("is_copy_refused", [False, True])
async def test_old_principals_end_even_if_the_copy_fails_and_keep_their_denials_only_beside_rules_for_everybody(
    allows_everybody, is_copy_refused
):
    world = set_up("external")
    old = (await apply_user(world, acls=[*ACLS, DENIAL]))["username"]
    if allows_everybody:
        world.kafka.add_acl("User:*", "Read", "Topic", "*")
    if is_copy_refused:
        world.kafka.refuses["CreateAcls"] = "CLUSTER_AUTHORIZATION_FAILED"
    request_revocation(world)
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError) == is_copy_refused
    assert (list_acl_names(world, old), old in world.kafka.credentials) == (
        {"salaries"} if allows_everybody else set(),
        False,
    )


async def test_a_second_request_before_the_next_login_also_revokes_the_password_that_was_brought_since():
    world = set_up("external")
    write(world, "first password")
    await apply_user(world, **SPEC, **SOURCE)
    request_revocation(world)
    await reconcile_user(world)
    successor, revoked = name_successor(world), world.status(USER_KEY)["revokedPasswords"]
    write(world, "second password")
    await reconcile_user(world)
    assert world.status(USER_KEY)["revokedPasswords"] == revoked
    request_revocation(world, "2")
    await reconcile_user(world)
    assert name_successor(world) == successor
    assert set(world.status(USER_KEY)["revokedPasswords"]) > set(revoked)


async def test_a_revocation_in_a_restored_manifest_waits_for_the_first_start_of_its_cluster():
    world = set_up("own")
    leaked = await apply_user(world, "TLS")
    put_own_cluster(world, logins=False)
    world.store({**world.get(USER_KEY), "status": {}})
    annotate_user(world, "revoke")
    await world.try_reconcile(USER_KEY)

    put_own_cluster(world)
    await reconcile_user(world)

    assert not lets_in(world, leaked)


async def test_a_revocation_does_not_wait_for_an_image_with_the_login_classes():
    world = make_login_world()
    first = await apply_user(world, "TLS")
    put_own_cluster(world, logins=False, keys={}, image="plain")
    world.merge(CLUSTER, {"status": {"checkedImage": {"name": "plain", "hasLoginClasses": False}}})
    await annotate_and_reconcile(world, "revoke")

    put_own_cluster(world, keys={})
    await reconcile_user(world, days=90)

    assert lets_in(world, first)
