"""The end of a range by time: no transaction marker and no record dated ahead hides records behind it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.records.offset_at_time import RecordTimes, sample_offsets
from sluice.plan.replay.planning.range_end import RangeTail, find_range_tail

TO = 1000
LATE = TO + 100
LATER = TO + 500


def stretch(start: int, end: int, *times: int, complete: bool = True) -> RecordTimes:
    return RecordTimes(start, end, range(start, start + len(times)), times, complete)


def test_a_rest_that_was_read_whole_has_an_exact_end() -> None:
    behind = stretch(10, 14, LATER, 5, 999, TO)
    assert find_range_tail(10, 14, TO, LATE, behind, ()) == RangeTail(13, certain=True)


def test_a_rest_without_records_of_the_range_ends_at_the_first_candidate() -> None:
    assert find_range_tail(10, 12, TO, LATE, stretch(10, 12, LATER, LATER), ()) == RangeTail(10, certain=True)


def test_one_earlier_record_further_on_makes_it_read_everything() -> None:
    behind, sample = stretch(10, 12, LATER, LATER), stretch(500, 501, 7)
    assert find_range_tail(10, 900, TO, LATE, behind, [sample]) == RangeTail(900, early=(500, 7))


def test_later_records_wherever_it_looks_end_the_range_and_leave_a_doubt() -> None:
    behind, sample = stretch(10, 12), stretch(500, 502, LATER, LATER)
    assert find_range_tail(10, 900, TO, LATE, behind, [sample]) == RangeTail(10, next_ms=LATER)


def test_a_marker_is_no_end_where_records_behind_it_are_not_late_enough() -> None:
    behind = stretch(11, 13, TO, TO)
    assert find_range_tail(10, 900, TO, LATE, behind, [stretch(500, 501, TO)]) == RangeTail(900)
    assert find_range_tail(10, 900, TO, LATE, behind, [stretch(500, 502, LATE, LATER)]) == RangeTail(500, next_ms=LATE)


def test_one_record_dated_ahead_of_all_others_is_no_end() -> None:
    assert find_range_tail(10, 900, TO, LATE, stretch(10, 12, LATER, TO), [stretch(500, 501, TO)]) == RangeTail(900)


@pytest.mark.parametrize("behind", [None, stretch(10, 12, LATER)])
def test_a_rest_that_cannot_be_looked_at_is_read(behind: RecordTimes | None) -> None:
    assert find_range_tail(10, 900, TO, LATE, behind, ()).end == 900


def test_a_batch_that_only_its_header_tells_of_is_no_proof() -> None:
    found = find_range_tail(10, 12, TO, LATE, stretch(10, 12, LATER, complete=False), [stretch(11, 12, LATER)])
    assert not found.certain


@given(st.integers(0, 10**12), st.integers(0, 10**12), st.integers(2, 40))
def test_samples_lie_all_over_the_rest_and_include_its_last_offset(start: int, length: int, count: int) -> None:
    found = sample_offsets(start, start + length, count)
    assert len(found) <= count
    assert all(start <= offset < start + length for offset in found)
    assert (found[-1:] == [start + length - 1]) is (length > 0)
    gaps = [after - before for before, after in zip([start, *found], found, strict=False)]
    assert all(gap <= length // (count - count // 2) + 1 for gap in gaps)
