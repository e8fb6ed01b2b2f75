"""The times at which versions of a transit key are needed and destroyed."""

from datetime import UTC, datetime

import pytest

from sluice.archive.store.interface import DAY_MS, HOUR_MS
from sluice.plan.archive.commits import KeyId
from sluice.plan.archive.vault_key_version_schedule import (
    MARGIN_MS,
    UNHURRIED_MS,
    KeyDestruction,
    KeyLifetime,
    find_maximum_retention_deadline,
    plan_versions,
)

MIDNIGHT = datetime(2027, 1, 10, tzinfo=UTC)
MIDNIGHT_MS = int(MIDNIGHT.timestamp()) * 1000


def test_a_destruction_keeps_its_earliest_date_and_all_erasures_that_wait_for_it():
    scheduled = KeyDestruction(3).schedule(500, ["a"])

    assert scheduled == KeyDestruction(3, 500, frozenset("a"))
    assert scheduled.schedule(900, ["b"]) == KeyDestruction(3, 500, frozenset("ab"))
    assert scheduled.schedule(200) == KeyDestruction(3, 200, frozenset("a"))


def test_nothing_is_scheduled_without_a_date_or_without_dropped_keys():
    assert KeyDestruction(3, 500).schedule(None, ["a"]) == KeyDestruction(3, 500)
    assert KeyDestruction().schedule(500, ["a"]) == KeyDestruction()


def test_the_key_with_the_earliest_end_of_its_lifetime_sets_the_deadline():
    lifetimes = {"long": KeyLifetime("2027-01-10", 9 * DAY_MS), "short": KeyLifetime("2027-01-10", 5 * DAY_MS)}
    unlimited = [KeyId("other", "2027-01-01"), KeyId("short", "2027-01-11")]
    keys = [KeyId("long", "2027-01-09"), KeyId("short", "2027-01-10"), *unlimited]
    end = MIDNIGHT_MS + 5 * DAY_MS

    assert find_maximum_retention_deadline(unlimited, lifetimes, 0) is None
    assert find_maximum_retention_deadline(keys, lifetimes, end - 1) == end
    assert find_maximum_retention_deadline(keys, lifetimes, end) == end + UNHURRIED_MS, "it leaves time for a backup"


@pytest.mark.parametrize(
    ("pending", "erasure", "moves"),
    [
        (None, None, {}),
        (10, None, {4: 10}),
        (None, 22, {6: 22}),
        (19, 22, {4: 19, 5: 22}),
        (20, 22, {4: 20}),
        (30, 22, {4: 22}),
        (-1, 1, {4: -1, 5: 1}),
        (0, 1, {4: 0}),
    ],
)
def test_an_erasure_needs_its_own_version_if_a_pending_move_may_come_before_the_end_of_its_job(pending, erasure, moves):
    """The numbers are the hours from the start of the Job to each move."""

    def find_due_ms(hours):
        return None if hours is None else MIDNIGHT_MS + hours * HOUR_MS + MARGIN_MS

    planned = plan_versions(5, KeyDestruction(3, find_due_ms(pending)), erasure and (MIDNIGHT, find_due_ms(erasure)))

    assert planned == {version: MIDNIGHT_MS + hours * HOUR_MS for version, hours in moves.items()}
