"""Logins after deletions and restores: what was revoked or replaced stays so."""

import pytest

from harness.simulated_engine.world import World
from sluice.engine.runtime.errors import WaitingError
from sluice.manifests import labels
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    USER_KEY,
    annotate_user,
    apply_user,
    back_up_secret,
    lets_in,
    make_login_world,
    put_own_cluster,
    reconcile_user,
)

both_ways = pytest.mark.parametrize("way", ["TLS", SCRAM])


@pytest.fixture
def world() -> World:
    return make_login_world()


async def deleted(world: World) -> None:
    world.delete(USER_KEY)
    await reconcile_user(world)
    world.billing.annotations = {}


@both_ways
@pytest.mark.parametrize("older_than_keys", [True, False])
async def test_a_deleted_user_that_is_restored_does_not_get_its_revoked_login_back(
    world: World, way: str, older_than_keys: bool
) -> None:
    if older_than_keys:
        await apply_user(world, way)
    put_own_cluster(world, keys={})
    leaked, backup = await apply_user(world, way), back_up_secret(world)
    annotate_user(world, "revoke")
    await reconcile_user(world)
    for _ in range(2):
        await deleted(world)
        world.kubernetes.put(backup)
        assert lets_in(world, await apply_user(world, way))
        assert not lets_in(world, leaked)
        assert world.events[-1][2].endswith(
            f"the Secret contained the login {leaked['username']}, which was no longer valid"
        )


@both_ways
async def test_a_restored_user_that_was_never_revoked_keeps_its_credentials(world: World, way: str) -> None:
    put_own_cluster(world, keys={})
    first, backup = await apply_user(world, way), back_up_secret(world)
    await deleted(world)
    assert not any(acl.principal.endswith(":billing") for acl in world.acls)
    world.kubernetes.put(backup)
    assert await apply_user(world, way) == first
    assert lets_in(world, first)


async def test_an_external_user_with_a_revoked_name_does_not_revive_its_certificate_and_says_so(
    world: World,
) -> None:
    leaked = await apply_user(world, "TLS")
    put_own_cluster(world, keys={})
    annotate_user(world, "revoke")
    await reconcile_user(world)
    await deleted(world)
    put_own_cluster(world, keys={}, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await apply_user(world, "External")
    assert not lets_in(world, leaked)
    assert world.message(USER_KEY).startswith("brokers refuse credentials for the name billing, because")


@both_ways
async def test_a_secret_from_a_backup_does_not_undo_a_rotation_or_its_longest_overlap(world: World, way: str) -> None:
    put_own_cluster(world, keys={"users": {"maxOverlap": "7d", "unusedFor": "30d"}})
    replaced, backup = await apply_user(world, way), back_up_secret(world)
    annotate_user(world, "rotate", "1 Ann has left")
    second = await reconcile_user(world)
    world.kubernetes.put(backup)
    third = await reconcile_user(world, days=1)
    assert [lets_in(world, one) for one in (replaced, second, third)] == [True, True, True]
    await reconcile_user(world, days=6)
    assert [lets_in(world, one) for one in (replaced, second, third)] == [False, True, True]


async def test_a_login_stays_in_the_secret_until_the_nodes_of_a_new_kafka_understand_logins(world: World) -> None:
    put_own_cluster(world, keys={})
    first = await apply_user(world)
    world.merge(SECRET_KEY, {"metadata": {"annotations": {labels.CLUSTER_ID_ANNOTATION: "former"}}})
    world.kafka.acls.clear()
    world.kafka.credentials.clear()
    put_own_cluster(world, logins=False, keys={})
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    put_own_cluster(world, keys={})
    assert await reconcile_user(world) == first
    assert lets_in(world, first)
