"""Whether the operator's memory of an unused period counts, or its record in the status."""

from datetime import timedelta

from harness.simulated_engine.world import NOW, World
from sluice.api.keys import UnusedPeriod
from sluice.api.objects import Key
from sluice.engine.user.unused_periods import UnusedPeriods

USER = Key("User", "shop", "billing")


def period(since, checked):
    return UnusedPeriod(since=NOW + timedelta(minutes=since), checked_at=NOW + timedelta(minutes=checked))


def test_the_later_check_counts_and_a_use_that_was_seen_is_never_forgotten():
    memory = UnusedPeriods(World().context.index, "User")
    assert memory.recall(USER, "old", period(0, 30)) == period(0, 30)
    memory.remember(USER, {"old": period(0, 50)})
    assert memory.recall(USER, "old", period(0, 30)) == period(0, 50)
    assert memory.recall(USER, "old", period(55, 70)) == period(55, 70)
    memory.remember(USER, {"old": None})
    assert memory.recall(USER, "old", period(0, 30)) is None
