"""Parses input lines into records. A line is plain text, or the JSON that ``topic tail -o json`` prints."""

from base64 import b64decode
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.produce_risks import ProduceRisk
from sluice.plan.browse import produce_input_mistakes as slips
from sluice.plan.browse.decoding import DataForm, RecordSchemas, decode_part, decode_plainly
from sluice.plan.browse.encoding import encode_by_schema
from sluice.plan.browse.enum_notation import describe_other_meaning
from sluice.plan.browse.hex_notation import format_hex, looks_like_hex, parse_word
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.search_keys import are_bytes
from sluice.plan.browse.text_decoding import NotTextError, TextDecoder
from sluice.plan.browse.value_notation import export_value, format_json, restore_types
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import KEY_HEADER, VALUE_HEADER
from sluice.schema.json_schema import parse_exactly
from sluice.schema.record_schema_version_lookup import VersionFinder

Headers = tuple[tuple[str, bytes | None], ...]
_LONGEST_LINE: Final = 32 * 2**20
_FIELDS: Final = {"partition", "offset", "time", "timestamp", "headers", "deadLetter"} | {
    name + end
    for name in ("key", "value")
    for end in ("", "Form", "Base64", "SchemaId", "SchemaVersion", "Note", "Types")
}
_SHAPE: Final = (
    '--input json expects one record on each line, such as {"key": "a", "value": "b"}, as topic tail -o json prints'
)
_NOT_TEXT: Final = "the input isn't valid UTF-8: save it in that encoding, or specify bytes with --input json"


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
    """Splits a stream into lines, which end with LF or CRLF."""

    def __init__(self) -> None:
        self._decoder = TextDecoder()
        self._rest = ""
        self._count = 0

    def split(self, chunk: bytes) -> Iterator[tuple[int, str]]:
        """The lines that a chunk completes, with their numbers. An empty chunk is the end. Raises InputLineError."""
        try:
            text = self._decoder.decode(chunk, is_last=not chunk)
        except NotTextError as error:
            line = self._count + error.before.count("\n") + 1
            # If the input starts with unmarked UTF-16, what looks like lines before the error is a part of that.
            if self._count or b"\0" not in chunk:
                yield from self._split_text(error.before, is_last=False)
            solution = "save the input in UTF-8, or specify bytes with --input json"
            raise InputLineError(line, f"it {error}: {solution}") from None
        yield from self._split_text(text, is_last=not chunk)

    def _split_text(self, text: str, *, is_last: bool) -> Iterator[tuple[int, str]]:
        *lines, self._rest = (self._rest + text).split("\n")
        if is_last and self._rest:
            lines.append(self._rest)
        for line in lines:
            self._count += 1
            line = line.removesuffix("\r").removeprefix("\ufeff")  # files that were joined have several marks
            if "\r" in line:
                raise InputLineError(self._count, "it contains a carriage return: end each line with LF or CRLF")
            yield self._count, line
        if len(self._rest) > _LONGEST_LINE:
            raise InputLineError(self._count + 1, "it is longer than 32Mi: put each record into a line of its own")


@dataclass(frozen=True, kw_only=True)
class InputFlags:
    """The meaning of lines. ``key``, ``headers`` and ``partition`` hold for every record.

    ``hex``: a key or value that begins with ``0x`` is bytes.
    """

    is_json: bool = False
    key: str | None = None
    separator: str | None = None
    headers: Headers = ()
    partition: int | None = None
    hex: bool = False
    accept: tuple[ProduceRisk, ...] = ()


class RecordParser:
    """Makes records that fit the topic's schemas.

    Attributes:
        notes: sentences on what may not have been meant in the lines so far, each once.
    """

    def __init__(
        self, flags: InputFlags, schemas: RecordSchemas, *, framed_keys: bool = False, sample: Sequence[RawRecord] = ()
    ) -> None:
        """Prepare the parser, and learn from a ``sample`` of the topic's records whether keys and values are binary.

        ``framed_keys`` means that the topic's keys start with a schema id.
        """
        self._flags, self._framed_keys = flags, framed_keys
        keys = [record.key for record in sample if record.key]
        is_binary = bool(keys) and all(decode_plainly(key).form is DataForm.HEX for key in keys)
        # An example of the topic's keys, if they are all binary and have no schema. A key in text is then rejected.
        self._binary_key = keys[-1] if is_binary and not framed_keys and schemas.key is None else None
        self._has_bytes = {
            "key": are_bytes(keys) or schemas.key is not None,
            "value": any(decode_plainly(record.value).form is DataForm.HEX for record in sample),
        }
        self._finders = {
            name: VersionFinder(schema) for name, schema in (("key", schemas.key), ("value", schemas.value)) if schema
        }
        self.notes: dict[str, None] = {}

    def parse(self, number: int, line: str) -> NewRecord:
        """The record in a line. Raises InputLineError."""
        try:
            return self._make_record(number, _parse_fields(line) if self._flags.is_json else self._split(line))
        except (ValueError, MisfitError) as error:
            raise InputLineError(number, _NOT_TEXT if isinstance(error, UnicodeError) else error) from None

    def _split(self, line: str) -> dict[str, Any]:
        """Split a plain line into the key and value fields of a record, and reject lines that look like mistakes."""
        key, value, separator = self._flags.key, line, self._flags.separator
        has_key = key is not None or separator is not None
        _refuse(slips.describe_wrong_input(line, has_key=has_key) or slips.describe_unfinished(line))
        if separator is not None:
            key, found, value = line.partition(separator)
            if not found:
                raise ValueError(f"it has no {separator!r} after its key: correct the line, or change --key-separator")
            _refuse(slips.describe_cut_key(line, key, separator) or slips.describe_unfinished(value))
        if key is not None:
            _refuse(slips.describe_doubtful_key(key) or slips.describe_false_tombstone(value))
        fields: dict[str, Any] = {"key": key, "value": value}
        for name, word in (("key", key), ("value", value)):
            if word is not None and self._flags.hex and word.startswith("0x"):
                fields |= {name: parse_word(word, is_hex=True).hex(), f"{name}Form": DataForm.HEX}
        return fields

    def _check_text(self, name: str, text: str) -> None:
        """Refuse a text whose form isn't stated, where the topic's records show that bytes are meant."""
        as_bytes = f'set "{name}Form": "hex", and leave out 0x' if self._flags.is_json else "add --hex"
        as_text = f'If you mean the text, set "{name}Form": "text" with --input json'
        if looks_like_hex(text) and self._has_bytes[name]:
            raise ValueError(
                f"the {name} would be written as text, but the topic contains binary data: {as_bytes}. {as_text}"
            )
        if name == "key" and self._binary_key:
            example = format_hex(self._binary_key[:32])
            raise ValueError(
                f"the key is text, but the topic's keys are binary, such as {example}. To write the key in that form, "
                f"{as_bytes}. {as_text}"
            )
        if looks_like_hex(text):
            self.notes[f"A {name} that begins with 0x was written as text. For bytes, {as_bytes}"] = None

    def _make_record(self, number: int, fields: dict[str, Any]) -> NewRecord:
        headers = [(header["name"], _to_bytes(_read_part(header, "value"))) for header in fields.get("headers") or ()]
        headers += self._flags.headers
        key = self._encode_part(fields, "key", headers)
        value = self._encode_part(fields, "value", headers)
        timestamp = fields.get("timestamp")
        if timestamp is None and "timestamp" in fields:
            timestamp = -1  # Kafka's value for a record without a timestamp
        partition = self._flags.partition
        if partition is None:
            partition = fields.get("partition")
        return NewRecord(number, key, value, tuple(headers), partition, timestamp)

    def _encode_part(self, fields: dict[str, Any], name: str, headers: list[tuple[str, bytes | None]]) -> bytes | None:
        """Return the bytes of a record's key or value, or None for null. ``name`` is "key" or "value".

        Bytes in the input ``fields`` are only checked, and text is encoded with the topic's schema if there is one. If
        that puts a schema id in front, the header with a schema id is removed from ``headers`` in place.
        """
        frame_header = KEY_HEADER if name == "key" else VALUE_HEADER
        given = _read_part(fields, name)
        if given is None:
            return None
        if isinstance(given, bytes):
            self._check_bytes(fields, name, given, dict(headers).get(frame_header))
            return given
        if f"{name}Form" not in fields:
            self._check_text(name, given)
        finder = self._finders.get(name)
        if finder is None:
            if name == "key" and self._framed_keys:
                raise ValueError("the topic's keys use an unknown schema: write the key as 0x…, with --hex")
            return given.encode()
        encode = _encode_key if name == "key" else encode_by_schema
        try:
            encoded = encode(given, finder, _read_enums(fields, name))
        except MisfitError as error:
            remedy = f"Write it as JSON that fits the Topic's {finder.current.text.format} schema"
            raise ValueError(f"the {name} is refused: {error}. {remedy}") from None
        if finder.framed:
            headers[:] = [header for header in headers if header[0] != frame_header]
        return encoded

    def _check_bytes(self, fields: dict[str, Any], name: str, raw: bytes, header: bytes | None) -> None:
        """Check a key or value that the input gives as bytes. ``name`` is "key" or "value".

        The input can contain the same part twice: readable in the field ``name``, and as Base64. The bytes are sent, so
        the two must agree, or else an edit of the readable field would be lost.

        Raises:
            ValueError: the bytes don't fit the schema, or they differ from the readable field.
        """
        finder = self._finders.get(name)
        part = decode_part(raw, finder, header, guess_json=True)
        has_both = name in fields and f"{name}Base64" in fields
        if part.note:
            remedy = f"Remove {name}Base64, so that the {name} field is encoded instead" if has_both else "Correct it"
            raise ValueError(f"the {name} is refused: {part.note}. {remedy}")
        if (enums := _read_enums(fields, name)) and (difference := describe_other_meaning(enums, part.decoded)):
            raise ValueError(
                f"the {name} is refused: {difference}. Remove {name}Base64, so that the {name} field is encoded instead"
            )
        form = fields.get(f"{name}Form")
        was_decoded_by_schema = f"{name}SchemaId" in fields or form in (DataForm.AVRO, DataForm.PROTOBUF)
        value_of_bytes = part.data
        if finder is None and form == DataForm.JSON:
            with suppress(MisfitError):  # a JSON Schema also shows scalars and long numbers as JSON
                value_of_bytes = export_value(parse_exactly(raw))
        if has_both and was_decoded_by_schema and finder is None:
            note = (
                "Bytes were taken from keyBase64 and valueBase64. No schema is available, so any edits to the "
                "key and value fields are ignored"
            )
            self.notes[note] = None
        elif has_both and value_of_bytes != export_value(fields[name]):
            raise ValueError(f"{name} differs from the bytes in {name}Base64: remove one of the two fields")


def _refuse(slip: str | None) -> None:
    if slip is not None:
        raise ValueError(slip)


def _encode_key(text: str, finder: VersionFinder, enums: Mapping[str, str]) -> bytes:
    """A key that is a string needs no quotes, which a shell removes anyway."""
    try:
        return encode_by_schema(text, finder, enums)
    except MisfitError:
        if not text.startswith(("{", "[", '"')):
            with suppress(MisfitError):
                return encode_by_schema(format_json(text), finder)
        raise


def _is_unsigned_long(number: object) -> bool:
    return type(number) is int and 0 <= number < 2**63


def _is_header(entry: object) -> bool:
    return isinstance(entry, dict) and isinstance(entry.get("name"), str)


def _parse_fields(line: str) -> dict[str, Any]:
    try:
        fields = parse_exactly(line.encode())
    except MisfitError as error:
        raise ValueError(slips.describe_unfinished(line) or f"{error}. {_SHAPE}") from None
    if not isinstance(fields, dict) or fields.keys().isdisjoint({"value", "valueBase64"}):
        raise ValueError(f"it has no value field. {_SHAPE}")
    if unknown := sorted(fields.keys() - _FIELDS):
        raise ValueError(f"its field {unknown[0]!r} is unknown. {_SHAPE}")
    for name in ("partition", "timestamp"):
        if fields.get(name) is not None and not _is_unsigned_long(fields[name]):
            raise ValueError(f"{name} has to be a whole number, and at least 0")
    if fields.get("time") is not None and fields.get("timestamp") is None:
        raise ValueError(
            "the time field is only for display: set timestamp in Unix milliseconds, or remove both fields to "
            "use the current time"
        )
    headers = fields.get("headers") or []
    if not isinstance(headers, list) or not all(map(_is_header, headers)):
        raise ValueError('headers has to be a list such as [{"name": "a", "value": "b"}]')
    return fields


def _read_part(fields: dict[str, Any], name: str) -> bytes | str | None:
    """Return the key or value (``name``) in a line's JSON fields: its bytes, or else its text, or None for null.

    Bytes come from the field ``…Base64`` or from hex. Structured data becomes JSON text, in which the types from the
    field ``…Types`` are restored.
    """
    data, form = fields.get(name), fields.get(f"{name}Form")
    if form is not None and form not in list(DataForm):
        raise ValueError(f"{name}Form has to be one of {', '.join(DataForm)}")
    try:
        if f"{name}Base64" in fields:
            return b64decode(fields[f"{name}Base64"], validate=True)
        if data is None or form == DataForm.HEX:
            return None if data is None else bytes.fromhex(data)
    except TypeError, ValueError:
        raise ValueError(f"the {name} isn't valid {'Base64' if f'{name}Base64' in fields else 'hex'}") from None
    if isinstance(data, str) and form in (None, DataForm.TEXT, DataForm.NULL):
        return data
    types = {} if _read_enums(fields, name) else _read_types(fields, name)
    try:
        return format_json(restore_types(data, types, is_json=form != DataForm.AVRO) if types else data)
    except RecursionError:
        raise ValueError(f"the {name} is nested too deeply") from None


def _read_types(fields: dict[str, Any], name: str) -> dict[str, str]:
    types = fields.get(f"{name}Types") or {}
    if not isinstance(types, dict) or not all(isinstance(type_name, str) for type_name in types.values()):
        raise ValueError(f'{name}Types has to be an object such as {{"/payload": "bytes"}}')
    return types


def _read_enums(fields: dict[str, Any], name: str) -> dict[str, str]:
    """The types of a key or value that are values of Protobuf's enums. No other type has an equals sign."""
    return {pointer: entry for pointer, entry in _read_types(fields, name).items() if "=" in entry}


def _to_bytes(given: bytes | str | None) -> bytes | None:
    return given.encode() if isinstance(given, str) else given
