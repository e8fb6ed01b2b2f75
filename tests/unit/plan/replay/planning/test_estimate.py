"""What a few batches say about a whole range."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.api.replay import ReplayJobSpec
from sluice.plan.replay.planning.estimate import SampledBatch, estimate_replay, spread_samples


def spec(**changes: Any) -> ReplayJobSpec:
    said = {"clusterRef": {"name": "c"}, "source": {"topic": "a"}, "target": {"topic": "b"}, **changes}
    return ReplayJobSpec.model_validate(said)


@given(st.lists(st.integers(0, 50), min_size=1, max_size=20), st.integers(1, 20))
def test_places_lie_in_their_ranges_in_order_and_none_comes_twice(sizes: list[int], count: int) -> None:
    places = spread_samples(sizes, count)
    assert len(places) == min(count, sum(sizes))
    assert all(0 <= offset < sizes[number] for number, offset in places)
    assert places == sorted(set(places))


def test_large_ranges_are_looked_at_more_often() -> None:
    assert [number for number, _ in spread_samples([10, 1_000, 0, 3_000], 8)] == [1, 1, 3, 3, 3, 3, 3, 3]


def test_what_is_left_out_and_what_is_missing_count() -> None:
    whole = SampledBatch(offsets=100, records=100, taken=100, invalid=0, bytes=5_000, time_ms=0)
    half = SampledBatch(offsets=100, records=50, taken=25, invalid=5, bytes=2_000, time_ms=0)
    found = estimate_replay(spec(), 10_000, 1, [whole, half])
    assert (found.records, found.bytes, found.invalid, found.looked_at) == (6_250, 300_000, 250, 150)


@pytest.mark.parametrize(
    ("pace", "seconds"),
    [
        (None, 1),
        ({"recordsPerSecond": 100}, 100),
        ({"bytesPerSecond": 2_000}, 250),
        ({"original": {"factor": 2}}, 1_800),
        ({"original": {"longestGapSeconds": 5}}, None),
    ],
)
def test_the_slowest_of_all_limits_says_how_long_it_takes(pace: dict[str, Any] | None, seconds: int | None) -> None:
    looks = [
        SampledBatch(offsets=100, records=100, taken=100, invalid=0, bytes=5_000, time_ms=time_ms)
        for time_ms in (0, 3_600_000)
    ]
    assert estimate_replay(spec(**({"pace": pace} if pace else {})), 10_000, 1, looks).seconds == seconds


def test_expressions_take_longer_and_workers_share() -> None:
    looks = [SampledBatch(offsets=100, records=100, taken=1, invalid=0, bytes=5_000, time_ms=0)]
    asked = spec(select={"value": {"cel": "value.a > 1"}})
    one, four = (estimate_replay(asked, 10_000_000, workers, looks).seconds for workers in (1, 4))
    assert one is not None
    assert four is not None
    assert one > 600
    assert four == pytest.approx(one / 4, abs=1)


def test_of_nothing_nothing_is_expected() -> None:
    found = estimate_replay(spec(), 100, 1, [])
    assert (found.records, found.bytes, found.seconds) == (0, 0, 0)
