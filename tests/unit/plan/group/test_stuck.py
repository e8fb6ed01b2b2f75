"""Stuck partitions behind an open transaction, or whose member is busy with other partitions."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.group_lag import StuckPartition
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.plan.group.lag import Lag, PartitionEnds
from sluice.plan.group.members import AssignedMember
from sluice.plan.group.stuck_partitions import (
    StalledOffset,
    Waits,
    explain_stuck,
    find_stuck_partitions,
    note_busy_members,
    read_stalls,
    update_stalls,
)
from sluice.plan.kafka_types import TopicPartition

A, B = TopicPartition("a", 0), TopicPartition("a", 1)
START = datetime(2026, 11, 24, tzinfo=UTC)


def watch(waits: Waits, minutes: range, blocked: dict[TopicPartition, bool]) -> tuple[Waits, tuple[Reason, str] | None]:
    """Scan a group that stands at offset 7 once a minute; the waits, and the condition after the last scan."""
    for minute in minutes:
        lags = {place: Lag(10 + minute, 1.0, blocked=behind) for place, behind in blocked.items()}
        ends = dict.fromkeys(blocked, PartitionEnds(0, 17 + minute))
        waits = update_stalls(waits, lags, dict.fromkeys(blocked, 7), ends, START + timedelta(minutes=minute), 60)
    stuck = find_stuck_partitions(waits, ends)
    return waits, explain_stuck(Key("ConsumerGroup", "shop", "billing"), stuck, waits) if stuck else None


def test_a_consumer_is_blamed_only_five_minutes_after_the_transaction_has_ended() -> None:
    waits, told = watch({}, range(6), {A: True})
    assert told is not None
    assert told[0] is Reason.OPEN_TRANSACTION
    assert "offset 7 in a-0" in told[1]
    assert "group rewind" not in told[1]
    waits, told = watch(waits, range(6, 11), {A: False})
    assert told is None
    _, told = watch(waits, range(11, 12), {A: False})
    assert told is not None
    assert told[0] is Reason.NO_COMMITS


def test_no_command_is_offered_for_a_record_that_was_not_read() -> None:
    _, told = watch({}, range(6), {A: False})
    assert told is not None
    assert "couldn't read which record is next" in told[1]
    assert "--to" not in told[1]


def test_a_transaction_in_one_partition_hides_no_failing_consumer_in_another() -> None:
    _, told = watch({}, range(6), {A: True, B: False})
    assert told is not None
    assert (told[0], "in a-1" in told[1]) == (Reason.NO_COMMITS, True)


def watch_member(
    members: list[AssignedMember], commits_until: int, minutes: int, waits: Waits | None = None
) -> list[StuckPartition]:
    """Scan once a minute a group that stands still in A, and commits in B until a given minute."""
    waits = waits or {}
    before = None
    for minute in range(minutes):
        committed = {A: 7, B: min(minute, commits_until)}
        ends = {A: PartitionEnds(0, 17 + minute)}
        waits = update_stalls(waits, {A: Lag(10, 1.0)}, committed, ends, START + timedelta(minutes=minute), 60)
        waits = note_busy_members(waits, members, before, committed, 60)
        before = committed
    return find_stuck_partitions(waits, ends)


ONE_MEMBER = [AssignedMember("m", "app", "host", partitions=(A, B))]
TWO_MEMBERS = [AssignedMember(f"m{place.partition}", "app", "host", partitions=(place,)) for place in (A, B)]


@pytest.mark.parametrize(
    ("members", "minutes", "is_busy"),
    [(ONE_MEMBER, 10, True), (ONE_MEMBER, 15, True), (ONE_MEMBER, 16, None), (TWO_MEMBERS, 10, None)],
    ids=["commits elsewhere", "has just turned to it", "has had five minutes", "another member commits"],
)
def test_a_member_is_busy_until_five_minutes_after_its_last_commit_elsewhere(
    members: list[AssignedMember], minutes: int, is_busy: bool | None
) -> None:
    (stuck,) = watch_member(members, commits_until=10, minutes=minutes)
    assert stuck.member_busy is is_busy


def test_a_member_remains_busy_when_the_operator_restarts() -> None:
    stored = watch_member(ONE_MEMBER, commits_until=10, minutes=10)
    assert watch_member(ONE_MEMBER, 0, minutes=1, waits=read_stalls(stored, blocked=False)) == stored


def test_a_busy_member_hides_no_failing_consumer_in_another_partition() -> None:
    waits = {A: StalledOffset(7, START, 0, 600, busy_for=60), B: StalledOffset(7, START + timedelta(minutes=1), 0, 540)}
    assert [one.partition for one in find_stuck_partitions(waits, {})] == [B.partition, A.partition]
