"""Guess what the author of a wrong expression meant, such as ``value.id == '17'`` for ``value.id == 17``.

A guess is a `TextEdit`, and doesn't have to be right: `schema_check` checks the edited expression again, and only
suggests it if it passes.
"""

import json
import re
from base64 import b64decode
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from difflib import get_close_matches
from typing import Any, Final, NamedTuple

from sluice.cel.operations import CelOptional
from sluice.cel.syntax import Syntax
from sluice.cel.type_rules import drop_rare, make_constant_type, may_be_equal, may_call
from sluice.schema.value_types import STRING, Types, ValueType, round_to_float

_NUMBER: Final = re.compile(r"-?(0|[1-9][0-9]{0,17})(\.[0-9]+)?")
_TIME_OF_DAY: Final = re.compile(r"([0-9]{1,2}):([0-9]{2})(?::([0-9]{2}(?:\.[0-9]+)?))?")
_DURATION: Final = re.compile(r"-?([0-9.]+(h|ms|m|s|us|ns))+")
_BASE64_SIGNS: Final = re.compile("[=+/]")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_SECONDS_IN_UNITS: Final = (86_400, 1, 1e-3, 1e-6, 1e-9)
_LIKELY_SECONDS: Final = range(631_152_000, 4_102_444_800)
"""The years 1990 to 2099 in seconds since 1970. A number falls into this range for at most one of the units."""
_MOST_FIELDS: Final = 500


class TextEdit(NamedTuple):
    """A replacement for a part of an expression's text."""

    begin: int
    end: int
    text: str
    is_comparison: bool = False

    def apply(self, expression: str) -> str:
        """The edited expression. A comparison is put in parentheses unless nothing beside it binds more tightly."""
        before, after = expression[: self.begin], expression[self.end :]
        is_free = before.rstrip()[-1:] in "(&|?:," and after.lstrip()[:1] in ")&|?:,"
        return before + (f"({self.text})" if self.is_comparison and not is_free else self.text) + after


class TypedPart(NamedTuple):
    """A part of an expression with its text and its types."""

    syntax: Syntax
    text: str
    types: Types

    @property
    def kinds(self) -> set[type]:
        """The kinds of its ordinary values, apart from null."""
        return {alternative.kind for alternative in drop_rare(self.types)} - {type(None)}

    def replace(self, text: str, *, is_comparison: bool = False) -> TextEdit:
        """The edit that puts another text in its place."""
        return TextEdit(self.syntax.begin, self.syntax.end, text, is_comparison)

    def wrap(self, function: str) -> TextEdit:
        """The edit that passes it to a function."""
        return self.replace(f"{function}({self.text})")


def quote(text: str) -> str:
    """A string in CEL, preferably in single quotes, since shells have the whole expression in double ones."""
    written = json.dumps(text, ensure_ascii=False)
    return written if "'" in text else f"'{written[1:-1]}'"


def find_nearest(word: str, names: Sequence[str]) -> str | None:
    """Return the name that was probably meant: one that differs in case or separators, adds a prefix, or is similar."""

    def fold(name: str) -> str:
        return re.sub(r"[\W_]", "", name.casefold())

    by_folded = {fold(name): name for name in reversed(names[:_MOST_FIELDS])}
    prefixed = [name for name in names if name.casefold().endswith(f"_{word.casefold()}")]
    if fold(word) not in by_folded and len(prefixed) == 1:
        return prefixed[0]
    return next((by_folded[near] for near in get_close_matches(fold(word)[:100], by_folded, 1, 0.7)), None)


def correct_field(key: TypedPart, name: str, maps: Types, *, follows_dot: bool) -> TextEdit | None:
    """Suggest a field with a similar name, or one with the same name one level down, as in a Debezium envelope."""
    fields = list(dict.fromkeys(field for map_type in maps for field in map_type.fields))
    nearest = find_nearest(name, fields)
    if follows_dot and nearest is None:
        nearest = _find_one_level_down(name, maps)
    if nearest is None or (follows_dot and not re.fullmatch(r"[A-Za-z_][\w.]*", nearest, re.ASCII)):
        return None
    return key.replace(nearest if follows_dot else quote(nearest))


def _find_one_level_down(name: str, maps: Types) -> str | None:
    """The path ``parent.name``, if exactly one field of these maps contains a field with this name."""
    parents = set()
    for map_type in maps:
        for field in map_type.fields[:_MOST_FIELDS]:
            if any(name in part.fields for part in map_type.find_part(field)):
                parents.add(field)
    return f"{parents.pop()}.{name}" if len(parents) == 1 else None


def correct_comparison(whole: TypedPart, sign: str, left: TypedPart, right: TypedPart) -> TextEdit | None:
    """A change of one side of a comparison, after which the types of both fit."""
    edits = (edit for pair in ((left, right), (right, left)) for edit in _list_corrections(whole, sign, *pair))
    return next(edits, None)


def _list_corrections(whole: TypedPart, sign: str, field: TypedPart, other: TypedPart) -> Iterator[TextEdit]:
    """The edits for a comparison, on the assumption that ``field`` is the side that comes from the record.

    ``whole`` is the comparison, ``sign`` its operator, and ``other`` its other side. The best guess comes first.
    """
    if field.syntax.kind == "constant":
        return
    is_equality = sign in ("==", "!=", "in")
    if field.kinds == {CelOptional}:
        if is_equality:
            yield other.wrap("optional.of")
    elif edit := _correct_known_mistake(whole, sign, field, other):
        yield edit
    elif other.syntax.kind == "constant":
        yield from _list_converted_constants(other, field.types)
    elif field.kinds <= {int, float} and other.kinds == {str} and is_equality:
        yield field.wrap("string")


def _correct_known_mistake(whole: TypedPart, sign: str, field: TypedPart, other: TypedPart) -> TextEdit | None:
    """The edit for a comparison that needs another operator, or a conversion of the field."""
    value = other.syntax.value
    if field.kinds == {list} and sign in ("==", "!=") and list not in other.kinds:
        membership = f"{other.text} in {field.text}"
        return whole.replace(membership if sign == "==" else f"!({membership})")
    if field.kinds == {str} and other.kinds == {datetime}:
        return field.wrap("timestamp")
    if field.kinds == {str} and other.kinds <= {int, float} and sign not in ("==", "!=", "in"):
        return field.wrap("double")  # as text, 9 would be above 10
    if field.syntax.name == "string" and isinstance(value, str) and other.syntax.kind == "constant":
        return field.replace(field.text.replace("string", "enumName", 1))
    if float in field.kinds and value == "NaN" and sign in ("==", "!="):
        opposite = "!=" if sign == "==" else "=="  # only NaN differs from itself
        return whole.replace(f"{field.text} {opposite} {field.text}")
    return None


def _list_converted_constants(constant: TypedPart, wanted: Types) -> Iterator[TextEdit]:
    for alternative in drop_rare(wanted):
        literal = _convert_constant(constant.syntax.value, constant.text, alternative)
        if literal is not None:
            yield constant.replace(literal)


def _convert_constant(value: Any, written: str, wanted: ValueType) -> str | None:
    """A constant of the wanted type that stands for the same as ``value``."""
    if value is None:
        return None
    if isinstance(value, bytes):
        return written[1:] if wanted.kind is str else None  # the same literal without its prefix b
    if isinstance(value, str) and wanted.kind is bytes and not wanted.names:
        return _convert_bytes(value)
    text = value if isinstance(value, str) else written
    if wanted.names and _NUMBER.fullmatch(text):
        return _convert_number(text, wanted)
    if wanted.names:
        return _quote_nearest(text, wanted.names)
    return _convert_text(text, wanted)


def _convert_text(text: str, wanted: ValueType) -> str | None:
    """A constant of the wanted type, which isn't an enum, for the text of another constant."""
    if wanted.kind is str:
        return _quote_nearest(text, wanted.choices) if wanted.choices else quote(text)
    if wanted.kind in (int, float):
        return _convert_number(text, wanted)
    if wanted.kind is bool:
        return {"true": "true", "1": "true", "false": "false", "0": "false"}.get(text.lower())
    if wanted.kind is datetime:
        return _convert_time(text)
    if wanted.kind is timedelta:
        return _convert_duration(text)
    return None


def _quote_nearest(text: str, names: Sequence[Any]) -> str | None:
    nearest = find_nearest(text, names)
    return nearest and quote(nearest)


def _convert_duration(text: str) -> str | None:
    """A duration from a time of day such as ``8:30``, or from a text such as ``90m``."""
    if clock := _TIME_OF_DAY.fullmatch(text):
        hours, minutes, seconds = clock.groups()
        text = f"{int(hours)}h{int(minutes)}m"
        if seconds:
            text += f"{seconds}s"
    return f"duration({quote(text)})" if _DURATION.fullmatch(text) else None


def _convert_number(text: str, wanted: ValueType) -> str | None:
    if not _NUMBER.fullmatch(text):
        return None
    if may_be_equal((wanted,), make_constant_type(float(text))):
        return text
    return repr(round_to_float(float(text))) if wanted.kind is float else None


def _convert_time(text: str) -> str | None:
    """A timestamp from a date or time (in UTC unless it has a zone), or from a number since 1970 in any usual unit."""
    time = None
    if _NUMBER.fullmatch(text):
        likely = (float(text) * unit for unit in _SECONDS_IN_UNITS if int(float(text) * unit) in _LIKELY_SECONDS)
        time = next((_EPOCH + timedelta(seconds=seconds) for seconds in likely), None)
    else:
        with suppress(ValueError):
            time = datetime.fromisoformat(text.upper())
    if time is None:
        return None
    return f"timestamp('{time.replace(tzinfo=time.tzinfo or UTC).isoformat().replace('+00:00', 'Z')}')"


def correct_time(call: TypedPart, text: str) -> TextEdit | None:
    """A call of ``timestamp`` whose constant has a time and a zone."""
    return call.replace(written) if call.syntax.name == "timestamp" and (written := _convert_time(text)) else None


def _convert_bytes(text: str) -> str:
    """Return a bytes literal for a string, which may be Base64 that was copied from a command's output.

    Many ordinary words are valid Base64, so the string is only decoded if it contains ``=``, ``+`` or ``/``.
    """
    return (_BASE64_SIGNS.search(text) and _decode_base64(text)) or f"b{quote(text)}"


def describe_base64(constant: object) -> str | None:
    """Return a hint with the decoded bytes, for a constant that is valid Base64 but that `_convert_bytes` keeps."""
    if isinstance(constant, str) and not _BASE64_SIGNS.search(constant) and (decoded := _decode_base64(constant)):
        return f"commands print bytes as Base64; if this string is Base64, it decodes to {decoded}"
    return None


def _decode_base64(text: str) -> str | None:
    with suppress(ValueError):
        return "b'" + "".join(f"\\x{byte:02x}" for byte in b64decode(text, validate=True)) + "'" if text else None
    return None


def correct_call(call: TypedPart, arguments: Sequence[TypedPart]) -> TextEdit | None:
    """A conversion of one argument after which the function takes all, or ``in`` in place of ``contains``."""
    name = call.syntax.name
    first = arguments[0]
    if name == "contains" and first.kinds <= {list, dict}:
        return call.replace(f"{arguments[1].text} in {first.text}", is_comparison=True)

    def is_accepted_as(index: int, new_types: Types) -> bool:
        types = [argument.types for argument in arguments]
        types[index] = new_types
        return may_call(name, types)

    for index, argument in enumerate(arguments):
        if argument.kinds == {str} and is_accepted_as(index, (ValueType(kind=datetime),)):
            return argument.wrap("timestamp")
        is_scalar = argument.kinds.isdisjoint({str, list, dict, CelOptional})
        if is_scalar and is_accepted_as(index, STRING):
            return _convert_to_string(argument)
    return None


def _convert_to_string(part: TypedPart) -> TextEdit:
    if part.syntax.kind == "constant":
        return part.replace(quote(part.text))
    is_enum = any(alternative.names for alternative in part.types)
    return part.wrap("enumName" if is_enum else "string")
