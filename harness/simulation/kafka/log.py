"""A partition: its replicas, its log in segments, and what it knows of producers."""

import struct
from bisect import bisect_left
from copy import copy
from dataclasses import dataclass
from itertools import pairwise
from operator import attrgetter
from typing import NamedTuple

from harness.simulation.kafka.batches import CODECS, NO_TIMESTAMP, Batch, Record
from harness.simulation.kafka.errors import RefusalError
from harness.simulation.kafka.settings import TOPIC_SETTINGS

_LAST = attrgetter("last")


@dataclass(slots=True)
class Producer:
    """A producer as one partition knows it. ``open_from``: the first offset of its open transaction."""

    epoch: int
    last_sequence: int = -1
    last_timestamp: int = NO_TIMESTAMP
    open_from: int | None = None
    last_batch: Batch | None = None


class AbortedRange(NamedTuple):
    producer_id: int
    first: int
    marker: int


class Partition:
    """``start`` is the first offset that is kept, and ``end`` the one that the next record gets."""

    def __init__(self, topic, index, replicas):
        self.topic = topic
        self.index = index
        self.replicas = list(replicas)
        self.isr = list(replicas)
        self.moving = None
        """The replicas that a running reassignment adds, and those that it removes."""
        self.behind = {}
        """The bytes that replicas lack which are out of sync, by broker."""
        self.eligible = set()
        """Replicas that are out of sync, but have every acknowledged record."""
        self.unfetched_since = None
        """The time of the first write that a follower in sync hasn't fetched."""
        self.unreplicated = 0
        """The number of records beyond ``end`` that only the leader has."""
        self.trickled = 0
        """The number of those records that its followers have copied after all, too slowly to get in sync."""
        self.extra_bytes = 0
        """Room that it takes on a disk besides its batches, so that a test needs no gigabytes of records."""
        self.elected = replicas[0]
        self.last_leader = None
        """The broker that led it before ``elected`` last changed."""
        self.leader_epoch = 0
        self.epoch_starts = {}
        self.start = 0
        self.end = 0
        self.batches = []
        self.uncompacted = {}
        """The batches of the replicas whose cleaner has stopped, by broker."""
        self.producers = {}
        self.aborted = []
        self.segment_starts = [0]
        self.compacted_to = 0

    @property
    def place(self):
        return self.topic.name, self.index

    @property
    def leader(self):
        """The broker that leads it; None if none does."""
        return None if self.place in self.topic.kafka.offline else self.elected

    @property
    def stable_end(self):
        """The offset before which every transaction is decided."""
        opened = [producer.open_from for producer in self.producers.values() if producer.open_from is not None]
        return max(self.start, min(opened, default=self.end))

    @property
    def size(self):
        return self.extra_bytes + sum(batch.size for batch in self.batches)

    @property
    def min_isr(self):
        """The minimum of in-sync replicas in effect: Kafka lowers it to the number of replicas."""
        return min(self.topic.number("min.insync.replicas"), len(self.replicas))

    def measure_replica(self, node):
        """The bytes on a broker's disk. A replica that a move adds is empty until the move ends."""
        if self.moving and node in self.moving[0]:
            return 0
        return max(0, self.size - self.behind.get(node, 0))

    def find_log_end(self, node):
        """The end of a broker's own log. It lacks as many offsets as its missing batches have.

        Played traffic adds offsets without batches, which a follower copies as fast as they arrive.
        """
        if self.moving and node in self.moving[0]:
            return self.start
        if node == self.elected:
            return self.end + self.unreplicated
        end, missing = self.end + self.trickled, self.behind.get(node, 0)
        for batch in reversed(self.batches):
            if missing <= 0:
                break
            end -= batch.last - batch.base + 1
            missing -= batch.size
        return end

    def records(self, committed=True):
        """The records that a consumer gets, with read_committed or without."""
        end = self.stable_end if committed else self.end
        return [
            record
            for batch in self.batches
            if not batch.control and not (committed and batch.aborted)
            for record in batch.records
            if self.start <= record.offset < end
        ]

    def list_batches(self, node):
        """The batches of a broker's replica."""
        return self.uncompacted.get(node, self.batches)

    def index_of(self, offset, node=None):
        """The place in ``batches``, or in a broker's, of the first one that ends at or after an offset."""
        return bisect_left(self.list_batches(node), offset, key=_LAST)

    def stop_compaction(self, node):
        """Have a broker's replica keep what it has and gets, until it is deleted from ``uncompacted``."""
        self.uncompacted[node] = [copy(batch) for batch in self.list_batches(node)]

    def elect_unclean(self, end):
        """Have a replica lead that lacks the records from ``end`` on. No batch or transaction may span that offset."""
        self.batches = [batch for batch in self.batches if batch.last < end]
        self.aborted = [one for one in self.aborted if one.marker < end]
        self.epoch_starts = {epoch: start for epoch, start in self.epoch_starts.items() if start < end}
        self.segment_starts = [start for start in self.segment_starts if start <= end] or [end]
        self.start, self.end, self.compacted_to = min(self.start, end), end, min(self.compacted_to, end)
        self.leader_epoch += 1
        self.epoch_starts[self.leader_epoch] = end

    def list_segments(self):
        """The batches of each segment that has any, the oldest first."""
        if self.topic.kafka.rolls_every_batch:
            return [[batch] for batch in self.batches]
        cuts = [0, *map(self.index_of, self.segment_starts[1:]), len(self.batches)]
        return [self.batches[a:b] for a, b in pairwise(cuts) if a < b]

    def roll(self):
        if self.segment_starts[-1] < self.end:
            self.segment_starts.append(self.end)

    def find_limit(self, key):
        """A limit for producers. Where the topic has none, the leader's own value comes before the default of all."""
        leader = self.topic.kafka.brokers.get(self.leader)
        own = leader and key not in self.topic.config and leader.config.get(TOPIC_SETTINGS[key].synonyms[0])
        return int(own) if own else self.topic.number(key)

    def append(self, batch):
        """Validate a producer's batch, whose offsets begin at 0, and write it."""
        topic, now = self.topic, self.topic.kafka.now_ms()
        if batch.size > self.find_limit("max.message.bytes"):
            raise RefusalError("MESSAGE_TOO_LARGE")
        if batch.size > topic.number("segment.bytes"):
            raise RefusalError("RECORD_LIST_TOO_LARGE")
        batch.append_time = topic.setting("message.timestamp.type") == "LogAppendTime"
        self._validate_records(batch, now)
        self._validate_sequence(batch)
        if (codec := CODECS.get(topic.setting("compression.type"), batch.codec)) != batch.codec:
            batch.codec, batch.body = codec, None
        self._write(batch)
        if batch.producer_id >= 0:
            producer = self.producers.setdefault(batch.producer_id, Producer(batch.producer_epoch))
            producer.epoch, producer.last_timestamp = batch.producer_epoch, batch.max_timestamp
            producer.last_sequence, producer.last_batch = batch.sequence + batch.last - batch.base, batch
            if batch.transactional and producer.open_from is None:
                producer.open_from = batch.base
        topic.kafka.note("append", self.place, batch.base, self.end, records=batch.records)

    def find_duplicate(self, batch):
        """The last batch of an idempotent producer without transactions, if it sends that one again."""
        if batch.producer_id < 0 or batch.transactional:
            return None
        producer = self.producers.get(batch.producer_id)
        last = producer and producer.last_batch
        return last if last and (last.producer_epoch, last.sequence) == (batch.producer_epoch, batch.sequence) else None

    def end_transaction(self, producer_id, epoch, *, committed):
        """Write the marker that decides a producer's open transaction."""
        marker = Record(0, struct.pack(">hh", 0, committed), bytes(6), (), self.topic.kafka.now_ms(), 0.0)
        batch = Batch([marker], producer_id=producer_id, producer_epoch=epoch, transactional=True, control=True)
        self._write(batch)
        producer = self.producers.setdefault(producer_id, Producer(epoch))
        if producer.open_from is not None and not committed:
            self.aborted.append(AbortedRange(producer_id, producer.open_from, batch.base))
            for earlier in self.batches[self.index_of(producer.open_from) : -1]:
                earlier.aborted = earlier.aborted or earlier.producer_id == producer_id
        if epoch != producer.epoch:
            producer.epoch, producer.last_sequence = epoch, -1
        producer.open_from, producer.last_timestamp = None, batch.max_timestamp

    def move_start(self, offset, cause):
        """Remove the records before an offset."""
        if offset <= self.start:
            return
        removed = self.list_visible(self.batches[: self.index_of(offset) + 1], offset)
        before, self.start = self.start, offset
        self.aborted = [one for one in self.aborted if one.marker >= offset]
        self.topic.kafka.note("remove", self.place, before, offset, cause=cause, records=removed)

    def drop_segments(self):
        """Delete the segments before the start. Until then they take room, and searches by time look at them."""
        while len(self.segment_starts) > 1 and self.segment_starts[1] <= self.start:
            del self.segment_starts[0]
        del self.batches[: self.index_of(self.start if self.topic.kafka.rolls_every_batch else self.segment_starts[0])]

    def find_epoch_end(self, epoch):
        """The latest leader epoch up to this one, and the offset at which it ends; -1 twice if the log is older."""
        if epoch >= self.leader_epoch:
            return (epoch, self.end) if epoch == self.leader_epoch else (-1, -1)
        end = next((start for later, start in self.epoch_starts.items() if later > epoch), self.end)
        return max((known for known in self.epoch_starts if known <= epoch), default=epoch), end

    def find_segment_end(self, offset):
        """The offset at which a Fetch ends at the latest: it reads one segment."""
        return next((start for start in self.segment_starts if start > offset), self.end)

    def list_visible(self, batches, end):
        """The records of ``batches`` before ``end`` that are kept and weren't aborted."""
        return [
            record
            for batch in batches
            if not batch.control and not batch.aborted
            for record in batch.records
            if self.start <= record.offset < end
        ]

    def find_time(self, timestamp):
        """The first record or marker at or after a time, with its batch. Kafka searches only one segment."""
        for segment in self.list_segments():
            if any(batch.max_timestamp >= timestamp for batch in segment):
                pairs = ((record, batch) for batch in segment for record in batch.records)
                return next(((r, b) for r, b in pairs if r.timestamp >= timestamp and r.offset >= self.start), None)
        return None

    def find_newest(self):
        """The first record or marker with the latest timestamp, with its batch."""
        batch = max(self.batches, key=attrgetter("max_timestamp"), default=None)
        if batch is None or batch.max_timestamp < 0:
            return None
        return next(((record, batch) for record in batch.records if record.timestamp == batch.max_timestamp), None)

    def _validate_records(self, batch, now):
        compacts = "compact" in self.topic.setting("cleanup.policy")
        earliest = now - self.find_limit("message.timestamp.before.max.ms")
        latest = now + self.find_limit("message.timestamp.after.max.ms")
        keyless = False
        for record in batch.records:
            if compacts and record.key is None:
                keyless = True
            elif not (batch.append_time or record.timestamp == NO_TIMESTAMP or earliest <= record.timestamp <= latest):
                message = f"Timestamp {record.timestamp} of message with offset {record.offset} is out of range."
                raise RefusalError("INVALID_TIMESTAMP", message)
        if keyless:
            raise RefusalError("INVALID_RECORD", "Compacted topic cannot accept message without key")

    def _validate_sequence(self, batch):
        if (producer := self.producers.get(batch.producer_id)) is None:
            return
        if batch.producer_epoch < producer.epoch:
            raise RefusalError("INVALID_PRODUCER_EPOCH")
        if batch.sequence != (producer.last_sequence + 1 if batch.producer_epoch == producer.epoch else 0):
            raise RefusalError("OUT_OF_ORDER_SEQUENCE_NUMBER")

    def _write(self, batch):
        kafka, base = self.topic.kafka, self.end
        now, now_ms = kafka.now(), kafka.now_ms()
        batch.records = [
            Record(base + r.offset, r.key, r.value, r.headers, now_ms if batch.append_time else r.timestamp, now)
            for r in batch.records
        ]
        batch.base, batch.last = base, base + len(batch.records) - 1
        batch.max_timestamp = max(record.timestamp for record in batch.records)
        batch.appended, batch.leader_epoch = now, self.leader_epoch
        self.epoch_starts.setdefault(self.leader_epoch, base)
        if not kafka.rolls_every_batch and self._is_due_to_roll(batch, now_ms):
            self.roll()
        self.batches.append(batch)
        for batches in self.uncompacted.values():
            batches.append(copy(batch))
        self.end = batch.last + 1

    def _is_due_to_roll(self, batch, now):
        active = self.batches[self.index_of(self.segment_starts[-1]) :]
        if not active:
            return False
        first = active[0]
        age = batch.max_timestamp - first.max_timestamp if first.max_timestamp >= 0 else now - first.appended * 1000
        longest = self.topic.number("segment.ms")
        if "compact" in self.topic.setting("cleanup.policy"):
            longest = min(longest, self.topic.number("max.compaction.lag.ms"))
        return age > longest or sum(one.size for one in active) + batch.size > self.topic.number("segment.bytes")
