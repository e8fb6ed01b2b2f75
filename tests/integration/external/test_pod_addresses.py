"""Commands reach an external cluster whose brokers advertise their pods' names.

Kafka and the API server are real. No kubelet runs here, so a port-forward is a connection to the pod's port on
loopback, where each broker has a port of its own. The scenario ``beside_strimzi`` uses real port-forwards.
"""

import asyncio
import json
import socket
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from typer.testing import CliRunner, Result

from harness.integration.groups import visible
from harness.integration.waiting import eventually
from harness.integration.world import CLUSTER, World, open_world
from harness.scenarios.kafka import Write, produce
from harness.servers.kafka import KafkaCluster, start_cluster
from sluice.cli.main import app
from sluice.plan.kafka_types import NewTopic

PASSWORD = "made-by-strimzi"


@pytest.fixture(scope="module")
def strimzis(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KafkaCluster]:
    """Two brokers. The listener ``SCRAM`` advertises pods, and ``TLS``, which is open here, advertises other names."""
    protocols = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:PLAINTEXT,SCRAM:SASL_PLAINTEXT"
    with start_cluster(
        tmp_path_factory.mktemp("pods"),
        brokers=2,
        voters=1,
        tls=True,
        config={"listener.security.protocol.map": protocols},
        scram={"reader": PASSWORD},
        hosts={"SCRAM": "broker-{id}.brokers.kafka.svc", "TLS": "kafka-{id}.example.com"},
    ) as cluster:
        yield cluster


@dataclass
class Laptop:
    """A computer without a route to the brokers, and the pods to which it has opened port-forwards."""

    here: World
    topic: str
    pods: set[str] = field(default_factory=set)

    async def forward_port(self, _: object, namespace: str, pod: str, port: int) -> tuple[socket.socket, object]:
        assert namespace == self.here.namespace
        self.pods.add(pod)
        sock = socket.socket()
        sock.setblocking(False)
        await asyncio.get_running_loop().sock_connect(sock, ("127.0.0.1", port))
        return sock, asyncio.create_task(asyncio.Event().wait())

    async def run(self, *words: str) -> Result:
        return await asyncio.to_thread(CliRunner().invoke, app, [*words, "-n", self.here.namespace])

    def address(self, port: int) -> str:
        return f"my-cluster-kafka-bootstrap.{self.here.namespace}.svc:{port}"

    async def connect_to(self, port: int, **external: object) -> None:
        spec = {"external": {"bootstrapServers": [self.address(port)], **external}}
        await self.here.apply("MessagingCluster", CLUSTER, spec)


@pytest.fixture
async def laptop(kubeconfig: Path, strimzis: KafkaCluster, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Laptop]:
    async with open_world(kubeconfig, strimzis) as here:
        made = Laptop(here, f"orders-{here.namespace}")
        await here.admin.create_topics([NewTopic(made.topic, 4, 1, ())])
        await visible(here, made.topic, 4)
        orders = [Write(b"%d" % number, b"order") for number in range(100)]
        await asyncio.to_thread(produce, {"bootstrap.servers": strimzis.bootstrap}, made.topic, orders)
        await create_service_and_pods(here, strimzis)
        await made.connect_to(9094, authentication={"type": "SCRAM-SHA-512", "secretName": "sluice"})
        for name, password in (("reader", PASSWORD), ("outdated", "wrong")):
            jaas = f'ScramLoginModule required username="reader" password="{password}";'
            await here.make_secret(name, {"password": password, "sasl.jaas.config": jaas})

        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        monkeypatch.setattr("sluice.browse.route.connect_socket", AsyncMock(side_effect=OSError("no such name")))
        monkeypatch.setattr("sluice.browse.broker_port_forwarding.forward_port", made.forward_port)
        yield made


async def create_service_and_pods(here: World, kafka: KafkaCluster) -> None:
    """The target ports have names, as Strimzi's do. The Service doesn't select the pod ``a-database``."""
    ports = [{"name": name, "port": port, "targetPort": name} for name, port in (("scram", 9094), ("tls", 9095))]
    metadata = {"namespace": here.namespace, "name": "my-cluster-kafka-bootstrap"}
    spec = {"selector": {"app": "kafka"}, "ports": ports}
    await here.as_user.apply({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    for name, label, node in (("a-database", "database", 0), ("broker-0", "kafka", 0), ("broker-1", "kafka", 1)):
        listeners = [{"name": one.lower(), "containerPort": kafka.nodes[node].ports[one]} for one in ("SCRAM", "TLS")]
        metadata = {"namespace": here.namespace, "name": name, "labels": {"app": label}}
        spec = {"containers": [{"name": "main", "image": "none", "ports": listeners}]}
        await here.as_user.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        running = {"status": {"phase": "Running"}}
        await here.as_user.patch("v1", "Pod", here.namespace, name, running, subresource="status")


async def test_each_command_reads_from_both_brokers_with_a_kafka_users_secret(laptop: Laptop) -> None:
    found = await laptop.run("topic", "search", laptop.topic, "--text", "order", "--count", "--user", "reader")
    assert (found.exit_code, found.stdout.strip()) == (0, "100"), found.output
    assert laptop.pods == {"broker-0", "broker-1"}

    await laptop.here.apply("ConsumerGroup", "shop", {"topics": [laptop.topic], "startPosition": {"from": "Client"}})
    for words, expected in (
        (("topic", "tail", laptop.topic), "order"),
        (("topic", "get", laptop.topic, "1:0"), "order"),
        (("topic", "timeline", laptop.topic), "100 offsets"),
        (("topic", "list"), laptop.topic),
    ):
        shown = await laptop.run(*words, "--user", "reader")
        assert (shown.exit_code, expected in shown.stdout) == (0, True), shown.output
        refused = await laptop.run(*words)
        assert "with --user SECRET" in " ".join(refused.stderr.split())
    assert "lag is unknown" in (await laptop.run("status")).stderr

    async def is_lag_measured() -> bool:
        return "lag is unknown" not in (await laptop.run("status", "--user", "reader")).stderr

    # The command gives Kafka only five seconds, which a busy computer can exceed.
    await eventually(is_lag_measured, "status measures the lag")


@pytest.mark.parametrize("flags", [(), ("--cluster", CLUSTER)])
async def test_a_file_with_strimzis_address_leads_to_the_services_pods(
    laptop: Laptop, tmp_path: Path, flags: tuple[str, ...]
) -> None:
    # The address has the form of this cluster's own, if that had a listener named kafka.
    pools = [{"name": "nodes", "replicas": 1, "roles": ["broker", "controller"], "storage": {"size": "1Gi"}}]
    await laptop.here.apply("MessagingCluster", "my-cluster", {"nodePools": pools})
    login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": "reader", "sasl.password": PASSWORD}
    config = {"bootstrap.servers": laptop.address(9094), "security.protocol": "SASL_PLAINTEXT", **login}
    (file := tmp_path / "reader.json").write_text(json.dumps(config))
    found = await laptop.run("topic", "search", laptop.topic, "--count", "--config", str(file), *flags)
    assert (found.exit_code, found.stdout.strip()) == (0, "100"), found.output


async def test_a_wrong_password_is_not_taken_for_a_missing_route(laptop: Laptop) -> None:
    refused = await laptop.run("topic", "tail", laptop.topic, "--user", "outdated")
    assert refused.exit_code == 1
    assert f"the user in Secret {laptop.here.namespace}/outdated can't connect" in refused.stderr


async def test_a_listener_that_advertises_other_names_is_refused(laptop: Laptop) -> None:
    await laptop.connect_to(9095)
    refused = await laptop.run("topic", "tail", laptop.topic)
    assert refused.exit_code == 1
    assert "kafka-1.example.com) don't start with the names of the pods" in " ".join(refused.stderr.split())
