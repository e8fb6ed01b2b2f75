"""CEL's operators and functions, and the limit on the work for one record.

**Values** are plain Python values (see `TYPE_NAMES`), so a decoded record needs no conversion. There are three
additions. `UInt`, `CelOptional` and `CelType` are CEL types that Python doesn't have. *Tagged* values
(`schema.tagged_values`) are ints or strings that also carry an enum's name or a time's unit. An `ExactValue` is a
number or time in a migration that Python's types would round.

The code compares ``type(value)`` instead of calling ``isinstance``. In Python a bool is an int and ``True == 1``, but
not in CEL, and tagged values are subclasses that need their own treatment.

**Steps** limit the time and memory that a user's expression can take. An evaluation starts with `MOST_STEPS`, and each
operation whose work grows with its operands subtracts from that with `spend`. It does so before the work, so that an
expression can't first allocate a huge string. Unlike a timeout, this gives the same result on every machine.

To add a function, for example ``reverse`` for strings:

1. Add its overloads to `FUNCTIONS`, by the types of the arguments: ``"reverse": {(str,): lambda a: a[::-1]}``. To
   reject a value, raise ValueError. The caller replaces the message, so that no content of a record is revealed.
2. Add it to `COSTS` if it does more work than copying its first argument.
3. Add the type of its result to ``_RESULTS`` in `type_rules`. The type check reads the overloads from `FUNCTIONS`.
4. See `plan.replay.expression_rules_version`. A new function, like any changed result, changes what an existing
expression selects, and a running replay must not switch rules halfway.
"""

import math
import operator
import re
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import lru_cache
from itertools import islice
from types import NoneType
from typing import Any, Final, NamedTuple
from zoneinfo import ZoneInfo

from sluice.api.choices import ExpressionProblem
from sluice.cel.regex import compile_regex
from sluice.schema.format_interface import ROUNDING_ADVICE, ExactValue
from sluice.schema.tagged_values import PLAIN_TYPES, AvroEnum, ProtobufEnum, untag
from sluice.schema.time_units import TimeCount

MOST_STEPS: Final = 5_000_000
COLLECTION_STEPS: Final = 24
"""The cost of creating a list or map. Even a small one takes up to 240 bytes."""
STEPS_LEFT: Final = "steps left"
MISMATCHES: Final = "type mismatches"
"""If a caller puts an empty list into the scope under this key, the first `TypeMismatch` is appended to it."""
Scope = dict[str, Any]
"""The variables of one evaluation, and its state. The keys of the state contain a space, unlike any variable."""


class NotEvaluatedError(Exception):
    """A CEL expression can't be evaluated for a record. The message reveals nothing of the record's content."""

    problem = ExpressionProblem.OTHER


class MissingFieldError(NotEvaluatedError):
    """A map doesn't have the key, or a list doesn't have the index."""

    problem = ExpressionProblem.MISSING_FIELD


class WrongTypeError(NotEvaluatedError):
    """An operation doesn't accept the type of a value."""

    problem = ExpressionProblem.WRONG_TYPE


class NullUsedError(NotEvaluatedError):
    """An operation doesn't accept null. This is a class of its own so that ``has`` can guard against it."""

    problem = ExpressionProblem.NULL_VALUE


class TooCostlyError(Exception):
    """An evaluation exceeds `MOST_STEPS`. This isn't a NotEvaluatedError, so that ``||`` and ``&&`` can't ignore it."""


class UInt(int):
    """CEL's ``uint``. A plain ``int`` of 2**63 or more also counts as one."""


class CelOptional(NamedTuple):
    """The result of ``a.?b``."""

    present: bool = False
    value: Any = None


class CelType(NamedTuple):
    """The result of ``type(a)``."""

    name: str


class TypeMismatch(NamedTuple):
    """A comparison whose operands have types that are never equal. It includes no content of the record."""

    comparison: str
    left: str
    right: str

    def __str__(self) -> str:
        return f"{self.comparison} compares {self.left} with {self.right}"


TYPE_NAMES: Final[dict[type, str]] = {
    int: "int",
    UInt: "uint",
    float: "double",
    bool: "bool",
    str: "string",
    bytes: "bytes",
    type(None): "null_type",
    list: "list",
    dict: "map",
    datetime: "timestamp",
    timedelta: "duration",
    CelOptional: "optional_type",
    CelType: "type",
    ExactValue: "exact value",
}
TYPE_NAMES.update({tagged: TYPE_NAMES[plain] for tagged, plain in PLAIN_TYPES.items()})
_NUMBERS: Final = (int, float, UInt)
_ENUMS: Final[frozenset[type]] = frozenset({ProtobufEnum, AvroEnum})
_ORDERED: Final = {(a, b) for a in _NUMBERS for b in _NUMBERS} | {
    (a, a) for a in (str, bytes, bool, datetime, timedelta)
}
_TIMES: Final[set[tuple[type, type]]] = {(datetime, timedelta), (timedelta, timedelta)}
_TIMES_BY_SIGN: Final = {"+": {*_TIMES, (timedelta, datetime)}, "-": {*_TIMES, (datetime, datetime)}}
_UNITS: Final = {"h": 36 * 10**11, "ms": 10**6, "m": 6 * 10**10, "s": 10**9, "us": 1000, "µs": 1000, "ns": 1}
_DURATION_PART: Final = re.compile(rf"([0-9]{{1,20}}\.?[0-9]{{0,20}}|\.[0-9]{{1,20}})({'|'.join(_UNITS)})")
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_compile_pattern: Final = lru_cache(8)(compile_regex)


def spend(scope: Scope, steps: int) -> None:
    """Subtract steps from the evaluation's budget. Raises TooCostlyError if the budget is used up."""
    scope[STEPS_LEFT] -= steps
    if scope[STEPS_LEFT] < 0:
        raise TooCostlyError(f"it takes more than {MOST_STEPS:,} steps")


def name_type(value: Any) -> str:
    """The name of a value's type in CEL."""
    return "uint" if type(value) is int and value >= 2**63 else TYPE_NAMES[type(value)]


def refuse_types(name: str, *values: Any) -> NotEvaluatedError:
    """Return the error for an operation that doesn't accept the types of these values."""
    types = " and ".join(name_type(value).removesuffix("_type") for value in values)
    advice = f"; {ROUNDING_ADVICE}" if ExactValue in map(type, values) else ""
    return (NullUsedError if None in values else WrongTypeError)(f"{name} can't be applied to {types}{advice}")


def are_equal(scope: Scope, a: Any, b: Any, text: str = "") -> bool:
    """CEL's ``==``. Numbers are compared by value, and enums by name or number. Other different types are unequal.

    ``text`` is the comparison as the user wrote it. If it is empty, no `TypeMismatch` is recorded.
    """
    kind = type(a)
    if kind is not type(b):
        return a is not None and b is not None and _are_equal_across_types(scope, a, b, text)
    if kind is dict or kind is list or kind is CelOptional:
        if len(a) != len(b):
            return False
        spend(scope, 4 * len(a))
        if kind is dict:
            return all(is_in(scope, key, b) and are_equal(scope, value, b[key], text) for key, value in a.items())
        return all(are_equal(scope, item, other, text) for item, other in zip(a, b, strict=True))
    if (kind is str or kind is bytes) and len(a) == len(b) > 1024:
        spend(scope, len(a) // 1024)
    return bool(a == b)


def _are_equal_across_types(scope: Scope, a: Any, b: Any, text: str) -> bool:
    """CEL's ``==`` for two values of different Python types, neither of which is null.

    An enum equals its name and its number, and numbers are compared by value. Other types are unequal, and the
    comparison's ``text`` is recorded in ``scope`` as a likely mistake.
    """
    kind, other = type(a), type(b)
    if other is str and kind in _ENUMS:
        return b in a.names
    if kind is str and other in _ENUMS:
        return a in b.names
    if _is_number(kind) and _is_number(other):
        a = a.number if kind is AvroEnum else a
        b = b.number if other is AvroEnum else b
        if kind is float or other is float:
            return float(a) == float(b)
        return bool(a == b)
    if kind is ExactValue or other is ExactValue:
        raise refuse_types("==", a, b)
    _note_mismatch(scope, text, kind, other)
    return False


def _is_number(kind: type) -> bool:
    """Return whether values of this type can equal a number. All tagged types can; an Avro enum uses its position."""
    return kind in _NUMBERS or kind in PLAIN_TYPES


def _can_be_equal(kind: type, other: type) -> bool:
    kinds = {kind, other}
    return len(kinds) == 1 or all(map(_is_number, kinds)) or (str in kinds and not kinds.isdisjoint(_ENUMS))


def _note_mismatch(scope: Scope, text: str, kind: type, other: type) -> None:
    if text and (found := scope.get(MISMATCHES)) == []:
        found.append(TypeMismatch(text, TYPE_NAMES[kind], TYPE_NAMES[other]))


def is_in(scope: Scope, item: Any, among: Any, text: str = "") -> bool:
    """CEL's ``in``: whether a list has an item, or a map has a key. ``text`` as in `are_equal`."""
    if type(among) is list:
        found = _has_item(scope, item, among)
    elif type(among) is dict:
        found = item in among if type(item) is str else find_key(scope, item, among) is not None
    else:
        raise refuse_types("in", item, among)
    # The rest only records a mismatch. The first item's type is a cheap test that usually rules one out.
    if not found and text and among and item is not None and type(next(iter(among))) is not type(item):
        samples = among if type(among) is list else islice(among, 1)  # the keys of a record's map have one type
        kinds = [kind for kind in dict.fromkeys(map(type, samples)) if kind is not NoneType]
        if kinds and not any(_can_be_equal(type(item), kind) for kind in kinds):
            _note_mismatch(scope, text, type(item), kinds[0])
    return found


def _has_item(scope: Scope, item: Any, among: list[Any]) -> bool:
    # Python's own `in` is faster, but can only be used where it agrees with CEL. It treats 0 and 1 as equal to false
    # and true, and compares large integers with doubles differently. It doesn't match an enum by both its name and its
    # number, so a list with enums is searched again. Long strings have to be charged by their length.
    if (type(item) is str and len(item) < 256) or (type(item) is int and 1 < item < 2**53):
        spend(scope, len(among) // 4)
        if item in among:
            return True
        if _ENUMS.isdisjoint(map(type, among)):
            return False
    spend(scope, 2 * len(among))
    return any(are_equal(scope, item, member) for member in among)


def find_key(scope: Scope, item: Any, among: dict[Any, Any]) -> Any:
    """The key of a map that equals ``item``, or None."""
    if type(item) in _ENUMS:
        return next((name for name in item.names if name in among), None) or find_key(scope, item.number, among)
    if item not in (0, 1):  # in a dict, 0 and 1 would also find the keys false and true
        return item if item in among else None
    spend(scope, 2 * len(among))
    return next((key for key in among if are_equal(scope, item, key)), None)


def make_search(constants: Any) -> Callable[..., bool]:
    """Return the function for ``in``. It uses a set for a constant list of only strings or only integers."""
    kinds = set(map(type, constants)) if type(constants) is list else set()
    if kinds not in ({str}, {int}):
        return is_in
    members, alike = frozenset(constants), (str, AvroEnum) if str in kinds else (int, ProtobufEnum)
    return lambda scope, item, among, text: item in members if type(item) in alike else is_in(scope, item, among, text)


def _has_tag(a: Any, b: Any) -> bool:
    return type(a) in PLAIN_TYPES or type(b) in PLAIN_TYPES


def _rank(value: Any, other: Any) -> Any:
    """Return the plain value by which ``value`` is ordered against ``other``.

    An enum is ordered by its number, except that an Avro enum and a string are ordered alphabetically.
    """
    if type(value) is AvroEnum and type(other) in _NUMBERS:
        return value.number
    if type(value) is str and type(other) is ProtobufEnum:
        if value not in other.numbers:
            raise NotEvaluatedError(f"the enum {other.enum} is compared with a name that isn't one of its values")
        return other.numbers[value]
    return untag(value)


def _make_comparison(sign: str, compare: Callable[[Any, Any], bool]) -> Callable[..., bool]:
    def apply(scope: Scope, a: Any, b: Any, _: str = "") -> bool:
        if (type(a), type(b)) not in _ORDERED:
            if _has_tag(a, b):
                return apply(scope, _rank(a, b), _rank(b, a))
            raise refuse_types(sign, a, b)
        if type(a) is str or type(a) is bytes:
            spend(scope, min(len(a), len(b)) // 64)
        return compare(float(a), float(b)) if type(a) is float or type(b) is float else compare(a, b)

    return apply


def fit_number(number: int, *, unsigned: bool = False) -> int:
    """The number as an int or a uint. Raises OverflowError."""
    if not (0 <= number < 2**64 if unsigned else -(2**63) <= number < 2**63):
        raise OverflowError
    return UInt(number) if unsigned else int(number)


def _make_arithmetic(
    sign: str, on_integers: Callable[..., Any], on_floats: Callable[..., Any] | None
) -> Callable[..., Any]:
    """Return the function that evaluates the operator ``sign``.

    ``on_integers`` also computes with timestamps and durations. ``on_floats`` is None if the operator rejects doubles.
    """

    def apply(scope: Scope, a: Any, b: Any, _: str = "") -> Any:
        kinds = type(a), type(b)
        if kinds[0] in _NUMBERS and kinds[1] in _NUMBERS:
            if float not in kinds:
                return fit_number(on_integers(a, b), unsigned=UInt in kinds or max(a, b) >= 2**63)
            if on_floats is not None:
                return on_floats(a, b)
        elif sign == "+" and kinds[0] is kinds[1] and kinds[0] in (str, bytes, list):
            # Concatenation costs one step for each list item, or for every four characters or bytes.
            spend(scope, (len(a) + len(b)) // (1 if kinds[0] is list else 4))
            return a + b
        elif kinds in _TIMES_BY_SIGN.get(sign, ()):
            return on_integers(a, b)
        elif _has_tag(a, b):
            return apply(scope, untag(a), untag(b))
        raise refuse_types(sign, a, b)

    return apply


def _divide_whole(a: int, b: int) -> int:
    """Divide as CEL does, rounding towards zero. Python's ``//`` rounds down."""
    return abs(a) // abs(b) * (1 if (a < 0) == (b < 0) else -1)


OPERATORS: Final[dict[str, Callable[..., Any]]] = {
    "==": are_equal,
    "!=": lambda scope, a, b, text="": not are_equal(scope, a, b, text),
    "in": is_in,
    "<": _make_comparison("<", operator.lt),
    "<=": _make_comparison("<=", operator.le),
    ">": _make_comparison(">", operator.gt),
    ">=": _make_comparison(">=", operator.ge),
    "+": _make_arithmetic("+", operator.add, operator.add),
    "-": _make_arithmetic("-", operator.sub, operator.sub),
    "*": _make_arithmetic("*", operator.mul, operator.mul),
    "/": _make_arithmetic("/", _divide_whole, lambda a, b: a / b if b else a * math.copysign(math.inf, b)),
    "%": _make_arithmetic("%", lambda a, b: a - b * _divide_whole(a, b), None),
}
"""The binary operators. Each takes the scope, two values, and optionally the operation's text for a `TypeMismatch`."""


def _require(condition: object, result: Any) -> Any:
    """Return ``result``, or raise ValueError if the condition is false. This lets a lambda reject its arguments."""
    if not condition:
        raise ValueError
    return result


def _parse_number(text: str, kind: type) -> Any:
    """Parse a number, but reject what only Python accepts: non-ASCII digits, underscores and surrounding spaces."""
    return kind(_require(text.isascii() and "_" not in text and text == text.strip(), text))


def _parse_duration(text: str, exactly: bool = False) -> timedelta:
    parts = text[1:] if text.startswith(("+", "-")) else text
    _require(parts == "0" or (0 < len(parts) < 100 and not _DURATION_PART.sub("", parts)), None)
    nanos = sum(Decimal(number) * _UNITS[unit] for number, unit in _DURATION_PART.findall(parts))
    _require(not exactly or nanos % 1000 == 0, None)
    return timedelta(microseconds=int(nanos) // 1000) * (-1 if text[0] == "-" else 1)


def _parse_time(text: str, exactly: bool = False) -> datetime:
    time = datetime.fromisoformat(text.upper())
    _require(time.tzinfo and not (exactly and re.search(r"[.,][0-9]{6}0*[1-9]", text)), None)
    return time.astimezone(UTC)


def _split(text: str, by: str, limit: int = -1) -> list[str]:
    """Split into at most ``limit`` parts, of which the last contains the rest. A negative limit means no limit."""
    if by:
        return text.split(by, limit - 1 if limit > 0 else -1) if limit else []
    return list(text) if limit < 0 or limit >= len(text) else [*text[: limit - 1], text[limit - 1 :]][:limit]


def _round_count(count: TimeCount, kind: type) -> Any:
    time = count.as_time()
    near = time.near if isinstance(time, ExactValue) else time
    return _require(type(near) is kind, near)


def _format_double(number: float) -> str:
    return format(Decimal(repr(number)), "f").removesuffix(".0").replace("Infinity", "inf")


def _format_time(time: datetime) -> str:
    return time.isoformat(timespec="milliseconds" if time.microsecond % 1000 == 0 < time.microsecond else "auto")


def _move_to_zone(time: datetime, zone: str) -> datetime:
    fixed = zone.startswith(("+", "-"))
    return time.astimezone(datetime.strptime(zone, "%z").tzinfo if fixed else ZoneInfo(zone))


_TIME_PARTS: Final[dict[str, Callable[[datetime], int]]] = {
    "getFullYear": lambda time: time.year,
    "getMonth": lambda time: time.month - 1,
    "getDate": lambda time: time.day,
    "getDayOfMonth": lambda time: time.day - 1,
    "getDayOfWeek": lambda time: time.isoweekday() % 7,
    "getDayOfYear": lambda time: time.timetuple().tm_yday - 1,
    "getHours": lambda time: time.hour,
    "getMinutes": lambda time: time.minute,
    "getSeconds": lambda time: time.second,
    "getMilliseconds": lambda time: time.microsecond // 1000,
}
_BOOLS: Final = {text: text[0] in "1tT" for text in "1 t true TRUE True 0 f false FALSE False".split()}  # noqa: SIM905
_Overloads = dict[tuple[type, ...], Callable[..., Any]]


def _overload(function: Callable[..., Any], *kinds: type) -> _Overloads:
    """Return the overloads of a function with one argument: for these types, or for all types if none is given."""
    return {(kind,): function for kind in kinds or TYPE_NAMES}


FUNCTIONS: Final[dict[str, _Overloads]] = {
    "!": _overload(operator.not_, bool),
    "-": {(int,): lambda a: fit_number(-a), (float,): operator.neg},
    "size": _overload(len, str, bytes, list, dict),
    "type": _overload(lambda a: CelType(name_type(a))),
    "dyn": _overload(lambda a: a),
    "int": _overload(lambda a: fit_number(int(a)), *_NUMBERS)
    | {(str,): lambda a: fit_number(_parse_number(a, int)), (datetime,): lambda a: (a - _EPOCH) // timedelta(0, 1)},
    "uint": _overload(lambda a: fit_number(int(a), unsigned=True), *_NUMBERS)
    | {(str,): lambda a: fit_number(_parse_number(a, int), unsigned=True)},
    "double": _overload(float, *_NUMBERS) | {(str,): lambda a: _parse_number(a, float)},
    "bool": {(bool,): bool, (str,): _BOOLS.__getitem__},
    "bytes": {(bytes,): bytes, (str,): str.encode},
    "string": _overload(str, str, int, UInt)
    | {(bool,): lambda a: str(a).lower(), (bytes,): lambda a: a.decode(errors="replace"), (float,): _format_double}
    | {(datetime,): _format_time, (timedelta,): lambda a: _format_double(a.total_seconds()) + "s"},
    "timestamp": {(datetime,): lambda a: a, (int,): lambda a: _EPOCH + timedelta(0, a), (str,): _parse_time},
    "duration": {(timedelta,): lambda a: a, (str,): _parse_duration},
    "enumName": _overload(lambda a: _require(a.name, a.name), *_ENUMS),
    "contains": {(str, str): operator.contains},
    "startsWith": {(str, str): str.startswith},
    "endsWith": {(str, str): str.endswith},
    "matches": {(str, str): lambda a, pattern: _compile_pattern(pattern)(a.encode())},
    "lowerAscii": {(str,): lambda a: a.encode().lower().decode()},
    "upperAscii": {(str,): lambda a: a.encode().upper().decode()},
    "trim": {(str,): str.strip},
    "charAt": {(str, int): lambda a, at: _require(0 <= at <= len(a), a[at : at + 1])},
    "indexOf": {
        (str, str): str.find,
        (str, str, int): lambda a, part, at: _require(0 <= at <= len(a), a.find(part, at)),
    },
    "lastIndexOf": {
        (str, str): str.rfind,
        (str, str, int): lambda a, part, at: _require(0 <= at <= len(a), a.rfind(part, 0, at + len(part))),
    },
    "replace": {(str, str, str): str.replace, (str, str, str, int): str.replace},
    "split": {(str, str): _split, (str, str, int): _split},
    "join": {(list,): "".join, (list, str): lambda a, by: by.join(a)},
    "sum": {(list,): lambda a: total if type(total := sum(a)) is float else fit_number(total)},
    "substring": {
        (str, int): lambda a, begin: _require(0 <= begin <= len(a), a[begin:]),
        (str, int, int): lambda a, begin, end: _require(0 <= begin <= end <= len(a), a[begin:end]),
    },
    "optional.none": {(): CelOptional},
    "optional.of": _overload(lambda a: CelOptional(True, a)),
    "optional.ofNonZeroValue": _overload(lambda a: CelOptional(True, a) if a else CelOptional()),
    "hasValue": {(CelOptional,): lambda a: a.present},
    "value": {(CelOptional,): lambda a: _require(*a)},
}
"""For each function, its implementations by the exact types of the arguments. In ``a.f(b)``, ``a`` is the first."""
# These explicit conversions are how a migration agrees to round an exact value.
for _name, _kind in {"double": float, "timestamp": datetime, "duration": timedelta}.items():
    FUNCTIONS[_name][ExactValue,] = lambda a, kind=_kind: _require(type(a.near) is kind, a.near)
FUNCTIONS["string"][ExactValue,] = lambda a: a.text
FUNCTIONS["int"][ExactValue,] = lambda a: fit_number(int(Decimal(a.text)) if a.nanos is None else a.nanos // 10**9)
FUNCTIONS["timestamp"][TimeCount,] = lambda a: _round_count(a, datetime)
FUNCTIONS["duration"][TimeCount,] = lambda a: _round_count(a, timedelta)
EXACT_FUNCTIONS: Final[dict[str, _Overloads]] = {
    "string": FUNCTIONS["string"] | {(bytes,): bytes.decode},
    "timestamp": FUNCTIONS["timestamp"] | {(str,): lambda a: _parse_time(a, exactly=True)},
    "duration": FUNCTIONS["duration"] | {(str,): lambda a: _parse_duration(a, exactly=True)},
}
"""The versions for migrations. They fail where a selection would replace invalid UTF-8 or drop nanoseconds."""
for _name, _part in _TIME_PARTS.items():
    FUNCTIONS[_name] = {(datetime,): _part, (datetime, str): lambda a, zone, part=_part: part(_move_to_zone(a, zone))}
for _name, _unit in {"getHours": "h", "getMinutes": "m", "getSeconds": "s", "getMilliseconds": "ms"}.items():
    FUNCTIONS[_name][timedelta,] = lambda a, unit=_UNITS[_unit] // 1000: _divide_whole(a // timedelta(0, 0, 1), unit)

COSTS: Final[dict[str, Callable[..., int]]] = {
    **dict.fromkeys(("size", "type", "dyn", "!", "-"), lambda *_: 0),
    **dict.fromkeys(("startsWith", "endsWith"), lambda a, part: len(part) // 64),
    **dict.fromkeys(("contains", "indexOf"), lambda a, part, *_: len(a) // 64),
    "lastIndexOf": lambda a, part, *_: len(a) * len(part) // 64,  # Python has no linear search from the end
    "charAt": lambda *_: 8,
    "matches": lambda a, pattern: (len(a) // 64 + 8) * (len(pattern) // 8 + 1),
    "replace": lambda a, old, new, *_: (len(a) + a.count(old) * len(new)) // 4,
    "sum": len,
    "split": lambda a, by, *_: len(a) // 4 + 4 * a.count(by),
    "join": lambda a, by="": len(a) + (sum(map(len, a)) + len(a) * len(by)) // 4,
}
"""The cost of a call in steps, computed from its arguments. For other functions, see `parser._count_copy_steps`."""


def export_result(scope: Scope, value: Any) -> Any:
    """Convert a migration's result to the plain types that encoders accept.

    A list can contain the same large value many times at little cost, but encoding writes every copy. So every copy is
    charged here.
    """
    kind = type(value)
    if kind in (dict, list):
        spend(scope, COLLECTION_STEPS)
    elif kind in (str, bytes):
        spend(scope, 4 + len(value) // 4)
    else:
        spend(scope, 4)
    if kind is dict:
        return {export_result(scope, key): export_result(scope, item) for key, item in value.items()}
    if kind is list:
        return [export_result(scope, item) for item in value]
    if kind is CelOptional or kind is CelType:
        raise NotEvaluatedError(
            f"its result contains a value of the type {name_type(value)}, which can't be stored in a record"
        )
    return int(value) if kind is UInt else value
