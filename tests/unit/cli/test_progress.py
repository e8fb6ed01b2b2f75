"""The progress bar of the commands."""

from rich.cells import cell_len

from sluice.cli.progress import ProgressBar
from tests.unit.cli.pseudo_terminal import open_terminal


def test_a_terminal_shows_the_bar_until_the_block_ends_and_standard_output_stays_clean(capsys):
    with open_terminal() as screen, ProgressBar() as bar:
        bar.show(None, "verifying [main]")
        bar.show(50, "short")
    _, unknown, half, erased, rest = screen.getvalue().split("\r")
    assert unknown == "[....................]  0s  verifying [main]"
    assert half == "[##########..........] 50%  0s  short".ljust(len(unknown))
    assert (erased, rest) == (" " * len(unknown), "")
    assert capsys.readouterr().out == ""


def test_the_bar_stays_in_one_line_whatever_its_text_contains():
    with open_terminal(columns=50) as screen:
        ProgressBar().show(100, "\x1b\n" + "東" * 40)
    line = screen.getvalue().removeprefix("\r")
    assert (line.isprintable(), cell_len(line)) == (True, 49)


def test_a_bar_that_was_drawn_a_moment_ago_is_not_drawn_again():
    with open_terminal(redraw_seconds=0.1) as screen:
        bar = ProgressBar()
        bar.show(1, "first")
        bar.show(2, "second")
    assert screen.getvalue().endswith("first")


def test_a_pipe_gets_no_bar(capsys):
    with ProgressBar() as bar:
        bar.show(50, "verifying")
    assert capsys.readouterr() == ("", "")
