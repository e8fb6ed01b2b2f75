"""The progress bar of a search."""

from __future__ import annotations

import os
import sys

from sluice.cli.browse.search import SearchBar
from sluice.plan.browse.search_progress import SearchProgress

HALF = SearchProgress(1000, read=500)


def test_a_terminal_shows_how_much_is_read_until_the_bar_is_cleared(monkeypatch):
    screen, terminal = os.openpty()
    with open(screen, "rb", buffering=0) as shown, open(terminal, "w") as stderr:
        monkeypatch.setattr(sys, "stderr", stderr)
        bar = SearchBar()
        bar.draw(HALF)
        bar.clear()
        print(file=stderr, flush=True)
        _, drawn, cleared, *_ = shown.readline().decode().split("\r")
    assert drawn.startswith("[##########..........] ")
    assert "500 of 1,000 offsets" in drawn
    assert cleared == " " * len(drawn)


def test_a_pipe_gets_no_bar(capsys):
    SearchBar().draw(HALF)
    assert capsys.readouterr().err == ""
