"""A timeline in a terminal, and the flags of its command."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from types import SimpleNamespace

import pytest
import typer
from rich.console import Console
from typer.testing import CliRunner

from sluice.cli.browse import watch_flag
from sluice.cli.browse.timeline_drawing import MARGIN, draw_timeline
from sluice.cli.main import app
from sluice.plan.browse.timeline import TimelineMark, TopicTimeline, choose_edges

START, HOUR = 1_700_000_000_000, 3_600_000


def make_timeline(width: int, length_ms: int, *marks: TimelineMark) -> TopicTimeline:
    edges = choose_edges({}, START, START + length_ms, width - MARGIN)
    counts = [123_456_789, *[0] * (len(edges) - 3), 1]
    return TopicTimeline(
        topic="orders", identity="me", edges=edges, counts=counts, method="lookup", complete=True, marks=marks, notes=[]
    )


@pytest.mark.parametrize("width", [20, 33, 80, 200])
@pytest.mark.parametrize("length_ms", [5000, HOUR, 50 * HOUR, 20_000 * HOUR])
def test_the_picture_fits_the_terminal_and_shows_a_single_record_beside_millions(width: int, length_ms: int) -> None:
    mark = TimelineMark(kind="group", name="g" * 300, detail="at the end", start_ms=None, end_ms=None, outside="after")
    lines = draw_timeline(make_timeline(width, length_ms, mark), width, "utf-8").splitlines()
    assert max(map(len, lines)) <= width
    assert [line for line in lines if "│" in line][-1].endswith("▁")


def test_a_mark_stands_under_the_bar_of_its_time() -> None:
    mark = TimelineMark(kind="group", name="g", detail="", start_ms=START + 50 * HOUR - 1, end_ms=START + 50 * HOUR - 1)
    lines = draw_timeline(make_timeline(80, 50 * HOUR, mark), 80, "utf-8").splitlines()
    bars, marked = [line for line in lines if "│" in line][-1], next(line for line in lines if "●" in line)
    assert marked.index("●") == bars.index("▁")


def test_without_utf8_the_picture_is_ascii_and_a_name_cannot_steer_the_terminal() -> None:
    mark = TimelineMark(kind="group", name="grüße\x1b[2J", detail="", start_ms=START, end_ms=START + HOUR)
    text = draw_timeline(make_timeline(80, 2 * HOUR, mark), 80, "latin-1")
    assert text.isascii()
    assert "\x1b" not in text
    assert "#" in text


def test_marks_that_are_left_out_are_counted() -> None:
    marks = [
        TimelineMark(kind="snapshot", name=f"s{number}", detail="", start_ms=START, end_ms=START)
        for number in range(10)
    ]
    text = draw_timeline(make_timeline(80, HOUR, *marks), 80, "utf-8")
    assert "s9" in text
    assert "and 4 more snapshots" in text


@pytest.mark.parametrize(
    ("flags", "said"),
    [
        (["--from", "100"], "needs a time"),
        (["--to", "snapshot:x"], "needs a time"),
        (["--from", "1h", "--to", "2h"], "isn't earlier than"),
        (["--from", "2026-01-01T10:00"], "time zone"),
        (["--from", "yesterday"], "is not a valid time"),
    ],
)
def test_a_bad_range_is_refused_before_connecting(flags: list[str], said: str) -> None:
    result = CliRunner().invoke(app, ["topic", "timeline", "orders", "--config", "missing.json", *flags])
    assert (result.exit_code, said in result.output) == (2, True), result.output


def test_a_live_timeline_is_drawn_again_and_begins_with_what_it_lacks(monkeypatch: pytest.MonkeyPatch) -> None:
    views = [replace(make_timeline(80, HOUR), complete=False, notes=["partition 1 is left out"])] * 2

    @asynccontextmanager
    async def connect(*_: object) -> AsyncIterator[SimpleNamespace]:
        yield SimpleNamespace(kube=None, session=None, namespace="shop", topic="orders")

    async def read_timeline(*_: object) -> TopicTimeline:
        if not views:
            raise typer.Exit(0)
        return views.pop()

    monkeypatch.setattr("sluice.cli.browse.timeline.connect", connect)
    monkeypatch.setattr("sluice.cli.browse.timeline.read_timeline", read_timeline)
    monkeypatch.setattr(watch_flag, "keep_live", partial(watch_flag.keep_live, seconds=0))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(watch_flag, "make_console", lambda: Console(force_terminal=True, highlight=False, height=40))
    result = CliRunner().invoke(app, ["topic", "timeline", "orders", "-w"], catch_exceptions=False)
    assert not views
    assert result.stdout.index("partition 1 is left out") < result.stdout.index("per bar")
