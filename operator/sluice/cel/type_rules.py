"""The types that CEL's operators and functions accept and return, for the type check.

The rules are derived from the evaluator wherever possible, so that the two can't disagree. For example, to find out
whether a string can be added to an int, `_apply_to_samples` evaluates ``"a" + 1``.

Each ``may_…`` function returns False only if the operation can't work for any values of the given types.
"""

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from functools import cache
from itertools import product
from typing import Any, Final

from sluice.cel.operations import FUNCTIONS, MOST_STEPS, OPERATORS, STEPS_LEFT, CelOptional, NotEvaluatedError
from sluice.schema.format_interface import ExactValue
from sluice.schema.value_types import (
    ANY,
    BOOL,
    BYTES,
    DOUBLE,
    INT,
    NULL,
    NUMBER,
    STRING,
    Types,
    ValueType,
    is_unknown,
    make_list_type,
    make_map_type,
    unite,
)

TIMESTAMP: Final[Types] = (ValueType(kind=datetime),)
# The int and the double have to be equal, because `may_be_equal` compares the samples.
_SCALARS: Final = (1, 1.0, "a", b"a", True, None, datetime(2000, 1, 1, tzinfo=UTC), timedelta(1), CelOptional())
_SAMPLES: Final[dict[type, Any]] = {**{type(sample): sample for sample in _SCALARS}, list: [], dict: {}}
_WORDS: Final[dict[type, str]] = {
    int: "a number",
    float: "a number",
    str: "a string",
    bytes: "bytes",
    bool: "a boolean",
    type(None): "null",
    datetime: "a timestamp",
    timedelta: "a duration",
    list: "a list",
    dict: "a map",
    CelOptional: "an optional value",
    object: "any value",
}
_RESULTS: Final[dict[str, Types]] = {
    **dict.fromkeys(("!", "bool", "contains", "startsWith", "endsWith", "matches", "hasValue"), BOOL),
    **dict.fromkeys(("size", "int", "uint", "indexOf", "lastIndexOf"), INT),
    **dict.fromkeys((name for name in FUNCTIONS if name.startswith("get")), INT),
    **dict.fromkeys(("string", "lowerAscii", "upperAscii", "trim", "replace", "join", "substring"), STRING),
    **dict.fromkeys(("charAt", "enumName"), STRING),
    **dict.fromkeys(("-", "sum"), NUMBER),
    "double": DOUBLE,
    "bytes": BYTES,
    "timestamp": TIMESTAMP,
    "duration": (ValueType(kind=timedelta),),
    "split": make_list_type(STRING),
}
"""The result types of functions. Those of all other functions are unknown, which for ``dyn`` is intended."""
_ENUM_DIGITS: Final[Types] = (
    ValueType(kind=str, allows=lambda text: text.removeprefix("-").isdigit(), words="an enum's number as a string"),
)
_MOST_NAMES: Final = 12


def make_variable_types(*, is_migration: bool) -> dict[str, Types]:
    """Return the types of a record's variables except ``value``. A migration sees invalid UTF-8 as bytes."""
    text = (*STRING, ValueType(kind=bytes, is_rare=True)) if is_migration else STRING
    return {
        "valueText": text,
        "key": text + NULL,
        "headers": make_map_type(text),
        "timestamp": TIMESTAMP,
        **dict.fromkeys(("keyHex", "valueHex"), STRING + NULL),
        "headersHex": make_map_type(make_list_type(STRING + NULL)),
        **dict.fromkeys(("offset", "partition"), INT),
        **dict.fromkeys(("schemaId", "schemaVersion"), INT + NULL),
    }


def make_constant_type(value: Any) -> Types:
    """The type that has only this value."""
    kind = next((kind for kind in (bool, int, float, str, bytes) if isinstance(value, kind)), None)
    return NULL if value is None else ANY if kind is None else (ValueType(kind=kind, choices=(value,)),)


def make_optional_type(inner: Types) -> Types:
    """The type of ``a.?b``, in which null counts as absent."""
    present = tuple(alternative for alternative in inner if alternative.kind is not type(None)) or ANY
    return (ValueType(kind=CelOptional, find_part=lambda _: present),)


@cache
def _apply_to_samples(sign: str, left: type, right: type) -> Any:
    """Return an operator's result for sample values of these kinds, or None if it doesn't accept them."""
    try:
        return OPERATORS[sign]({STEPS_LEFT: MOST_STEPS}, _SAMPLES[left], _SAMPLES[right])
    except NotEvaluatedError:
        return None


def _add_enum_forms(types: Types) -> Iterator[ValueType]:
    """Yield the types. An enum equals both its names and its numbers, so yield its other form too."""
    for alternative in types:
        yield alternative
        if alternative.names and alternative.kind is int:
            yield ValueType(kind=str, choices=alternative.names)
        elif alternative.names:
            yield ValueType(kind=int, choices=tuple(range(len(alternative.names))))


def _may_have_same_value(left: ValueType, right: ValueType) -> bool:
    if left.choices is not None and right.choices is not None:
        # CEL compares a whole number with a double as doubles.
        first, second = ({float(v) if side.kind is int else v for v in side.choices or ()} for side in (left, right))
        return not first.isdisjoint(second)
    few, other = (left, right) if left.choices is not None else (right, left)
    return few.choices is None or any(map(other.allows, few.choices))


def may_be_equal(left: Types, right: Types) -> bool:
    """Whether ``==`` can be true for values of these types."""
    return is_unknown(left + right) or any(
        _apply_to_samples("==", a.kind, b.kind) and _may_have_same_value(a, b)
        for a, b in product(_add_enum_forms(left), _add_enum_forms(right))
    )


def may_be_ordered(left: Types, right: Types) -> bool:
    """Whether ``<`` can have a result for values of these types."""

    def is_ordered(a: ValueType, b: ValueType) -> bool:
        if a.names and a.kind is int and b.kind is str:  # by the number of that name
            return may_be_equal((a,), (b,))
        return bool(a.names and b.kind in (int, float)) or _apply_to_samples("<", a.kind, b.kind) is not None

    return is_unknown(left + right) or any(is_ordered(a, b) or is_ordered(b, a) for a, b in product(left, right))


def find_arithmetic_result(sign: str, left: Types, right: Types) -> Types:
    """The types of an arithmetic operator's result; empty if it takes none of these types."""
    if is_unknown(left + right):
        return ANY
    kinds = {type(_apply_to_samples(sign, a.kind, b.kind)) for a, b in product(left, right)}
    # JSON's whole numbers may be doubles, such as 2.0.
    return unite(
        NUMBER if kind in (int, float) else (ValueType(kind=kind),) for kind in _SAMPLES if kind in kinds - {type(None)}
    )


def may_call(name: str, arguments: Sequence[Types]) -> bool:
    """Whether a function can take arguments of these types. The parser reports functions that don't exist."""
    overloads = [kinds for kinds in FUNCTIONS.get(name, ()) if len(kinds) == len(arguments)]
    if not overloads or (ExactValue,) in overloads:  # a conversion, which accepts more types in a migration
        return True

    # Python's bool is a subclass of int, but in CEL an int is never accepted as a bool.
    def takes(wanted: type, given: Types) -> bool:
        return any(
            issubclass(wanted, alternative.kind) and (wanted, alternative.kind) != (bool, int) for alternative in given
        )

    return any(all(map(takes, kinds, arguments, strict=True)) for kinds in overloads)


def find_call_result(name: str, arguments: Sequence[Types]) -> Types:
    """The types of a function's result."""
    given = [alternative for types in arguments[:1] for alternative in types if alternative.kind is not type(None)]
    if given and all(alternative.names for alternative in given):
        if name == "enumName":
            return tuple(ValueType(kind=str, choices=alternative.names) for alternative in given)
        if name == "string" and all(alternative.kind is int for alternative in given):
            return _ENUM_DIGITS
    return _RESULTS.get(name, ANY)


def drop_rare(types: Types) -> Types:
    """Remove the types that only unusual values have (see `ValueType.is_rare`)."""
    return tuple(alternative for alternative in types if not alternative.is_rare)


def list_names(names: Sequence[str]) -> str:
    """Join the first few names with commas, and count the rest."""
    more = len(names) - _MOST_NAMES
    return ", ".join(names[:_MOST_NAMES]) + (f" and {more} more" if more > 0 else "")


def describe_kinds(types: Types) -> str:
    """The kinds of types in words, such as "a string or null"."""
    return " or ".join(dict.fromkeys(_WORDS[alternative.kind] for alternative in drop_rare(types)))


def describe_types(types: Types) -> str:
    """Types in words, with the names of enums."""

    def describe(value_type: ValueType) -> str:
        if value_type.names:
            return f"an enum with the names {list_names(value_type.names)}"
        if value_type.choices and value_type.kind is str:
            choices = list_names([repr(choice) for choice in value_type.choices])
            return f"one of {choices}" if len(value_type.choices) > 1 else choices
        return value_type.words or _WORDS[value_type.kind]

    return " or ".join(
        dict.fromkeys(map(describe, sorted(drop_rare(types), key=lambda alternative: alternative.kind is type(None))))
    )
