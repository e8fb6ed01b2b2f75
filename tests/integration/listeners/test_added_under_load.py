"""The real reconcilers add and remove a listener without authentication, while clients write to the real brokers."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from harness.integration.configured_kafka import RunningCluster, running_cluster
from harness.integration.users import config_in, produce
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.scenarios.kafka import read_topic
from harness.scenarios.objects import CALM
from harness.scenarios.traffic import Traffic, lost_or_disordered
from sluice.api.objects import Key
from sluice.plan.kafka_types import NewTopic
from tests.integration.support.clusters import apply_cluster, reconcile_cluster
from tests.integration.support.loopback import Loopback
from tests.integration.support.made_nodes import made_cluster, restart_replaced_nodes

STORAGE = {"storage": {"size": "1Gi"}}
SPEC = {
    "probe": {"enabled": False},
    "config": CALM,
    "nodePools": [
        {"name": "nodes", "roles": ["controller"], "replicas": 1, **STORAGE},
        {"name": "more", "roles": ["broker"], "replicas": 2, **STORAGE},
    ],
}
SECURED = [
    {"name": "tls", "port": 9093, "type": "NodePort", "advertisedHost": "127.0.0.1"},
    {"name": "scram", "port": 9094, "tls": False, "authentication": "SCRAM-SHA-512"},
]
OPEN = {"name": "plain", "port": 9092, "tls": False, "authentication": "None", "user": "legacy"}
ACLS = [
    {"resource": "Topic", "name": "bills-", "pattern": "Prefixed", "operations": ["Read", "Write"]},
    {"resource": "Group", "name": "*", "operations": ["Read"]},
]
DENIED = "TOPIC_AUTHORIZATION_FAILED"
ROLL_SECONDS = 300


class OperatedCluster:
    """A world's cluster whose pods are real processes."""

    def __init__(self, world: World, kafka: RunningCluster) -> None:
        self.world, self.kafka = world, kafka
        self.users: list[Key] = []
        way = Loopback(world, kafka)
        world.connect, world.shake_hands, world.read_loggers = way.connect, way.shake_hands, way.read_loggers
        world.restart_operator()

    async def run_until(self, condition: Callable[[], Awaitable[bool]]) -> None:
        """Let the operator and the kubelet work."""

        async def step() -> bool:
            self.world.now = datetime.now(UTC)
            pods = self.world.nodes.revisions()
            await reconcile_cluster(self.world)
            await restart_replaced_nodes(self.world, self.kafka, pods)
            for user in self.users:
                await self.world.reconcile(user)
            return await condition()

        await eventually(step, seconds=ROLL_SECONDS, pause=1)

    async def is_ready(self) -> bool:
        """Whether the cluster and its Users are ready for their present specs."""
        for key in (self.world.cluster, *self.users):
            body = await self.world.body(key)
            status = body.get("status", {})
            ready = [one["status"] for one in status.get("conditions", ()) if one["type"] == "Ready"]
            if ready != ["True"] or status["observedGeneration"] != body["metadata"]["generation"]:
                return False
        return True

    async def add_user(self, name: str, authentication: str) -> None:
        self.users.append(await self.world.apply("User", name, {"authentication": authentication, "acls": ACLS}))
        await self.run_until(self.is_ready)

    async def set_listeners(self, *listeners: dict[str, Any]) -> None:
        await apply_cluster(self.world, **SPEC, listeners=list(listeners))
        await self.run_until(self.is_ready)

    def servers(self, listener: str) -> dict[str, Any]:
        ports = [self.kafka.nodes[broker].ports[listener] for broker in (100, 101)]
        return {"bootstrap.servers": ",".join(f"127.0.0.1:{port}" for port in ports), "log_level": 0}

    async def client(self, user: str, listener: str) -> dict[str, Any]:
        return config_in(await self.world.secret(f"{user}-kafka"), "librdkafka.json") | self.servers(listener)


@pytest.mark.timeout(900)
@pytest.mark.usefixtures("patient")
async def test_an_open_listener_is_added_and_removed_without_losing_a_record_on_other_listeners(
    world: World, tmp_path: Path
) -> None:
    await apply_cluster(world, **SPEC, listeners=SECURED)
    await reconcile_cluster(world)
    kafka = await made_cluster(world, tmp_path, "nobody", advertise_loopback=True)
    cluster = OperatedCluster(world, kafka)
    with running_cluster(kafka):
        await cluster.run_until(cluster.is_ready)
        await cluster.add_user("shop", "TLS")
        await cluster.add_user("bank", "SCRAM-SHA-512")
        admin = await world.clusters.admin_of(world.cluster)
        await admin.create_topics([NewTopic(f"bills-{name}", 2, 2) for name in ("shop", "bank", "legacy")])
        shop = Traffic(await cluster.client("shop", "TLS"), "bills-shop", rate=20)
        bank = Traffic(await cluster.client("bank", "SCRAM"), "bills-bank", rate=20)

        with shop, bank:
            await wait_for_more_records(shop, bank)
            await cluster.set_listeners(*SECURED, OPEN)
            assert await world.condition(world.cluster, "OpenListenersSupported") == ("True", "Ready")
            anonymous = cluster.servers("PLAIN")
            assert await asyncio.to_thread(produce, anonymous, "bills-legacy") == DENIED

            await cluster.add_user("legacy", "None")
            assert await asyncio.to_thread(produce, anonymous, "bills-legacy") is None

            await cluster.set_listeners(*SECURED)
            admin = await world.clusters.admin_of(world.cluster)
            assert await admin.describe_acls("OpenListener:legacy") == set()
            assert not any(is_listening(kafka.nodes[broker].ports["PLAIN"]) for broker in (100, 101))
            await wait_for_more_records(shop, bank)

        for traffic in (shop, bank):
            assert traffic.failed == []
            assert lost_or_disordered(traffic.acknowledged, read_topic(traffic.config, traffic.topic)) == []
        await world.clusters.close()


async def wait_for_more_records(*clients: Traffic) -> None:
    before = {client.topic: len(client.acknowledged) for client in clients}
    await eventually(lambda: all(len(one.acknowledged) > before[one.topic] for one in clients), "acknowledged records")


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
