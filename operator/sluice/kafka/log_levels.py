"""Asks one Kafka node for its log levels, directly, since brokers forward no such request to controllers."""

from collections.abc import Sequence
from contextlib import closing
from ssl import SSLContext

from sluice.kafka.broker_fencing import ControllerClient


async def read_log_levels(address: str, tls: SSLContext | None, node: int, loggers: Sequence[str]) -> dict[str, str]:
    """The levels of those ``loggers`` that a node has. ``address`` is its controller or replication listener.

    Raises:
        KafkaError: the node doesn't answer, or refuses.
    """
    with closing(await ControllerClient.open(address, tls)) as client:
        return await client.describe_loggers(node, loggers)
