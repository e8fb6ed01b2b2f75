"""The commits that Compliance locks keep from expiring, whatever the Archive's spec is now.

A lock protects an object, but the records in it are also lost if an amendment declares them expired and their
encryption keys are dropped. So the archive's expiry records the locks, and waits for them.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from sluice.api.archive import ArchiveLock
from sluice.api.body import Body, spec_of, status_of
from sluice.api.duration import in_short, milliseconds
from sluice.plan.archive.amendments import ArchiveExpiry, LockedCommits
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

_HOUR_MS: Final = 3_600_000


class LongerLocks(NamedTuple):
    """Locks from before ``keep`` was shortened: the longest ``keep`` among them, and the end of the last one."""

    keep: str
    until_ms: int


def measure_lock_length(time_ms: int, until_ms: int) -> int:
    """The ``keep`` with which a commit of this time was locked, in milliseconds. A lock ends at the next full hour."""
    return max(0, until_ms - time_ms) // _HOUR_MS * _HOUR_MS


def measure_first_locks(first: int, last: int, time_ms: int, until_ms: int | None) -> LockedCommits | None:
    """The locks of one writer's commits, by the time of the last commit and the end of its Compliance lock.

    The writer's locks end at a full hour. Any other lock is an extension for a few topics, or a default of the bucket.
    """
    if until_ms is None or until_ms % _HOUR_MS:
        return None
    return LockedCommits(first, last, measure_lock_length(time_ms, until_ms), until_ms)


def add_locked_commits(known: Sequence[LockedCommits], new: LockedCommits) -> tuple[LockedCommits, ...]:
    """The ranges with the next one, which is joined to the one before if their locks have the same length."""
    if not known or (known[-1].last + 1, known[-1].keep_ms) != (new.first, new.keep_ms):
        return (*known, new)
    joined = new._replace(first=known[-1].first, until_ms=max(known[-1].until_ms, new.until_ms))
    return (*known[:-1], joined)


def forget_ended_locks(expiry: ArchiveExpiry, now_ms: int) -> ArchiveExpiry:
    """The expiry without the locks that have ended."""
    commits = tuple(locked for locked in expiry.locked_commits if locked.until_ms > now_ms)
    topics = {topic_id: until for topic_id, until in expiry.locked_topics.items() if until > now_ms}
    return replace(expiry, locked_commits=commits, locked_topics=topics)


def has_locks(expiry: ArchiveExpiry, now_ms: int) -> bool:
    """Whether a recorded Compliance lock is in force."""
    left = forget_ended_locks(expiry, now_ms)
    return bool(left.locked_commits or left.locked_topics)


def find_unlocked_time(locked: LockedCommits, now_ms: int) -> int:
    """The time of the newest commit in this range whose lock has ended."""
    return now_ms - now_ms % _HOUR_MS - locked.keep_ms


def find_longer_locks(expiry: ArchiveExpiry, keep: str, now_ms: int) -> LongerLocks | None:
    """The locks in force that are longer than ``keep``. An upload across a full hour makes a lock an hour longer."""
    in_force = forget_ended_locks(expiry, now_ms).locked_commits
    longer = [locked for locked in in_force if locked.keep_ms > milliseconds(keep) + _HOUR_MS]
    if not longer:
        return None
    return LongerLocks(in_short(max(locked.keep_ms for locked in longer)), max(locked.until_ms for locked in longer))


def describe_longer_locks(locks: LongerLocks) -> str:
    """The message that tells when the records from before a shorter ``keep`` expire."""
    return (
        f"records that were archived with a Compliance lock of {locks.keep} expire only when their locks end, the last"
        f" of them at {format_ms(locks.until_ms)}. Newer records can't expire before them, except in topics whose"
        " atMost requires it"
    )


def note_extended_locks(expiry: ArchiveExpiry, topic_ids: Collection[str], until_ms: int) -> ArchiveExpiry:
    """The expiry in which these topics are locked at least until then."""
    extended = {topic_id: max(until_ms, expiry.locked_topics.get(topic_id, 0)) for topic_id in topic_ids}
    return replace(expiry, locked_topics={**expiry.locked_topics, **extended})


def describe_extended_locks(ends: Mapping[str, int]) -> str:
    """The message for topics that are kept only because their locks were extended. ``ends`` are by topic name."""
    return (
        f"older records of {name_items('topic', sorted(ends))} haven't expired, because their Compliance locks were"
        f" extended until {format_ms(max(ends.values()))}"
    )


def warn_of_lock_changes(body: Body, old_body: Body | None) -> list[str]:
    """Admission warnings for a change that has no effect on the records that are locked already."""
    spec = body["spec"]
    old_body = old_body or {}
    old_spec = spec_of(old_body)
    was_locked = old_spec.get("lock") == ArchiveLock.COMPLIANCE
    retention = status_of(old_body).get("retention") or {}
    is_shorter = milliseconds(spec["keep"]) < milliseconds(old_spec.get("keep") or "0s")
    warnings = []
    if is_shorter and (was_locked or "lockedUntil" in retention):
        warnings.append(
            f"spec.keep: {spec['keep']} applies only to new objects, because archived records remain readable until"
            " their Compliance locks end. The Archive's ExpiredOnTime condition reports the date"
        )
    if was_locked and spec.get("lock") != ArchiveLock.COMPLIANCE:
        warnings.append(
            "the change of spec.lock applies only to new objects. Archived records remain readable until their"
            " Compliance locks end"
        )
    return warnings
