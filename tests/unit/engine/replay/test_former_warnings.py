"""The ledger keeps a plan's warnings as the first release worded them, and later releases still act on them."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from sluice.engine.workers.listener_choice import find_shared_login_warning
from sluice.plan.replay.planning.frozen_plan import empty_plan
from sluice.plan.replay.planning.range_and_target_warnings import (
    describe_curtailed_range,
    describe_short_retention,
    explain_empty_plan,
    is_range_warning,
)

EMPTY = empty_plan(datetime(2026, 1, 1, tzinfo=UTC))


@pytest.mark.parametrize(
    "warning",
    [
        "the external cluster knows no credentials: anybody may read and write",
        "the replay's workers use the credentials of the external cluster itself, which Sluice can't narrow down",
    ],
)
def test_a_revocation_says_that_the_workers_keep_their_access(warning: str) -> None:
    assert find_shared_login_warning("replay", [warning]) == warning


@pytest.mark.parametrize(
    "warning",
    [
        "offsets from 5 on were asked for, and partition 0 begin later: what was before is deleted",
        "records since 2025-01-01T00:00:00Z were asked for, and the beginning of partition 0 is deleted",
        "partition 0 end before offset 900: the range ends where they ended at planning",
        "2027-01-01T00:00:00Z is still to come: the range ends where its partitions end now",
        "open transactions hold partition 0 back: records after the last stable offset are not replayed",
    ],
)
def test_a_completed_replay_says_that_its_range_was_shorter(warning: str) -> None:
    assert is_range_warning(warning)
    assert describe_curtailed_range(EMPTY.model_copy(update={"warnings": [warning]}))


@pytest.mark.parametrize(
    "warning",
    [
        "no record lies in the range: it ends where it starts",
        "nothing is read from offset 10 of partition 0, where the next record is 400 days later than the range",
        "records aren't in order of time, so everything after the start is read in partition 0",
    ],
)
def test_a_continued_replay_keeps_the_warnings_about_its_range(warning: str) -> None:
    assert is_range_warning(warning)


def test_a_completed_replay_says_why_its_range_was_empty() -> None:
    warning = "no record lies in the range: it ends where it starts"
    assert explain_empty_plan(EMPTY.model_copy(update={"warnings": [warning]})) == warning


def test_a_completed_replay_says_that_the_target_deletes_its_records() -> None:
    warning = (
        "records are as old as 2013-02-01, and topic copy keeps them for 7 days, 0:00:00: it deletes them at its next"
        " retention check; raise its retention"
    )
    assert describe_short_retention(EMPTY.model_copy(update={"warnings": [warning]}))
