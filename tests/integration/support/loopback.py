"""Real brokers on loopback, as the operator of a world reaches them."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from ssl import SSLContext

from harness.integration.configured_kafka import RunningCluster
from harness.integration.world import World
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.log_levels import read_log_levels
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.tls_handshake import Handshake, shake_hands
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import labels, node_files
from sluice.manifests.metadata import decode_secret

LISTENERS = {9090: "CONTROLLER", 9091: "REPLICATION", 9093: "TLS", 9094: "SCRAM"}


class Loopback:
    """The way from the operator to the brokers, and the kubelet's part."""

    def __init__(self, world: World, kafka: RunningCluster) -> None:
        self.world, self.kafka = world, kafka

    def settings(self, settings: ConnectionSettings) -> ConnectionSettings:
        brokers = [node for node in self.kafka.nodes.values() if "REPLICATION" in node.ports]
        servers = tuple(f"127.0.0.1:{node.ports['REPLICATION']}" for node in brokers)
        return replace(settings, bootstrap_servers=servers)

    def connect(self, settings: ConnectionSettings) -> KafkaAdmin:
        return KafkaAdmin(self.settings(settings), fence=self.world.fence)

    async def shake_hands(self, host: str, port: int, cert_pem: str, key_pem: str) -> Handshake:
        node = self.kafka.nodes[int(host.split("-")[2])]
        return await shake_hands("127.0.0.1", node.ports[LISTENERS[port]], cert_pem, key_pem)

    async def read_loggers(
        self, address: str, tls: SSLContext | None, node: int, loggers: Sequence[str]
    ) -> dict[str, str]:
        port = self.kafka.nodes[node].ports[LISTENERS[int(address.rpartition(":")[2])]]
        if tls is not None:
            tls.check_hostname = False  # a controller's certificate has no address on loopback
        return await read_log_levels(f"127.0.0.1:{port}", tls, node, loggers)

    async def secret(self, name: str) -> dict[str, str]:
        return decode_secret(await self.world.as_user.get("v1", "Secret", self.world.namespace, f"demo-{name}"))

    async def authority(self, name: str) -> KeyPair:
        data = await self.secret(name)
        return KeyPair(data["ca.crt"], data["ca.key"])

    async def mount(self) -> None:
        part = {labels.PART: node_files.LISTENERS_PART}
        for body in await self.world.as_user.list("v1", "Secret", self.world.namespace, part):
            node = self.kafka.nodes[int(body["metadata"]["labels"][labels.NODE_ID])]
            for file, text in decode_secret(body).items():
                if (path := node.folder / "listeners" / file).read_text() != text:
                    path.with_suffix(".new").write_text(text)
                    path.with_suffix(".new").replace(path)

    async def handshakes(self, port: int, authority: KeyPair) -> list[Handshake]:
        pair = pki.issue_certificate(authority, "test", (), datetime.now(UTC))
        return [await self.shake_hands(f"demo-n-{id}", port, pair.cert_pem, pair.key_pem) for id in self.kafka.nodes]
