"""A certificate that Sluice has renewed works until it expires. That of a deleted User doesn't work again."""

from datetime import timedelta

import pytest

from harness.simulated_engine.world import World
from tests.unit.engine.user.own_passwords import SOURCE, set_up, write
from tests.unit.engine.user.users import (
    SCRAM,
    USER_KEY,
    Secret,
    annotate_and_reconcile,
    apply_user,
    back_up_secret,
    lets_in,
    list_previous_logins,
    make_login_world,
    put_own_cluster,
    put_user,
    reconcile_user,
)


async def leave_unused(world: World) -> None:
    for _ in range(3):
        await reconcile_user(world, days=1)


async def delete_user(world: World) -> None:
    world.delete(USER_KEY)
    await world.settle(USER_KEY)
    world.billing.annotations = {}


async def delete_user_from_before_keys(when: str) -> tuple[World, Secret]:
    """The Secret has a certificate for the plain name."""
    world = make_login_world()
    leaked = await apply_user(world, "TLS")
    if when == "after a change to a password":
        await apply_user(world, SCRAM)
    if when != "before the changeover":
        put_own_cluster(world)
        await reconcile_user(world)
    if when == "after a rotation":
        await annotate_and_reconcile(world)
        await leave_unused(world)
    if when == "without its status":
        world.store({**world.get(USER_KEY), "status": {}})
    await delete_user(world)
    put_own_cluster(world)
    write(world, "a password of our own")
    return world, leaked


async def test_a_renewed_certificate_works_until_it_expires_although_no_client_uses_it() -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS")

    renewed = await reconcile_user(world, days=250)
    await leave_unused(world)

    assert renewed != first
    assert lets_in(world, first)
    await reconcile_user(world, days=115)
    assert list_previous_logins(world) == []


async def test_a_renewed_certificate_outlasts_the_loss_of_the_status() -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS")
    await reconcile_user(world, days=250)

    world.store({**world.get(USER_KEY), "status": {}})
    await leave_unused(world)

    assert lets_in(world, first)
    assert "endsAtLatest" in list_previous_logins(world)[0]


@pytest.mark.parametrize("keys", [{"unusedFor": "1d"}, {"maxOverlap": "1d"}])
async def test_the_policy_for_rotations_does_not_end_a_renewed_certificate(keys: dict[str, str]) -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS", keys=keys)

    await reconcile_user(world, days=250)
    await leave_unused(world)

    assert lets_in(world, first)
    [previous] = list_previous_logins(world)
    assert previous["endsAtLatest"] == previous["certificateNotAfter"]


async def test_a_certificate_lifetime_rotates_so_that_the_unused_certificate_ends() -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS", keys={"certificateLifetime": "240d"})

    await reconcile_user(world, days=240)
    await leave_unused(world)

    assert not lets_in(world, first)


async def test_a_rotation_gives_a_certificate_from_before_a_renewal_the_whole_overlap() -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS", keys={"maxOverlap": "7d"})
    world.billing.connected[first["username"], 0] = ["10.0.0.8"]
    await reconcile_user(world, days=250)

    await annotate_and_reconcile(world, days=30)

    await reconcile_user(world, days=6)
    assert lets_in(world, first)
    await reconcile_user(world, days=1)
    assert not lets_in(world, first)


async def test_a_requested_rotation_also_ends_an_unused_certificate_from_before_a_renewal() -> None:
    world = set_up("own")
    first = await apply_user(world, "TLS")
    await reconcile_user(world, days=250)

    await annotate_and_reconcile(world)
    await leave_unused(world)

    assert not lets_in(world, first)


@pytest.mark.parametrize(
    "when",
    [
        "before the changeover",
        "after the changeover",
        "after a rotation",
        "after a change to a password",
        "without its status",
    ],
)
@pytest.mark.parametrize(("way", "fields"), [("TLS", {}), (SCRAM, SOURCE)])
async def test_the_certificate_of_a_deleted_user_does_not_serve_a_namesake(when: str, way: str, fields: dict) -> None:
    world, leaked = await delete_user_from_before_keys(when)

    namesake = await apply_user(world, way, **fields)

    assert lets_in(world, namesake)
    assert not lets_in(world, leaked)


async def test_a_namesake_with_external_credentials_waits_until_the_certificate_has_expired() -> None:
    world, leaked = await delete_user_from_before_keys("after the changeover")

    put_own_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    put_user(world, "External")
    refusal = await world.try_reconcile(USER_KEY)

    assert "Choose another userName" in refusal.message
    assert not lets_in(world, leaked)
    world.now += timedelta(days=366)
    await world.settle(USER_KEY)
    assert world.condition(USER_KEY) == ("True", "Ready")


async def test_a_namesake_in_a_cluster_without_keys_waits_for_the_changeover() -> None:
    world, leaked = await delete_user_from_before_keys("before the changeover")
    put_own_cluster(world, logins=False)

    put_user(world, "TLS")
    refusal = await world.try_reconcile(USER_KEY)

    assert "kubectl sluice upgrade roll demo" in refusal.message
    assert not lets_in(world, leaked)
    put_own_cluster(world)
    assert lets_in(world, await reconcile_user(world))
    assert not lets_in(world, leaked)


async def test_a_deleted_user_is_restored_with_its_secret_in_a_cluster_without_keys() -> None:
    world = make_login_world()
    first = await apply_user(world, "TLS")
    backup = back_up_secret(world)
    await delete_user(world)

    world.kubernetes.put(backup)
    restored = await apply_user(world, "TLS")

    assert restored == first
    assert lets_in(world, first)
