"""Logins after deletions and restores: what was revoked or replaced stays so."""

from __future__ import annotations

import pytest

from sluice.engine.runtime.errors import WaitingError
from sluice.manifests import labels
from tests.unit.engine.user.logins_world import SCRAM, LoginsWorld

both_ways = pytest.mark.parametrize("way", ["TLS", SCRAM])


@pytest.fixture
def world() -> LoginsWorld:
    return LoginsWorld()


async def deleted(world: LoginsWorld) -> None:
    world.delete(world.key)
    await world.look()
    world.annotations = {}


@both_ways
@pytest.mark.parametrize("older_than_keys", [True, False])
async def test_a_deleted_user_that_is_restored_does_not_get_its_revoked_login_back(
    world: LoginsWorld, way: str, older_than_keys: bool
) -> None:
    if older_than_keys:
        await world.apply(way)
    world.run_by_sluice(keys={})
    leaked, backup = await world.apply(way), world.backup()
    world.ask("revoke")
    await world.look()
    for _ in range(2):
        await deleted(world)
        world.kubernetes.put(backup)
        assert world.lets_in(await world.apply(way))
        assert not world.lets_in(leaked)
        assert world.events[-1][2].endswith(f"the Secret had the login {leaked['username']}, which had ended")


@both_ways
async def test_a_restored_user_that_was_never_revoked_keeps_its_credentials(world: LoginsWorld, way: str) -> None:
    world.run_by_sluice(keys={})
    first, backup = await world.apply(way), world.backup()
    await deleted(world)
    assert not any(acl.principal.endswith(":billing") for acl in world.acls)
    world.kubernetes.put(backup)
    assert await world.apply(way) == first
    assert world.lets_in(first)


async def test_an_external_user_with_a_revoked_name_does_not_revive_its_certificate_and_says_so(
    world: LoginsWorld,
) -> None:
    leaked = await world.apply("TLS")
    world.run_by_sluice(keys={})
    world.ask("revoke")
    await world.look()
    await deleted(world)
    world.run_by_sluice(keys={}, tenants=[{"namespace": "ns", "prefixes": ["bill"]}])
    await world.apply("External")
    assert not world.lets_in(leaked)
    assert world.message(world.key).startswith("brokers refuse credentials for the name billing, because")


@both_ways
async def test_a_secret_from_a_backup_does_not_undo_a_rotation_or_its_longest_overlap(
    world: LoginsWorld, way: str
) -> None:
    world.run_by_sluice(keys={"users": {"maxOverlap": "7d", "unusedFor": "30d"}})
    replaced, backup = await world.apply(way), world.backup()
    world.ask("rotate", "1 Ann has left")
    second = await world.look()
    world.kubernetes.put(backup)
    third = await world.look(days=1)
    assert [world.lets_in(one) for one in (replaced, second, third)] == [True, True, True]
    await world.look(days=6)
    assert [world.lets_in(one) for one in (replaced, second, third)] == [False, True, True]


async def test_a_login_stays_in_the_secret_until_the_nodes_of_a_new_kafka_understand_logins(world: LoginsWorld) -> None:
    world.run_by_sluice(keys={})
    first = await world.apply()
    world.merge(world.secret_key, {"metadata": {"annotations": {labels.CLUSTER_ID_ANNOTATION: "former"}}})
    world.kafka.acls.clear()
    world.kafka.credentials.clear()
    world.run_by_sluice(logins=False, keys={})
    assert isinstance((await world.reconcile(world.key))[world.key], WaitingError)
    world.run_by_sluice(keys={})
    assert await world.look() == first
    assert world.lets_in(first)
