"""Adapt JSON values in a migration: attach the schema's units to times, and convert results to the target's types."""

import math
from datetime import datetime, time, timedelta
from typing import Any

import orjson

from sluice.schema.enum_names import find_name
from sluice.schema.format_interface import DIVISION_ADVICE, ExactValue, MisfitError, TruncatedQuotient
from sluice.schema.json_schema_lookup import NUMERIC, JsonPlace
from sluice.schema.tagged_values import AvroEnum, ProtobufEnum
from sluice.schema.time_units import TimeCount, count_in


def add_units(value: Any, place: JsonPlace) -> Any:
    """A parsed value in which each time that the schema gives a unit is a `TimeCount`. Raises MisfitError."""
    if isinstance(value, dict):
        return {name: add_units(part, place.enter(name)) for name, part in value.items()}
    if isinstance(value, list):
        return [add_units(item, place.enter_item(index)) for index, item in enumerate(value)]
    is_whole = type(value) is int or (type(value) is float and value.is_integer())
    return TimeCount(int(value), unit) if is_whole and (unit := place.unit) else value


def prepare_json(value: Any, place: JsonPlace) -> Any:
    """Convert an expression's result to types that orjson can write.

    Raises MisfitError if the result doesn't fit the place, and TypeError if JSON has no such type.
    """
    kind = type(value)
    if kind is str or kind is int:
        return value
    if kind is dict:
        return {name: prepare_json(part, place.enter(name)) for name, part in value.items()}
    if kind is list:
        return [prepare_json(item, place.enter_item(index)) for index, item in enumerate(value)]
    if kind is float:
        if not math.isfinite(value):  # orjson would write null
            raise TypeError(kind)
        return value
    if value is None or kind is bool:
        return value
    return _prepare_non_json(value, place)


def _prepare_non_json(value: Any, place: JsonPlace) -> Any:
    """Convert a value whose type JSON doesn't have, such as an enum or a time."""
    kind = type(value)
    if kind is ProtobufEnum and (value.name is None or ("string" not in place.types and place.types & NUMERIC)):
        return value.number
    if kind is ProtobufEnum or kind is AvroEnum:
        matching_choice = find_name(value, "", place.choices) if place.choices else None
        return matching_choice or value.name
    if kind is TruncatedQuotient and place.types & NUMERIC != {"integer"}:
        raise MisfitError(f"the schema allows a fraction, and {DIVISION_ADVICE}")
    if kind is ExactValue and value.nanos is None:
        return orjson.Fragment(value.text)
    if isinstance(value, TimeCount | ExactValue | datetime | timedelta):
        return _prepare_time(value, place)
    return value


def _prepare_time(value: TimeCount | ExactValue | datetime | timedelta, place: JsonPlace) -> Any:
    """Convert a time to the form that the target's JSON Schema expects at ``place``.

    The result is a number if the place specifies a unit. Otherwise a `TimeCount` remains a number unless the place
    accepts strings but no numbers. Midnight becomes a date if ``date`` is the place's only format.
    """
    try:
        if unit := place.unit:
            return count_in(unit, value)
        if isinstance(value, TimeCount):
            if "string" not in place.types or place.types & NUMERIC:
                return int(value)
            value = value.as_time()
    except (ValueError, OverflowError) as error:
        raise MisfitError(str(error) if isinstance(error, ValueError) else "a time is beyond the year 9999") from None
    if isinstance(value, ExactValue) and isinstance(value.near, datetime):
        return value.text
    if not isinstance(value, datetime):
        raise TypeError(type(value))
    return value.date() if place.formats == {"date"} and value.time() == time() else value
