"""Finds the offset at which a range with an end time ends, and decides how far planning reads beyond that time."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from sluice.plan.records.offset_at_time import RecordTimes

BYTES_BEHIND: Final = 1024 * 1024
"""Bytes that are read directly behind the offset that Kafka finds for a range's end time."""
BYTES_BEHIND_IN_ALL: Final = 16 * 1024 * 1024
"""The same for all partitions together; each gets at least one batch."""
MOST_SEGMENTS: Final = 32
"""Segments of a log in which these bytes may lie: a broker answers with those of one at a time."""
MOST_SAMPLES: Final = 32
"""Batches that are read of the rest of a partition."""
MOST_SAMPLES_IN_ALL: Final = 1024
"""The same for all partitions together; each gets at least four."""
FEWEST_SAMPLES: Final = 4
MOST_RECORDS: Final = 4_000_000
"""Records whose timestamps are read one by one; of further batches the header has to do."""


@dataclass(frozen=True)
class RangeTail:
    """The end of a partition's range by time, and what is known of the records behind it.

    Attributes:
        end: first offset that isn't read.
        certain: whether all records from ``end`` on are known to be later than the range.
        early: offset and timestamp of a record that proves the first candidate wrong, so that the partition is read to
            its end.
        next_ms: timestamp of the first record from ``end`` on, as far as it is known.
    """

    end: int
    certain: bool = False
    early: tuple[int, int] | None = None
    next_ms: int | None = None


_PROOF: Final = 2
"""Number of late enough records needed to end a range before them: a single one may have a wrong timestamp."""


def find_range_tail(
    found: int, stable: int, to_ms: int, late_ms: int, behind: RecordTimes | None, samples: Sequence[RecordTimes]
) -> RangeTail:
    """Decide at which offset a partition's range by time ends, from the timestamps of the records that follow.

    Kafka finds the first offset with a timestamp at or after a time. Transaction markers count there, dated when the
    transaction ended, and so does a single record dated ahead. Records of the range may follow such an offset.

    Args:
        found: Kafka's answer for ``late_ms``, the first candidate.
        stable: end of the partition in the frozen plan.
        to_ms: end of the range (exclusive).
        late_ms: records from this time on may end the range: ``to_ms`` plus the allowed lateness.
        behind: the records that follow ``found``; None if they can't be read.
        samples: records further on; needed only if ``behind`` doesn't reach ``stable``.
    """
    if behind is None:
        return RangeTail(stable)
    is_rest_fully_read = behind.complete and behind.end >= stable
    if is_rest_fully_read:
        offsets_in_range = (offset for offset, _ in behind.older_than(to_ms) if offset < stable)
        last_in_range = max(offsets_in_range, default=found - 1)
        return RangeTail(last_in_range + 1, certain=True)

    # Only parts of the rest are known. Unless they show that the range is over, the partition is read to its end.
    reads = (behind, *samples)
    record_in_range = next((record for times in reads for record in times.older_than(to_ms)), None)
    late_records = [record for times in reads for record in times.since(late_ms)]
    if record_in_range is not None or not samples or len(late_records) < _PROOF:
        return RangeTail(stable, early=record_in_range)

    first_late_offset, first_late_ms = late_records[0]
    # Kafka may have found a transaction marker, followed by records that aren't late enough to end the range.
    if any(times.before(first_late_offset).older_than(late_ms) for times in reads):
        return RangeTail(first_late_offset, next_ms=first_late_ms)
    following_ms = next(times.times_ms[0] for times in reads if times.times_ms)
    return RangeTail(found, next_ms=following_ms)
