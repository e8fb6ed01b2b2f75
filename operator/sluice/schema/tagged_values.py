"""Numbers and strings that also carry what their schema says about them: an enum's name, or a time's unit.

They are subclasses of the plain types, so whatever doesn't ask for the tag treats them as a number or a string.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any, Final

from sluice.schema.format_interface import TruncatedQuotient
from sluice.schema.time_units import TimeCount


class ProtobufEnum(int):
    """A value of a Protobuf enum: its number, which also knows its name.

    Attributes:
        name: None for a number that the schema doesn't list, as a newer producer may write it.
        names: the name and its aliases.
        numbers: the numbers of all the enum's names.
        enum: the enum's full name.
    """

    name: str | None
    names: Sequence[str]
    number: int
    numbers: Mapping[str, int]
    enum: str


class AvroEnum(str):
    """A value of an Avro enum: its symbol, which also knows its position. Attributes as in `ProtobufEnum`."""

    __slots__ = ("enum", "name", "names", "number", "numbers")
    name: str
    names: Sequence[str]
    number: int
    numbers: Mapping[str, int]
    enum: str


EnumValue = ProtobufEnum | AvroEnum


class ProtobufEnumValues(dict[int, ProtobufEnum]):
    """The values of one Protobuf enum by their numbers. Any number has a value."""

    def __init__(self, enum: str, numbers: Mapping[str, int]) -> None:
        self._enum, self._numbers = enum, numbers
        names = defaultdict(list)
        for name, number in numbers.items():
            names[number].append(name)
        super().__init__({number: self._make_value(number, some) for number, some in names.items()})

    def __missing__(self, number: int) -> ProtobufEnum:
        return self._make_value(number, ())  # not kept, since records can have any number of them

    def _make_value(self, number: int, names: Sequence[str]) -> ProtobufEnum:
        value = ProtobufEnum(number)
        value.name, value.names = names[0] if names else None, names
        value.number, value.numbers, value.enum = number, self._numbers, self._enum
        return value


def list_avro_values(enum: str, symbols: Sequence[str]) -> list[AvroEnum]:
    """The values of one Avro enum, in the order of its symbols."""
    numbers = {symbol: number for number, symbol in enumerate(symbols)}
    values = [AvroEnum(symbol) for symbol in symbols]
    for value, (symbol, number) in zip(values, numbers.items(), strict=True):
        value.name, value.names, value.number, value.numbers, value.enum = symbol, (symbol,), number, numbers, enum
    return values


PLAIN_TYPES: Final[dict[type, type]] = {ProtobufEnum: int, AvroEnum: str, TimeCount: int, TruncatedQuotient: int}
"""The type that each tagged type behaves as."""


def untag(value: Any) -> Any:
    """A tagged value as a plain number or string, and any other value as it is."""
    plain = PLAIN_TYPES.get(type(value))
    return value if plain is None else plain(value)
