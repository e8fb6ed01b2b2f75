"""The guide to replays on Strimzi's Kafka, with a Kafka, Secrets and ACLs as Strimzi makes them."""

import asyncio
import json
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from harness.integration.groups import visible
from harness.integration.kafka_state import state_of
from harness.integration.replay import KEEP, producer
from harness.integration.replay_world import pod, reach_phase, started
from harness.integration.world import World, open_world
from harness.manual.guides import find_block, manifests
from harness.scenarios.kafka import read_topic
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.tls.certificates import CertificateAuthority
from harness.waiting import PATIENCE
from sluice.api.objects import key_of
from sluice.plan.kafka_types import AclBinding, NewTopic
from tests.integration.support.commands import sluice as run_command

PASSWORD = "made-by-strimzi"
USERS = ("sluice", "reader")
RESOURCES = {"topic": "Topic", "group": "Group", "transactionalId": "TransactionalId", "cluster": "Cluster"}


@pytest.fixture(scope="module")
def clients_ca() -> CertificateAuthority:
    """Strimzi signs users' certificates with another authority than brokers'."""
    return CertificateAuthority("clients-ca v0")


@pytest.fixture(scope="module")
def strimzis(tmp_path_factory: pytest.TempPathFactory, clients_ca: CertificateAuthority) -> Iterator[KafkaCluster]:
    """A Kafka with listeners for certificates and passwords, ACLs, and the principals ``CN=<name>`` and ``<name>``."""
    folder = tmp_path_factory.mktemp("strimzi")
    (folder / "clients-ca.crt").write_text(clients_ca.ca_pem)
    config = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:ANONYMOUS",
        "listener.name.tls.ssl.truststore.location": str(folder / "clients-ca.crt"),
    }
    with start_cluster(folder / "cluster", config=config, tls=True, scram=dict.fromkeys(USERS, PASSWORD)) as cluster:
        yield cluster


async def create_user(here: World, name: str, user: dict[str, Any], clients_ca: CertificateAuthority) -> None:
    """What Strimzi does for a KafkaUser with this spec."""
    tls = user["authentication"]["type"] == "tls"
    if tls:
        pair = clients_ca.issue(name)
        files = {"ca.crt": clients_ca.ca_pem, "user.crt": pair.cert_pem, "user.key": pair.key_pem}
        await here.make_secret(name, files | {"user.p12": "(binary)", "user.password": "of-the-store"})
    else:
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        jaas = f'{module} required username="{name}" password="{PASSWORD}";'
        await here.make_secret(name, {"password": PASSWORD, "sasl.jaas.config": jaas})
    rules = [
        AclBinding(
            RESOURCES[rule["resource"]["type"]],
            rule["resource"].get("name", "kafka-cluster"),
            "Prefixed" if rule["resource"].get("patternType") == "prefix" else "Literal",
            f"User:CN={name}" if tls else f"User:{name}",
            "*",
            operation,
            "Allow",
        )
        for rule in user["authorization"]["acls"]
        for operation in rule["operations"]
    ]
    await here.admin.create_acls(rules)


async def play_strimzi(here: World, made: dict[str, dict[str, Any]], clients_ca: CertificateAuthority) -> None:
    """What Strimzi does for the page's KafkaUsers and KafkaTopic."""
    for name in USERS:
        await create_user(here, name, made[f"KafkaUser/{name}"]["spec"], clients_ca)
    topic = next(made[name] for name in made if name.startswith("KafkaTopic/"))
    config = tuple((key, str(value)) for key, value in topic["spec"]["config"].items())
    wanted = NewTopic(topic["metadata"]["name"], topic["spec"]["partitions"], 1, config)
    assert set((await here.admin.create_topics([wanted])).values()) == {None}
    await visible(here, wanted.name, wanted.partitions)


def shop(kafka: KafkaCluster, orders: str) -> None:
    """Orders of today, of which every fifth is from Sweden."""
    client = producer(kafka)
    for number in range(300):
        headers = [("country", b"DK" if number % 5 else b"SE")]
        client.produce(orders, f"order {number}".encode(), partition=number % 3, headers=headers)
    assert client.flush(PATIENCE) == 0


@pytest.mark.parametrize(("strimzi", "sluice"), [("tls", "TLS"), ("scram-sha-512", "SCRAM-SHA-512")])
async def test_the_guide_leads_to_a_search_and_a_replay_and_leaves_users_to_strimzi(
    strimzi: str,
    sluice: str,
    kubeconfig: Path,
    strimzis: KafkaCluster,
    clients_ca: CertificateAuthority,
    tmp_path: Path,
) -> None:
    assert strimzis.ca is not None
    async with open_world(kubeconfig, strimzis, connects=True) as here:
        listener = "TLS" if sluice == "TLS" else "SCRAM"
        orders = f"orders-{strimzi}"
        replaced = {
            "orders": orders,
            "namespace: kafka": f"namespace: {here.namespace}",
            "-n kafka": f"-n {here.namespace}",
            "my-cluster-kafka-bootstrap.kafka.svc:9093": strimzis.bootstrap_of(listener),
            "authentication: {type: tls}": f"authentication: {{type: {strimzi}}}",
            "authentication: {type: TLS,": f"authentication: {{type: {sluice},",
        }
        made = manifests("beside-strimzi.md", replaced)
        await here.admin.create_topics([NewTopic(orders, 3, 1, KEEP)])
        await here.make_secret("my-cluster-cluster-ca-cert", {"ca.crt": strimzis.ca.ca_pem, "ca.password": "…"})
        await play_strimzi(here, made, clients_ca)
        await asyncio.to_thread(shop, strimzis, orders)
        before = await state_of(here.admin)

        cluster, group, replay = [
            key_of(await here.kube.apply(body)) for body in made.values() if body["apiVersion"].startswith("sluice.dev")
        ]
        await here.settle(cluster)
        assert await here.condition(cluster) == ("True", "Ready")
        await here.settle(group)
        assert await here.condition(group) == ("True", "Ready")

        search = shlex.split(find_block("beside-strimzi.md", replaced, "", "topic search"))[2:]
        code, printed, errors = await run_command(kubeconfig, *search, "--cluster", cluster.name, "-o", "json")
        found = sorted(json.loads(line)["value"] for line in printed.splitlines())
        assert (code, found) == (0, sorted(f"order {number}" for number in range(0, 300, 5))), errors

        await started(here, replay)
        worker = await pod(here, replay, tmp_path, strimzis)
        code, summary = await asyncio.to_thread(worker.run)
        assert code == 0, summary
        status = await reach_phase(here, replay, "Completed")
        assert status["progress"]["records"] == len(found)
        copies = await asyncio.to_thread(read_topic, {"bootstrap.servers": strimzis.bootstrap}, f"{orders}-copy")
        assert sorted(copy.value.decode() for copy in copies) == found

        after = await state_of(here.admin)
        for kind in ("acls", "passwords", "quotas"):
            assert after[kind] == before[kind], "Strimzi would delete users that it doesn't know"
