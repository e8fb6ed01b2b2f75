"""Lists of positions, as ``group dismiss --only`` reads them."""

from contextlib import suppress

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from sluice.plan.browse.position_ranges import parse_position_list
from sluice.plan.offset_ranges import OffsetRanges
from sluice.plan.replay.chosen_positions import collect_offsets, format_positions


def read(text):
    return format_positions(collect_offsets(parse_position_list(text, "orders-dlq")))


@pytest.mark.parametrize(
    ("text", "positions"),
    [
        ("0:3", ["0:3"]),
        ("1:4, 0:7-9,0:3,", ["0:3", "0:7-9", "1:4"]),
        ("0:3\n0:4\n0:4\n", ["0:3-4"]),
        ("0:7-0:9 1:1..2", ["0:7-9", "1:1-2"]),
        ("orders-dlq/0:7-9", ["0:7-9"]),
        ("orders-dlq/0:7-orders-dlq/0:9", ["0:7-9"]),
        ("orders-dlq-0, offset 5", ["0:5"]),
    ],
)
def test_positions_are_read_as_people_type_and_paste_them(text, positions):
    assert read(text) == positions


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (" , ", "the list is empty"),
        ("0:3,5", "5 isn't a position"),
        ("0:3-", "0:3- isn't a position"),
        ("0:9-7", "ends before it starts"),
        ("0:1-1:4", "includes two partitions"),
        ("from=orders/2:17", "use the position of the dead letter in orders-dlq"),
    ],
)
def test_anything_else_is_an_error_with_its_cause(text, problem):
    with pytest.raises(ValueError, match=problem):
        read(text)


@settings(max_examples=100, derandomize=True)
@given(st.dictionaries(st.integers(0, 30), st.sets(st.integers(0, 40), min_size=1), min_size=1))
def test_printed_positions_are_read_back_as_the_same_offsets(chosen):
    offsets = {number: OffsetRanges.of((one, one + 1) for one in some) for number, some in chosen.items()}
    assert collect_offsets(parse_position_list(", ".join(format_positions(offsets)), "t")) == offsets


@settings(max_examples=200, derandomize=True)
@given(st.text("019:-.,/ t\n", max_size=14))
def test_any_text_gives_positions_or_a_value_error(text):
    with suppress(ValueError):
        positions = parse_position_list(text, "t")
        assert positions
        assert all(str(position.offset) in text and position.offset <= position.last for position in positions)
