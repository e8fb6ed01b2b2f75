"""Durations in specs and commands."""

import random
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import TypeAdapter

from harness.simulation.kubernetes.cel import compile_expression
from sluice.api.duration import DURATION, Duration, in_short, is_duration_in_cel, length_in_cel, milliseconds


@given(st.integers(0, 10**13))
def test_a_length_is_written_as_it_is_read(length: int) -> None:
    text = in_short(length)
    assert re.match(DURATION, text)
    assert milliseconds(text) == length


def test_people_read_the_units_that_they_write() -> None:
    assert [in_short(milliseconds(text)) for text in ("400d", "12h", "90m", "1.5h", "36h")] == [
        "400d",
        "12h",
        "1h30m",
        "1h30m",
        "1d12h",
    ]


def test_years_and_weeks_are_read_into_days_and_other_durations_stay_as_they_are() -> None:
    read = TypeAdapter(Duration).validate_python
    assert [read(text) for text in ("7y", "2w", "1y2w3d4h", "36h")] == ["2555d", "14d", "382d4h", "36h"]


@pytest.mark.parametrize("text", ["6M", "6mo", "1y6m", "1w1y", "1.5y", "P30D", "-1", "forever", ""])
def test_months_and_other_notations_are_no_durations(text: str) -> None:
    assert not re.fullmatch(DURATION, text)


def test_the_api_server_and_the_operator_agree_on_drawn_texts_and_the_first_pattern_reads_what_is_stored() -> None:
    part = r"([0-9]+(\.[0-9]+)?(h|m|s|ms))"
    released = re.compile(rf"[0-9]{{1,7}}d{part}*|{part}+")
    is_duration, length = compile_expression(is_duration_in_cel("self")), compile_expression(length_in_cel("self"))
    read, chance = TypeAdapter(Duration).validate_python, random.Random(1)  # noqa: S311 - it has to be repeatable
    numbers, units = ("0", "1", "12", "999", "9999", "1.5", ""), ("y", "w", "d", "h", "m", "s", "ms", "M")
    for _ in range(2000):
        text = "".join(chance.choice(numbers) + chance.choice(units) for _ in range(chance.randrange(1, 5)))
        assert is_duration(v_self=text) or not released.fullmatch(text)
        if is_duration(v_self=text):
            assert abs(length(v_self=text) - milliseconds(text)) <= 1, text  # fractions of a millisecond
            assert released.fullmatch(read(text))
            assert milliseconds(read(text)) == milliseconds(text)
