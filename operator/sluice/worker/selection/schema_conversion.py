"""The last steps before records are written: translate their schema ids or migrate their values, then validate."""

from collections.abc import Callable, Iterable, Iterator
from functools import cache
from typing import Any, Final

import numpy as np

from sluice.api.choices import OnInvalid, SchemaFormat, VersionConversion
from sluice.cel.expressions import compile_cel_value
from sluice.cel.operations import NotEvaluatedError
from sluice.kafka.records.avro_batches import convert_payloads
from sluice.kafka.records.codec import ByteRanges, Mask
from sluice.kafka.records.columns import RecordColumns, TooMuchError
from sluice.kafka.records.edits import RecordEdits
from sluice.kafka.records.headers import last_values
from sluice.kafka.records.schema_id_framing import FrameGroup, group_by_frame
from sluice.schema.avro import AvroSchema
from sluice.schema.format_interface import CompiledSchema, MisfitError
from sluice.schema.framing import VALUE_HEADER, Frame
from sluice.schema.record_schema_version_lookup import LIST_VERSIONS, VersionFinder
from sluice.schema.schema import Schema, VersionMapping
from sluice.worker.selection.decode_by_schema_version import Findings, apply_each, compile_versions
from sluice.worker.selection.expression_match import evaluate_each, find_named_fields
from sluice.worker.selection.record_rules import RecordRules, ValueRule
from sluice.worker.selection.schema_validation import compile_validators

TOO_LARGE: Final = (
    "the migrated values of this batch don't fit in a worker's memory: shorten the defaults in the target's schema "
    "or the results of spec.target.migrations, or leave the batch out of the range"
)
_IN_HEADER: Final = f"its schema id is in a header: {LIST_VERSIONS} of the source's Topic, with framing: Confluent"
_FAIL: Final = ValueRule(None, OnInvalid.FAIL.value)
_MOST_GROWTH: Final = 32 * 1024 * 1024
"""Bytes by which the values of one group may grow, beyond twice their size."""
_Converted = tuple[ByteRanges, dict[int, str]]
"""The new values of a group, and by their place in it the reasons that some have none."""


def convert_and_validate(
    rules: RecordRules, columns: RecordColumns, wanted: Mask, partition: int, where: str
) -> tuple[RecordColumns, Mask, Findings]:
    """The records as they are written, those of the ``wanted`` that are valid, and the others in order.

    Raises:
        InvalidRecordError: a record is invalid, and ``onInvalid`` is Fail.
        CorruptBatchError: headers that have to be read are damaged.
        TooMuchError: the converted values exceed a worker's memory.
    """
    validator = compile_validators(rules.values or _FAIL)
    converted, wrong = columns, Findings()
    if rules.mappings:
        converter = compile_converter(rules.read_by, rules.read_there, rules.mappings)
        converted, wrong = converter.convert(columns, wanted, partition)
    if not migrates(rules):  # a migration writes only valid values
        wrong += validator.validate(converted, _leave_out(wanted, wrong))
    wrong.sort()
    validator.fail_if_asked(columns, wrong, where)
    return converted, _leave_out(wanted, wrong), wrong


def migrates(rules: RecordRules) -> bool:
    """Whether the rules write values in the target's current schema."""
    return any(mapping.by in (VersionConversion.RULES, VersionConversion.EXPRESSION) for mapping in rules.mappings)


def _leave_out(wanted: Mask, wrong: Findings) -> Mask:
    left = wanted.copy()
    left[[index for index, _ in wrong]] = False
    return left


class RecordConverter:
    """Changes records as a plan's ``mappings`` say, from the ``source``'s schema to the ``target``'s."""

    def __init__(self, source: Schema, target: Schema, mappings: tuple[VersionMapping, ...]) -> None:
        self._source, self._target = compile_versions(source), VersionFinder(target)
        self._ignores_headers = source.format == SchemaFormat.AVRO and not self._source.finder.reads_headers
        self._of_values = {(mapping.from_id, mapping.from_guid): mapping for mapping in mappings if not mapping.key}
        self._of_keys = {
            name: mapping for mapping in mappings if mapping.key for name in (mapping.from_id, mapping.from_guid)
        }
        self._indexed_keys = any(version.text.format == SchemaFormat.PROTOBUF for version in source.key_versions[-1:])
        self._expressions = {
            mapping.cel: compile_cel_value(mapping.cel) for mapping in mappings if mapping.cel is not None
        }
        self._make_converter = cache(self._find_converter)

    def convert(self, columns: RecordColumns, among: Mask, partition: int) -> tuple[RecordColumns, Findings]:
        """Convert the records ``among``. Return all records, and a finding for each one that can't be converted.

        Values are converted first. Keys are then translated for the records that have no finding.
        """
        edits, findings = RecordEdits(columns), Findings()
        if self._ignores_headers:
            with_schema_header = last_values(columns, among & (columns.value_sizes >= 0), VALUE_HEADER)[0]
            findings += ((row, (_IN_HEADER, _IN_HEADER)) for row in with_schema_header.tolist())
            among = _leave_out(among, findings)
        for group in self._source.group(columns, among):
            try:
                misfits = self._convert_values(columns, group, edits, partition)
            except MisfitError as error:
                misfits = dict.fromkeys(range(len(group.rows)), str(error))
            findings += (
                self._source.explain(columns, group, number, (reason, reason)) for number, reason in misfits.items()
            )
        if self._of_keys:
            for group in group_by_frame(columns, _leave_out(among, findings), indexed=self._indexed_keys, keys=True):
                if (reason := self._translate_keys(group, edits)) is not None:
                    findings += ((row, (reason, reason)) for row in group.rows.tolist())
        return edits.apply(), findings

    def _translate_keys(self, group: FrameGroup, edits: RecordEdits) -> str | None:
        """Give a group's keys the target's id, or return why they have none."""
        if (frame := group.frame) is None:
            return "its key has no schema id (keyFraming: Confluent)"
        if (mapping := self._of_keys.get(frame.name)) is None or mapping.by == VersionConversion.INVALID:
            return f"its key was written with {frame}, which isn't among the target's key schemas"
        edits.set_frame(group, _encode_frame(mapping, frame, frame.indexes), keys=True)
        return None

    def _convert_values(
        self, columns: RecordColumns, group: FrameGroup, edits: RecordEdits, partition: int
    ) -> dict[int, str]:
        """Convert a group of values that have the same schema version, and record the changes in ``edits``.

        The version's mapping either replaces only the *frame*, which is the encoded schema id, or rewrites each value
        by an expression or by the format's rules. Return the reason for each value that fails, by its place in the
        group. Raise MisfitError if the whole group can't be converted.
        """
        version = self._source.finder.find(group.frame)
        target = self._target
        mapping = self._of_values[version.id, version.guid]
        if mapping.by == VersionConversion.INVALID:
            raise MisfitError("the target's schema doesn't include the version that it was written with")
        if mapping.by == VersionConversion.ID and group.frame is not None:
            edits.set_frame(group, _encode_frame(mapping, group.frame, group.frame.indexes))
            return {}
        prefix = b""
        if target.framed:
            prefix = _encode_frame(mapping, group.frame, target.find_indexes(target.current))
        if prefix and group.header is not None:  # the frame is in a header, and not in front of the value
            edits.set_frame(group, prefix)
            prefix = b""
        writer = self._source.finder.find_writer(group.frame)
        current = target.compile(target.current)
        if mapping.cel is not None:
            results = self._evaluate(columns, group, mapping.cel, current, partition)
            values, misfits = _collect(results, group, prefix)
        elif isinstance(current, AvroSchema) and isinstance(writer, AvroSchema):
            converted = convert_payloads(current.plan_conversion(writer), group.payloads, prefix)
            values = converted.values
            misfits = converted.misfits
        else:
            convert = self._make_converter(current, writer)
            values, misfits = _collect(apply_each(convert, group.payloads), group, prefix)
        edits.set_values(group.rows, values)
        return misfits

    @staticmethod
    def _find_converter(current: CompiledSchema, writer: CompiledSchema) -> Callable[[bytes], bytes]:
        if type(current) is not type(writer):
            raise MisfitError(
                "its format differs from the target's schema, and spec.target.migrations has no entry for its version"
            )
        return current.make_converter(writer)

    def _evaluate(
        self, columns: RecordColumns, group: FrameGroup, cel: str, current: CompiledSchema, partition: int
    ) -> Iterator[bytes | MisfitError]:
        values = self._source.read_group(columns, group, find_named_fields(cel), own_shape=True)
        for _, result in evaluate_each(self._expressions[cel], columns, values, partition, exactly=True):
            if isinstance(result, NotEvaluatedError):
                yield MisfitError(f"its migration fails: {result}")
                continue
            try:
                yield current.encode(result)
            except MisfitError as error:
                yield MisfitError(f"the result of its migration doesn't fit the target's schema: {error}")


compile_converter: Final = cache(RecordConverter)


def _encode_frame(mapping: VersionMapping, old: Frame | None, indexes: tuple[int, ...]) -> bytes:
    """The target's frame: with a GUID if the old one has a GUID and the target's is known, or if there is no id."""
    by_guid = mapping.to_guid is not None and old is not None and isinstance(old.name, str)
    return Frame(str(mapping.to_guid) if by_guid or mapping.to_id is None else mapping.to_id, indexes).encode()


def _collect(results: Iterable[Any], group: FrameGroup, prefix: bytes) -> _Converted:
    """Gather payloads and MisfitErrors. Raises `TooMuchError` if the payloads grow beyond the limit."""
    values, misfits, room = [], {}, _MOST_GROWTH + 2 * int(group.payloads.sizes.sum())
    for number, result in enumerate(results):
        if isinstance(result, MisfitError):
            misfits[number] = str(result)
        values.append(b"" if number in misfits else prefix + result)
        if (room := room - len(values[-1])) < 0:
            raise TooMuchError
    return ByteRanges.table(values, np.arange(len(values))), misfits
