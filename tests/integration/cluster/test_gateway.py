"""Listeners behind a Gateway, on a real API server: the routes, the status, and clients that connect through it."""

import asyncio
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition

from harness.integration.configured_kafka import running_cluster
from harness.integration.waiting import eventually
from harness.integration.world import Body, World
from harness.local_kubernetes.embedded import binaries
from harness.local_kubernetes.embedded.api import Api
from harness.processes.lifecycle import free_port
from harness.waiting import PATIENCE
from sluice.manifests.metadata import decode_secret
from sluice.manifests.tls_routes import GATEWAY_GROUP
from tests.integration.support.clusters import (
    apply_cluster,
    ready_condition,
    reconcile_cluster,
    settle_cluster,
)
from tests.integration.support.gateway import TRAEFIK, gateway, gateway_api, served_services, traefik
from tests.integration.support.made_nodes import made_cluster

DOMAIN = "kafka.example.com"
INSIDE = {"name": "tls", "port": 9093}


def public(port: int = 443) -> Body:
    """A listener behind the Gateway ``edge``."""
    return {
        "name": "public",
        "port": 9095,
        "type": "TLSRoute",
        "tlsRoute": {
            "parentRefs": [{"name": "edge", "sectionName": "kafka"}],
            "bootstrapHost": f"bootstrap.{DOMAIN}",
            "brokerHost": f"broker-{{nodeId}}.{DOMAIN}",
            "port": port,
        },
    }


async def reconcile_until_message(world: World, words: str) -> None:
    """Reconcile until the cluster's condition has these words."""

    async def has_words() -> bool:
        await reconcile_cluster(world)
        return words in (await ready_condition(world))["message"]

    await eventually(has_words, f"the condition says {words!r}", pause=0)


async def served(world: World) -> dict[str, str]:
    """Bootstrap servers that clients are told, by listener."""
    return {
        one["name"]: one["bootstrapServers"] for one in (await world.body(world.cluster))["status"].get("listeners", ())
    }


async def routes(world: World, version: str = "v1") -> dict[str, Body]:
    """TLSRoutes of the cluster by name."""
    return {body["metadata"]["name"]: body for body in await world.list("TLSRoute", f"{GATEWAY_GROUP}/{version}")}


async def test_missing_gateway_prerequisites_are_reported_and_routes_are_deleted_with_their_listener(
    world: World,
) -> None:
    await apply_cluster(world, listeners=[INSIDE, public()])
    await reconcile_until_message(world, "Install the CRDs of the Gateway API")
    while "tls" not in (listeners := await served(world)):
        await reconcile_cluster(world)
    assert "public" not in listeners, "nobody could connect there"

    async with gateway_api(world.as_user, "v1alpha2"):
        await reconcile_until_message(world, f"Gateway {world.namespace}/edge doesn't exist")
        await world.as_user.create(gateway(world.namespace, 443, f"*.{DOMAIN}"))
        await reconcile_until_message(world, "hasn't reported a status")
        made = await routes(world, "v1alpha2")
        assert set(made) == {f"demo-public-{end}" for end in ("bootstrap", 0, 1, 2)}
        accepted = {"type": "Accepted", "status": "True", "reason": "Accepted"}
        for name, body in made.items():
            parents = [{"parentRef": body["spec"]["parentRefs"][0], "conditions": [accepted]}]
            of = (f"{GATEWAY_GROUP}/v1alpha2", "TLSRoute", world.namespace, name)
            await world.as_user.patch(*of, {"status": {"parents": parents}}, subresource="status")
        await settle_cluster(world)
        assert await served(world) == {
            "tls": f"demo-tls-bootstrap.{world.namespace}.svc:9093",
            "public": f"bootstrap.{DOMAIN}:443",
        }

        before = [body["metadata"]["resourceVersion"] for body in (await routes(world, "v1alpha2")).values()]
        await reconcile_cluster(world)
        assert [body["metadata"]["resourceVersion"] for body in (await routes(world, "v1alpha2")).values()] == before

        # The Services stay, for clients inside of Kubernetes; nobody comes in from outside any more.
        await apply_cluster(world, listeners=[INSIDE, {"name": "public", "port": 9095}])
        await settle_cluster(world)
        assert await routes(world, "v1alpha2") == {}
        assert "demo-public-0" in {body["metadata"]["name"] for body in await world.list("Service")}


@pytest.fixture
def dns(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every name of the domain leads to the gateway, at this machine."""
    ask: Callable[..., Any] = socket.getaddrinfo

    def answer(host: Any, *rest: Any, **more: Any) -> Any:
        return ask("127.0.0.1" if str(host).endswith(f".{DOMAIN}") else host, *rest, **more)

    monkeypatch.setattr(socket, "getaddrinfo", answer)


@pytest.fixture
def program() -> Path:
    """Traefik."""
    if (found := binaries.traefik()) is None:
        pytest.skip("there is no ready-made Traefik for this machine")
    return found


@pytest.mark.usefixtures("dns")
async def test_a_client_reads_and_writes_at_every_broker_through_one_address(
    world: World, kubeconfig: Path, program: Path, tmp_path: Path
) -> None:
    port = free_port()
    async with gateway_api(world.as_user):
        Api(kubeconfig).create(f"/apis/{GATEWAY_GROUP}/v1/gatewayclasses", TRAEFIK)
        await world.as_user.create(gateway(world.namespace, port, "*.another.example.com"))
        with traefik(program, kubeconfig, port, tmp_path / "traefik.log"):
            await apply_cluster(world, listeners=[INSIDE, public(port)])
            await reconcile_until_message(world, "NoMatchingListenerHostname")
            await world.as_user.apply(gateway(world.namespace, port, f"*.{DOMAIN}"))
            async with asyncio.timeout(PATIENCE):
                while (await ready_condition(world))["status"] != "True":
                    await reconcile_cluster(world)

            cluster = await made_cluster(world, tmp_path / "kafka", "board")
            brokers = {id: node.ports["PUBLIC"] for id, node in cluster.nodes.items()}
            made = await routes(world)
            routed = [body for body in await world.list("Service") if body["metadata"]["name"] in made]
            with running_cluster(cluster), served_services(routed, brokers) as ways:
                authority = decode_secret(await world.as_user.get("v1", "Secret", world.namespace, "demo-ca-cert"))[
                    "ca.crt"
                ]
                (tmp_path / "ca.pem").write_text(authority)
                pair = cluster.user("board")
                (tmp_path / "user.pem").write_text(pair.key_pem + pair.cert_pem)
                client = {
                    "bootstrap_servers": (await served(world))["public"],
                    "security_protocol": "SSL",
                    "ssl_cafile": str(tmp_path / "ca.pem"),
                    "ssl_certfile": str(tmp_path / "user.pem"),
                }
                await asyncio.to_thread(write_and_read, client, sorted(brokers))
                assert {name for name, way in ways.items() if way.connections} == set(ways)


def write_and_read(client: dict[str, Any], brokers: list[int]) -> None:
    """A record for each broker, in a partition that it leads."""
    admin = KafkaAdminClient(**client)
    assignments = {number: brokers[number:] + brokers[:number] for number in range(len(brokers))}
    admin.create_topics({"departures": {"assignments": assignments}}, wait_for_metadata=True)
    admin.close()
    partitions = [TopicPartition("departures", number) for number in range(len(brokers))]
    producer = KafkaProducer(**client)
    for sent in [producer.send(topic, str(number).encode(), partition=number) for topic, number in partitions]:
        sent.get(PATIENCE)
    producer.close()
    consumer = KafkaConsumer(**client, auto_offset_reset="earliest", consumer_timeout_ms=int(PATIENCE * 1000))
    consumer.assign(partitions)
    read = {record.partition: record.value for _, record in zip(partitions, consumer, strict=False)}
    assert read == {where.partition: str(where.partition).encode() for where in partitions}
    consumer.close()
