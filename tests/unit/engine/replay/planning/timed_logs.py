"""A source partition whose batches have the timestamps that a test chooses."""

from collections.abc import Sequence
from datetime import UTC, datetime

from harness.simulated_engine.world import World
from harness.simulation.kafka import NewRecord
from sluice.plan.kafka_types import TopicPartition

PLACE = TopicPartition("orders", 0)
NOW = 10**6


def make_log_world(*entries: Sequence[int] | None, now: int = NOW) -> World:
    """``world.log`` is a partition with a batch of each entry's timestamps; None is a transaction marker of ``now``."""
    world = World()
    world.now = datetime.fromtimestamp(now / 1000, UTC)
    (world.log,) = world.kafka.create_topic(PLACE.topic).partitions
    for times in entries:
        if times is None:
            world.log.end_transaction(1, 0, committed=True)
        else:
            world.kafka.produce(*PLACE, *(NewRecord(timestamp=time) for time in times))
    world.kafka.rolls_every_batch = False
    return world
