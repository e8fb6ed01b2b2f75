"""Real brokers with stray folders: their cluster's spec, a client of their supervisors, and conditions to wait for."""

from collections.abc import Awaitable, Callable
from typing import Any

from harness.integration.configured_kafka import RunningCluster
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.supervisors import SupervisorClient

SIZE = {"storage": {"size": "1Gi"}, "replicas": 1}
SPEC = {
    "probe": {"enabled": False},
    "nodePools": [
        {"name": "nodes", "roles": ["controller", "broker"], **SIZE},
        {"name": "more", "roles": ["broker"], **SIZE},
    ],
    "listeners": [{"name": "tls", "port": 9093, "type": "NodePort", "advertisedHost": "127.0.0.1"}],
}


class LoopbackSupervisors(SupervisorClient):
    """The real client at the nodes' ports."""

    def __init__(self, kafka: RunningCluster) -> None:
        self.kafka = kafka

    def address(self, host: str) -> str:
        return f"127.0.0.1:{self.kafka.nodes[int(host.split('-')[2])].ports['supervisor']}"


def in_sync(admin: KafkaAdmin, topics: Any, brokers: set[int]) -> Callable[[], Awaitable[bool]]:
    async def check() -> bool:
        parts = [topic.partitions[0] for topic in (await admin.describe_topics(list(topics))).values()]
        return len(parts) == len(topics) and all(set(part.replicas) == set(part.isr) == brokers for part in parts)

    return check


def succeeds(request: Callable[[], Awaitable[Any]]) -> Callable[[], Awaitable[bool]]:
    """A request may go to the broker that has just stopped."""

    async def attempt() -> bool:
        try:
            return not any((await request()).values())
        except KafkaUnreachableError:
            return False

    return attempt
