"""The times of a search's matches, counted in a bounded number of cells, for the page to mark on the timeline."""

import time
from collections import Counter
from collections.abc import Iterable
from typing import Any, Final

from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.timeline import DAY_MS, LAST_MS

_REPORT_SECONDS: Final = 1.0
_MOST_CELLS: Final = 5000
_WIDTHS_MS: Final = (1000, 5000, 60_000, 300_000, 3_600_000, DAY_MS, 30 * DAY_MS, 120 * DAY_MS)
"""Each divides the next, and the timeline's bars that are at least as wide. The last covers all times in few cells."""


class MatchTimes:
    """Counts records by their timestamps, as finely as `_MOST_CELLS` cells allow."""

    def __init__(self) -> None:
        self._width_ms = _WIDTHS_MS[0]
        self._cells = Counter[int]()
        self._due = 0.0

    def add(self, records: Iterable[RawRecord]) -> None:
        """Count these records too. One without a timestamp has no place on a timeline."""
        width = self._width_ms
        self._cells.update(
            min(record.timestamp, LAST_MS) // width for record in records if record.timestamp is not None
        )
        while len(self._cells) > _MOST_CELLS:
            wider = _WIDTHS_MS[_WIDTHS_MS.index(self._width_ms) + 1]
            cells = Counter[int]()
            for cell, records_in_it in self._cells.items():
                cells[cell * self._width_ms // wider] += records_in_it
            self._width_ms = wider
            self._cells = cells

    def report(self, *, is_last: bool) -> dict[str, Any]:
        """The key ``matchTimes`` for a search's line, with the start and the count of each cell; empty if not due."""
        if not is_last and time.monotonic() < self._due:
            return {}
        self._due = time.monotonic() + _REPORT_SECONDS
        cells = [[cell * self._width_ms, records] for cell, records in self._cells.items()]
        return {"matchTimes": {"cellMs": self._width_ms, "cells": cells}}
