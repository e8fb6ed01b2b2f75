"""Selection of records by an expression, one by one. Only the parts that the expression names are read."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, Final

import numpy as np
import orjson

from sluice.api.choices import OnError
from sluice.kafka.records.codec import Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import read_headers
from sluice.plan.replay.planning.expressions import NotEvaluatedError, compile_cel
from sluice.plan.schema.compiled import MisfitError
from sluice.plan.schema.framing import MAGIC, PREFIX
from sluice.plan.schema.schema import Schema, avro_reader
from sluice.worker.errors import InvalidRecordError
from sluice.worker.selection.record_rules import ExpressionRule

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
Part = Callable[[RecordColumns, int], Any]


class ExpressionMatcher:
    """A compiled CEL expression that selects records, with the reader of their values."""

    def __init__(self, rule: ExpressionRule, schema: Schema | None) -> None:
        """``schema``: the Avro schema that values are read by; None: they are JSON."""
        self._expression = compile_cel(rule.cel)
        self._read = _json_reader(rule.framed) if schema is None else avro_reader(schema)
        self._on_error = OnError(rule.on_error)
        parts: dict[str, Part] = {
            "value": self._value,
            "key": _key,
            "headers": _headers,
            "timestamp": _timestamp,
            "offset": lambda columns, index: int(columns.offsets[index]),
        }
        self._parts = [(name, part) for name, part in parts.items() if name in self._expression.names]

    def select(self, columns: RecordColumns, among: Mask, partition: int, where: str) -> Mask:
        """The records of ``among`` for which the expression is true.

        Raises:
            InvalidRecordError: it can't be evaluated for a record, and ``onError`` is Fail.
            CorruptBatchError: headers that have to be read are damaged.
        """
        matches = np.zeros(len(columns), np.bool_)
        for index in np.nonzero(among)[0].tolist():
            try:
                variables = {name: part(columns, index) for name, part in self._parts}
                variables["partition"] = partition
                matches[index] = self._expression.evaluate(variables)
            except NotEvaluatedError as error:
                if self._on_error is OnError.FAIL:
                    raise InvalidRecordError(
                        f"{where}, offset {columns.offsets[index]}: spec.select.value can't be evaluated for the"
                        f" record: {error}. The replay of this partition stops before it. To continue there,"
                        " delete this ReplayJob and apply it again with spec.select.value.onError: Exclude or"
                        " Include; or create another one whose expression checks has(…) first, and whose range"
                        " begins at status.progress.positions"
                    ) from None
                matches[index] = self._on_error is OnError.INCLUDE
        return matches

    def _value(self, columns: RecordColumns, index: int) -> Any:
        size, at = int(columns.value_sizes[index]), int(columns.values[index])
        if size < 0:
            return None
        try:
            return self._read(columns.data[at : at + size])
        except MisfitError as error:
            raise NotEvaluatedError(f"the value can't be read: {error}") from None


@cache
def compile_expressions(rule: ExpressionRule, schema: Schema | None) -> ExpressionMatcher:
    """Compile an expression rule, cached for all partitions."""
    return ExpressionMatcher(rule, schema)


def _json_reader(framed: bool) -> Callable[[bytes], Any]:
    def read(value: bytes) -> Any:
        if framed and (len(value) < PREFIX or value[0] != MAGIC):
            raise NotEvaluatedError("the value doesn't begin with a zero byte and a schema's id")
        try:
            return orjson.loads(value[PREFIX:] if framed else value)
        except orjson.JSONDecodeError:
            raise NotEvaluatedError("the value isn't JSON") from None

    return read


def _key(columns: RecordColumns, index: int) -> str | None:
    size, at = int(columns.key_sizes[index]), int(columns.keys[index])
    return None if size < 0 else columns.data[at : at + size].decode(errors="replace")


def _headers(columns: RecordColumns, index: int) -> dict[str, str]:
    """A record's headers by name. The last of a name wins, and a null value is empty."""
    data = columns.data
    at, end, count = int(columns.headers_at[index]), int(columns.ends[index]), int(columns.counts[index])
    return {
        header.name.decode(errors="replace"): data[header.begin : header.end].decode(errors="replace")
        for header in read_headers(data, at, end, count)
    }


def _timestamp(columns: RecordColumns, index: int) -> datetime:
    try:
        return _EPOCH + timedelta(milliseconds=int(columns.timestamps[index]))
    except OverflowError:
        raise NotEvaluatedError("its timestamp is out of bounds") from None
