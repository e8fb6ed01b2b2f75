"""The judge of histories finds each anomaly that is put into a good one, and none in a good one."""

from collections.abc import Callable
from dataclasses import dataclass

import pytest
from hypothesis import given
from hypothesis import strategies as st

from harness.chaos.history import (
    Anomaly,
    Began,
    Committed,
    GroupEvent,
    Journal,
    Span,
    judge_copy,
    judge_group,
    judge_log,
)

Log = dict[bytes, list[int]]


@dataclass
class History:
    """A writer's journal, and a log that agrees with it."""

    journal: Journal
    log: Log


@st.composite
def histories(draw: st.DrawFn, *, keys: int = 1) -> History:
    """At least three acknowledged numbers, of which some others are aborted or unknown."""
    names = tuple(b"key-%d" % number for number in range(keys))
    ends = draw(st.lists(st.sampled_from(["acknowledged", "aborted", "there", "not there"]), min_size=1, max_size=30))
    ends = ["acknowledged", *ends, "acknowledged", "aborted", "acknowledged"]
    numbers = {end: {number for number, its in enumerate(ends) if its == end} for end in set(ends)}
    journal = Journal(
        names, len(ends), numbers["aborted"], numbers.get("there", set()) | numbers.get("not there", set())
    )
    written = [number for number, end in enumerate(ends) if end in ("acknowledged", "there")]
    return History(journal, {name: list(written) for name in names})


@given(histories(keys=1), histories(keys=3))
def test_a_good_history_has_no_violations(single: History, transactions: History) -> None:
    assert judge_log([single.journal], single.log) == []
    assert judge_log([transactions.journal], transactions.log) == []


def _lose(log: list[int]) -> None:
    del log[0]


def _double(log: list[int]) -> None:
    log.append(log[0])


def _disorder(log: list[int]) -> None:
    log[0], log[-1] = log[-1], log[0]


def _invent(log: list[int]) -> None:
    log.append(1000)


@pytest.mark.parametrize(
    ("spoil", "anomaly"),
    [
        (_lose, Anomaly.LOST),
        (_double, Anomaly.DUPLICATED),
        (_disorder, Anomaly.REORDERED),
        (_invent, Anomaly.NEVER_WRITTEN),
    ],
)
@given(history=histories())
def test_what_is_done_to_a_log_is_found_and_nothing_else(
    spoil: Callable[[list[int]], None], anomaly: Anomaly, history: History
) -> None:
    spoil(history.log[b"key-0"])
    assert {violation.anomaly for violation in judge_log([history.journal], history.log)} == {anomaly}


@given(histories(keys=2))
def test_an_aborted_record_that_can_be_read_is_found(history: History) -> None:
    number = max(history.journal.aborted)
    for log in history.log.values():
        log.append(number)
        log.sort()
    found = judge_log([history.journal], history.log)
    assert [(violation.anomaly, violation.numbers) for violation in found] == [(Anomaly.ABORTED, (number,))] * 2


def test_half_a_transaction_is_found_also_if_nobody_knows_how_it_ended() -> None:
    journal = Journal((b"a", b"b"), 3, unknown={1})
    whole = {b"a": [0, 1, 2], b"b": [0, 1, 2]}
    assert judge_log([journal], whole) == []
    assert judge_log([journal], {b"a": [0, 2], b"b": [0, 2]}) == []
    (torn,) = judge_log([journal], whole | {b"b": [0, 2]})
    assert (torn.anomaly, torn.numbers) == (Anomaly.TORN, (1,))


def test_records_of_a_key_that_nobody_wrote_are_found() -> None:
    (found,) = judge_log([Journal((b"a",), 1)], {b"a": [0], b"b": [7]})
    assert str(found) == "b: 7: in the log, and nobody wrote it"


def test_acknowledged_is_what_neither_failed_nor_was_aborted() -> None:
    assert Journal((b"a", b"b"), 10, aborted={1, 2}, unknown={3}).acknowledged == 14


OFFSETS = {0: [0, 1, 2, 5, 6, 7]}
"""3 and 4 have no records: they mark ends of transactions."""
SEEN: list[GroupEvent] = [
    Began(0, 0),
    Span(0, 0, 2, 3),
    Committed(0, 3),
    Began(0, 3),
    Span(0, 5, 7, 3),
    Committed(0, 8),
]


def test_a_group_that_was_given_everything_is_fine_also_if_it_was_given_some_twice() -> None:
    assert judge_group(SEEN, OFFSETS, {0: 8}) == []
    assert judge_group([*SEEN, Began(0, 8), Span(0, 1, 5, 3)], OFFSETS, {0: 8}) == []


@pytest.mark.parametrize(
    ("events", "unseen"),
    [
        ([Span(0, 1, 2, 2), Span(0, 5, 7, 3)], (0,)),
        ([Span(0, 0, 2, 3), Span(0, 6, 7, 2)], (5,)),
        ([Span(0, 0, 2, 3)], (5, 6, 7)),
        ([Span(0, 0, 7, 5)], (0, 1, 2, 5, 6, 7)),
        ([], (0, 1, 2, 5, 6, 7)),
    ],
    ids=["at the start", "between", "at the end", "within what it was given", "all"],
)
def test_what_a_group_was_never_given_is_found(events: list[GroupEvent], unseen: tuple[int, ...]) -> None:
    (found,) = judge_group(events, OFFSETS, {})
    assert (found.anomaly, found.numbers) == (Anomaly.UNSEEN, unseen)


def test_what_a_group_was_given_and_is_gone_is_found() -> None:
    (found,) = judge_group([Span(0, 0, 4, 5), Span(0, 5, 7, 3)], OFFSETS, {})
    assert (found.anomaly, found.numbers) == (Anomaly.VANISHED, (0,))
    (found,) = judge_group([Span(1, 3, 3, 1)], {}, {})
    assert found.anomaly == Anomaly.VANISHED


def test_a_committed_position_that_is_gone_is_found_when_the_next_member_begins_and_at_the_end() -> None:
    (found,) = judge_group([*SEEN, Began(0, 3)], OFFSETS, {0: 8})
    assert (found.anomaly, found.numbers) == (Anomaly.REWOUND, (8,))
    (found,) = judge_group(SEEN, OFFSETS, {0: 3})
    assert (found.anomaly, found.numbers) == (Anomaly.REWOUND, (8,))


@given(st.lists(st.tuples(st.sampled_from([b"a", b"b"]), st.integers(0, 9)), min_size=2, unique=True))
def test_a_copy_has_to_be_the_source_and_what_is_wrong_with_it_is_named(source: list[tuple[bytes, int]]) -> None:
    def anomalies(copy: list[tuple[bytes, int]]) -> list[Anomaly]:
        return [violation.anomaly for violation in judge_copy(source, copy, "copy")]

    assert anomalies(source) == []
    assert anomalies(source[1:]) == [Anomaly.LOST]
    assert anomalies([*source, source[0]]) == [Anomaly.DUPLICATED]
    assert anomalies([*source, (b"c", 1)]) == [Anomaly.NEVER_WRITTEN]
    assert anomalies([*source[1:], source[0]]) == [Anomaly.REORDERED]
