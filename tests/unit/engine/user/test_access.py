"""Access is taken away whatever is wrong with a User, and nothing brings it back."""

import itertools
from collections.abc import Callable
from contextlib import suppress
from datetime import timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World, delay_acls
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.user import broker_propagation_check
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.kafka_types import AclBinding
from tests.unit.engine.user.users import (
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
    find_mechanisms,
    has_all_access,
    lets_in,
    list_acl_names,
    list_known_names,
    list_previous_logins,
    make_external_world,
    make_login_world,
    put_external_cluster,
    put_own_cluster,
    put_user,
    put_user_spec,
    reconcile_user,
    set_password,
)

EVERYTHING = {"acls": [{"resource": "Topic", "name": "*", "operations": ["All"]}]}


def put_cluster(world: World, where: str, keys: Any = True, **spec: Any) -> None:
    if where == "own":
        put_own_cluster(world, logins=bool(keys), **({"keys": {}} if keys else {}), **spec)
    else:
        put_external_cluster(world, keys={} if keys else None, **spec)


def works(world: World, secret: Secret) -> bool:
    return has_all_access(world, secret) if "external" in world.get(CLUSTER)["spec"] else lets_in(world, secret)


def with_keys(where: str) -> World:
    world = make_login_world() if where == "own" else make_external_world()
    put_cluster(world, where)
    return world


anywhere = pytest.mark.parametrize("where", ["own", "external"])


def edit(world: World, **spec: Any) -> None:
    put_user_spec(world, {**world.get(USER_KEY)["spec"], **spec})


async def result(world: World) -> Any:
    return await world.try_reconcile(USER_KEY)


TROUBLES: dict[str, Callable[[World], object]] = {
    "paused": lambda world: annotate_user(world, "paused", "true"),
    "unreadable": lambda world: edit(world, restartOnRotation=["CronJob of a later release"]),
    "without its listener": lambda world: edit(world, listener="renamed"),
    "with a stranger's Secret": lambda world: world.merge(SECRET_KEY, {"metadata": {"annotations": None}}),
}
in_any_trouble = pytest.mark.parametrize("trouble", TROUBLES)


@anywhere
@in_any_trouble
async def test_a_user_in_trouble_is_shut_out(where: str, trouble: str) -> None:
    world = with_keys(where)
    secret = await apply_user(world, **SPEC)
    TROUBLES[trouble](world)
    put_cluster(world, where, allowedNamespaces=[])
    assert (await result(world)).reason is Reason.CLUSTER_REFUSES_NAMESPACE
    assert (world.acls, find_mechanisms(world, secret["username"])) == (set(), set())


@anywhere
@in_any_trouble
async def test_a_user_in_trouble_is_kept_to_its_prefixes(where: str, trouble: str) -> None:
    world = with_keys(where)
    await apply_user(world, **EVERYTHING)
    TROUBLES[trouble](world)
    put_cluster(world, where, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await result(world)
    assert {acl.name for acl in world.acls if acl.resource == "Topic"} == {"bill"}


@anywhere
@in_any_trouble
async def test_a_user_in_trouble_is_revoked_and_gets_its_next_login_when_it_is_mended(where: str, trouble: str) -> None:
    for lives in itertools.count():
        world = with_keys(where)
        leaked, backup = await apply_user(world, **SPEC), back_up_secret(world)
        TROUBLES[trouble](world)
        annotate_user(world, "revoke", "1 in a build log")
        world.lives = lives
        with suppress(KilledError):
            assert not isinstance(await result(world), KilledError)
        survived, world.lives = world.lives, None
        answer = await result(world)
        assert not works(world, leaked)
        assert not find_mechanisms(world, leaked["username"])
        said = answer.message if isinstance(answer, Exception) else world.message(USER_KEY)
        assert said.startswith("this User's previous credentials have been revoked")
        assert world.status(USER_KEY)["nextLogin"]["othersEnded"]
        assert world.facts == ["LoginsRevoked"]
        writes = len(world.writes)
        await result(world)
        assert len(world.writes) == writes

        world.billing.annotations = {"sluice.dev/revoke": "1 in a build log"} if lives % 2 else {}
        world.kubernetes.put(backup)
        assert works(world, await apply_user(world, **SPEC))
        assert not works(world, leaked)
        assert world.facts == ["LoginsRevoked"]
        if survived:
            break


async def test_the_revocation_of_a_paused_user_is_not_reported_before_every_broker_has_it(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(broker_propagation_check, "ANSWER_SECONDS", 0.5)
    world = with_keys("own")
    await apply_user(world)
    annotate_user(world, "paused", "true")
    annotate_user(world, "revoke")
    delay_acls(world.kafka, {2: 1000})
    assert "broker 2 has not yet confirmed the revocation" in (await result(world)).message
    assert not world.status(USER_KEY)["nextLogin"].get("othersEnded")


async def test_a_revocation_on_an_external_cluster_keeps_quotas_that_no_spec_can_name() -> None:
    world = make_external_world()
    await apply_before_keys(world)
    world.kafka.quotas["billing"]["controller_mutation_rate"] = 5
    world.kafka.set_quotas({"user": "billing", "client-id": "batch"}, {"producer_byte_rate": 9})
    new = (await annotate_and_reconcile(world, "revoke"))["username"]
    assert world.kafka.quotas[new]["controller_mutation_rate"] == 5
    assert world.kafka.quotas[("client-id", "batch"), ("user", new)] == {"producer_byte_rate": 9}


@anywhere
async def test_a_user_that_can_not_be_applied_can_give_up_its_acls(where: str) -> None:
    world = with_keys(where)
    await apply_user(world, **SPEC)
    edit(world, listener="renamed", acls=[])
    assert isinstance(await result(world), Exception)
    assert not [acl for acl in world.acls if acl.principal.startswith("User:")]


@pytest.mark.parametrize("way", ["TLS", SCRAM])
@pytest.mark.parametrize("end", ["deleted", "shut out"])
@pytest.mark.parametrize("timed", [True, False], ids=["", "revoked by an earlier release"])
async def test_a_backup_with_statuses_does_not_bring_a_revoked_login_back(way: str, end: str, timed: bool) -> None:
    world = with_keys("own")
    leaked = await apply_user(world, way)
    secret, user = back_up_secret(world), world.get(USER_KEY)
    annotate_user(world, "revoke")
    await reconcile_user(world)
    if not timed:
        world.remove_acls({acl for acl in world.acls if acl.principal == "LastRevocation:billing"})
    if end == "deleted":
        world.delete(USER_KEY)
        user["metadata"]["uid"] = "restored"
    else:
        put_cluster(world, "own", allowedNamespaces=[])
    await result(world)
    put_cluster(world, "own")
    world.kubernetes.put(secret)
    world.store(user)
    assert works(world, await reconcile_user(world))
    assert not works(world, leaked)


@pytest.mark.parametrize("rotated", [True, False])
async def test_a_login_from_after_a_revocation_works_again_when_its_namespace_is_allowed_again(rotated: bool) -> None:
    world = with_keys("own")
    await apply_user(world)
    annotate_user(world, "revoke")
    await reconcile_user(world)
    if rotated:
        annotate_user(world, "rotate")
    present = await reconcile_user(world, days=1)
    put_cluster(world, "own", allowedNamespaces=[])
    await result(world)
    put_cluster(world, "own")
    assert await reconcile_user(world) == present
    assert works(world, present)


@pytest.mark.parametrize("restored", [True, False])
async def test_a_revoked_password_that_a_script_sets_again_gets_no_acls(restored: bool) -> None:
    world = make_external_world()
    leaked = await apply_before_keys(world)
    secret, user = back_up_secret(world), world.get(USER_KEY)
    await annotate_and_reconcile(world, "revoke")
    set_password(world, "billing", leaked["password"], 4096)
    if restored:
        world.kubernetes.put(secret)
        world.store(user)
        await result(world)
    await result(world)
    assert not list_acl_names(world, "billing")
    assert restored or "for billing that Sluice didn't create." in world.message(USER_KEY)


async def test_another_team_that_takes_the_plain_name_keeps_what_it_has() -> None:
    world = with_keys("external")
    await apply_user(world, **SPEC, keys={"maxOverlap": "1d"})
    set_password(world, "billing", "theirs")
    world.kafka.store_acl(AclBinding("Topic", "salaries", "Literal", "User:billing", "*", "Read", "Allow"))
    await reconcile_user(world)
    await reconcile_user(world, days=2)
    await annotate_and_reconcile(world, "revoke")
    world.delete(USER_KEY)
    await reconcile_user(world)
    assert (list_known_names(world), list_acl_names(world, "billing"), find_mechanisms(world, "billing")) == (
        {"billing"},
        {"salaries"},
        {SCRAM},
    )


@anywhere
@pytest.mark.parametrize("shut_out", [False, True])
async def test_a_leaked_password_that_comes_back_into_the_secret_is_refused(where: str, shut_out: bool) -> None:
    world = with_keys(where)
    leaked = await apply_user(world, **SPEC)
    annotate_user(world, "revoke")
    new = await reconcile_user(world)
    if shut_out:
        put_cluster(world, where, allowedNamespaces=[])
        await result(world)
        put_cluster(world, where)
    world.merge(SECRET_KEY, {"data": encode_secret_data({"password": leaked["password"]})})
    error = await result(world)
    assert (error.reason, "a password that Sluice didn't create" in error.message) == (Reason.CONFLICT, True)
    assert not world.kafka.accepts(new["username"], leaked["password"])
    assert world.kafka.accepts(new["username"], new["password"]) != shut_out, "one that was deleted stays deleted"
    annotate_user(world, "rotate")
    assert works(world, await reconcile_user(world))
    assert not works(world, new | {"password": leaked["password"]})


@anywhere
async def test_a_user_that_was_never_revoked_may_choose_its_password_and_that_is_audited(where: str) -> None:
    world = with_keys(where)
    first = await apply_user(world, **SPEC)
    world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "chosen"})})
    await reconcile_user(world)
    await reconcile_user(world)
    assert works(world, first | {"password": "chosen"})
    assert world.facts.count("PasswordChanged") == 1


@anywhere
async def test_a_tool_that_keeps_putting_an_older_secret_back_is_reported_after_three_rotations(where: str) -> None:
    world = with_keys(where)
    await apply_user(world, **SPEC)
    sealed = back_up_secret(world)
    annotate_user(world, "revoke")
    await reconcile_user(world)
    for _ in range(10):
        world.kubernetes.put(sealed)
        answer = await result(world)
    assert isinstance(answer, UserError)
    assert "something else keeps changing Secret billing-kafka" in answer.message
    assert world.facts.count("LoginRotated") == 3
    annotate_user(world, "rotate" if where == "own" else "revoke", "2")
    assert works(world, await reconcile_user(world))
    assert "secretRepairs" not in world.status(USER_KEY)


async def test_a_secret_may_be_deleted_now_and_then_for_ever() -> None:
    world = with_keys("own")
    await apply_user(world)
    for _ in range(6):
        world.delete(SECRET_KEY, force=True)
        assert works(world, await reconcile_user(world))
        await reconcile_user(world, days=2)
        await reconcile_user(world)


@anywhere
@pytest.mark.parametrize("paused", [False, True])
async def test_a_request_from_before_the_cluster_had_keys_is_never_carried_out(where: str, paused: bool) -> None:
    world = with_keys("own") if where == "own" else make_external_world()
    put_cluster(world, where, keys=None)
    first = await apply_user(world, **SPEC)
    annotate_user(world, "paused", str(paused).lower())
    if where == "own":  # on an external cluster, a revocation needs no keys
        annotate_user(world, "revoke")
    annotate_user(world, "rotate")
    await reconcile_user(world)
    put_cluster(world, where)
    await reconcile_user(world, days=200)
    annotate_user(world, "paused", "false")
    assert await reconcile_user(world) == first
    assert works(world, first)
    assert "made when Sluice couldn't carry it out" in world.message(USER_KEY)
    assert "revoke" not in world.status(USER_KEY)
    annotate_user(world, "revoke", "2")
    await reconcile_user(world)
    assert not works(world, first)


@pytest.mark.parametrize("paused", [False, True])
async def test_a_revocation_on_an_external_cluster_does_not_wait_for_keys(paused: bool) -> None:
    world = make_external_world()
    put_cluster(world, "external", keys=None)
    leaked = await apply_user(world, **SPEC)
    annotate_user(world, "paused", str(paused).lower())
    annotate_user(world, "revoke")

    await reconcile_user(world)

    assert not works(world, leaked)


async def test_a_request_waits_while_the_nodes_restart_for_keys() -> None:
    world = make_login_world()
    leaked = await apply_user(world)
    put_own_cluster(world, logins=False, keys={})
    annotate_user(world, "revoke")
    await reconcile_user(world)
    put_own_cluster(world, keys={})
    await reconcile_user(world)
    assert not lets_in(world, leaked)


def days_left(world: World, metric: str) -> int | None:
    labels = {"kind": "User", "namespace": "ns", "name": "billing", "secret": "billing-kafka"}
    value = world.read_metric(f"sluice_certificate_{metric}_timestamp_seconds", **labels)
    return None if value is None else round((value - world.now.timestamp()) / 86_400)


async def test_a_previous_certificate_in_use_is_named_with_its_expiry_and_counts_for_the_alert() -> None:
    world = with_keys("own")
    first = await apply_user(world, "TLS", keys={"maxOverlap": "180d"})
    expiry = world.status(USER_KEY)["certificateNotAfter"]
    assert (days_left(world, "not_after"), days_left(world, "renewal")) == (365, 243)
    world.billing.connected[first["username"], 0] = ["10.0.0.7"]
    await reconcile_user(world, days=244)
    await reconcile_user(world, days=120)
    assert list_previous_logins(world)[0]["endsAtLatest"] == expiry
    assert f"The login becomes invalid at {expiry}" in world.message(USER_KEY)
    assert (days_left(world, "not_after"), days_left(world, "renewal")) == (1, -120)
    await reconcile_user(world, days=1, minutes=1)
    assert world.events[-1][2].endswith("its certificate has expired, though 10.0.0.7 still used it")
    assert days_left(world, "not_after") == 244


@in_any_trouble
async def test_the_expiry_of_a_user_in_trouble_is_measured_after_a_restart(trouble: str) -> None:
    world = with_keys("own")
    await apply_user(world, "TLS")
    TROUBLES[trouble](world)
    world.context.metrics.forget(USER_KEY)
    world.now += timedelta(days=360)
    await result(world)
    assert days_left(world, "not_after") == 5


async def test_another_namespace_can_not_throttle_a_principal_of_which_kafka_has_no_trace() -> None:
    world = make_external_world()
    put_user(world, "External", userName="CN=admin,O=Example", quotas={"consumerByteRate": 1})
    assert "can't verify that it belongs to namespace ns" in (await result(world)).message
    assert list_known_names(world) == set()


async def test_such_a_user_that_was_accepted_before_stays_with_a_warning() -> None:
    world = make_external_world()
    put_cluster(world, "external", tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await apply_user(world, "External", **SPEC)
    put_cluster(world, "external", allowedNamespaces=[])
    await result(world)
    put_cluster(world, "external")
    await reconcile_user(world)
    assert list_acl_names(world, "billing") == {"bills", "bill"}
    assert "a new User with the same spec would be rejected" in world.message(USER_KEY)
