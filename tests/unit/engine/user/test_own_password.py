"""A User that brings its password: on a cluster of Sluice's and on an external one, with and without ``spec.keys``."""

import hashlib
import itertools
import json

import pytest

from harness.simulated_engine.world import KilledError, World
from harness.simulation.kubernetes.values import omit
from sluice.api.objects import Key
from sluice.manifests.client_config import ClientAccess, java_properties
from sluice.plan.user.user_provided_password import find_password_flaw
from tests.unit.engine.user.own_passwords import (
    SOURCE,
    WITH_KEYS,
    everywhere,
    list_logins,
    set_up,
    with_keys,
    works,
    write,
)
from tests.unit.engine.user.users import (
    SECRET_KEY,
    USER_KEY,
    annotate_user,
    apply_user,
    back_up_secret,
    list_previous_logins,
    make_external_world,
    put_external_cluster,
    put_own_cluster,
    put_user,
    read_secret,
    reconcile_user,
    set_password,
)


async def bring(where: str) -> World:
    world = set_up(where)
    write(world, "first")
    await apply_user(world, **SOURCE)
    return world


async def read_refusal(world: World) -> str:
    error = await world.try_reconcile(USER_KEY)
    assert error.retry_after <= 30
    return f"{error.reason}: {error.message}"


@everywhere
async def test_the_password_works_under_the_plain_name_and_its_changes_are_followed(where: str) -> None:
    world = await bring(where)
    assert list_logins(world, "first") == ["billing"]
    assert (await world.try_reconcile(USER_KEY)).requeue_after == 30
    write(world, "second")
    vault = world.get(Key("Secret", "ns", "vault"))
    assert works(world, await reconcile_user(world))
    assert (list_logins(world, "first"), list_logins(world, "second")) == ([], ["billing"])
    assert world.facts == (["PasswordChanged"] if where in WITH_KEYS else [])
    before = world.writes
    await reconcile_user(world)
    assert world.writes == before
    world.delete(USER_KEY)
    await reconcile_user(world)
    assert world.get(Key("Secret", "ns", "vault")) == vault


@everywhere
async def test_a_deleted_secret_and_a_lifetime_leave_name_and_password_alone(where: str) -> None:
    world = await bring(where)
    world.delete(SECRET_KEY)
    if where == "own":
        put_own_cluster(world, keys={"users": {"passwordLifetime": "1d"}})
    assert works(world, await reconcile_user(world, days=3))
    assert list_logins(world, "first") == ["billing"]
    assert ("the cluster's keys.users.passwordLifetime has no effect" in world.message(USER_KEY)) == (where == "own")


@with_keys
async def test_a_request_to_rotate_is_answered_with_the_way_to_do_it(where: str) -> None:
    world = await bring(where)
    annotate_user(world, "rotate")
    assert (await reconcile_user(world))["username"] == "billing"
    assert "Write a new password into key password of Secret vault" in world.message(USER_KEY)


@with_keys
async def test_clients_of_an_adopted_principal_keep_name_and_password(where: str) -> None:
    world = set_up(where)
    set_password(world, "billing", "first", 4096)
    write(world, "first")
    key = Key("User", "kafka", "billing")
    spec = {"authentication": "SCRAM-SHA-512", "adoptExisting": True, **SOURCE}
    world.put_secret("kafka", "vault", {"password": "first"})
    world.put("User", "billing", spec, namespace="kafka")
    await world.settle(key)
    await world.settle(key)
    assert list_logins(world, "first") == ["billing"]
    assert world.status(key)["login"]["name"] == "billing"


@everywhere
async def test_a_principal_is_not_adopted_while_its_clients_may_use_another_mechanism(where: str) -> None:
    world, key = set_up(where), Key("User", "kafka", "billing")
    for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
        world.kafka.set_password("billing", "first", mechanism)
    before = dict(world.kafka.credentials["billing"])
    world.put_secret("kafka", "vault", {"password": "first"})
    world.put(
        "User", "billing", {"authentication": "SCRAM-SHA-512", "adoptExisting": True, **SOURCE}, namespace="kafka"
    )
    error = await world.try_reconcile(key)
    assert (error.reason, "has a password for SCRAM-SHA-256" in error.message) == ("Conflict", True)
    assert world.kafka.credentials["billing"] == before
    world.kafka.set_password("billing", None, "SCRAM-SHA-256")
    await world.settle(key)
    assert (world.condition(key), list_logins(world, "first")) == (("True", "Ready"), ["billing"])


async def test_a_certificate_does_not_share_its_login_with_the_password_that_follows() -> None:
    world = set_up("own")
    certified = await apply_user(world, "TLS")
    write(world, "first")
    login = (await apply_user(world, **SOURCE))["username"]
    assert [one["name"] for one in list_previous_logins(world)] == [certified["username"]]
    assert f"log in with the user name {login}" in world.message(USER_KEY)


@with_keys
@pytest.mark.parametrize("then", ["restart", "deletion", "restore"])
async def test_revoked_passwords_are_refused_until_there_is_a_new_one(where: str, then: str) -> None:
    world = await bring(where)
    saved, status = back_up_secret(world), world.status(USER_KEY)
    write(world, "second")
    await reconcile_user(world)
    annotate_user(world, "revoke")
    assert "PasswordRevoked: this User's previous credentials have been revoked" in await read_refusal(world)
    if then != "restart":
        world.delete(USER_KEY, force=then == "restore")
        await reconcile_user(world)
        world.billing.annotations = {}
        put_user(world, **SOURCE)
    if then == "restore":
        world.kubernetes.put(saved)
        world.merge(USER_KEY, {"status": status})
    world.restart()
    for password in ("second", "first"):
        write(world, password)
        assert "key password of Secret vault contains a password that was revoked" in await read_refusal(world)
        assert not list_logins(world, password)
    write(world, "third")
    secret = await reconcile_user(world)
    assert works(world, secret)
    assert list_logins(world, "third") == [secret["username"]] != ["billing"]
    assert f"log in with the user name {secret['username']}" in world.message(USER_KEY)
    write(world, "second")
    assert "PasswordRevoked" in await read_refusal(world)
    assert works(world, secret)


@with_keys
async def test_a_second_revocation_ends_a_password_that_sluice_has_not_read_yet(where: str) -> None:
    for lives in itertools.count():
        world = await bring(where)
        annotate_user(world, "revoke")
        assert "PasswordRevoked" in await read_refusal(world)
        write(world, "second")
        annotate_user(world, "revoke", "2")
        world.lives = lives
        is_done = True
        try:
            await world.reconcile(USER_KEY)
        except KilledError:
            world.restart()
            is_done = False
        world.lives = None
        assert "PasswordRevoked" in await read_refusal(world)
        assert not list_logins(world, "second")
        write(world, "third")
        assert works(world, await reconcile_user(world))
        if is_done:
            break


@with_keys
async def test_a_revocation_that_is_killed_anywhere_refuses_the_password_and_takes_the_next(where: str) -> None:
    for lives in itertools.count():
        world = await bring(where)
        annotate_user(world, "revoke")
        world.lives = lives
        try:
            await world.reconcile(USER_KEY)
            break
        except KilledError:
            world.lives = None
            world.restart()
        assert "PasswordRevoked" in await read_refusal(world)
        assert not list_logins(world, "first")
        write(world, "second")
        assert works(world, await reconcile_user(world))
    assert lives > 4


@everywhere
async def test_kafka_has_the_password_again_if_a_change_was_interrupted_and_taken_back(where: str) -> None:
    for lives in itertools.count():
        world = await bring(where)
        write(world, "second")
        world.lives = lives
        try:
            await world.reconcile(USER_KEY)
            break
        except KilledError:
            world.lives = None
            world.restart()
        write(world, "first")
        await reconcile_user(world)
        assert list_logins(world, "first") == ["billing"]
    assert lives > 2


@with_keys
async def test_a_revoked_password_of_sluice_cannot_be_brought_back(where: str) -> None:
    world = set_up(where)
    write(world, (await apply_user(world))["password"])
    annotate_user(world, "revoke")
    await reconcile_user(world)
    put_user(world, **SOURCE)
    assert "PasswordRevoked" in await read_refusal(world)


def fail_records(world: World, code: str) -> None:
    def fail(call) -> None:
        is_record = call.api == "CreateAcls" and call.request.creations[0].principal == "RevokedPassword:billing"
        world.kafka.refuses = {"CreateAcls": code} if is_record else {}

    world.kafka.before_request = fail


@with_keys
async def test_a_record_that_timed_out_is_written_before_the_new_password_is_taken(where: str) -> None:
    world = await bring(where)
    usual = world.kafka.before_request
    fail_records(world, "REQUEST_TIMED_OUT")
    annotate_user(world, "revoke")
    await world.reconcile(USER_KEY)
    write(world, "second")
    await world.reconcile(USER_KEY)
    world.kafka.before_request, world.kafka.refuses = usual, {}
    assert works(world, await reconcile_user(world))
    assert [acl for acl in world.acls if acl.principal == "RevokedPassword:billing"]


@with_keys
async def test_a_record_that_kafka_cannot_store_is_named_and_keeps_no_revocation_from_its_end(where: str) -> None:
    world = await bring(where)
    fail_records(world, "UNKNOWN_SERVER_ERROR")
    annotate_user(world, "revoke")
    assert "this User's previous credentials have been revoked" in await read_refusal(world)
    assert any("recorded only in this User's status" in message for *_, message in world.events)
    write(world, "second")
    assert works(world, await reconcile_user(world))


async def test_without_records_in_kafka_the_ended_principal_tells_of_a_revocation_after_a_restore() -> None:
    world = await bring("external")
    saved = world.get(USER_KEY)
    annotate_user(world, "revoke")
    await read_refusal(world)
    world.remove_acls([acl for acl in world.acls if acl.principal == "RevokedPassword:billing"])
    world.delete(USER_KEY, force=True)
    world.billing.annotations = {}
    put_user(world, **SOURCE)
    world.merge(USER_KEY, {"status": saved["status"]})
    assert "PasswordRevoked" in await read_refusal(world)


async def test_nothing_outside_of_the_secrets_data_is_a_plain_digest_of_the_password() -> None:
    world, other = await bring("own"), await bring("own")
    seen = json.dumps([omit(world.get(SECRET_KEY), "data"), world.get(USER_KEY)])
    applied = [one.get(SECRET_KEY)["metadata"]["annotations"]["sluice.dev/scram-applied"] for one in (world, other)]
    assert applied[0] != applied[1]
    assert hashlib.sha256(b"billing:firstcluster").hexdigest()[:16] not in seen


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (None, "Secret vault doesn't exist in this namespace"),
        ({"secret": "x"}, "Secret vault has no key password"),
        ({"password": ""}, "Key password of Secret vault is empty"),
        ({"password": "second\n"}, "ends with a line break"),
    ],
)
async def test_a_missing_password_is_named_and_the_last_one_stays(data: dict[str, str] | None, said: str) -> None:
    world = await bring("own")
    world.delete(Key("Secret", "ns", "vault"))
    if data is not None:
        world.put_secret("ns", "vault", data)
    refusal = await read_refusal(world)
    assert refusal.startswith("PasswordMissing")
    assert said in refusal
    assert list_logins(world, "first") == ["billing"]


def allow(name: str, *operations: str, **more: str) -> dict[str, object]:
    return {"resource": "Topic", "name": name, "operations": list(operations), **more}


def list_permissions(world: World) -> set[str]:
    return {f"{acl.permission} {acl.operation} {acl.name}" for acl in world.acls if acl.principal.startswith("User:")}


@everywhere
async def test_without_the_password_acls_are_taken_away_and_new_ones_wait(where: str) -> None:
    world = await bring(where)
    before = [allow("bills", "Read", "Write"), allow("shop-", "Read", pattern="Prefixed")]
    await apply_user(world, acls=[*before, allow("shop-pay", "Read", permission="Deny")], **SOURCE)
    write(world, "")
    after = [allow("bills", "Read"), allow("shop-cart", "Read", "Write"), allow("bills", "Alter", permission="Deny")]
    put_user(world, acls=after, **SOURCE)
    assert "PasswordMissing" in await read_refusal(world)
    assert list_permissions(world) == {
        "Allow Read bills",
        "Allow Read shop-cart",
        "Deny Alter bills",
        "Deny Read shop-pay",
    }
    writes = world.writes
    await read_refusal(world)
    assert world.writes == writes
    write(world, "first")
    await reconcile_user(world)
    assert list_permissions(world) == {
        "Allow Read bills",
        "Allow Read shop-cart",
        "Allow Write shop-cart",
        "Deny Alter bills",
    }


async def test_without_the_password_a_principal_from_a_rotation_loses_its_acls_too() -> None:
    world = set_up("external")
    await apply_user(world, acls=[allow("bills", "Read", "Write")])
    annotate_user(world, "rotate")
    await reconcile_user(world)
    put_user(world, acls=[allow("bills", "Read")], **SOURCE)
    assert "PasswordMissing" in await read_refusal(world)
    assert [acl.operation for acl in world.acls if acl.name == "bills"] == ["Read", "Read"]


@pytest.mark.parametrize("why", ["read-only", "not adopted yet"])
async def test_without_the_password_acls_stay_that_are_not_sluices_to_take(why: str) -> None:
    world = make_external_world()
    world.kafka.add_acl("User:billing", "Write", "Topic", "bills")
    world.put_secret("kafka", "vault", {"password": "first"})
    spec = {"authentication": "SCRAM-SHA-512", "adoptExisting": True, "acls": [allow("bills", "Write")], **SOURCE}
    if why == "read-only":
        await world.settle(world.put("User", "billing", spec, namespace="kafka"))
        put_external_cluster(world, {"readOnly": True}, keys=None)
    world.put_secret("kafka", "vault", {"password": ""})
    key = world.put("User", "billing", spec | {"acls": [allow("bills", "Read")]}, namespace="kafka")
    assert "PasswordMissing" in (await world.try_reconcile(key)).reason
    assert list_permissions(world) == {"Allow Write bills"}


@pytest.mark.parametrize("name", ["billing-kafka", "shop-kafka"])
async def test_a_secret_that_sluice_writes_is_no_source(name: str) -> None:
    world = set_up("own")
    world.put("User", "shop", {"authentication": "SCRAM-SHA-512"})
    await world.settle(Key("User", "ns", "shop"))
    put_user(world, passwordSecretRef={"name": name, "key": "password"})
    assert "which Sluice writes" in (await world.try_reconcile(USER_KEY)).message
    assert not read_secret(world)


@pytest.mark.parametrize("value", [b"\xff", b" ", b"a\tb", "\ufeffa".encode(), b"a" * 1025])
def test_what_no_client_would_be_configured_with_is_no_password(value: bytes) -> None:
    assert find_password_flaw(value)


def test_java_reads_any_password_from_its_properties() -> None:
    assert find_password_flaw('ä "😀\\'.encode()) is None
    text = java_properties(ClientAccess(user_name="billing", bootstrap_servers="kafka:1", password='ä "😀\\'))
    assert r'password="\u00e4 \\"\ud83d\ude00\\\\";' in text
