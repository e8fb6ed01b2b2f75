"""``-w`` shows changes, survives outages, and says when its figures are old."""

import asyncio
import io
import json

import pytest
from rich.console import Console

from sluice.browse.session import BrowseError
from sluice.cli import printing
from sluice.cli.browse import watch_flag
from sluice.kube.errors import UnavailableError

OUTAGE = UnavailableError(0, "", "the API server is away")


async def watch(*steps, output=None):
    """Keep a view live whose readings are ``steps``, and then end it as Ctrl-C does."""
    left = list(steps)

    async def render():
        if not left:
            watching.cancel()
            await asyncio.Event().wait()
        step = left.pop(0)
        if isinstance(step, Exception):
            raise step
        return await step() if callable(step) else step

    before = asyncio.all_tasks()
    watching = asyncio.create_task(watch_flag.keep_live(render, output=output, seconds=0))
    with pytest.raises(asyncio.CancelledError):
        await watching
    assert asyncio.all_tasks() == before


async def test_a_pipe_gets_each_change_once_and_one_line_for_an_outage(capsys):
    await watch("lag 5", "lag 5", OUTAGE, OUTAGE, "lag 5", "lag 0")
    out, err = capsys.readouterr()
    assert [line for line in out.splitlines() if not line.startswith("--- 2")] == ["lag 5", "lag 0"]
    stale, again = err.splitlines()
    assert stale.startswith("STALE")
    assert stale.endswith("the API server is away")
    assert again.startswith("up to date again")


@pytest.mark.parametrize(("output", "text"), [("json", "1\n2\n"), ("yaml", "---\n1\n---\n2\n")])
async def test_programs_get_nothing_but_documents(output, text, capsys):
    await watch("1", OUTAGE, "2", output=output)
    assert capsys.readouterr().out == text


async def test_a_first_reading_that_fails_ends_the_command():
    with pytest.raises(BrowseError, match="no such topic"):
        await watch(BrowseError("no such topic"))


async def test_a_reading_that_hangs_marks_the_view_as_stale(monkeypatch, capsys):
    async def hang():
        while "STALE" not in capsys.readouterr().err:  # noqa: ASYNC110 - output has no event
            await asyncio.sleep(0)
        return "late"

    monkeypatch.setattr(watch_flag, "PATIENCE_SECONDS", 0.01)
    await watch("early", hang)
    assert "late" in capsys.readouterr().out


async def test_a_terminal_keeps_the_last_view_and_counts_the_lines_that_dont_fit(monkeypatch):
    screen = io.StringIO()
    console = Console(
        file=screen, force_terminal=True, width=200, height=8, markup=False, highlight=False, _environ={"TERM": "xterm"}
    )
    monkeypatch.setattr(watch_flag, "make_console", lambda: console)
    await watch("\n".join(f"[b]row {number}" for number in range(30)), OUTAGE)
    last = screen.getvalue().rpartition("[b]row 0")[2]
    assert "[b]row 4" in last
    assert "25 more lines don't fit" in last
    assert "STALE" in last


def test_a_long_message_goes_beneath_its_row_in_a_terminal_only(monkeypatch):
    rows = [("orders", None, "word " * 30 + "\x1b[2J"), ("billing", 0, "")]
    assert len(printing.format_table(("NAME", "LAG", "MESSAGE"), rows, wrap_last=True).splitlines()) == 3
    monkeypatch.setattr(printing, "_measure_width", lambda: 40)
    lines = printing.format_table(("NAME", "LAG", "MESSAGE"), rows, wrap_last=True).splitlines()
    assert max(map(len, lines)) <= 40
    assert (lines[1], lines[-1]) == ("orders   unknown", "billing  0")
    assert lines[-2].endswith(r"\u001b[2J")


def test_json_keeps_its_meaning_without_characters_that_a_terminal_acts_on():
    text = printing.format_output({"name": "ü\x9b2J\u202e"}, "json")
    assert (json.loads(text), text.replace("\n", "").isprintable()) == ({"name": "ü\x9b2J\u202e"}, True)
