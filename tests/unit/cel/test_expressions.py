"""CEL: its results, errors and limits."""

import os
import random
from datetime import UTC, datetime, timedelta

import pytest

from sluice.cel import expressions
from sluice.cel.expressions import compile_cel, compile_cel_value
from sluice.cel.operations import NotEvaluatedError, TooCostlyError

DRAWN = int(os.environ.get("SLUICE_CEL_EXAMPLES", "3000"))
VALUE = {
    "n": 3,
    "f": 1.5,
    "s": "secret",
    "none": None,
    "yes": True,
    "raw": b"\xff",
    "huge": 2**63 + 1,
    "list": [1, 2, 3],
    "map": {"a": 1, "b": None},
    "lines": [{"n": None}, {"n": 5}, {}],
    "at": datetime(2026, 3, 1, 23, 30, 5, 7000, tzinfo=UTC),
    "long": timedelta(minutes=90),
}


def evaluate(text, value=VALUE):
    return compile_cel_value(text).evaluate({"value": value})


@pytest.mark.parametrize(
    "text",
    [
        "size('café') == 4 && 'café'.size() == 4 && size(bytes('café')) == 5",
        "type(value.n) == int && type(value.huge) == uint && type(null) == null_type && type(int) == type",
        "value.?a.?b.orValue(0) == 0 && value.?none.?b.orValue(1) == 1 && value.?map.a.value() == 1",
        "value.?n.orValue(value.missing) == 3 && value.?x.or(value.?n).hasValue() && !value.list[?3].hasValue()",
        "{?'a': value.?x, ?'b': value.?n} == {'b': 3} && [?value.?none, 1] == [1]",
        "'ÄB'.lowerAscii() == 'Äb' && 'äb'.upperAscii() == 'äB' && ' a\\n'.trim() == 'a'",
        "'a,b'.split(',') == ['a', 'b'] && 'ab'.split('') == ['a', 'b'] && ['a', 'b'].join('-') == 'a-b'",
        "'café'.substring(3) == 'é' && 'éa'.indexOf('a') == 1 && 'aaa'.replace('a', 'b', 2) == 'bba'",
        "'café'.charAt(3) == 'é' && 'a'.charAt(1) == '' && 'a.b.c'.lastIndexOf('.') == 3 && 'a'.lastIndexOf('b') == -1",
        "'a.b.c'.lastIndexOf('.', 2) == 1 && 'a.b.c'.indexOf('.', 2) == 3 && 'abc'.split('', 2) == ['a', 'bc']",
        "'a:b:c'.split(':', 2) == ['a', 'b:c'] && 'a:b'.split(':', 0) == [] && 'a:b'.split(':', -1) == ['a', 'b']",
        "[1, 2].sum() == 3 && [0.5, 1].sum() == 1.5 && [].sum() == 0",
        "value.n * 1.5 == 4.5 && value.f * 2 == 3 && value.n / 2 == 1 && -7 / 2 == -3 && -7 % 2 == -1",
        "value.huge - 2u == 9223372036854775807 && -9223372036854775808 < 0 && 0x1F == 31 && 1.0 / 0.0 > 1e300",
        "true != 1 && [true] != [1] && !(1 in [true]) && 1 in [1.0] && {'a': 1} == {'a': 1u}",
        r"""'\101\x41\u00e9\'' == "AAé'" && r'\d' == '\\d' && '''a'b''' == "a'b" && b'\xffé' == value.raw + b'é'""",
        "value.at.getDate() == 1 && value.at.getDate('Europe/Berlin') == 2 && value.at.getHours('-01:30') == 22",
        "timestamp('2026-03-02T00:30:05.007+01:00') == value.at && int(timestamp(5)) == 5",
        "duration('-1.5h') + value.long == duration('0') && string(value.long) == '5400s'",
        "value.list.all(x, value.list.exists(x, x == 3) && x > 0) && value.list.map(value, value)[0] == 1",
        "(value.missing || true) && !(value.missing && false) && [0, 1].exists(x, 1 / x == 1)",
        "!(true in {1: 0}) && !(0 in {false: 0}) && {1: 0} != {true: 0} && !{1: 0}[?true].hasValue() && {1: true}[1u]",
        "9007199254740993 == 9007199254740992.0 && 9007199254740993 <= 9007199254740992.0",
        "9007199254740993 in [9007199254740992.0] && 9007199254740993 != 9007199254740992",
        "1 + // a comment\n 2 * 3 == 7",
        " || ".join(["false"] * 2000) + " || true",
    ],
    ids=lambda text: text[:30],
)
def test_these_are_true(text):
    assert evaluate(text) is True


@pytest.mark.parametrize(
    ("text", "result"),
    [
        ("has(value.none) && value.none == null", True),
        ("value != null && has(value.none) && value.none > 100", False),
        ("has(value.none) && value.none.id == 1", False),
        ("has(value.none) && has(value.none.id)", False),
        ("has(value.none) && value.missing > 1 && value['none'] > 1", False),
        ("!has(value.none) || value.none > 100", True),
        ("value.lines.filter(line, has(line.n) && line.n > 1)", [{"n": 5}]),
        ("[has(value.none) ? value.none * 2 : 0, has(value.none), value.map]", [0, True, {"a": 1, "b": None}]),
    ],
)
def test_has_guards_against_null_and_changes_nothing_else(text, result):
    assert evaluate(text) == result


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("value.none > 100", "> can't be applied to null and int"),
        ("has(value.s) && value.s > 100", "> can't be applied to string and int"),
        ("has(value.none) ? value.typo : 0", "typo is missing"),
        ("has(value.none) && value.none == null && value.s > 1", "> can't be applied to string and int"),
        ("has(value.none) && value.map.b > 1", "> can't be applied to null and int"),
        ("value.list[value.s]", "the search for a key can't be applied to list and string"),
        ("{'a': 1, 'a': 2}", "a map contains the same key twice"),
        (
            "timestamp('2026-03-01T00:00:00.000000100Z')",
            "timestamp was called with a value that is invalid or out of range",
        ),
        ("duration('1500ns')", "duration was called with a value that is invalid or out of range"),
        ("value.none.id", "the search for id can't be applied to null"),
        ("value.map[value.s]", "a key is missing"),
        ("value.list[-1]", "an element is missing"),
        ("int(value.s)", "int was called with a value that is invalid or out of range"),
        ("value.at.getHours(value.s)", "getHours was called with a value that is invalid or out of range"),
        ("'a'.matches(value.s + '(')", "matches was called with a value that is invalid or out of range"),
        ("9223372036854775807 + 1", "+ has no result: an overflow, a division by zero or an invalid key"),
        ("[value.?s]", "its result contains a value of the type optional_type, which can't be stored in a record"),
        ("1" + " + 1" * 1500, "the expression or the value is nested too deeply"),
    ],
    ids=lambda text: text[:30],
)
def test_errors_name_the_cause_and_nothing_of_the_record(text, message):
    with pytest.raises(NotEvaluatedError) as caught:
        evaluate(text)
    assert str(caught.value) == message


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("value.a = 1", "column 9: expected an operator"),
        ("true &&\n value.s.lower() == 'a'", "line 2, column 10: there is no function lower"),
        ("size()", "no function size with these arguments"),
        ("has(value['a'])", "requires a field"),
        ("value.s.matches('(?=a)')", "invalid regular expression"),
        ("value.list.all(x, true) && x", "x doesn't exist here"),
        ("value.currency == USD", 'write value.USD for a field, or "USD" for a string'),
        ("value.a = 1", "did you mean =="),
        ("(value.a > 1 AND value.b > 1)", "did you mean &&"),
        ("9223372036854775808", "out of range"),
        (r"'\d'", "invalid escape"),
        ("'open", "expected a value"),
        ("(" * 2000, "nested too deeply"),
    ],
    ids=lambda text: text[:30],
)
def test_mistakes_are_refused_before_any_record(text, message):
    with pytest.raises(ValueError, match=message):
        compile_cel_value(text)


@pytest.mark.parametrize("call", ["value.s.lower() == 'a'", "size() == 1", "value.s.matches('(?=a)')"])
def test_a_released_selection_with_a_call_that_can_only_fail_still_runs(call):
    expression = compile_cel(f"value.n == 3 || {call}")
    assert expression.mistake.startswith("line 1, column ")
    assert expression.evaluate({"value": VALUE}) is True
    with pytest.raises(NotEvaluatedError):
        expression.evaluate({"value": {**VALUE, "n": 4}})


@pytest.mark.parametrize("pattern", [r"\u00e9", "(?x) a", r"\p{Alphabetic}", "a{1001}"])
def test_a_pattern_that_only_earlier_releases_could_match_is_refused_and_not_left_to_on_error(pattern):
    with pytest.raises(ValueError, match="invalid regular expression"):
        compile_cel(f"key.matches(r'{pattern}')")


@pytest.mark.parametrize(
    "text",
    [
        "value.list.all(x, " * 30 + "true" + ")" * 30 + " || true",
        "[value.s]" + ".map(a, a + a)" * 60,
        "[value.list]" + ".map(a, a + a)" * 60,
        "[value.s]" + ".map(a, a.replace('', a))" * 9,
        "[value.s]" + ".map(a, a.split('').join(a))" * 9,
        "[1]" + ".map(a, [a, a])" * 60,
        "value.list.map(x, " * 4 + "[" * 30 + "x" + "]" * 30 + ")" * 4 + ".size()",
        "[1]" + ".map(a, {1: a, 2: a})" * 60 + ".all(a, a == a)",
    ],
    ids=lambda text: text[:40],
)
def test_no_expression_takes_time_or_memory_without_end(text, monkeypatch):
    monkeypatch.setattr(expressions, "MOST_STEPS", 20_000)
    with pytest.raises(TooCostlyError):
        evaluate(text)


def test_a_long_list_is_within_the_limit():
    assert evaluate("value.all(x, x >= 0)", list(range(100_000))) is True


LEAVES = [f"value.{name}" for name in (*VALUE, "missing")]
LEAVES += ["0", "1", "-2", "2u", "2.0", "1e21", "'a'", "'3'", "''", "true", "false", "null", "b'a'", "[]"]


def test_any_text_is_an_expression_or_is_refused_with_its_place():
    chance, refusals = random.Random(2), []  # noqa: S311 - the same in each run
    words = [*LEAVES, *"()[]{}.,?:!-'\"\\é", "has(", ".map(x,", "optional", ".or(", "r", "&&", "in", "size("]
    for _ in range(DRAWN):
        try:
            evaluate("".join(chance.choices(words, k=chance.randrange(7))))
        except NotEvaluatedError:
            continue
        except ValueError as error:
            refusals.append(str(error))
    assert refusals
    assert all(refusal.startswith("line 1, column ") for refusal in refusals)
