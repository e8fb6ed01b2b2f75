"""Replays that write to a group's topics. Slower producers don't lower the lag that these cause."""

import json
from collections.abc import Callable, Collection, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.backpressure import Cause
from sluice.api.objects import ConsumerGroup, Key
from sluice.api.replay_pace import LagHold, Pace
from sluice.plan.backpressure.group_rates import LONGEST_GAP, LONGEST_WINDOW, GroupRates
from sluice.plan.group.start_positions import group_id
from sluice.plan.text import name_items
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_SHORTEST: Final = timedelta(seconds=5)
"""Least time between two counts that are compared. A ReplayJob's progress is about two seconds old."""
_TRANSACTIONS_PER_SECOND: Final = 4
"""About the most that a worker commits. Each leaves a marker in its partitions, which counts as an arrived record."""
_SUGGESTED_LAG: Final = 1000
"""The ``lagAbove`` that is suggested for a group whose objective has no ``maxRecords``."""


class WritingReplay(NamedTuple):
    """A Copy or a Redrive, the topics that it writes to, and the number of its workers."""

    key: Key
    topics: Collection[str]
    workers: int


class _Interval(NamedTuple):
    """The records a second that replays wrote between two counts, of which the later one was at ``end``."""

    end: datetime
    rates: Sequence[tuple[WritingReplay, float]]


class ReplayShare(NamedTuple):
    """The most offsets a second that ``replays`` added to a group's topics."""

    rate: float
    replays: tuple[Key, ...]

    def subtract_from(self, pace: GroupRates) -> GroupRates:
        """The group's pace with only the records that didn't come from the replays."""
        return pace._replace(arrived=max(0.0, pace.arrived - self.rate))

    def causes_lag(self, pace: GroupRates) -> bool:
        """Whether the group would catch up without the replays, or most of what arrives is theirs."""
        return self.rate > 0 and self.subtract_from(pace).arrived < max(pace.consumed, self.rate)


class ReplayWrites:
    """The recent writes of all replays to one cluster, from the counts of records in their statuses."""

    def __init__(self) -> None:
        self._counted_at: datetime | None = None
        self._counts: Mapping[Key, int] = {}
        self._intervals: list[_Interval] = []

    def add_counts(
        self, counts: Mapping[Key, int], describe: Callable[[Key], WritingReplay | None], now: datetime
    ) -> None:
        """Record each replay's write rate since the previous call, from the total records in ``counts``.

        ``describe`` returns a replay's topics and workers, or None if it writes to another cluster. A call that follows
        the previous one too soon is ignored, and after a long gap no rates are calculated.
        """
        elapsed = None if self._counted_at is None else now - self._counted_at
        if elapsed is not None and abs(elapsed) < _SHORTEST:
            return
        rates = []
        if elapsed is not None and _SHORTEST <= elapsed <= LONGEST_GAP:
            for key, count in counts.items():
                before = self._counts.get(key, 0)
                added = count - before if count >= before else count  # it was created again
                if added and (replay := describe(key)) is not None:
                    rates.append((replay, added / elapsed.total_seconds()))
        self._counted_at, self._counts = now, counts
        self._intervals = [interval for interval in self._intervals if now - interval.end <= LONGEST_WINDOW]
        if rates:
            self._intervals.append(_Interval(now, rates))

    def find_share(self, topics: Collection[str], partitions: int, since: datetime) -> ReplayShare:
        """Return the highest rate at which replays have added offsets to ``topics`` after ``since``, and those replays.

        ``partitions`` is the number of partitions of the topics. The estimate is rather too high than too low, so that
        no producer is slowed in case of doubt: all of a replay's records count, even those for its other targets.
        """
        highest, replays = 0.0, set()
        for interval in self._intervals:
            if interval.end <= since:
                continue
            total = 0.0
            for replay, rate in interval.rates:
                if any(topic in topics for topic in replay.topics):
                    # Each transaction also adds a marker to every partition that it has written to.
                    total += rate + min(rate, _TRANSACTIONS_PER_SECOND * replay.workers * partitions)
                    replays.add(replay.key)
            highest = max(highest, total)
        return ReplayShare(highest, tuple(sorted(replays)))


def warn_of_backpressure(
    topics: Collection[str], pace: Pace | None, groups: Sequence[ConsumerGroup]
) -> list[ReplayWarning]:
    """Warn if a replay into ``topics`` may push groups that rely on backpressure beyond their lag objective.

    Backpressure doesn't slow a replay. So the warning suggests that the replay's ``pace`` waits for one of the groups
    or, if it can't, that the replay runs more slowly. A group for which it already waits early enough isn't at risk.
    """
    awaited = pace.hold_while.consumer_group if pace and pace.hold_while else None
    at_risk = {}
    for group in groups:
        is_affected = _has_backpressure_for_lag(group) and any(topic in topics for topic in group.spec.topics)
        if is_affected and (awaited is None or not _keeps_objective(awaited, group, topics)):
            at_risk[group_id(group)] = group
    if not at_risk:
        return []
    # A replay waits for one group only, and can't read the lag of a share group.
    lag_limits = {
        name: _suggest_lag(group)
        for name, group in sorted(at_risk.items())
        if not group.spec.is_share and (awaited is None or awaited.group == name)
    }
    if not lag_limits:
        return [advise_slower_pace(sorted(at_risk))]
    name = min(lag_limits, key=lag_limits.__getitem__)
    is_guess = _find_max_records(at_risk[name]) is None
    return [advise_waiting_for_group(sorted(at_risk), name, lag_limits[name], is_guess=is_guess)]


def _suggest_lag(group: ConsumerGroup) -> int:
    """The lag above which a replay should wait for a group: half of its objective, if that is in records."""
    limit = _find_max_records(group)
    return _SUGGESTED_LAG if limit is None else max(1, limit // 2)


@warning_sentence(WarningCode.BACKPRESSURE_BYPASSED)
def advise_slower_pace(groups: Sequence[str]) -> str:
    """The replay may exceed the lag objective of groups that it can't wait for."""
    return (
        f"{_describe_bypass(groups)}, keep spec.pace.recordsPerSecond below the rate that the consumers can handle on "
        "top of their usual load"
    )


@warning_sentence(WarningCode.BACKPRESSURE_BYPASSED)
def advise_waiting_for_group(groups: Sequence[str], group: str, lag_above: int, *, is_guess: bool) -> str:
    """The replay may exceed the lag objective of ``groups``, and could wait for one of them."""
    setting = f"{{consumerGroup: {{group: {json.dumps(group)}, lagAbove: {lag_above}}}}}"
    advice = f"{_describe_bypass(groups)}, set spec.pace.holdWhile: {setting}"
    if is_guess:
        advice += ". Use a lower lagAbove if the group can't read that many records within its lagObjective.maxSeconds"
    return advice


def _describe_bypass(groups: Sequence[str]) -> str:
    return (
        f"{name_items('group', groups, 'use')} backpressure, which doesn't slow producers for lag that a"
        " replay causes. To stay within the lag objective"
    )


def _has_backpressure_for_lag(group: ConsumerGroup) -> bool:
    wanted, objective = group.spec.backpressure, group.spec.lag_objective
    if wanted is None or objective is None or group.deleting or Cause.LAG not in (wanted.causes or list(Cause)):
        return False
    return objective.max_records is not None or objective.max_seconds is not None


def _keeps_objective(hold: LagHold, group: ConsumerGroup, topics: Collection[str]) -> bool:
    """Whether a replay to ``topics`` waits for the group before its lag is above ``maxRecords``."""
    limit = _find_max_records(group)
    watches_targets = hold.topics is None or any(topic in topics for topic in hold.topics)
    return hold.group == group_id(group) and watches_targets and (limit is None or hold.lag_above <= max(1, limit))


def _find_max_records(group: ConsumerGroup) -> int | None:
    return group.spec.lag_objective.max_records if group.spec.lag_objective else None
