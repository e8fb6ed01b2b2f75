"""Detection of producers that are writing to a topic, from samples of its end offsets and producer states.

For each producer brokers report the time of its last records. The client chose that time, so it says when the producer
wrote only where records have about the present time.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Final

from sluice.plan.kafka_types import ProducerState, TopicPartition
from sluice.plan.times import round_to_ms

LIVE_WITHIN: Final = timedelta(minutes=5)
"""A producer that wrote this recently counts as a live writer."""
Producers = Mapping[TopicPartition, Mapping[int, ProducerState]]


@dataclass(frozen=True)
class WriterSample:
    """The end offsets and producer states of a topic's partitions at one moment.

    ``producers`` is None if brokers don't report them. ``replays`` are the producer ids of replay workers, and
    ``transactional`` those of all transactional producers, whose markers carry the broker's time.
    """

    at: datetime
    ends: Mapping[TopicPartition, int]
    producers: Producers | None = None
    replays: frozenset[int] = frozenset()
    transactional: frozenset[int] = frozenset()

    def is_plain(self, producer_id: int) -> bool:
        """Whether a producer is neither a replay's worker nor transactional."""
        return producer_id not in self.replays and producer_id not in self.transactional


def list_writers_between(before: WriterSample, after: WriterSample) -> tuple[str, ...]:
    """Describe the producers, other than replays, that wrote between two samples of a topic."""
    when = f"between {_clock(before.at)} and {_clock(after.at)} UTC"
    writes: list[str] = []
    for place in grown_partitions(before, after.ends):
        changed: set[int] = set()
        if before.producers is not None and after.producers is not None:
            known = before.producers.get(place, {})
            changed = {id_ for id_, now in after.producers.get(place, {}).items() if known.get(id_) != now}
        if others := changed - after.replays:
            writes += [f"producer {id_} wrote to partition {place.partition} {when}" for id_ in sorted(others)]
        elif not changed:
            writes.append(f"records were appended to partition {place.partition} {when}")
    return tuple(writes)


def grown_partitions(before: WriterSample, ends: Mapping[TopicPartition, int]) -> list[TopicPartition]:
    """The partitions whose end offsets have changed since the sample ``before``."""
    return sorted(place for place, end in ends.items() if before.ends.get(place, end) != end)


def find_current_producers(sample: WriterSample) -> dict[TopicPartition, list[ProducerState]]:
    """Producers without transactions whose last records have about the present time, by partition."""
    by_partition = {
        place: [
            producer
            for id_, producer in producers.items()
            if sample.is_plain(id_) and _near(sample.at, producer.last_timestamp_ms)
        ]
        for place, producers in (sample.producers or {}).items()
    }
    return {place: producers for place, producers in by_partition.items() if producers}


def list_recent_writers(sample: WriterSample, newest: Mapping[TopicPartition, int]) -> tuple[str, ...]:
    """Describe the producers, other than replays, that wrote recently or have an open transaction.

    ``newest`` has the timestamp of each partition's newest record in Unix milliseconds, as far as it is known.
    """
    dated = find_current_producers(sample)
    writes: list[str] = []
    for place, producers in sorted((sample.producers or {}).items()):
        # A plain producer's timestamps count only if the partition's newest record, where known, is recent too.
        in_time = dated.get(place, []) if _near(sample.at, newest.get(place, round_to_ms(sample.at))) else []
        for id_, producer in sorted(producers.items()):
            if id_ in sample.replays:
                continue
            if producer.transaction_start is not None:
                writes.append(f"producer {id_} has an open transaction in partition {place.partition}")
            elif producer in in_time or (id_ in sample.transactional and _near(sample.at, producer.last_timestamp_ms)):
                last = datetime.fromtimestamp(producer.last_timestamp_ms / 1000, UTC)
                writes.append(f"producer {id_} last wrote to partition {place.partition} at {_clock(last)} UTC")
    return tuple(writes)


def has_undated_producer(sample: WriterSample) -> bool:
    """Whether a plain producer's timestamps are far from now, so that it may or may not be active.

    A producer whose records are an hour old has stopped an hour ago, or lags by an hour: brokers don't tell which.
    """
    return any(
        sample.is_plain(id_) and producer.last_timestamp_ms >= 0 and not _near(sample.at, producer.last_timestamp_ms)
        for producers in (sample.producers or {}).values()
        for id_, producer in producers.items()
    )


def _near(now: datetime, time_ms: int) -> bool:
    return abs(round_to_ms(now) - time_ms) <= LIVE_WITHIN.total_seconds() * 1000


def _clock(time: datetime) -> str:
    return time.strftime("%H:%M:%S")
