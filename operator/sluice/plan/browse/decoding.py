"""Records as people read them: decoded by their topic's schema, or else as JSON, text or hex."""

import re
from base64 import b64encode
from contextlib import suppress
from dataclasses import asdict, dataclass, field, replace
from datetime import timedelta
from enum import StrEnum
from typing import Any, Final

from sluice.api.choices import SchemaFormat
from sluice.plan.browse.dead_letter_failure_text import RecordFailure, read_failure
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.value_notation import export_value, format_json, list_lost_types
from sluice.plan.times import FIRST_TIME
from sluice.schema.format_interface import MisfitError
from sluice.schema.framing import KEY_HEADER, VALUE_HEADER, Frame, read_frame
from sluice.schema.json_schema import parse_exactly
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema

_BINARY: Final = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f\x7f]")
"""Characters that text doesn't have, but numbers in binary do."""


class DataForm(StrEnum):
    """The notation in which a key, a value or a header is shown."""

    AVRO = "Avro"
    PROTOBUF = "Protobuf"
    JSON = "JSON"
    TEXT = "text"
    HEX = "hex"
    NULL = "null"


@dataclass(frozen=True, slots=True)
class RecordSchemas:
    """The schemas of a topic's values and keys. ``notes``: sentences on versions that are missing."""

    value: Schema | None = None
    key: Schema | None = None
    notes: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class DecodedPart:
    """A key, a value, or a header's value.

    ``data``: a value of JSON; a string for text and hex. ``note``: why the topic's schema doesn't fit.
    ``decoded``: the value as its schema has read it, of which ``data`` is the export.
    """

    form: DataForm
    data: Any
    raw: bytes | None
    schema_id: int | str | None = None
    schema_version: int | None = None
    note: str | None = None
    decoded: Any = field(default=None, compare=False)

    def format_for_people(self) -> str:
        """The value as JSON that ``topic produce`` takes, with the names of enums, and JSON's numbers in full."""
        if self.decoded is None:
            return format_json(self.data)
        return format_json(self.decoded if self.form is DataForm.JSON else export_value(self.decoded, with_names=True))

    def as_json(self, name: str, *, as_text: bool = False) -> dict[str, Any]:
        """Return this key, value or header as JSON fields: ``name``, and further fields that start with ``name``.

        If the bytes can't be derived from the shown data, ``…Base64`` contains them, and ``…Types`` lists the types
        that JSON can't express, so that an edited value keeps them. With ``as_text``, structured data is formatted as a
        string, and ``…Bytes`` is the size in Kafka.
        """
        plain = self.form in (DataForm.TEXT, DataForm.HEX, DataForm.NULL)
        is_json = self.form is DataForm.JSON
        # Without its bytes, JSON's null would be written as a tombstone.
        is_exact = plain or (is_json and self.data is not None and format_json(self.data).encode() == self.raw)
        optional: dict[str, Any] = {"SchemaId": self.schema_id, "SchemaVersion": self.schema_version, "Note": self.note}
        if as_text and self.raw is not None:
            optional["Bytes"] = len(self.raw)
        if not is_exact:
            optional["Types"] = dict(list_lost_types(self.decoded, is_json=is_json)) or None
            optional["Base64"] = b64encode(self.raw or b"").decode()
        data = self.format_for_people() if as_text and not plain else self.data
        shown = {name: data, f"{name}Form": self.form.value}
        return shown | {name + suffix: value for suffix, value in optional.items() if value is not None}


@dataclass(frozen=True, slots=True)
class DecodedRecord:
    """A record for people. ``timestamp`` is in Unix milliseconds. ``failure`` is set for a dead letter."""

    partition: int
    offset: int
    timestamp: int | None
    key: DecodedPart
    value: DecodedPart
    headers: tuple[tuple[str, DecodedPart], ...] = ()
    failure: RecordFailure | None = None

    def as_json(self, *, as_text: bool = False) -> dict[str, Any]:
        """The record without a loss. ``as_text``: key and value are strings, so that JavaScript rounds no number."""
        return {
            "partition": self.partition,
            "offset": self.offset,
            "time": format_timestamp(self.timestamp),
            "timestamp": self.timestamp,
            **self.key.as_json("key", as_text=as_text),
            **self.value.as_json("value", as_text=as_text),
            "headers": [{"name": name, **part.as_json("value")} for name, part in self.headers],
            "deadLetter": asdict(self.failure) if self.failure else None,
        }


class RecordDecoder:
    """Decodes the records of one topic. No content makes it fail."""

    def __init__(self, schemas: RecordSchemas | None = None) -> None:
        self._values = VersionFinder(schemas.value) if schemas and schemas.value else None
        self._keys = VersionFinder(schemas.key) if schemas and schemas.key else None

    def decode(self, record: RawRecord) -> DecodedRecord:
        """Decode a record. A key without a schema is text or hex, so that its bytes can be recognised."""
        named = dict(record.headers)
        return DecodedRecord(
            record.partition,
            record.offset,
            record.timestamp,
            decode_part(record.key, self._keys, named.get(KEY_HEADER), guess_json=False),
            decode_part(record.value, self._values, named.get(VALUE_HEADER), guess_json=True),
            tuple((name, decode_plainly(value)) for name, value in record.headers),
            read_failure(record.headers),
        )


def format_timestamp(time_ms: int | None) -> str | None:
    """Unix milliseconds as RFC 3339; None if there are none, or they are beyond the year 9999."""
    if time_ms is not None:
        with suppress(OverflowError):
            time = FIRST_TIME + timedelta(milliseconds=time_ms)
            return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    return None


def decode_plainly(raw: bytes | None, *, guess_json: bool = False) -> DecodedPart:
    """Bytes without a schema, as text or hex. With ``guess_json``, objects and arrays are parsed."""
    if raw is None:
        return DecodedPart(DataForm.NULL, None, None)
    if guess_json and raw.lstrip()[:1] in (b"{", b"["):
        with suppress(MisfitError):
            if export_value(data := parse_exactly(raw)) == data:  # or else a number would become a string
                return DecodedPart(DataForm.JSON, data, raw)
    with suppress(UnicodeDecodeError):
        if not _BINARY.search(text := raw.decode()):
            return DecodedPart(DataForm.TEXT, text, raw)
    return DecodedPart(DataForm.HEX, raw.hex(), raw)


def decode_part(
    raw: bytes | None, finder: VersionFinder | None, header: bytes | None, *, guess_json: bool
) -> DecodedPart:
    """Decode a key or value by its schema, if it has one. ``header``: the value of the header that may have its id."""
    if raw is None or finder is None:
        return decode_plainly(raw, guess_json=guess_json)
    schema_id = None
    try:
        frame, payload = _split_frame(raw, finder, header)
        schema_id = frame.name if frame else None
        version = finder.find(frame)
        writer = finder.find_writer(frame)
        decoded = _decode_payload(payload, version.text.format, writer)
        data = export_value(decoded)
    except MisfitError as error:
        note = f"the schema can't read it: {error}"
        return replace(decode_plainly(raw, guess_json=guess_json), schema_id=schema_id, note=note)
    if version.text.format != SchemaFormat.JSON_SCHEMA:
        return DecodedPart(DataForm(version.text.format), data, raw, schema_id, version.number, None, decoded)
    # JSON can be shown even if it violates its schema, so the violation only becomes a note.
    violation = writer.validate(payload)
    return DecodedPart(DataForm.JSON, data, raw, schema_id, version.number, violation and violation[0], decoded)


def _split_frame(raw: bytes, finder: VersionFinder, header: bytes | None) -> tuple[Frame | None, bytes]:
    """The schema id from the header or from the first bytes, if there is one, and the encoded data."""
    if header is not None and finder.reads_headers:
        frame, _ = read_frame(header, indexed=finder.indexed)
        return frame, raw
    if finder.framed:
        frame, start = read_frame(raw, indexed=finder.indexed)
        return frame, raw[start:]
    return None, raw


def _decode_payload(payload: bytes, format_: str, writer: Any) -> Any:
    """Decode data with the schema that it was written with. Raises MisfitError."""
    if format_ == SchemaFormat.AVRO:
        from sluice.plan.browse.avro_notation import decode_avro  # late, as the formats themselves are

        return decode_avro(writer, payload)
    if format_ == SchemaFormat.JSON_SCHEMA:
        return parse_exactly(payload)
    return writer.read_exactly(payload)
