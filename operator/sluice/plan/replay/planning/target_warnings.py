"""Warnings of a plan about the settings of its target, by which copied records are deleted, altered or rejected."""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.replay_selection import Provenance
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.records.record_expiry import format_age
from sluice.plan.replay.planning.plan_input import DEFAULT_MAX_BATCH_BYTES, PlanInput, timestamp_limit
from sluice.plan.replay.planning.selection import count_provenance_bytes, selects_only_keyed
from sluice.plan.text import name_items
from sluice.plan.times import describe_duration, round_to_ms
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_USUAL_BATCH_LIMIT: Final = 1_000_000
"""About the default of brokers and producers. Records are rarely near a limit unless somebody has lowered it."""


def age_warnings(observed: PlanInput, ranges: Mapping[int, tuple[int, int]], now: datetime) -> list[ReplayWarning]:
    """Warnings about records that are too old for the target, apart from those of `target_retention`."""
    filled = [observed.partitions[number] for number, (start, end) in ranges.items() if start < end]
    oldest = min((p.oldest_ms for p in filled if p.oldest_ms is not None and p.oldest_ms >= 0), default=None)
    if oldest is None:
        return []
    age = round_to_ms(now) - oldest
    dated = format_age(oldest, round_to_ms(now))
    topic = observed.target.name
    config = observed.target_config
    warnings = []
    if observed.target_keep_ms is not None and observed.target_keep_ms < age:
        warnings.append(warn_of_deletion_when_consumed(topic, dated, observed.target_keep_ms))
    setting, limit = timestamp_limit(config, "before")
    if age > limit:
        warnings.append(warn_of_old_timestamps(topic, dated, setting))
    return warnings


def future_warnings(observed: PlanInput, ranges: Mapping[int, tuple[int, int]]) -> list[ReplayWarning]:
    """Warnings about timestamps that are too far in the future for the target."""
    ahead = [
        number
        for number, (start, end) in ranges.items()
        if (future := observed.partitions[number].future) is not None and start <= future < end
    ]
    if not ahead:
        return []
    setting, _ = timestamp_limit(observed.target_config, "after")
    return [warn_of_future_timestamps(observed.target.name, ahead, setting)]


def key_warnings(spec: ReplayJobSpec, observed: PlanInput) -> list[ReplayWarning]:
    """Warn that a compacted target refuses records without a key, unless the selection leaves them out."""
    if "compact" not in observed.target_config.get("cleanup.policy", "") or selects_only_keyed(spec):
        return []
    return [warn_of_required_keys(observed.target.name)]


def config_warnings(spec: ReplayJobSpec, observed: PlanInput) -> list[ReplayWarning]:
    """Warnings about target configuration that affects every copied record."""
    topic = observed.target.name
    config = observed.target_config
    warnings = []
    if (codec := config.get("compression.type", "producer")) != "producer":
        warnings.append(warn_of_recompression(topic, codec))
    if config.get("message.timestamp.type", "CreateTime") != "CreateTime":
        warnings.append(warn_of_replaced_timestamps(topic))
    limit = int(config.get("max.message.bytes", DEFAULT_MAX_BATCH_BYTES))
    if spec.provenance is Provenance.HEADERS and limit < _USUAL_BATCH_LIMIT:
        warnings.append(warn_of_header_size(topic, limit, count_provenance_bytes(spec)))
    return warnings


@warning_sentence(WarningCode.DELETED_WHEN_CONSUMED)
def warn_of_deletion_when_consumed(topic: str, dated: str, keep_ms: int) -> str:
    """Sluice deletes the copies as soon as they are consumed."""
    return (
        f"the oldest records are dated {dated}, but topic {topic} keeps consumed records for "
        f"{describe_duration(timedelta(milliseconds=keep_ms))}, so Sluice deletes them as soon as "
        "the groups in its untilConsumedBy have consumed them. To keep them, choose a retention class with a "
        "longer retention"
    )


@warning_sentence(WarningCode.TIMESTAMPS_REJECTED)
def warn_of_old_timestamps(topic: str, dated: str, setting: str) -> str:
    """The target rejects the oldest records."""
    return (
        f"the oldest records are dated {dated}, but topic {topic} rejects timestamps that old: increase its {setting}"
    )


@warning_sentence(WarningCode.TIMESTAMPS_REJECTED)
def warn_of_future_timestamps(topic: str, partitions: Sequence[int], setting: str) -> str:
    """The target rejects records that are dated far ahead."""
    return (
        f"{name_items('partition', [*map(str, partitions)], 'contain')} records with timestamps further in the future "
        f"than topic {topic} accepts: increase the topic's {setting}"
    )


@warning_sentence(WarningCode.KEYS_REQUIRED)
def warn_of_required_keys(topic: str) -> str:
    """The target rejects records without a key."""
    return (
        f"topic {topic} is compacted and rejects records without a key, so the replay fails if it"
        ' reaches one. To skip such records, set spec.select.key.regex to ".*"'
    )


@warning_sentence(WarningCode.RECOMPRESSED)
def warn_of_recompression(topic: str, codec: str) -> str:
    """The target has a codec of its own."""
    return (
        f"topic {topic} has compression.type {codec}, so records that use another codec are recompressed, which "
        "makes the replay slower"
    )


@warning_sentence(WarningCode.TIMESTAMPS_REPLACED)
def warn_of_replaced_timestamps(topic: str) -> str:
    """The target's brokers set the timestamps."""
    return (
        f"topic {topic} has message.timestamp.type LogAppendTime, so the copies are timestamped with the time of "
        "the replay instead of their original time"
    )


@warning_sentence(WarningCode.HEADERS_MAY_NOT_FIT)
def warn_of_header_size(topic: str, limit: int, growth: int) -> str:
    """The target accepts only small records, and the copies are larger than their originals."""
    return (
        f"topic {topic} has a max.message.bytes of only {limit:,}, and the provenance headers (spec.provenance) make "
        f"each record up to {growth} bytes larger, plus the length of the ReplayJob's namespace, name and runId. If a "
        "record then exceeds that limit, the replay fails"
    )
