"""The error budget: breaches are kept for 30 days in bounded room, and an alarm takes two windows."""

from datetime import UTC, datetime, timedelta

import pytest

from harness.manual.docs import ROOT
from sluice.api.group_lag import Breach
from sluice.api.reasons import Reason
from sluice.plan.group.error_budget import (
    BURNS,
    MOST_BREACHES,
    assess_budget,
    compute_budget,
    describe_budget,
    update_breaches,
)

NOW = datetime(2026, 3, 1, tzinfo=UTC)


def ago(minutes: float) -> datetime:
    return NOW - timedelta(minutes=minutes)


@pytest.mark.parametrize(
    ("breach", "reason"),
    [
        (Breach(start=ago(0.5)), Reason.WITHIN_BUDGET),
        (Breach(start=ago(1)), Reason.BUDGET_BURNING),
        (Breach(start=ago(7), end=ago(6)), Reason.WITHIN_BUDGET),
        (Breach(start=ago(20), end=ago(10)), Reason.BUDGET_BURNING),
        (Breach(start=ago(80), end=ago(40)), Reason.WITHIN_BUDGET),
        (Breach(start=ago(90), end=ago(40)), Reason.BUDGET_SPENT),
    ],
)
def test_verdict(breach: Breach, reason: Reason) -> None:
    assert assess_budget(compute_budget([breach], 99.9, NOW), 99.9).reason is reason


def test_the_budget_in_words() -> None:
    assert describe_budget(99.9) == "43 minutes 12 seconds in 30 days"


def test_time_in_which_lag_was_unknown_is_no_breach() -> None:
    assert update_breaches([Breach(start=ago(60))], False, NOW, unknown_since=ago(50)) == [
        Breach(start=ago(60), end=ago(50)),
        Breach(start=NOW),
    ]


def test_breaches_are_forgotten_after_30_days() -> None:
    assert update_breaches([Breach(start=ago(50_000), end=ago(43_201))], True, NOW) == []


def test_a_group_that_flaps_has_a_short_list_with_the_same_sum_and_rates() -> None:
    breaches: list[Breach] = []
    for minutes in range(3000, 0, -10):
        breaches = update_breaches(update_breaches(breaches, False, ago(minutes)), True, ago(minutes - 1))
    assert len(breaches) == MOST_BREACHES
    budget = compute_budget(breaches, 99, NOW)
    assert budget.left == pytest.approx(1 - 300 / 432, abs=0.001)
    assert (budget.rates["1h"], budget.rates["6h"]) == pytest.approx((10, 10), abs=0.3)


def test_the_alerts_have_the_rates_and_windows_of_the_condition() -> None:
    rules = (ROOT / "helm" / "sluice" / "rules" / "alerts.yaml").read_text(encoding="utf-8")
    for burn in BURNS:
        for window in (burn.long, burn.short):
            assert f'error_budget_burn_rate{{window="{window}"}}) > {burn.rate:g}\n' in rules
