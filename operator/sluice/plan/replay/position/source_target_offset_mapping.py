"""*Bookmarks*: source offsets for which a worker commits the matching target offsets with its position.

A position has the target offset of each bookmark that has a copied record at or after it, and then the offset after the
last copied record. It has nothing before the first record is copied.
"""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from typing import Final

MOST_BOOKMARKS: Final = 300
"""Of one partition. Kafka allows 4,096 bytes of metadata with an offset."""


def choose_bookmarks(offsets: Iterable[int]) -> tuple[int, ...]:
    """The bookmarks for groups' offsets in one partition. Of too many, those closest behind another are left out."""
    ordered = sorted(set(offsets))
    by_distance = sorted(range(1, len(ordered)), key=lambda index: ordered[index - 1] - ordered[index])
    return (*ordered[:1], *(ordered[index] for index in sorted(by_distance[: MOST_BOOKMARKS - 1])))


def note_written(
    bookmarks: Sequence[int], stored: tuple[int, ...], source_offset: int, target_offset: int, records: int
) -> tuple[int, ...]:
    """``stored`` after a batch was written. Its records lie between ``source_offset`` and the next bookmark."""
    found = stored[:-1]
    reached = bisect_right(bookmarks, source_offset) - len(found)
    return (*found, *[target_offset] * reached, target_offset + records)


def translate_bookmark(bookmarks: Sequence[int], stored: Sequence[int], offset: int) -> int | None:
    """The target offset of the first copied record at or after ``offset``, or else the end of what was copied.

    ``stored`` is of the partition's final position. None: no record was copied. An offset that `choose_bookmarks` left
    out counts as the bookmark before it, so that a group repeats records and skips none.
    """
    if (index := bisect_right(bookmarks, offset) - 1) < 0:
        raise ValueError(f"offset {offset} is before the first bookmark")
    return stored[min(index, len(stored) - 1)] if stored else None
