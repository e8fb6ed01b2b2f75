"""Validates and reads the values of whole batches, each with the version of the schema that wrote it."""

from collections.abc import Callable, Iterable, Iterator
from functools import cache, lru_cache
from itertools import repeat
from typing import Any, Final, cast

import numpy as np
import orjson

from sluice.api.choices import SchemaFormat
from sluice.kafka.records.avro_batches import read_payloads, validate_payloads
from sluice.kafka.records.codec import ByteRanges, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.schema_id_framing import FrameGroup, group_by_frame
from sluice.schema.avro import AvroSchema
from sluice.schema.format_interface import NOT_JSON, CompiledSchema, MisfitError, NotJsonError, Violation
from sluice.schema.json_schema import JsonSchema
from sluice.schema.record_schema_version_lookup import VersionFinder
from sluice.schema.schema import Schema
from sluice.schema.schema_text_and_versions import SchemaVersion

Findings = list[tuple[int, Violation]]
"""Indexes of invalid records, and why they are."""
ReadValue = tuple[int, Any, dict[str, Any]]
"""A record's index, its value or the MisfitError of it, and the variables that name the value's version."""
NO_VERSION: Final = dict.fromkeys(("schemaId", "schemaVersion"))


class ValueVersions:
    """The values of one topic by their versions. Methods raise `CorruptBatchError` if headers are damaged."""

    def __init__(self, schema: Schema) -> None:
        self.finder = VersionFinder(schema)
        self._plain = schema.format == SchemaFormat.JSON_SCHEMA and not self.finder.listed

    def group(self, columns: RecordColumns, among: Mask) -> list[FrameGroup]:
        """Group the values of the records ``among`` by their frames. Tombstones are in no group."""
        if self.finder.framed:
            return group_by_frame(columns, among, indexed=self.finder.indexed, headers=self.finder.reads_headers)
        rows = np.flatnonzero(among & (columns.value_sizes >= 0))
        values = ByteRanges(columns.data, columns.values[rows], columns.count_at[rows])
        return [FrameGroup(None, rows, values)] if len(rows) else []

    def validate(self, columns: RecordColumns, among: Mask) -> Findings:
        """The records ``among`` whose values don't match their own version, in no particular order."""
        findings: Findings = []
        for group in self.group(columns, among):
            try:
                found = _validate_each(self.finder.find_writer(group.frame), group.payloads)
            except MisfitError as error:
                found = dict.fromkeys(range(len(group.rows)), (str(error), str(error)))
            findings += (self.explain(columns, group, number, why) for number, why in found.items())
        return findings

    def explain(self, columns: RecordColumns, group: FrameGroup, number: int, why: Violation) -> tuple[int, Violation]:
        """The finding for the record at place ``number`` of a group, with hints at its framing."""
        row = int(group.rows[number])
        begin, middle, end = int(columns.values[row]), int(columns.count_at[row]), int(columns.ends[row])
        return row, self.finder.explain(why, group.frame, columns.data[begin:middle], columns.data[middle:end])

    def read(self, columns: RecordColumns, among: Mask, fields: frozenset[str] | None = None) -> Iterator[ReadValue]:
        """The values of the records ``among`` in order, in the current version's shape; None for a tombstone.

        ``fields``: the top-level fields that are needed, if not all are.
        """
        # There is one iterator for each group, and a last one for tombstones. `labels` has each record's iterator, so
        # the default of -1 selects the last. Taking from them by label restores the records' order.
        sources: list[Iterator[ReadValue]] = []
        labels = np.full(len(columns), -1)
        for label, group in enumerate(self.group(columns, among)):
            labels[group.rows] = label
            sources.append(self.read_group(columns, group, fields, own_shape=False))
        sources.append(zip(np.flatnonzero(among & (labels < 0)).tolist(), repeat(None), repeat(NO_VERSION)))
        return map(next, map(sources.__getitem__, labels[among].tolist()))

    def read_group(
        self, columns: RecordColumns, group: FrameGroup, fields: frozenset[str] | None, *, own_shape: bool
    ) -> Iterator[ReadValue]:
        """Decode a group of values that carry the same schema id.

        Yield each record's index, its value or MisfitError, and the variables ``schemaId`` and ``schemaVersion``.
        ``fields`` are the top-level fields that are needed, or None for all. Values have the shape of the current
        schema version. With ``own_shape``, they keep the shape in which they were written, and nothing is rounded.
        """
        frame = group.frame
        names: dict[str, int | None] = dict(NO_VERSION)
        if frame and isinstance(frame.name, int):
            names["schemaId"] = frame.name
        try:
            version = self.finder.find(frame)
            if self.finder.listed:
                names["schemaVersion"] = version.number
                if version.id is not None:
                    names["schemaId"] = version.id
            values = self._decode_group(group, version, fields, own_shape=own_shape)
        except MisfitError as error:
            values = repeat(error)
        for number, (row, value) in enumerate(zip(group.rows.tolist(), values, strict=False)):
            if isinstance(value, MisfitError):
                _, (message, _) = self.explain(columns, group, number, (str(value), ""))
                yield row, type(value)(message), names
            else:
                yield row, value, names

    def _decode_group(
        self, group: FrameGroup, version: SchemaVersion, fields: frozenset[str] | None, *, own_shape: bool
    ) -> Iterable[Any]:
        """The value of each record of a group, or its MisfitError."""
        finder = self.finder
        if self._plain:
            parse = cast(JsonSchema, finder.compile(version)).parse_with_units if own_shape else parse_json
            return apply_each(parse, group.payloads)
        writer = finder.find_writer(group.frame)
        reader = None if own_shape else finder.compile(finder.current)
        return _read_each(reader, writer, group, fields)


@cache
def compile_versions(schema: Schema) -> ValueVersions:
    """The versions of a schema, cached for all partitions. Each is compiled when a record names it."""
    return ValueVersions(schema)


def apply_each(function: Callable[[bytes], Any], payloads: ByteRanges) -> Iterator[Any]:
    """The function's result for each payload, or the MisfitError that it raises."""
    data = bytes(payloads.data)
    for begin, end in zip(payloads.begins.tolist(), payloads.ends.tolist(), strict=True):
        try:
            yield function(data[begin:end])
        except MisfitError as error:
            yield error


def _validate_each(writer: CompiledSchema, payloads: ByteRanges) -> dict[int, Violation]:
    if isinstance(writer, AvroSchema):
        return {number: (why, why) for number, why in validate_payloads(writer, payloads).items()}
    return {number: why for number, why in enumerate(apply_each(writer.validate, payloads)) if why is not None}


def _read_each(
    reader: CompiledSchema | None, writer: CompiledSchema, group: FrameGroup, fields: frozenset[str] | None
) -> Iterator[Any]:
    """Without a reader, values are read exactly as they were written."""
    if isinstance(reader, AvroSchema | None) and isinstance(writer, AvroSchema):
        return read_payloads((reader or writer).resolve(writer, fields), group.payloads, exactly=reader is None)
    return apply_each(writer.read_exactly if reader is None else _make_reader(reader, writer), group.payloads)


@lru_cache(1024)
def _make_reader(reader: CompiledSchema, writer: CompiledSchema) -> Callable[[bytes], Any]:
    return reader.make_reader(writer)


def parse_json(payload: bytes) -> Any:
    """Parse any JSON, or raise MisfitError."""
    try:
        return orjson.loads(payload)
    except orjson.JSONDecodeError:
        raise NotJsonError(NOT_JSON) from None
