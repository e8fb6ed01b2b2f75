"""The offsets that a Redrive's worker has handled in one partition, as it commits them with its position.

A dead letter is *handled* if the Redrive has sent it, or a later dead letter that replaces it. Offsets without a
record, such as transaction markers, and the plan's gaps count as handled if the record before them is.
"""

import base64
import re
import zlib
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import accumulate, chain, pairwise
from typing import Final

from sluice.plan.offset_ranges import MOST_RANGES, NO_OFFSETS, OffsetRanges

MOST_BYTES: Final = 2000
"""Bytes of an offset's metadata that the ranges may use. The counts and an expression's problems need the rest."""
_TEXT: Final = re.compile(r"[0-9]{1,19}(?:,[0-9]{1,19},[0-9]{1,19})*")
_COMPRESSED: Final = "z"
_LONG: Final = 0xFF
"""Precedes the eight bytes of a number that doesn't fit into one."""


@dataclass(frozen=True, slots=True)
class HandledOffsets:
    """All offsets that a Redrive has handled before the position ``until``.

    Workers of release 0.5.0 commit the text again without understanding it, so it has to include its own position.
    """

    until: int
    offsets: OffsetRanges = NO_OFFSETS

    def advance(self, until: int, passed_over: OffsetRanges) -> HandledOffsets:
        """The handled offsets at the position ``until``, if all on the way are handled except those ``passed_over``."""
        return HandledOffsets(until, self.offsets | (OffsetRanges.between(self.until, until) - passed_over))

    def fits(self, most_ranges: int, rejections: int = 0) -> bool:
        """Whether offset metadata has room for the ranges, and the ledger, which takes at most ``most_ranges``.

        The room halves with each of Kafka's ``rejections``: its limit may be low, or producer ids may need the room.
        """
        count = len(self.offsets.ranges)
        return count <= 1 or (count <= most_ranges and len(self.to_text()) <= MOST_BYTES >> rejections)

    def to_text(self) -> str:
        """Serialize the bounds of all ranges and the position, each as its distance from the previous number.

        Only a long text is compressed, because workers of release 0.6.0 can't read that form.
        """
        bounds = (0, *chain.from_iterable(self.offsets), self.until)
        distances = [after - before for before, after in pairwise(bounds)]
        text = ",".join(map(str, distances))
        return text if len(text) <= MOST_BYTES else _COMPRESSED + _compress(distances)

    @classmethod
    def read(cls, text: str) -> HandledOffsets | None:
        """Parse the result of `to_text`; None if the text is malformed."""
        if text.startswith(_COMPRESSED):
            text = _decompress(text.removeprefix(_COMPRESSED))
        if _TEXT.fullmatch(text) is None:
            return None
        *bounds, until = accumulate(map(int, text.split(",")))
        return cls(until, OffsetRanges.of(zip(bounds[::2], bounds[1::2], strict=True)))


def _compress(numbers: Iterable[int]) -> str:
    """Two causes in random order take about one bit for each dead letter. A search for repeats would take more."""
    data = b"".join(bytes([number]) if number < _LONG else bytes([_LONG]) + number.to_bytes(8) for number in numbers)
    compressor = zlib.compressobj(strategy=zlib.Z_RLE)
    return base64.b64encode(compressor.compress(data) + compressor.flush()).decode()


def _decompress(text: str) -> str:
    try:
        data = zlib.decompress(base64.b64decode(text))
    except ValueError, zlib.error:
        return ""
    return ",".join(str(int.from_bytes(part[1:] or part)) for part in re.findall(rb"\xff.{8}|.", data, re.DOTALL))


def share_ranges(offsets: int, all_offsets: int, partitions: int) -> int:
    """The ranges that a partition with so many ``offsets`` may record. A small one also gets enough for a few."""
    return MOST_RANGES * offsets // max(1, all_offsets) + MOST_RANGES // (2 * partitions)


def resume_handled(committed: HandledOffsets | None, start: int, position: int) -> HandledOffsets | None:
    """The offsets that were handled from a partition's ``start`` up to its ``position``; None if that is unknown."""
    if position == start:
        return HandledOffsets(start)
    return committed if committed is not None and committed.until == position else None
