"""The values of ``--accept`` of ``topic produce``. Commands load this module, so it has no models."""

from enum import StrEnum


class ProduceRisk(StrEnum):
    """A reason to reject a line, unless the user accepts it. Replays use the same codes for the same risks."""

    SHORT_RETENTION = "ShortRetention"
    KEYS_SPLIT = "KeysSplit"
    TIMESTAMP_IN_SECONDS = "TimestampInSeconds"
