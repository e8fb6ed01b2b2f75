"""Connecting to an external cluster with the credentials in a Secret, such as that of a Strimzi KafkaUser."""

import asyncio
from datetime import UTC, datetime
from unittest.mock import AsyncMock

import pytest

from sluice.api.objects import Key
from sluice.browse import credentials
from sluice.browse.session import BrowseError, NoUserError
from sluice.browse.user_secret_access import KafkaAction, KafkaNeed, find_named_user, open_session
from sluice.kafka.errors import KafkaRefusedError
from sluice.kube.pki import make_authority
from sluice.manifests.metadata import encode_secret_data
from tests.unit.browse.permitted_objects import DEMO, READ, Objects

CLUSTER_CA = make_authority("cluster-ca", datetime.now(UTC))


class Strimzi(Objects):
    """A MessagingCluster with Sluice's own Secret and that of a KafkaUser. It records which Secrets are read."""

    def __init__(self):
        super().__init__("kafka.example.com:9093")
        self.secrets_read = []
        self.external = {
            "bootstrapServers": ["kafka.example.com"],
            "tls": {"caSecretRef": {"name": "cluster-ca", "key": "ca.crt"}},
            "authentication": {"type": "SCRAM-SHA-512", "secretName": "sluice"},
        }
        self.add("MessagingCluster", "kafka/demo", external=self.external)
        self.put_secret("kafka/cluster-ca", {"ca.crt": CLUSTER_CA.cert_pem})
        for name in ("sluice", "reader"):
            self.put_password(f"kafka/{name}", name, f"of {name}")

    def put_secret(self, path, values):
        self.bodies = [body for body in self.bodies if (body["kind"], body["metadata"]["uid"]) != ("Secret", path)]
        self.add("Secret", path)["data"] = encode_secret_data(values)

    def put_password(self, path, name, password):
        jaas = f'ScramLoginModule required username="{name}" password="{password}";'
        self.put_secret(path, {"password": password, "sasl.jaas.config": jaas})

    async def get(self, version, kind, namespace, name):
        if kind == "Secret":
            self.secrets_read.append(f"{namespace}/{name}")
        return await super().get(version, kind, namespace, name)


@pytest.fixture
def kube(monkeypatch):
    monkeypatch.setattr("sluice.browse.route.find_direct_obstacle", AsyncMock(return_value=None))
    return Strimzi()


async def connect(kube, user, namespace="kafka", need=READ):
    async with open_session(kube, namespace, DEMO, need, user) as session:
        return session


async def test_a_password_comes_from_the_named_secret_and_everything_else_from_the_cluster(kube):
    session = await connect(kube, "reader")
    settings = session.settings
    assert (settings.sasl_mechanism, settings.username, settings.password) == ("SCRAM-SHA-512", "reader", "of reader")
    assert (settings.bootstrap_servers, settings.tls) == (("kafka.example.com:9092",), True)
    assert (session.identity, session.pool) == ("the user in Secret kafka/reader", None)
    assert sorted(kube.secrets_read) == ["kafka/cluster-ca", "kafka/reader"]


async def test_brokers_are_verified_with_the_clusters_ca_and_not_with_that_beside_a_certificate(kube):
    kube.external["authentication"]["type"] = "TLS"
    kube.put_secret("kafka/reader", {"ca.crt": "the clients' CA", "user.crt": "certificate", "user.key": "key"})
    settings = (await connect(kube, "reader")).settings
    assert (settings.cert_pem, settings.key_pem, settings.sasl_mechanism) == ("certificate", "key", None)
    assert settings.ca_pem.strip() == CLUSTER_CA.cert_pem.strip()


@pytest.mark.parametrize("action", list(KafkaAction))
async def test_the_clusters_own_secret_is_used_only_if_it_is_named(kube, action):
    need = KafkaNeed(action, "orders")
    with pytest.raises(NoUserError, match=r"specify its Secret with --user SECRET$") as refusal:
        await connect(kube, None, need=need)
    assert "Create a User" not in str(refusal.value)
    with pytest.raises(NoUserError, match="no User or Secret kafka/typo was found"):
        await connect(kube, "typo", need=need)
    assert "kafka/sluice" not in kube.secrets_read
    assert (await connect(kube, "sluice", need=need)).settings.username == "sluice"


@pytest.mark.parametrize(("user", "namespace"), [("bank/database", "kafka"), ("database", "bank")])
async def test_a_secret_of_another_namespace_is_not_even_read(kube, user, namespace):
    kube.put_password("bank/database", "admin", "not for Kafka")
    with pytest.raises(NoUserError, match=r"only if it is in the namespace of MessagingCluster kafka/demo.*kafka/NAME"):
        await connect(kube, user, namespace)
    assert kube.secrets_read == []
    assert (await connect(kube, "kafka/reader", namespace)).settings.username == "reader"


async def test_a_cluster_that_sluice_runs_accepts_no_secret(kube):
    del kube.bodies[0]["spec"]["external"]
    with pytest.raises(BrowseError, match="User kafka/reader doesn't exist"):
        await connect(kube, "reader")
    assert kube.secrets_read == []


async def test_a_user_wins_over_a_secret_of_the_same_name(kube):
    kube.add("User", "kafka/reader", authentication="External")
    with pytest.raises(NoUserError, match="User kafka/reader has credentials that Sluice doesn't know"):
        await connect(kube, "reader")


@pytest.mark.parametrize(
    ("forbidden", "said"),
    [
        ("demo", "permission to read MessagingCluster kafka/demo.*verb get on that MessagingCluster"),
        ("reader", "permission to read Secret kafka/reader.*verb get on that Secret"),
        ("cluster-ca", "permission to read Secret kafka/cluster-ca, which contains the brokers' CA certificate"),
    ],
)
async def test_each_missing_permission_is_named(kube, forbidden, said):
    kube.forbidden = {forbidden}
    with pytest.raises(NoUserError, match=said):
        await connect(kube, "reader")


async def test_a_secret_needs_no_permission_for_users(kube):
    kube.forbidden = {"User"}
    assert (await connect(kube, "reader")).settings.username == "reader"


@pytest.mark.parametrize(
    ("change", "said"),
    [
        ({"authentication": {"type": "TLS"}}, "doesn't contain credentials of type TLS.*tls.crt and tls.key"),
        ({"authentication": {"type": "OAUTHBEARER"}}, "authenticates with tokens.*--config"),
        ({"authentication": {"type": "AWS_MSK_IAM"}}, "authenticates with tokens.*--config"),
        ({"authentication": {"type": "PLAIN"}, "tls": None}, "password of Secret kafka/reader unencrypted"),
        ({"authentication": None}, "has no spec.external.authentication.*don't specify a user"),
        ({"tls": {"caSecretRef": {"name": "cluster-ca", "key": "typo"}}}, "contains no CA certificate in typo"),
    ],
)
async def test_a_secret_that_does_not_fit_the_cluster_is_refused_with_the_remedy(kube, change, said):
    kube.bodies[0]["spec"]["external"] = {name: value for name, value in (kube.external | change).items() if value}
    with pytest.raises(NoUserError, match=said):
        await connect(kube, "reader")


async def test_a_listener_without_authentication_is_read_anonymously_but_never_written(kube):
    del kube.external["authentication"]
    session = await connect(kube, None)
    assert (session.identity, session.settings.security_protocol) == ("the anonymous user", "SSL")
    assert kube.secrets_read == ["kafka/cluster-ca"]
    with pytest.raises(NoUserError, match="--config FILE"):
        await connect(kube, None, need=KafkaNeed(KafkaAction.WRITE, "orders"))
    assert asyncio.all_tasks() == {asyncio.current_task()}


async def test_a_long_session_follows_the_secret_and_ends_with_the_permission(kube, monkeypatch):
    monkeypatch.setattr(credentials, "RENEWAL_SECONDS", 0)
    async with open_session(kube, "kafka", DEMO, READ, "reader") as session:
        kube.put_password("kafka/reader", "reader", "renewed")
        await kube.wait_for_reads()
        assert session.settings.password == "renewed"
        kube.forbidden = {"reader"}
        await kube.wait_for_reads()
        with pytest.raises(KafkaRefusedError, match="permission to read Secret kafka/reader"):
            _ = session.settings


async def test_a_password_is_not_sent_to_a_cluster_that_the_person_may_not_mean(kube):
    kube.add("MessagingCluster", "kafka/own", nodePools=[])
    assert await find_named_user(kube, "kafka", "reader", None) == (DEMO, "kafka/reader")
    kube.add("MessagingCluster", "kafka/cloud", external=kube.external)
    with pytest.raises(BrowseError, match=r"several external.*\(kafka/demo.* kafka/cloud\): choose one with --cluster"):
        await find_named_user(kube, "kafka", "reader", None)
    named = await find_named_user(kube, "kafka", "reader", "cloud")
    assert named.cluster == Key("MessagingCluster", "kafka", "cloud")
