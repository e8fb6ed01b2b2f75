"""The progress bar of all commands."""

import os
import sys
import time
from typing import Final, Self

import typer
from rich.cells import cell_len, set_cell_size

from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.times import format_duration

_BAR_WIDTH: Final = 20
_REDRAW_SECONDS: Final = 0.1
_DEFAULT_COLUMNS: Final = 80
"""The width of a terminal that doesn't report its size."""


class ProgressBar:
    """A line such as ``[########............] 40%  12s  verifying orders``, which is erased when the block ends.

    The bar is drawn on standard error, and only if that is a terminal. It occupies a single line and never moves the
    cursor up, so it can't erase what the next command of a pipeline prints on the same terminal.
    """

    def __init__(self) -> None:
        self.is_visible = sys.stderr.isatty()
        self._started_at = self._next_draw_at = time.monotonic()
        self._drawn_width = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.clear()

    def show(self, percent: int | None, text: str) -> None:
        """Draw the bar, unless it was drawn a moment ago. ``percent`` is None while the progress is unknown."""
        now = time.monotonic()
        if not self.is_visible or now < self._next_draw_at:
            return
        self._next_draw_at = now + _REDRAW_SECONDS
        filled = "#" * ((percent or 0) * _BAR_WIDTH // 100)
        share = "" if percent is None else f" {percent}%"
        line = f"[{filled:.<{_BAR_WIDTH}}]{share}  {format_duration(now - self._started_at)}  {escape_controls(text)}"
        # The line is padded to cover the previous one. It is cut before the last column, because a carriage return
        # can't get back to the start of a line that has wrapped.
        columns = os.get_terminal_size(sys.stderr.fileno()).columns or _DEFAULT_COLUMNS
        self._drawn_width = min(max(cell_len(line), self._drawn_width), columns - 1)
        typer.echo(f"\r{set_cell_size(line, self._drawn_width)}", err=True, nl=False)

    def clear(self) -> None:
        """Erase the bar, so that other lines can be printed. A later `show` draws it again below them."""
        if self._drawn_width:
            typer.echo(f"\r{' ' * self._drawn_width}\r", err=True, nl=False)
            self._drawn_width = 0
