"""What a deleted User takes along from Kafka, and what it leaves to others."""

from dataclasses import replace

import pytest

from harness.simulated_engine.world import CLUSTER, World, before_next_write, refuse_writes
from sluice.api.objects import Key
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.user.acls_and_quotas import observe_users
from sluice.engine.user.deletion import delete_principal, secrets_of
from sluice.engine.user.secret import DELETED_USER, UserSecret, delete_user_secret, mark_deleted
from sluice.kube.errors import ConflictError, KubeError
from sluice.plan.user.acl_and_quota_changes import ObservedUser
from tests.unit.engine.user.edits import edit_cluster, edit_user, let_sluice_log_in, read_access, take_secret_away
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    SPEC,
    USER_KEY,
    annotate_and_reconcile,
    apply_user,
    lets_in,
    list_acl_names,
    list_known_names,
    put_external_cluster,
    set_password,
)

FORBIDDEN = "CLUSTER_AUTHORIZATION_FAILED"
TRACKED = {"argocd.argoproj.io/tracking-id": "shop:sluice.dev/User:ns/billing"}
UNSEEN = ObservedUser(acls=frozenset(), scram={}, quotas={})
SLOWED = {"bytesPerSecond": 10, "ownBytesPerSecond": 1000}


@pytest.fixture
async def world() -> World:
    world = set_up("external without keys")
    world.first = await apply_user(world, **SPEC)
    return world


async def delete_user(world: World, key: Key = USER_KEY) -> None:
    world.delete(key)
    await world.settle(key)
    assert not world.exists(key)


async def delete_in_kafka(world: World, observed: ObservedUser | None = None, **changes) -> bool:
    """Delete the User's principal as it is observed now, or as ``observed``. ``changes`` apply to the status."""
    admin, cluster, found = await world.admin(), world.resource(CLUSTER), world.resource(USER_KEY)
    found = replace(found, status=found.status.model_copy(update=changes))
    observed = observed or (await observe_users(admin, [found], cluster))[USER_KEY]
    return await delete_principal(
        world.context, cluster, admin, found, observed, await secrets_of(world.context, found)
    )


def is_marked(world: World) -> bool:
    return DELETED_USER in world.get(SECRET_KEY)["metadata"]["labels"]


async def test_each_of_several_deleted_users_has_its_own_result(world):
    failing, renamed, tracked = keys = [user(world, name) for name in ("failing", "renamed", "tracked")]
    world.merge(tracked, {"metadata": {"annotations": TRACKED}})
    await world.settle(*keys)
    user(world, "successor", userName="renamed", day=2)
    for key in (USER_KEY, *keys):
        world.delete(key)
    refuse_writes(world.kubernetes, Key("Secret", "ns", "failing-kafka"), 403, "Forbidden", "no")
    results = await world.reconcile(USER_KEY, *keys)
    kinds = Outcome, KubeError, WaitingError, WaitingError
    assert all(isinstance(results[key], kind) for key, kind in zip((USER_KEY, *keys), kinds, strict=True)), results
    assert list(map(world.exists, (USER_KEY, failing, renamed, tracked))) == [False, True, True, True]
    assert list_known_names(world) == {"renamed", "tracked"}


async def test_a_deleted_user_waits_for_a_cluster_that_can_not_be_reached(world):
    put_external_cluster(world, {"authentication": {"type": SCRAM, "secretName": "missing"}}, keys=None)
    world.delete(USER_KEY)
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
    assert (world.exists(USER_KEY), world.exists(SECRET_KEY)) == (True, True)


async def test_both_secrets_go_if_the_name_was_changed_just_before(world):
    moved = SECRET_KEY._replace(name="moved")
    edit_user(world, secretName=moved.name)
    refuse_writes(world.kubernetes, SECRET_KEY, 403, "Forbidden", "no")
    await world.reconcile(USER_KEY)
    world.kubernetes.before_write, world.kubernetes.runs_controllers = None, False
    assert set(world.find_keys("Secret", "ns")) == {SECRET_KEY, moved}
    await delete_user(world)
    assert world.find_keys("Secret", "ns") == []


async def test_a_secret_that_is_somebody_elses_stays(world):
    take_secret_away(world)
    await delete_user(world)
    assert (list_known_names(world), world.exists(SECRET_KEY)) == (set(), True)


async def test_a_secret_that_replaces_the_users_own_at_the_last_moment_stays(world):
    def replace_secret():
        world.kubernetes.delete(*SECRET_KEY)
        world.put_secret("ns", SECRET_KEY.name, {"token": "theirs"})

    before_next_write(world.kubernetes, replace_secret)
    with pytest.raises(ConflictError):
        await delete_user_secret(world.context, world.resource(USER_KEY), SECRET_KEY.name)
    assert world.exists(SECRET_KEY)


# Without a cluster


@pytest.mark.parametrize("cluster", ["gone", "read-only", "gone with the namespace"])
async def test_the_secret_records_the_deletion_only_for_a_cluster_that_may_come_back(world, cluster):
    world.kubernetes.runs_controllers = False
    if cluster == "read-only":
        put_external_cluster(world, {"readOnly": True}, keys=None)
    else:
        world.delete(CLUSTER)
    if cluster == "gone with the namespace":
        world.kubernetes.delete("Namespace", "", "ns")
    await delete_user(world)
    assert (is_marked(world), lets_in(world, world.first)) == (cluster == "gone", True)


async def test_a_user_stays_until_its_secret_records_the_deletion(world):
    world.delete(CLUSTER)
    world.delete(USER_KEY)
    refuse_writes(world.kubernetes, SECRET_KEY, 403, "Forbidden", "no")
    assert isinstance(await world.try_reconcile(USER_KEY), KubeError)
    assert world.exists(USER_KEY)


async def test_a_secret_that_is_somebody_elses_does_not_record_the_deletion(world):
    take_secret_away(world)
    world.delete(CLUSTER)
    await delete_user(world)
    assert not is_marked(world)


async def test_the_record_of_a_deletion_names_the_principal_and_can_be_removed(world):
    found, secret = world.resource(USER_KEY), UserSecret(SECRET_KEY.name, None)
    for deleted, expected in ((True, ("true", "billing")), (False, (None, None))):
        await mark_deleted(world.context, found, secret, deleted=deleted)
        metadata = world.get(SECRET_KEY)["metadata"]
        assert (metadata["labels"].get(DELETED_USER), metadata["annotations"].get(DELETED_USER)) == expected
    await mark_deleted(world.context, found, UserSecret("gone", None), deleted=True)


# Principals of others


@pytest.mark.parametrize(
    ("way", "origin", "confirmed", "is_kept"),
    [
        ("External", "Adopted", False, True),
        ("External", None, True, True),
        ("External", None, False, False),
        ("External", "Created", True, False),
        (SCRAM, "Adopted", True, False),
    ],
)
async def test_only_an_adopted_principal_with_its_own_credentials_outlives_its_user(
    world, way, origin, confirmed, is_kept
):
    key = user(world, "app", "kafka", authentication=way, adoptExisting=confirmed)
    await world.settle(key)
    world.merge(key, {"status": {"origin": origin}})
    set_password(world, "app", "theirs")
    await delete_user(world, key)
    assert (bool(list_acl_names(world, "app")), world.reasons) == (is_kept, ["PrincipalKept"] if is_kept else [])
    assert world.kafka.accepts("app", "theirs") == (way == "External")


async def test_a_principal_that_outlives_its_user_is_no_longer_slowed(world):
    key = user(world, "app", "kafka", authentication="External", quotas=SPEC["quotas"])
    await world.settle(key)
    world.merge(key, {"status": {"origin": "Adopted", "slowed": SLOWED}})
    world.kafka.set_quotas("app", {"producer_byte_rate": 10})
    await delete_user(world, key)
    assert world.kafka.quotas["app"] == {"producer_byte_rate": 1000}


@pytest.mark.parametrize(
    ("through", "status", "is_deleted", "is_kept"),
    [
        pytest.param("demo", {"userName": "billing"}, False, True, id="the same cluster"),
        pytest.param("demo", {}, False, False, id="never applied"),
        pytest.param("demo", {"userName": "billing"}, True, False, id="being deleted"),
        pytest.param("second", {"userName": "billing", "clusterId": "cluster"}, False, True, id="the same Kafka"),
        pytest.param("second", {"userName": "billing", "clusterId": "another"}, False, False, id="another Kafka"),
        pytest.param("deleted", {"userName": "billing", "clusterId": "cluster"}, False, False, id="a deleted cluster"),
    ],
)
async def test_a_principal_stays_for_another_user_that_manages_it_in_this_kafka(
    world, through, status, is_deleted, is_kept
):
    for name in ("absent", "missing", "zero"):
        user(world, name, clusterRef={"name": name})
    world.put("MessagingCluster", "second", world.get(CLUSTER)["spec"], namespace="kafka")
    other = user(world, "other", "kafka", userName="billing", clusterRef={"name": through})
    world.merge(other, {"status": status, "metadata": {"finalizers": ["example.com/keep"]}})
    if is_deleted:
        world.delete(other)
    assert (await delete_in_kafka(world), lets_in(world, world.first)) == (not is_kept, is_kept)


async def test_a_user_keeps_all_principals_if_sluice_logs_in_as_one_of_them(world):
    put_external_cluster(world)
    let_sluice_log_in(world, await annotate_and_reconcile(world))
    before = read_access(world)
    assert (await delete_in_kafka(world), read_access(world)) == (False, before)


@pytest.mark.parametrize("is_allowed", [True, False])
async def test_a_secret_alone_deletes_a_principal_only_from_an_allowed_namespace(is_allowed):
    world = set_up("own without keys")
    first = await apply_user(world)
    edit_cluster(world, allowedNamespaces=["ns"] if is_allowed else [])
    assert (await delete_in_kafka(world, user_name=None), lets_in(world, first)) == (is_allowed, not is_allowed)


async def test_a_principal_without_any_proof_stays_with_a_warning(world):
    take_secret_away(world)
    assert (await delete_in_kafka(world, user_name=None), lets_in(world, world.first)) == (False, True)
    assert world.reasons == ["PrincipalKept"]


async def test_a_secret_that_names_a_lookalike_proves_nothing(world):
    key = user(world, "app", "kafka")
    await world.settle(key)
    found, cluster = world.resource(key), world.resource(CLUSTER)
    restored = replace(found, status=type(found.status)())
    secrets, observed = await secrets_of(world.context, found), replace(UNSEEN, lookalikes=["app"])
    assert not await delete_principal(world.context, cluster, await world.admin(), restored, observed, secrets)


# What the broker doesn't show


async def test_the_quota_of_backpressure_goes_even_if_the_broker_has_not_heard_of_it(world):
    edit_user(world, quotas={"consumerByteRate": 5})
    world.kafka.set_quotas("billing", {"consumer_byte_rate": 5})
    await delete_in_kafka(world, UNSEEN)
    assert world.kafka.quotas["billing"] == {"producer_byte_rate": 1000}
    world.merge(USER_KEY, {"status": {"slowed": SLOWED}})
    await delete_in_kafka(world, UNSEEN)
    assert world.kafka.quotas == {}


@pytest.mark.parametrize("api", ["AlterClientQuotas", "AlterUserScramCredentials"])
async def test_a_refusal_to_delete_what_kafka_does_not_show_is_no_obstacle(world, api):
    world.kafka.refuses[api] = FORBIDDEN
    assert await delete_in_kafka(world, UNSEEN)


async def test_what_the_broker_has_shown_is_deleted_only_once(world):
    world.asked.clear()
    await delete_user(world)
    assert (world.asked["AlterClientQuotas"], world.asked["AlterUserScramCredentials"], world.events) == (1, 1, [])


@pytest.mark.parametrize("quotas", [None, SPEC["quotas"]])
async def test_quotas_that_kafka_hides_are_reported_only_if_the_spec_has_some(world, quotas):
    edit_user(world, quotas=quotas)
    world.kafka.refuses["DescribeClientQuotas"] = FORBIDDEN
    await delete_user(world)
    assert world.reasons == (["PrincipalKept"] if quotas else [])


async def test_the_placeholder_proves_whose_acls_go_with_a_user_that_has_neither_secret_nor_status():
    world = set_up("own")
    await world.settle(key := user(world, "legacy", "kafka", authentication="None"))
    world.store({**world.get(key), "status": {}})
    await delete_user(world, key)
    assert (world.acls, world.events) == (set(), [])
