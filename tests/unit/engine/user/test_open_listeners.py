"""A User without credentials, the marks that open its listeners, and the clients that still use them."""

import dataclasses
from datetime import timedelta

import pytest

from harness.simulated_engine.world import CLUSTER, KilledError, World
from sluice.api.objects import Key
from sluice.cli.user_rotate_and_revoke import explain_refused_request
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.user.open_listener_watch import OpenListenerWatch
from sluice.engine.user.orphaned_principals import OrphanedAccess
from sluice.handlers.index_and_admission_dispatch import access_fields
from sluice.manifests.metadata import decode_secret
from sluice.plan.archive.writer_full_copy_decisions import select_recorded_acls
from sluice.plan.doctor.open_listeners import diagnose_open_listeners
from sluice.plan.hold.deny_acls import topic_deny_acls
from sluice.plan.times import format_time
from sluice.plan.user.listener_marks import ListenerMark
from tests.unit.engine.user.users import SCRAM, lets_in, make_login_world, put_external_cluster, put_own_cluster

LEGACY = Key("User", "kafka", "legacy")
MARK = ListenerMark("plain", "legacy").acl
BILLS = [{"resource": "Topic", "name": "bills", "operations": ["Write"]}]
PAUSED = {"sluice.dev/paused": "true"}


@pytest.fixture
def world() -> World:
    world = make_login_world()
    put_cluster(world)
    for broker in world.kafka.brokers.values():
        broker.knows_open_listeners = True
        broker.started = world.now.timestamp() - 3600
    return world


def put_cluster(world: World, user: str | None = "legacy", *, supported: bool = True, **spec) -> None:
    """The cluster with the open listener ``plain`` for ``user``, or without that listener."""
    listeners = [{"name": "tls", "port": 9093}, {"name": "scram", "port": 9094, "authentication": SCRAM}]
    served = [{"name": entry["name"], "bootstrapServers": "kafka:1"} for entry in listeners]
    plain = {"name": "plain", "tls": False, "authentication": "None"}
    if user is not None:
        listeners.append({**plain, "port": 9092, "user": user})
    served.append({**plain, "bootstrapServers": "kafka:1", "user": "legacy"})
    put_own_cluster(world, keys={}, listeners=listeners, **spec)
    support = {
        "type": "OpenListenersSupported",
        "status": str(supported),
        "reason": "Ready",
        "message": "node demo-n-1 runs an older image",
        "lastTransitionTime": "2026-03-02T12:00:00Z",
        "observedGeneration": world.get(CLUSTER)["metadata"]["generation"],
    }
    world.merge(CLUSTER, {"status": {"listeners": served, "conditions": [support]}})


def put_legacy(world: World, authentication: str = "None", *, name="legacy", annotations=None, **spec) -> Key:
    spec = {"authentication": authentication, "acls": BILLS, **spec}
    return world.put("User", name, spec, namespace="kafka", annotations=annotations or {})


async def apply_legacy(world: World, authentication: str = "None", **options) -> dict[str, str]:
    """Create or change the User; its Secret afterwards."""
    await world.settle(put_legacy(world, authentication, **options))
    return decode_secret(world.kubernetes.peek("Secret", "kafka", "legacy-kafka"))


def may_write(world: World, topic: str = "bills") -> bool:
    return world.kafka.allows_anonymously("plain", "Write", "Topic", topic)


async def check_cluster(world: World, **later: float) -> dict:
    """Let a newly started operator check the listeners so much later; the status of ``plain`` afterwards."""
    world.now += timedelta(**later)
    statuses = await OpenListenerWatch(world.context).check(world.resource(CLUSTER), await world.admin())
    stored = [status.manifest() for status in statuses]
    world.merge(CLUSTER, {"status": {"openListeners": stored}})
    return stored[0] if stored else {}


def diagnose(world: World) -> dict[str, str]:
    return {finding.reason: finding.what for finding in diagnose_open_listeners(world.get(CLUSTER), world.now)}


def make_standby(world: World, phase: str = "Running") -> None:
    restore = {
        "phase": phase,
        "kafkaId": "cluster",
        "startTime": "2026-03-02T12:00:00Z",
        "standby": {"id": "a1", "state": "Following", "primaryKafkaId": "primary", "timeline": 1},
    }
    world.merge(CLUSTER, {"status": {"restore": restore}})


# Opening and closing


async def test_anonymous_clients_get_the_acls_and_quotas_of_the_user_which_has_no_secret(world):
    assert await apply_legacy(world, quotas={"producerByteRate": 1000}) == {}
    assert (may_write(world), may_write(world, "other")) == (True, False)
    assert world.kafka.quotas["legacy"] == {"producer_byte_rate": 1000}
    assert not lets_in(world, {"username": "legacy"}, "legacy"), "a certificate for the plain name is no login"
    assert (world.condition(LEGACY), world.message(LEGACY)) == (("True", "Ready"), "")
    assert "secretName" not in world.status(LEGACY)
    assert "closed" not in await check_cluster(world)


async def test_an_applied_user_changes_nothing(world):
    await apply_legacy(world)
    world.kubernetes.journal.clear()
    world.asked.clear()
    await world.settle(LEGACY)
    assert (world.writes, world.asked["CreateAcls"], world.asked["DeleteAcls"]) == ([], 0, 0)


async def test_the_listener_is_open_only_while_the_users_denials_are_in_place(world):
    world.kafka.add_acl("User:*", "Write", "Topic", "*")
    seen = []
    world.around_writes(after=lambda: seen.append(may_write(world, "salaries")))
    denial = {"resource": "Topic", "name": "salaries", "operations": ["Write"], "permission": "Deny"}
    await apply_legacy(world, acls=[denial])
    assert may_write(world)
    world.delete(LEGACY)
    await world.settle(LEGACY)
    assert not any(seen)
    assert not may_write(world)
    assert {acl.principal for acl in world.acls} == {"User:*"}


async def test_the_listener_waits_for_nodes_with_the_new_classes_and_is_not_closed_by_a_later_doubt(world):
    put_cluster(world, supported=False)
    await apply_legacy(world)
    assert not may_write(world)
    assert world.condition(LEGACY) == ("False", "OpenListenersPending")
    assert "demo-n-1" in world.message(LEGACY)
    assert "demo-n-1" in (await check_cluster(world))["closed"]
    before = world.get(CLUSTER)
    put_cluster(world)
    assert access_fields(before) != access_fields(world.get(CLUSTER)), "the User is woken"
    await world.settle(LEGACY)
    put_cluster(world, supported=False)
    await world.settle(LEGACY)
    assert "closed" not in await check_cluster(world)
    assert may_write(world)


@pytest.mark.parametrize("first", ["legacy", "other"])
async def test_a_listener_moves_to_another_user_whichever_is_reconciled_first(world, first):
    await apply_legacy(world)
    await apply_legacy(world, name="other")
    assert "no listener of" in world.message(LEGACY._replace(name="other"))
    put_cluster(world, "other")
    await world.settle(LEGACY._replace(name=first))
    assert MARK not in world.acls
    await world.settle(LEGACY, LEGACY._replace(name="other"))
    assert world.kafka.find_listener_user("plain") == "other"
    assert "no listener of" in world.message(LEGACY)


async def test_a_new_user_waits_until_the_cluster_has_applied_the_edit_that_names_it(world):
    await apply_legacy(world)
    await apply_legacy(world, name="other")
    other = LEGACY._replace(name="other")
    *others, plain = world.get(CLUSTER)["spec"]["listeners"]
    world.merge(CLUSTER, {"spec": {"listeners": [*others, plain | {"user": "other"}]}})
    await world.settle(LEGACY, other)
    assert not may_write(world)
    assert "hasn't applied the cluster's latest spec" in world.message(other)
    before = world.get(CLUSTER)
    put_cluster(world, "other")
    assert access_fields(before) != access_fields(world.get(CLUSTER)), "the User is woken"
    await world.settle(other)
    assert may_write(world)


async def test_a_paused_user_keeps_its_listener_until_the_listener_is_removed(world):
    await apply_legacy(world)
    await apply_legacy(world, annotations=PAUSED)
    await check_cluster(world)
    assert may_write(world)
    put_cluster(world, None)
    await world.settle(LEGACY)
    assert MARK not in world.acls


def _remove_by_force(world):
    world.delete(LEGACY, force=True)


def _replace_with_user_of_another_cluster(world):
    _remove_by_force(world)
    put_legacy(world, clusterRef={"name": "another"})


def _replace_with_user_of_another_namespace(world):
    _remove_by_force(world)
    world.put("User", "legacy", {"authentication": "None", "acls": BILLS})


def _refuse(world):
    (ready, *_) = world.status(LEGACY)["conditions"]
    world.merge(LEGACY, {"status": {"conditions": [{**ready, "status": "False", "reason": "Conflict"}]}})


def _replace_with_user_of_another_principal(world):
    _remove_by_force(world)
    put_legacy(world, userName="another")


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (_remove_by_force, "User legacy doesn't exist in namespace kafka"),
        (_replace_with_user_of_another_namespace, "User legacy doesn't exist in namespace kafka"),
        (_replace_with_user_of_another_cluster, "kafka/another"),
        (_replace_with_user_of_another_principal, "User legacy isn't ready yet"),
        (lambda world: world.delete(LEGACY), "User legacy is being deleted"),
        (lambda world: put_legacy(world, "TLS"), "User legacy has authentication: TLS"),
        (lambda world: put_cluster(world, "typo"), "User typo doesn't exist"),
        (_refuse, "was rejected with the reason Conflict"),
    ],
)
async def test_the_cluster_closes_a_listener_without_the_help_of_its_user_and_says_why(world, change, why):
    await apply_legacy(world)
    change(world)
    assert why in (await check_cluster(world))["closed"]
    assert MARK not in world.acls
    assert why in diagnose(world)["OpenListenerClosed"]


async def test_a_user_that_the_index_does_not_have_yet_keeps_its_listener(world):
    await apply_legacy(world)
    world.context.index.replace("User", [])
    await check_cluster(world)
    assert may_write(world)


async def test_the_cluster_hears_of_its_listeners_user_and_has_a_deleted_mark_written_again(world):
    OpenListenerWatch(world.context)
    put_legacy(world, name="unrelated")
    assert CLUSTER not in world.woken
    put_legacy(world)
    assert CLUSTER in world.woken
    await world.settle(LEGACY)
    world.remove_acls([MARK])
    world.woken.clear()
    await check_cluster(world)
    assert LEGACY in world.woken
    await world.settle(LEGACY)
    assert may_write(world)


async def test_a_mark_that_kubernetes_has_forgotten_is_removed_and_is_no_orphan(world):
    await apply_legacy(world)
    forgotten = ListenerMark("old", "gone").acl
    world.add_acls([forgotten])
    orphans = OrphanedAccess(world.context)
    for _ in range(2):
        notes = await orphans.remove_due(world.resource(CLUSTER), await world.admin())
        world.now += timedelta(minutes=5)
    assert notes == []
    assert forgotten not in world.acls
    assert may_write(world)


async def test_a_user_that_is_restored_without_its_status_gets_its_listener_back(world):
    await apply_legacy(world)
    _remove_by_force(world)
    await check_cluster(world)
    assert not may_write(world)
    await apply_legacy(world)
    assert may_write(world)


async def test_a_principal_of_somebody_else_is_not_opened(world):
    world.kafka.add_acl("User:legacy", "Write", "Topic", "bills")
    assert isinstance(await world.try_reconcile(put_legacy(world)), UserError)
    assert not may_write(world)


async def test_a_standby_opens_the_listener_only_after_its_promotion(world):
    make_standby(world)
    await apply_legacy(world)
    assert MARK not in world.acls
    assert "standby" in (await check_cluster(world))["closed"]
    make_standby(world, "Completed")
    await world.settle(LEGACY)
    assert may_write(world)


def test_marks_are_not_archived():
    assert select_recorded_acls([MARK]) == []


async def test_the_chart_closes_a_listener_that_was_open(world):
    await apply_legacy(world)
    world.context.settings = dataclasses.replace(world.context.settings, allow_open_listeners=False)
    await world.settle(LEGACY)
    assert not may_write(world)
    assert "allowOpenListeners" in world.message(LEGACY)
    assert "allowOpenListeners" in (await check_cluster(world))["closed"]


async def test_a_tenant_can_neither_take_the_listeners_principal_nor_close_the_listener(world):
    put_cluster(world, tenants=[{"namespace": "ns", "prefixes": ["leg"]}])
    await apply_legacy(world)
    rival = world.put("User", "legacy", {"authentication": "TLS"})
    assert "belongs to" in (await world.try_reconcile(rival)).message
    world.delete(rival)
    await world.settle(rival)
    await check_cluster(world)
    assert may_write(world)


async def test_backpressure_slows_anonymous_clients_and_releases_them(world):
    await apply_legacy(world, quotas={"producerByteRate": 8000})
    wanted = {"users": [{"name": "legacy"}], "minBytesPerSecond": 1024}
    group = world.put("ConsumerGroup", "g", {"topics": ["bills"], "backpressure": wanted}, namespace="kafka")
    limit = {"name": "legacy", "namespace": "kafka", "bytesPerSecond": 4000, "measuredBytesPerSecond": 8000}
    state = {"users": [limit], "cause": "Lag", "until": format_time(world.now + timedelta(minutes=10))}
    world.merge(group, {"status": {"backpressure": state}})
    await world.settle(LEGACY)
    assert (world.kafka.quotas["legacy"], may_write(world)) == ({"producer_byte_rate": 4000}, True)
    world.delete(group)
    await world.settle(LEGACY)
    assert world.kafka.quotas["legacy"] == {"producer_byte_rate": 8000}


async def test_a_hold_protects_a_topic_from_anonymous_clients_that_may_do_everything(world):
    world.add_acls(topic_deny_acls("bills"))
    await apply_legacy(world, acls=[{"resource": "Topic", "name": "*", "operations": ["All"]}])
    may_delete = {name: world.kafka.allows_anonymously("plain", "Delete", "Topic", name) for name in ("bills", "other")}
    assert may_delete == {"bills": False, "other": True}


# Credentials


@pytest.mark.parametrize("way", ["TLS", SCRAM])
@pytest.mark.parametrize("lives", range(8))
async def test_old_credentials_end_before_the_listener_opens_and_never_come_back(world, way, lives):
    old = await apply_legacy(world, way)
    put_legacy(world)
    world.lives = lives
    try:
        await world.reconcile(LEGACY)
    except KilledError:
        assert not (may_write(world) and lets_in(world, old, "legacy"))
    world.lives = None
    world.restart()
    assert await apply_legacy(world) == {}
    assert (may_write(world), lets_in(world, old, "legacy"), world.kafka.credentials) == (True, False, {})
    assert "LoginEnded" in world.facts

    new = await apply_legacy(world, way)
    assert (may_write(world), lets_in(world, old, "legacy"), lets_in(world, new, "legacy")) == (False, False, True)
    assert not world.status(LEGACY).get("formerLogins")


async def test_tokens_end_when_the_user_gives_up_authentication(world):
    listeners = [
        *world.get(CLUSTER)["spec"]["listeners"],
        {"name": "sa", "port": 9095, "authentication": "ServiceAccount"},
    ]
    served = [*world.status(CLUSTER)["listeners"], {"name": "sa", "bootstrapServers": "kafka:1"}]
    world.merge(CLUSTER, {"spec": {"listeners": listeners}, "status": {"listeners": served}})
    await apply_legacy(world, "ServiceAccount", serviceAccountName="app")
    assert "Token:legacy" in {acl.principal for acl in world.acls}
    (support,) = world.status(CLUSTER)["conditions"]
    applied = support | {"observedGeneration": world.get(CLUSTER)["metadata"]["generation"]}
    world.merge(CLUSTER, {"status": {"conditions": [applied]}})
    assert await apply_legacy(world) == {}
    assert "Token:legacy" not in {acl.principal for acl in world.acls}
    assert "tokens" not in world.status(LEGACY)
    assert may_write(world)


async def test_anonymous_clients_never_meet_the_acls_that_the_user_gets_with_credentials(world):
    await apply_legacy(world)
    seen = []
    world.around_writes(after=lambda: seen.append(may_write(world, "salaries")))
    await apply_legacy(world, "TLS", acls=[{"resource": "Topic", "name": "salaries", "operations": ["Write"]}])
    assert seen
    assert not any(seen)


@pytest.mark.parametrize("request_", ["rotate", "revoke"])
async def test_a_request_for_new_credentials_is_refused_with_the_listeners_name(world, request_):
    await apply_legacy(world)
    why = explain_refused_request(world.resource(LEGACY), world.resource(CLUSTER), revoke=request_ == "revoke")
    assert "listener plain" in why
    await apply_legacy(world, annotations={f"sluice.dev/{request_}": "1"})
    assert world.status(LEGACY)["ignoredRequests"] == {f"sluice.dev/{request_}": "1"}
    assert why in world.message(LEGACY)
    assert may_write(world)


async def test_a_user_that_no_listener_could_name_is_refused(world):
    foreign = world.put("User", "legacy", {"authentication": "None", "acls": BILLS})
    assert "cluster's own namespace" in (await world.try_reconcile(foreign)).message
    external = make_login_world()
    put_external_cluster(external)
    assert "is external" in (await external.try_reconcile(put_legacy(external))).message
    assert world.acls == external.acls == set()


async def test_without_keys_the_user_says_that_its_old_credentials_remain():
    world = make_login_world()
    old = await apply_legacy(world, "TLS")
    error = await world.try_reconcile(put_legacy(world))
    assert isinstance(error, WaitingError)
    assert "to enable key rotation" in error.message
    assert "previous credentials remain valid" in error.message
    assert lets_in(world, old, "legacy")


async def test_acls_that_brokers_ignore_on_an_open_listener_are_named(world):
    acls = [
        {"resource": "Cluster", "operations": ["Alter", "Describe"]},
        {"resource": "Topic", "name": "__consumer_offsets", "operations": ["Read"]},
        {"resource": "Group", "name": "sluice-", "pattern": "Prefixed", "operations": ["Read"]},
        {"resource": "Topic", "name": "sluice-audit", "operations": ["Read"], "permission": "Deny"},
        {"resource": "Topic", "name": "*", "operations": ["All"]},
    ]
    await apply_legacy(world, acls=acls)
    message = world.message(LEGACY)
    assert "Cluster doesn't allow Alter on" in message
    assert "Topic __consumer_offsets has no effect" in message
    assert "Group sluice- has no effect" in message
    assert message.count("the ACL on") == 3


# The way out


async def test_the_last_client_is_listed_until_a_week_after_it_has_left(world):
    await apply_legacy(world)
    client = world.kafka.connect_anonymously("plain", "10.0.0.7", 1)
    connected = await check_cluster(world)
    assert "in use by 10.0.0.7" in diagnose(world)["OpenListener"]
    assert await check_cluster(world, days=8) == connected, "a client that stays causes no write"
    client.close()
    left = await check_cluster(world, hours=1)
    assert left["clients"] == [{"address": "10.0.0.7", "lastUsed": "2026-03-10T12:00:00Z"}]
    assert await check_cluster(world, minutes=29) == left
    assert (await check_cluster(world, days=6))["clients"] == left["clients"]
    assert "hasn't confirmed a full week" in diagnose(world)["OpenListener"]
    unused = await check_cluster(world, days=1, minutes=1)
    assert "for a week (since 2026-03-10T12:00:00Z)" in diagnose(world)["OpenListenerUnused"]
    assert await check_cluster(world, minutes=29) == unused


async def test_a_client_that_came_while_no_operator_ran_prevents_the_claim(world):
    await apply_legacy(world)
    await check_cluster(world)
    world.now += timedelta(days=3)
    world.kafka.connect_anonymously("plain", "10.0.0.7", 2).close()
    world.now += timedelta(days=5)
    assert "OpenListenerUnused" not in diagnose(world), "a status doesn't age into a claim"
    assert "confirmedAt" not in await check_cluster(world)


async def test_a_claim_that_no_operator_renews_is_no_longer_made(world):
    await apply_legacy(world)
    await check_cluster(world)
    await check_cluster(world, days=8)
    assert "OpenListenerUnused" in diagnose(world)
    world.now += timedelta(hours=3)
    assert "the operator hasn't checked it since then" in diagnose(world)["OpenListener"]


async def test_a_broker_that_is_down_or_has_forgotten_its_clients_is_no_evidence(world):
    await apply_legacy(world)
    await check_cluster(world)
    assert "confirmedAt" in await check_cluster(world, days=8)
    world.kafka.stop_broker(2)
    assert not {"confirmedAt", "unusedSince"} & (await check_cluster(world, minutes=1)).keys()
    assert "not all brokers have reported" in diagnose(world)["OpenListener"]
    world.kafka.start_broker(2)
    assert "confirmedAt" in await check_cluster(world, minutes=1), "the week continues after a short gap"
    world.kafka.stop_broker(2)
    world.now += timedelta(hours=2)
    world.kafka.start_broker(2)
    assert "confirmedAt" not in await check_cluster(world, days=6)
    assert "confirmedAt" in await check_cluster(world, days=2)


async def test_the_time_as_a_standby_does_not_count_towards_the_week(world):
    make_standby(world)
    await check_cluster(world)
    assert "confirmedAt" not in await check_cluster(world, days=30)
    make_standby(world, "Completed")
    assert "confirmedAt" not in await check_cluster(world, days=1)


async def test_a_long_list_of_clients_says_that_it_is_cut_off(world):
    for number in range(25):
        world.kafka.connect_anonymously("plain", f"10.0.0.{number}", 0)
    assert len((await check_cluster(world))["clients"]) == 20
    assert "only the first 20 addresses" in diagnose(world)["OpenListener"]
