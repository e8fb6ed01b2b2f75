"""The limits within which a restore's workers leave out superseded records.

Workers load this module: it does without the models of the API.
"""

from __future__ import annotations

from typing import Final, NamedTuple

LEAST_TRACKED_KEYS: Final = 1_500_000
"""Keys that a worker with the least memory tracks at once."""
_BYTES_FOR_A_KEY: Final = 64
"""A key takes 20 bytes, and up to 50 while a table is merged."""


class CompactionLimits(NamedTuple):
    """The part of a topic that Kafka's cleaner could have compacted at the restore point.

    Attributes:
        until_ms: it ends at the first record with a later timestamp, or without any. None: it has all records.
        tombstones_before: tombstones that were archived before this day (``2027-01-31``) could have been removed.
    """

    until_ms: int | None
    tombstones_before: str


def count_trackable_keys(further_bytes: int) -> int:
    """The keys that a worker tracks at once if it has so many bytes more than the least memory."""
    return LEAST_TRACKED_KEYS + max(0, further_bytes) // _BYTES_FOR_A_KEY
