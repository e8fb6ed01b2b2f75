"""A User's Secret with the keys that Strimzi writes, and the login of a certificate that Strimzi has issued."""

import base64
import json
from typing import Any

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, pkcs12

from harness.simulated_engine.world import CLUSTER, World
from sluice.api.objects import parse
from sluice.kube.pki import key_pem_of, make_authority
from sluice.manifests.metadata import encode_secret_data
from sluice.plan.admission.rules import ClusterView, find_warnings
from tests.unit.engine.user.users import (
    SCRAM,
    SECRET_KEY,
    USER_KEY,
    Secret,
    annotate_and_reconcile,
    apply_user,
    lets_in,
    list_valid_logins,
    make_login_world,
    put_own_cluster,
    put_user,
    reconcile_user,
)

OLD_CA = {"clientsCa": {"secretName": "my-cluster-clients-ca"}}
OLD_CERTIFICATE = {"username": "billing"}


@pytest.fixture
def world() -> World:
    made = make_login_world()
    put_own_cluster(made, keys={})
    return made


def read_data(world: World) -> dict[str, Any]:
    return dict(world.get(SECRET_KEY)["data"])


def assert_keystore_matches(world: World, secret: Secret) -> None:
    store = pkcs12.load_pkcs12(base64.b64decode(read_data(world)["user.p12"]), secret["user.password"].encode())
    assert store.cert is not None
    assert store.key is not None
    assert store.cert.friendly_name == b"billing"
    assert store.cert.certificate.public_bytes(Encoding.PEM).decode() == secret["user.crt"]
    assert key_pem_of(store.key) == secret["user.key"]


async def test_the_keystore_follows_rotations_and_revocations_and_is_otherwise_left_alone(world: World) -> None:
    first = await apply_user(world, "TLS", strimziKeys=True)
    assert_keystore_matches(world, first)
    assert "sasl.jaas.config" not in first
    certificates = {first["user.crt"]}
    for request in ("rotate", "revoke"):
        secret = await annotate_and_reconcile(world, request)
        certificates.add(secret["user.crt"])
        assert_keystore_matches(world, secret)
        assert secret["user.password"] == first["user.password"]
        version = world.get(SECRET_KEY)["metadata"]["resourceVersion"]
        world.restart()
        await reconcile_user(world, minutes=5)
        assert world.get(SECRET_KEY)["metadata"]["resourceVersion"] == version
    assert len(certificates) == 3


@pytest.mark.parametrize("key", ["user.p12", "user.password"])
@pytest.mark.parametrize("value", [None, "damaged"])
async def test_a_damaged_keystore_is_repaired_without_a_rotation(world: World, key: str, value: str | None) -> None:
    first = await apply_user(world, "TLS", strimziKeys=True)
    world.kubernetes.merge(*SECRET_KEY, {"data": {key: None} if value is None else encode_secret_data({key: value})})
    secret = await reconcile_user(world)
    assert_keystore_matches(world, secret)
    assert secret["user.crt"] == first["user.crt"]


async def test_the_jaas_line_has_the_current_login(world: World) -> None:
    module = "org.apache.kafka.common.security.scram.ScramLoginModule"
    secrets = [await apply_user(world, SCRAM, strimziKeys=True)]
    secrets += [await annotate_and_reconcile(world, request) for request in ("rotate", "revoke")]
    for secret in secrets:
        login = f'username="{secret["username"]}" password="{secret["password"]}"'
        assert secret["sasl.jaas.config"] == f"{module} required {login};"
        assert "user.password" not in secret
    assert len({secret["sasl.jaas.config"] for secret in secrets}) == 3


@pytest.mark.parametrize("way", ["TLS", SCRAM])
async def test_the_keys_come_and_go_with_the_field_and_the_credentials_remain(world: World, way: str) -> None:
    await apply_user(world, way)
    plain = read_data(world)
    await apply_user(world, way, strimziKeys=True)
    assert read_data(world).items() > plain.items()
    await apply_user(world, way)
    assert read_data(world) == plain


async def test_the_secret_for_a_listener_without_tls_has_no_settings_for_tls(world: World) -> None:
    listeners = [{"name": "scram", "port": 9092, "authentication": SCRAM, "tls": False}]
    put_own_cluster(world, keys={}, listeners=listeners)
    world.merge(CLUSTER, {"status": {"listeners": [{"name": "scram", "bootstrapServers": "kafka:1", "tls": False}]}})
    secret = await apply_user(world, SCRAM, secretMountPath="/etc/kafka")
    assert "security.protocol=SASL_PLAINTEXT\n" in secret["client.properties"]
    assert json.loads(secret["librdkafka.json"])["security.protocol"] == "SASL_PLAINTEXT"
    assert "ca.crt" not in secret
    assert not any("ssl." in value for value in secret.values())


async def test_a_kafka_users_secret_is_not_taken_over(world: World) -> None:
    metadata = {"namespace": SECRET_KEY.namespace, "name": SECRET_KEY.name, "labels": {"strimzi.io/cluster": "old"}}
    world.kubernetes.put({"kind": "Secret", "metadata": metadata, "data": encode_secret_data({"password": "old"})})
    put_user(world, SCRAM, strimziKeys=True)
    result = await world.reconcile(USER_KEY)
    assert "belongs to Strimzi" in str(result)
    assert read_data(world) == encode_secret_data({"password": "old"})


@pytest.mark.parametrize(("keys", "field", "works"), [(OLD_CA, True, True), (OLD_CA, False, False), ({}, True, False)])
async def test_an_old_certificate_works_only_on_request(world: World, keys: Any, field: bool, works: bool) -> None:
    put_own_cluster(world, keys=keys)
    await apply_user(world, "TLS", strimziKeys=field)
    await reconcile_user(world, days=30)
    assert lets_in(world, OLD_CERTIFICATE) == works


async def test_an_old_certificate_outlasts_renewals_although_no_client_uses_it(world: World) -> None:
    put_own_cluster(world, keys=OLD_CA)
    first = await apply_user(world, "TLS", strimziKeys=True)
    renewed = await reconcile_user(world, days=250)
    authority = make_authority("clients v1", world.now)
    world.put_secret("kafka", "demo-clients-issuer", {"ca.crt": authority.cert_pem, "ca.key": authority.key_pem})
    replaced = await reconcile_user(world, days=2)
    await reconcile_user(world, days=2)
    assert len({secret["user.crt"] for secret in (first, renewed, replaced)}) == 3
    assert_keystore_matches(world, replaced)
    assert list_valid_logins(world, "billing") == {"billing"}


async def test_after_a_rotation_an_old_certificate_works_for_as_long_as_it_is_used(world: World) -> None:
    put_own_cluster(world, keys=OLD_CA)
    await apply_user(world, "TLS", strimziKeys=True)
    world.billing.connected["billing", 0] = ["10.0.0.8"]
    await annotate_and_reconcile(world, "rotate")
    await reconcile_user(world, days=30)
    assert lets_in(world, OLD_CERTIFICATE)
    world.billing.connected.clear()
    await reconcile_user(world, days=2)
    assert not lets_in(world, OLD_CERTIFICATE)


async def test_a_revoked_certificate_does_not_work_for_a_new_user_of_the_same_name(world: World) -> None:
    put_own_cluster(world, keys=OLD_CA)
    await apply_user(world, "TLS", strimziKeys=True)
    await annotate_and_reconcile(world, "revoke")
    assert not lets_in(world, OLD_CERTIFICATE)
    world.delete(USER_KEY)
    await world.settle(USER_KEY)
    world.billing.annotations = {}
    secret = await apply_user(world, "TLS", strimziKeys=True)
    assert lets_in(world, secret)
    assert not lets_in(world, OLD_CERTIFICATE)


@pytest.mark.parametrize(("keys", "warns"), [(OLD_CA, True), ({}, False)])
async def test_setting_the_field_too_late_for_an_old_certificate_warns(world: World, keys: Any, warns: bool) -> None:
    put_own_cluster(world, keys=keys)
    await apply_user(world, "TLS")
    before = world.get(USER_KEY)
    after = {**before, "spec": {**before["spec"], "strimziKeys": True}}
    view = ClusterView(cluster=parse(world.get(CLUSTER)))
    assert any("CN=billing" in warning for warning in find_warnings(after, before, view)) == warns
    assert not any("CN=billing" in warning for warning in find_warnings(after, after, view))
