"""``-w``: a view that is redrawn on a terminal, and appended to a pipe whenever it changes."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final, NoReturn

import typer

from sluice.browse.session import BrowseError
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import KubeError
from sluice.plan.times import format_duration, format_time

if TYPE_CHECKING:
    from rich.console import Console

INTERVAL_SECONDS: Final = 2.0
PATIENCE_SECONDS: Final = 10.0
"""A view is marked as stale if its successor takes longer than this."""

Draw = Callable[[str, str, str | None], None]
"""Shows a view, given the time at which it was read, and the reason if it is stale."""


async def keep_live(
    render: Callable[[], Awaitable[str]], *, output: str | None = None, seconds: float = INTERVAL_SECONDS
) -> NoReturn:
    """Show what ``render`` returns, again and again, until Ctrl-C. It is shown without markup.

    An error of the first call is raised. After a later one, the last view stays, and is marked as stale.

    Args:
        output: ``json`` or ``yaml`` if ``render`` returns such a text. These are appended on a terminal, too.
        seconds: the pause between two calls.
    """
    view = await render()
    read_at = format_time(datetime.now(UTC))
    console = make_console()
    with _redraw(console) if console.is_terminal and output is None else _append(output) as draw:
        draw(view, read_at, None)
        while True:
            await asyncio.sleep(seconds)
            reading = asyncio.ensure_future(render())
            try:
                if not (await asyncio.wait([reading], timeout=PATIENCE_SECONDS))[0]:
                    draw(view, read_at, f"no answer for {format_duration(PATIENCE_SECONDS)}")
                view = await reading
                read_at = format_time(datetime.now(UTC))
            except (BrowseError, KafkaError, KubeError) as error:
                draw(view, read_at, " ".join(str(error).split()))
            else:
                draw(view, read_at, None)
            finally:
                reading.cancel()
                await asyncio.gather(reading, return_exceptions=True)


def make_console() -> Console:
    """A console for standard output that doesn't read users' text, such as ``[b]`` or ``:bank:``, as markup."""
    from rich.console import Console  # late: a listing without -w needs none of it

    return Console(markup=False, emoji=False, highlight=False)


def _describe_stale(read_at: str, cause: str) -> str:
    return f"STALE: these figures are from {read_at}, and Sluice keeps trying. Cause: {cause}"


@contextmanager
def _redraw(console: Console) -> Iterator[Draw]:
    """Draw each view over the one before, cut to the terminal's height."""
    from rich.console import Group
    from rich.live import Live
    from rich.segment import SegmentLines
    from rich.text import Text

    def draw(view: str, read_at: str, cause: str | None) -> None:
        foot = Text(f"Read at {read_at}. Press Ctrl-C to stop.", "dim")
        if cause is not None:
            foot = Text(_describe_stale(read_at, cause), "bold red")
        room = max(1, console.height - len(console.render_lines(foot)) - 2)
        lines = console.render_lines(view, pad=False)
        cut = [Text(f"{len(lines) - room:,} more lines don't fit", "bold")] if len(lines) > room + 1 else []
        live.update(Group(SegmentLines(lines[:room] if cut else lines, new_lines=True), *cut, foot), refresh=True)

    with Live(console=console, auto_refresh=False) as live:
        yield draw


@contextmanager
def _append(output: str | None) -> Iterator[Draw]:
    """Print each view that differs from the one before. Outages and their ends go to standard error."""
    printed: str | None = None
    stale = False

    def draw(view: str, read_at: str, cause: str | None) -> None:
        nonlocal printed, stale
        if stale != (cause is not None):
            typer.echo(f"up to date again at {read_at}" if cause is None else _describe_stale(read_at, cause), err=True)
        stale = cause is not None
        if view != printed:
            print({None: f"--- {read_at}\n", "yaml": "---\n"}.get(output, "") + view, flush=True)
        printed = view

    yield draw
