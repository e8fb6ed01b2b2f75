"""Avro's binary encoding, by type: how each is validated (skipped), and how it is decoded (read).

(https://avro.apache.org/docs/1.12.0/specification/#binary-encoding)

Skipping a value finds every error in it and builds nothing. It takes time in proportion to the value's bytes, since
items of a fixed size aren't visited one by one. Only values that were skipped without an error are read.

No library does this: in fastavro 1.14 a value that is nested a million times ends the process, and six bytes that
promise billions of nulls fill the memory.
"""

from __future__ import annotations

import math
import re
import struct
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from uuid import UUID

from sluice.plan.schema.compiled import MisfitError

_MORE: Final = 0x80
_LONGEST_INT: Final = 5
_LONGEST_LONG: Final = 10
_ENTRY: Final = 4
"""A record, array or map takes as much memory as this many scalar values."""
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_DAY: Final = timedelta(days=1)
_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_MOST_DIGITS: Final = 1000
"""Of a decimal; that many need 416 bytes."""

Unit = Callable[[int], timedelta]
_UNITS: Final[Mapping[str, Unit]] = {
    "millis": lambda value: timedelta(milliseconds=value),
    "micros": lambda value: timedelta(microseconds=value),
    "nanos": lambda value: timedelta(microseconds=value // 1000),
}
_TIMES: Final = {("int", "time-millis"), ("long", "time-micros")}
_TIMESTAMPS: Final = {
    ("long", f"{local}timestamp-{unit}"): unit for local in ("", "local-") for unit in ("millis", "micros", "nanos")
}


class TooDeepError(MisfitError):
    """An Avro value is nested too deeply to be validated."""

    def __str__(self) -> str:
        return "it is nested too deeply to be validated"


class ValueLimits:
    """The budget of items and nesting levels for decoding an Avro value: a few bytes may claim billions."""

    def __init__(self, most: int, levels: int) -> None:
        self._left = most
        self._levels = levels

    def enter(self, count: int = 0) -> None:
        """Descend into a container with ``count`` items. Raises MisfitError if the budget is used up."""
        if not self._levels:
            raise TooDeepError
        self._levels -= 1
        self.take(count)

    def leave(self) -> None:
        """Return from a container, which frees its nesting level."""
        self._levels += 1

    def take(self, count: int) -> None:
        """Charge ``count`` items to the budget. Raises MisfitError if it is used up."""
        self._left -= count
        if self._left < 0:
            raise MisfitError("it has too many parts to be read")


Skip = Callable[[bytes, int, int], int]
"""Validates a value: takes the data, the value's offset and the nesting levels left, and returns the next offset.

It raises MisfitError, or IndexError if the data ends first. The result may lie beyond the end of the data.
"""
Read = Callable[[bytes, int, ValueLimits], tuple[Any, int]]
"""Decodes the valid value at an offset, and returns it with the next offset."""


@dataclass(frozen=True, slots=True)
class AvroType:
    """One Avro type, as the functions that validate (``skip``) and decode (``read``) its binary values.

    ``name`` tells the branches of a union apart. ``size`` is set if any bytes of that fixed length are a valid value.
    """

    name: str
    skip: Skip
    read: Read
    size: int | None = None


def _number(data: bytes, at: int, where: str, longest: int = _LONGEST_LONG) -> tuple[int, int]:
    """Decode a zigzag varint. Returns it and the next offset."""
    value = shift = 0
    end = at + longest
    while (byte := data[at]) >= _MORE:
        value |= (byte & 0x7F) << shift
        shift += 7
        at += 1
        if at == end:
            raise MisfitError(f"{where}: a number is cut off")
    value |= byte << shift
    if at + 1 == end and value >> (32 if longest == _LONGEST_INT else 64):
        raise MisfitError(f"{where}: a number is too large")
    return (value >> 1) ^ -(value & 1), at + 1


def integer_type(name: str, where: str) -> AvroType:
    """The Avro type ``int`` or ``long``. ``where`` begins its error messages."""
    longest = _LONGEST_INT if name == "int" else _LONGEST_LONG

    def skip(data: bytes, at: int, depth: int) -> int:
        if data[at] < _MORE:
            return at + 1
        for place in range(at + 1, at + longest - 1):
            if data[place] < _MORE:
                return place + 1
        return _number(data, at, where, longest)[1]

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        return _number(data, at, where)

    return AvroType(name, skip, read)


def boolean_type(name: str, where: str) -> AvroType:
    """The Avro type ``boolean``: one byte, 0 or 1. ``where`` begins its error messages."""

    def skip(data: bytes, at: int, depth: int) -> int:
        if data[at] > 1:
            raise MisfitError(f"{where}: a boolean is neither 0 nor 1")
        return at + 1

    return AvroType(name, skip, lambda data, at, limits: (data[at] == 1, at + 1))


def fixed_size_type(name: str, size: int, value: Callable[[bytes], Any] = bytes) -> AvroType:
    """An Avro type of ``size`` arbitrary bytes, which ``value`` decodes."""
    return AvroType(
        name, lambda data, at, depth: at + size, lambda data, at, limits: (value(data[at : at + size]), at + size), size
    )


def null_type(name: str, where: str) -> AvroType:
    """The Avro type ``null``, which takes no bytes."""
    return fixed_size_type(name, 0, lambda data: None)


def float_type(name: str, where: str) -> AvroType:
    """The Avro type ``float`` or ``double``."""
    layout = struct.Struct("<f" if name == "float" else "<d")
    return fixed_size_type(name, layout.size, lambda data: layout.unpack(data)[0])


def text_type(name: str, where: str) -> AvroType:
    """The Avro type ``bytes`` or ``string`` (UTF-8), with a length prefix."""
    is_string = name == "string"

    def skip(data: bytes, at: int, depth: int) -> int:
        size = data[at]
        if size < _MORE and not size & 1:  # the common case: a length of one byte
            begin = at + 1
            end = begin + (size >> 1)
        else:
            size, begin = _number(data, at, where)
            if size < 0:
                raise MisfitError(f"{where}: a length is negative")
            end = begin + size
        if is_string and not (raw := data[begin:end]).isascii():
            try:
                raw.decode()
            except UnicodeDecodeError:
                if end <= len(data):
                    raise MisfitError(f"{where}: a string isn't UTF-8") from None
        return end

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        size, begin = _number(data, at, where)
        raw = data[begin : begin + size]
        return raw.decode() if is_string else raw, begin + size

    return AvroType(name, skip, read)


def enum_type(name: str, where: str, symbols: Sequence[str]) -> AvroType:
    """An Avro enum: encoded as an index, and decoded to its symbol."""

    short = frozenset(range(0, min(2 * len(symbols), _MORE), 2))

    def skip(data: bytes, at: int, depth: int) -> int:
        if data[at] in short:
            return at + 1
        index, at = _number(data, at, where, _LONGEST_INT)
        if not 0 <= index < len(symbols):
            raise MisfitError(f"{where}: an enum has no such symbol")
        return at

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        index, at = _number(data, at, where)
        return symbols[index], at

    return AvroType(name, skip, read)


def union_type(where: str, branches: Sequence[AvroType]) -> AvroType:
    """An Avro union: the index of a branch, then a value of that branch. It is decoded to the value alone."""
    short = {2 * index: branch.skip for index, branch in enumerate(branches[: _MORE // 2])}

    def skip(data: bytes, at: int, depth: int) -> int:
        if not depth:
            raise TooDeepError
        step = short.get(data[at])
        if step is not None:
            return step(data, at + 1, depth - 1)
        index, at = _number(data, at, where)
        if not 0 <= index < len(branches):
            raise MisfitError(f"{where}: a union has no such branch")
        return branches[index].skip(data, at, depth - 1)

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        index, at = _number(data, at, where)
        limits.enter()
        result = branches[index].read(data, at, limits)
        limits.leave()
        return result

    return AvroType("union", skip, read)


def array_type(where: str, items: AvroType) -> AvroType:
    """An Avro array, whose items are encoded in blocks. It is decoded to a list."""
    return AvroType("array", _skip_blocks(where, items), _read_blocks(where, items))


def map_type(where: str, values: AvroType) -> AvroType:
    """An Avro map, whose string keys and values are encoded in blocks. It is decoded to a dict."""
    entry = record_type("", [("key", text_type("string", where)), ("value", values)])
    read_entries = _read_blocks(where, entry)

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        limits.enter()
        entries, at = read_entries(data, at, limits)
        limits.leave()
        return {entry["key"]: entry["value"] for entry in entries}, at

    return AvroType("map", _skip_blocks(where, entry), read)


def _skip_blocks(where: str, items: AvroType) -> Skip:
    size, skip_item = items.size, items.skip

    def skip(data: bytes, at: int, depth: int) -> int:
        if not depth:
            raise TooDeepError
        if not data[at]:
            return at + 1
        while True:
            count, at = _number(data, at, where)
            if not count:
                return at
            end = None
            if count < 0:
                length, at = _number(data, at, where)
                count, end = -count, at + length
            if size is not None:
                at += count * size
            else:
                for _ in range(count):  # each has a byte at least, so that the data ends before this gets long
                    at = skip_item(data, at, depth - 1)
            if end is not None and at != end:
                raise MisfitError(f"{where}: a block isn't as long as it says")

    return skip


def _read_blocks(where: str, items: AvroType) -> Read:
    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        values: list[Any] = []
        limits.enter(_ENTRY)
        while True:
            count, at = _number(data, at, where)
            if not count:
                limits.leave()
                return values, at
            if count < 0:
                count, (_, at) = -count, _number(data, at, where)
            limits.take(count)
            for _ in range(count):
                item, at = items.read(data, at, limits)
                values.append(item)

    return read


def record_type(name: str, fields: Sequence[tuple[str, AvroType]]) -> AvroType:
    """An Avro record: its fields' values in order. It is decoded to a dict."""

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        limits.enter(_ENTRY + len(fields))
        values: dict[str, Any] = {}
        for field, of in fields:
            values[field], at = of.read(data, at, limits)
        limits.leave()
        return values, at

    steps = _steps([of for _, of in fields]) or [fixed_size_type("", 0)]
    if len(steps) == 1:  # a record with one step needs no loop
        return AvroType(name, steps[0].skip, read, steps[0].size)
    skips = [step.skip for step in steps]

    def skip(data: bytes, at: int, depth: int) -> int:
        if not depth:
            raise TooDeepError
        depth -= 1
        for step in skips:
            at = step(data, at, depth)
        return at

    return AvroType(name, skip, read)


def _steps(types: Sequence[AvroType]) -> list[AvroType]:
    """Steps for skipping fields: consecutive fields of known size are one step, and fields without bytes need none."""
    steps: list[AvroType] = []
    for avro_type in types:
        before = steps[-1].size if steps else None
        if avro_type.size is not None and before is not None:
            steps[-1] = fixed_size_type("", before + avro_type.size)
        elif avro_type.size != 0:
            steps.append(avro_type)
    return steps


class ForwardReference:
    """Lets a recursive Avro record refer to itself: ``type`` delegates to ``whole``, which is set once it is parsed."""

    def __init__(self, name: str) -> None:
        self.type = AvroType(name, self._skip, self._read)
        self.whole = self.type

    def _skip(self, data: bytes, at: int, depth: int) -> int:
        if not depth:
            raise TooDeepError
        return self.whole.skip(data, at, depth - 1)

    def _read(self, data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        limits.enter()
        result = self.whole.read(data, at, limits)
        limits.leave()
        return result


def logical_type(
    base: AvroType, where: str, check: Callable[[Any], bool] | None, convert: Callable[[Any], Any]
) -> AvroType:
    """An Avro logical type over ``base``: values must pass ``check``, if given, and are decoded with ``convert``."""

    def skip(data: bytes, at: int, depth: int) -> int:
        end = base.skip(data, at, depth)
        if end > len(data):
            raise IndexError
        if check is not None and not check(base.read(data, at, _SCALAR_LIMITS)[0]):
            raise MisfitError(f"{where}: it doesn't match its logicalType")
        return end

    def read(data: bytes, at: int, limits: ValueLimits) -> tuple[Any, int]:
        value, at = base.read(data, at, limits)
        return convert(value), at

    if check is None:
        return AvroType(base.name, base.skip, read, base.size)
    return AvroType(base.name, skip, read)


_SCALAR_LIMITS: Final = ValueLimits(0, 0)
"""Limits for reading a scalar, which needs no budget."""


def with_logical_type(base: AvroType, kind: str, node: Mapping[str, Any], where: str) -> AvroType:
    """Wrap ``base``, an Avro type of this ``kind``, in the ``logicalType`` of its schema ``node``, if that is valid.

    Values are read for expressions (CEL), which know timestamps, durations and numbers. A logical type that is unknown,
    or isn't one of its underlying type, is ignored (https://avro.apache.org/docs/1.12.0/specification/#logical-types).
    """
    meaning = node.get("logicalType")
    if not isinstance(meaning, str):
        return base
    pair = kind, meaning
    if pair == ("int", "date"):
        return logical_type(base, where, None, _since_epoch(lambda value: timedelta(days=value)))
    if pair in _TIMESTAMPS:
        return logical_type(base, where, None, _since_epoch(_UNITS[_TIMESTAMPS[pair]]))
    if pair in _TIMES:
        unit = _UNITS[meaning.removeprefix("time-")]
        last = _DAY // unit(1)
        return logical_type(base, where, lambda value: 0 <= value < last, unit)
    if pair == ("string", "uuid"):
        return logical_type(base, where, lambda value: _UUID.fullmatch(value) is not None, str)
    if pair == ("fixed", "uuid") and base.size == 16:
        return logical_type(base, where, None, lambda value: str(UUID(bytes=value)))
    if meaning == "decimal" and kind in ("bytes", "fixed"):
        return _decimal(base, node, where)
    return base


def _since_epoch(unit: Unit) -> Callable[[int], datetime | int]:
    def convert(value: int) -> datetime | int:
        try:
            return _EPOCH + unit(value)
        except OverflowError:  # beyond the year 9999: an expression that asks for it finds a number
            return value

    return convert


def _decimal(base: AvroType, node: Mapping[str, Any], where: str) -> AvroType:
    """A whole number in two's complement, the highest byte first, divided by a power of ten; read as a double."""
    precision, scale = node.get("precision"), node.get("scale", 0)
    if not isinstance(precision, int) or not isinstance(scale, int) or not 0 <= scale <= precision <= _MOST_DIGITS:
        return base
    if precision == 0 or (base.size is not None and precision > math.log10(2) * (8 * base.size - 1)):
        return base
    most, divisor = 10**precision, 10**scale
    surely = most.bit_length() // 8  # so many bytes hold no larger number

    def check(value: bytes) -> bool:
        return 0 < len(value) <= surely or (bool(value) and abs(int.from_bytes(value, signed=True)) < most)

    def convert(value: bytes) -> float:
        number = int.from_bytes(value, signed=True)
        try:
            return float(number / divisor)
        except OverflowError:
            return math.copysign(math.inf, number)

    return logical_type(base, where, check, convert)
