"""A worker that copies one partition of the simulation's Kafka, through sockets."""

import asyncio
import random
import time
from pathlib import Path

from harness.simulation.kafka import Commit, Kafka, NewRecord
from harness.simulation.kafka.listeners import Listeners
from harness.simulation.kafka.log import Partition
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.worker.assignment import Assignment, KafkaAccess, Slice, TopicRoute, WorkerLimits
from sluice.worker.kafka_sink import KafkaSink
from sluice.worker.pace.rate import RateLimit
from sluice.worker.process import Worker
from sluice.worker.shard import find_destinations

SOURCE, TARGET, GROUP = "source", "target", "group"
ROUTE = TopicRoute(
    source=SOURCE,
    source_id="AAAAAAAAAAAAAAAAAAAAAQ",
    target=TARGET,
    target_id="AAAAAAAAAAAAAAAAAAAAAg",
    positions=SOURCE,
    max_batch_bytes=10**6,
)
"""For tests that ask no Kafka."""
SMALL = WorkerLimits(transaction_bytes=150, buffer_bytes=2000, fetch_bytes=500, request_bytes=100, stall_seconds=10)
BATCHES = 30
PER_BATCH = 4
END = BATCHES * PER_BATCH
VALUES = [str(number).encode() for number in range(END)]


class Brokers(Listeners):
    """Two brokers with a source whose values are its offsets, an empty target, and a position at the beginning."""

    def __init__(self, *, transaction_version=2, epochs=((0, 0),), batches_per_fetch=8):
        """A worker doesn't merge as few as eight batches, though they are small."""
        super().__init__(Kafka(time.time, random.Random(0), brokers=2))  # noqa: S311
        self.kafka.features["transaction.version"] = transaction_version
        self.kafka.rolls_every_batch, self.kafka.compares_epochs = False, True
        self._batches_per_fetch = batches_per_fetch
        for name in (SOURCE, TARGET):
            self.kafka.create_topic(name, placements=[[0]])
        self.write_source(*epochs)
        self.commit(0, Counts().to_offset_metadata())

    def write_source(self, *epochs, end=END, per_batch=PER_BATCH, ms_apart=1):
        """Give the source another log, as an unclean election does. ``epochs``: where each begins, and its number."""
        topic = self.kafka.topics[SOURCE]
        log = topic.partitions[0] = Partition(topic, 0, [0])
        for number, first in enumerate(range(0, end, per_batch)):
            log.leader_epoch = max((epoch for begin, epoch in epochs if begin <= first), default=0)
            if number % self._batches_per_fetch == 0:
                log.roll()  # a Fetch reads one segment
            offsets = range(first, first + per_batch)
            self.kafka.produce(SOURCE, 0, *(NewRecord(value=str(n), timestamp=n * ms_apart) for n in offsets))
        return log

    def commit(self, offset, metadata):
        self.kafka.commit(GROUP, {(SOURCE, 0): Commit(offset, metadata)})

    @property
    def position(self):
        return self.kafka.groups[GROUP].commits[SOURCE, 0]

    @property
    def target(self):
        return self.kafka.topics[TARGET].partitions[0]

    @property
    def values(self):
        """Values of the target's records, as a consumer with read_committed gets them."""
        return [record.value for record in self.target.records()]

    @property
    def transaction(self):
        (only,) = self.kafka.transactions.values()
        return only

    @property
    def aborts(self):
        """The number of open transactions that were aborted."""
        return sum((one.before, one.after) == ("Ongoing", "CompleteAbort") for one in self.kafka.journal)

    def count(self, request):
        return len(self.asked[request])


def assignment(brokers, *, start=0, end=END, **changes):
    """A copy of the source's partition, in transactions of a few batches."""
    access, topics = KafkaAccess((f"127.0.0.1:{brokers.port}",)), brokers.kafka.topics
    route = TopicRoute(
        source=SOURCE,
        source_id=topics[SOURCE].id,
        target=TARGET,
        target_id=topics[TARGET].id,
        positions=SOURCE,
        max_batch_bytes=10**6,
    )
    values = {
        "limits": SMALL,
        "routes": (route,),
        "slices": (Slice(topic=0, partition=0, start=start, end=end, shard=0),),
    } | changes
    return Assignment(name="job", source=access, target=access, group=GROUP, transactional_id_prefix="job", **values)


def register_destinations(plan):
    """The target partitions of each slice, as one session's sink keeps them."""
    sink = KafkaSink(None, plan, 0, RateLimit())
    return [[sink._register(one) for one in find_destinations(plan, s)] for s in plan.slices]


async def run(brokers, plan=None):
    """Run a worker to its end, and return its counts."""
    async with asyncio.timeout(60):
        return await Worker(plan or assignment(brokers), Path("/nowhere"), 0).run()
