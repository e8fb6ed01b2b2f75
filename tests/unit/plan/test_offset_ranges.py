"""Sets of offsets behave as Python's sets do, and their text survives anything that is stored in its place."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.offset_ranges import (
    MOST_RANGES,
    OffsetRanges,
    format_by_partition,
    limit_ranges,
    parse_by_partition,
)

offsets = st.integers(0, 40)
range_sets = st.lists(st.tuples(offsets, offsets), max_size=6).map(OffsetRanges.of) | st.sets(offsets).map(
    lambda some: OffsetRanges.of((offset, offset + 1) for offset in some)
)


def expand(ranges):
    return {offset for start, end in ranges for offset in range(start, end)}


@given(range_sets, range_sets)
def test_union_difference_and_intersection_are_those_of_sets(first, second):
    assert expand(first | second) == expand(first) | expand(second)
    assert expand(first - second) == expand(first) - expand(second)
    assert expand(first & second) == expand(first) & expand(second)
    assert (first == second) == (expand(first) == expand(second))


@given(range_sets, offsets, offsets)
def test_lookups_agree_with_the_offsets(ranges, start, end):
    plain = expand(ranges)
    assert (ranges.count, bool(ranges), start in ranges) == (len(plain), bool(plain), start in plain)
    assert expand(ranges.within(start, end)) == plain & set(range(start, end))
    assert ranges.skip(start) == min(set(range(start, 50)) - plain)
    assert expand(ranges.keep_last(end)) == set(sorted(plain, reverse=True)[:end])


@given(st.dictionaries(offsets, range_sets, max_size=3))
def test_the_stored_form_gives_the_same_offsets(by_partition):
    assert parse_by_partition(format_by_partition(by_partition)) == by_partition


def test_a_range_in_text_includes_its_last_offset():
    assert str(OffsetRanges.of([(9, 10), (3, 5), (5, 6)])) == "3-5,9"


@pytest.mark.parametrize("text", ["5-3", "-1", "1,", "1-2-3", "1 ", "٣", "9" * 5000])
def test_malformed_text_is_an_error(text):
    with pytest.raises(ValueError, match="neither an offset"):
        OffsetRanges.parse(text)


@given(st.text("0123456789,- x", max_size=12))
def test_any_text_gives_offsets_or_an_error(text):
    try:
        ranges = OffsetRanges.parse(text)
    except ValueError:
        return
    assert OffsetRanges.parse(str(ranges)) == ranges


def test_the_most_scattered_partitions_are_left_out_if_not_all_fit():
    def scatter(count):
        return OffsetRanges.of((2 * number, 2 * number + 1) for number in range(count))

    assert limit_ranges({0: scatter(MOST_RANGES - 2), 1: scatter(2)}).keys() == {0, 1}
    assert limit_ranges({0: scatter(MOST_RANGES - 2), 1: scatter(2), 2: scatter(1)}).keys() == {1, 2}
