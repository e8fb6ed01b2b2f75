"""Listeners without TLS or authentication on a real broker, which forwards requests to a separate controller."""

import asyncio
import socket
import struct
import subprocess
from collections.abc import AsyncIterator, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka import TopicPartition as Position
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.protocol.producer import InitProducerIdRequest

from harness.integration.configured_kafka import RunningCluster, running_cluster
from harness.integration.users import produce
from harness.integration.waiting import eventually
from harness.scenarios.kafka import committed_offsets, read_topic
from harness.servers.kafka import TESTED_VERSIONS, java
from harness.servers.librdkafka import librdkafka_config
from harness.waiting import PATIENCE, wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, code_name
from sluice.kafka.log_levels import read_log_levels
from sluice.manifests import names
from sluice.plan.archive.closing_acl import DENY_ALL_WRITES
from sluice.plan.cluster.listeners.open_listener_support import SUPPORT_LOGGER
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.kafka_types import AclBinding, NewTopic, TopicPartition
from sluice.plan.user.login_names import LoginUse, uses_in
from tests.integration.support.open_listeners import (
    BROKER,
    CONTROLLER,
    PASSWORD,
    address_of,
    all_permissions,
    client_settings,
    lay_out_open_cluster,
    mark,
    set_acls,
)
from tests.support.open_listener_cases import CASES, CLUSTER, EXISTING_TOPICS, is_allowed

MARKS = [mark("plain", "legacy"), mark("secret", "legacy")]
EVERYTHING = [*all_permissions("legacy"), *all_permissions("*")]
DENIED = "TOPIC_AUTHORIZATION_FAILED"
each_listener = pytest.mark.parametrize("listener", ["plain", "secret", "sasl"])


@pytest.fixture(scope="module", params=TESTED_VERSIONS)
def kafka(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningCluster]:
    cluster = lay_out_open_cluster(tmp_path_factory.mktemp("open"), request.param)
    with running_cluster(cluster):
        yield cluster


@pytest.fixture
async def operator(kafka: RunningCluster) -> AsyncIterator[KafkaAdmin]:
    """The operator, which has given both open listeners to a User that may do everything, as everybody may."""
    admin = kafka.operator()
    if not await admin.describe_topics(EXISTING_TOPICS):
        await admin.upsert_scram("legacy", PASSWORD)
        await admin.create_topics([NewTopic(name, 1, 1) for name in EXISTING_TOPICS])
    await set_acls(admin, [*EVERYTHING, *MARKS])
    yield admin
    while kafka.admins:
        await kafka.admins.pop().close()


def connect(kafka: RunningCluster, listener: str) -> KafkaAdmin:
    kafka.admins.append(KafkaAdmin(client_settings(kafka, listener)))
    return kafka.admins[-1]


def confluent_config(kafka: RunningCluster, listener: str) -> dict[str, Any]:
    return {**librdkafka_config(client_settings(kafka, listener)), "log_level": 0}


def kafka_python_options(kafka: RunningCluster, listener: str) -> dict[str, Any]:
    settings = client_settings(kafka, listener)
    return {
        "bootstrap_servers": list(settings.bootstrap_servers),
        "security_protocol": settings.security_protocol,
        "ssl_context": settings.ssl_context(),
        "sasl_mechanism": settings.sasl_mechanism,
        "sasl_plain_username": settings.username,
        "sasl_plain_password": settings.password,
    }


def send(producer: Producer, topic: str) -> str | None:
    """Send a record on a producer's connection, and return the error."""
    errors: list[str | None] = []
    try:
        producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error.name() if error else None))
    except KafkaException as error:
        return str(error.args[0].name())
    producer.flush(PATIENCE)
    return errors[0]


def copy_in_a_transaction(config: dict[str, Any], source: str, target: str) -> None:
    """Read a record in a group, and write it with the group's offset in one transaction, as Kafka Streams does."""
    consumer = Consumer(config | {"group.id": source, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    producer = Producer(config | {"transactional.id": source})
    producer.init_transactions(PATIENCE)
    consumer.subscribe([source])
    message = consumer.poll(PATIENCE)
    assert message is not None
    assert message.error() is None
    producer.begin_transaction()
    producer.produce(target, message.value())
    producer.send_offsets_to_transaction([Position(source, 0, 1)], consumer.consumer_group_metadata(), PATIENCE)
    producer.commit_transaction(PATIENCE)
    consumer.close()


@each_listener
@pytest.mark.usefixtures("operator")
async def test_librdkafka_creates_topics_and_uses_groups_and_transactions(kafka: RunningCluster, listener: str) -> None:
    """The first of these tests also makes Kafka create its internal topics."""
    config, source, target = confluent_config(kafka, listener), f"{listener}-in", f"{listener}-out"
    assert produce(config | {"enable.idempotence": True}, source) is None
    copy_in_a_transaction(config, source, target)
    wait_until(lambda: [read.value for read in read_topic(config, target)] == [b"value"], "the committed copy")
    wait_until(lambda: committed_offsets(config, source) == {(source, 0): 1}, "the committed offset")


@each_listener
@pytest.mark.usefixtures("operator")
async def test_kafka_python_creates_topics_and_uses_groups_and_transactions(
    kafka: RunningCluster, listener: str
) -> None:
    options, topic = kafka_python_options(kafka, listener), f"{listener}-python"

    def use() -> list[bytes]:
        with KafkaAdminClient(**options) as admin:
            admin.create_topics({topic: {"num_partitions": 1, "replication_factor": 1}})
        with KafkaProducer(**options, transactional_id=topic) as producer:
            producer.init_transactions()
            producer.begin_transaction()
            producer.send(topic, b"committed")
            producer.commit_transaction()
        with KafkaConsumer(
            topic, **options, group_id=topic, auto_offset_reset="earliest", consumer_timeout_ms=PATIENCE * 1000
        ) as consumer:
            value = next(consumer).value
            consumer.commit()
            return [value]

    assert await asyncio.to_thread(use) == [b"committed"]
    assert list(committed_offsets(confluent_config(kafka, listener), topic)) == [(topic, 0)]


@pytest.mark.parametrize("listener", ["plain", "secret"])
async def test_no_acl_lifts_the_limits_of_an_open_listener(
    kafka: RunningCluster, operator: KafkaAdmin, listener: str
) -> None:
    await operator.create_topics([NewTopic("__consumer_offsets", 4, 1), NewTopic("__transaction_state", 2, 1)])
    client = connect(kafka, listener)
    # Partitions can be added only once.
    cases = [case for case in CASES if listener == "plain" or case.request != "CreatePartitions" or not case.allowed]
    assert [case for case in cases if await is_allowed(client, case.request, case.name) != case.allowed] == []


@pytest.mark.usefixtures("operator")
async def test_the_same_user_has_no_such_limits_when_it_logs_in_with_a_password(kafka: RunningCluster) -> None:
    client = connect(kafka, "sasl")
    for request in ("DescribeAcls", "AlterClientQuotas", "AlterUserScramCredentials", "AlterBrokerConfigs"):
        assert await is_allowed(client, request)
    assert await is_allowed(client, "CreateTopics", "sluice-by-password")


async def test_clients_neither_see_nor_use_the_topics_groups_and_transactions_of_sluice(
    kafka: RunningCluster, operator: KafkaAdmin
) -> None:
    for group in ("sluice-probe-0", "visible"):
        await operator.alter_group_offsets(group, {TopicPartition("orders", 0): 0})
    client, config = connect(kafka, "plain"), confluent_config(kafka, "plain")
    seen = {*await client.describe_topics(), *await client.list_groups()}
    assert {"orders", "visible"} <= seen
    assert seen.isdisjoint({"sluice-probe", "sluice-probe-0", "__consumer_offsets"})

    for topic in ("sluice-probe", "__consumer_offsets", "sluice-created-automatically"):
        assert produce(config, topic) == DENIED
    assert await operator.describe_topics(["sluice-created-automatically"]) == {}
    with pytest.raises(KafkaException, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        Producer(config | {"transactional.id": "sluice-replay-0123456789ab-0"}).init_transactions(PATIENCE)

    # A client that knows the leader doesn't need the metadata that it is denied.
    topics = await operator.describe_topics(["sluice-probe", "__consumer_offsets"])
    for topic in ("sluice-probe", "__consumer_offsets"):
        with pytest.raises(KafkaRefusedError) as refusal:
            await client.batches_at([(TopicPartition(topic, 0), 0)], topics)
        assert refusal.value.code == DENIED


@pytest.mark.usefixtures("operator")
async def test_an_open_listener_with_tls_issues_no_delegation_token(kafka: RunningCluster, tmp_path: Path) -> None:
    """Kafka issues a token to any principal but User:ANONYMOUS, without asking the authorizer."""
    truststore = kafka.nodes[BROKER].folder / "tls" / "cluster-ca.pem"
    properties = tmp_path / "client.properties"
    properties.write_text(f"security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={truststore}\n")
    command = [*java(kafka.version), "org.apache.kafka.tools.DelegationTokenCommand", "--create"]
    command += ["--max-life-time-period", "-1", "--command-config", str(properties)]
    command += ["--bootstrap-server", address_of(kafka.nodes[BROKER], "secret")]
    done = await asyncio.to_thread(subprocess.run, command, capture_output=True, text=True, timeout=PATIENCE)
    assert done.returncode != 0
    assert "UnsupportedByAuthenticationException" in done.stdout + done.stderr


@pytest.mark.parametrize(
    "marks",
    [[], [mark("plain", "legacy"), mark("plain", "other")], [mark("plain", names.OPERATOR_PRINCIPAL)]],
    ids=["no User", "two Users", "a super user"],
)
async def test_a_listener_without_exactly_one_ordinary_user_allows_nothing_even_on_open_connections(
    kafka: RunningCluster, operator: KafkaAdmin, marks: list[AclBinding]
) -> None:
    client, config = connect(kafka, "plain"), confluent_config(kafka, "plain")
    producer = Producer(config)
    assert send(producer, "orders") is None
    assert await is_allowed(client, "Metadata", "orders")

    await set_acls(operator, [*EVERYTHING, *marks, mark("secret", "legacy")])
    assert send(producer, "orders") == DENIED
    assert [case for case in CASES if await is_allowed(client, case.request, case.name)] == []
    assert await receives_producer_id(client) is False
    assert await receives_producer_id(connect(kafka, "secret")) is True

    await set_acls(operator, [*EVERYTHING, *MARKS])
    assert await is_allowed(client, "Metadata", "orders")


async def receives_producer_id(client: KafkaAdmin) -> bool:
    """Whether a client may start an idempotent producer, which the permission to write to any topic is enough for."""
    request = InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=0, producer_id=-1, producer_epoch=-1)

    async def ask() -> str | None:
        code = code_name((await client.write(request, "a producer id")).error_code)
        return None if code == "COORDINATOR_LOAD_IN_PROGRESS" else code

    return bool(await eventually(ask) != "CLUSTER_AUTHORIZATION_FAILED")


async def test_each_listener_has_the_acls_of_its_own_user_and_follows_a_change_of_user(
    kafka: RunningCluster, operator: KafkaAdmin
) -> None:
    permissions = [
        AclBinding("Topic", "orders", "Literal", "User:shop", "*", "Write", "Allow"),
        AclBinding("Cluster", CLUSTER, "Literal", "User:builder", "*", "Create", "Allow"),
    ]
    await set_acls(operator, [*permissions, mark("plain", "shop"), mark("secret", "builder")])
    plain, secret = connect(kafka, "plain"), connect(kafka, "secret")
    assert produce(confluent_config(kafka, "plain") | {"enable.idempotence": True}, "orders") is None
    assert produce(confluent_config(kafka, "secret"), "orders") == DENIED
    assert not await is_allowed(plain, "CreateTopics", "by-shop")
    assert await is_allowed(secret, "CreateTopics", "by-builder")
    assert not await is_allowed(secret, "CreateTopics", "sluice-by-builder")

    await set_acls(operator, [*permissions, mark("plain", "builder")])
    assert await is_allowed(plain, "CreateTopics", "by-shop")
    assert not await is_allowed(plain, "Metadata", "orders")


async def test_a_hold_and_the_closing_of_a_primary_also_apply_to_open_listeners(
    kafka: RunningCluster, operator: KafkaAdmin
) -> None:
    client, producer = connect(kafka, "plain"), Producer(confluent_config(kafka, "plain"))
    held = [*EVERYTHING, *MARKS, *topic_deny_acls("orders"), *cluster_deny_acls()]
    await set_acls(operator, held)
    assert send(producer, "orders") is None
    assert not await is_allowed(client, "DeleteTopics", "orders")
    assert not await is_allowed(client, "IncrementalAlterConfigs", "orders")
    refusals = await client.trim({TopicPartition("orders", 0): 0}, await client.describe_topics(["orders"]))
    assert [error.code for error in refusals.values()] == [DENIED]

    await set_acls(operator, [*held, DENY_ALL_WRITES])
    assert send(producer, "orders") == DENIED


async def test_the_quota_of_the_listeners_user_applies(kafka: RunningCluster, operator: KafkaAdmin) -> None:
    await operator.alter_user_quotas("slow", {"producer_byte_rate": 10_000})
    await set_acls(operator, [*EVERYTHING, mark("plain", "slow"), mark("secret", "legacy")])

    def is_throttled(listener: str) -> bool:
        delays: list[float] = []
        producer = Producer(
            confluent_config(kafka, listener) | {"throttle_cb": lambda event: delays.append(event.throttle_time)}
        )
        producer.produce("orders", bytes(150_000))
        producer.flush(PATIENCE)
        return any(delays)

    assert is_throttled("plain")
    assert not is_throttled("secret")


def send_one_request(kafka: RunningCluster, listener: str, source: str) -> socket.socket:
    """Ask for the API versions from another loopback address, and return the open connection."""
    port = kafka.nodes[BROKER].ports[listener.upper()]
    connection = socket.create_connection(("127.0.0.1", port), PATIENCE, source_address=(source, 0))
    connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))
    assert connection.recv(4)
    return connection


async def test_the_broker_reports_the_latest_addresses_that_have_used_a_listener(
    kafka: RunningCluster, operator: KafkaAdmin
) -> None:
    async def read_use() -> LoginUse:
        return uses_in(await operator.describe_acls("ListenerUse:unused"))["unused"]

    never = await read_use()
    assert not never.clients
    assert never.idle > timedelta(0)

    with send_one_request(kafka, "unused", "127.0.0.2"):
        assert (await read_use()).clients == {"127.0.0.2": timedelta(0)}
        for number in range(10, 40):
            send_one_request(kafka, "unused", f"127.0.0.{number}").close()

        async def only_one_is_connected() -> bool:
            clients = (await read_use()).clients
            return [address for address, idle in clients.items() if not idle] == ["127.0.0.2"]

        await eventually(only_one_is_connected)
        clients = (await read_use()).clients
        assert len(clients) == 21
        assert "127.0.0.39" in clients

    async def nobody_is_connected() -> bool:
        return (await read_use()).idle > timedelta(0)

    await eventually(nobody_is_connected)


async def test_the_broker_and_the_controller_report_their_support_for_open_listeners(
    kafka: RunningCluster, operator: KafkaAdmin
) -> None:
    for node, listener in ((BROKER, "replication"), (CONTROLLER, "controller")):
        address = address_of(kafka.nodes[node], listener)
        assert SUPPORT_LOGGER in await read_log_levels(address, operator.settings.ssl_context(), node, [SUPPORT_LOGGER])


@pytest.mark.usefixtures("operator")
@pytest.mark.parametrize("name", [names.OPERATOR_PRINCIPAL, names.NODE_PRINCIPAL])
async def test_a_certificate_from_the_clients_ca_never_gives_super_user_access(
    kafka: RunningCluster, name: str
) -> None:
    client = kafka.connect("TLS", kafka.user(name))
    assert not await is_allowed(client, "Metadata", "orders")
    assert not await is_allowed(client, "CreateAcls")
