"""Removes settings of a single broker, even if that broker can't be reached."""

import asyncio
from collections.abc import Sequence

from sluice.api.objects import Cluster
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.broker_fencing import ControllerClient
from sluice.kafka.broker_settings import ANSWER_SECONDS
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.settings import ConnectionSettings
from sluice.manifests import names


async def remove_overrides(context: Context, cluster: Cluster, broker: int, keys: Sequence[str]) -> None:
    """Remove settings through the broker, or else through the controllers.

    Raises:
        KafkaError, ClusterNotReadyError: neither responds, or Kafka refuses.
    """
    admin = await context.clusters.admin_of(cluster.key)
    try:
        async with asyncio.timeout(ANSWER_SECONDS):
            await admin.alter_broker_configs(dict.fromkeys(keys), broker=broker)
    except KafkaUnreachableError, TimeoutError:
        nodes = sorted(cluster.status.nodes, key=lambda node: not node.active_controller)
        hosts = [names.node_host(cluster.name, cluster.namespace, node.name) for node in nodes]
        addresses = [f"{host}:{names.CONTROLLER_PORT}" for host in hosts]
        await remove_through_controllers(context, admin.settings, addresses, broker, keys)


async def remove_through_controllers(
    context: Context, settings: ConnectionSettings, addresses: Sequence[str], broker: int, keys: Sequence[str]
) -> None:
    """Remove a broker's settings without it. Brokers accept changes only of their own, so a controller is asked.

    Raises:
        KafkaError: none of the controllers is active and answers, or it refuses.
    """
    tls = (settings.for_controllers or settings).ssl_context() if settings.tls else None
    failure = KafkaUnreachableError("no controller is active")
    for address in addresses:
        try:
            controller = await ControllerClient.open(
                address, tls, fence=context.fence, on_request=context.metrics.count_kafka
            )
            try:
                if await controller.remove_broker_settings(broker, list(keys)):
                    return
            finally:
                controller.close()
        except KafkaUnreachableError as error:
            failure = error
    raise failure
