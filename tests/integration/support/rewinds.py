"""A group to rewind on a real Kafka, and the command that undoes a Rewind."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

from harness.integration.groups import produce, topic
from harness.integration.waiting import eventually
from harness.integration.world import World
from harness.servers.kafka import KafkaCluster
from sluice.api.objects import Key
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition

START_MS = 1357002000000  # 2013-01-01T01:00:00Z


async def make_consumed_topic(here: World, kafka: KafkaCluster) -> str:
    """A topic of five records, of which a group of the same name has consumed four."""
    name = f"rewind-{here.namespace}"
    await topic(here, name)
    await asyncio.to_thread(produce, kafka, name, 5, START_MS)

    async def moved() -> bool:  # in a new cluster the coordinator is on the move for a moment
        try:
            await here.admin.alter_group_offsets(name, at(name, 4, 0))
        except KafkaUnreachableError:
            return False
        return True

    await eventually(moved)
    return name


def at(name: str, *offsets: int) -> dict[TopicPartition, int]:
    """Positions in a topic's partitions."""
    return {TopicPartition(name, number): offset for number, offset in enumerate(offsets)}


async def undo(here: World, key: Key, kubeconfig: Path) -> None:
    """As people do."""
    program = Path(sys.executable).parent / "sluice"
    command = [str(program), "replay", "undo", key.name, "--namespace", key.namespace]
    environment = {**os.environ, "KUBECONFIG": str(kubeconfig)}
    asked = await asyncio.to_thread(
        subprocess.run, command, env=environment, capture_output=True, text=True, check=False
    )
    assert (asked.returncode, asked.stderr) == (0, "")
