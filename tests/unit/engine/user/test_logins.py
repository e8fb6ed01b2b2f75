"""Rotation and revocation against brokers in memory: whose credentials work when, wherever the operator is killed."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from contextlib import suppress
from datetime import timedelta
from functools import partial

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from harness.simulated_engine.world import KilledError, World
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.manifests.metadata import encode_secret_data
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    USER_KEY,
    Secret,
    annotate_user,
    apply_user,
    back_up_secret,
    die_and_go_on,
    find_mechanisms,
    lets_in,
    list_previous_logins,
    list_valid_logins,
    make_login_world,
    put_own_cluster,
    put_user,
    read_secret,
    reconcile_user,
)

both_ways = pytest.mark.parametrize("way", ["TLS", SCRAM])


@pytest.fixture
def world() -> World:
    return make_login_world()


async def from_before(world: World, way: str = SCRAM, **spec: object) -> Secret:
    """The Secret of a User that is older than its cluster's keys."""
    first = await apply_user(world, way, **spec)
    put_own_cluster(world, keys={})
    assert await reconcile_user(world) == first
    return first


async def rotated(world: World, value: str = "1") -> Secret:
    annotate_user(world, "rotate", value)
    return await reconcile_user(world)


async def at_every_write() -> AsyncIterator[tuple[World, int]]:
    """Worlds, and after how many writes `die_and_go_on` is to kill the operator, until it has got through."""
    for lives in itertools.count():
        world = make_login_world()
        yield world, lives
        if world.lives is not None:
            assert lives > 2
            return


@both_ways
async def test_old_and_present_credentials_work_at_every_moment_of_a_rotation(way: str) -> None:
    async for world, lives in at_every_write():
        first = await from_before(world, way)

        def both_work(world: World = world, first: Secret = first) -> None:
            assert lets_in(world, first)
            assert lets_in(world, read_secret(world))

        world.around_writes(after=both_work)
        annotate_user(world, "rotate")
        await die_and_go_on(world, lives)
        assert list_valid_logins(world, "billing") == {"billing", read_secret(world)["username"]} != {"billing"}
        assert (world.facts, world.status(USER_KEY)["rotate"]) == (["LoginRotated"], "1")
        assert "nextLogin" not in world.status(USER_KEY)


@both_ways
@pytest.mark.parametrize("rotations", [0, 2])
async def test_a_revocation_is_completed_once_and_never_reported_early(way: str, rotations: int) -> None:
    async for world, lives in at_every_write():
        leaked = [await from_before(world, way), *[await rotated(world, str(one)) for one in range(rotations)]]

        def honest(world: World = world, leaked: list[Secret] = leaked) -> None:
            if "revoke" in world.status(USER_KEY) or "LoginsRevoked" in world.facts or read_secret(world) != leaked[-1]:
                assert not any(map(partial(lets_in, world), leaked))

        world.around_writes(after=honest)
        annotate_user(world, "revoke")
        await die_and_go_on(world, lives)
        assert world.status(USER_KEY)["revoke"] == "1"
        assert lets_in(world, read_secret(world))
        assert list_valid_logins(world, "billing") == {read_secret(world)["username"]}
        assert set(world.kafka.credentials) <= {read_secret(world)["username"]}
        assert world.facts == ["LoginRotated"] * rotations + ["LoginsRevoked"]


@settings(max_examples=15, derandomize=True)
@given(
    way=st.sampled_from(["TLS", SCRAM]),
    story=st.lists(
        st.tuples(st.sampled_from(["rotate", "revoke", "wait"]), st.lists(st.integers(0, 9), min_size=1, max_size=3)),
        min_size=2,
        max_size=5,
    ),
)
def test_any_rotations_and_revocations_with_any_deaths_lock_out_the_revoked_and_nobody_else(
    way: str, story: list[tuple[str, list[int]]]
) -> None:
    """Each act comes with the writes after which the operator dies. The next act doesn't wait for it to be done."""

    async def play() -> None:
        world = make_login_world()
        in_use = [await from_before(world, way)]
        leaked: list[Secret] = []

        def check() -> None:
            if read_secret(world) not in (*in_use, *leaked):
                in_use.append(read_secret(world))
                world.billing.connected[read_secret(world)["username"], 0] = ["10.0.0.8"]
            assert all(map(partial(lets_in, world), in_use))
            if world.status(USER_KEY).get("revoke") == world.billing.annotations.get("sluice.dev/revoke"):
                assert not any(map(partial(lets_in, world), leaked))

        world.billing.connected["billing", 0] = ["10.0.0.7"]
        world.around_writes(after=check)
        for number, (act, deaths) in enumerate(story):
            if act == "wait":
                world.now += timedelta(days=2)
            else:
                annotate_user(world, act, str(number))
            if act == "revoke":
                leaked += in_use
                in_use.clear()
            for world.lives in deaths:
                with suppress(KilledError):
                    await world.reconcile(USER_KEY)
                world.restart()
        world.lives = None
        assert lets_in(world, await reconcile_user(world))
        check()
        status = world.status(USER_KEY)
        assert all(status[name.partition("/")[2]] == value for name, value in world.billing.annotations.items())
        listed = list_valid_logins(world, "billing") or {"billing"}  # the first request begins the list
        assert listed >= {secret["username"] for secret in in_use}
        assert "nextLogin" not in status

    asyncio.run(play())


async def test_a_previous_holder_of_the_name_never_gets_the_acls_of_the_next_one() -> None:
    async for world, lives in at_every_write():
        previous = [await from_before(world, "TLS"), await rotated(world)]
        world.delete(USER_KEY)
        await reconcile_user(world)
        assert {acl.principal for acl in world.acls if acl.principal.endswith(":billing")} == {"OldCertificate:billing"}

        def kept_out(world: World = world, previous: list[Secret] = previous) -> None:
            assert not any(map(partial(lets_in, world), previous))

        world.billing.annotations = {}
        world.around_writes(after=kept_out)
        put_user(world, "TLS")
        await die_and_go_on(world, lives)
        assert lets_in(world, read_secret(world))


async def test_the_end_of_a_previous_login_leaves_no_password_and_is_audited_once() -> None:
    async for world, lives in at_every_write():
        first, second = await from_before(world), await rotated(world)
        world.now += timedelta(days=1)
        await die_and_go_on(world, lives)
        assert (lets_in(world, first), lets_in(world, second), list_previous_logins(world)) == (False, True, [])
        assert not find_mechanisms(world, "billing")
        assert world.facts == ["LoginRotated", "LoginEnded"]


@both_ways
async def test_credentials_are_replaced_at_their_lifetime_and_the_users_own_counts(world: World, way: str) -> None:
    put_own_cluster(world, keys={"users": {"passwordLifetime": "30d", "certificateLifetime": "30d"}})
    first = await apply_user(world, way)
    assert world.status(USER_KEY)["login"]["rotateAt"] == "2026-04-01T12:00:00Z"
    writes = len(world.writes)
    assert await reconcile_user(world, days=29, hours=23) == first
    assert len(world.writes) == writes
    assert (await world.try_reconcile(USER_KEY)) == Outcome(requeue_after=3600)
    second = await reconcile_user(world, hours=1)
    assert second["username"] != first["username"]
    assert await apply_user(world, way, keys={"passwordLifetime": "7d", "certificateLifetime": "7d"}) == second
    assert await reconcile_user(world, days=7) != second


async def test_a_lifetime_waits_for_the_window_and_a_request_does_not(world: World) -> None:
    keys = {"users": {"passwordLifetime": "1d", "inMaintenanceWindows": True}}
    put_own_cluster(world, keys=keys, maintenanceWindows=[{"schedule": "0 2 * * 6", "durationMinutes": 60}])
    first = await apply_user(world)
    assert await reconcile_user(world, days=2) == first
    assert world.status(USER_KEY)["login"]["rotateAt"] == "2026-03-07T02:00:00Z"
    second = await rotated(world)
    assert second != first
    assert await reconcile_user(world, days=2, hours=13) == second
    assert await reconcile_user(world, hours=1) != second


async def test_a_certificate_that_has_to_be_renewed_is_a_new_login(world: World) -> None:
    first = await from_before(world, "TLS")
    assert (await reconcile_user(world, days=244))["username"] != "billing"
    assert lets_in(world, first)


async def test_a_login_in_use_stays_until_the_longest_overlap_and_the_status_says_so_before(world: World) -> None:
    first = await from_before(world, keys={"maxOverlap": "7d"})
    await rotated(world)
    for _ in range(6):
        world.billing.used["billing"] = world.now + timedelta(days=1)
        await reconcile_user(world, days=1)
    assert lets_in(world, first)
    assert world.message(USER_KEY) == (
        "clients that still use billing will soon be refused. "
        "the previous login billing was recently used by 10.0.0.7 (last at 2026-03-08T12:00:00Z). If you haven't"
        " already, restart that client with the current Secret. The login becomes invalid at 2026-03-09T12:00:00Z"
    )
    assert world.reasons.count("LoginEnding") == 1
    world.billing.used["billing"] = world.now + timedelta(days=1)
    await reconcile_user(world, days=1)
    assert not lets_in(world, first)
    assert world.events[-1][2].endswith("maxOverlap of 7d has passed, though 10.0.0.7 still used it")


async def test_of_three_pods_the_two_that_have_not_switched_are_named_before_their_login_ends(
    world: World,
) -> None:
    await from_before(world, keys={"maxOverlap": "2d"})
    world.billing.connected = {("billing", 0): ["10.0.0.7", "10.0.0.8"], ("billing", 2): ["10.0.0.8", "10.0.0.9"]}
    await rotated(world)
    assert "used by 10.0.0.7, 10.0.0.8, 10.0.0.9 (last at " in world.message(USER_KEY)
    world.billing.connected["billing", 0] = []
    await reconcile_user(world, hours=1)
    assert "used by 10.0.0.8, 10.0.0.9 (last at " in world.message(USER_KEY)
    assert list_previous_logins(world)[0]["clients"][2] == {"address": "10.0.0.7", "lastUsed": "2026-03-02T12:00:00Z"}
    await reconcile_user(world, days=1)
    assert [one["address"] for one in list_previous_logins(world)[0]["clients"]] == ["10.0.0.8", "10.0.0.9"]
    await reconcile_user(world, days=1)
    assert world.events[-1][2].endswith("has passed, though 10.0.0.8, 10.0.0.9 still used it")


async def test_a_login_is_not_unused_while_a_broker_is_silent_or_has_forgotten(world: World) -> None:
    first = await from_before(world)
    await rotated(world)
    world.billing.mute = {2}
    await reconcile_user(world, days=3)
    assert "inUse" not in list_previous_logins(world)[0]
    assert "broker 2 has not reported whether it is still in use" in world.message(USER_KEY)
    world.billing.mute, world.billing.started = set(), world.now
    await reconcile_user(world, hours=23)
    assert lets_in(world, first)
    await reconcile_user(world, hours=1)
    assert not lets_in(world, first)


@pytest.mark.parametrize("what", ["rotate", "revoke"])
async def test_no_login_is_handed_out_before_every_broker_has_it(world: World, what: str) -> None:
    first = await from_before(world)
    world.billing.mute = {1}
    annotate_user(world, what)
    for _ in range(3):
        error = await world.try_reconcile(USER_KEY)
        assert isinstance(error, WaitingError)
        assert error.message.startswith("broker 1 has not yet confirmed the new login billing~")
    assert (read_secret(world), what in world.status(USER_KEY)) == (first, False)
    assert lets_in(world, first) == (what == "rotate")
    assert len(list_valid_logins(world, "billing") - {"billing"}) == 1
    world.billing.mute = set()
    assert lets_in(world, await reconcile_user(world))


@both_ways
async def test_a_secret_from_a_backup_does_not_bring_a_revoked_login_back(world: World, way: str) -> None:
    leaked = await from_before(world, way)
    backup = back_up_secret(world)
    annotate_user(world, "revoke")
    good = await reconcile_user(world)
    world.kubernetes.put(backup)
    assert lets_in(world, await reconcile_user(world))
    assert (lets_in(world, leaked), lets_in(world, good)) == (False, True)


async def test_a_deleted_secret_locks_nobody_out(world: World) -> None:
    first = await from_before(world)
    world.delete(SECRET_KEY, force=True)
    assert lets_in(world, await reconcile_user(world))
    assert lets_in(world, first)


async def test_a_namespace_that_is_allowed_again_gets_its_last_login_back_and_no_revoked_one(
    world: World,
) -> None:
    leaked = await from_before(world)
    annotate_user(world, "revoke")
    good = await reconcile_user(world)
    put_own_cluster(world, keys={}, allowedNamespaces=[])
    await world.reconcile(USER_KEY)
    assert not list_valid_logins(world, "billing")
    put_own_cluster(world, keys={})
    assert await reconcile_user(world) == good
    assert (lets_in(world, leaked), lets_in(world, good)) == (False, True)


@pytest.mark.parametrize("name", ["sluice-operator", "payroll~0123abcd"])
async def test_a_secret_that_names_somebody_else_gets_no_password_set_for_them(world: World, name: str) -> None:
    await from_before(world)
    world.merge(SECRET_KEY, {"data": encode_secret_data({"username": name})})
    assert (await reconcile_user(world))["username"].startswith("billing~")
    assert name not in {*world.kafka.credentials, *list_valid_logins(world, "billing")}


async def test_a_revocation_does_not_wait_for_the_audit_log_which_gets_it_later(world: World) -> None:
    leaked = await from_before(world)
    world.kafka.refuses["Produce"] = "NOT_ENOUGH_REPLICAS"
    await rotated(world)
    annotate_user(world, "revoked-by", "ann")
    annotate_user(world, "revoke", "2 found in a log")
    await reconcile_user(world)
    assert not lets_in(world, leaked)
    assert "can't write to the audit log" in world.message(USER_KEY)
    world.kafka.refuses.clear()
    await reconcile_user(world)
    assert world.facts == ["LoginRotated", "LoginsRevoked"]
    assert world.events[-1][2].startswith("all logins of User:billing were revoked at the request of ann, and Sluice")


async def test_another_way_to_authenticate_is_a_rotation(world: World) -> None:
    first = await from_before(world)
    assert "user.crt" in await apply_user(world, "TLS")
    assert lets_in(world, first)
    await apply_user(world, "External")
    assert "remain valid although this User was changed to authentication: External" in world.message(USER_KEY)


async def test_without_logins_in_the_cluster_nothing_changes_and_the_condition_says_why(world: World) -> None:
    first = await apply_user(world, keys={"passwordLifetime": "1d"})
    annotate_user(world, "revoke")
    assert await reconcile_user(world, days=2) == first
    assert world.message(USER_KEY).startswith(
        "setting spec.keys and the annotation sluice.dev/revoke has no effect: not all nodes of MessagingCluster demo"
    )
    put_own_cluster(world, logins=False, keys={})
    assert await reconcile_user(world) == first
    assert "not all nodes of MessagingCluster demo have been restarted" in world.message(USER_KEY)


async def test_a_login_stays_in_the_secret_while_the_status_of_the_cluster_is_lost(world: World) -> None:
    await from_before(world)
    second = await rotated(world)
    put_own_cluster(world, logins=False, keys={})
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    assert read_secret(world) == second


async def test_a_tenant_with_logins_has_acls_on_its_own_names_only(world: World) -> None:
    put_own_cluster(world, keys={}, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    acls = [{"resource": "Topic", "name": name, "operations": ["Write"]} for name in ("bills", "payroll")]
    await apply_user(world, acls=acls)
    assert {acl.name for acl in world.acls if acl.principal == "User:billing"} == {"bills"}
