"""Access that has outlived its User is removed, or named."""

import dataclasses
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import parse
from sluice.engine.user.orphaned_principals import OrphanedAccess
from sluice.engine.user.secret import DELETED_USER
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.user.tokens import subject_owner_acl
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    USER_KEY,
    apply_user,
    lets_in,
    make_login_world,
    put_own_cluster,
    read_secret,
    reconcile_user,
)


@pytest.fixture
def world() -> World:
    return make_login_world()


@pytest.fixture
def orphans(world: World) -> OrphanedAccess:
    return OrphanedAccess(world.context)


async def sweep(world: World, orphans: OrphanedAccess, times: int) -> list[str]:
    """Search at once, and so many times five minutes later; the last notes."""
    kafka = await world.admin()
    for _ in range(times + 1):
        notes = await orphans.remove_due(parse(world.get(CLUSTER)), kafka)
        world.now += timedelta(minutes=5)
    return notes


async def delete_cluster_and_then_user(world: World) -> None:
    gone = world.get(CLUSTER)
    world.delete(CLUSTER)
    world.delete(USER_KEY)
    await reconcile_user(world)
    world.store({**gone, "metadata": {**gone["metadata"], "uid": "back"}})


@pytest.mark.parametrize("way", ["TLS", SCRAM])
@pytest.mark.parametrize("keys", [True, False])
async def test_a_user_that_was_deleted_while_its_cluster_was_gone_loses_access_and_secret(world, orphans, way, keys):
    if keys:
        put_own_cluster(world, keys={})
    leaver = await apply_user(world, way, quotas={"producerByteRate": 1000})
    await delete_cluster_and_then_user(world)
    assert lets_in(world, leaver)
    assert await sweep(world, orphans, 1) == []
    assert (world.kafka.quotas, read_secret(world)) == ({}, {})
    assert {acl.principal for acl in world.acls} == ({"OldCertificate:billing"} if way == "TLS" and not keys else set())
    assert "was deleted while this MessagingCluster didn't exist" in world.events[-1][2]


async def test_a_user_that_comes_back_with_its_cluster_keeps_its_credentials(world, orphans):
    first = await apply_user(world)
    await delete_cluster_and_then_user(world)
    assert await apply_user(world) == first
    assert DELETED_USER not in world.get(SECRET_KEY)["metadata"]["labels"]
    await sweep(world, orphans, 2)
    assert lets_in(world, first)


async def test_a_secret_without_working_credentials_removes_no_principal(world, orphans):
    first = await apply_user(world)
    await delete_cluster_and_then_user(world)
    world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "guessed"})})
    await sweep(world, orphans, 1)
    assert lets_in(world, first)


async def test_logins_of_a_user_that_is_merely_missing_stay_and_are_named(world, orphans):
    put_own_cluster(world, keys={})
    first = await apply_user(world)
    assert await sweep(world, orphans, 1) == []
    world.delete(USER_KEY, force=True)
    (note,) = await sweep(world, orphans, 3)
    assert "ACLs for billing, but no User" in note
    assert lets_in(world, first)
    assert world.reasons == ["PrincipalWithoutUser"]


@pytest.mark.parametrize(
    ("subject", "looks"),
    [
        ("kubernetes/system:serviceaccount:gone:app", 1),
        ("kubernetes/system:serviceaccount:refused:app", 1),
        ("kubernetes/system:serviceaccount:ns:app", 2),
        ("oidc-1234/app", 2),
    ],
)
async def test_tokens_stop_logging_in_as_a_principal_without_a_user(world, orphans, subject, looks):
    put_own_cluster(world, keys={}, allowedNamespaces=["ns", "gone"])
    world.kubernetes.put({"kind": "Namespace", "metadata": {"name": "refused"}})
    world.kafka.store_acl(subject_owner_acl(subject, "billing"))
    await sweep(world, orphans, looks - 1)
    assert subject_owner_acl(subject, "billing") in world.acls
    await sweep(world, orphans, 0)
    assert subject_owner_acl(subject, "billing") not in world.acls


async def test_tokens_of_a_namespace_that_the_operator_does_not_watch_stay(world, orphans):
    put_own_cluster(world, keys={})
    world.context.settings = dataclasses.replace(world.context.settings, watch_namespaces=("kafka",))
    world.kafka.store_acl(holder := subject_owner_acl("kubernetes/system:serviceaccount:ns:app", "billing"))
    assert await sweep(world, orphans, 3)
    assert holder in world.acls
