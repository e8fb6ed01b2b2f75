"""The recent history of all partitions' end offsets and log sizes, from which their traffic is calculated.

A value is an array with one slot for each partition, because objects for 100,000 partitions would occupy ten times as
much memory. Slots belong to topic ids, so a topic that was deleted and created again starts without a history.
"""

from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from functools import cached_property
from typing import Final

from sluice.plan.kafka_types import LogDir, TopicDescription, TopicPartition

UNKNOWN: Final = -1
"""The content of a slot for which Kafka returned nothing. It must never be read as zero."""
WINDOW: Final = timedelta(minutes=5)
FEWEST_INTERVALS: Final = 3
"""With three intervals, one in which a log was cleaned is outvoted. So many are kept even if they exceed `WINDOW`."""
_MOST_INTERVALS: Final = 10


@dataclass(frozen=True)
class PartitionSlots:
    """The order of partitions in the arrays. ``topics`` has each topic's name, id and number of partitions."""

    topics: tuple[tuple[str, str, int], ...] = ()

    @classmethod
    def of(cls, topics: Iterable[TopicDescription]) -> PartitionSlots:
        """The slots for all partitions of these topics."""
        return cls(tuple(sorted((topic.name, topic.id, len(topic.partitions)) for topic in topics)))

    @cached_property
    def ranges(self) -> dict[str, range]:
        """The slots of each topic's partitions, by the topic's name."""
        ranges, first = {}, 0
        for name, _, count in self.topics:
            ranges[name] = range(first, first + count)
            first += count
        return ranges

    def __len__(self) -> int:
        return sum(count for _, _, count in self.topics)

    def find(self, topic: str, partition: int) -> int | None:
        """A partition's slot; None if it was created after the topics were described."""
        slots = self.ranges.get(topic, ())
        return slots[partition] if partition < len(slots) else None

    def blank(self) -> array[int]:
        """An array in which every partition's value is unknown."""
        return array("q", [UNKNOWN]) * len(self)

    def store(self, values: Mapping[TopicPartition, int], target: array[int]) -> None:
        """Write these partitions' values to their slots in an array."""
        for (topic, partition), value in values.items():
            if (slot := self.find(topic, partition)) is not None:
                target[slot] = value

    def pair_with(self, old: PartitionSlots) -> Iterator[tuple[slice, slice]]:
        """The slots here and in ``old`` of each topic that both contain."""
        ids = {name: id_ for name, id_, _ in old.topics}
        for name, id_, count in self.topics:
            if ids.get(name) == id_:
                here, there, shared = self.ranges[name].start, old.ranges[name].start, min(count, len(old.ranges[name]))
                yield slice(here, here + shared), slice(there, there + shared)


@dataclass(frozen=True)
class LogAnswers:
    """Kafka's answers for one sample. Any partition may be missing from any of them.

    The offsets are in the order of ``PartitionSlots.of(topics)``.
    """

    at: datetime
    topics: Sequence[TopicDescription]
    ends: array[int]
    starts: array[int]
    log_dirs: Sequence[LogDir]


@dataclass(frozen=True)
class LogSample:
    """The logs at one moment. ``sizes`` are those of the replicas on ``leaders``."""

    at: datetime
    ends: array[int]
    starts: array[int]
    leaders: array[int]
    sizes: array[int]


@dataclass(frozen=True)
class LogInterval:
    """The changes of the logs between two samples.

    Attributes:
        offsets: the advance of the end offset.
        growth: the bytes by which one replica grew; unknown if it shrank, or if no replica can be compared.
        trimmed: the advance of the start offset. Unless it is 0, segments may have been deleted.
    """

    began: datetime
    ended: datetime
    offsets: array[int]
    growth: array[int]
    trimmed: array[int]


@dataclass(frozen=True)
class TrafficHistory:
    """The latest sample of a cluster's logs, and the intervals before it, the oldest first."""

    slots: PartitionSlots = field(default_factory=PartitionSlots)
    latest: LogSample | None = None
    intervals: tuple[LogInterval, ...] = ()

    @property
    def period(self) -> timedelta:
        """The time that the intervals cover."""
        return self.intervals[-1].ended - self.intervals[0].began if self.intervals else timedelta(0)

    def add(self, answers: LogAnswers) -> TrafficHistory:
        """The history with another sample, and without the intervals that have become too old."""
        slots = PartitionSlots.of(answers.topics)
        # The history starts again if the clock hasn't advanced.
        is_later = self.latest is not None and answers.at > self.latest.at
        before = self._rearrange(slots) if is_later else TrafficHistory(slots)
        sample, same_replica_sizes = _read_sample(answers, before.slots, before.latest)
        if before.latest is None:
            return TrafficHistory(slots, sample)
        newest = LogInterval(
            before.latest.at,
            sample.at,
            _subtract(sample.ends, before.latest.ends),
            _subtract(same_replica_sizes, before.latest.sizes),
            _subtract(sample.starts, before.latest.starts),
        )
        intervals = (*before.intervals, newest)[-_MOST_INTERVALS:]
        recent = sum(sample.at - interval.began <= WINDOW for interval in intervals)
        return TrafficHistory(before.slots, sample, intervals[-max(recent, FEWEST_INTERVALS) :])

    def _rearrange(self, slots: PartitionSlots) -> TrafficHistory:
        """The same history with its arrays in the order of the new ``slots``, after topics or partitions have changed.

        Values of deleted topics are dropped, and those of new partitions are unknown.
        """
        if slots == self.slots or self.latest is None:
            return self
        pairs, blank = list(slots.pair_with(self.slots)), slots.blank()

        def move(values: array[int]) -> array[int]:
            moved = blank[:]
            for here, there in pairs:
                moved[here] = values[there]
            return moved

        last = self.latest
        return TrafficHistory(
            slots,
            LogSample(last.at, move(last.ends), move(last.starts), move(last.leaders), move(last.sizes)),
            tuple(
                replace(old, offsets=move(old.offsets), growth=move(old.growth), trimmed=move(old.trimmed))
                for old in self.intervals
            ),
        )


def _read_sample(answers: LogAnswers, slots: PartitionSlots, before: LogSample | None) -> tuple[LogSample, array[int]]:
    """A new sample, and the present sizes of the replicas whose sizes are in the sample ``before``.

    Replicas of one partition differ in size, because each broker cleans its own. So a size is compared only with that
    of the same replica, and only while the replica is in sync: a replica that is being copied grows with the copy.
    """
    leaders, comparable = _read_leaders(answers.topics, slots, before)
    sizes = slots.blank()
    same_replica_sizes = slots.blank()
    for log_dir in answers.log_dirs:
        for broker, name, number, size in log_dir.replicas:
            slot = slots.find(name, number)
            if slot is None:
                continue
            if broker == leaders[slot]:
                sizes[slot] = size
            if broker == comparable[slot]:
                same_replica_sizes[slot] = size
    sample = LogSample(answers.at, answers.ends, answers.starts, leaders, sizes)
    return sample, same_replica_sizes


def _read_leaders(
    topics: Iterable[TopicDescription], slots: PartitionSlots, before: LogSample | None
) -> tuple[array[int], array[int]]:
    """Each partition's present leader, and its leader in the sample ``before`` if that broker is still in sync."""
    leaders = slots.blank()
    previous_leaders = slots.blank()
    for topic in topics:
        for slot, partition in zip(slots.ranges[topic.name], topic.partitions, strict=True):
            if partition.leader is not None:
                leaders[slot] = partition.leader
            if before is not None and before.leaders[slot] in partition.isr:
                previous_leaders[slot] = before.leaders[slot]
    return leaders, previous_leaders


def _subtract(now: Iterable[int], before: Iterable[int]) -> array[int]:
    """The increase in each slot; unknown if a value is missing or has decreased."""
    return array("q", (new - old if 0 <= old <= new else UNKNOWN for new, old in zip(now, before, strict=True)))
