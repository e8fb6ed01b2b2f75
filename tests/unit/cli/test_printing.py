"""Text stays text in YAML, in tables and in lines."""

import pytest
import yaml

from sluice.cli.printing import INCOMPLETE, format_documents, format_output, format_table, print_lines, print_note


@pytest.mark.parametrize("text", ["0123", "yes", "1e3", "y", "NO", "0o17", ".5e3", "12:30", "~", "", "1.2.3", "0x1f"])
def test_what_may_be_taken_for_a_number_or_a_truth_value_is_quoted(text: str) -> None:
    assert format_output([text], "yaml") == f'- "{text}"'


def test_other_text_is_plain_and_all_of_it_comes_back() -> None:
    value = {"name": "orders.v1", "message": "a sentence: with a colon", "lines": "one\ntwo", "count": 3, "on": True}
    assert "name: orders.v1\n" in format_output(value, "yaml")
    assert list(yaml.safe_load_all(format_documents([value, value]))) == [value, value]


@pytest.mark.parametrize("wrap_last", [True, False])
def test_a_row_is_one_line_in_a_pipe(wrap_last: bool, capsys: pytest.CaptureFixture[str]) -> None:
    message = "long " * 100 + "end"
    print(format_table(("NAME", "MESSAGE"), [("[b]", message), ("short", "")], wrap_last=wrap_last))
    assert capsys.readouterr().out.splitlines() == ["NAME   MESSAGE", f"[b]    {message}", "short"]


def test_columns_align_after_wide_and_combining_characters() -> None:
    table = format_table(("KEY", "N"), [("東京都", 1), ("e\u0301", 2), ("a\tb", None)])
    assert table.splitlines() == ["KEY     N", "東京都  1", "e\u0301       2", "a\\tb    unknown"]


def test_a_narrow_terminal_keeps_a_column_of_numbers_under_its_heading(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sluice.cli.printing._measure_width", lambda: 10)
    assert format_table(("TOPIC", "GAPS"), [("departures", 0)]) == "TOPIC       GAPS\ndepartures  0"


def test_a_table_without_rows_is_empty() -> None:
    assert format_table(("NAME",), []) == ""


def test_lines_keep_markup_and_newlines_but_no_other_control_characters(capsys: pytest.CaptureFixture[str]) -> None:
    print_lines("[/b] :bank:\n\x1b[2J", "next")
    assert capsys.readouterr().out == "[/b] :bank:\n\\u001b[2J\nnext\n"


def test_a_note_is_escaped_on_standard_error_and_returns_the_exit_code(capsys: pytest.CaptureFixture[str]) -> None:
    assert (print_note("waiting"), print_note("not finished\x1b[2J", INCOMPLETE)) == (0, 3)
    assert capsys.readouterr() == ("", "waiting\nnot finished\\u001b[2J\n")
