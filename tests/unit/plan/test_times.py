"""Times are parsed and converted, and a number is taken for a time only where it is a likely one."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.plan.times import format_rfc3339, guess_time, parse_zoned_time, round_to_ms, truncate_to_ms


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


@pytest.mark.parametrize(("microsecond", "truncated", "rounded"), [(0, 0, 0), (1400, 1, 1), (1600, 1, 2)])
def test_a_fraction_of_a_millisecond_is_dropped_or_rounded(microsecond, truncated, rounded):
    time = datetime(2024, 2, 1, microsecond=microsecond, tzinfo=UTC)
    assert truncate_to_ms(time) == 1706745600000 + truncated
    assert round_to_ms(time) == 1706745600000 + rounded


@pytest.mark.parametrize(
    ("text", "default_zone", "time"),
    [
        ("2024-02-01T10:00:00+02:00", None, datetime(2024, 2, 1, 8, tzinfo=UTC)),
        ("2024-02-01T10:00:00+02:00", UTC, datetime(2024, 2, 1, 8, tzinfo=UTC)),
        ("2024-02-01T10:00:00", UTC, datetime(2024, 2, 1, 10, tzinfo=UTC)),
        ("2024-02-01T10:00:00", None, None),
        ("2024-02-31T10:00:00Z", UTC, None),
        ("", UTC, None),
    ],
)
def test_a_time_is_parsed_only_if_it_is_valid_and_its_zone_is_known(text, default_zone, time):
    assert parse_zoned_time(text, default_zone) == time
