"""A pseudo-terminal as standard error, for tests of progress bars."""

import io
import os
import termios
import tty
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, suppress
from types import SimpleNamespace
from unittest.mock import patch

from sluice.cli import progress


@contextmanager
def open_terminal(columns: int = 80, *, redraw_seconds: float = 0) -> Iterator[io.StringIO]:
    """Yield a buffer that contains, after the block, all that the terminal has received. The bars' clock is stopped."""
    reader, writer = os.openpty()
    tty.setraw(writer)
    termios.tcsetwinsize(writer, (24, columns))
    screen, received = io.StringIO(newline=""), b""
    with open(reader, "rb", buffering=0) as terminal:
        with (
            open(writer, "w", encoding="utf-8") as stderr,
            redirect_stderr(stderr),
            patch.object(progress, "time", SimpleNamespace(monotonic=lambda: 0.0)),
            patch.object(progress, "_REDRAW_SECONDS", redraw_seconds),
        ):
            yield screen
        with suppress(OSError):  # Linux reports the end of a pseudo-terminal's output as an error
            while more := terminal.read(4096):
                received += more
    screen.write(received.decode())
