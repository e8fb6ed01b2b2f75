"""Sends batches from memory as fast as the broker accepts them, without idempotence or transactions."""

import asyncio
from collections import deque
from collections.abc import Iterable, Sequence
from typing import Final

from sluice.kafka.errors import check_error_code
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_produce import PRODUCE, PRODUCE_LOWEST, BatchToSend, produce_request, read_produce_response

_IN_FLIGHT: Final = 5
"""The same number of requests in flight as in Kafka's own producers."""


async def connect_to_broker(to: str | ConnectionSettings) -> Connection:
    """A connection to the only broker; in plain text if only its address is given."""
    settings = ConnectionSettings(bootstrap_servers=(to,)) if isinstance(to, str) else to
    host, _, port = settings.bootstrap_servers[0].rpartition(":")
    return await Connection.open(host, int(port), lambda: settings)


async def produce(connection: Connection, topic: str, requests: Iterable[Sequence[BatchToSend]]) -> None:
    """Send requests with at most one batch for each partition, and wait until all are acknowledged.

    Raises KafkaError if the broker rejects a batch.
    """
    in_flight: deque[asyncio.Future[memoryview]] = deque()
    for batches in requests:
        parts = produce_request(None, [(topic, batches)], 30_000)
        in_flight.append(connection.send(PRODUCE, PRODUCE_LOWEST, parts, 60))
        if len(in_flight) >= _IN_FLIGHT:
            _check(await in_flight.popleft())
    while in_flight:
        _check(await in_flight.popleft())


def _check(body: memoryview) -> None:
    for part in read_produce_response(body, PRODUCE_LOWEST)[1]:
        check_error_code(part.error, f"producing to {part.topic}-{part.partition}", part.message)
