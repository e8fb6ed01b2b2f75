"""The results that ``ClickCounts.java`` must have for a given input, and how its real results differ from them."""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Final, NamedTuple

from bench.applications.application import Comparison

WINDOW_MS: Final = 5000
Result = tuple[str, int]
"""The key and the count of an output record."""


class Click(NamedTuple):
    """An input record. Numbers are unique, and grow within a partition."""

    number: int
    user: str
    partition: int
    timestamp: int


@dataclass(frozen=True)
class CountDifferences:
    """The differences between an output topic and its expected counts. The last record of a key has its count.

    Attributes:
        keys: the number of expected keys.
        too_low: the keys whose count is too low, or that are missing.
        too_high: the keys whose count is too high, or that shouldn't exist.
        uncounted: the sum of what is missing from the counts that are too low.
        overcounted: the sum of the excess of the counts that are too high.
    """

    keys: int
    too_low: int
    too_high: int
    uncounted: int
    overcounted: int


@dataclass(frozen=True)
class InputDifferences:
    """The differences between the input topic and the clicks that Kafka has acknowledged.

    Attributes:
        clicks: the number of distinct clicks in the topic.
        missing: the acknowledged clicks that aren't in the topic. A disaster loses the last ones of each partition.
        skipped: the missing clicks that a later click from the same cluster follows, which no disaster explains.
        duplicated: the records that repeat a click.
    """

    clicks: int
    missing: int
    skipped: int
    duplicated: int


@dataclass(frozen=True)
class ClickTopics:
    """The committed records of the applications' topics. ``user_totals`` is None if that application didn't run."""

    clicks: Sequence[Click]
    teams: Mapping[str, str]
    team_totals: Sequence[Result]
    team_windows: Sequence[Result]
    user_totals: Sequence[Result] | None


def compare_clicks(topics: ClickTopics, acknowledged: Sequence[Collection[Click]], rate: float) -> Comparison:
    """Compare all results with the input.

    Args:
        topics: the topics in the new cluster.
        acknowledged: for each cluster, the clicks that it has acknowledged.
        rate: the clicks per second.
    """
    # A click that the recovery has duplicated is still one click.
    clicks = set(topics.clicks)
    inputs = _compare_input(topics.clicks, acknowledged)
    totals = _compare_counts(topics.team_totals, Counter(topics.teams[click.user] for click in clicks))
    windows = _compare_counts(topics.team_windows, _count_closed_windows(clicks, topics.teams))
    repeated_windows = len(topics.team_windows) - len(dict(topics.team_windows))

    wrong = inputs.missing + totals.too_low + totals.too_high + windows.too_low + windows.too_high + repeated_windows
    lost = inputs.skipped + totals.uncounted + windows.uncounted
    details = {
        "input": asdict(inputs),
        "team_totals": asdict(totals),
        "team_windows": asdict(windows) | {"repeated": repeated_windows},
    }
    if topics.user_totals is not None:
        # At-least-once processing may count too much, but never too little.
        users = _compare_counts(topics.user_totals, Counter(click.user for click in clicks))
        wrong += users.too_low
        lost += users.uncounted
        details["user_totals"] = asdict(users)
    return Comparison(wrong, lost, round(totals.overcounted / rate, 2), details)


def name_window(team: str, timestamp: int) -> str:
    """The key of the final result that includes a click."""
    return f"{team}@{timestamp - timestamp % WINDOW_MS}"


def _count_closed_windows(clicks: Collection[Click], teams: Mapping[str, str]) -> Counter[str]:
    """A window is closed when its partition contains a click of a later window."""
    latest = _find_highest((click.partition, click.timestamp // WINDOW_MS) for click in clicks)
    closed = [click for click in clicks if click.timestamp // WINDOW_MS < latest[click.partition]]
    return Counter(name_window(teams[click.user], click.timestamp) for click in closed)


def _compare_counts(results: Iterable[Result], expected: Counter[str]) -> CountDifferences:
    found = Counter(dict(results))
    too_low = expected - found
    too_high = found - expected
    return CountDifferences(len(expected), len(too_low), len(too_high), too_low.total(), too_high.total())


def _compare_input(records: Sequence[Click], acknowledged: Sequence[Collection[Click]]) -> InputDifferences:
    present = set(records)
    missing = 0
    skipped = 0
    for of_cluster in acknowledged:
        last = _find_highest((click.partition, click.number) for click in of_cluster if click in present)
        absent = [click for click in of_cluster if click not in present]
        missing += len(absent)
        skipped += len([click for click in absent if click.number < last.get(click.partition, 0)])
    return InputDifferences(len(present), missing, skipped, len(records) - len(present))


def _find_highest(values: Iterable[tuple[int, int]]) -> dict[int, int]:
    """The highest value of each partition."""
    return dict(sorted(values))
