"""The stand-in for Strimzi reverts in a real API server and a real Kafka cluster what Strimzi's operators revert."""

import asyncio
import uuid

import pytest

from harness.integration.replay_world import guarded_broker
from harness.local_kubernetes.embedded import binaries
from harness.scenarios.kubectl import Kubectl, condition
from harness.strimzi.certificates import create_ca
from harness.strimzi.strimzi_cluster_operator import ClusterOperatorStandIn
from harness.strimzi.strimzi_entity_operator import EntityOperatorStandIn
from harness.strimzi.strimzi_objects import (
    CLUSTER,
    GROUP,
    OF_CLUSTER,
    PAUSE,
    patch_object,
    render_secret,
    render_service,
)
from harness.strimzi.strimzi_stand_in import BOOTSTRAP, install_strimzi_kinds
from harness.waiting import wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.kafka_types import AclBinding

CA_SECRET = f"{CLUSTER}-cluster-ca"
DISOWN = {"metadata": {"ownerReferences": None}}
BILLING = {
    "authentication": {"type": "scram-sha-512"},
    "authorization": {"acls": [{"resource": {"type": "topic", "name": "orders"}, "operations": ["Read"]}]},
}


@pytest.fixture(scope="module")
def super_user(tmp_path_factory):
    """A broker that no other tests share, because the stand-in deletes the ACLs and passwords of unknown users."""
    with guarded_broker(tmp_path_factory.mktemp("strimzi") / "cluster") as cluster:
        yield ConnectionSettings(bootstrap_servers=(cluster.bootstrap,))


@pytest.fixture(scope="module")
def clients_ca():
    return create_ca("clients-ca")


@pytest.fixture
def space(kubeconfig):
    kubectl = Kubectl(binaries.kubectl(), kubeconfig, f"strimzi-{uuid.uuid4().hex[:8]}")
    kubectl.run("create", "namespace", kubectl.namespace)
    with install_strimzi_kinds(kubectl):
        yield kubectl


def create(space, kind, name, spec):
    metadata = {"name": name, "labels": OF_CLUSTER}
    space.apply({"apiVersion": f"{GROUP}/v1", "kind": kind, "metadata": metadata, "spec": spec})
    return space.get(kind, name)


def ask(settings, request):
    async def run():
        admin = KafkaAdmin(settings)
        try:
            return await request(admin)
        finally:
            await admin.close()

    return asyncio.run(run())


def has_owner(space, secret):
    return "ownerReferences" in space.get("secret", secret)["metadata"]


def test_the_service_and_owner_references_are_reverted_until_a_reconciliation_starts_after_the_pause(space):
    kafka = create(space, "Kafka", CLUSTER, {})
    service, secret = render_service(BOOTSTRAP, kafka, [9092]), render_secret(CA_SECRET, kafka, {"ca.key": "key"})
    operator = ClusterOperatorStandIn(space, [service, secret])
    operator.begin_reconciliation()()

    def take_over():
        space.delete("service", BOOTSTRAP)
        space.apply(service | {"metadata": {"name": BOOTSTRAP}, "spec": service["spec"] | {"selector": {"is": "new"}}})
        patch_object(space, secret, DISOWN)

    finish = operator.begin_reconciliation()
    space.run("annotate", "kafka", CLUSTER, f"{PAUSE}=true")
    take_over()
    finish()
    assert space.get("service", BOOTSTRAP)["spec"]["selector"] == service["spec"]["selector"]
    assert has_owner(space, CA_SECRET)
    assert not condition(space.get("kafka", CLUSTER), "ReconciliationPaused")

    take_over()
    operator.begin_reconciliation()()
    assert condition(space.get("kafka", CLUSTER), "ReconciliationPaused")
    assert space.get("service", BOOTSTRAP)["spec"]["selector"] == {"is": "new"}
    assert not has_owner(space, CA_SECRET)


def test_topic_settings_are_reverted_unless_the_kafka_topic_itself_is_paused_or_unmanaged(
    space, super_user, clients_ca
):
    names = ["managed", "paused", "unmanaged"]
    operator = EntityOperatorStandIn(space, super_user, clients_ca, has_authorizer=True)
    for name in names:
        create(space, "KafkaTopic", name, {"partitions": 1, "config": {"cleanup.policy": "compact"}})
    operator.reconcile()

    def wait_for_settings(expected):
        def read():
            found = ask(super_user, lambda admin: admin.describe_topic_configs(dict.fromkeys(names)))
            return {name: {key: one.value for key, one in found[name].items() if one.overridden} for name in found}

        wait_until(lambda: read() == expected, lambda: f"{expected} instead of {read()}")

    wait_for_settings({name: {"cleanup.policy": "compact"} for name in names})
    changed = {name: {"cleanup.policy": "delete", "retention.ms": "-1"} for name in names}
    ask(super_user, lambda admin: admin.alter_topic_configs(changed))
    wait_for_settings(changed)
    create(space, "Kafka", CLUSTER, {})
    space.run("annotate", f"kafka/{CLUSTER}", "kafkatopic/paused", f"{PAUSE}=true")
    space.run("annotate", "kafkatopic/unmanaged", "strimzi.io/managed=false")

    operator.reconcile()
    wait_for_settings(changed | {"managed": {"cleanup.policy": "compact"}})


def test_unknown_users_lose_their_acls_and_passwords_and_a_secret_follows_its_kafka_user(space, super_user, clients_ca):
    operator = EntityOperatorStandIn(space, super_user, clients_ca, has_authorizer=True)
    create(space, "KafkaUser", "billing", BILLING)
    operator.reconcile()
    allowed = AclBinding("Topic", "orders", "Literal", "User:billing", "*", "Read", "Allow")
    closed = AclBinding("Topic", "*", "Literal", "User:*", "*", "Write", "Deny")

    def wait_for_access(acls, passwords):
        def read():
            return ask(super_user, KafkaAdmin.describe_acls), set(ask(super_user, KafkaAdmin.all_passwords))

        wait_until(lambda: read() == (acls, passwords), lambda: f"{acls} and {passwords} instead of {read()}")

    ask(super_user, lambda admin: admin.create_acls([closed]))
    ask(super_user, lambda admin: admin.upsert_scram("stranger", "password"))
    wait_for_access({allowed, closed}, {"billing", "stranger"})
    secret = space.get("secret", "billing")
    patch_object(space, secret, DISOWN)

    operator.reconcile()
    wait_for_access({allowed}, {"billing"})
    assert has_owner(space, "billing")
    assert space.get("secret", "billing")["data"] == secret["data"]

    space.run("annotate", "kafkauser/billing", f"{PAUSE}=true")
    patch_object(space, secret, DISOWN)
    operator.reconcile()
    wait_for_access({allowed}, {"billing"})
    assert not has_owner(space, "billing")

    space.delete("kafkauser", "billing")
    operator.reconcile()
    assert space.get("secret", "billing") is None


def test_a_kafka_user_with_acls_gets_no_secret_without_an_authorizer(space, super_user, clients_ca):
    create(space, "KafkaUser", "reports", BILLING)
    EntityOperatorStandIn(space, super_user, clients_ca, has_authorizer=False).reconcile()
    assert condition(space.get("kafkauser", "reports"), "NotReady")
    assert space.get("secret", "reports") is None
