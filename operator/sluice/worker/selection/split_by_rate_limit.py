"""Splits records into the portions that a worker's `MaximumRate` allows in one transaction."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from sluice.worker.pace.records_and_bytes_limiter import PORTION_SECONDS, MaximumRate
from sluice.worker.selection.selected_batches import OutputBatch

_PORTIONS_AT_ONCE: Final = 16
"""Portions that are packed each time that batches are opened. A large batch may have 100,000 at a low pace."""
_MARGIN: Final = 0.9
"""Part of a portion to aim at, since the size of compressed records is known only afterwards."""


def set_pace_seconds(maximum_rate: MaximumRate, batches: Iterable[OutputBatch]) -> Iterator[OutputBatch]:
    """Yield ``batches`` with their `OutputBatch.pace_seconds`."""
    together: list[OutputBatch] = []
    for batch in batches:
        together.append(batch)
        if batch.ends:
            together[0].pace_seconds = _measure(maximum_rate, together)
            yield from together
            together = []


def pack_portions(
    maximum_rate: MaximumRate,
    pack: Callable[[int, int], Iterable[OutputBatch]],
    offsets: Sequence[int],
    position: int,
    following: int,
) -> list[OutputBatch]:
    """Return the batches of the first few portions from ``position`` on. They may end before ``following``.

    A portion should take at most `PORTION_SECONDS` at the maximum rate. Its size is only known after packing, so a
    portion that is too large is packed again with fewer records, and a small one doubles the next one's records.

    Args:
        maximum_rate: the worker's limits.
        pack: makes the batches for the records from one position up to another.
        offsets: the offsets of the records that may be written, in order.
        position: the first offset that hasn't been processed yet.
        following: the position after all records.
    """
    batches: list[OutputBatch] = []
    portion_records = len(offsets) if maximum_rate.records is None else int(maximum_rate.records * PORTION_SECONDS)
    packed = portions = 0
    while portions < _PORTIONS_AT_ONCE:
        portion_records = max(1, min(portion_records, len(offsets) - packed))
        end = offsets[packed + portion_records] if packed + portion_records < len(offsets) else following
        portion = list(pack(position, end))
        seconds = _measure(maximum_rate, portion)
        if seconds > PORTION_SECONDS and portion_records > 1:
            portion_records = int(portion_records * _MARGIN * PORTION_SECONDS / seconds)
            continue
        batches += portion
        if end == following:
            break
        packed += portion_records
        position = end
        portions += 1
        if seconds < PORTION_SECONDS / 2:
            portion_records *= 2
    return batches


def _measure(maximum_rate: MaximumRate, batches: Sequence[OutputBatch]) -> float:
    """The time that the batches and their dead letters take."""
    records = sum(batch.records + sum(letter.records for letter in batch.letters) for batch in batches)
    return maximum_rate.count_seconds(records, sum(batch.size for batch in batches))
