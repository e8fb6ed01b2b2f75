"""Anomalies in a history, in the terms of Jepsen's tests of Kafka. The functions are pure and use no clients.

Every key is written by one writer, which counts: its values are 0, 1, 2, … in this order. So a log tells by itself what
is missing, doubled or out of order, and the writers only have to remember the exceptions. A history of ten million
records takes 40 MB.
"""

from bisect import bisect_left, bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum


class Anomaly(StrEnum):
    """What can be wrong with acknowledged data."""

    LOST = "acknowledged, and not in the log"
    DUPLICATED = "in the log more than once"
    REORDERED = "after a later record of its key"
    ABORTED = "aborted, and read all the same"
    TORN = "in the log without the rest of its transaction"
    NEVER_WRITTEN = "in the log, and nobody wrote it"
    UNSEEN = "in the log, and never given to the group that has passed it"
    VANISHED = "given to a group, and not in the log any more"
    REWOUND = "a position that was committed, and is gone"


@dataclass(frozen=True)
class Violation:
    """Records (or positions) that one anomaly has befallen; ``where`` is their key or partition."""

    anomaly: Anomaly
    where: str
    numbers: tuple[int, ...]

    def __str__(self) -> str:
        first = ", ".join(map(str, self.numbers[:5]))
        more = f" and {len(self.numbers) - 5:,} more" if len(self.numbers) > 5 else ""
        return f"{self.where}: {first}{more}: {self.anomaly}"


@dataclass
class Journal:
    """What a writer knows of the numbers 0 … ``sent`` - 1, each of which it wrote to all of ``keys``.

    With several keys, each number is a transaction. All that is neither ``aborted`` nor ``unknown`` was acknowledged;
    ``unknown`` may have been written or not, as when the answer got lost.
    """

    keys: tuple[bytes, ...]
    sent: int = 0
    aborted: set[int] = field(default_factory=set)
    unknown: set[int] = field(default_factory=set)

    @property
    def acknowledged(self) -> int:
        """How many records must be there."""
        return (self.sent - len(self.aborted | self.unknown)) * len(self.keys)


@dataclass(frozen=True, slots=True)
class Span:
    """``records`` records that a member of a group was given, at offsets from ``first`` to ``last``."""

    partition: int
    first: int
    last: int
    records: int


@dataclass(frozen=True, slots=True)
class Committed:
    """The group's position in a partition was committed, and Kafka has said so."""

    partition: int
    offset: int


@dataclass(frozen=True, slots=True)
class Began:
    """A member was given a partition, and the position that the group has there (0 if none)."""

    partition: int
    offset: int


GroupEvent = Span | Committed | Began


def judge_log(journals: Iterable[Journal], log: Mapping[bytes, Sequence[int]]) -> list[Violation]:
    """Compare what writers know with the numbers that are in the log for each key, in the log's order."""
    found: list[Violation] = []
    written: set[bytes] = set()
    for journal in journals:
        written.update(journal.keys)
        for key in journal.keys:
            found += _judge_key(journal, key.decode(), log.get(key, ()))
        found += _judge_atomicity(journal, log)
    for key in log.keys() - written:
        found.append(Violation(Anomaly.NEVER_WRITTEN, key.decode(errors="replace"), tuple(log[key])))
    return found


def _judge_key(journal: Journal, key: str, numbers: Sequence[int]) -> list[Violation]:
    wrong: dict[Anomaly, list[int]] = {anomaly: [] for anomaly in Anomaly}
    seen: set[int] = set()
    highest = -1
    for number in numbers:
        if number in seen:
            wrong[Anomaly.DUPLICATED].append(number)
        elif number < highest:
            wrong[Anomaly.REORDERED].append(number)
        elif number >= journal.sent:
            wrong[Anomaly.NEVER_WRITTEN].append(number)
        seen.add(number)
        highest = max(highest, number)
    wrong[Anomaly.ABORTED] = sorted(journal.aborted & seen)
    if len(seen) < journal.sent:
        wrong[Anomaly.LOST] = [
            number
            for number in range(journal.sent)
            if number not in seen and number not in journal.aborted and number not in journal.unknown
        ]
    return [Violation(anomaly, key, tuple(which)) for anomaly, which in wrong.items() if which]


def _judge_atomicity(journal: Journal, log: Mapping[bytes, Sequence[int]]) -> list[Violation]:
    """A transaction whose end is unknown is there as a whole, or not at all; of all others each record is judged."""
    if not journal.unknown or len(journal.keys) < 2:
        return []
    there = Counter(number for key in journal.keys for number in set(log.get(key, ())) & journal.unknown)
    torn = sorted(number for number, keys in there.items() if keys < len(journal.keys))
    return [Violation(Anomaly.TORN, journal.keys[0].decode(), tuple(torn))] if torn else []


def judge_group(
    events: Iterable[GroupEvent], log: Mapping[int, Sequence[int]], stored: Mapping[int, int]
) -> list[Violation]:
    """Compare what a group's members saw, in the order of time, with the offsets that have records in each partition.

    ``stored``: the positions that Kafka has for the group at the end.
    """
    committed: dict[int, int] = {}
    spans: defaultdict[int, list[Span]] = defaultdict(list)
    found = []
    for event in events:
        match event:
            case Committed(partition, offset):
                committed[partition] = max(offset, committed.get(partition, 0))
            case Began(partition, offset) if offset < committed.get(partition, 0):
                found.append(Violation(Anomaly.REWOUND, f"partition {partition}", (committed[partition],)))
            case Span(partition):
                spans[partition].append(event)
    for partition, offset in committed.items():
        if stored.get(partition, 0) < offset:
            found.append(Violation(Anomaly.REWOUND, f"partition {partition}", (offset,)))
    for partition in spans.keys() | log.keys():
        offsets = log.get(partition, ())
        if vanished := [span.first for span in spans[partition] if span.records > _count(offsets, span)]:
            found.append(Violation(Anomaly.VANISHED, f"partition {partition}", tuple(vanished)))
        if unseen := _unseen(spans[partition], offsets):
            found.append(Violation(Anomaly.UNSEEN, f"partition {partition}", tuple(unseen)))
    return found


def _count(offsets: Sequence[int], span: Span) -> int:
    return bisect_right(offsets, span.last) - bisect_left(offsets, span.first)


def _unseen(spans: Iterable[Span], offsets: Sequence[int]) -> list[int]:
    """Offsets that aren't in a span, and those of spans that have more records than were given."""
    missing: list[int] = []
    passed = 0  # how many of the offsets are dealt with
    for span in sorted(spans, key=lambda span: (span.first, span.last)):
        begin, end = bisect_left(offsets, span.first), bisect_right(offsets, span.last)
        missing += offsets[passed:begin]
        if end - begin > span.records:
            missing += offsets[max(passed, begin) : end]
        passed = max(passed, end)
    return [*missing, *offsets[passed:]]


def judge_copy(source: Sequence[tuple[bytes, int]], copy: Sequence[tuple[bytes, int]], where: str) -> list[Violation]:
    """Compare a partition of a replay's source, in the range that was frozen, with that of its target."""
    if list(source) == list(copy):
        return []
    theirs, ours = Counter(source), Counter(copy)
    wrong = {
        Anomaly.LOST: theirs - ours,
        Anomaly.DUPLICATED: Counter({record: count for record, count in (ours - theirs).items() if record in theirs}),
        Anomaly.NEVER_WRITTEN: Counter({record: n for record, n in (ours - theirs).items() if record not in theirs}),
    }
    found = [
        Violation(anomaly, where, tuple(number for _, number in which.elements()))
        for anomaly, which in wrong.items()
        if which
    ]
    if found:
        return found
    moved = [ours[1] for theirs, ours in zip(source, copy, strict=True) if theirs != ours]
    return [Violation(Anomaly.REORDERED, where, tuple(moved))]
