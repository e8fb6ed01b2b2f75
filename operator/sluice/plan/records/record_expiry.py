"""The rule for old records that Kafka deletes as soon as they are written, in replays and ``topic produce``.

Kafka measures retention from the records' own timestamps. It deletes a partition's segments from the front, and stops
at the first one with a timestamp within the retention. So an old record survives behind any newer record.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Final

from sluice.plan.times import describe_duration, format_day, format_ms

EXPIRY_CONFIGS: Final = ("cleanup.policy", "message.timestamp.type", "retention.ms")
_CHECK_MS: Final = 300_000
"""Kafka's default time between two retention checks."""
_HOUR_MS: Final = 3_600_000
_DAY_MS: Final = 86_400_000


def read_limit(config: Mapping[str, str], setting: str) -> int | None:
    """A topic's ``retention.ms`` or ``retention.bytes``; None if the topic deletes no records by that setting."""
    limit = int(config.get(setting, -1))
    return limit if limit >= 0 and "delete" in config.get("cleanup.policy", "delete") else None


def format_age(time_ms: int, now_ms: int) -> str:
    """A record's date, with its time if the day alone doesn't show why an hour's retention is too short."""
    return format_ms(time_ms) if 0 <= now_ms - time_ms <= _DAY_MS else format_day(time_ms)


@dataclass(frozen=True)
class TopicExpiry:
    """The retention of a topic, at the time at which records are written to it."""

    retention_ms: int
    now_ms: int

    @classmethod
    def of(cls, config: Mapping[str, str], now_ms: int) -> TopicExpiry | None:
        """The expiry of a topic with these `EXPIRY_CONFIGS`; None if the timestamps of new records don't matter."""
        retention_ms = read_limit(config, "retention.ms")
        keeps_timestamps = config.get("message.timestamp.type", "CreateTime") == "CreateTime"
        return cls(retention_ms, now_ms) if retention_ms is not None and keeps_timestamps else None

    @classmethod
    def of_unknown_retention(cls, config: Mapping[str, str], now_ms: int) -> TopicExpiry | None:
        """The expiry of a topic whose ``retention.ms`` can't be read. Only new records are certain to survive."""
        return cls.of({**config, "retention.ms": str(2 * _CHECK_MS)}, now_ms)

    @property
    def kept_from_ms(self) -> int:
        """The oldest timestamp that survives the next retention check. New records do, however short the retention."""
        return max(0, self.now_ms - self.retention_ms + min(_CHECK_MS, self.retention_ms // 2))

    def deletes(self, time_ms: int) -> bool:
        """Whether the next retention check deletes a record that no newer record precedes."""
        return 0 <= time_ms < self.kept_from_ms

    def explain(self, topic: str, time_ms: int) -> str:
        """The end of a sentence about records with this timestamp: their loss, and the retention that prevents it."""
        needed_ms = self.now_ms - time_ms + self.retention_ms
        unit, unit_ms = ("d", _DAY_MS) if needed_ms > _DAY_MS else ("h", _HOUR_MS)
        retention = describe_duration(timedelta(milliseconds=self.retention_ms))
        return (
            f"dated {format_age(time_ms, self.now_ms)}, but topic {topic} keeps records for {retention}, so Kafka "
            "would delete them at its next retention check. To keep them for that long, increase the topic's "
            f"retention to {math.ceil(needed_ms / unit_ms)}{unit}"
        )
