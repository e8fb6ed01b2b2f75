"""Comparisons that can't be true because of their types are noted, and others aren't."""

import pytest

from sluice.cel.expressions import compile_cel
from sluice.cel.operations import MISMATCHES

VALUE = {"id": 17, "name": "secret", "none": None, "paid": True, "ids": [None, 17], "mixed": [1, "a"], "map": {"a": 1}}


def note(text):
    compile_cel(text).evaluate({"value": VALUE, MISMATCHES: (found := [])})
    return [str(mismatch) for mismatch in found]


@pytest.mark.parametrize(
    ("text", "types"),
    [
        ("value.id == '17'", "int with string"),
        ("value.name != 17", "string with int"),
        ("value.paid == 'true'", "bool with string"),
        ("value.paid == 1", "bool with int"),
        ("value.ids == 17", "list with int"),
        ("value.ids == [null, '17']", "int with string"),
        ("value.id in ['17', '18']", "int with string"),
        ("value.name in [1, 2.5]", "string with int"),
        ("'17' in value.ids", "string with int"),
        ("17 in value.map", "int with string"),
        ("value.name == b'secret'", "string with bytes"),
        ("value.?id == 17", "optional_type with int"),
    ],
)
def test_a_comparison_of_different_types_is_noted_without_the_values(text, types):
    assert note(text) == [f"{text} compares {types}"]


@pytest.mark.parametrize(
    "text",
    [
        "value.id == 18 || value.id == 18.5 || value.id == 18u || value.id in [1.5] || value.id in []",
        "value.none == 1 || value.id == null || value.none in ['a'] || value.id in [null] || value == null",
        "'b' in value.mixed || 18 in value.ids || 'b' in value.map || value.map[?1].hasValue()",
        "type(value.id) == string && value.id == '17'",
    ],
)
def test_numbers_nulls_and_comparisons_that_arent_reached_are_no_mismatch(text):
    assert note(text) == []


def test_the_first_mismatch_of_a_record_is_quoted_in_one_short_line():
    assert note("value.paid &&\n  (value.id\n == '1' || value.id == '2')") == [
        "value.id == '1' compares int with string"
    ]
    (long,) = note(f"value.id in {[str(number) for number in range(1000)]}")
    assert long.endswith("'15', '… compares int with string")
