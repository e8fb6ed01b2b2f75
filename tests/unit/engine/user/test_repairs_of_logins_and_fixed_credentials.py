"""Whatever somebody changes in Kafka is undone, but only for a User that hasn't changed in the meantime."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.user.login_names import login_acl, revocation_acl
from tests.unit.engine.user.edits import OTHER_MECHANISM, edit_unseen, note_reads, read_access
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    SPEC,
    USER_KEY,
    annotate_and_reconcile,
    apply_user,
    find_mechanisms,
    list_valid_logins,
    put_external_cluster,
    put_own_cluster,
    reconcile_user,
    set_password,
)

DRIFTS = {
    "password deleted": lambda world, login, _: world.kafka.set_password(login, None),
    "password changed": lambda world, login, _: set_password(world, login, "theirs", 4096),
    "another mechanism": lambda world, login, _: world.kafka.set_password(login, "theirs", OTHER_MECHANISM),
    "ACL added": lambda world, _, name: world.kafka.add_acl(name, "Read", "Topic", "salaries"),
    "ACL deleted": lambda world, *_: world.remove_acls({acl for acl in world.acls if acl.name == "bills"}),
    "quota changed": lambda world, _, name: world.kafka.set_quotas(name, {"producer_byte_rate": 1}),
}


async def check_repair(world: World, secret: dict[str, str], drift) -> None:
    """The drift stays while the operator hasn't seen the User's latest spec, and is undone afterwards."""
    spec, (acls, passwords, quotas) = world.get(USER_KEY)["spec"], read_access(world)
    drift()
    drifted = read_access(world)
    edit_unseen(world)
    assert isinstance(await world.try_reconcile(USER_KEY), ChangedError)
    assert read_access(world) == drifted
    world.put("User", USER_KEY.name, spec, annotations=world.billing.annotations)
    assert await reconcile_user(world) == secret
    assert (world.acls, world.kafka.quotas) == (acls, quotas)
    assert {name: find_mechanisms(world, name) for name in world.kafka.credentials} == {
        name: {SCRAM} for name in passwords
    }
    assert "password" not in secret or world.kafka.accepts(secret["username"], secret["password"])


@pytest.mark.parametrize("where", ["own without keys", "own", "external"])
@pytest.mark.parametrize("drift", DRIFTS)
async def test_a_change_in_kafka_is_undone_after_the_user_has_been_read_again(where, drift):
    world = set_up(where)
    secret = await apply_user(world, **SPEC)
    if (where, drift) == ("external", "password deleted"):
        await annotate_and_reconcile(world, "revoke")
        world.kafka.credentials.clear()
        secret = await reconcile_user(world)
    login = secret["username"]
    await check_repair(world, secret, lambda: DRIFTS[drift](world, login, login if where == "external" else "billing"))


async def test_the_acls_of_a_previous_principal_are_repaired_too():
    world = set_up("external")
    previous = (await apply_user(world, **SPEC))["username"]
    secret = await annotate_and_reconcile(world)
    await check_repair(world, secret, lambda: world.kafka.add_acl(previous, "Read", "Topic", "salaries"))


async def test_a_password_for_the_plain_name_is_removed_once_that_is_no_login():
    world = set_up("own")
    secret = await apply_user(world, **SPEC)
    await check_repair(world, secret, lambda: set_password(world, "billing", "theirs"))


async def test_the_deleted_acl_of_the_only_login_is_written_again():
    world = set_up("own")
    secret = await apply_user(world, **SPEC)
    await check_repair(world, secret, lambda: world.remove_acls([login_acl("billing", secret["username"])]))


@pytest.mark.parametrize("where", ["own without keys", "own"])
async def test_a_user_with_a_certificate_keeps_no_password(where):
    world = set_up(where)
    secret = await apply_user(world, "TLS", **SPEC)
    await check_repair(world, secret, lambda: set_password(world, secret["username"], "theirs"))


@pytest.mark.parametrize(
    ("where", "way"),
    [("own without keys", SCRAM), ("own without keys", "TLS"), ("own", SCRAM), ("own", "TLS"), ("external", SCRAM)],
)
async def test_a_user_without_changes_is_neither_read_again_nor_written(where, way):
    world = set_up(where)
    await apply_user(world, way, **SPEC)
    changes, reads = len(world.kafka.journal), note_reads(world)
    world.kubernetes.journal.clear()
    await reconcile_user(world)
    assert ("User" in reads, world.writes, len(world.kafka.journal)) == (False, [], changes)


async def test_a_plain_name_from_before_the_keys_keeps_its_password_as_the_current_and_as_a_previous_login():
    world = set_up("own without keys")
    first = await apply_user(world)
    password = world.kafka.credentials["billing"]
    put_own_cluster(world, keys={})
    assert await reconcile_user(world) == first
    second = await annotate_and_reconcile(world)
    await reconcile_user(world)
    assert (world.kafka.credentials["billing"], list_valid_logins(world, "billing")) == (
        password,
        {"billing", second["username"]},
    )
    await reconcile_user(world, days=2)
    assert (list(world.kafka.credentials), world.status(USER_KEY).get("formerLogins")) == ([second["username"]], [])


@pytest.mark.parametrize(
    ("where", "witness"),
    [("own", "Kafka"), ("own", "Secret"), ("own", "status"), ("external", "Secret"), ("external", "status")],
)
async def test_any_record_of_a_revocation_keeps_a_foreign_password_out(where, witness):
    world = set_up(where)
    secret = await apply_user(world, **SPEC)
    if witness == "Secret":
        secret = await annotate_and_reconcile(world, "revoke")
        world.merge(USER_KEY, {"metadata": {"annotations": None}, "status": {"revoke": None}})
        world.remove_acls(world.acls & {revocation_acl("billing")})
    elif witness == "status":
        world.merge(USER_KEY, {"status": {"revoke": "1"}})
    else:
        world.add_acls([revocation_acl("billing")])
    world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "leaked"})})
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.CONFLICT
    assert world.kafka.accepts(secret["username"], secret["password"])


@pytest.mark.parametrize("change", ["password deleted", "another mechanism", "ACL added", "quota changed", None])
async def test_a_read_only_cluster_reports_each_pending_repair(change):
    world = set_up("external without keys")
    await apply_user(world, **SPEC)
    if change:
        DRIFTS[change](world, "billing", "billing")
    put_external_cluster(world, {"readOnly": True}, keys=None)
    result = await world.try_reconcile(USER_KEY)
    assert (
        (result.reason, result.retry_after) == (Reason.READ_ONLY, 60) if change else not isinstance(result, Exception)
    )


async def test_a_password_that_kafka_has_refused_is_set_at_the_next_attempt():
    world = set_up("own without keys")
    await apply_user(world)
    world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "chosen"})})
    world.kafka.refuses["AlterUserScramCredentials"] = "CLUSTER_AUTHORIZATION_FAILED"
    await world.reconcile(USER_KEY)
    world.kafka.refuses.clear()
    await reconcile_user(world)
    assert world.kafka.accepts("billing", "chosen")


async def test_a_rotated_login_is_not_replaced_while_the_clusters_status_shows_no_logins():
    world = set_up("own")
    await apply_user(world)
    before = read_access(world)
    world.merge(CLUSTER, {"status": {"logins": None}})
    assert (await world.try_reconcile(USER_KEY)).reason is Reason.CLUSTER_NOT_READY
    assert read_access(world) == before


async def test_a_user_with_external_credentials_keeps_its_passwords_and_gets_no_secret():
    world = set_up("external without keys")
    await world.settle(key := world.put("User", "app", {"authentication": "External", **SPEC}, namespace="kafka"))
    set_password(world, "app", "theirs")
    before = read_access(world)
    await world.settle(key)
    assert (read_access(world), world.get(key)["metadata"]["finalizers"]) == (before, ["sluice.dev/user"])
    assert "app-kafka" not in {secret.name for secret in world.find_keys("Secret")}
