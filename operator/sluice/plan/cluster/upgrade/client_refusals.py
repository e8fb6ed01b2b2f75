"""Finds *refusals*: lasting client failures on an upgraded broker that neither its past nor other brokers explain.

Clients back off after a failure, so four errors in a minute can mean that a group is dead. Therefore a refusal is
recognized by its persistence, and not by a share of the requests.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import pairwise
from statistics import median
from typing import Final, NamedTuple

from sluice.plan.cluster.upgrade.client_counters import ClientFailure, FailureKind, count_failures
from sluice.plan.cluster.upgrade.client_samples import PARTS, ClientSample
from sluice.plan.text import format_count, join_alternatives

_FAR_ABOVE: Final = 3
"""The factor by which a refusal exceeds the rate that is to be expected on the broker."""
_FEWEST_FAILURES: Final = 3

Rates = Mapping[str, float]
"""Failures a second, by `ClientFailure.key`."""


class _CounterInterval(NamedTuple):
    """The time between two readings of a broker's counters."""

    start: float
    seconds: float
    failures: Counter[ClientFailure]

    def overlaps(self, start: float, end: float) -> bool:
        """Whether at least a quarter of this interval lies in a period."""
        return min(end, self.start + self.seconds) - max(start, self.start) >= self.seconds / 4


class ClientRefusal(NamedTuple):
    """A lasting failure on an upgraded broker. ``listeners`` are those on which the refused clients may be."""

    broker: int
    failure: ClientFailure
    occurrences: int
    seconds: float
    listeners: Sequence[str]

    def describe(self) -> str:
        """The refusal in words, with its listener and its error."""
        failure = self.failure
        # Kafka counts an error for each partition in a response, so the number of requests is unknown.
        errors = format_count(self.occurrences, f"{failure.error} error")
        what = {
            FailureKind.LOGIN: f"counted {format_count(self.occurrences, 'failed login')} or TLS handshakes",
            FailureKind.CLOSED: f"counted {format_count(self.occurrences, 'closed connection')}",
            FailureKind.REJECTED: f"rejected about {format_count(self.occurrences, 'new connection')}",
            FailureKind.ERROR: f"returned {errors} for {failure.place} requests",
        }[failure.kind]
        where = f" on listener {join_alternatives(self.listeners)}" if self.listeners else ""
        return f"broker {self.broker} {what}{where} in {self.seconds:.0f} s"


def measure_failure_rates(samples: Sequence[ClientSample], broker: int) -> Rates | None:
    """A broker's rates of client failures in the samples; None if its counters weren't read twice."""
    intervals = _list_intervals(samples, broker)
    if not intervals:
        return None
    seconds, failures = _add_up(intervals)
    return {failure.key: count / seconds for failure, count in failures.items()}


def find_refusals(
    samples: Sequence[ClientSample], upgraded: Iterable[int], unchanged: Collection[int], earlier: Mapping[int, Rates]
) -> list[ClientRefusal]:
    """The refusals of the ``upgraded`` brokers that last through the samples.

    ``unchanged`` are the ids of the brokers without the change, and ``earlier`` has all brokers' rates before it.
    """
    present = {other: rates for other in unchanged if (rates := measure_failure_rates(samples, other)) is not None}
    return [refusal for broker in upgraded for refusal in _find_own_refusals(samples, broker, earlier, present)]


def _find_own_refusals(
    samples: Sequence[ClientSample], broker: int, earlier: Mapping[int, Rates], present: Mapping[int, Rates]
) -> list[ClientRefusal]:
    """The refusals of one broker. ``present`` has the rates of the unchanged brokers in the samples."""
    intervals = _list_intervals(samples, broker)
    if not intervals:
        return []
    parts = [_add_up(part) for part in _split(intervals)]
    seconds, failures = _add_up(intervals)
    refusals = []
    for failure, count in sorted(failures.items()):
        limit = _FAR_ABOVE * _expect_rate(failure.key, broker, earlier, present)
        is_lasting = all(in_part[failure] > limit * length for length, in_part in parts)
        if is_lasting and count >= _FEWEST_FAILURES:
            refusals.append(ClientRefusal(broker, failure, count, seconds, _list_listeners(samples, broker, failure)))
    # A failed login also closes its connection.
    with_logins = {one.failure.place for one in refusals if one.failure.kind is FailureKind.LOGIN}
    return [
        one for one in refusals if one.failure.kind is not FailureKind.CLOSED or one.failure.place not in with_logins
    ]


def _expect_rate(key: str, broker: int, earlier: Mapping[int, Rates], present: Mapping[int, Rates]) -> float:
    """The rate that a broker would have without the change: its own earlier one, or that of the unchanged brokers.

    A client that has always failed follows its leader or coordinator. So the failures that have disappeared from the
    unchanged brokers may have moved to this one.
    """
    moved = sum(earlier.get(other, {}).get(key, 0.0) - now.get(key, 0.0) for other, now in present.items())
    on_others = median(now.get(key, 0.0) for now in present.values()) if present else 0.0
    return max(earlier.get(broker, {}).get(key, 0.0) + max(0.0, moved), on_others)


def _list_intervals(samples: Sequence[ClientSample], broker: int) -> list[_CounterInterval]:
    """The intervals between consecutive readings of a broker, except across a restart, which resets its counters."""
    readings = [sample.nodes[broker] for sample in samples if broker in sample.nodes]
    intervals = []
    for first, second in pairwise(readings):
        seconds = second.at - first.at
        if first.clients and second.clients and first.started == second.started and seconds > 0:
            failures = count_failures(first.clients, second.clients, seconds)
            intervals.append(_CounterInterval(first.at, seconds, failures))
    return intervals


def _split(intervals: Sequence[_CounterInterval]) -> list[list[_CounterInterval]]:
    """Divide consecutive intervals into parts of the same duration.

    An interval that lies across a border belongs to both parts. Otherwise a part could be so short that it falls
    between two attempts of a refused client.
    """
    length = (intervals[-1].start + intervals[-1].seconds - intervals[0].start) / PARTS
    starts = [intervals[0].start + number * length for number in range(PARTS)]
    parts = [[one for one in intervals if one.overlaps(start, start + length)] for start in starts]
    return [part for part in parts if part]


def _add_up(intervals: Sequence[_CounterInterval]) -> tuple[float, Counter[ClientFailure]]:
    failures: Counter[ClientFailure] = Counter()
    for interval in intervals:
        failures.update(interval.failures)  # unlike `+`, this keeps negative estimates
    return sum(one.seconds for one in intervals), +failures


def _list_listeners(samples: Sequence[ClientSample], broker: int, failure: ClientFailure) -> list[str]:
    """The failure's listener. Kafka doesn't count errors by listener, so any listener with clients may have those."""
    if failure.kind is not FailureKind.ERROR:
        return [failure.place]
    readings = [sample.nodes[broker].clients for sample in samples if broker in sample.nodes]
    return sorted({name for one in readings if one for name, created in one.created.items() if created})
