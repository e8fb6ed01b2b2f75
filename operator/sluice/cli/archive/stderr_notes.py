"""Notes of commands on standard error, and the exit code of partial results."""

from __future__ import annotations

from typing import Final

import typer

from sluice.plan.browse.terminal_escaping import escape_controls

INCOMPLETE: Final = 3
"""Exit code of a command that has done a part of what was asked for."""


def print_note(message: str, code: int = 0) -> int:
    """Print a message on standard error, and return the exit code."""
    typer.echo(escape_controls(message), err=True)
    return code
