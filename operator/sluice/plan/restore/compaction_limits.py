"""The limits within which a restore's workers leave out superseded records.

Workers load this module: it does without the models of the API.
"""

from typing import Final, NamedTuple

LEAST_TRACKED_KEYS: Final = 1_500_000
"""The `RestoreOptions.most_keys` of a worker with the least memory."""
_BYTES_FOR_A_KEY: Final = 64
"""The unit of `RestoreOptions.most_keys`. Workers of release 0.4.0 outlive an upgrade, and need so much for a key."""
_TABLE_PERCENT: Final = 75
_BYTES_IN_A_TABLE: Final = 18
"""A key takes 16 bytes, and the rest is for the entries that wait for a merge."""
_RESULTS_PERCENT: Final = 22


class CompactionLimits(NamedTuple):
    """The part of a topic that Kafka's cleaner could have compacted at the restore point.

    Attributes:
        until_ms: it ends at the first record with a later timestamp, or without any. None: it has all records.
        tombstones_before: tombstones that were archived before this day (``2027-01-31``) could have been removed.
    """

    until_ms: int | None
    tombstones_before: str


class ScanMemory(NamedTuple):
    """The ``keys`` that a worker tracks in one pass, and the bytes in which it remembers the records to copy."""

    keys: int
    result_bytes: int


def count_trackable_keys(further_bytes: int) -> int:
    """The `RestoreOptions.most_keys` of a worker that has so many bytes more than the least memory."""
    return LEAST_TRACKED_KEYS + max(0, further_bytes) // _BYTES_FOR_A_KEY


def divide_scan_memory(most_keys: int) -> ScanMemory:
    """Divide the memory that `RestoreOptions.most_keys` stands for."""
    memory = most_keys * _BYTES_FOR_A_KEY
    return ScanMemory(memory * _TABLE_PERCENT // 100 // _BYTES_IN_A_TABLE, memory * _RESULTS_PERCENT // 100)
