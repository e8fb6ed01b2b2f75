"""Progress and notes of commands, on standard error."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

import typer

from sluice.plan.browse.safe_text import escape_controls

INCOMPLETE: Final = 3
"""Exit code of a command that has done a part of what was asked for."""


def print_note(message: str, code: int = 0) -> int:
    """Print a message on standard error, and return the exit code."""
    typer.echo(escape_controls(message), err=True)
    return code


@contextmanager
def show_progress(title: str) -> Iterator[Callable[[int | None], None]]:
    """A function that takes the percentage, or None while that is unknown. Only a terminal gets a bar."""
    if not sys.stderr.isatty():
        yield lambda _: None
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TaskProgressColumn, TextColumn, TimeElapsedColumn

    columns = TextColumn("{task.description}", markup=False), BarColumn(), TaskProgressColumn(), TimeElapsedColumn()
    with Progress(*columns, console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(title, total=None)
        yield lambda percent: bar.update(task, total=None if percent is None else 100, completed=percent)
