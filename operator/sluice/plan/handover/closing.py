"""The steps by which a primary is closed without losing a record or a committed offset.

1. Deny ``Write`` on all topics, and wait until every broker lists the ACL.
2. Give clients a moment to commit, and abort the transactions that are still open.
3. Wait until each log is replicated and stable to its end, and a restore point has exactly these ends.
4. Deny ``Read`` on all topics, which also stops offset commits. Abort transactions again, because new ones can contain
   offsets, and hand over the groups' stable offsets.

Groups and transactional ids are never denied, because clients don't recover from that if the switchover is cancelled.
No ACL stops a super user, so logs and offsets also have to remain unchanged for a while. No step is stored: each
decision follows from what Kafka and the archive contain, so any change leads back to the step that it invalidates.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.plan.archive.closing_acl import DENY_ALL_WRITES
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.kafka_types import AclBinding, TopicPartition
from sluice.plan.restore.missing_records_confirmation import LEFT_BEHIND
from sluice.plan.text import describe_partitions, name_items

DENY_WRITE: Final = DENY_ALL_WRITES
"""The wildcard includes topics that are created later, and no hold or deletion window uses it."""
DENY_READ: Final = DENY_WRITE._replace(operation="Read")
QUIET: Final = timedelta(seconds=6)
"""Longer than the five seconds between a consumer's automatic commits."""
_TRANSACTION_GRACE: Final = timedelta(seconds=3)
LONGEST_PAUSE: Final = timedelta(seconds=1)
_SHORT_PAUSE: Final = timedelta(milliseconds=250)
_SHORTEST_PAUSE: Final = timedelta(milliseconds=20)
_HURRY_FOR: Final = timedelta(seconds=30)
"""A restore point that hasn't arrived after this time may take much longer."""


class TopicLog(NamedTuple):
    """A topic's id, and by partition number its first offsets and the ends of its leaders' logs."""

    topic_id: str
    starts: Sequence[int]
    ends: Sequence[int]


@dataclass(frozen=True)
class Standstill:
    """Values by name, the time of their last change, and the names that changed then."""

    values: Mapping[str, object]
    since: datetime
    changed: Sequence[str] = ()


def is_closing_acl(acl: AclBinding) -> bool:
    """Whether an ACL is of the kind that closes a primary."""
    return acl._replace(name=DENY_WRITE.name) in (DENY_WRITE, DENY_READ)


def observe_standstill(known: Standstill | None, values: Mapping[str, object], now: datetime) -> Standstill:
    """Add a reading. The time starts again if a value has changed, or if the clock was set back."""
    if known is None or now < known.since:
        return Standstill(values, now)
    changed = list_differences(known.values, values)
    return Standstill(values, now, changed) if changed else known


def list_differences(first: Mapping[str, object], second: Mapping[str, object]) -> list[str]:
    """The names that have different values, or a value in only one of the mappings."""
    return sorted(name for name in first.keys() | second.keys() if first.get(name) != second.get(name))


def list_unarchived_changes(point: RestorePoint, logs: Mapping[str, TopicLog], ignored: Collection[str]) -> list[str]:
    """The topics that were written to, created, deleted or given more partitions since a restore point."""
    archived = {topic.name: (topic.topic_id, list(topic.ends)) for topic in point.topics}
    present = {name: (log.topic_id, list(log.ends)) for name, log in logs.items()}
    return [name for name in list_differences(archived, present) if name not in ignored]


@dataclass(frozen=True, kw_only=True)
class ClosingObservation:
    """A primary whose brokers all deny writes, or whose clients were stopped.

    Attributes:
        logs: the ends of the clients' topics. ``groups`` are the committed offsets.
        unstable: the partitions whose last stable offset is below the end of the log.
        pending_groups: the groups with offsets in an open transaction.
        is_archived: whether the restore point still matches Kafka.
        denies_reads: whether every broker denied reads before all this was read.
    """

    logs: Standstill
    groups: Standstill
    unstable: Sequence[TopicPartition]
    pending_groups: Sequence[str]
    is_archived: bool
    denies_reads: bool


class ClosingDecision(NamedTuple):
    """The next actions. The primary is closed once it ``waits_for`` nothing.

    Attributes:
        pause: the time until the next reading. It ends with the wait, because no client can write in the meantime.
    """

    waits_for: str
    denies_reads: bool
    aborts_transactions: bool
    pause: timedelta


def decide_closing(seen: ClosingObservation, now: datetime, *, uses_acls: bool) -> ClosingDecision:
    """Decide how to continue. Reads are allowed again if the archive writer has more to fetch."""
    quiet = now - seen.logs.since
    denies_reads = uses_acls and seen.is_archived and (seen.denies_reads or quiet >= QUIET)
    waits_for, pause = _find_wait(seen, now, uses_acls=uses_acls)
    pause = max(_SHORTEST_PAUSE, min(pause, LONGEST_PAUSE))
    return ClosingDecision(waits_for, denies_reads, uses_acls and quiet >= _TRANSACTION_GRACE, pause)


def _find_wait(seen: ClosingObservation, now: datetime, *, uses_acls: bool) -> tuple[str, timedelta]:
    """The first unfinished step of closing a primary for a switchover, and the time until the next check.

    The step is returned as a message, which is empty once the primary is closed. No ACL stops a super user, so the logs
    and the committed offsets also have to remain unchanged for `QUIET`. ``uses_acls`` is false if the user stops the
    clients instead.
    """
    since_last_write = now - seen.logs.since
    clients = "super users" if uses_acls else "still running"
    advice = f"If this takes more than a minute, stop the clients that are {clients}"
    if since_last_write < QUIET and seen.logs.changed:
        message = (
            f"waiting for the last writes to {name_items('topic', seen.logs.changed)}. {advice}. If the brokers write"
            f' to a topic themselves, add "{LEFT_BEHIND}<name>" to the standby\'s spec.restoreFrom.allowMissing'
        )
        return message, QUIET - since_last_write
    if since_last_write < QUIET:
        return "giving consumers time to commit their offsets", QUIET - since_last_write
    if seen.unstable:
        return describe_unstable(seen.unstable), LONGEST_PAUSE
    if not seen.is_archived:
        pause = _SHORT_PAUSE if since_last_write < _HURRY_FOR else LONGEST_PAUSE
        return "waiting for a restore point that includes the primary's last records", pause
    if uses_acls and not seen.denies_reads:
        return "stopping the consumers", _SHORTEST_PAUSE
    if seen.pending_groups:
        groups = name_items("group", seen.pending_groups)
        return f"waiting for open transactions with offsets of {groups}", LONGEST_PAUSE
    since_last_commit = now - seen.groups.since
    if since_last_commit < QUIET:
        groups = name_items("group", seen.groups.changed)
        return f"waiting for the last offset commits of {groups}. {advice}", QUIET - since_last_commit
    return "", LONGEST_PAUSE


def describe_unstable(places: Sequence[TopicPartition]) -> str:
    """The message while some logs have records that are neither committed nor aborted."""
    return (
        f"waiting until all records in {describe_partitions(places)} are replicated and their transactions have ended."
        " If this continues, check that all brokers are running, and run kafka-transactions.sh find-hanging"
    )
