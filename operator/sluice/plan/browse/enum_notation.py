"""Renumbers the Protobuf enums in a record's JSON, so that they keep their meaning in a schema with other numbers.

``valueTypes`` says what each number stood for, as in ``{"/status": "shop.Status.PAID=1"}``.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from sluice.plan.browse.value_notation import list_marked_parts
from sluice.schema.enum_names import match_name
from sluice.schema.format_interface import MisfitError
from sluice.schema.tagged_values import ProtobufEnum

_ENTRY: Final = re.compile(r"([\w.]+)\.(\w+)=(-?\d{1,10})", re.ASCII)
_Path = tuple[str, ...]
"""The names of the fields that lead to a value. It has no indexes of lists, since an edit may have moved the items."""


class _ShownEnum(NamedTuple):
    """A value of an enum in the schema by which a record was shown."""

    enum: str
    name: str
    number: int

    def find_number(self, numbers: Mapping[str, int], enum: str) -> int | None:
        """The number that this value has in another enum, or None."""
        name = match_name([self.name], (self.enum, [self.name]), (enum, numbers))
        return None if name is None else numbers[name]


def renumber_enums(descriptor: Any, data: Any, types: Mapping[str, str]) -> Any:
    """Parsed JSON in which enums have the numbers that their names have in this message type. Raises MisfitError."""
    shown: dict[_Path, dict[int, _ShownEnum]] = {}
    for pointer, entry in types.items():
        if (found := _ENTRY.fullmatch(entry)) is None:
            raise MisfitError(f"the type of {pointer} has to be an enum's value, such as shop.Status.PAID=1")
        value = _ShownEnum(found[1], found[2], int(found[3]))
        shown.setdefault(tuple(_follow_pointer(descriptor, pointer)), {})[value.number] = value
    return _renumber_message(descriptor, data, (), shown)


def _find_field(descriptor: Any, key: str) -> Any:
    return descriptor.fields_by_name.get(key) or next(
        (field for field in descriptor.fields if field.json_name == key), None
    )


def _find_item(field: Any) -> Any:
    """The field that has the type of a map's values; any other field itself."""
    is_map = field.message_type and field.message_type.GetOptions().map_entry
    return field.message_type.fields_by_name["value"] if is_map else field


def _follow_pointer(descriptor: Any, pointer: str) -> Iterator[str]:
    steps = iter(pointer.split("/")[1:])
    for step in steps:
        field = descriptor and _find_field(descriptor, step)
        yield field.name if field else step
        if field and field.is_repeated:
            next(steps, None)
        descriptor = field and _find_item(field).message_type


def _renumber_message(descriptor: Any, data: Any, path: _Path, shown: Mapping[_Path, dict[int, _ShownEnum]]) -> Any:
    """Leave parts that don't have the shape of the schema as they are, for the encoder to refuse."""
    if not isinstance(data, dict):
        return data
    result = dict(data)
    for key, value in data.items():
        field = _find_field(descriptor, key)
        if field is not None:
            result[key] = _renumber_field(field, value, (*path, field.name), shown)
    return result


def _renumber_field(field: Any, value: Any, path: _Path, shown: Mapping[_Path, dict[int, _ShownEnum]]) -> Any:
    """Renumber a field's single value, or each value of its list or map."""
    if field.is_repeated and isinstance(value, list):
        return [_renumber_value(field, item, path, shown) for item in value]
    if field.is_repeated and isinstance(value, dict):
        return {name: _renumber_value(field, item, path, shown) for name, item in value.items()}
    return _renumber_value(field, value, path, shown)


def _renumber_value(field: Any, value: Any, path: _Path, shown: Mapping[_Path, dict[int, _ShownEnum]]) -> Any:
    item = _find_item(field)
    if item.message_type:
        return _renumber_message(item.message_type, value, path, shown)
    if item.enum_type and type(value) is int and path in shown:
        return _choose_number(item.enum_type, value, ".".join(path), shown[path])
    return value


def _choose_number(enum: Any, number: int, where: str, shown: Mapping[int, _ShownEnum]) -> int:
    """Translate an enum's ``number`` from the schema by which a record was shown into the topic's ``enum``.

    ``shown`` contains the names of the numbers in the shown record. Any other number was edited in, and is only
    accepted if both schemas agree on the shown numbers. ``where`` is the field's path for messages.
    """
    numbers = {value.name: value.number for value in enum.values}
    remedy = f"use one of the names in {enum.full_name}"
    if number in shown:
        if (found := shown[number].find_number(numbers, enum.full_name)) is None:
            raise MisfitError(f"{where} is {shown[number].name}, which doesn't exist in the topic's schema; {remedy}")
        return found
    if any(shown_enum.find_number(numbers, enum.full_name) != shown_enum.number for shown_enum in shown.values()):
        raise MisfitError(
            f"{where} is {number}, but the line comes from a schema that numbers this enum differently; {remedy}"
        )
    return number


def describe_other_meaning(types: Mapping[str, str], decoded: Any) -> str | None:
    """Describe the first enum value whose bytes mean something else in the topic's schema, or return None.

    ``types`` contains the enum values that the input line was shown with, by JSON pointer. ``decoded`` is the line's
    bytes as the topic's schema reads them.
    """
    for pointer, found in list_marked_parts(decoded):
        if not isinstance(found, ProtobufEnum) or (entry := _ENTRY.fullmatch(types.get(pointer, ""))) is None:
            continue
        meant = _ShownEnum(entry[1], entry[2], int(entry[3]))
        number = meant.find_number(found.numbers, found.enum)
        # A number that the schema doesn't list yet is what a newer producer writes.
        if number != found.number and (number is not None or found.name is not None):
            return f"{pointer} is {meant.name}, but the topic's schema reads its bytes as {found.name or found.number}"
    return None
