"""Access is removed only from principals that a User owns, and only after the request has been read again."""

import pytest

from harness.simulated_engine.world import CLUSTER, World, keep_unknown_fields, refuse_writes
from harness.simulation.kubernetes import ApiError
from sluice.api.base import ClusterReference
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import ChangedError, ClusterRefusesNamespaceError, UserError, WaitingError
from sluice.engine.runtime.reconciler import Outcome
from sluice.engine.user.access_removal import AGAIN_SECONDS, confirm_refusal, find_namespace_refusal, withdraw_access
from sluice.engine.user.secret import NO_CLUSTER, UserSecret
from sluice.kube.errors import KubeError
from sluice.manifests.metadata import encode_secret_data
from tests.unit.engine.user.edits import (
    edit_cluster,
    edit_unseen,
    edit_user,
    let_sluice_log_in,
    make_standby,
    note_reads,
    pause_user,
    read_access,
    take_secret_away,
)
from tests.unit.engine.user.own_passwords import set_up
from tests.unit.engine.user.user_objects import user
from tests.unit.engine.user.users import (
    ACLS,
    SECRET_KEY,
    SPEC,
    USER_KEY,
    annotate_and_reconcile,
    annotate_user,
    apply_user,
    lets_in,
    list_acl_names,
    list_known_names,
    put_external_cluster,
    put_user,
    reconcile_user,
)

DENIAL = {"resource": "Topic", "name": "salaries", "operations": ["Read"], "permission": "Deny"}
BILLS_ONLY = [{"namespace": "ns", "prefixes": ["bills"]}]


@pytest.fixture
async def world() -> World:
    """The principal ``billing`` has a password, a quota, and ACLs on ``bills`` and on the group prefix ``bill``."""
    world = set_up("external without keys")
    world.first = await apply_user(world, **SPEC)
    return world


def give_up_acls(world):
    """Remove the ACLs from the spec, in an edit that can't be applied."""
    edit_user(world, listener="renamed", acls=[])


def drop_group_acl(world):
    take_secret_away(world)
    edit_user(world, acls=ACLS[:1])


def shut_out(world):
    edit_cluster(world, allowedNamespaces=[])


def move_status_to_another_kafka(world):
    world.merge(USER_KEY, {"status": {"clusterId": "another"}})


# Users that can't be applied


@pytest.mark.parametrize("request_", [give_up_acls, drop_group_acl, shut_out])
async def test_nothing_is_removed_for_a_user_that_has_been_edited_again(world, request_):
    before = read_access(world)
    request_(world)
    edit_unseen(world)
    assert isinstance(await world.try_reconcile(USER_KEY), UserError | WaitingError)
    assert read_access(world) == before


@pytest.mark.parametrize("request_", [give_up_acls, drop_group_acl])
async def test_nothing_is_removed_in_another_kafka_than_that_of_the_status(world, request_):
    before = read_access(world)
    move_status_to_another_kafka(world)
    request_(world)
    await world.reconcile(USER_KEY)
    assert read_access(world) == before


@pytest.mark.parametrize("request_", [give_up_acls, drop_group_acl])
async def test_a_read_only_cluster_keeps_the_acls_and_the_user_reports_its_own_problem(world, request_):
    before = read_access(world)
    put_external_cluster(world, {"readOnly": True}, keys=None)
    request_(world)
    error = await world.try_reconcile(USER_KEY)
    assert (isinstance(error, UserError), read_access(world)) == (True, before)
    assert error.retry_after != AGAIN_SECONDS


@pytest.mark.parametrize("request_", [give_up_acls, shut_out, lambda world: world.delete(USER_KEY)])
async def test_the_principal_with_which_sluice_logs_in_loses_nothing(world, request_):
    let_sluice_log_in(world, world.first, keys=None)
    before = read_access(world)
    request_(world)
    await world.reconcile(USER_KEY)
    assert (read_access(world), world.events) == (before, [])


async def test_a_spec_that_can_not_be_read_gives_up_no_acls(world):
    edit_user(world, acls=[{"resource": "OfALaterRelease", "operations": ["Read"]}])
    await world.reconcile(USER_KEY)
    assert list_acl_names(world, "billing") == {"bills", "bill"}


async def test_a_user_that_has_lost_its_name_to_another_one_removes_none_of_its_acls(world):
    rival = user(world, "rival", day=2, userName="billing", acls=[])
    world.merge(rival, {"status": {"userName": "billing", "clusterId": "cluster"}})
    await world.reconcile(rival)
    assert list_acl_names(world, "billing") == {"bills", "bill"}


@pytest.mark.parametrize(("request_", "kept"), [(give_up_acls, {"salaries"}), (drop_group_acl, {"salaries", "bills"})])
async def test_every_principal_of_an_unapplied_user_loses_its_allowances_but_keeps_its_denials(world, request_, kept):
    put_external_cluster(world)
    await apply_user(world, acls=[*ACLS, DENIAL])
    second = await annotate_and_reconcile(world)
    request_(world)
    await world.reconcile(USER_KEY)
    assert [list_acl_names(world, name) for name in ("billing", second["username"])] == [kept, kept]


async def test_an_unapplied_user_that_has_dropped_no_acl_is_not_read_again(world):
    take_secret_away(world)
    reads = note_reads(world)
    await world.reconcile(USER_KEY)
    assert "User" not in reads


# Paused Users


async def test_paused_users_with_nothing_to_lose_cause_no_request(world):
    pause_user(world)
    never_applied = world.put("User", "new", {}, annotations={"sluice.dev/paused": "true"})
    world.asked.clear()
    await world.settle(USER_KEY, never_applied)
    edit_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["new"]}])
    await world.settle(never_applied)
    assert not world.asked


@pytest.mark.parametrize(("prefix", "kept"), [("bill", {"bills", "bill"}), ("other", set())])
async def test_a_tenant_is_warned_only_if_it_loses_acls(world, prefix, kept):
    pause_user(world)
    edit_cluster(world, tenants=[{"namespace": "ns", "prefixes": [prefix]}])
    await world.settle(USER_KEY)
    assert (list_acl_names(world, "billing"), world.reasons) == (kept, [] if kept else ["OutsideTenant"])


async def test_a_cluster_that_is_being_deleted_is_left_as_it_is(world):
    pause_user(world)
    world.merge(CLUSTER, {"spec": {"tenants": BILLS_ONLY}, "metadata": {"finalizers": ["example.com/keep"]}})
    world.delete(CLUSTER)
    await world.settle(USER_KEY)
    assert list_acl_names(world, "billing") == {"bills", "bill"}


@pytest.mark.parametrize("api", ["DescribeAcls", "DeleteAcls"])
async def test_a_paused_user_reports_a_removal_that_has_failed(world, api):
    pause_user(world)
    edit_cluster(world, tenants=BILLS_ONLY)
    world.kafka.refuses[api] = "CLUSTER_AUTHORIZATION_FAILED"
    error = await world.try_reconcile(USER_KEY)
    assert (type(error), error.retry_after) == (WaitingError, AGAIN_SECONDS)


async def test_a_revocation_together_with_new_prefixes_leaves_only_the_next_principal_within_them(world):
    put_external_cluster(world, tenants=BILLS_ONLY)
    pause_user(world)
    annotate_user(world, "revoke")
    await world.settle(USER_KEY)
    successor = world.status(USER_KEY)["nextLogin"]["name"]
    assert (list_known_names(world), list_acl_names(world, successor)) == ({successor}, {"bills"})


async def test_a_request_to_revoke_waits_until_the_nodes_understand_logins():
    world = set_up("own without keys")
    first = await apply_user(world)
    edit_cluster(world, keys={})
    pause_user(world)
    annotate_user(world, "revoke")
    await world.settle(USER_KEY)
    assert lets_in(world, first)


@pytest.mark.parametrize(
    "end", [shut_out, lambda world: annotate_user(world, "revoke"), lambda world: world.delete(USER_KEY)]
)
async def test_a_password_ends_on_a_standby_too(end):
    world = set_up("own")
    await apply_user(world)
    make_standby(world)
    pause_user(world)
    end(world)
    await world.reconcile(USER_KEY)
    assert world.kafka.credentials == {}


# Namespaces that are no longer allowed


async def test_only_the_users_of_the_refused_namespace_are_shut_out(world):
    own, never_applied = user(world, "own", "kafka"), user(world, "new")
    await world.settle(own)
    edit_cluster(world, allowedNamespaces=[])
    results = await world.reconcile(USER_KEY, own, never_applied)
    assert {key: type(result) for key, result in results.items()} == {
        USER_KEY: ClusterRefusesNamespaceError,
        never_applied: ClusterRefusesNamespaceError,
        own: Outcome,
    }
    assert (list_known_names(world), world.reasons) == ({"own"}, ["ClusterRefusesNamespace"])
    assert results[USER_KEY].retry_after == results[never_applied].retry_after


@pytest.mark.parametrize("is_edited", [False, True])
async def test_the_status_and_the_secret_of_a_user_that_is_shut_out_prove_nothing_afterwards(world, is_edited):
    put_external_cluster(world)
    await annotate_and_reconcile(world)
    world.merge(USER_KEY, {"status": {"tokens": {"subject": "app", "audience": "kafka", "listener": "pods"}}})
    if is_edited:
        world.merge(SECRET_KEY, {"data": encode_secret_data({"password": "chosen"})})
    shut_out(world)
    await world.reconcile(USER_KEY)
    assert not any(map(world.status(USER_KEY).get, ("userName", "clusterId", "tokens", "formerLogins")))
    secret = UserSecret(SECRET_KEY.name, world.get(SECRET_KEY))
    assert (secret.origin.cluster_id, secret.password_is_applied) == (NO_CLUSTER, not is_edited)
    assert (secret.applied is None) == is_edited


async def test_a_user_without_its_secret_is_shut_out(world):
    world.delete(SECRET_KEY)
    shut_out(world)
    assert isinstance(await world.try_reconcile(USER_KEY), ClusterRefusesNamespaceError)
    assert (list_known_names(world), "userName" in world.status(USER_KEY)) == (set(), False)


async def test_a_user_that_was_never_applied_is_refused_without_a_request(world):
    key = user(world, "stranger", "elsewhere")
    world.asked.clear()
    reads = note_reads(world)
    errors = await withdraw_access(world.context, [world.resource(key)])
    assert (type(errors[key]), reads, world.asked) == (ClusterRefusesNamespaceError, [], {})


async def test_a_namespace_that_has_been_allowed_again_keeps_its_access(world):
    shut_out(world)
    edit_unseen(world, CLUSTER)
    error = await world.try_reconcile(USER_KEY)
    assert (lets_in(world, world.first), error.retry_after) == (True, ChangedError("").retry_after)
    assert await reconcile_user(world) == world.first, "the index has learned of the change"


@pytest.mark.parametrize("api", ["DescribeAcls", "DeleteAcls"])
async def test_a_withdrawal_that_kafka_refuses_is_repeated_soon(world, api):
    shut_out(world)
    world.kafka.refuses[api] = "CLUSTER_AUTHORIZATION_FAILED"
    error = await world.try_reconcile(USER_KEY)
    assert (type(error), error.retry_after) == (ClusterRefusesNamespaceError, AGAIN_SECONDS)
    assert world.status(USER_KEY)["userName"] == "billing"


@pytest.mark.parametrize("failing", ["read", "write"])
async def test_a_withdrawal_that_kubernetes_fails_reports_that_error(world, failing):
    def fail(_):
        raise ApiError(403, "Forbidden", "no")

    shut_out(world)
    if failing == "read":
        world.kubernetes.before_read = fail
    else:
        refuse_writes(world.kubernetes, SECRET_KEY, 403, "Forbidden", "no")
    assert isinstance(await world.try_reconcile(USER_KEY), KubeError)


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        pytest.param({"spec": {"allowedNamespaces": ["b"]}}, None, id="one is allowed"),
        pytest.param({"spec": {"external": {"bootstrapServers": 1}}}, None, id="unreadable"),
        pytest.param({"spec": {"allowedLabels": ["team"]}}, Reason.CLUSTER_REFUSES_NAMESPACE, id="a later release"),
        pytest.param({"metadata": {"finalizers": ["example.com/keep"]}}, None, id="being deleted"),
        pytest.param({"metadata": {"finalizers": []}}, None, id="gone"),
    ],
)
async def test_a_refusal_is_confirmed_only_by_a_cluster_that_certainly_allows_none_of_the_namespaces(change, reason):
    world = World()
    keep_unknown_fields(world.kubernetes, CLUSTER.kind)
    await confirm_refusal(world.context, CLUSTER, ["a", "b"])
    world.kubernetes.merge(*CLUSTER, change)
    if "metadata" in change:
        world.kubernetes.delete(*CLUSTER)
    with pytest.raises(WaitingError) as raised:
        await confirm_refusal(world.context, CLUSTER, ["a", "b"])
    assert raised.value.reason is reason if reason else isinstance(raised.value, ChangedError)


@pytest.mark.parametrize(
    ("name", "namespace", "is_refused"), [("demo", "a", True), ("demo", "ns", False), ("b", "a", False)]
)
def test_only_a_known_cluster_refuses_a_namespace(name, namespace, is_refused):
    refusal = find_namespace_refusal(World().context, ClusterReference(name=name, namespace="kafka"), namespace)
    assert (refusal is not None) == is_refused


async def test_a_user_of_a_missing_cluster_waits_for_it():
    world = set_up("own")
    put_user(world)
    world.delete(CLUSTER)
    assert isinstance(await world.try_reconcile(USER_KEY), WaitingError)
