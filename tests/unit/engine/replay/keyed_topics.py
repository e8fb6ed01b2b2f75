"""Topics whose keys are where a partitioner puts them."""

from collections import defaultdict

from tests.unit.engine.replay.replays import YESTERDAY, add_source, write_records
from tests.unit.engine.topic.keyed_logs import HASHES

KEYS = [b"customer-%d" % number for number in range(60)]


def write_keys(world, topic, partitioner, keys=KEYS, time=YESTERDAY):
    count = len(world.kafka.topics[topic].partitions)
    by_partition = defaultdict(list)
    for key in keys:
        by_partition[HASHES[partitioner](key) % count].append((key, b"{}"))
    for partition, records in by_partition.items():
        write_records(world, records, time, topic, [partition])


def add_keyed_source(world, count=60):
    """Create the topic ``source`` again, with so many keys of a Java producer."""
    add_source(world, "source", [])
    write_keys(world, "source", "Murmur2", [b"customer-%d" % number for number in range(count)])
