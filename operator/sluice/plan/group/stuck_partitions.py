"""Stuck partitions: the group has members and records arrive, yet its committed offset stands still."""

from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from sluice.api.group_lag import StuckPartition
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.plan.group.lag import Lag, PartitionEnds
from sluice.plan.group.members import AssignedMember
from sluice.plan.text import format_count
from sluice.plan.times import format_time, guess_time
from sluice.plan.topic_partition import TopicPartition

STUCK_SECONDS: Final = 300.0
"""Kafka's default of ``max.poll.interval.ms``: the longest that a healthy consumer works without a poll."""
LONGEST_STEP_SECONDS: Final = 60.0
"""Time that counts between two scans at most: nobody knows whether the group had members during a longer gap."""
MOST_LISTED: Final = 20


class StalledOffset(NamedTuple):
    """A committed offset that hasn't moved, though the partition has records after it.

    Attributes:
        end: the partition's end offset when the stall began.
        attended: seconds since then in which the group had members.
        blocked: whether a transaction is open there, which consumers of committed records can't pass.
        busy_for: seconds for which the partition's member still counts as busy after a commit in another partition.
    """

    offset: int | None
    since: datetime
    end: int
    attended: float = 0.0
    blocked: bool = False
    busy_for: float = 0.0


Waits = dict[TopicPartition, StalledOffset]


def read_stalls(stuck: Sequence[StuckPartition], *, blocked: bool) -> Waits:
    """Rebuild the stalled offsets from a group's ``status.stuck``, after the operator has started."""
    return {
        TopicPartition(part.topic, part.partition): StalledOffset(
            part.offset, part.since, -1, STUCK_SECONDS, blocked, STUCK_SECONDS if part.member_busy else 0.0
        )
        for part in stuck
    }


def update_stalls(
    before: Waits,
    lags: Mapping[TopicPartition, Lag],
    committed: Mapping[TopicPartition, int],
    ends: Mapping[TopicPartition, PartitionEnds],
    now: datetime,
    attended: float,
) -> Waits:
    """Update the committed offsets of a group that don't move although records are waiting.

    ``attended`` is the number of seconds since the last scan, or 0 if the group has no members. It is added to each
    stall that continues. A stall starts again if the offset has moved, or if an open transaction no longer blocks it.
    It is kept unchanged while the lag is unknown (``lag.records`` is None).
    """
    stalls: Waits = {}
    attended = min(max(attended, 0.0), LONGEST_STEP_SECONDS)
    for place, lag in lags.items():
        if lag.records == 0:
            continue
        stall, offset = before.get(place), committed.get(place)
        freed = (
            stall is not None and stall.blocked and lag.records and not lag.blocked
        )  # the consumer's time begins now
        if stall is not None and stall.offset == offset and not freed:
            waited = stall.attended + attended
            continued = StalledOffset(offset, stall.since, stall.end, waited, lag.blocked, stall.busy_for)
            stalls[place] = continued if lag.records else stall
        elif lag.records:
            stalls[place] = StalledOffset(offset, now, ends[place].end, blocked=lag.blocked)
    return stalls


def note_busy_members(
    waits: Waits,
    members: Sequence[AssignedMember],
    committed_before: Mapping[TopicPartition, int] | None,
    committed: Mapping[TopicPartition, int],
    attended: float,
) -> Waits:
    """Note the stalls whose member has committed in another partition since the last scan, ``attended`` seconds ago.

    A consumer with a backlog in several partitions may work through one of them first. After its last commit there, it
    gets the same time for the waiting partition as any other consumer. ``committed_before`` is None in the first scan.
    """
    attended = min(max(attended, 0.0), LONGEST_STEP_SECONDS)
    busy = _find_busy_partitions(members, committed_before, committed) if waits and committed_before is not None else ()
    noted: Waits = {}
    # This runs for every partition of every group in each scan, and the constructor is much faster than _replace.
    for place, (offset, since, end, waited, blocked, busy_for) in waits.items():
        still_busy_for = STUCK_SECONDS if place in busy else max(0.0, busy_for - attended)
        noted[place] = StalledOffset(offset, since, end, waited, blocked, still_busy_for)
    return noted


def _find_busy_partitions(
    members: Sequence[AssignedMember], before: Mapping[TopicPartition, int], now: Mapping[TopicPartition, int]
) -> set[TopicPartition]:
    """The partitions whose member has advanced its committed offset in another partition."""
    busy: set[TopicPartition] = set()
    for member in members:
        advanced = {place for place in member.partitions if now.get(place, -1) > before.get(place, -1)}
        if len(advanced) > 1:
            busy.update(member.partitions)
        elif advanced:
            busy.update(place for place in member.partitions if place not in advanced)
    return busy


def find_stuck_partitions(waits: Waits, ends: Mapping[TopicPartition, PartitionEnds]) -> list[StuckPartition]:
    """Partitions whose offset has stood for five minutes while records arrived: oldest first, blocked ones last.

    Those whose member is busy come after the others, because the condition can only offer to skip in the first one.
    """
    stuck = sorted(
        (wait.blocked, wait.busy_for > 0, wait.since.replace(microsecond=0), place, wait.offset)
        for place, wait in waits.items()
        if wait.attended >= STUCK_SECONDS and (place not in ends or ends[place].end > wait.end)
    )
    return [
        StuckPartition(
            topic=place.topic, partition=place.partition, offset=offset, since=since, member_busy=is_busy or None
        )
        for _, is_busy, since, place, offset in stuck[:MOST_LISTED]
    ]


def format_skip_command(group: str, namespace: str, stuck: StuckPartition) -> str | None:
    """The command that skips the record at which a ConsumerGroup is stuck; None if no record is to blame.

    Its offset is absolute, so that running it twice doesn't skip a second record. It only moves forward, because the
    group may get past the record before somebody runs the command, or before the consumers stop.
    """
    if stuck.next_record is None or stuck.member_busy:
        return None
    following = stuck.next_record + 1
    to = str(following) if guess_time(following) is None else f"offset:{following}"
    place = f"{stuck.topic}:{stuck.partition}"
    return f"kubectl sluice group rewind {group} --topic {place} --to {to} --only-forward -n {namespace}"


def format_next_record(stuck: StuckPartition) -> str:
    """The position of the record at which a group is stuck, such as ``orders/2:37``."""
    return f"{stuck.topic}/{stuck.partition}:{stuck.next_record}"


def _advise_skip(group: Key, stuck: StuckPartition) -> str:
    if stuck.offset is None:
        return ""
    command = format_skip_command(group.name, group.namespace, stuck)
    if command is None:
        return (
            ". Sluice couldn't read which record is next. To skip the record, take its offset from the consumer's log,"
            " and move that partition to the offset after it with kubectl sluice group rewind --only-forward"
        )
    return f". To skip the record at {format_next_record(stuck)}, run {command}"


def explain_stuck(group: Key, stuck: Sequence[StuckPartition], waits: Waits) -> tuple[Reason, str]:
    """Reason and message of a ConsumerGroup with stuck partitions."""
    first, others = stuck[0], len(stuck) - 1
    where = "has committed nothing" if first.offset is None else f"has been stuck at offset {first.offset}"
    at_least = "at least " if len(stuck) == MOST_LISTED else ""
    more = f" ({at_least}{format_count(others, 'more partition', 'are')} stuck)" if others else ""
    if waits[TopicPartition(first.topic, first.partition)].blocked:
        return Reason.OPEN_TRANSACTION, (
            f"the group {where} in {first.topic}-{first.partition} since {format_time(first.since)}{more}, because a"
            " producer has an open transaction there. Consumers with isolation.level=read_committed wait until the"
            " transaction ends. If it has been open for too long, find the producer with kafka-transactions.sh"
            " describe-producers"
        )
    problem = (
        f"the group {where} in {first.topic}-{first.partition} since {format_time(first.since)}, although new records"
        f" are arriving{more}"
    )
    check = "check the log of the partition's consumer for a record that it fails to process"
    if first.member_busy:
        return Reason.NO_COMMITS, (
            f"{problem}: {check}. If there is none, wait or add consumers, because that consumer is committing offsets"
            " in other partitions and may not have reached this one yet"
        )
    return Reason.NO_COMMITS, f"{problem}: {check}{_advise_skip(group, first)}"
