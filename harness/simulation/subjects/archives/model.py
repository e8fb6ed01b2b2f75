"""A model of everything that a history's Kafka clusters have ever contained, which is built from their journals.

Times are seconds since the epoch.
"""

import math
from collections import defaultdict
from copy import deepcopy
from dataclasses import dataclass, field
from functools import partial

from harness.simulation.kafka.batches import Batch, Record


def read_content(record):
    """The parts of a record that a copy keeps."""
    headers = tuple((name.encode() if isinstance(name, str) else name, value) for name, value in record.headers)
    return record.key, record.value, headers, record.timestamp


@dataclass(eq=False, repr=False)
class WrittenRecord:
    """A record, and the times at which things happened to it; infinite if they haven't.

    Attributes:
        decided: when its transaction ended, or when it was written without one.
        removed: by Kafka, for the journal's ``cause``.
        lost: in an unclean election.
        archived: when its first copy was committed, and ``copied`` its last. ``keys`` have sealed its copies.
        is_readable: whether a reader of the archive got it at the last look.
        is_in_gap: whether the archive tells that it has missed it.
    """

    record: Record
    batch: Batch
    decided: float = math.inf
    removed: float = math.inf
    cause: str | None = None
    lost: float = math.inf
    archived: float = math.inf
    copied: float = math.inf
    keys: set = field(default_factory=set)
    is_readable: bool = False
    is_in_gap: bool = False

    def __repr__(self):
        return f"offset {self.record.offset}, {self.record.key} = {self.record.value!r:.60}"


class TopicHistory:
    """One topic id. ``settings`` and ``offsets`` (by group and partition) list each value with its time."""

    def __init__(self, topic):
        self.topic, self.name = topic, topic.name
        self.written = defaultdict(list)
        self.settings = [(topic.created, dict(topic.config))]
        self.offsets = defaultdict(lambda: [(0.0, None)])
        self.deleted = math.inf
        self.has_lost_records = False

    def list_committed(self, partition):
        """The records of a partition that weren't aborted and aren't in an open transaction, lost ones included."""
        stable = self.topic.partitions[partition].stable_end if partition < len(self.topic.partitions) else 0
        written = self.written.get(partition, ())
        return [one for one in written if not one.batch.aborted and (one.record.offset < stable or one.lost < math.inf)]

    def list_behind_transaction(self, partition):
        """The committed records that consumers can't read yet, because an earlier transaction is open."""
        written = self.written.get(partition, ())
        stable = self.topic.partitions[partition].stable_end if written else 0
        behind = [one for one in written if one.record.offset >= stable and one.lost == math.inf]
        return [one for one in behind if one.decided < math.inf and not one.batch.aborted]

    def list_all(self):
        return [one for partition in self.written for one in self.list_committed(partition)]


def list_values_between(changes, first, last):
    """The values that something had at any moment between two times."""
    earlier = [value for time, value in changes if time <= first]
    return [*earlier[-1:], *(value for time, value in changes if first < time <= last)]


def match_copies(sources, copies):
    """The source of each copy, or None from the first copy on that has none after the previous copy's."""
    left = iter(sources)
    return [next((one for one in left if read_content(one.record) == read_content(copy)), None) for copy in copies]


class KafkaHistory:
    """``topics`` has a `TopicHistory` for each id."""

    def __init__(self):
        self.topics = {}
        self._newest = {}
        self._undecided = defaultdict(list)

    def follow(self, kafka):
        """Record what happens in a Kafka that has no topics yet."""
        kafka.after_change = partial(self._note, kafka)

    def note_clone(self, clone, original, memo):
        """Give a clone of a Kafka's volumes the same past. ``topics`` keeps those of the original, until `prefer`."""
        for table in (self._newest, self._undecided):
            table.update({(clone, key): deepcopy(one, memo) for (of, key), one in table.items() if of is original})

    def prefer(self, kafka):
        """Let ``topics`` have this Kafka's topic for each id that it shares with a clone."""
        self.topics.update({self.find(kafka, name).topic.id: self.find(kafka, name) for name in kafka.topics})

    def find(self, kafka, name):
        """The last topic of this name in a Kafka, or None."""
        return self._newest.get((kafka, name))

    def note_election(self, partition):
        history, now = self.topics[partition.topic.id], partition.topic.kafka.now()
        history.has_lost_records = True
        for one in history.written[partition.index]:
            if one.record.offset >= partition.end:
                one.lost = min(one.lost, now)

    def _note(self, kafka, change):
        match change.kind:
            case "create topic":
                self.topics[change.after.id] = self._newest[kafka, change.subject] = TopicHistory(change.after)
            case "delete topic":
                self.find(kafka, change.subject).deleted = change.time
            case "topic config":
                self.find(kafka, change.subject).settings.append((change.time, dict(change.after)))
            case "offset":
                group, name, partition = change.subject
                self.find(kafka, name).offsets[group, partition].append((change.time, change.after))
            case "append":
                history, partition = self.find(kafka, change.subject[0]), change.subject[1]
                batch = history.topic.partitions[partition].batches[-1]
                decided = math.inf if batch.transactional else change.time
                written = [WrittenRecord(record, batch, decided) for record in change.records]
                history.written[partition] += written
                if batch.transactional:
                    self._undecided[kafka, batch.producer_id] += written
            case "transaction":
                for one in self._undecided.pop((kafka, kafka.transactions[change.subject].producer_id), ()):
                    one.decided = change.time
            case "remove":
                offsets = {record.offset for record in change.records}
                for one in self.find(kafka, change.subject[0]).written[change.subject[1]]:
                    if one.record.offset in offsets and one.lost == math.inf:
                        one.removed, one.cause = change.time, change.cause
