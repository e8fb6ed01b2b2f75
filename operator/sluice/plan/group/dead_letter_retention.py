"""The retention with which every dead letter stays for a week, although Kafka counts from the record's timestamp."""

import math
from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Final

from sluice.api.choices import DeadLetterFormat
from sluice.api.objects import Topic
from sluice.api.topic import CLEANUP_POLICY, RETENTION_MS
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.times import format_duration

Config = Mapping[str, ConfigValue]
_SEGMENT_MS: Final = "segment.ms"
_TIMESTAMP_TYPE: Final = "message.timestamp.type"
CONFIG_KEYS: Final = (CLEANUP_POLICY, RETENTION_MS, _SEGMENT_MS, _TIMESTAMP_TYPE)
KEEPING_TIMESTAMPS: Final = (DeadLetterFormat.CONNECT, DeadLetterFormat.SLUICE, DeadLetterFormat.STREAMS)
"""The formats whose dead letters have the timestamp of the record that failed."""
_WEEK_MS: Final = timedelta(weeks=1) // timedelta(milliseconds=1)
_NO_LIMIT_MS: Final = 2**62


def read_retention_ms(config: Config) -> float:
    """The age at which Kafka deletes a topic's records; infinite if it doesn't delete them by their age."""
    limit = int(_read(config, RETENTION_MS) or -1)
    return limit if 0 <= limit < _NO_LIMIT_MS and "delete" in _read(config, CLEANUP_POLICY) else math.inf


def find_needed_ms(format_: DeadLetterFormat | None, letters: Config, origins: Iterable[Config]) -> float:
    """The retention that the topic with the config ``letters`` needs. An unknown format may keep timestamps."""
    if format_ not in (*KEEPING_TIMESTAMPS, None) or _read(letters, _TIMESTAMP_TYPE) == "LogAppendTime":
        return _WEEK_MS
    # A record stays until the newest one in its segment has expired.
    ages = (read_retention_ms(config) + int(_read(config, _SEGMENT_MS) or 0) for config in origins)
    needed = _WEEK_MS + max(ages, default=0)
    return needed if needed < _NO_LIMIT_MS else math.inf


def leaves_retention_open(topic: Topic) -> bool:
    """Whether a Topic sets no retention time, and isn't about to reset one that it has set."""
    is_set = topic.spec.retention is not None or RETENTION_MS in (*topic.spec.config, *topic.status.config_keys)
    return not (is_set or topic.paused or topic.deleting)


def format_retention(needed_ms: float) -> str:
    """The value of ``retention.ms`` for Kafka."""
    return "-1" if needed_ms == math.inf else str(int(needed_ms))


def describe_short_retention(topic: str, present_ms: float, needed_ms: float) -> str:
    """The message of a group whose dead letters may stay for less than a week."""
    return (
        f"the dead letter of an old record may be deleted from topic {topic} in less than a week, because the topic "
        f"keeps records for only {format_duration(present_ms / 1000)} after their timestamp. Set its retention.ms to "
        f"{format_retention(needed_ms)}"
    )


def _read(config: Config, key: str) -> str:
    return (config[key].value or "") if key in config else ""
