"""Records out of lines: plain ones, or the JSON that ``topic tail -o json`` prints."""

from __future__ import annotations

import codecs
import json
import re
from base64 import b64decode
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final

from sluice.plan.browse.decoding import DataForm, RecordSchemas, decode_part, export_value, format_json
from sluice.plan.browse.encoding import encode_by_schema
from sluice.schema.compiled import MisfitError
from sluice.schema.framing import KEY_HEADER, VALUE_HEADER
from sluice.schema.json_schema import parse_exactly
from sluice.schema.versions import VersionFinder

Headers = tuple[tuple[str, bytes | None], ...]
_LONGEST_LINE: Final = 32 * 2**20
_FIELDS: Final = {"partition", "offset", "time", "timestamp", "headers", "deadLetter"} | {
    name + end for name in ("key", "value") for end in ("", "Form", "Base64", "SchemaId", "SchemaVersion", "Note")
}
_SHAPE: Final = '--input json takes a record a line, such as {"key": "a", "value": "b"}, as topic tail -o json prints'
_MISREAD: Final = re.compile(r"[\0\ud800-\udfff]")
"""Characters that come of reading bytes in another encoding than theirs."""
_NOT_TEXT: Final = "it isn't text in UTF-8: save it in that encoding, or give bytes with --input json"


class InputLineError(Exception):
    """A line can't become a record. The text has its number, the cause and the remedy."""

    def __init__(self, line: int, problem: object) -> None:
        super().__init__(f"line {line:,}: {problem}")


@dataclass(frozen=True, slots=True)
class NewRecord:
    """A record to write. Without ``partition``, its key decides; without ``timestamp``, the clock."""

    line: int
    key: bytes | None
    value: bytes | None
    headers: Headers = ()
    partition: int | None = None
    timestamp: int | None = None


class LineSplitter:
    """Splits a stream into lines. It may be UTF-8, UTF-16 or UTF-32, and have a byte-order mark and CRLF."""

    def __init__(self) -> None:
        self._decoder: codecs.IncrementalDecoder | None = None
        self._head, self._rest, self._count = b"", "", 0

    def split(self, chunk: bytes) -> Iterator[tuple[int, str]]:
        """The lines that a chunk completes, with their numbers. An empty chunk is the end. Raises InputLineError."""
        is_last = not chunk
        if self._decoder is None:
            chunk = self._head = self._head + chunk
            if len(chunk) < 4 and not is_last and not (b"\n" in chunk and len(chunk) > 1 and min(chunk)):
                return
            encoding = json.detect_encoding(chunk)
            # Invalid bytes become surrogates, which fail in their own line.
            errors = "surrogateescape" if encoding.startswith("utf-8") else "surrogatepass"
            self._decoder = codecs.getincrementaldecoder(encoding)(errors)
        try:
            *lines, self._rest = (self._rest + self._decoder.decode(chunk, is_last)).split("\n")
        except UnicodeError:
            raise InputLineError(self._count + 1, _NOT_TEXT) from None
        for line in lines + [self._rest] * (is_last and bool(self._rest)):
            self._count += 1
            line = line.removesuffix("\r").removeprefix("\ufeff")  # files that were joined have several marks
            if "\r" in line:
                raise InputLineError(self._count, "it has a carriage return inside: end each line with LF or CRLF")
            if _MISREAD.search(line):
                raise InputLineError(self._count, _NOT_TEXT)
            yield self._count, line
        if len(self._rest) > _LONGEST_LINE:
            raise InputLineError(self._count + 1, "it is longer than 32Mi: put each record into a line of its own")


@dataclass(frozen=True)
class InputFlags:
    """The meaning of lines. ``key``, ``headers`` and ``partition`` hold for every record."""

    is_json: bool = False
    key: str | None = None
    separator: str | None = None
    headers: Headers = ()
    partition: int | None = None


class RecordParser:
    """Makes records that fit the topic's schemas.

    Attributes:
        uncompared: whether bytes were taken from Base64, without a schema to show that their JSON says the same.
    """

    def __init__(self, flags: InputFlags, schemas: RecordSchemas, *, framed_keys: bool = False) -> None:
        self._flags, self._framed_keys = flags, framed_keys
        self._finders = {
            name: VersionFinder(one) for name, one in (("key", schemas.key), ("value", schemas.value)) if one
        }
        self.uncompared = False

    def parse(self, number: int, line: str) -> NewRecord:
        """The record in a line. Raises InputLineError."""
        try:
            return self._make_record(number, _parse_fields(line) if self._flags.is_json else self._split(line))
        except (ValueError, MisfitError) as error:
            raise InputLineError(number, _NOT_TEXT if isinstance(error, UnicodeError) else error) from None

    def _split(self, line: str) -> dict[str, Any]:
        if (separator := self._flags.separator) is None:
            return {"key": self._flags.key, "value": line}
        key, found, value = line.partition(separator)
        if not found:
            raise ValueError(f"it has no {separator!r} after its key: correct the line, or --key-separator")
        return {"key": key, "value": value}

    def _make_record(self, number: int, fields: dict[str, Any]) -> NewRecord:
        headers = [(one["name"], _to_bytes(_read_part(one, "value"))) for one in fields.get("headers") or ()]
        headers += self._flags.headers
        parts: list[bytes | None] = []
        for name, frame_header in (("key", KEY_HEADER), ("value", VALUE_HEADER)):
            given, finder = _read_part(fields, name), self._finders.get(name)
            if isinstance(given, bytes):
                self._check_bytes(fields, name, given, dict(headers).get(frame_header))
            elif given is not None and finder is not None:
                try:
                    given = encode_by_schema(given, finder)
                except MisfitError as error:
                    remedy = f"Write it as JSON that fits the Topic's {finder.current.text.format} schema"
                    raise ValueError(f"the {name} is refused: {error}. {remedy}") from None
                headers = [one for one in headers if one[0] != frame_header or not finder.framed]
            elif given is not None and name == "key" and self._framed_keys:
                raise ValueError("the topic's keys have a schema that isn't known: give keyBase64 with --input json")
            parts.append(_to_bytes(given))
        timestamp = fields.get("timestamp")
        timestamp = -1 if timestamp is None and "timestamp" in fields else timestamp
        partition = fields.get("partition") if self._flags.partition is None else self._flags.partition
        return NewRecord(number, parts[0], parts[1], tuple(headers), partition, timestamp)

    def _check_bytes(self, fields: dict[str, Any], name: str, raw: bytes, header: bytes | None) -> None:
        finder = self._finders.get(name)
        found = decode_part(raw, finder, header, guess_json=True)
        has_both = name in fields and f"{name}Base64" in fields
        if found.note:
            remedy = f"Remove {name}Base64, so that {name} is encoded" if has_both else "Correct it"
            raise ValueError(f"the {name} is refused: {found.note}. {remedy}")
        by_schema = f"{name}SchemaId" in fields or fields.get(f"{name}Form") in (DataForm.AVRO, DataForm.PROTOBUF)
        if has_both and by_schema and finder is None:
            self.uncompared = True
        elif has_both and found.data != export_value(fields[name]):
            raise ValueError(f"{name} differs from the bytes in {name}Base64: remove the one that isn't meant")


def _parse_fields(line: str) -> dict[str, Any]:
    try:
        fields = parse_exactly(line.encode())
    except MisfitError as error:
        raise ValueError(f"{error}. {_SHAPE}") from None
    if not isinstance(fields, dict) or fields.keys().isdisjoint({"value", "valueBase64"}):
        raise ValueError(f"it has no field value. {_SHAPE}")
    if unknown := sorted(fields.keys() - _FIELDS):
        raise ValueError(f"its field {unknown[0]!r} is unknown. {_SHAPE}")
    for name in ("partition", "timestamp"):
        if (number := fields.get(name)) is not None and not (type(number) is int and 0 <= number < 2**63):
            raise ValueError(f"{name} has to be a whole number, and at least 0")
    if fields.get("time") is not None and fields.get("timestamp") is None:
        raise ValueError("time only shows timestamp: set that in Unix milliseconds, or remove both for the present")
    headers = fields.get("headers") or []
    if not isinstance(headers, list) or not all(
        isinstance(h, dict) and isinstance(h.get("name"), str) for h in headers
    ):
        raise ValueError('headers has to be a list such as [{"name": "a", "value": "b"}]')
    return fields


def _read_part(fields: dict[str, Any], name: str) -> bytes | str | None:
    """A key or value: its exact bytes if they are given, or else its text."""
    data, form = fields.get(name), fields.get(f"{name}Form")
    if form is not None and form not in list(DataForm):
        raise ValueError(f"{name}Form has to be one of {', '.join(DataForm)}")
    try:
        if f"{name}Base64" in fields:
            return b64decode(fields[f"{name}Base64"], validate=True)
        if data is None or form == DataForm.HEX:
            return None if data is None else bytes.fromhex(data)
    except (TypeError, ValueError):
        raise ValueError(f"the {name} isn't valid {'Base64' if f'{name}Base64' in fields else 'hex'}") from None
    try:
        is_text = isinstance(data, str) and form in (None, DataForm.TEXT, DataForm.NULL)
        return data if is_text else format_json(data)
    except (TypeError, RecursionError):
        raise ValueError(f"the {name} has a number that would be rounded: give its JSON as a string") from None


def _to_bytes(given: bytes | str | None) -> bytes | None:
    return given.encode() if isinstance(given, str) else given
