"""A cluster with certificates of a company's PKI: their Secrets, and a real broker with clients that verify it."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from harness.integration.configured_kafka import running_cluster
from harness.integration.world import World
from harness.waiting import PATIENCE
from sluice.kube.pki import certificates_in
from sluice.manifests.metadata import decode_secret, metadata, secret
from sluice.tls_trust import create_client_context
from tests.integration.support.clusters import (
    reconcile_cluster,
)
from tests.integration.support.loopback import Loopback
from tests.integration.support.made_nodes import made_cluster

HOST: Final = "kafka.example.com"
_LOOPBACK: Final = {"type": "NodePort", "advertisedHost": "127.0.0.1"}
"""It puts the address at which the operator reaches the broker into Sluice's own certificate."""
ONE_NODE: Final[dict[str, Any]] = {
    "probe": {"enabled": False},
    "nodePools": [{"name": "nodes", "roles": ["controller", "broker"], "replicas": 1, "storage": {"size": "1Gi"}}],
}


def listeners(certificate: Mapping[str, Any] | None) -> list[dict[str, Any]]:
    """One listener at `HOST` with this certificate, and one with Sluice's."""
    own = {} if certificate is None else {"certificate": certificate}
    return [
        {"name": "tls", "port": 9093, "type": "NodePort", "advertisedHost": HOST, **own},
        {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512", **_LOOPBACK},
    ]


async def provide(world: World, name: str, files: Mapping[str, str]) -> None:
    """Write a Secret as its owner does."""
    await world.as_user.apply(secret(metadata(name, world.namespace, {}), files))


async def values(world: World, name: str) -> dict[str, str]:
    """Those of a Secret; none if it doesn't exist."""
    return decode_secret(await world.as_user.get("v1", "Secret", world.namespace, name))


async def reconcile_until(world: World, reached: Callable[[], Awaitable[object]], seconds: float = PATIENCE) -> None:
    """Reconcile in real time."""
    deadline = asyncio.get_running_loop().time() + seconds
    while not await reached():
        assert asyncio.get_running_loop().time() < deadline, (await world.body(world.cluster)).get("status")
        world.now = max(world.now, datetime.now(UTC))
        await reconcile_cluster(world)
        await asyncio.sleep(0.1)


class CompanyBroker(Loopback):
    """The one broker of a world."""

    async def presented(self, listener: str, host: str, trusted: str) -> str | None:
        """The certificate that a client gets which verifies host and chain; None if it refuses it."""
        await self.mount()
        context = create_client_context(trusted)
        port = self.kafka.nodes[0].ports[listener]
        try:
            _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, server_hostname=host)
        except ssl.SSLCertVerificationError:
            return None
        der = writer.get_extra_info("ssl_object").getpeercert(binary_form=True)
        writer.transport.abort()
        return certificates_in(ssl.DER_cert_to_PEM_cert(der))[0]


@asynccontextmanager
async def company_broker(world: World, folder: Path) -> AsyncIterator[CompanyBroker]:
    """Start the broker as soon as Sluice has created its files, and have the operator talk to it."""
    await reconcile_until(world, lambda: world.list("StatefulSet", "apps/v1"))
    broker = CompanyBroker(world, await made_cluster(world, folder, "nobody"))
    await world.clusters.close()
    world.connect, world.shake_hands = broker.connect, broker.shake_hands
    world.restart_operator()
    with running_cluster(broker.kafka):
        try:
            yield broker
        finally:
            await world.clusters.close()
