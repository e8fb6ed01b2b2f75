"""The operator's own connections to the brokers of a topic, and its writes of one batch at a time."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaUnreachableError, check_error_code, error_from_code
from sluice.kafka.record_errors import DoubtError, MissingPermissionError, ReplayError
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.kafka.wire.connection import REQUEST_SECONDS
from sluice.kafka.wire.fetch_produce import PRODUCE, PRODUCE_BY_ID, BatchToSend, produce_request, read_produce_response
from sluice.plan.topic_partition import TopicPartition, kafka_uuid

_PURPOSE: Final = "records"


def to_kafka_error(error: DoubtError | ReplayError, what: str) -> KafkaError:
    """Convert an error of `sluice.kafka.wire` to the operator's: a refusal for a missing permission, else transient."""
    if isinstance(error, MissingPermissionError):
        return error_from_code(error.error_code, error.what)
    return KafkaUnreachableError(f"{what}: {error}")


@asynccontextmanager
async def connect_to_topic(admin: KafkaAdmin, name: str, topic_id: str) -> AsyncIterator[BrokerConnections]:
    """Connections to the brokers of a topic, which are closed afterwards. Raises as `BrokerConnections.load`."""
    cluster = BrokerConnections(lambda: admin.settings, "target", admin.expecting_start)
    try:
        await cluster.start()
        await cluster.load([(name, topic_id)])
        yield cluster
    finally:
        cluster.close()


async def produce_batch(
    cluster: BrokerConnections, place: TopicPartition, topic_id: str, batch: memoryview, fence: Callable[[], None]
) -> int:
    """Write a batch to all replicas that are in sync, unless ``fence`` raises; returns its offset.

    Raises:
        KafkaError, DoubtError: it is refused, or whether it was written isn't known.
    """
    connection = await cluster.broker(cluster.leader(place), _PURPOSE)
    version = min(connection.api_versions[PRODUCE][1], PRODUCE_BY_ID)
    topic = kafka_uuid(topic_id) if version >= PRODUCE_BY_ID else place.topic
    request = produce_request(None, [(topic, [BatchToSend(place.partition, batch)])], int(REQUEST_SECONDS * 1000))
    fence()  # only now: connecting may have taken longer than the Lease lasts
    _, (written,) = read_produce_response(await connection.send(PRODUCE, version, request, REQUEST_SECONDS), version)
    check_error_code(written.error, f"writing to {place.topic}", written.message)
    return written.offset
