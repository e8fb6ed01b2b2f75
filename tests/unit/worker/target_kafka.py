"""A simulated target cluster without sockets, which records its requests, and the batches to write to it."""

import asyncio
import random
import time
from contextlib import contextmanager
from dataclasses import replace

from harness.simulation.kafka import Commit, Kafka, Network
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.kafka.replay_positions import Position
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import BrokerConnections
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.assignment import Assignment, KafkaAccess, Slice
from sluice.worker.kafka_sink import KafkaSink
from sluice.worker.pace.rate import RateLimit
from sluice.worker.partition import BatchDestination, PartitionCopy
from sluice.worker.selection.pass_through_or_repack import PartitionSelection
from sluice.worker.selection.selected_batches import OutputBatch
from tests.unit.worker.copying import GROUP, ROUTE, SOURCE, TARGET

ADDRESS = "kafka:9092"
SETTINGS = ConnectionSettings(bootstrap_servers=(ADDRESS,))
PARTITIONS = 7
END = 100


class TargetKafka:
    """Two brokers, and a position at offset 0 in each source partition.

    A worker reaches the target's partitions 0, 3 and 6 through one connection. Broker 1 leads partitions 1 and 4.
    """

    def __init__(self, folder):
        self.kafka = Kafka(lambda: time.time(), random.Random(0), brokers=2)  # noqa: S311 - a patched clock
        self.kafka.create_topic(SOURCE, PARTITIONS)
        self.kafka.create_topic(TARGET, placements=[[int(n % 3 == 1)] for n in range(PARTITIONS)])
        self.kafka.before_request = lambda call: self.requests.append((time.monotonic(), call))
        self.requests, self.pace_file = [], folder / "pace"
        topics = self.kafka.topics
        self.route = replace(ROUTE, source_id=topics[SOURCE].id, target_id=topics[TARGET].id)
        self.keep_positions_in(SOURCE)

    def keep_positions_in(self, topic):
        self.route = replace(self.route, positions=topic)
        self.kafka.commit(GROUP, {(topic, n): Commit(0, Counts().to_offset_metadata()) for n in range(PARTITIONS)})

    def use_version(self, version):
        self.kafka.features["transaction.version"] = version

    def plan(self, shards=(0, 0), **changes):
        """A copy of the first source partitions, of which each has its worker in ``shards``."""
        access = KafkaAccess((ADDRESS,))
        slices = tuple(Slice(topic=0, partition=n, start=0, end=END, shard=shard) for n, shard in enumerate(shards))
        values = {"routes": (self.route,), "slices": slices} | changes
        return Assignment(
            name="job", source=access, target=access, group=GROUP, transactional_id_prefix="job", **values
        )

    def make_sink(self, plan, rates=None):
        """The sink of worker 0. Its pace becomes ``rate``."""
        if rates is not None:
            self.pace_file.write_text(rates.to_json())
        self.rate = RateLimit(self.pace_file, clock=time.monotonic)
        return KafkaSink(BrokerConnections(lambda: SETTINGS, "target"), plan, 0, self.rate)

    def make_copy(self, *targets):
        """A source partition whose batches go to these partitions of the target."""
        return make_copy(*targets, route=self.route)

    def list_calls(self, api):
        return [call for _, call in self.requests if call.api == api]

    def list_times(self, api, since):
        return [round(at - since, 4) for at, call in self.requests if call.api == api]

    def delay(self, api, seconds):
        """Answer no such request for a whole number of seconds."""
        self.kafka.delayed_apis.add(api)
        asyncio.get_running_loop().call_later(seconds - 0.5, self.kafka.delayed_apis.discard, api)

    def count_records(self, *partitions):
        """The numbers of committed records in these partitions of the target."""
        return [len(self.kafka.topics[TARGET].partitions[number].records()) for number in partitions]

    def position(self, partition=0):
        commit = self.kafka.groups[GROUP].commits[self.route.positions, partition]
        return Position.committed(commit.offset, commit.metadata)

    @property
    def transaction(self):
        return self.kafka.transactions["job-0"]


@contextmanager
def reach_target_kafka(folder):
    target, network = TargetKafka(folder), Network()
    network.add(ADDRESS, target.kafka)
    with network.installed():
        yield target


def make_copy(*targets, route=ROUTE, **fields):
    source = TopicPartition(SOURCE, targets[0] if targets else 0)
    return PartitionCopy(
        route=route,
        source=source,
        destinations=[BatchDestination(TopicPartition(TARGET, number), route.target_id) for number in targets],
        committed_as=source,
        selection=PartitionSelection(end=END, from_ms=None, to_ms=None, max_batch_bytes=10**6, where="here"),
        position=0,
        committed=0,
        fetch_offset=0,
        **fields,
    )


def write_records(records=1, *, time_ms=0, key=b"key", size=10):
    return write_batch([Record(0, time_ms, content_of(key, bytes(size)))] * records)


BATCH_BYTES = len(write_records())


def queue(copy, batches=1, *, view=None, records=1, **fields):
    """Queue batches for the next source offsets. One that doesn't end its routed set leaves the position as it is."""
    for _ in range(batches):
        next_offset = copy.fetch_offset + (records if fields.get("ends", True) else 0)
        copy.queue_batch(OutputBatch(view or write_records(records), records, next_offset, **fields))
    return copy
