"""Printed records stay text, and their keys can be told apart."""

import json
import sys

import pytest
import yaml

from sluice.cli.browse.record_output import RecordPrinter
from sluice.plan.browse.decoding import RecordDecoder
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.terminal_escaping import escape_controls

HOSTILE = "\x1b]0;title\x1b\\\x9b2J\u202e\r\n\x85\u2028\U000e0001[red]é"


def print_record(capsys, output=None, key=None, value=b"v", headers=()):
    RecordPrinter(output).print([RecordDecoder().decode(RawRecord(2, 17, 0, key, value, headers))])
    return capsys.readouterr().out


def test_a_line_has_time_place_key_headers_and_value(capsys):
    line = print_record(capsys, None, b"UA", b'{"a": 1}', (("carrier", b"UA"), ("n", b"\0\1")))
    assert line == '1970-01-01T00:00:00.000Z  2:17  key=UA  [carrier=UA n=0x0001]  {"a":1}\n'


@pytest.mark.parametrize(
    ("key", "shown"),
    [
        (None, "null"),
        (b"null", '"null"'),
        (b"", '""'),
        (b"a ", '"a "'),
        (b"\xff", "0xff"),
        (b"0xff", '"0xff"'),
        (b'{"a": 1}', r'"{\"a\": 1}"'),
        ("\u0430".encode(), '"\u0430" (0xd0b0)'),
    ],
)
def test_keys_that_look_alike_are_printed_differently(capsys, key, shown):
    assert f"  key={shown}  " in print_record(capsys, key=key)


@pytest.mark.parametrize("output", [None, "json", "yaml"])
@pytest.mark.parametrize("text", [HOSTILE, "\x1b[2J\r\n  x\ty"])
def test_no_part_of_a_record_acts_on_the_terminal(capsys, output, text):
    data = text.encode()
    headers = ((text, data), ("sluice-dead-letter-source", data + b"/1/2"), ("sluice-dead-letter-reason", data))
    printed = print_record(capsys, output, data, json.dumps({text: text}).encode(), headers)
    assert (printed.replace("\n", "") if output == "yaml" else printed[:-1]).isprintable()
    if output:
        read = json.loads(printed) if output == "json" else yaml.safe_load(printed)
        assert (read["key"], read["value"], read["offset"]) == (text, {text: text}, 17)


def test_a_lone_surrogate_is_escaped():
    assert escape_controls("a\udc80") == r"a\udc80"


def test_a_dead_letter_shows_origin_and_reason_in_place_of_their_headers(capsys):
    headers = (("sluice-dead-letter-source", b"orders/1/2"), ("sluice-dead-letter-reason", b"no stock"), ("a", b"b"))
    assert 'from=orders/1:2  reason="no stock"  [a=b]  v' in print_record(capsys, headers=headers)


def test_no_part_of_a_record_floods_a_terminal(capsys, monkeypatch):
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    large = b"x" * 100_000
    assert len(print_record(capsys, None, large, large, (("h", large),) * 100)) < 7000


def test_only_a_terminal_gets_a_large_value_cut(capsys, monkeypatch):
    assert "x" * 5000 in print_record(capsys, value=b"x" * 5000)
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    assert print_record(capsys, value=b"x" * 5000).endswith("x... (3,000 more characters: see -o json)\n")
    assert "x" * 5000 in print_record(capsys, "json", value=b"x" * 5000)
