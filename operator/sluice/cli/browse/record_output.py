"""Print records: a line each for people, JSON lines, or YAML documents."""

import json
import sys
from collections.abc import Iterable, Mapping
from typing import Final

from sluice.plan.browse.dead_letter_failure_text import FAILURE_PREFIXES
from sluice.plan.browse.decoding import DecodedPart, DecodedRecord, format_timestamp
from sluice.plan.browse.record_text import format_key, format_part, quote_word
from sluice.plan.browse.terminal_escaping import escape_controls, quote_text
from sluice.plan.browse.value_notation import format_json
from sluice.plan.text import format_count

_LONGEST_VALUE: Final = 2000
_LONGEST_HEADER: Final = 300
"""Characters that a terminal gets."""


class RecordPrinter:
    """Prints records on standard output. ``output`` is ``json``, ``yaml``, or None for people.

    With ``in_full``, a terminal also gets long values completely, the headers that describe a failure, and sizes.
    """

    def __init__(self, output: str | None, *, in_full: bool = False) -> None:
        self._output = output
        self._in_full = in_full
        self._cuts = sys.stdout.isatty() and not in_full

    def print(self, records: Iterable[DecodedRecord]) -> None:
        """Print the records, and flush them, so that the next command of a pipe has them at once."""
        for record in records:
            text = format_entry(record.as_json(), self._output) if self._output else self._format_line(record)
            print(text if _prints_unicode() else text.encode("ascii", "backslashreplace").decode())
        sys.stdout.flush()

    def _format_line(self, record: DecodedRecord) -> str:
        time = "no time"
        if record.timestamp is not None:
            time = format_timestamp(record.timestamp) or f"time={record.timestamp}"
        key = self._cut(format_key(record.key), _LONGEST_VALUE)
        fields = [time, f"{record.partition}:{record.offset}", f"key={key}", *self._format_failure(record)]
        if headers := self._format_headers(record):
            fields.append(f"[{self._cut(headers, _LONGEST_VALUE)}]")
        fields.append(self._cut(format_part(record.value), _LONGEST_VALUE))
        for name, note in (("key", record.key.note), ("value", record.value.note)):
            if note:
                fields.append(f"({name}: {self._cut(escape_controls(note), _LONGEST_HEADER)})")
        if self._in_full:
            fields.append(f"(key: {_describe_size(record.key)}, value: {_describe_size(record.value)})")
        return "  ".join(fields)

    def _format_failure(self, record: DecodedRecord) -> list[str]:
        """The fields with a dead letter's origin and reason."""
        failure = record.failure
        if not failure:
            return []
        fields = []
        if failure.topic is not None:
            place = ":".join(str(number) for number in (failure.partition, failure.offset) if number is not None)
            fields.append(f"from={self._cut(quote_word(failure.topic), _LONGEST_HEADER)}/{place}")
        if failure.reason:
            fields.append(f"reason={self._cut(quote_text(failure.reason), _LONGEST_HEADER)}")
        return fields

    def _format_headers(self, record: DecodedRecord) -> str:
        hides_failure_headers = record.failure and not self._in_full
        return " ".join(
            self._cut(f"{quote_word(name)}={format_part(part)}", _LONGEST_HEADER)
            for name, part in record.headers
            if not (hides_failure_headers and name.startswith(FAILURE_PREFIXES))
        )

    def _cut(self, text: str, most: int) -> str:
        if not self._cuts or len(text) <= most:
            return text
        return f"{text[:most]}... ({format_count(len(text) - most, 'more character')}: see -o json)"


def _describe_size(part: DecodedPart) -> str:
    return "null" if part.raw is None else format_count(len(part.raw), "byte")


def format_entry(entry: Mapping[str, object], output: str) -> str:
    """One entry of a stream as a line of ``json`` or a document of ``yaml``, with escapes for control characters."""
    line = format_json(entry) if _prints_unicode() else json.dumps(entry)
    if output == "json":
        return escape_controls(line)
    import yaml

    from sluice.cli.printing import format_output

    if _prints_unicode() and line.isprintable():
        return f"---\n{format_output(entry, output)}"
    return yaml.safe_dump(entry, explicit_start=True, sort_keys=False, default_style='"', width=sys.maxsize).rstrip()


def _prints_unicode() -> bool:
    return (sys.stdout.encoding or "").lower().startswith("utf")
