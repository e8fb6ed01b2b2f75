"""Converts Avro values to the JSON that commands show, and back.

A union's branch is written by name if the value alone would select another branch.
"""

import re
from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final

from sluice.plan.browse.produce_input_mistakes import describe_wrong_unit
from sluice.plan.browse.value_notation import NamedBranch, export_value
from sluice.schema.avro import AvroSchema
from sluice.schema.avro_decoding import EPOCH, make_decoder
from sluice.schema.avro_encoding import AvroEncoder, encode_number, make_no_match
from sluice.schema.avro_types import AvroType
from sluice.schema.format_interface import ROUNDING_ADVICE, ExactValue, MisfitError, keep_nanos

_BELOW_MICROS: Final = re.compile(r"\.[0-9]{6}([0-9]*[1-9])")


def decode_avro(schema: AvroSchema, payload: bytes) -> Any:
    """As `AvroSchema.read_exactly`, with a `NamedBranch` where one is needed. Raises MisfitError."""
    converted = schema.resolve(schema).convert(payload)
    return _make_decoder(schema)(converted, 0, len(converted))


def _is_preferred_branch(branch: AvroType, value: str | ExactValue) -> bool:
    if isinstance(value, str):
        return branch.kind in ("string", "enum")
    return branch.logical == "decimal"


def encode_avro(schema: AvroSchema, data: Any, *, refuse_slips: bool = False) -> bytes:
    """The payload of parsed JSON. Raises MisfitError; with ``refuse_slips`` also for a time in a coarser unit."""
    try:
        return schema.encode(data, _SlipRefusingEncoder if refuse_slips else _JsonAvroEncoder)
    except MisfitError as error:
        raise MisfitError(str(error).removesuffix(f"; {ROUNDING_ADVICE}")) from None


@lru_cache(256)
def _make_decoder(schema: AvroSchema) -> Callable[[bytes, int, int], Any]:
    return make_decoder(schema.root, exactly=True, mark_branch=_mark_branch)


def _mark_branch(union: AvroType, index: int, value: Any) -> Any:
    if value is None or not _has_choice(union):
        return value
    with suppress(MisfitError):
        encoded = _JsonAvroEncoder().encode(union, export_value(value, with_names=True), "")
        if encoded.startswith(encode_number(index)):
            return value
    return NamedBranch(union.parts[index].name, value)


def _has_choice(union: AvroType) -> bool:
    return sum(branch.kind != "null" for branch in union.parts) > 1


def _may_name_branch(union: AvroType) -> bool:
    """A single record or map beside null is shown without its name, and may have a key of that name."""
    return _has_choice(union) or all(branch.kind not in ("record", "map") for branch in union.parts)


class _JsonAvroEncoder(AvroEncoder):
    """Takes strings for the types that JSON lacks, and ``{"bytes": …}`` for a union's branch, as Avro's JSON has it."""

    def encode(self, of: AvroType, value: Any, where: str, is_default: bool = False, depth: int = 0) -> bytes:
        """Encode a JSON value as the Avro type ``of``, after converting the notations that JSON needs.

        ``{"branch": value}`` selects a branch of a union, and strings stand for bytes, times and special floats. An
        `ExactValue` is a number with more digits than a float can store. ``where`` is the value's path for messages,
        and ``is_default`` marks a default from the schema, which needs no conversion.
        """
        if is_default:
            return super().encode(of, value, where, is_default, depth)
        if of.kind == "union" and isinstance(value, dict) and len(value) == 1 and _may_name_branch(of):
            for index, branch in enumerate(of.parts):
                if branch.name in value:
                    with suppress(MisfitError):  # it may still be a record or a map with this key
                        return encode_number(index) + self.encode(branch, value[branch.name], where, False, depth + 1)
        if of.kind == "union" and isinstance(value, str | ExactValue):
            return self._choose_branch(of, value, where, depth + 1)
        if isinstance(value, ExactValue) and "." in value.text and of.logical != "decimal":
            value = value.near
        elif isinstance(value, str):
            with suppress(ValueError, ArithmeticError):
                value = _parse_string(of, value)
        return super().encode(of, value, where, False, depth)

    def _choose_branch(self, union: AvroType, value: str | ExactValue, where: str, depth: int) -> bytes:
        """Encode a string or a long number with the branch of a union that fits it best.

        Of the branches that can encode the value, a string prefers a string or an enum, and a number prefers a decimal.
        Raise `MisfitError` if no branch fits, or if several named types do.
        """
        fitting: list[tuple[AvroType, bytes]] = []
        errors = []
        for index, branch in enumerate(union.parts):
            try:
                fitting.append((branch, encode_number(index) + self.encode(branch, value, where, False, depth)))
            except MisfitError as error:
                if branch.kind != "null":
                    errors.append(error)
        if not fitting:
            place = f"it doesn't match the schema at {where or 'the top level'}"
            raise errors[0] if len(errors) == 1 else MisfitError(f"{place}: it doesn't match any branch of {union}")
        preferred = [(branch, encoded) for branch, encoded in fitting if _is_preferred_branch(branch, value)]
        fitting = preferred or fitting
        names = [branch.name for branch, _ in fitting if branch.is_named]
        if len(names) > 1:
            both = f"at {where or 'the top level'} it matches both {names[0]} and {names[1]}"
            raise MisfitError(f'{both}; specify the branch, as in {{"{names[0]}": …}}')
        return fitting[0][1]


class _SlipRefusingEncoder(_JsonAvroEncoder):
    """Refuses seconds in a field of milliseconds, and the like.

    Only logical types are checked: they are shown as text, so such a number is never one that was shown. The times of
    Debezium are shown as numbers.
    """

    def encode(self, of: AvroType, value: Any, where: str, is_default: bool = False, depth: int = 0) -> bytes:
        is_time = "timestamp" in of.logical and not is_default and isinstance(value, int | float)
        if is_time and (slip := describe_wrong_unit(value, of.logical, of.per_second)):
            raise make_no_match(where, slip)
        return super().encode(of, value, where, is_default, depth)


def _parse_string(of: AvroType, text: str) -> Any:
    """The value that a string stands for in this type, or the string. Raises ValueError or ArithmeticError."""
    if of.kind in ("bytes", "fixed") and of.logical not in ("decimal", "uuid"):
        return b64decode(text, validate=True)
    if of.kind in ("float", "double") and text in ("NaN", "Infinity", "-Infinity"):
        return float(text)
    if of.kind not in ("int", "long") or not of.logical:
        return text
    # Python's times end at microseconds, so further digits are read separately. Only a type in nanoseconds has them.
    found = _BELOW_MICROS.search(text)
    nanos = found[1].ljust(3, "0") if found else "000"
    if len(nanos) > 3 or (found and not of.logical.endswith("nanos")):
        return text
    if of.day:  # a time of day, written as seconds since midnight
        return timedelta(microseconds=int(Decimal(text.removesuffix("s")).scaleb(6)))
    time = datetime.fromisoformat(text)
    time = time.astimezone(UTC) if time.tzinfo else time.replace(tzinfo=UTC)
    micros = (time - EPOCH) // timedelta(microseconds=1)
    return keep_nanos(time, micros * 1000 + int(nanos))
