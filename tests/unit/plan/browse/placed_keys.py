"""Keys of a topic with six partitions, and the partitions that other clients select for them."""

import zlib

from kafka.partitioner.default import murmur2

from sluice.kafka.records.key_partition import hash_key
from sluice.plan.browse.produce_partition_choice import KeyPlacer
from sluice.plan.browse.raw_record import RawRecord

KEYS = [b"customer-%d" % number for number in range(1, 41)]


def java(key, partitions=6):
    return (murmur2(key) & 0x7FFFFFFF) % partitions


def librdkafka(key):
    return zlib.crc32(key) % 6


def look_at(places, declared=None, initial_partitions=None):
    sample = None if places is None else [RawRecord(at, 0, 0, key, b"") for key, at in places]
    return KeyPlacer(6, declared, sample, hash_key, initial_partitions)
