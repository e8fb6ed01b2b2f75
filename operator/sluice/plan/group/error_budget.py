"""The error budget of a lag objective: breaches of the last 30 days, and how fast they use the budget."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.group_lag import Breach
from sluice.api.reasons import Reason
from sluice.plan.group.lag import LagVerdict
from sluice.plan.times import describe_duration

PERIOD: Final = timedelta(days=30)
WINDOWS: Final = {
    "5m": timedelta(minutes=5),
    "30m": timedelta(minutes=30),
    "1h": timedelta(hours=1),
    "6h": timedelta(hours=6),
}
MOST_BREACHES: Final = 48


class BurnRule(NamedTuple):
    """An error budget burn rate that is too high if both a long and a short window exceed it, as in the alerts."""

    long: str
    short: str
    rate: float


BURNS: Final = (BurnRule("1h", "5m", 14.4), BurnRule("6h", "30m", 6.0))
"""They use 2 % of the budget in an hour, and 5 % in six hours."""
_WITHIN: Final = LagVerdict(True, Reason.WITHIN_BUDGET, "the group is within its error budget")


class ErrorBudget(NamedTuple):
    """Burn rates by window (1 uses the budget in exactly 30 days), and the share that is left (negative: overdrawn)."""

    rates: dict[str, float]
    left: float


def update_breaches(
    before: Sequence[Breach], within: bool | None, now: datetime, *, unknown_since: datetime | None = None
) -> list[Breach]:
    """Update the periods (breaches) in which a group missed its lag objective. An ongoing breach has no end.

    ``within`` is whether the group meets the objective now, or None if that is unknown. Time with unknown lag is no
    breach, so an ongoing breach ends at ``unknown_since``.
    """
    now = now.replace(microsecond=0)
    breaches = [breach for breach in before if breach.end is None or breach.end > now - PERIOD]
    is_ongoing = bool(breaches) and breaches[-1].end is None
    continues_without_gap = within is False and unknown_since is None
    if is_ongoing and not continues_without_gap:
        start = breaches[-1].start
        breaches[-1] = Breach(start=start, end=max(start, unknown_since or now))
        is_ongoing = False
    if within is False and not is_ongoing:
        breaches.append(Breach(start=now))
    # To keep the status small, merge the neighbours that lose the least precision. The newest breach is spared.
    while len(breaches) > MOST_BREACHES:
        index = min(range(len(breaches) - 2), key=lambda at: _merge_cost(breaches[at], breaches[at + 1], now))
        first, second = breaches[index : index + 2]
        seconds = round(_length(first, now) + _length(second, now))
        breaches[index : index + 2] = [Breach(start=first.start, end=second.end, seconds=seconds)]
    return breaches


def compute_budget(breaches: Sequence[Breach], target_percent: float, now: datetime) -> ErrorBudget:
    """The burn rates and the remaining error budget of a lag objective, from its breaches."""
    if not breaches:
        return ErrorBudget(dict.fromkeys(WINDOWS, 0.0), 1.0)

    def rate(window: timedelta) -> float:
        above = sum(_seconds_since(breach, now - window, now) for breach in breaches)
        return round(above / window.total_seconds() / (1 - target_percent / 100), 4)

    return ErrorBudget({name: rate(window) for name, window in WINDOWS.items()}, round(1 - rate(PERIOD), 4))


def describe_budget(target_percent: float) -> str:
    """The time in 30 days for which a group may miss its lag objective, in words."""
    return f"{describe_duration(PERIOD * (1 - target_percent / 100))} in {PERIOD.days} days"


def assess_budget(budget: ErrorBudget, target_percent: float) -> LagVerdict:
    """Decide whether the error budget is burning too fast or spent. The message is the same from scan to scan."""
    for burn in BURNS:
        if min(budget.rates[burn.long], budget.rates[burn.short]) > burn.rate:
            message = (
                f"the group is using up its error budget of {describe_budget(target_percent)} more than {burn.rate:g} "
                "times as fast as the budget allows, measured over both the last "
                f"{describe_duration(WINDOWS[burn.long])} and the last {describe_duration(WINDOWS[burn.short])}: add "
                "consumers, or find out what is slowing them down"
            )
            return LagVerdict(False, Reason.BUDGET_BURNING, message)
    if budget.left <= 0:
        message = (
            f"the lag was above its objective for longer than the error budget of {describe_budget(target_percent)}:"
            " make the consumers faster, or lower lagObjective.targetPercent"
        )
        return LagVerdict(False, Reason.BUDGET_SPENT, message)
    return _WITHIN


def _length(breach: Breach, now: datetime) -> float:
    return ((breach.end or now) - breach.start).total_seconds() if breach.seconds is None else breach.seconds


def _seconds_since(breach: Breach, since: datetime, now: datetime) -> float:
    """Seconds of a breach from ``since`` on; those of merged breaches count as spread evenly."""
    end = breach.end or now
    overlap = (min(end, now) - max(breach.start, since)).total_seconds()
    return 0.0 if overlap <= 0 else overlap * _length(breach, now) / (end - breach.start).total_seconds()


def _merge_cost(first: Breach, second: Breach, now: datetime) -> float:
    """The time that two breaches would span if merged, as a share of their age: old ones may be blurred more."""
    return ((second.end or now) - first.start) / max(now - first.start, timedelta(seconds=1))
