"""The bytes per second that are written to each partition, calculated from a `TrafficHistory`.

The growth of a log is exactly what was written, after compression and including transaction markers, unless Kafka has
removed something in the same interval. The end offset never goes back, but counts records instead of bytes. So an
interval in which the log was cleaned is valued at its offsets, times the bytes per offset of the other intervals.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from statistics import fmean
from typing import Final, NamedTuple

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replicas.traffic_samples import FEWEST_INTERVALS, UNKNOWN, LogSample, TrafficHistory
from sluice.plan.text import describe_partitions
from sluice.plan.times import describe_duration, format_time

SHORTEST_PERIOD: Final = timedelta(seconds=30)
_FEWEST_SECONDS: Final = 20
"""A partition that was observed for less time, such as a new one, counts as not measured."""
_STALE_PERIOD: Final = timedelta(minutes=20)
"""A longer period contains a gap, for example because the cluster was paused."""
_CLEANED_BELOW: Final = 0.75
"""An interval with less than this share of the usual bytes per offset is taken for one with a compaction, or with a
deletion of segments that were copied to tiered storage. Neither changes the start offset."""
_NEGLIGIBLE: Final = 0.05


@dataclass(frozen=True)
class TrafficMeasurement:
    """The traffic of a cluster's partitions in one period.

    Attributes:
        rates: bytes per second, of the measured partitions only.
        unmeasured: partitions whose traffic isn't known.
        is_rough: much of the traffic went to logs that were cleaned most of the time. Short intervals would help.
    """

    began: datetime
    ended: datetime
    rates: Mapping[TopicPartition, float]
    unmeasured: Sequence[TopicPartition]
    is_rough: bool = False

    @property
    def can_improve(self) -> bool:
        """Whether a few more samples in quick succession would make the measurement better."""
        return self.is_rough or bool(self.unmeasured) or self.ended - self.began > _STALE_PERIOD

    def explain_incomplete(self) -> str | None:
        """The reason that too many partitions are missing to balance by this measurement, or None."""
        if len(self.unmeasured) <= _NEGLIGIBLE * (len(self.rates) + len(self.unmeasured)):
            return None
        return (
            f"Sluice hasn't been able to measure the traffic of {_name_partitions(self.unmeasured)}. That happens if a "
            "partition is new or has no leader, or if its broker doesn't respond"
        )

    def estimate_all(self) -> dict[TopicPartition, float]:
        """The rates, with the average of its topic for each unmeasured partition, if the topic has an average."""
        if not self.unmeasured:
            return dict(self.rates)
        of_topics: dict[str, list[float]] = {name.topic: [] for name in self.unmeasured}
        for name, rate in self.rates.items():
            if name.topic in of_topics:
                of_topics[name.topic].append(rate)
        averages = {topic: fmean(rates) for topic, rates in of_topics.items() if rates}
        return {**self.rates, **{name: averages[name.topic] for name in self.unmeasured if name.topic in averages}}

    def list_caveats(self) -> list[str]:
        """Sentences about the parts of the traffic that weren't measured exactly."""
        caveats = []
        if self.unmeasured:
            caveats.append(
                f"Sluice couldn't measure the traffic of {_name_partitions(self.unmeasured)}, so the brokers' real "
                "traffic may differ"
            )
        if self.is_rough:
            caveats.append(
                "some of the traffic is estimated from the number of records, because Kafka was deleting or compacting "
                "records in the same partitions during most of the measurement"
            )
        return caveats


def _name_partitions(names: Sequence[TopicPartition]) -> str:
    return f"{'partition' if len(names) == 1 else 'partitions'} {describe_partitions(names)}"


def describe_period(began: datetime, ended: datetime) -> str:
    """The period of a measurement, as in ``measured for 5 minutes until 2026-03-14T10:00:00Z``."""
    return f"measured for {describe_duration(ended - began)} until {format_time(ended)}"


class _Change(NamedTuple):
    """One partition's values of a `LogInterval`."""

    offsets: int
    growth: int
    trimmed: int

    @property
    def is_exact(self) -> bool:
        """Whether records were written, and nothing indicates that any were removed."""
        return self.offsets > 0 and self.growth > 0 and self.trimmed == 0


def measure_traffic(history: TrafficHistory) -> TrafficMeasurement | None:
    """Calculate the traffic over the whole history; None while the history is too short."""
    intervals = history.intervals
    if history.latest is None or len(intervals) < FEWEST_INTERVALS or history.period < SHORTEST_PERIOD:
        return None
    rates: dict[TopicPartition, float] = {}
    unmeasured: list[TopicPartition] = []
    total_offsets = 0
    rough_offsets = 0
    rough_rates = 0.0
    for name, measured in _measure_partitions(history, history.latest):
        if measured is None:
            unmeasured.append(name)
            continue
        rates[name] = measured.rate
        total_offsets += measured.offsets
        if measured.is_rough:
            rough_offsets += measured.offsets
            rough_rates += measured.rate
    # The bytes of a rough partition may be underestimated, so its share of the records counts too.
    is_rough = rough_offsets > _NEGLIGIBLE * total_offsets or rough_rates > _NEGLIGIBLE * sum(rates.values())
    return TrafficMeasurement(intervals[0].began, intervals[-1].ended, rates, unmeasured, is_rough)


class _PartitionRate(NamedTuple):
    """Bytes a second and written offsets. ``is_rough``: most offsets were written in intervals that aren't exact."""

    rate: float
    offsets: int
    is_rough: bool


def _measure_partitions(
    history: TrafficHistory, latest: LogSample
) -> Iterator[tuple[TopicPartition, _PartitionRate | None]]:
    """Yield each partition with its rate, or with None if that can't be measured."""
    lengths = [(interval.ended - interval.began).total_seconds() for interval in history.intervals]
    for topic, slots in history.slots.ranges.items():
        changes_by_slot = {slot: _list_changes(history, slot) for slot in slots}
        # The topic's mean bytes per offset help to estimate the partitions that have no exact interval of their own.
        exact = [change for changes in changes_by_slot.values() for change in changes if change.is_exact]
        exact_bytes = sum(change.growth for change in exact)
        exact_offsets = sum(change.offsets for change in exact)
        size_in_topic = exact_bytes / (exact_offsets or 1)
        for number, slot in enumerate(slots):
            rate = _measure_partition(changes_by_slot[slot], lengths, latest, slot, size_in_topic)
            yield TopicPartition(topic, number), rate


def _list_changes(history: TrafficHistory, slot: int) -> list[_Change]:
    return [_Change(one.offsets[slot], one.growth[slot], one.trimmed[slot]) for one in history.intervals]


def _measure_partition(
    changes: Sequence[_Change], lengths: Sequence[float], latest: LogSample, slot: int, size_in_topic: float
) -> _PartitionRate | None:
    """A partition's rate from its ``changes`` in intervals of these ``lengths``; None if too little is known.

    ``lengths`` are in seconds. Where Kafka has cleaned the log, its growth understates the traffic, so the written
    offsets are multiplied by a typical size. ``latest``, the partition's ``slot`` in it, and the topic's mean bytes per
    offset (``size_in_topic``) help to guess that size if no interval is exact.
    """
    measured = [change for change in changes if change.offsets != UNKNOWN]
    seconds = sum(length for length, change in zip(lengths, changes, strict=True) if change.offsets != UNKNOWN)
    if seconds < _FEWEST_SECONDS:
        return None
    written_offsets = sum(change.offsets for change in measured)
    bytes_per_offset: float = 0
    if written_offsets:
        bytes_per_offset = _usual_size(measured) or _guess_size(measured, latest, slot, size_in_topic)
        if not bytes_per_offset:
            return None
    rate = sum(_count_bytes(change, bytes_per_offset) for change in measured) / seconds
    exact_offsets = sum(change.offsets for change in measured if change.is_exact)
    is_mostly_estimated = 2 * exact_offsets < written_offsets
    return _PartitionRate(rate, written_offsets, is_rough=is_mostly_estimated)


def _count_bytes(change: _Change, per_offset: float) -> float:
    expected = change.offsets * per_offset
    if change.is_exact and change.growth >= _CLEANED_BELOW * expected:
        return change.growth
    return max(change.growth, expected)


def _usual_size(changes: Iterable[_Change]) -> float:
    """The bytes per offset that at least a third of the records in exact intervals reach; 0 without such intervals.

    Cleaning only lowers the figure, which argues for the maximum. But a single large record in a quiet interval must
    not set the size of all other records.
    """
    sizes = sorted(((one.growth / one.offsets, one.offsets) for one in changes if one.is_exact), reverse=True)
    missing = sum(offsets for _, offsets in sizes) / 3
    for size, offsets in sizes:
        missing -= offsets
        if missing <= 0:
            return size
    return 0.0


def _guess_size(changes: Sequence[_Change], latest: LogSample, slot: int, of_topic: float) -> float:
    """The bytes per offset of a log that was cleaned in every interval; 0 if nothing indicates it.

    Each candidate is more likely too low than too high, so the highest is used.
    """
    candidates = [of_topic, *(one.growth / one.offsets for one in changes if one.offsets > 0 and one.growth > 0)]
    kept = latest.ends[slot] - latest.starts[slot]
    # Kafka Streams deletes records as soon as it has read them. They remain in the log's size until their segment is
    # deleted, so the average says nothing about a log that keeps only a few offsets.
    if min(latest.starts[slot], latest.sizes[slot]) >= 0 and kept >= max(one.offsets for one in changes):
        candidates.append(latest.sizes[slot] / kept)
    return max(candidates)
