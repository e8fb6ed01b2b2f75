"""A number is taken for a time only where it is a likely one."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.times import format_rfc3339, guess_time


@pytest.mark.parametrize(
    ("number", "time"),
    [
        (1706745600, "2024-02-01T00:00:00Z"),
        (1706745600000, "2024-02-01T00:00:00Z"),
        (1706745600123, "2024-02-01T00:00:00.123000Z"),
        (1706745600000000, "2024-02-01T00:00:00Z"),
        (1706745600000000000, "2024-02-01T00:00:00Z"),
        (20240201, "2024-02-01T00:00:00Z"),
        (20240231, None),
        (19991231, None),
        (0, None),
        (4711, None),
        (123456789, None),
        (99999999999, None),
        (2**63 - 1, None),
    ],
)
def test_epoch_times_and_dates_of_this_century_are_likely_times(number: int, time: str | None) -> None:
    found = guess_time(number)
    assert (found and format_rfc3339(found)) == time


@given(st.integers(0, 2**63 - 1))
def test_every_offset_has_an_answer(number: int) -> None:
    found = guess_time(number)
    assert found is None or 2000 <= found.year < 2100
