"""Finds out whether Kafka has deleted the copies of an earlier replay from a target.

The ledger doesn't have the copies' offsets. But Kafka deletes from the start of a partition, so the copies are gone if
each partition is empty, or starts with a record that is dated after the end of the replay.
"""

from collections.abc import Collection
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from sluice.plan.replay.planning.earlier_replays import EarlierReplay
from sluice.plan.times import round_to_ms

_SECOND_MS: Final = 1000


@dataclass(frozen=True)
class TargetStart:
    """The first timestamp in each partition of a target that isn't empty, and whether Kafka has deleted any offsets."""

    times_ms: Collection[int]
    is_trimmed: bool

    def has_lost_copies_of(self, other: EarlierReplay) -> bool:
        """Whether the target contains none of the records that ``other`` has copied so far."""
        if not self.times_ms:
            return True
        ended_ms = round_to_ms(datetime.fromisoformat(other.at)) + _SECOND_MS  # the ledger has whole seconds
        return other.ended and self.is_trimmed and min(self.times_ms) >= ended_ms
