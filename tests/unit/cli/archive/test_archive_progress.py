"""The progress bars of the commands for archives."""

import pytest

from sluice.cli.archive.terminal import show_progress


@pytest.mark.parametrize("is_terminal", [True, False])
def test_only_a_terminal_gets_a_bar_and_standard_output_stays_clean(is_terminal, monkeypatch, capsys):
    monkeypatch.setattr("sys.stderr.isatty", lambda: is_terminal)
    monkeypatch.setenv("TERM", "xterm")
    for name in ("TTY_COMPATIBLE", "TTY_INTERACTIVE", "FORCE_COLOR"):
        monkeypatch.delenv(name, raising=False)
    with show_progress("verifying [main]") as show:
        show(None)
        show(40)
    out, err = capsys.readouterr()
    assert (out, "verifying [main]" in err, "40%" in err) == ("", is_terminal, is_terminal)
