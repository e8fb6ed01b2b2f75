"""The registry of clusters: who may connect, with what, and when a connection is made anew."""

import asyncio
import logging
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from harness.simulated_engine.world import CLUSTER, World, spy_on, until
from sluice.api.base import ClusterReference
from sluice.engine.runtime.errors import ClusterNotFoundError, ClusterNotReadyError, ClusterRefusesNamespaceError
from sluice.engine.runtime.kafka_clients import KafkaClients
from sluice.engine.runtime.loop import log_failure
from sluice.engine.runtime.settings import Settings
from sluice.kafka.errors import KafkaUnreachableError, name_cluster_in_errors
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.token_sources import AwsIam, AwsKeys
from sluice.kafka.tokens import Token
from sluice.kube.pki import make_authority

REF = ClusterReference(name="demo", namespace="kafka")
POOLS = [
    {"name": "ctl", "roles": ["controller"], "replicas": 1, "storage": {"size": "1Gi"}},
    {"name": "brk", "roles": ["broker"], "replicas": 2, "storage": {"size": "1Gi"}},
]
NODES = [
    {"id": 0, "name": "demo-ctl-0", "pool": "ctl", "ready": True, "current": True},
    {"id": 100, "name": "demo-brk-100", "pool": "brk", "ready": True, "current": True},
    {"id": 101, "name": "demo-brk-101", "pool": "brk", "ready": False, "current": True},
]


OPERATOR_SECRET = {"tls.crt": "crt", "tls.key": "key", "ca.crt": "ca"}


@pytest.fixture
def admins() -> list[Any]:
    """The admin clients that were made. Their ``close`` is a spy."""
    return []


@pytest.fixture
def clients(world: World, admins: list[Any]) -> KafkaClients:
    def make_admin(settings: ConnectionSettings) -> Any:
        admins.append(world.make_admin(settings))
        spy_on(admins[-1], "close")
        return admins[-1]

    return KafkaClients(world.context.kube, world.context.index, make_admin, monotonic=lambda: world.now.timestamp())


def put_cluster(world: World, spec: dict[str, Any], status: dict[str, Any] | None = None, **meta: Any) -> None:
    metadata = {"namespace": "kafka", "name": "demo", **meta}
    world.store({"kind": CLUSTER.kind, "metadata": metadata, "spec": spec, "status": status or {}})


def put_own_cluster(world: World, **spec: Any) -> None:
    """A cluster that Sluice runs, with its Secret."""
    put_cluster(world, {"nodePools": POOLS, **spec}, {"nodes": NODES})
    world.put_secret("kafka", "demo-operator", OPERATOR_SECRET)


async def test_an_own_cluster_is_reached_by_its_brokers_internal_listener(
    world: World, clients: KafkaClients, admins: list[Any]
) -> None:
    put_own_cluster(world)
    await clients.connect(REF, "kafka")
    settings = admins[0].settings
    assert settings.bootstrap_servers == (
        "demo-brk-100-0.demo-nodes.kafka.svc:9091",
        "demo-brk-101-0.demo-nodes.kafka.svc:9091",
    )
    assert (settings.tls, settings.ca_pem, settings.cert_pem, settings.key_pem) == (True, "ca", "crt", "key")


async def test_it_is_reached_by_the_brokers_of_a_previous_pool_while_it_has_no_others(
    world: World, clients: KafkaClients, admins: list[Any]
) -> None:
    put_own_cluster(world, nodePools=[POOLS[0], {**POOLS[1], "name": "later"}])
    await clients.connect(REF, "kafka")
    assert [one.partition(".")[0] for one in admins[0].settings.bootstrap_servers] == [
        "demo-brk-100-0",
        "demo-brk-101-0",
    ]


async def test_a_client_in_use_turns_read_only_though_the_same_edit_names_a_missing_secret(
    world: World, clients: KafkaClients
) -> None:
    put_cluster(world, {"external": {"bootstrapServers": ["a:1"]}})
    admin = await clients.connect(REF, "kafka")
    login = {"type": "SCRAM-SHA-512", "secretName": "missing"}
    put_cluster(world, {"external": {"bootstrapServers": ["a:1"], "readOnly": True, "authentication": login}})
    with pytest.raises(ClusterNotReadyError):
        await clients.connect(REF, "kafka")
    assert admin.settings.read_only
    put_cluster(world, {"external": {"bootstrapServers": ["a:1"]}})
    assert not (await clients.connect(REF, "kafka")).settings.read_only


async def test_an_external_cluster_is_reached_as_its_spec_says(
    world: World, clients: KafkaClients, admins: list[Any]
) -> None:
    ca = make_authority("company", datetime.now(UTC))
    world.put_secret("kafka", "login", {"username": "me", "password": "hunter2\n"})
    world.put_secret("kafka", "trust", {"pem": ca.key_pem + ca.cert_pem})
    external = {
        "bootstrapServers": ["k:9092"],
        "tls": {"caSecretRef": {"name": "trust", "key": "pem"}},
        "authentication": {"type": "SCRAM-SHA-512", "secretName": "login"},
    }
    put_cluster(world, {"external": external})
    await clients.connect(REF, "kafka")
    settings = admins[0].settings
    assert (settings.sasl_mechanism, settings.username, settings.password) == ("SCRAM-SHA-512", "me", "hunter2")
    assert settings.ca_pem == ca.cert_pem
    assert "hunter2" not in repr(settings)


async def test_an_address_that_leads_to_another_kafka_than_before_is_of_no_use_to_anybody(
    world: World, clients: KafkaClients
) -> None:
    for address in ("k:9092", "staging:9092"):
        world.add_kafka(address, cluster_id=f"id of {address}")
    status = {"clusterId": "id of k:9092"}
    put_cluster(world, {"external": {"bootstrapServers": ["k:9092"]}}, status)
    await clients.connect(REF, "kafka")
    await clients.connect_for_cleanup(CLUSTER)
    assert world.asked.total() == 1
    put_cluster(world, {"external": {"bootstrapServers": ["staging:9092"]}}, status)
    clients.invalidate(CLUSTER)
    why = "now points to Kafka cluster id of staging:9092; before, it pointed to id of k:9092"
    with pytest.raises(ClusterNotReadyError, match=why):
        await clients.connect(REF, "kafka")
    with pytest.raises(ClusterNotReadyError, match=why):
        await clients.connect_for_cleanup(CLUSTER)


@pytest.mark.parametrize("mechanism", ["PLAIN", "TLS"])
async def test_no_password_and_no_certificate_goes_over_plain_text(
    world: World, clients: KafkaClients, mechanism: str
) -> None:
    world.put_secret("kafka", "login", {"username": "me", "password": "p", "tls.crt": "crt", "tls.key": "key"})
    login = {"type": mechanism, "secretName": "login"}
    put_cluster(world, {"external": {"bootstrapServers": ["k:9092"], "authentication": login}})
    with pytest.raises(ClusterNotReadyError, match=r"needs spec\.external\.tls"):
        await clients.connect(REF, "kafka")


async def test_a_cluster_that_is_not_there_is_waited_for(clients: KafkaClients) -> None:
    with pytest.raises(ClusterNotFoundError, match="kafka/demo doesn't exist"):
        await clients.connect(REF, "kafka")


async def test_other_namespaces_need_to_be_allowed(world: World, clients: KafkaClients) -> None:
    put_own_cluster(world)
    with pytest.raises(ClusterRefusesNamespaceError, match=r"add apps to spec\.allowedNamespaces"):
        await clients.connect(REF, "apps")
    put_own_cluster(world, allowedNamespaces=["apps"])
    await clients.connect(REF, "apps")


async def test_a_cluster_without_a_ready_node_or_its_secrets_is_waited_for(world: World, clients: KafkaClients) -> None:
    put_cluster(world, {"nodePools": POOLS})
    with pytest.raises(ClusterNotReadyError, match="none of its nodes"):
        await clients.connect(REF, "kafka")
    put_cluster(world, {"nodePools": POOLS}, {"nodes": NODES})
    with pytest.raises(ClusterNotReadyError, match="Secret demo-operator doesn't exist"):
        await clients.connect(REF, "kafka")
    world.put_secret("kafka", "demo-operator", {"tls.crt": "crt"})
    with pytest.raises(ClusterNotReadyError, match=r"has no tls\.key"):
        await clients.admin_of(CLUSTER)


async def test_one_client_is_shared_and_secrets_are_not_read_all_the_time(world: World, clients: KafkaClients) -> None:
    put_own_cluster(world)
    requests = []
    world.kubernetes.before_read = requests.append
    first = await clients.connect(REF, "kafka")
    reads = len(requests)
    assert await clients.connect(REF, "kafka") is first
    assert len(requests) == reads
    world.now += timedelta(seconds=61)
    assert await clients.connect(REF, "kafka") is first
    assert len(requests) == 2 * reads


async def test_new_credentials_mean_a_new_client_and_the_old_one_is_closed(
    world: World, clients: KafkaClients, admins: list[Any]
) -> None:
    put_own_cluster(world)
    await clients.connect(REF, "kafka")
    world.put_secret("kafka", "demo-operator", OPERATOR_SECRET | {"tls.crt": "renewed"})
    clients.invalidate(CLUSTER)
    await clients.connect(REF, "kafka")
    assert [admin.close.called for admin in admins] == [True, False]
    await clients.forget(CLUSTER)
    assert admins[1].close.called


async def test_a_replaced_client_that_a_reconciliation_has_used_again_is_closed_again(
    world: World, clients: KafkaClients, admins: list[Any]
) -> None:
    put_own_cluster(world)
    await clients.connect(REF, "kafka")
    world.put_secret("kafka", "demo-operator", OPERATOR_SECRET | {"tls.crt": "renewed"})
    clients.invalidate(CLUSTER)
    await clients.connect(REF, "kafka")
    admins[0].close.reset_mock()
    world.now += timedelta(hours=1)
    await clients.connect(REF, "kafka")
    assert [admin.close.called for admin in admins] == [True, False]


async def test_a_cluster_that_is_being_deleted_takes_nothing_new(world: World, clients: KafkaClients) -> None:
    put_own_cluster(world)
    put_cluster(
        world,
        {"nodePools": POOLS},
        {"nodes": NODES},
        deletionTimestamp="2026-11-24T00:00:00Z",
        finalizers=["sluice.dev/messagingcluster"],
    )
    with pytest.raises(ClusterNotReadyError, match="being deleted"):
        await clients.connect(REF, "kafka")


def _with_login(**authentication: Any) -> dict[str, Any]:
    servers = ["b-1.c2.kafka.eu-west-1.amazonaws.com:9098"]
    return {"external": {"bootstrapServers": servers, "tls": {}, "authentication": authentication}}


@pytest.fixture
def aws_requests(monkeypatch: pytest.MonkeyPatch) -> list[AwsIam]:
    """The sources that were asked for a token of AWS."""
    asked: list[AwsIam] = []

    async def fetch(source: AwsIam) -> Token:
        asked.append(source)
        return Token(f"token-{len(asked)}")

    monkeypatch.setattr(AwsIam, "fetch", fetch)
    return asked


async def test_the_operators_cloud_identity_serves_only_the_namespaces_of_the_chart(
    world: World, clients: KafkaClients, aws_requests: list[AwsIam]
) -> None:
    put_cluster(world, _with_login(type="AWS_MSK_IAM"))
    with pytest.raises(ClusterNotReadyError, match=r"Add the namespace to the chart value cloudIdentity\.namespaces"):
        await clients.connect(REF, "kafka")
    assert not aws_requests
    chart = Settings.from_environment({"SLUICE_CLOUD_IDENTITY_NAMESPACES": "shop,kafka"})
    clusters = KafkaClients(
        world.context.kube, world.context.index, world.make_admin, cloud_namespaces=chart.cloud_identity_namespaces
    )
    settings = (await clusters.connect(REF, "kafka")).settings
    assert (settings.sasl_mechanism, aws_requests) == ("OAUTHBEARER", [AwsIam("eu-west-1")])
    await clusters.close()


async def test_a_secret_of_an_oauth_client_without_its_server_is_told_both_ways(
    world: World, clients: KafkaClients
) -> None:
    put_cluster(world, _with_login(type="OAUTHBEARER", secretName="client"))
    world.put_secret("kafka", "client", {"clientId": "id", "clientSecret": "secret"})
    with pytest.raises(ClusterNotReadyError, match=r"Secret client has no token: .*\.clientCredentials"):
        await clients.connect(REF, "kafka")


async def test_an_access_key_in_a_secret_serves_any_namespace_and_is_never_empty(
    world: World, clients: KafkaClients, aws_requests: list[AwsIam]
) -> None:
    put_cluster(world, _with_login(type="AWS_MSK_IAM", secretName="aws", region="us-east-2"))
    world.put_secret("kafka", "aws", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": ""})
    with pytest.raises(ClusterNotReadyError, match="AWS_SECRET_ACCESS_KEY in Secret aws is empty"):
        await clients.connect(REF, "kafka")
    world.put_secret("kafka", "aws", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key\n"})
    await clients.connect(REF, "kafka")
    assert aws_requests == [AwsIam("us-east-2", AwsKeys("id", "key"))]
    await clients.close()


@pytest.mark.parametrize("end", ["deleted", "without a login"])
async def test_a_refused_token_is_replaced_for_the_same_client_and_renewal_ends_with_the_login(
    world: World, clients: KafkaClients, aws_requests: list[AwsIam], end: str
) -> None:
    before = asyncio.all_tasks()
    put_cluster(world, _with_login(type="AWS_MSK_IAM", secretName="aws"))
    world.put_secret("kafka", "aws", {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key"})
    admin: Any = await clients.connect(REF, "kafka")
    admin.settings.tokens.note_refusal()
    await until(lambda: admin.settings.tokens.latest.value == "token-2")
    clients.invalidate(CLUSTER)
    assert await clients.connect(REF, "kafka") is admin
    if end == "deleted":
        await clients.forget(CLUSTER)
    else:
        put_cluster(world, {"external": {"bootstrapServers": ["a:1"]}})
        clients.invalidate(CLUSTER)
        await clients.connect(REF, "kafka")
    await until(lambda: asyncio.all_tasks() == before)


async def test_an_outage_is_logged_once_although_the_addresses_change_and_many_objects_fail(world, clients, caplog):
    caplog.set_level(logging.INFO, "sluice")

    async def use(address):
        put_cluster(world, {"external": {"bootstrapServers": [address]}})
        clients.invalidate(CLUSTER)
        admin = await clients.admin_of(CLUSTER)
        await admin.describe_cluster()
        return admin

    def list_lines():
        return [(line.levelname, line.message) for line in caplog.records if "have changed" not in line.message]

    for address in ("gone:9092", "gone:9092", "also-gone:9092"):
        with pytest.raises(KafkaUnreachableError) as failure, name_cluster_in_errors("the source"):
            await use(address)
        log_failure(logging.getLogger("sluice"), "Topic kafka/orders", failure.value)
    cause = "Kafka at gone:9092 can't be reached: no answer"
    lost = ("WARNING", f"MessagingCluster kafka/demo can't be reached, and Sluice keeps trying: {cause}")
    assert list_lines() == [lost]

    replaced = await clients.admin_of(CLUSTER)
    world.add_kafka("k:9092")
    await use("k:9092")
    await use("k:9092")
    with pytest.raises(KafkaUnreachableError):
        await replaced.describe_cluster()
    assert list_lines() == [lost, ("INFO", "MessagingCluster kafka/demo can be reached again")]
