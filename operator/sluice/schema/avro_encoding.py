"""Encode values in Avro: the results of expressions, and the defaults of a schema."""

import re
from contextlib import suppress
from fractions import Fraction
from typing import Any, Final
from uuid import UUID

from sluice.schema.avro_decoding import FLOATS, SURE_DIGITS
from sluice.schema.avro_types import NO_DEFAULT, AvroType
from sluice.schema.enum_names import find_name
from sluice.schema.format_interface import DIVISION_ADVICE, ROUNDING_ADVICE, ExactValue, MisfitError, TruncatedQuotient
from sluice.schema.tagged_values import PLAIN_TYPES, EnumValue, untag
from sluice.schema.time_units import NANOS_IN, TimeCount, count_in

_UUID: Final = re.compile(r"[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}")
_DECIMAL: Final = re.compile(r"-?[0-9]{1,1000}(\.[0-9]{1,1000})?")
_BITS: Final = {"int": 31, "long": 63}
_ENUM_LOSSES: Final = {"enum": 0, "string": 1, "int": 2, "long": 2}
_DEEPEST: Final = 200
_MOST_PARTS: Final = 1_000_000
_PART_BYTES: Final = 32
_MOST_FIXED_BYTES: Final = 2**20
_BranchFit = tuple[int, AvroType, bytes]
"""The result of `_rate_loss`, a branch of a union, and a value's encoding with that branch."""


class _NoMatchError(MisfitError):
    """A value isn't of a type. Another branch of a union may take it."""


def encode_number(number: int) -> bytes:
    """A zigzag varint."""
    rest, encoded = (number << 1) ^ (number >> 63), bytearray()
    while rest >> 7:
        encoded.append(rest & 0x7F | 0x80)
        rest >>= 7
    encoded.append(rest)
    return bytes(encoded)


def encode_unscaled(number: int, size: int = 0) -> bytes:
    """A decimal's digits in two's complement: in ``size`` bytes, or as few as needed."""
    return number.to_bytes(size or (number + (number < 0)).bit_length() // 8 + 1, signed=True)


class AvroEncoder:
    """Encodes values, within one budget of parts: defaults may contain defaults, and unions are tried one by one."""

    def __init__(self) -> None:
        self._parts = _MOST_PARTS

    def encode(self, of: AvroType, value: Any, where: str, is_default: bool = False, depth: int = 0) -> bytes:
        """Encode ``value`` as the Avro type ``of``, or raise MisfitError.

        The value has the form that decoders return, or with ``is_default`` the form of a default in a schema's JSON.
        ``where`` is its path for error messages. Each value uses up some of the budget in ``_parts``, and long values
        use more.
        """
        self._parts -= 1
        if self._parts < 0 or depth > _DEEPEST:
            raise MisfitError("it can't be written, because it contains too many elements or is nested too deeply")
        match of.kind, value:
            case "union", _:
                return self._encode_union(of, value, where, is_default, depth + 1)
            case "record", dict():
                return self._encode_record(of, value, where, is_default, depth + 1)
            case "array", list() | tuple():
                items = [self.encode(of.parts[0], item, f"{where}[]", is_default, depth + 1) for item in value]
            case "map", dict() if all(isinstance(key, str) for key in value):
                items = [
                    _with_length(key.encode()) + self.encode(of.parts[0], item, f"{where}[]", is_default, depth + 1)
                    for key, item in value.items()
                ]
            case _:
                plain = _read_default(of, value) if is_default else _strip(of, value, where)
                encoded = _encode_scalar(of, plain, where)
                self._parts -= len(encoded) // _PART_BYTES
                return encoded
        # Only arrays and maps get here. They are written as one block of items, followed by an empty block.
        if of.kind == "map":
            self._parts -= sum(map(len, value)) // _PART_BYTES
        return b"".join([encode_number(len(items)), *items, b"\0"]) if items else b"\0"

    def _encode_record(
        self, record_type: AvroType, value: dict[Any, Any], where: str, is_default: bool, depth: int
    ) -> bytes:
        """Encode a record's fields in the schema's order, using the default of each field that ``value`` omits."""
        encoded, found = [], 0
        for field in record_type.fields:
            if field.name in value:
                found += 1
                encoded.append(self.encode(field.type, value[field.name], field.where, is_default, depth))
            elif field.default is NO_DEFAULT:
                raise make_no_match(field.where, "the field is missing, and has no default")
            else:
                encoded.append(self.encode(field.type, field.default, field.where, True, depth))
        if found < len(value) and not is_default:
            raise make_no_match(where or record_type.where, f"it has a field that {record_type.name} doesn't define")
        return b"".join(encoded)

    def _encode_union(self, union: AvroType, value: Any, where: str, is_default: bool, depth: int) -> bytes:
        """Encode the index of the union's branch that fits the value best, followed by the value.

        A value such as ``{'shop.Card': …}`` selects its branch by name. A schema's default uses the first branch that
        accepts it.
        """
        if not is_default and isinstance(value, dict) and len(value) == 1:
            index = _find_named_branch(union, value)
            if index is not None:
                branch = union.parts[index]
                return encode_number(index) + self.encode(branch, value[branch.name], where, False, depth)
        fitting = self._try_branches(union, value, where, is_default, depth)
        if len(fitting) > 1 and not is_default:
            return _choose_branch(fitting, where)
        _, _, encoded = fitting[0]
        return encoded

    def _try_branches(self, union: AvroType, value: Any, where: str, is_default: bool, depth: int) -> list[_BranchFit]:
        """Encode a value with each branch that accepts it. Raises MisfitError if no branch does."""
        fitting: list[_BranchFit] = []
        errors = []
        for index, branch in enumerate(union.parts):
            if (value is None) != (branch.kind == "null"):
                continue
            try:
                encoded = encode_number(index) + self.encode(branch, value, where, is_default, depth)
            except _NoMatchError as error:
                errors.append(error)
                continue
            loss = 0 if is_default else _rate_loss(branch, value)
            fitting.append((loss, branch, encoded))
        if fitting:
            return fitting
        if len(errors) == 1:
            raise errors[0]
        raise make_no_match(where, f"it fits no branch of {union}")


def _find_named_branch(union: AvroType, value: dict[Any, Any]) -> int | None:
    """The index of the branch that a value such as ``{'shop.Card': …}`` chooses by its name."""
    for index, branch in enumerate(union.parts):
        if branch.is_named and branch.name in value:
            is_field_name = any(field.name == branch.name for field in branch.fields)
            if not is_field_name:
                return index
    return None


def _choose_branch(fitting: list[_BranchFit], where: str) -> bytes:
    """The encoding with the least loss. Raises MisfitError if two named branches fit equally well."""
    least, _, encoded = min(fitting, key=lambda fit: fit[0])
    names = [branch.name for loss, branch, _ in fitting if loss == least and branch.is_named]
    if len(names) > 1:  # decoded values don't include the name of their branch
        raise MisfitError(
            f"at {where or 'the top level'} it fits both {names[0]} and {names[1]}; specify the branch, as in "
            f"{{'{names[0]}': …}}"
        )
    return encoded


def _rate_loss(branch: AvroType, value: Any) -> int:
    """Rate how well a union's branch, which accepts the value, fits it. The branch with the lowest number is used.

    Zero means that the branch is decoded to exactly this kind of value. Higher numbers mean that the value has to be
    converted or rounded, or for a record, that so many fields get their defaults.
    """
    if branch.kind == "record":
        return len(branch.fields) - len(value)
    is_integer_branch = branch.kind in _BITS
    if isinstance(value, EnumValue):
        return _ENUM_LOSSES.get(branch.kind, 3)
    if isinstance(value, TimeCount):
        if branch.label in NANOS_IN:
            return int(branch.label != value.unit)
        return 2 if is_integer_branch else 3
    if layout := FLOATS.get(branch.kind):
        is_rounded = layout.unpack(layout.pack(value))[0] != value
        return 2 if is_rounded else int(isinstance(value, int))
    if branch.logical == "decimal":
        return int(not isinstance(value, float))
    if not is_integer_branch:
        return 0
    # A branch with a logical type, such as a timestamp, isn't decoded to a plain number.
    converted_types = (int, float) if branch.logical else float
    return int(isinstance(value, converted_types))


def make_no_match(where: str, reason: str) -> _NoMatchError:
    """The error of a value that isn't of a type, after which a union tries its other branches."""
    return _NoMatchError(f"it doesn't match the schema at {where or 'the top level'}: {reason}")


def _with_length(data: bytes) -> bytes:
    return encode_number(len(data)) + data


def _read_default(of: AvroType, value: Any) -> Any:
    """In a schema's JSON, each character of a string stands for a byte, and numbers that JSON lacks are strings."""
    if isinstance(value, str) and of.kind in ("bytes", "fixed"):
        with suppress(UnicodeEncodeError):
            return value.encode("latin-1")
    return float(value) if of.kind in FLOATS and value in ("NaN", "Infinity", "-Infinity") else value


def _strip(avro_type: AvroType, value: Any, where: str) -> Any:
    """Convert an expression's value to the plain value that Avro stores, such as a timestamp to its number.

    Nothing is rounded: a value that doesn't fit exactly raises an error. A value that needs no conversion is returned
    as it is.
    """
    kind = avro_type.kind
    if avro_type.label in NANOS_IN and kind in _BITS:
        try:
            count = count_in(avro_type.label, value)
        except ValueError as error:
            raise _reject_time(error, value, where) from None
        if count is not None:
            return count
    # These are Sluice's subclasses of plain types, such as an enum value that also carries its name.
    if type(value) in PLAIN_TYPES:
        value = _apply_tag(avro_type, value, where)
    if isinstance(value, ExactValue):
        value = _read_exact_decimal(avro_type, value, where)
    if kind in FLOATS and type(value) is int and FLOATS[kind].unpack(FLOATS[kind].pack(value))[0] != value:
        raise make_no_match(where, f"{avro_type} can't hold it exactly; {ROUNDING_ADVICE}")
    if avro_type.logical == "decimal" and not isinstance(value, bytes):
        return _strip_decimal(avro_type, value, where)
    if avro_type.logical == "uuid" and kind == "fixed" and isinstance(value, str) and _UUID.fullmatch(value):
        return UUID(value).bytes
    return value


def _reject_time(error: ValueError, value: Any, where: str) -> _NoMatchError:
    if isinstance(value, ExactValue):
        return make_no_match(where, f"{error}; {ROUNDING_ADVICE}")
    return make_no_match(where, str(error))


def _read_exact_decimal(avro_type: AvroType, value: ExactValue, where: str) -> str:
    """The digits of an exact number. Only a decimal can store it without rounding."""
    if value.nanos is not None or avro_type.logical != "decimal":
        raise make_no_match(where, f"{avro_type.logical or avro_type} can't hold it exactly; {ROUNDING_ADVICE}")
    return value.text


def _apply_tag(of: AvroType, value: Any, where: str) -> Any:
    """The plain value. That of an enum is its name, wherever ``of`` takes names."""
    if isinstance(value, TruncatedQuotient) and (of.kind in FLOATS or of.logical == "decimal"):
        raise make_no_match(where, DIVISION_ADVICE)
    if isinstance(value, EnumValue) and of.kind in ("enum", "string"):
        return value.name if of.kind == "string" else find_name(value, of.name, of.symbols)
    return untag(value)


def _strip_decimal(avro_type: AvroType, value: Any, where: str) -> bytes:
    """Return the bytes that Avro stores for a decimal: the value times ``10**scale``, as a whole number.

    A value that would have to be rounded is rejected.
    """
    if isinstance(value, float) and abs(value) < float("inf"):
        digits = f"{value:.{SURE_DIGITS}g}"
        unscaled = Fraction(digits) * 10**avro_type.scale
        if abs(unscaled) >= 10**SURE_DIGITS and float(digits) != value:
            raise make_no_match(
                where, f"a double is accurate to only {SURE_DIGITS} digits; give the decimal as a string"
            )
    elif type(value) is int or (isinstance(value, str) and _DECIMAL.fullmatch(value)):
        unscaled = Fraction(value) * 10**avro_type.scale
    else:
        raise make_no_match(where, "it isn't a decimal number")
    if unscaled.denominator != 1 or abs(unscaled) >= 10**avro_type.precision or avro_type.size > _MOST_FIXED_BYTES:
        raise make_no_match(
            where, f"it has more digits than precision {avro_type.precision} and scale {avro_type.scale} allow"
        )
    return encode_unscaled(unscaled.numerator, avro_type.size)


def _encode_scalar(avro_type: AvroType, value: Any, where: str) -> bytes:
    """Encode a value of a type that contains no other types. Raise an error if the value doesn't fit the type."""
    if avro_type.kind in _BITS and isinstance(value, float) and value.is_integer() and abs(value) < 2**53:
        value = int(value)  # below 2**53, a double represents every whole number exactly
    match avro_type.kind, value:
        case "null", None:
            return b""
        case "boolean", bool():
            return bytes([value])
        case _, bool():
            pass  # Python's bool is an int, so the cases for numbers would accept it
        case "int" | "long", int():
            fits_bits = value >> _BITS[avro_type.kind] in (0, -1)
            if fits_bits and (not avro_type.day or 0 <= value < avro_type.day):  # a time of day is less than a day
                return encode_number(value)
        case "float" | "double", int() | float():
            with suppress(OverflowError):
                return FLOATS[avro_type.kind].pack(float(value))
        case "string", str() if not avro_type.logical or _UUID.fullmatch(value):  # uuid is the only logical type
            return _with_length(value.encode())
        case "enum", str() if value in avro_type.symbols:
            return encode_number(avro_type.symbols.index(value))
        case "bytes" | "fixed", bytes() if avro_type.kind == "bytes" or len(value) == avro_type.size:
            # Only a decimal has a precision, and its bytes are a number with at most that many digits.
            if not avro_type.precision or (value and abs(int.from_bytes(value, signed=True)) < 10**avro_type.precision):
                return value if avro_type.kind == "fixed" or avro_type.is_bare else _with_length(value)
    raise make_no_match(
        where, f"it isn't a value of {avro_type}" + (f" ({avro_type.logical})" if avro_type.logical else "")
    )
