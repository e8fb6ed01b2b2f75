"""The Kafka double serves open listeners as the real broker does in ``tests/integration/listeners``."""

import random
from datetime import timedelta
from types import SimpleNamespace

import pytest

from harness.simulation.kafka import Acl, Kafka, Network
from sluice.kafka.settings import ConnectionSettings
from sluice.plan.user.login_names import LoginUse, uses_in
from tests.support.open_listener_cases import CASES, CLUSTER, EXISTING_TOPICS, is_allowed

OPEN, INTERNAL = "kafka.example:9092", "kafka.example:9091"


@pytest.fixture
def clock():
    return SimpleNamespace(now=1_800_000_000.0)


@pytest.fixture
def kafka(clock):
    """Everybody may do everything, and the listener ``plain`` has no User yet."""
    kafka = Kafka(lambda: clock.now, random.Random(1), brokers=1)  # noqa: S311
    kafka.authorizer, kafka.super_users, kafka.open_ports = True, {"User:ANONYMOUS", "User:admin"}, {9092: "plain"}
    kafka.brokers[0].knows_open_listeners = True
    for name in (*EXISTING_TOPICS, "__consumer_offsets", "__transaction_state"):
        kafka.create_topic(name, 1)
    for principal in ("legacy", "*"):
        kafka.add_acl(principal, "All", "Cluster", CLUSTER)
        for resource in ("Topic", "Group", "TransactionalId"):
            kafka.add_acl(principal, "All", resource, "*")
    return kafka


def connect(kafka, address):
    network = Network()
    network.add(address, kafka)
    return network.make_admin(ConnectionSettings(bootstrap_servers=(address,)))


def mark(kafka, user):
    kafka.store_acl(Acl("User", "plain", "Literal", f"OpenListener:{user}", "*", "Describe", "Allow"))


async def test_no_acl_lifts_the_limits_of_an_open_listener(kafka):
    mark(kafka, "legacy")
    client = connect(kafka, OPEN)
    assert [case for case in CASES if await is_allowed(client, case.request, case.name) != case.allowed] == []


@pytest.mark.parametrize("users", [[], ["legacy", "other"], ["admin"], ["sluice-worker"]])
async def test_a_listener_without_exactly_one_ordinary_user_allows_nothing(kafka, users):
    for user in users:
        mark(kafka, user)
    client = connect(kafka, OPEN)
    assert [case for case in CASES if await is_allowed(client, case.request, case.name)] == []


async def test_a_broker_reports_the_latest_clients_until_it_restarts(kafka, clock):
    async def read_use():
        return uses_in(await connect(kafka, INTERNAL).describe_acls("ListenerUse:plain"))["plain"]

    clock.now += 5
    assert await read_use() == LoginUse(timedelta(seconds=5))

    staying = kafka.connect_anonymously("plain", "10.0.0.2", 0)
    for number in range(10, 40):
        kafka.connect_anonymously("plain", f"10.0.0.{number}", 0).close()
        clock.now += 1
    clients = (await read_use()).clients
    assert len(clients) == 21
    assert (clients["10.0.0.2"], clients["10.0.0.39"]) == (timedelta(0), timedelta(seconds=1))

    kafka.stop_broker(0)
    kafka.start_broker(0)
    assert not staying.is_open
    assert await read_use() == LoginUse(timedelta(0))
