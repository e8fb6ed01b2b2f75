"""The rate at which a group consumes, and the rate at which its records arrive.

A committed offset is the consumer's position only at the moment of the commit: in between, the lag of the fastest
consumer grows. So each partition is measured from commit to commit, and by the clock only once a commit is overdue.
"""

from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from itertools import pairwise
from typing import Final, NamedTuple

from sluice.plan.group.lag import Lag, Lags, PartitionEnds
from sluice.plan.kafka_types import TopicPartition

LONGEST_WINDOW: Final = timedelta(minutes=30)
"""Longest time over which a pace is measured."""
QUIET: Final = timedelta(minutes=10)
"""Time without a new record after which slowing producers can't lower a partition's lag."""
_SHORTEST: Final = timedelta(seconds=5)
"""Least time between two samples that are compared."""
LONGEST_GAP: Final = timedelta(minutes=2)
"""Time between two scans after which the earlier samples are dropped: commits in between weren't seen."""
_LONGEST_PATIENCE: Final = timedelta(minutes=15)
"""A commit is overdue after twice the group's recent interval, and after this time at the latest."""


class GroupRates(NamedTuple):
    """Records a second that arrived for a group and that it consumed, measured from ``since`` on."""

    arrived: float
    consumed: float
    since: datetime

    @property
    def falling(self) -> bool:
        """Whether the lag falls."""
        return self.consumed > self.arrived


class _Sample(NamedTuple):
    """A partition in one scan; ``fresh``: the group has just committed, or has no lag."""

    at: datetime
    end: int
    offset: int | None
    lag: Lag
    fresh: bool


class GroupProgress:
    """Recent offsets of one group's partitions, from which its rates of arrival and consumption are computed."""

    def __init__(self) -> None:
        self._samples: dict[TopicPartition, list[_Sample]] = {}

    def add_scan(
        self,
        lags: Lags,
        committed: Mapping[TopicPartition, int],
        ends: Mapping[TopicPartition, PartitionEnds],
        now: datetime,
    ) -> None:
        """Add a sample of each partition. Its history restarts after a Rewind, and when its lag isn't known."""
        before, self._samples = self._samples, {}
        for place, lag in lags.items():
            samples, offset = before.get(place, []), committed.get(place)
            end = ends[place].end if place in ends else 0
            if samples and not _continues(samples[-1], end, offset, lag, now):
                samples = []
            # A sample is fresh if it shows the consumer's real position: the group has just committed, or has no lag.
            fresh = not samples or samples[-1].offset != offset or lag.records == 0
            self._samples[place] = [sample for sample in samples if now - sample.at <= LONGEST_WINDOW]
            self._samples[place].append(_Sample(now, end, offset, lag, fresh))

    def list_growing(self) -> list[TopicPartition] | None:
        """The partitions whose lag slower producers would lower; None until all were measured twice."""
        if not self._samples or any(row[-1].at - row[0].at < _SHORTEST for row in self._samples.values()):
            return None
        return [
            place
            for place, samples in self._samples.items()
            if not samples[-1].lag.blocked and _look_back(samples, samples[-1].at - QUIET).end < samples[-1].end
        ]

    def lags_at_commits(self, places: Sequence[TopicPartition]) -> dict[TopicPartition, Lag]:
        """The lag at the latest commits, or the present one where a commit is overdue."""
        return {place: _usable_samples(self._samples[place])[-1].lag for place in places}

    def pace(self, places: Sequence[TopicPartition], window: timedelta) -> GroupRates | None:
        """Arrival and consumption rates over about ``window``, up to the latest commits; None without a partition."""
        arrived, consumed, starts = 0.0, 0.0, []
        for place in places:
            samples = _usable_samples(self._samples[place])
            last = samples[-1]
            first = _look_back(samples, last.at - window)
            seconds = max(last.at - first.at, _SHORTEST).total_seconds()
            arrived += (last.end - first.end) / seconds
            # The group has consumed what has arrived, plus the amount by which its lag has shrunk.
            consumed += (last.end - first.end + (first.lag.records or 0) - (last.lag.records or 0)) / seconds
            starts.append(first.at)
        return GroupRates(arrived, consumed, min(starts)) if starts else None


def _continues(last: _Sample, end: int, offset: int | None, lag: Lag, now: datetime) -> bool:
    known = lag.records is not None and last.lag.records is not None
    return known and end >= last.end and (offset or 0) >= (last.offset or 0) and abs(now - last.at) <= LONGEST_GAP


def _usable_samples(samples: Sequence[_Sample]) -> Sequence[_Sample]:
    """The samples that tell the consumer's position: those at commits, or all if the next commit is overdue."""
    fresh = [sample for sample in samples if sample.fresh]
    interval = max((later.at - earlier.at for earlier, later in pairwise(fresh[-4:])), default=None)
    overdue = interval is None or samples[-1].at - fresh[-1].at > min(2 * interval, _LONGEST_PATIENCE)
    return samples if overdue else fresh


def _look_back(samples: Sequence[_Sample], time: datetime) -> _Sample:
    """The last sample up to a time, or else the first."""
    return next((sample for sample in reversed(samples) if sample.at <= time), samples[0])
