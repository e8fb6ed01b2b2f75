"""The shortest and longest lifetime in Kafka of a record that is written now, according to its topic's settings."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS

TIMESTAMP_TYPE: Final = "message.timestamp.type"
BEFORE_MAX_MS: Final = "message.timestamp.before.max.ms"
AFTER_MAX_MS: Final = "message.timestamp.after.max.ms"
SEGMENT_MS: Final = "segment.ms"
DELETE_DELAY_MS: Final = "file.delete.delay.ms"
MIN_LAG: Final = "min.compaction.lag.ms"
MAX_LAG: Final = "max.compaction.lag.ms"
REMOTE_STORAGE: Final = "remote.storage.enable"
LIFETIME_KEYS: Final = (
    CLEANUP_POLICY,
    RETENTION_MS,
    RETENTION_BYTES,
    TIMESTAMP_TYPE,
    BEFORE_MAX_MS,
    AFTER_MAX_MS,
    SEGMENT_MS,
    DELETE_DELAY_MS,
    MIN_LAG,
    REMOTE_STORAGE,
)
"""Settings of a topic that decide how long its records stay."""
CLASS_KEYS: Final = frozenset(LIFETIME_KEYS) - {TIMESTAMP_TYPE, REMOTE_STORAGE}
"""The lifetime settings that retention classes set."""
CHECK_INTERVAL: Final = "log.retention.check.interval.ms"
_DELETE_DELAY: Final = "log.segment.delete.delay.ms"
_UNLIMITED: Final = 2**62
"""Kafka's defaults of limits that limit nothing are the largest number, or near it."""


@dataclass(frozen=True)
class DeletionDelays:
    """Milliseconds that brokers take to delete expired log segments.

    Attributes:
        check_ms: between two checks for expired segments.
        delete_ms: from the removal of a segment until its files are deleted, where a topic doesn't set it.
    """

    check_ms: int = 300_000
    delete_ms: int = 60_000

    @classmethod
    def of(cls, config: Mapping[str, str | None]) -> DeletionDelays:
        """The delays in a broker config, with Kafka's defaults for missing keys."""
        known = {
            name: int(value)
            for name, key in (("check_ms", CHECK_INTERVAL), ("delete_ms", _DELETE_DELAY))
            if (value := config.get(key)) is not None and value.strip().isdigit()
        }
        return cls(**known)

    def or_slower(self, other: DeletionDelays) -> DeletionDelays:
        """The longer of the two values for each delay."""
        return DeletionDelays(max(self.check_ms, other.check_ms), max(self.delete_ms, other.delete_ms))


@dataclass(frozen=True)
class Lifetime:
    """Milliseconds from when a record is written until it is gone, whatever timestamp its producer sets.

    Attributes:
        shortest: 0 if nothing is promised, infinite if Kafka deletes nothing.
        longest: infinite if there is no limit, or none that is known.
    """

    shortest: float
    longest: float


def record_lifetime(config: Mapping[str, str | None], delays: DeletionDelays) -> Lifetime:
    """The shortest and longest time that a record written now stays, by a topic's config including defaults."""
    policies = policies_in(config.get(CLEANUP_POLICY))
    retention_ms = _limit(config.get(RETENTION_MS)) if "delete" in policies else math.inf
    uses_broker_time = config.get(TIMESTAMP_TYPE) == "LogAppendTime"
    # A producer may date a record this far back, so that it expires so much sooner.
    backdating_ms = 0 if uses_broker_time else _limit(config.get(BEFORE_MAX_MS))
    untouched_ms = min(retention_ms, _limit(config.get(MIN_LAG) or "0")) if "compact" in policies else retention_ms
    # With a size limit, a record can be deleted at any age.
    if "delete" in policies and _limit(config.get(RETENTION_BYTES)) < math.inf:
        shortest: float = 0
    else:
        shortest = untouched_ms if untouched_ms == math.inf else max(0, untouched_ms - backdating_ms)
    if policies != {"delete"}:  # compaction merges old segments with newer ones, which are due later
        return Lifetime(shortest, math.inf)
    longest = segment_ms(config) + retention_ms + removal_ms(config, delays)
    return Lifetime(shortest, math.inf if (config.get(REMOTE_STORAGE) or "").lower() == "true" else longest)


def segment_ms(config: Mapping[str, str | None]) -> float:
    """Time from now to the newest timestamp that an open segment can get. Kafka deletes the segment when that is due.

    It is later than the first one by up to ``segment.ms``, and the first one may be ahead of the clock. (Jitter only
    makes segments shorter.)
    """
    ahead = 0 if config.get(TIMESTAMP_TYPE) == "LogAppendTime" else _limit(config.get(AFTER_MAX_MS))
    return _limit(config.get(SEGMENT_MS)) + ahead


def removal_ms(config: Mapping[str, str | None], delays: DeletionDelays) -> int:
    """Time from when a segment is due until its files are gone."""
    return delays.check_ms + int(config.get(DELETE_DELAY_MS) or delays.delete_ms)


def policies_in(value: str | None) -> set[str]:
    """The policies in a value of ``cleanup.policy``."""
    return {policy.strip() for policy in (value or "").split(",")} - {""}


def _limit(value: str | None) -> float:
    """A limit; infinite if there is none, or if Kafka doesn't tell it."""
    number = int(value) if value is not None else -1
    return number if 0 <= number < _UNLIMITED else math.inf
