"""Finds the copies that the retention of a replay's target would delete as soon as they are written."""

from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

from sluice.api.replay_range import From, Range
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.api.replay_target import TargetPartitioning
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.records.record_expiry import EXPIRY_CONFIGS, TopicExpiry, read_limit
from sluice.plan.replay.planning.selection import reads_target
from sluice.plan.replay.planning.target import map_partitions
from sluice.plan.text import describe_bytes
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

RETENTION_CONFIGS: Final = (*EXPIRY_CONFIGS, "compression.type", "retention.bytes", "segment.bytes")
_ESTIMATE_MARGIN: Final = 2
"""The size of a range is estimated from samples, so only a multiple of the limit counts as a certain loss."""


def spread_oldest(spec: ReplayJobSpec, target: TopicDescription, oldest: Mapping[int, int]) -> dict[int, int]:
    """The oldest timestamp that may reach each partition of a written topic, given that of each source partition."""
    numbers = range(len(target.partitions))
    if target.name not in spec.targets:  # invalid records keep their partition numbers
        return {number: time_ms for number, time_ms in oldest.items() if number in numbers}
    if spec.mode is Mode.REDRIVE or spec.target.partitioning is TargetPartitioning.BY_KEY:
        return dict.fromkeys(numbers, min(oldest.values())) if oldest else {}
    where = map_partitions(spec.target, list(oldest))
    oldest_last = sorted(where, key=oldest.__getitem__, reverse=True)
    return {where[number]: oldest[number] for number in oldest_last if where[number] in numbers}


def list_expiring(
    spec: ReplayJobSpec, source_config: Mapping[str, str] | None, expiry: TopicExpiry, oldest: Mapping[int, int]
) -> dict[int, int]:
    """The entries of ``oldest``, by source partition, that have expired in a topic although the user expects them.

    A copy from the beginning of a topic may include records that are overdue there too, and nobody misses those.
    ``source_config`` is None if the source may keep records forever.
    """
    source_ms = None if source_config is None else read_limit(source_config, "retention.ms")
    is_any_wanted = spec.mode is Mode.REDRIVE or source_ms is None or expiry.retention_ms < source_ms
    return {
        number: time_ms
        for number, time_ms in oldest.items()
        if expiry.deletes(time_ms) and (is_any_wanted or _has_chosen_start(spec.source.range, number))
    }


def _has_chosen_start(chosen: Range, number: int) -> bool:
    own = next((override.from_ for override in chosen.overrides if override.partition == number), None)
    return (own or chosen.from_).at is not From.EARLIEST


def warn_of_expiring(
    topic: str, expiry: TopicExpiry, arriving: Mapping[int, int], protected: Collection[int]
) -> list[ReplayWarning]:
    """The warning if expired copies are ``arriving`` in partitions that aren't ``protected`` by a newer record."""
    lost = [time_ms for number, time_ms in arriving.items() if number not in protected]
    return [warn_of_short_retention(topic, expiry, min(lost))] if lost else []


def find_size_limit(spec: ReplayJobSpec, config: Mapping[str, str]) -> int | None:
    """The bytes that a target partition can keep at most; None without a limit, or if the copies' size isn't known."""
    is_reduced = spec.select or spec.exclude_replayed or spec.validation or spec.converts or reads_target(spec)
    if spec.mode is not Mode.COPY or is_reduced or config.get("compression.type", "producer") != "producer":
        return None
    limit = read_limit(config, "retention.bytes")
    # Kafka deletes only whole segments, so a partition may exceed the limit by one.
    return None if limit is None else limit + int(config.get("segment.bytes", 0))


def warn_of_overflow(
    spec: ReplayJobSpec, target: TopicDescription, limit: int, sizes: Mapping[int, int]
) -> list[ReplayWarning]:
    """The warning if the copies don't fit in a partition. ``sizes`` are the bytes of some source partitions' ranges."""
    arriving: Counter[int] = Counter()
    for number, there in map_partitions(spec.target, list(sizes)).items():
        arriving[there] += sizes[number]
    largest = max(arriving.values(), default=sum(sizes.values()) // len(target.partitions))
    return [warn_of_small_retention(target.name, largest)] if largest > _ESTIMATE_MARGIN * limit else []


@warning_sentence(WarningCode.SHORT_RETENTION)
def warn_of_short_retention(topic: str, expiry: TopicExpiry, oldest_ms: int) -> str:
    """Kafka deletes the copies for their age."""
    return f"the oldest records are {expiry.explain(topic, oldest_ms)}"


@warning_sentence(WarningCode.SHORT_RETENTION)
def warn_of_small_retention(topic: str, size: int) -> str:
    """Kafka deletes the first copies to make room for the later ones."""
    return (
        f"a partition of topic {topic} would receive about {describe_bytes(size)}, which exceeds the topic's "
        "retention.bytes, so Kafka would delete the first copies at its next retention check. To keep them, increase "
        "retention.bytes to more than that size, or set it to -1"
    )
