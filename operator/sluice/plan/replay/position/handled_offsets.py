"""The offsets that a Redrive's worker has handled in one partition, as it commits them with its position.

A dead letter is *handled* if the Redrive's filters and times select it, whether or not it can then be sent. Offsets
without a record, such as transaction markers, count as handled if the record before them is.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import accumulate, chain, pairwise
from typing import Final

from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges

MOST_BYTES: Final = 2000
"""Bytes of an offset's metadata that the ranges may use. The counts and an expression's problems need the rest."""
_TEXT: Final = re.compile(r"[0-9]{1,19}(?:,[0-9]{1,19},[0-9]{1,19})*")


@dataclass(frozen=True, slots=True)
class HandledOffsets:
    """All offsets that a Redrive has handled before the position ``until``.

    Workers of release 0.5.0 commit the text again without understanding it, so it has to include its own position.
    """

    until: int
    offsets: OffsetRanges = NO_OFFSETS

    def add(self, ranges: Iterable[tuple[int, int]], until: int) -> HandledOffsets | None:
        """The handled offsets once the position is ``until``; None if they no longer fit into offset metadata."""
        added = HandledOffsets(until, OffsetRanges.of(chain(self.offsets, ranges)))
        return added if len(added.to_text()) <= MOST_BYTES else None

    def to_text(self) -> str:
        """Serialize the bounds of all ranges and the position, each as its distance from the previous number."""
        bounds = (0, *chain.from_iterable(self.offsets), self.until)
        return ",".join(str(after - before) for before, after in pairwise(bounds))

    @classmethod
    def read(cls, text: str) -> HandledOffsets | None:
        """Parse the result of `to_text`; None if the text is malformed."""
        if _TEXT.fullmatch(text) is None:
            return None
        *bounds, until = accumulate(map(int, text.split(",")))
        return cls(until, OffsetRanges.of(zip(bounds[::2], bounds[1::2], strict=True)))


def resume_handled(committed: HandledOffsets | None, start: int, position: int) -> HandledOffsets | None:
    """The offsets that were handled from a partition's ``start`` up to its ``position``; None if that is unknown."""
    if position == start:
        return HandledOffsets(start)
    return committed if committed is not None and committed.until == position else None
