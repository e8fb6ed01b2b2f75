"""How fast a worker may write."""

from itertools import combinations_with_replacement
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from sluice.worker.pace.pauses import LagRule
from sluice.worker.pace.rate import RateLimit, Rates
from sluice.worker.pace.records_and_bytes_limiter import MaximumRate

TRANSACTIONS = st.lists(
    st.tuples(st.floats(0.01, 0.5), st.sampled_from([0, 0.1, 0.5, 20]), st.floats(0, 1)), min_size=1, max_size=30
)
"""The size of each transaction's batches, its duration, and when in that time consumers get the one before it."""


class Clock:
    """A clock that moves when it is told to."""

    def __init__(self) -> None:
        self.now = 100.0

    def __call__(self) -> float:
        return self.now


def write_transaction(limit: RateLimit, clock: Clock, batch_seconds: float, duration: float) -> float:
    """Wait as told, fill a transaction and commit it. Returns the seconds of the pace that it has."""
    clock.now += limit.wait()
    written = 0.0
    while not limit.is_full and limit.admit(batch_seconds):
        written += batch_seconds
    clock.now += duration
    limit.end_transaction()
    return written


@given(TRANSACTIONS)
def test_consumers_never_get_more_than_two_seconds_ahead_however_slow_commits_are(transactions) -> None:
    clock = Clock()
    limit = RateLimit(clock=clock)
    sizes, readable_at = [], []
    for batch_seconds, duration, delay in transactions:
        sizes.append(write_transaction(limit, clock, batch_seconds, duration))
        if readable_at:
            readable_at[-1] = clock.now - duration * delay
        readable_at.append(clock.now)
    for first, last in combinations_with_replacement(range(len(sizes)), 2):
        assert sum(sizes[first : last + 1]) <= readable_at[last] - readable_at[first] + 2


@pytest.mark.parametrize("duration", [0, 0.2, 0.5])
def test_the_time_of_commits_does_not_lower_the_pace(duration: float) -> None:
    clock = Clock()
    limit, began = RateLimit(clock=clock), clock.now
    written = sum(write_transaction(limit, clock, 0.5, duration) for _ in range(100))
    assert clock.now - began <= written


def test_a_record_that_is_larger_than_the_pace_is_written_alone_and_waited_for() -> None:
    clock = Clock()
    limit = RateLimit(clock=clock)
    assert write_transaction(limit, clock, 60, 0) == 60
    assert limit.wait() == pytest.approx(59.5)


def test_without_a_file_nothing_waits() -> None:
    limit = RateLimit()
    assert limit.maximum_rate is None
    assert limit.admit(0.0)
    limit.end_transaction()
    assert limit.wait() == 0


def test_a_worker_has_its_part_of_the_whole_and_follows_a_change_in_its_next_session(tmp_path: Path) -> None:
    file, clock = tmp_path / "pace.json", Clock()
    file.write_text(Rates(bytes=100).to_json())
    limit = RateLimit(file, part=0.25, clock=clock)
    assert limit.maximum_rate == MaximumRate(None, 25)
    write_transaction(limit, clock, 1000, 0)
    file.write_text(Rates(records=400, bytes=50_000).to_json())
    clock.now += 2
    assert limit.wait() > 900
    assert limit.has_new_maximum_rate
    limit.begin_session()
    assert (limit.maximum_rate, limit.has_new_maximum_rate) == (MaximumRate(100, 12_500), False)
    assert limit.wait() == pytest.approx(0.5)
    file.unlink()
    limit.begin_session()
    assert limit.maximum_rate is None


def test_a_transaction_whose_end_is_in_doubt_counts() -> None:
    limit = RateLimit(clock=Clock())
    limit.admit(3)
    limit.begin_session()
    assert limit.wait() == pytest.approx(2.5)


def test_what_makes_it_hold_is_the_same_for_each_worker_and_may_come_and_go(tmp_path: Path) -> None:
    file, clock = tmp_path / "pace.json", Clock()
    rule = LagRule("billing", ("orders", "refunds"), 1000, 500)
    file.write_text(Rates(records=100, lag=rule, throttled=True).to_json())
    limit = RateLimit(file, part=0.25, clock=clock)
    assert limit.gate.rule == rule
    assert limit.wait() > 0
    limit.gate.note_lag(0, 1, 0, clock.now)
    limit.gate.note_sent(250)
    assert limit.wait() == 0
    limit.gate.note_sent(1)
    assert limit.wait() > 0, "the others have the rest of the thousand"
    limit.gate.note_lag(251, 1, 251, clock.now)
    assert limit.wait() == 0
    limit.throttled(4000)
    assert limit.wait() > 0
    file.write_text(Rates(records=100).to_json())
    clock.now += 2
    assert limit.wait() == 0
    assert limit.gate.rule is None


@pytest.mark.parametrize(
    "bad", ['{"lag": {"group": "g"}}', '{"lag": 5}', '{"records": 0}', '{"records": "x"}', '{"rows": 5}', "[]", "{"]
)
def test_what_cannot_be_read_changes_nothing(tmp_path: Path, bad: str) -> None:
    file, clock = tmp_path / "pace.json", Clock()
    file.write_text(Rates(records=1).to_json())
    limit = RateLimit(file, clock=clock)
    file.write_text(bad)
    clock.now += 2
    limit.begin_session()
    assert limit.maximum_rate == MaximumRate(1, None)
