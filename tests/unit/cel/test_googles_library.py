"""Sluice's evaluator agrees with Google's, in results and in failures, apart from the deviations listed here."""

import itertools
import os
import random
from datetime import UTC, datetime
from functools import cache

import pytest
from cel_expr_python import cel
from cel_expr_python.ext import ext_optional, ext_strings

from sluice.cel.expressions import compile_cel_value
from sluice.cel.operations import TYPE_NAMES, NotEvaluatedError

DRAWN = int(os.environ.get("SLUICE_CEL_EXAMPLES", "1500"))
FAILS = "it fails"
VALUE = {
    "n": 3,
    "f": 1.5,
    "s": "secret",
    "city": "Zürich",
    "none": None,
    "yes": True,
    "raw": b"\xff",
    "list": [1, 2, 3],
    "words": ["a", "b"],
    "map": {"a": 1, "b": None},
}
GOOGLE = cel.NewEnv(
    variables={"value": cel.Type.DYN}, extensions=[ext_strings.ExtStrings(), ext_optional.ExtOptional()]
)


def normalize(value):
    """A result with its types, so that 1, 1.0 and true differ, and NaN equals itself."""
    if isinstance(value, dict):
        return sorted((repr(key), normalize(item)) for key, item in value.items()), "map"
    if isinstance(value, list):
        return [normalize(item) for item in value]
    if isinstance(value, datetime):
        value = value.astimezone(UTC)
    return repr(bytes(value) if isinstance(value, bytearray) else value)


@cache
def ask_sluice(text):
    try:
        return compile_cel_value(text).evaluate({"value": VALUE})
    except NotEvaluatedError as error:
        if "secret" in str(error):
            pytest.fail(f"the error of {text} reveals the record: {error}")
        return FAILS


@cache
def ask_google(text):
    expression = GOOGLE.compile(text, disable_check=True)
    try:
        result = expression.eval(data={"value": VALUE})
    except RuntimeError:  # as for a map with a key twice
        return FAILS
    return FAILS if result.type() == cel.Type.ERROR else result.plain_value()


def agree(text):
    return normalize(ask_sluice(text)) == normalize(ask_google(text))


LEAVES = [f"value.{name}" for name in (*VALUE, "missing")]
LEAVES += ["0", "1", "-2", "2u", "2.0", "1e21", "9223372036854775807", "'e'", "'3'", "''", "false", "b'a'", "[]"]
LEAVES += ["timestamp('2026-03-01T23:30:05.007Z')", "duration('90m1.005s')"]
FORMS = [f"(@ {sign} @)" for sign in ("==", "!=", "<", "<=", ">", ">=", "in", "+", "-", "*", "/", "%", "&&", "||")]
FORMS += [f"{name}(@)" for name in ("int", "uint", "double", "bool", "bytes", "string", "dyn", "-", "!", "size")]
FORMS += ["timestamp(@)", "duration(@)", "(type(@) == type(@))", "(@).trim()", "(@).lowerAscii()", "(@).upperAscii()"]
FORMS += [f"(@).{name}(@)" for name in ("contains", "startsWith", "endsWith", "matches", "split", "join")]
FORMS += [f"(@).{name}(@)" for name in ("charAt", "indexOf", "lastIndexOf", "substring")]
FORMS += [f"value.s.{name}(@, @)" for name in ("indexOf", "lastIndexOf", "substring", "split", "replace")]
FORMS += [f"(@).get{name}()" for name in ("FullYear", "Month", "Date", "DayOfMonth", "DayOfWeek", "DayOfYear")]
FORMS += [f"(@).get{name}()" for name in ("Hours", "Minutes", "Seconds", "Milliseconds")]
FORMS += [f"(@).{name}(x, x > 1)" for name in ("all", "exists", "exists_one", "filter", "map")]
FORMS += ["(@ ? @ : @)", "(@)[@]", "[@, @]", "{'a': @}", "{@: 1}", "(@).a", "has((@).b)", "(@).?a.orValue(@)"]
FORMS += ["(@)[?@].hasValue()", "optional.ofNonZeroValue(@).hasValue()"]


def fill(form, parts):
    first, *others = form.split("@")
    return first + "".join(part + other for part, other in zip(parts, others, strict=True))


CORPUS = [
    r"value.city.matches(r'^\w+$')",
    r"value.city.matches(r'^\pL+$') && 'a Öl'.matches(r'\bl')",
    r"'urgent\u00a0order'.matches(r'urgent\s+order')",
    r"'a\nb'.matches('(?s)A.B|(?i)A$')",
    "timestamp('2026-01-15T11:00:00+01:00').getHours()",
    "timestamp('2026-01-15T20:00:00-08:00').getDate()",
    "timestamp('2026-03-29T01:30:00Z').getHours('Europe/Berlin')",
    "timestamp('2026-01-01T00:30:00Z').getFullYear('-01:30')",
    "timestamp('2026-01-01T00:30:00Z').getHours('Nowhere')",
    "timestamp('2026-01-01') < timestamp('2026-01-02T00:00:00Z')",
    "timestamp('9999-12-31T23:59:59Z') + duration('1s')",
    "int(timestamp('1969-12-31T23:59:59.5Z'))",
    "string(duration('90s')) + string(duration('-1.5h'))",
    "duration('1d')",
    "[duration('-90m').getHours(), duration('0.5s').getMilliseconds()]",
    "[size(value.city), size(bytes(value.city)), size('😀')]",
    "[value.city.charAt(1), value.city.charAt(6), '😀a'.charAt(1)]",
    "value.city.charAt(7)",
    "['a.b.c'.lastIndexOf('.'), 'a.b.c'.lastIndexOf('.', 2), 'a.b'.lastIndexOf('.b', 1), 'ü.ü.'.lastIndexOf('ü')]",
    "['abc'.lastIndexOf(''), 'abc'.lastIndexOf('', 1), 'abc'.indexOf('', 3), 'üaüa'.indexOf('a', 2)]",
    "'abc'.indexOf('c', 3)",
    "'abc'.lastIndexOf('c', 3)",
    "'abc'.indexOf('c', 4)",
    "'abc'.lastIndexOf('c', 4)",
    "[0, 1, 2, 3, 9, -1].map(limit, 'a:b:c'.split(':', limit))",
    "[0, 1, 2, 3, 9, -1].map(limit, 'aüc'.split('', limit))",
    "[':a:'.split(':'), ''.split(':'), ''.split(':', 2), 'a::b'.split('::', 5)]",
    "[0, 1, -1].map(limit, 'aaa'.replace('a', 'b', limit))",
    r"'\u00a0\u2003 a\t'.trim()",
    "[value.city.upperAscii(), 'ÄB'.lowerAscii(), value.city.substring(1, 3)]",
    "[int('-5'), int('+5'), int(-2.9), uint('7'), double('1e3'), double('.5')]",
    "int('1.0')",
    "int('0x10')",
    "[bool('t'), bool('FALSE'), bool('1')]",
    "bool('yes')",
    "[string(0.1), string(100.0), string(-1.5), string(12345.125), string(1u), string(true)]",
    "[-7 / 2, -7 % 2, 7 % -2, 1.0 / 0.0, 0x1F, -9223372036854775808]",
    "-9223372036854775808 / -1",
    "0u - 1u",
    "[double('NaN') == double('NaN'), double('NaN') < 1.0]",
    "[9007199254740993 == 9007199254740992.0, 9007199254740993 > 9007199254740992.0]",
    "[[1, 2] == [1.0, 2u], {'a': 1} == {'a': 1.0}, {1: 0} == {1u: 0}, [true] == [1]]",
    "{'a': 1, 'a': 2}",
    r"""['\101\x41\u00e9', r'\d', b'\xffé']""",
    "[value.missing || true, false && value.missing, [0, 1].exists(x, 1 / x == 1)]",
    "[0, 1].exists_one(x, 1 / x == 1)",
    "value.list.map(x, x > 1, x * 2) + value.map.filter(key, key == 'a')",
    "[value.?x.?y.orValue(0), value.?x.or(value.?n).value(), {?'a': value.?x, ?'b': value.?n}, [?value.?x, 1]]",
    "has(value.n) && value.n > 1 && !has(value.x) && has(value.none) && value.none == null",
    "1 + 2 * 3 - 4 % 3 < 7 == true ? 'a' : false || true ? 'b' : 'c'",
]

DEVIATIONS = [
    # Null
    ("has(value.none) && value.none > 1", False, FAILS),
    ("value.?none.hasValue()", False, True),
    ("value.none.?a.orValue(1)", 1, FAILS),
    # Numbers
    ("value.n * 1.5", 4.5, FAILS),
    ("value.n + 2u", 5, FAILS),
    ("string(1e21)", "1000000000000000000000", "1e+21"),
    # Times
    ("string(timestamp('2026-01-01T00:00:00Z'))", "2026-01-01T00:00:00+00:00", "2026-01-01T00:00:00Z"),
    ("timestamp('2026-01-01T00:00:00Z') + duration('1500ms') > timestamp('2026-01-01 00:00:00Z')", True, FAILS),
    ("duration('1.5s').getMilliseconds()", 1500, 500),
    ("timestamp('2026-01-01T00:30:00Z').getHours('01:30')", FAILS, 2),
    # Others
    ("''.split('')", [], [""]),
    (r"'a\u001c'.trim()", "a", "a\x1c"),
    ("null in value.map", False, FAILS),
    ("value.list[?2u].hasValue()", True, FAILS),
    ("int(true)", FAILS, 1),
    ("int(' 1')", FAILS, 1),
    ("value.list[2.0]", FAILS, 3),
    ("value.map[?1.5].hasValue()", FAILS, False),
    ("uint('-0')", 0, FAILS),
    ("value.s.substring(0, 6)", "secret", FAILS),
    ("optional.ofNonZeroValue(timestamp(0)).hasValue()", True, False),
    ("[1, 2].sum()", 3, FAILS),
]
"""Expressions with Sluice's result and Google's. Those that users may meet are in the guide to selections."""


def name_type(text):
    return "uint" if ask_sluice(f"type({text}) == uint") is True else TYPE_NAMES[type(ask_sluice(text))]


def is_deviation(form, parts):
    """Whether a form with these operands is of a kind in `DEVIATIONS`."""
    values = [ask_sluice(part) for part in parts]
    types = [name_type(part) for part in parts]
    match form, types:
        case "(@ + @)" | "(@ - @)" | "(@ * @)" | "(@ / @)" | "(@ % @)", _:
            return set(types) <= {"int", "uint", "double"} and types[0] != types[1]
        case "(@).?a.orValue(@)" | "(@)[?@].hasValue()", ["null_type", _]:
            return True
        case "(@).?a.orValue(@)", ["map", _]:
            return values[0].get("a", 0) is None
        case "(@)[@]" | "(@)[?@].hasValue()", ["list", "double"]:
            return True
        case "(@)[?@].hasValue()", ["list", "uint"]:
            return True
        case "(@)[?@].hasValue()", ["map", key]:
            return key not in ("int", "uint", "bool", "string") or values[0].get(values[1], 0) is None
        case "(@)[@]", ["map", "double"]:
            return True
        case "(@ in @)", [key, "map"]:
            return key in ("null_type", "bytes", "timestamp", "duration")
        case "string(@)", ["double"]:
            return values[0] != 0 and not 1e-4 <= abs(values[0]) < 1e6
        case "(@).split(@)", _:
            return values == ["", ""]
        case "uint(@)", ["string"]:
            return values == ["-0"]
        case "value.s.substring(@, @)", _:
            return values[1] == len(VALUE["s"])
        case "optional.ofNonZeroValue(@).hasValue()", ["timestamp"]:
            return values[0].timestamp() == 0
    return (form, *types) in (("string(@)", "timestamp"), ("(@).getMilliseconds()", "duration"), ("int(@)", "bool"))


def compare(form, parts):
    """Hold Sluice to Google's result. Returns the expression, or None if it is a known deviation."""
    text = fill(form, parts)
    if agree(text):
        return text
    assert is_deviation(form, parts), f"{text}: Sluice has {ask_sluice(text)!r}, and Google {ask_google(text)!r}"
    return None


@pytest.mark.parametrize("text", CORPUS, ids=lambda text: text[:40])
def test_both_agree_at_the_edges(text):
    assert normalize(ask_sluice(text)) == normalize(ask_google(text))


@pytest.mark.parametrize(("text", "ours", "theirs"), DEVIATIONS, ids=[text[:40] for text, _, _ in DEVIATIONS])
def test_each_listed_deviation_is_one(text, ours, theirs):
    assert (ask_sluice(text), ask_google(text)) == (ours, theirs)


def test_both_agree_on_each_operation_with_operands_of_all_types():
    for form in FORMS:
        for parts in itertools.product(LEAVES if form.count("@") < 3 else LEAVES[::5], repeat=form.count("@")):
            compare(form, parts)


def test_both_agree_on_drawn_expressions():
    """Expressions grow from those that have a result, since most others would only fail in both."""
    chance, grown = random.Random(1), []  # noqa: S311 - the same in each run
    while len(grown) < DRAWN:
        form = chance.choice(FORMS)
        parts = [chance.choice(grown if grown and chance.random() < 0.7 else LEAVES) for _ in range(form.count("@"))]
        if (text := compare(form, parts)) and ask_sluice(text) is not FAILS and len(text) < 200:
            grown.append(text)
