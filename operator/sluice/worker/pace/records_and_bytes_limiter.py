"""A worker's limits of records and bytes a second, and the portions into which they divide its work.

A ``read_committed`` consumer gets a whole transaction at once. So a transaction has at most one portion, and records
that would be more than a portion together are split.
"""

from dataclasses import dataclass
from typing import Final

PORTION_SECONDS: Final = 0.5
"""A portion is what the limits allow in this time, or a single record if that is more."""


@dataclass(frozen=True, slots=True)
class MaximumRate:
    """Records and bytes that one worker may write in a second. At least one of the two is set."""

    records: float | None
    bytes: float | None

    def count_seconds(self, records: int, size: int) -> float:
        """The time in which the limits allow so many records and bytes."""
        return max(records / self.records if self.records else 0.0, size / self.bytes if self.bytes else 0.0)

    def allows_batch(self, records: int, size: int) -> bool:
        """Whether a batch may be written without being split."""
        return records == 1 or self.count_seconds(records, size) <= PORTION_SECONDS
