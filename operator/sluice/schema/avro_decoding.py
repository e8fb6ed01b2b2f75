"""Decode Avro values for expressions (CEL), which know timestamps, durations and doubles.

Nothing is validated here: the payloads are those that a plan has written.
"""

import math
import struct
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any, Final
from uuid import UUID

from sluice.schema.avro_types import AvroType
from sluice.schema.format_interface import ExactValue, MisfitError, keep_nanos
from sluice.schema.tagged_values import list_avro_values
from sluice.schema.time_units import NANOS_IN, TimeCount

EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
FLOATS: Final = {"float": struct.Struct("<f"), "double": struct.Struct("<d")}
SURE_DIGITS: Final = 15
"""A double keeps so many decimal digits."""
_MORE: Final = 0x80
_ENTRY: Final = 4
"""A record, array or map takes as much memory as this many scalar values."""
_DEEPEST_VALUE: Final = 600
"""Levels, of which a record in a union of a record is two; each takes one of the thousand calls that Python nests."""
_MOST_PARTS: Final = 1_000_000
"""Limit on the fields and items of a decoded value, which then takes up to 60 MB besides its strings."""

_Read = Callable[[bytes, int, list[int], int], tuple[Any, int]]
"""Takes the data, an offset, the parts left (in a list) and the levels left. Returns the value and the next offset."""
_MarkBranch = Callable[[AvroType, int, Any], Any]
"""Takes a union, the index of its branch and the value. Returns what the decoder gives in place of the value."""


def make_decoder(
    root: AvroType, *, exactly: bool = False, mark_branch: _MarkBranch | None = None
) -> Callable[[bytes, int, int], Any]:
    """A function that decodes the valid payload between two offsets. It raises MisfitError for a too large one."""
    if root.is_bare:
        convert = _choose_conversion(root, exactly) or bytes
        return lambda data, begin, end: convert(data[begin:end])
    read = _Readers(exactly, mark_branch).build(root)
    return lambda data, begin, end: read(data, begin, [_MOST_PARTS], _DEEPEST_VALUE)[0]


class _Readers:
    def __init__(self, exactly: bool, mark_branch: _MarkBranch | None) -> None:
        self._exactly, self._mark_branch = exactly, mark_branch
        self._known: dict[AvroType, _Read] = {}
        self._unfilled: list[tuple[AvroType, list[tuple[str, _Read]]]] = []

    def build(self, root: AvroType) -> _Read:
        read = self._reader(root)
        for record, fields in self._unfilled:  # which grows meanwhile
            fields.extend((field.name, self._reader(field.type)) for field in record.fields)
        return read

    def _reader(self, avro_type: AvroType) -> _Read:
        """Return the cached function that decodes a type.

        A record's reader starts with an empty list of fields, which `build` fills later, because a record may contain
        itself.
        """
        if avro_type not in self._known:
            parts = [self._reader(part) for part in avro_type.parts]
            if avro_type.kind == "record":
                fields: list[tuple[str, _Read]] = []
                self._unfilled.append((avro_type, fields))
                self._known[avro_type] = _record(fields)
            elif avro_type.kind == "union":
                self._known[avro_type] = (
                    _union(parts) if self._mark_branch is None else _marked_union(avro_type, parts, self._mark_branch)
                )
            elif parts:
                self._known[avro_type] = _blocks(parts[0], is_map=avro_type.kind == "map")
            else:
                self._known[avro_type] = _with_meaning(avro_type, self._exactly)
        return self._known[avro_type]


def _charge(parts: list[int], count: int, levels: int) -> None:
    parts[0] -= count
    if parts[0] < 0:
        raise MisfitError("it contains too many elements to be read")
    if levels <= 0:
        raise MisfitError("it is nested too deeply to be read")


def _record(fields: list[tuple[str, _Read]]) -> _Read:
    def read(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        _charge(parts, _ENTRY + len(fields), levels)
        values = {}
        for name, read_field in fields:
            values[name], at = read_field(data, at, parts, levels - 1)
        return values, at

    return read


def _union(branches: list[_Read]) -> _Read:
    def read(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        index, at = _number(data, at)
        return branches[index](data, at, parts, levels - 1)

    return read


def _marked_union(union: AvroType, branches: list[_Read], mark: _MarkBranch) -> _Read:
    def read(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        index, at = _number(data, at)
        value, at = branches[index](data, at, parts, levels - 1)
        return mark(union, index, value), at

    return read


def _blocks(read_item: _Read, is_map: bool) -> _Read:
    """Return the reader of an array or a map.

    Avro stores both as blocks that each start with their number of items. An empty block marks the end.
    """

    def read(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        values: Any = {} if is_map else []
        _charge(parts, _ENTRY, levels)
        while True:
            count, at = _number(data, at)  # plans write no negative counts
            if not count:
                return values, at
            _charge(parts, count * (_ENTRY if is_map else 1), levels)
            for _ in range(count):
                if is_map:
                    key, at = _string(data, at)
                    values[key], at = read_item(data, at, parts, levels - 1)
                else:
                    item, at = read_item(data, at, parts, levels - 1)
                    values.append(item)

    return read


def _number(data: bytes, at: int, parts: Any = None, levels: int = 0) -> tuple[int, int]:
    value = shift = 0
    while (byte := data[at]) >= _MORE:
        value |= (byte & 0x7F) << shift
        shift += 7
        at += 1
    value |= byte << shift
    return (value >> 1) ^ -(value & 1), at + 1


def _string(data: bytes, at: int, parts: Any = None, levels: int = 0) -> tuple[str, int]:
    size, at = _number(data, at)
    return data[at : at + size].decode(), at + size


def _scalar(of: AvroType) -> _Read:
    """Return the reader of a type that contains no other types, without applying its logical type.

    A reader takes the data and an offset, and returns the value and the next offset. Its arguments ``parts`` and
    ``levels`` limit the size of nested values, so scalars ignore them.
    """
    size, symbols = of.size, list_avro_values(of.name, of.symbols)

    def read_bytes(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        length, at = _number(data, at)
        return data[at : at + length], at + length

    def read_symbol(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        index, at = _number(data, at)
        return symbols[index], at

    if layout := FLOATS.get(of.kind):
        return lambda data, at, parts, levels: (layout.unpack_from(data, at)[0], at + layout.size)
    readers: dict[str, _Read] = {
        "null": lambda data, at, parts, levels: (None, at),
        "boolean": lambda data, at, parts, levels: (data[at] == 1, at + 1),
        "fixed": lambda data, at, parts, levels: (data[at : at + size], at + size),
        "string": _string,
        "bytes": read_bytes,
        "enum": read_symbol,
    }
    return readers.get(of.kind, _number)


def _with_meaning(of: AvroType, exactly: bool) -> _Read:
    read_plain, convert = _scalar(of), _choose_conversion(of, exactly)
    if convert is None:
        return read_plain

    def read(data: bytes, at: int, parts: list[int], levels: int) -> tuple[Any, int]:
        value, at = read_plain(data, at, parts, levels)
        return convert(value), at

    return read


def _choose_conversion(avro_type: AvroType, exactly: bool) -> Callable[[Any], Any] | None:
    """Return the function that converts a stored value to its logical type, or None if the value needs no conversion.

    With ``exactly``, the result keeps what Python's types would lose: a decimal's digits, nanoseconds, and the unit of
    a time that remains a number.
    """
    if exactly and not avro_type.logical and avro_type.kind in ("int", "long") and avro_type.label in NANOS_IN:
        return lambda value: TimeCount(value, avro_type.label)
    if not avro_type.logical or avro_type.kind == "string":
        return None
    if avro_type.logical == "uuid":
        return lambda value: str(UUID(bytes=value))
    if avro_type.logical == "decimal":
        if exactly:
            return lambda value: _keep_digits(Decimal(f"{int.from_bytes(value, signed=True)}e-{avro_type.scale}"))
        return lambda value: _divide(int.from_bytes(value, signed=True), 10**avro_type.scale)
    # The remaining types are times. `units` stored units last `micros` microseconds.
    micros, units = (86_400 * 10**6, 1) if avro_type.logical == "date" else (10**6, avro_type.per_second)
    origin: Any = timedelta() if avro_type.day else EPOCH  # a time of day becomes the duration since midnight

    def convert(value: int) -> Any:
        try:
            return origin + timedelta(0, 0, value * micros // units)
        except OverflowError:  # beyond the year 9999: expressions get the number instead
            return TimeCount(value, avro_type.logical) if exactly else value

    if exactly and avro_type.logical.endswith("nanos"):
        return lambda value: keep_nanos(convert(value), value)
    return convert


def _keep_digits(number: Decimal) -> float | ExactValue:
    near = float(number)
    return near if Decimal(f"{near:.{SURE_DIGITS}g}") == number else ExactValue(near, f"{number:f}")


def _divide(number: int, divisor: int) -> float:
    try:
        return number / divisor
    except OverflowError:
        return math.inf if number > 0 else -math.inf
