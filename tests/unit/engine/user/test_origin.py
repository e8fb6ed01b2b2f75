"""Users whose MessagingCluster leads to another Kafka, or no longer allows them: strangers' principals stay."""

import base64
import hashlib
from datetime import UTC, datetime
from typing import Any

import pytest

from harness.simulated_engine.world import ADDRESS, CLUSTER, World, keep_unknown_fields, until
from sluice.api.objects import Key, parse
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.user.adoption import is_created_by_sluice
from sluice.engine.user.reconciler import UserReconciler
from sluice.engine.user.secret import UserSecret
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.kube.pki import issue_certificate, make_authority
from tests.unit.engine.user.foreign_principals import (
    ALICE,
    SPEC,
    add_foreign_principal,
    assert_untouched,
    make_user,
    password,
    secret_of,
)
from tests.unit.engine.user.users import find_mechanisms, lead_elsewhere, set_password

FIRST_RELEASE = "2026-01-05T00:00:00Z"
"""When the first release found a User ready."""


@pytest.fixture
def world() -> World:
    return World(UserReconciler)


def as_the_first_release_wrote_it(world: World, key: Key, *, ready: str = "True", since: str = FIRST_RELEASE) -> None:
    """Neither status nor Secret name a Kafka."""
    body = world.get(key)
    del body["status"]["clusterId"]
    for condition in body["status"]["conditions"]:
        condition |= {"status": ready, "lastTransitionTime": since}
    world.store(body)
    stored = secret_of(world)
    annotations = stored["metadata"]["annotations"]
    del annotations["sluice.dev/cluster-id"]
    digest = hashlib.sha256(f"{key.name}:{password(world)}".encode()).hexdigest()
    annotations["sluice.dev/scram-applied"] = digest[:16]
    world.kubernetes.put(stored)


# Another Kafka behind the same name


async def test_a_strangers_principal_in_another_kafka_is_left_alone(world: World) -> None:
    key = await make_user(world)
    lead_elsewhere(world)
    add_foreign_principal(world)
    await assert_untouched(world, key)
    world.delete(key)
    await world.settle(key)
    assert world.kafka.accepts("alice", "of a stranger"), "nor does the User take it along"
    [told] = world.find_events("PrincipalKept")
    assert "User:alice keeps its passwords (SCRAM) and ACLs" in told


async def test_another_kafka_without_the_principal_gets_it_with_the_same_password(world: World) -> None:
    key = await make_user(world)
    kept = password(world)
    lead_elsewhere(world)
    await world.settle(key)
    assert world.kafka.accepts("alice", kept)
    assert password(world) == kept
    assert world.status(key)["clusterId"] == "another"


async def test_users_that_moved_to_another_kafka_with_their_passwords_go_on(world: World) -> None:
    key = await make_user(world)
    lead_elsewhere(world)
    set_password(world, "alice", password(world))
    world.kafka.acls[:] = []
    world.add_acls({ALICE})
    await world.settle(key)
    assert world.kafka.accepts("alice", password(world))


# Statuses and Secrets of the first release


async def test_a_user_that_was_ready_goes_on_though_nothing_names_its_kafka(world: World) -> None:
    key = await make_user(world)
    as_the_first_release_wrote_it(world, key)
    world.asked.clear()
    await world.settle(key)
    assert world.password_clients == world.asked["AlterUserScramCredentials"] == 0
    assert world.status(key)["clusterId"] == "cluster"
    assert secret_of(world)["metadata"]["annotations"]["sluice.dev/cluster-id"] == "cluster"
    world.asked.clear()
    await world.settle(key)
    assert world.asked["AlterUserScramCredentials"] == 0


async def test_a_user_that_was_not_ready_is_known_by_its_password(world: World) -> None:
    key = await make_user(world)
    as_the_first_release_wrote_it(world, key, ready="False", since="2026-01-20T00:00:00Z")
    await world.settle(key)
    assert world.password_clients == 1
    assert world.status(key)["clusterId"] == "cluster"


async def test_a_user_whose_password_can_not_be_tried_now_keeps_no_acls_when_it_is_deleted(world: World) -> None:
    key = await make_user(world)
    as_the_first_release_wrote_it(world, key, ready="False")
    world.network.add("c:1", world.kafka)  # its connections stay, and it takes no new ones
    world.network.remove(ADDRESS)
    assert isinstance(await world.try_reconcile(key), KafkaUnreachableError)
    world.delete(key)
    assert isinstance(await world.try_reconcile(key), WaitingError)
    world.network.add(ADDRESS, world.kafka)
    await world.settle(key)
    assert not world.acls
    assert not find_mechanisms(world, "alice")


@pytest.mark.parametrize(("ready", "since"), [("True", FIRST_RELEASE), ("False", "2026-01-20T00:00:00Z")])
async def test_an_old_status_proves_nothing_in_a_kafka_that_came_after_it(world: World, ready: str, since: str) -> None:
    key = await make_user(world)
    as_the_first_release_wrote_it(world, key, ready=ready, since=since)
    lead_elsewhere(world, day=10)
    add_foreign_principal(world)
    await assert_untouched(world, key)


@pytest.mark.parametrize("same", [True, False])
async def test_a_cluster_that_sluice_runs_is_known_by_its_authority(same: bool) -> None:
    world, now = World.empty(), datetime(2026, 2, 1, tzinfo=UTC)
    authorities = [make_authority(name, now).cert_pem for name in ("former", "present", "another")]
    world.kubernetes.put(secret("demo-ca-cert", {"ca.crt": "\n".join(authorities[:2])}))
    held = UserSecret(
        "alice-kafka", secret("alice-kafka", {"username": "alice", "ca.crt": authorities[0 if same else 2]})
    )
    user = found("User", "ns", {"clusterRef": {"name": "demo"}})
    assert await is_created_by_sluice(world.context, own("ns"), user, [held], "cluster") is same


def found(kind: str, namespace: str, spec: dict[str, Any], name: str = "alice") -> Any:
    metadata = {"name": name, "namespace": namespace, "uid": "u", "creationTimestamp": "2026-01-10T00:00:00Z"}
    return parse({"kind": kind, "metadata": metadata, "spec": spec})


def own(namespace: str) -> Any:
    """A cluster that Sluice runs."""
    pool = {"name": "a", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}
    return found("MessagingCluster", namespace, {"nodePools": [pool]}, "demo")


def secret(name: str, values: dict[str, str]) -> dict[str, Any]:
    data = {key: base64.b64encode(value.encode()).decode() for key, value in values.items()}
    return {"kind": "Secret", "metadata": {"namespace": "ns", "name": name}, "data": data}


@pytest.mark.parametrize(("name", "same"), [("alice", True), ("mallory", False)])
async def test_elsewhere_only_good_credentials_show_whose_a_principal_is(name: str, same: bool) -> None:
    world, now = World.empty(), datetime(2026, 2, 1, tzinfo=UTC)
    authority = make_authority("clients", now)
    world.kubernetes.put(secret("demo-clients-issuer", {"ca.crt": authority.cert_pem, "ca.key": authority.key_pem}))
    pair = issue_certificate(authority, name, (), now)
    written = secret("alice-kafka", {"username": "alice", "user.crt": pair.cert_pem, "user.key": pair.key_pem})
    written["metadata"]["annotations"] = {"sluice.dev/cluster-id": "cluster"}
    cluster, user = own("ns"), found("User", "elsewhere", {"clusterRef": {"name": "demo", "namespace": "ns"}})
    ours = await is_created_by_sluice(world.context, cluster, user, [UserSecret("alice-kafka", written)], "cluster")
    assert ours is same


async def test_a_secret_that_somebody_else_wrote_takes_no_principal_over(world: World) -> None:
    add_foreign_principal(world)
    forged = secret("alice-kafka", {"username": "alice", "password": "guessed"})
    forged["metadata"]["annotations"] = {"sluice.dev/user": "ns/alice", "sluice.dev/cluster-id": "cluster"}
    world.kubernetes.put(forged)
    await assert_untouched(world, world.put("User", "alice", SPEC))


# A password that somebody has changed in Kafka


async def test_a_password_changed_in_kafka_becomes_that_of_the_secret_again(world: World) -> None:
    key = await make_user(world)
    set_password(world, "alice", "by hand", iterations=4096)
    await world.settle(key)
    assert world.kafka.accepts("alice", password(world))
    world.asked.clear()
    await world.settle(key)
    assert world.asked["AlterUserScramCredentials"] == 0


# A namespace that is no longer allowed


async def test_a_namespace_that_is_no_longer_allowed_loses_its_acls_until_it_is_again(world: World) -> None:
    key = await make_user(world)
    kept = password(world)
    world.cluster([])
    result = await world.try_reconcile(key)
    assert isinstance(result, WaitingError)
    assert result.reason is Reason.CLUSTER_REFUSES_NAMESPACE
    assert "no ACLs, passwords or quotas" in result.message
    assert world.acls == set()
    assert not find_mechanisms(world, "alice")
    assert password(world) == kept
    assert [(name, reason) for name, reason, _ in world.events] == [("alice", "ClusterRefusesNamespace")]
    world.asked.clear()
    await world.reconcile(key)
    assert not world.asked, "there is nothing left to look for"
    world.cluster(["ns"])
    await world.settle(key)
    assert world.acls == {ALICE}
    assert world.kafka.accepts("alice", kept)


async def reconcile_all(world: World) -> None:
    """Have the operator's queue reconcile everything."""
    async with world.run_loop() as loop:
        await until(lambda: loop.idle)


async def test_a_paused_user_keeps_its_acls_only_as_long_as_its_namespace_is_allowed(world: World) -> None:
    key = await make_user(world)
    world.put("User", "alice", {**SPEC, "acls": []}, annotations={"sluice.dev/paused": "true"})
    await reconcile_all(world)
    assert world.condition(key) == ("True", "Paused")
    assert world.acls == {ALICE}
    world.cluster([])
    await reconcile_all(world)
    assert world.condition(key) == ("False", "ClusterRefusesNamespace")
    assert world.acls == set()
    assert not find_mechanisms(world, "alice")


async def test_a_user_that_never_got_ready_loses_the_acls_that_it_has(world: World) -> None:
    world.kafka.refuses["AlterClientQuotas"] = "POLICY_VIOLATION"
    key = world.put("User", "alice", {**SPEC, "quotas": {"producerByteRate": 1}})
    assert isinstance(await world.try_reconcile(key), KafkaRefusedError)
    assert world.acls == {ALICE}
    world.cluster([])
    await world.reconcile(key)
    assert world.acls == set()
    assert not find_mechanisms(world, "alice")


async def test_a_user_without_a_secret_knows_its_acls_after_an_interruption(world: World) -> None:
    spec = {**SPEC, "authentication": "External", "quotas": {"producerByteRate": 1}}
    world.kafka.refuses["AlterClientQuotas"] = "POLICY_VIOLATION"
    key = world.put("User", "alice", spec, namespace=CLUSTER.namespace)
    assert isinstance(await world.try_reconcile(key), KafkaRefusedError)
    world.kafka.refuses.clear()
    assert world.acls == {ALICE}
    world.restart()
    await world.settle(key)
    assert world.kafka.quotas["alice"] == {"producer_byte_rate": 1.0}


async def test_who_has_the_name_since_then_keeps_it(world: World) -> None:
    key = await make_user(world)
    world.cluster([])
    await world.reconcile(key)
    add_foreign_principal(world)
    world.cluster(["ns"])
    await assert_untouched(world, key)


async def test_who_has_the_name_through_another_messagingcluster_keeps_it(world: World) -> None:
    previous = await make_user(world)
    spec = world.get(CLUSTER)["spec"]
    world.put("MessagingCluster", "renamed", spec, namespace="kafka")
    there = {"clusterRef": {"namespace": "kafka", "name": "renamed"}, "adoptExisting": True}
    heir = world.put("User", "alice", {**SPEC, **there}, namespace="kafka")
    await world.settle(heir)
    kept = password(world, "kafka")
    world.delete(previous)
    await world.settle(previous)
    assert not world.exists(previous)
    assert world.acls == {ALICE}
    assert "SCRAM-SHA-512" in find_mechanisms(world, "alice")
    assert world.kafka.accepts("alice", kept)
    world.delete(heir)
    await world.settle(heir)
    assert not world.acls, "nobody has it any more"


async def test_acls_that_can_not_be_taken_now_are_taken_later(world: World) -> None:
    key = await make_user(world)
    world.cluster([])
    world.kafka.unreachable = True
    result = await world.try_reconcile(key)
    assert isinstance(result, WaitingError)
    assert "still has access to Kafka" in result.message
    world.kafka.unreachable = False
    await world.reconcile(key)
    assert world.acls == set()


@pytest.mark.parametrize("trouble", ["gone", "going", "unreadable", "allows it by now", "a later release's"])
async def test_a_cluster_that_can_not_say_whom_it_allows_takes_nobodys_acls(world: World, trouble: str) -> None:
    key = await make_user(world)
    body = world.get(CLUSTER)
    if trouble in ("gone", "unreadable"):
        if trouble == "gone":
            world.context.index.remove(CLUSTER, body["metadata"]["uid"])
        else:
            body["spec"] |= {"allowedNamespaces": [], "external": {}}
            world.store(body)
    else:  # only what the operator knows is old
        world.cluster([])
        changes = {
            "a later release's": {"spec": {"allowedNamespaceSelector": {}}},
            "going": {"metadata": {"deletionTimestamp": "2026-02-01T00:00:00Z", "finalizers": ["sluice.dev/cluster"]}},
            "allows it by now": {"spec": {"allowedNamespaces": ["ns"]}},
        }
        keep_unknown_fields(world.kubernetes, "MessagingCluster")
        world.kubernetes.merge(*CLUSTER, changes[trouble])
    assert isinstance(await world.try_reconcile(key), WaitingError)
    assert world.acls == {ALICE}
    assert find_mechanisms(world, "alice")
