"""Selection of records by an expression, one by one. Only the parts that the expression names are read."""

import re
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime, timedelta
from functools import cache
from itertools import repeat
from typing import Any, Final

import numpy as np

from sluice.api.choices import ExpressionProblem, Framing, OnError, SchemaFormat
from sluice.cel.expressions import Expression, compile_cel
from sluice.cel.operations import MISMATCHES, NotEvaluatedError, NullUsedError, TooCostlyError, TypeMismatch
from sluice.kafka.records.codec import Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import read_headers
from sluice.plan.records.record_redaction import quote_record_text
from sluice.plan.replay.position.expression_problems import ProblemCount
from sluice.schema.format_interface import MisfitError, NotJsonError, UnknownSchemaIdError
from sluice.schema.schema import Schema
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.decode_by_schema_version import NO_VERSION, ReadValue, compile_versions
from sluice.worker.selection.record_rules import ExpressionRule

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_VALUE_USE: Final = re.compile(r"\bvalue\b(?:\s*\.\??\s*(\w++)(?!\s*[(/])|(\s*[!=]=\s*null\b))?")
"""The word ``value``, with the field that follows it or its comparison with null, if either does."""
_READING_PROBLEMS: Final[dict[type[MisfitError], ExpressionProblem]] = {
    NotJsonError: ExpressionProblem.NOT_JSON,
    UnknownSchemaIdError: ExpressionProblem.UNKNOWN_SCHEMA_ID,
}


class UnreadableValueError(NotEvaluatedError):
    """An expression uses a value that can't be decoded."""

    def __init__(self, cause: MisfitError) -> None:
        super().__init__(f"the value can't be read: {cause}")
        self.problem = _READING_PROBLEMS.get(type(cause), ExpressionProblem.SCHEMA_MISMATCH)


class ExpressionMatcher:
    """A compiled CEL expression that selects records, with the reader of their values."""

    def __init__(self, rule: ExpressionRule, schema: Schema | None) -> None:
        """``schema``: the schema that values are read by; None: they are any JSON."""
        self._expression = compile_cel(rule.cel)
        framing = Framing.CONFLUENT if rule.framed else Framing.NONE
        self._versions = compile_versions(
            schema or Schema(format=SchemaFormat.JSON_SCHEMA.value, definition="{}", framing=framing.value)
        )
        self._fields = find_named_fields(rule.cel)
        self._on_error = OnError(rule.on_error)

    def select(
        self, columns: RecordColumns, among: Mask, partition: int, where: str, *, spares_tombstones: bool = False
    ) -> tuple[Mask, list[ProblemCount]]:
        """The records of ``among`` for which the expression is true, and in their order each that has a problem.

        With ``spares_tombstones``, a tombstone without a result is no problem, because its key decides about it.

        Raises:
            InvalidRecordError: it can't be evaluated for a record, and ``onError`` is Fail.
            CorruptBatchError: headers that have to be read are damaged.
        """
        matches = np.zeros(len(columns), np.bool_)
        problems: list[ProblemCount] = []
        mismatches: dict[int, TypeMismatch] = {}
        for index, result in self.judge(columns, among, partition, mismatches):
            if not isinstance(result, NotEvaluatedError):
                matches[index] = result
            elif spares_tombstones and columns.value_sizes[index] < 0 and self._on_error is not OnError.INCLUDE:
                continue
            elif self._on_error is OnError.FAIL:
                # The error may quote a literal, as of value.users["jane"], which must not reach the audit log.
                why = result if isinstance(result, UnreadableValueError) else quote_record_text(str(result))
                raise InvalidRecordError(
                    f"{where}, offset {columns.offsets[index]}: spec.select.value can't be evaluated for the"
                    f" record: {why}. The replay of this partition stops before it",
                    advice="To continue there, delete this ReplayJob and apply it again with"
                    " spec.select.value.onError: Exclude or Include; or create another one whose expression checks"
                    " has(…) first, and whose range begins at status.progress.positions",
                )
            else:
                matches[index] = self._on_error is OnError.INCLUDE
                problems.append(ProblemCount(result.problem, 1, int(columns.offsets[index]), str(result)))
        problems += (
            ProblemCount(ExpressionProblem.DIFFERENT_TYPES, 1, int(columns.offsets[index]), str(mismatch))
            for index, mismatch in mismatches.items()
        )
        return matches, sorted(problems, key=lambda problem: problem.offset)

    def select_copies(self, columns: RecordColumns, among: Mask) -> Mask:
        """The records of a target for which the expression is true. Their places in the source are unknown."""
        matches = np.zeros(len(columns), np.bool_)
        if self._expression.names.isdisjoint(("offset", "partition")):
            for index, result in self.judge(columns, among, 0):
                matches[index] = self._on_error is OnError.INCLUDE if isinstance(result, NotEvaluatedError) else result
        return matches

    def judge(
        self, columns: RecordColumns, among: Mask, partition: int, mismatches: dict[int, TypeMismatch] | None = None
    ) -> Iterator[tuple[int, Any]]:
        """As `evaluate_each`, for the records of ``among``."""
        values: Iterable[ReadValue] = zip(np.flatnonzero(among).tolist(), repeat(None), repeat(NO_VERSION))
        if self._expression.names & {"value", *NO_VERSION}:
            values = self._versions.read(columns, among, self._fields)
        return evaluate_each(self._expression, columns, values, partition, mismatches=mismatches)


@cache
def compile_expressions(rule: ExpressionRule, schema: Schema | None) -> ExpressionMatcher:
    """Compile an expression rule, cached for all partitions."""
    return ExpressionMatcher(rule, schema)


def find_named_fields(cel: str) -> frozenset[str] | None:
    """The top-level fields of ``value`` that an expression can see; None if it may use the value as a whole."""
    uses = _VALUE_USE.findall(cel)
    return frozenset(field for field, _ in uses if field) if all(map(any, uses)) else None


def evaluate_each(
    expression: Expression,
    columns: RecordColumns,
    values: Iterable[ReadValue],
    partition: int,
    exactly: bool = False,
    mismatches: dict[int, TypeMismatch] | None = None,
) -> Iterator[tuple[int, Any]]:
    """The index of each record, with the expression's result or its NotEvaluatedError.

    ``exactly``: a key or header that isn't UTF-8 stays bytes. ``mismatches`` is filled, by index, for each record that
    has a result although a comparison met different types.

    Raises:
        InvalidRecordError: an evaluation takes too many steps. To go on would let each further record take as many.
    """
    evaluate = expression.evaluate
    parts = _choose_parts(expression)
    reads_value = "value" in expression.names
    reads_version = not expression.names.isdisjoint(NO_VERSION)
    noted: list[TypeMismatch] = []
    for index, value, version in values:
        try:
            variables: dict[str, Any] = {"value": value, "partition": partition, MISMATCHES: noted}
            for name, read_part in parts:
                variables[name] = read_part(columns, index, exactly)
            if reads_value and isinstance(value, MisfitError):
                raise UnreadableValueError(value)
            if reads_version:
                variables |= version
            result = evaluate(variables)
            if noted and mismatches is not None:
                mismatches[index] = noted.pop()
            yield index, result
        except NotEvaluatedError as error:
            noted.clear()
            _note_tombstone(error, columns, index, reads_value=reads_value)
            yield index, error
        except TooCostlyError as error:
            raise InvalidRecordError(
                f"partition {partition}, offset {columns.offsets[index]}: a CEL expression is too costly for the"
                f" record: {error}",
                advice="The replay of this partition stops before it. Create another ReplayJob with a simpler"
                " expression, whose range begins at status.progress.positions",
            ) from None


def _choose_parts(expression: Expression) -> list[tuple[str, Callable[[RecordColumns, int, bool], Any]]]:
    """The parts of a record that an expression uses, each with the function that reads it."""
    return [(name, read_part) for name, read_part in _PARTS.items() if name in expression.names]


def _note_tombstone(error: NotEvaluatedError, columns: RecordColumns, index: int, *, reads_value: bool) -> None:
    """Change an error's problem to *tombstone* if the expression has used the null value of one."""
    if reads_value and type(error) is NullUsedError and columns.value_sizes[index] < 0:
        error.problem = ExpressionProblem.TOMBSTONE


def _decode(data: bytes, exactly: bool) -> str | bytes:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return data if exactly else data.decode(errors="replace")


def _key(columns: RecordColumns, index: int, exactly: bool) -> str | bytes | None:
    size, at = int(columns.key_sizes[index]), int(columns.keys[index])
    return None if size < 0 else _decode(columns.data[at : at + size], exactly)


def _value_text(columns: RecordColumns, index: int, exactly: bool) -> str | bytes:
    """A value's bytes as they are in Kafka, whatever its schema. That of a tombstone is empty."""
    return _decode(columns.data[columns.values[index] : columns.count_at[index]], exactly)


def _headers(columns: RecordColumns, index: int, exactly: bool) -> dict[str, str | bytes]:
    """A record's headers by name. The last of a name wins, and a null value is empty."""
    data = columns.data
    at, end, count = int(columns.headers_at[index]), int(columns.ends[index]), int(columns.counts[index])
    return {
        header.name.decode(errors="replace"): _decode(data[header.begin : header.end], exactly)
        for header in read_headers(data, at, end, count)
    }


def _key_hex(columns: RecordColumns, index: int, _: bool) -> str | None:
    size, at = int(columns.key_sizes[index]), int(columns.keys[index])
    return None if size < 0 else columns.data[at : at + size].hex()


def _value_hex(columns: RecordColumns, index: int, _: bool) -> str | None:
    return (
        None if columns.value_sizes[index] < 0 else columns.data[columns.values[index] : columns.count_at[index]].hex()
    )


def _headers_hex(columns: RecordColumns, index: int, _: bool) -> dict[str, list[str | None]]:
    """All values of each header's name, in their order."""
    data, found = columns.data, dict[str, list[str | None]]()
    at, end, count = int(columns.headers_at[index]), int(columns.ends[index]), int(columns.counts[index])
    for header in read_headers(data, at, end, count):
        value = None if header.null else data[header.begin : header.end].hex()
        found.setdefault(header.name.decode(errors="replace"), []).append(value)
    return found


def _timestamp(columns: RecordColumns, index: int, _: bool) -> datetime:
    try:
        return _EPOCH + timedelta(milliseconds=int(columns.timestamps[index]))
    except OverflowError:
        raise NotEvaluatedError("its timestamp is out of bounds") from None


_PARTS: Final[dict[str, Callable[[RecordColumns, int, bool], Any]]] = {
    "key": _key,
    "valueText": _value_text,
    "headers": _headers,
    "keyHex": _key_hex,
    "valueHex": _value_hex,
    "headersHex": _headers_hex,
    "timestamp": _timestamp,
    "offset": lambda columns, index, _: int(columns.offsets[index]),
}
