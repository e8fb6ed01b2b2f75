"""The brokers to query when one broker's response isn't enough, because it may not know the latest change yet."""

from collections.abc import Sequence

from sluice.kafka.admin.client import KafkaAdmin


async def list_serving_brokers(admin: KafkaAdmin) -> Sequence[int | None]:
    """Ids of the active brokers; ``[None]``, meaning any broker, if none is known."""
    serving = {broker.id for broker in (await admin.describe_cluster()).active_brokers}
    return [node for node in await admin.broker_ids() if node in serving] or [None]
