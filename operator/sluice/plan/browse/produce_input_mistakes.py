"""Finds likely mistakes in the input lines of ``topic produce``, because a written record can't be taken back."""

import json
import re
from contextlib import suppress
from datetime import timedelta
from typing import Final

from sluice.plan.times import FIRST_TIME, format_ms, format_rfc3339

TOMBSTONE_ADVICE: Final = 'To write a tombstone, give {"key": "…", "value": null} with --input json'
_AS_MEANT: Final = "If this is intended, pass it as a string with --input json"
_NULLS: Final = ("null", "NULL", "<null>")
"""The ways in which other tools print a missing key or value."""
_PRINTED_LINE: Final = re.compile(r"(\d{4}-\d\d-\d\dT[\d:.]+Z|no time)  \d+:\d+  key=")
_XML_DECLARATION: Final = re.compile(r"<\?xml [^>]*\?>")
_DECODER: Final = json.JSONDecoder()
_PER_SECOND: Final = {"seconds": 1, "milliseconds": 10**3, "microseconds": 10**6}
_LIKELY_SECONDS: Final = (10**8, 10**10)
"""The times from 1973 to 2286. In a unit that is a thousand times finer, they all lie before May 1970."""


def describe_unfinished(text: str) -> str | None:
    """The refusal of a document that goes on in the next line."""
    text = text.strip()
    if _XML_DECLARATION.fullmatch(text):
        return (
            "the XML document continues on the next line, but each line becomes a separate record: put each "
            "document into one line"
        )
    if not text.startswith(("{", "[")):
        return None
    try:
        _DECODER.decode(text)
    except json.JSONDecodeError as error:
        if error.pos == len(text):
            return (
                "the JSON document continues on the next line, but each line becomes a separate record: put each "
                "document into one line, as jq -c . does (jq -c '.[]' for the items of a list)"
            )
    except ValueError, RecursionError:  # a number or a nesting beyond Python's limits shows no slip
        return None
    return None


def describe_wrong_input(line: str, *, has_key: bool) -> str | None:
    """The refusal of a plain line that describes a record, or that has a shell's quotes around it."""
    if _PRINTED_LINE.match(line):
        return "it looks like the human-readable output of topic tail: use topic tail -o json, and --input json here"
    if line.startswith("'") and line.rstrip().endswith("}'") and "{" in line:
        return f"it is enclosed in shell quotes, which cmd.exe doesn't remove: omit the quotes. {_AS_MEANT}"
    fields = None
    if line.startswith("{") and '"value"' in line:
        with suppress(ValueError, RecursionError):
            fields = _DECODER.decode(line)
    if isinstance(fields, dict):
        is_printed = fields.keys() >= {"partition", "offset", "keyForm", "valueForm"}
        if is_printed or (not has_key and fields.keys() == {"key", "value"} and fields["value"] is None):
            return "it describes a complete record, but would be written as the value of a record: add --input json"
    return None


def describe_cut_key(line: str, key: str, separator: str) -> str | None:
    """The refusal of a line whose first separator is inside of JSON."""
    if not line.startswith(("{", "[", '"')):
        return None
    with suppress(ValueError, RecursionError):
        if (end := _DECODER.raw_decode(line)[1]) > len(key):
            if not line[end:].strip():
                return "it is a JSON document without a key before it: add a key, or omit --key-separator"
            return (
                f"its key is JSON, and would be cut at the {separator!r} inside: choose a separator that isn't in"
                r" any key, such as --key-separator '\t' for a tab"
            )
    return None


def describe_doubtful_key(key: str) -> str | None:
    """The refusal of a key that most likely differs from the one that is meant."""
    if not key or key in _NULLS:
        what = f"the text {key}" if key else "empty"
        return f"the key is {what}, which isn't the same as no key: set a real key, or omit the key. {_AS_MEANT}"
    if key != key.strip().strip("\ufeff"):
        return (
            f"the key {json.dumps(key)} starts or ends with a space or an invisible character: remove that "
            f"character. {_AS_MEANT}"
        )
    return None


def describe_wrong_unit(number: float, unit: str, per_second: int) -> str | None:
    """The refusal of a number that is a time early in 1970 in its field's ``unit``, and a likely one in a coarser."""
    for name, size in _PER_SECOND.items():
        if size < per_second and _LIKELY_SECONDS[0] * size <= number < _LIKELY_SECONDS[1] * size:
            written, meant = (
                format_rfc3339(FIRST_TIME + timedelta(microseconds=int(number) * 10**6 // rate))
                for rate in (per_second, size)
            )
            return (
                f"{number} looks like {name}, but as {unit} it is {written}; write the intended time as a string,"
                f' such as "{meant}"'
            )
    return None


def describe_timestamp_in_seconds(timestamp: int | None) -> str | None:
    """The refusal of a record's timestamp that is a time early in 1970, and a likely one in seconds."""
    if timestamp is None or not _LIKELY_SECONDS[0] <= timestamp < _LIKELY_SECONDS[1]:
        return None
    return (
        f"the timestamp {timestamp} looks like seconds, but as milliseconds it is {format_ms(timestamp)}: for "
        f"{format_ms(timestamp * 1000)}, write {timestamp * 1000}"
    )


def describe_false_tombstone(value: str) -> str | None:
    """The refusal of a value with a key, which other tools take for a tombstone."""
    if value.strip() and value.strip() not in _NULLS:
        return None
    what = f"the text {value.strip()}" if value.strip() else "empty"
    return (
        f"the value is {what}, which isn't a tombstone, so it wouldn't delete the key. {TOMBSTONE_ADVICE}. {_AS_MEANT}"
    )
