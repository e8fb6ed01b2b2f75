"""Decoders of the two answers that grow with the number of partitions: Metadata and DescribeLogDirs.

kafka-python builds an object for every structure of an answer, and a list for every array. With 100,000 partitions that
takes seconds and over a hundred megabytes. These decoders build Sluice's values directly, and share equal ones.
"""

import struct
import sys
import uuid
from array import array
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import repeat
from operator import attrgetter
from typing import Final

from sluice.kafka.unsigned_varints import read_unsigned_varint
from sluice.plan.kafka_types import LogDir, LogDirReplica, PartitionDescription, TopicDescription, format_kafka_id

METADATA_VERSIONS: Final = range(10, 14)
"""Kafka 2.8 and later."""
LOG_DIRS_VERSIONS: Final = range(4, 6)
"""Kafka 3.3 and later."""

_INT16: Final = struct.Struct(">h")
_TOPIC: Final = struct.Struct(">16s?")
"""Id, and whether the topic is internal."""
_PARTITION: Final = struct.Struct(">2xiii")
"""Number, leader and leader epoch, after an error code that repeats what the leader and the lists say."""
_REPLICA: Final = struct.Struct(">iq8x?B")
"""Partition, size, whether it is a future copy on another disk of the broker, and the first byte of tagged fields."""
_VOLUME: Final = struct.Struct(">qq")
_NO_ID: Final = bytes(16)
_CONTINUED: Final = 0x80

_make_replica: Final = partial(tuple.__new__, LogDirReplica)
"""Twice as fast as the constructor of a named tuple."""
_Brokers = tuple[int, ...]


def decode_topics(body: bytes) -> Iterator[tuple[int, TopicDescription]]:
    """Error code and description of each topic in the body of a Metadata response in one of `METADATA_VERSIONS`."""
    reader = _AnswerReader(body, 4)  # after the throttle time
    for _ in range(reader.count()):  # brokers: id, host, port, rack
        reader.at += 4
        reader.string()
        reader.at += 4
        reader.string()
        reader.skip_tags()
    reader.string()  # the cluster's id
    reader.at += 4  # the controller
    partitions = _PartitionDecoder(reader)
    for _ in range(reader.count()):
        error_code, name = reader.int16(), reader.string()
        raw_id, internal = _TOPIC.unpack_from(body, reader.at)
        reader.at += _TOPIC.size
        topic_id = "" if raw_id == _NO_ID else format_kafka_id(uuid.UUID(bytes=raw_id))
        yield error_code, TopicDescription(name, topic_id, partitions.decode(), internal)
        reader.at += 4  # authorized operations
        reader.skip_tags()


def decode_log_dirs(body: bytes, version: int, broker: int) -> tuple[int, list[LogDir]]:
    """Error code and working folders in the body of a DescribeLogDirs response in one of `LOG_DIRS_VERSIONS`."""
    reader = _AnswerReader(body, 4)  # after the throttle time
    error_code, folders = reader.int16(), []
    for _ in range(reader.count()):
        failed = reader.int16()
        reader.string()  # the path
        replicas = _decode_replicas(reader, broker)
        size, free = _VOLUME.unpack_from(body, reader.at)
        reader.at += _VOLUME.size + (version >= 5)  # whether the folder is cordoned
        reader.skip_tags()
        if not failed:
            known = size >= 0 and free >= 0
            folders.append(LogDir(broker, size if known else None, free if known else None, replicas))
    return error_code, folders


def _decode_replicas(reader: _AnswerReader, broker: int) -> _PackedReplicas:
    """Read the sizes of the replicas in one log directory, without the future replicas of moves between disks."""
    body, unpack, length = reader.body, _REPLICA.unpack_from, _REPLICA.size
    topics, partitions, sizes = [], array("i"), array("q")
    for _ in range(reader.count()):
        topic = reader.string()
        for _ in range(reader.count()):
            partition, size, is_future, tags = unpack(body, reader.at)
            reader.at += length
            if tags:  # the last byte was the number of tagged fields, which `skip_tags` reads again
                reader.at -= 1
                reader.skip_tags()
            if not is_future:
                topics.append(topic)
                partitions.append(partition)
                sizes.append(size)
        reader.skip_tags()
    return _PackedReplicas(broker, topics, partitions, sizes)


@dataclass(frozen=True)
class _PackedReplicas(Collection[LogDirReplica]):
    """A folder's replicas by columns: a fifth of the memory of objects, and no work for the garbage collector."""

    broker: int
    topics: Sequence[str]
    partitions: Sequence[int]
    sizes: Sequence[int]

    def __len__(self) -> int:
        return len(self.topics)

    def __iter__(self) -> Iterator[LogDirReplica]:
        return map(_make_replica, zip(repeat(self.broker), self.topics, self.partitions, self.sizes))

    def __contains__(self, replica: object) -> bool:
        return any(replica == own for own in self)


class _PartitionDecoder:
    """Decodes the partitions of one topic after the other. Each distinct set of broker lists is decoded once."""

    def __init__(self, reader: _AnswerReader) -> None:
        self._reader = reader
        self._lists: dict[bytes, tuple[_Brokers, _Brokers, _Brokers]] = {}
        self._shared: dict[_Brokers, _Brokers] = {}
        self._length = 0

    def decode(self) -> tuple[PartitionDescription, ...]:
        """The array of partitions at the reader's position, in the order of their numbers."""
        reader, partitions = self._reader, []
        count = reader.count()
        # `known` maps the encoded bytes of a partition's three broker lists to the decoded lists. `_length` is the size
        # of those bytes, which `_decode_lists` updates.
        body, at, known, unpack = reader.body, reader.at, self._lists, _PARTITION.unpack_from
        for _ in range(count):
            number, leader, epoch = unpack(body, at)
            at += _PARTITION.size
            # Most partitions' lists are as long as the previous one's. A wrong guess finds nothing: the lists include
            # their lengths, so no known bytes are the beginning of other lists.
            replicas, isr, offline = known.get(body[at : at + self._length]) or self._decode_lists(at)
            at += self._length
            partitions.append(
                PartitionDescription(
                    id=number,
                    leader=leader if leader >= 0 else None,
                    leader_epoch=epoch,
                    replicas=replicas,
                    isr=isr,
                    offline=offline,
                )
            )
        reader.at = at
        return tuple(sorted(partitions, key=attrgetter("id")))

    def _decode_lists(self, start: int) -> tuple[_Brokers, _Brokers, _Brokers]:
        reader = self._reader
        reader.at = start
        lists = self._decode_brokers(), self._decode_brokers(), self._decode_brokers()
        reader.skip_tags()
        self._lists[reader.body[start : reader.at]] = lists
        self._length = reader.at - start
        return lists

    def _decode_brokers(self) -> _Brokers:
        reader = self._reader
        count = reader.count()
        brokers = struct.unpack_from(f">{count}i", reader.body, reader.at)
        reader.at += 4 * count
        return self._shared.setdefault(brokers, brokers)


class _AnswerReader:
    """Reads the types of Kafka's flexible message versions (KIP-482) from ``body``, at the position ``at``."""

    __slots__ = ("at", "body")

    def __init__(self, body: bytes, at: int) -> None:
        self.body = body
        self.at = at

    def int16(self) -> int:
        value: int = _INT16.unpack_from(self.body, self.at)[0]
        self.at += _INT16.size
        return value

    def count(self) -> int:
        """The length of an array or a string; 0 for null."""
        value = self.body[self.at]
        if value >= _CONTINUED:
            return self._varint() - 1
        self.at += 1
        return value - 1 if value else 0

    def string(self) -> str:
        """A string, which is shared with equal ones; empty for null."""
        length = self.count()
        self.at += length
        return sys.intern(self.body[self.at - length : self.at].decode())

    def skip_tags(self) -> None:
        if not self.body[self.at]:
            self.at += 1
            return
        for _ in range(self._varint()):
            self._varint()
            length = self._varint()
            self.at += length

    def _varint(self) -> int:
        value, self.at = read_unsigned_varint(self.body, self.at)
        return value
