"""The complete state of a Kafka cluster, for comparisons, and each broker's view of a topic."""

from collections.abc import Callable, Sequence
from typing import Any

from confluent_kafka.admin import PartitionMetadata

from harness.servers.kafka import KafkaCluster
from harness.waiting import wait_until
from sluice.journal import group_snapshots
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.read_inventory import take_inventory


async def state_of(admin: KafkaAdmin) -> dict[str, Any]:
    """Topics with their ids and configuration, ACLs, passwords, quotas, groups and their offsets."""
    inventory = await take_inventory(admin)
    assert not inventory.unread
    topics = await admin.describe_topics()
    groups = {name: None for name, group in inventory.groups.items() if group.type != "share"}
    return {
        **inventory.model_dump(),
        "ids": {name: topic.id for name, topic in topics.items()},
        "offsets": await admin.list_group_offsets(groups),
    }


def omit_snapshot_topic(state: dict[str, Any]) -> dict[str, Any]:
    """A result of `state_of` without the topic in which Sluice saves the offsets of every ConsumerGroup."""
    return state | {
        part: {name: value for name, value in state[part].items() if name != group_snapshots.TOPIC}
        for part in ("topics", "ids")
    }


def wait_on_every_broker(
    kafka: KafkaCluster, topic: str, condition: Callable[[Sequence[PartitionMetadata]], bool] = lambda _: True
) -> None:
    """Wait until each running broker knows a topic, and its partitions as ``condition`` wants them.

    Brokers learn of a change one by one, and a client asks any of them.
    """

    def is_known() -> bool:
        found = [node.read_metadata().topics.get(topic) for node in kafka.nodes.values() if node.running]
        return all(one is not None and one.partitions and condition(list(one.partitions.values())) for one in found)

    wait_until(is_known, f"every broker knows the present state of topic {topic}")
