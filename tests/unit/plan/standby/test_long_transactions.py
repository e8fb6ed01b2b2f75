"""The list of a primary's long transactions changes rarely, because each change is stored forever."""

from datetime import UTC, datetime, timedelta

from sluice.plan.kafka_types import TransactionDescription
from sluice.plan.standby.transactions import TransactionWatch, describe_long_transactions, track_long_transactions

START = datetime(2027, 1, 1, tzinfo=UTC)


def follow(seconds, find_open):
    """The list after each look, every ten seconds."""
    watch, listed, lists = TransactionWatch(START), None, []
    for second in range(0, seconds, 10):
        ids = find_open(second)
        found = None if ids is None else [TransactionDescription(id_, 1, 0, 60_001, frozenset()) for id_ in ids]
        watch, listed = track_long_transactions(watch, listed, found, START + timedelta(seconds=second))
        lists.append(listed)
    return lists


def count_changes(lists):
    return sum(lists[at] != lists[at - 1] for at in range(1, len(lists)))


def test_a_job_that_rarely_writes_is_listed_whenever_it_does_with_two_changes_an_hour():
    lists = follow(86_400, lambda second: [f"rare-0-{second}"] if second % 300 == 0 else [])
    assert set(lists[::30]) == {("rare-*",)}
    assert count_changes(lists) < 2 * 24 + 12


def test_ids_that_never_repeat_fill_the_list_and_then_change_it_rarely():
    lists = follow(86_400, lambda second: [f"{second}x"])
    assert max(map(len, lists)) == 20
    assert count_changes(lists) < 20 * (24 + 6)
    assert "and possibly others" in describe_long_transactions(max(lists, key=len), can_abort=True)


def test_a_broker_restart_changes_nothing_but_a_lasting_failure_makes_the_list_unknown():
    lists = follow(100, lambda second: None if second else ["job"])
    assert lists == [("job",)] * 6 + [None] * 4
