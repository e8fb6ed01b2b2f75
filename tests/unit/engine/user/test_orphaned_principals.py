"""The evidence that Sluice needs before it ends the access of a principal without a User."""

from dataclasses import replace
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import Key
from sluice.engine.user.orphaned_principals import OrphanedAccess
from sluice.engine.user.secret import DELETED_USER
from sluice.manifests.client_config import USER_ANNOTATION
from sluice.manifests.labels import CLUSTER_ID_ANNOTATION
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.user.tokens import subject_owner_acl
from tests.unit.engine.user.edits import edit_cluster
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import list_acl_names

OF_NS, OF_GONE = (f"kubernetes/system:serviceaccount:{namespace}:app" for namespace in ("ns", "gone"))
OF_ISSUER = "oidc-1234/app"
CONFLICT = {"type": "Ready", "status": "False", "reason": "Conflict", "lastTransitionTime": "2026-03-02T12:00:00Z"}


@pytest.fixture
async def world() -> World:
    """``world.orphans`` has seen the cluster, so that its first check is due in five minutes."""
    world = set_up("own")
    edit_cluster(world, allowedNamespaces=["ns", "gone"])
    world.orphans = OrphanedAccess(world.context)
    await check(world, minutes=0)
    return world


async def check(world: World, minutes: float = 5) -> list[str]:
    world.now += timedelta(minutes=minutes)
    return await world.orphans.remove_due(world.resource(CLUSTER), await world.admin())


async def leave_behind(world: World, name: str, namespace: str = "ns") -> Key:
    """Apply a User, and delete it as if its cluster were missing. Returns its Secret."""
    key, secret = user(world, name, namespace, secretName=f"{name}-login"), Key("Secret", namespace, f"{name}-login")
    await world.settle(key)
    world.merge(secret, {"metadata": {"labels": {DELETED_USER: "true"}, "annotations": {DELETED_USER: name}}})
    world.delete(key, force=True)
    return secret


def set_watched(world: World, *namespaces: str, left_out: tuple[str, ...] = ()) -> None:
    world.context.settings = replace(world.context.settings, watch_namespaces=namespaces, left_out=left_out)


def list_subjects(world: World) -> set[str]:
    return {acl.name for acl in world.acls if acl.principal.startswith("Token:")}


OBSTACLES = {
    "another Kafka": lambda world, secret: world.merge(
        secret, {"metadata": {"annotations": {CLUSTER_ID_ANNOTATION: "b"}}}
    ),
    "no owner": lambda world, secret: world.merge(secret, {"metadata": {"annotations": {USER_ANNOTATION: None}}}),
    "no principal": lambda world, secret: world.merge(secret, {"metadata": {"annotations": {DELETED_USER: None}}}),
    "no label": lambda world, secret: world.merge(secret, {"metadata": {"labels": {DELETED_USER: None}}}),
    "the User is back": lambda world, _: user(world, "a", userName="another"),
    "the principal is claimed": lambda world, _: user(world, "claimant", userName="a"),
}


@pytest.mark.parametrize("obstacle", OBSTACLES)
async def test_a_secret_that_proves_no_deletion_stays_with_its_principal_and_delays_no_other(world, obstacle):
    kept, deleted = await leave_behind(world, "a"), await leave_behind(world, "b")
    OBSTACLES[obstacle](world, kept)
    await check(world)
    assert (world.exists(kept), list_acl_names(world, "a")) == (True, {"orders"})
    assert (world.exists(deleted), list_acl_names(world, "b")) == (False, set())


async def test_a_secret_with_a_wrong_password_goes_without_the_claim_that_access_has_ended(world):
    edit_cluster(world, keys=None)
    world.merge(CLUSTER, {"status": {"logins": None}})
    secret = await leave_behind(world, "a")
    world.merge(secret, {"data": encode_secret_data({"password": "guessed"})})
    world.add_acls([subject_owner_acl(OF_GONE, "a")])
    await check(world)
    assert (world.exists(secret), list_acl_names(world, "a"), world.reasons) == (False, {"orders"}, ["PrincipalKept"])
    assert list_subjects(world) == {OF_GONE}, "subjects aren't checked while the status shows no logins"


@pytest.mark.parametrize(("watched", "left_out"), [(["kafka"], ()), (["ns", "kafka"], ("ns",))])
async def test_secrets_are_looked_for_only_in_the_watched_namespaces(world, watched, left_out):
    unwatched, seen = await leave_behind(world, "a"), await leave_behind(world, "b", "kafka")
    set_watched(world, *watched, left_out=left_out)
    await check(world)
    assert (world.exists(unwatched), world.exists(seen)) == (True, False)


@pytest.mark.parametrize("fails", [False, True])
async def test_checks_are_five_minutes_apart_even_after_a_refusal(world, fails):
    if fails:
        world.kafka.refuses["DescribeAcls"] = "CLUSTER_AUTHORIZATION_FAILED"
    await check(world)
    assert world.reasons == (["PrincipalWithoutUser"] if fails else [])
    world.kafka.refuses.clear()
    secret = await leave_behind(world, "a")
    await check(world, minutes=4.99)
    assert world.exists(secret)
    await check(world, minutes=0.01)
    assert not world.exists(secret)


@pytest.mark.parametrize(
    ("namespace", "through", "status", "is_claimed"),
    [
        pytest.param("ns", "other", {"clusterId": "cluster"}, True, id="applied through another cluster"),
        pytest.param("ns", "other", {"clusterId": "another"}, False, id="of another Kafka"),
        pytest.param("ns", "other", {}, False, id="new in another cluster"),
        pytest.param("refused", "demo", {"clusterId": "another"}, True, id="applied before"),
        pytest.param("ns", "demo", {}, True, id="restored"),
        pytest.param("ns", "demo", {"conditions": [CONFLICT | {"reason": "Progressing"}]}, True, id="waiting"),
        pytest.param(
            "ns", "demo", {"conditions": [CONFLICT | {"type": "A", "reason": "B"}, CONFLICT]}, False, id="refused"
        ),
        pytest.param("refused", "demo", {}, False, id="in a refused namespace"),
    ],
)
async def test_tokens_stay_for_a_user_that_may_own_their_principal(world, namespace, through, status, is_claimed):
    world.add_acls([subject_owner_acl(OF_GONE, "app")])
    world.merge(user(world, "app", namespace, clusterRef={"name": through, "namespace": "kafka"}), {"status": status})
    assert (bool(await check(world)), bool(list_subjects(world))) == (not is_claimed, is_claimed)


async def test_each_subject_ends_in_its_own_time_and_each_end_is_reported_once(world):
    world.add_acls([subject_owner_acl(subject, "app") for subject in (OF_NS, OF_GONE)])
    await check(world)
    assert (list_subjects(world), len(world.events)) == ({OF_NS}, 2)
    world.add_acls([subject_owner_acl(OF_ISSUER, "late")])
    await check(world)
    assert (list_subjects(world), len(world.events)) == ({OF_ISSUER}, 4)


async def test_a_user_that_arrives_during_the_check_keeps_its_tokens(world):
    def arrive(request):
        if request.key.kind == "Namespace":
            user(world, "app")

    world.add_acls([subject_owner_acl(OF_GONE, "app")])
    world.kubernetes.before_read = arrive
    await check(world)
    assert list_subjects(world) == {OF_GONE}


@pytest.mark.parametrize(
    ("watched", "kept"),
    [(["kafka"], {OF_NS, OF_ISSUER}), (["ns"], {OF_ISSUER}), (["ns", "gone"], set()), (["ns", "gone", "kafka"], set())],
)
async def test_tokens_end_only_if_the_operator_would_see_their_user(world, watched, kept):
    set_watched(world, *watched)
    refused = "kubernetes/system:serviceaccount:refused:app"
    world.add_acls([subject_owner_acl(subject, "app") for subject in (OF_NS, OF_ISSUER, refused)])
    await check(world)
    await check(world)
    assert list_subjects(world) == kept
