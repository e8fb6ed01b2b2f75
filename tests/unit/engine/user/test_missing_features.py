"""Users on a Kafka that lacks passwords, quotas or ACLs: only a User that asks for one of these is refused."""

import pytest

from harness.simulated_engine.world import CLUSTER, World
from sluice.engine.user.reconciler import UserReconciler
from sluice.engine.user.revocation import REVOKED
from sluice.kafka.errors import KafkaRefusedError
from tests.unit.engine.user.users import find_mechanisms, set_password

READS = [{"resource": "Topic", "name": "orders", "operations": ["Read"]}]
ACLS_ONLY = {"authentication": "External", "acls": READS}
WITH_PASSWORD = {"authentication": "SCRAM-SHA-512", "acls": READS}
WITH_QUOTA = ACLS_ONLY | {"quotas": {"producerByteRate": 1024}}
PASSWORDS = ("DescribeUserScramCredentials", "AlterUserScramCredentials")
QUOTAS = ("DescribeClientQuotas", "AlterClientQuotas")


def put_user(world, name, spec):
    return world.put("User", name, spec, namespace=CLUSTER.namespace)


def remove(kafka, requests):
    kafka.unsupported.update(requests)


def deny(kafka, requests):
    kafka.refuses.update(dict.fromkeys(requests, "CLUSTER_AUTHORIZATION_FAILED"))


@pytest.mark.parametrize(
    ("restrict", "requests", "asking", "words"),
    [
        (remove, PASSWORDS, WITH_PASSWORD, "passwords need the requests DescribeUserScramCredentials"),
        (remove, QUOTAS, WITH_QUOTA, "quotas need the requests DescribeClientQuotas"),
        (deny, PASSWORDS, WITH_PASSWORD, "SCRAM credentials: Sluice's own user isn't authorized"),
        (deny, QUOTAS, WITH_QUOTA, "quotas: Sluice's own user isn't authorized"),
    ],
)
async def test_a_user_with_only_acls_comes_and_goes_beside_one_that_is_refused(restrict, requests, asking, words):
    world = World(UserReconciler)
    restrict(world.kafka, requests)
    plain, refused = put_user(world, "plain", ACLS_ONLY), put_user(world, "asking", asking)
    error = (await world.reconcile(plain, refused))[refused]
    assert isinstance(error, KafkaRefusedError)
    assert words in error.message
    assert world.condition(plain) == ("True", "Ready")
    assert ("doesn't let Sluice read quotas" in world.message(plain)) == (restrict is deny and requests == QUOTAS)
    assert {acl.principal for acl in world.acls} == {"User:plain"}
    assert not world.find_keys("Secret", CLUSTER.namespace), "a password that Kafka doesn't know would mislead"
    world.delete(plain)
    await world.settle(plain)
    assert not world.exists(plain)
    assert not world.acls


async def test_without_requests_for_acls_a_user_still_gets_its_password():
    world = World(UserReconciler)
    remove(world.kafka, ("DescribeAcls", "CreateAcls", "DeleteAcls"))
    plain, refused = put_user(world, "plain", WITH_PASSWORD | {"acls": []}), put_user(world, "asking", ACLS_ONLY)
    assert "ACLs need the requests DescribeAcls" in (await world.reconcile(plain, refused))[refused].message
    assert find_mechanisms(world, "plain") == {"SCRAM-SHA-512"}


@pytest.mark.parametrize("restrict", [remove, deny])
async def test_a_deleted_user_loses_its_acls_and_stays_while_its_password_cant_be_seen(restrict):
    world = World(UserReconciler)
    key = put_user(world, "shop", WITH_PASSWORD)
    await world.settle(key)
    restrict(world.kafka, PASSWORDS)
    await world.context.clusters.forget(CLUSTER)
    world.delete(key)
    await world.reconcile(key)
    assert not world.acls
    assert world.exists(key)
    world.kafka.refuses.clear()
    world.kafka.unsupported.clear()
    await world.context.clusters.forget(CLUSTER)
    await world.settle(key)
    assert not find_mechanisms(world, "shop")


@pytest.mark.parametrize("restrict", [remove, deny])
async def test_a_password_is_revoked_on_a_kafka_without_quotas(restrict):
    world = World(UserReconciler)
    restrict(world.kafka, QUOTAS)
    spec = world.get(CLUSTER)["spec"] | {"keys": {"users": {}}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    key = put_user(world, "shop", WITH_PASSWORD)
    await world.settle(key)
    (leaked,) = world.kafka.credentials
    world.merge(key, {"metadata": {"annotations": {"sluice.dev/revoke": "1"}}})
    await world.settle(key)
    assert world.status(key)["revoke"] == "1"
    assert not find_mechanisms(world, leaked)
    successor = world.status(key)["login"]["name"]
    assert sorted(acl.principal for acl in world.acls) == ["LastRevocation:shop", f"User:{successor}"]


@pytest.mark.parametrize("restrict", [remove, deny])
async def test_a_revocation_is_not_reported_as_done_while_the_password_cant_be_seen(restrict):
    world = World(UserReconciler)
    spec = world.get(CLUSTER)["spec"] | {"keys": {"users": {}}}
    world.put("MessagingCluster", CLUSTER.name, spec, namespace=CLUSTER.namespace)
    key = put_user(world, "shop", WITH_PASSWORD | {"acls": []})
    await world.settle(key)
    restrict(world.kafka, PASSWORDS)
    await world.context.clusters.forget(CLUSTER)
    world.merge(key, {"metadata": {"annotations": {"sluice.dev/revoke": "1"}}})
    error = await world.try_reconcile(key)
    assert isinstance(error, KafkaRefusedError)
    assert REVOKED not in error.message


@pytest.mark.parametrize(("hidden", "confirmation"), [(True, False), (True, True), (False, False)])
async def test_a_user_warns_that_its_principal_may_be_a_strangers_where_passwords_are_hidden(hidden, confirmation):
    world = World(UserReconciler)
    if hidden:
        set_password(world, "plain", "a stranger's", 4096)
        deny(world.kafka, PASSWORDS)
    plain = put_user(world, "plain", ACLS_ONLY | {"adoptExisting": confirmation})
    for _ in range(2):
        await world.settle(plain)
        assert world.condition(plain) == ("True", "Ready")
        assert ("somebody else has a password for User:plain" in world.message(plain)) == (hidden and not confirmation)


async def test_a_password_for_a_port_that_sluice_uses_with_a_token_gets_a_warning():
    world = World(UserReconciler)
    world.log_in_by_iam()
    plain, scram = put_user(world, "plain", ACLS_ONLY), put_user(world, "scram", WITH_PASSWORD)
    await world.settle(plain, scram)
    assert world.condition(scram) == ("True", "Ready")
    assert "logs in there with AWS_MSK_IAM. If their port doesn't also accept SCRAM-SHA-512" in world.message(scram)
    assert "their port" not in world.message(plain)
