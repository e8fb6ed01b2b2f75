"""Decides how far object locks are extended, and which objects are locked next.

Commits and amendments are both numbered. New numbers are locked as they come due, and before the locks of the earlier
ones end, a *round* extends them all.
"""

import hashlib
from collections.abc import Collection, Iterable
from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.archive_locks import LockedRange, LockRound, ShorterLocks
from sluice.api.duration import milliseconds
from sluice.plan.archive.amendments import ReplacedKey

_SHORTEST_LOCK: Final = timedelta(days=7)
"""It is short, since packs also have other topics' records, and nobody can shorten a lock when a hold ends."""
_SHARE_OF_AGE: Final = 0.1
_SHARE_LEFT: Final = 3 / 7
_WRITER_CHANGE: Final = timedelta(hours=1)
"""The time in which the writer may still lock objects as before a change of the spec."""


class LockTerm(NamedTuple):
    """Locks that end before ``needed`` are extended to ``end``."""

    needed: datetime
    end: datetime


class LockOrder(NamedTuple):
    """Numbers to lock, both ends included."""

    first: int
    last: int
    until: datetime


def choose_term_of_held(now: datetime, beyond_keep: timedelta) -> LockTerm:
    """The term for records of which the oldest has stayed so long beyond ``keep``.

    A round's work grows with that time, and so does the pause between rounds. The work of a day then stays the same.
    """
    length = max(_SHORTEST_LOCK, beyond_keep * _SHARE_OF_AGE)
    return LockTerm(now + length * _SHARE_LEFT, (now + length).replace(microsecond=0))


def find_lead(keep: timedelta) -> timedelta:
    """The time before the end of its first lock at which an object is locked again."""
    return min(timedelta(days=1), keep / 10)


def plan_shorter_locks(known: ShorterLocks | None, previous: str, keep: str, now: datetime) -> ShorterLocks | None:
    """The locks that end within ``keep``, given that objects have been locked for ``previous`` until now."""
    if milliseconds(previous) < milliseconds(keep):
        shortest = min(previous, known.keep, key=milliseconds) if known else previous
        return ShorterLocks(keep=shortest, written_until=(now + _WRITER_CHANGE).replace(microsecond=0))
    if known is not None and known.written_until > now - timedelta(milliseconds=milliseconds(keep)):
        return known
    return None


def find_due_time(keep: str, shorter: ShorterLocks | None, now: datetime) -> datetime:
    """The time of the newest commit whose first lock may end soon."""
    length = timedelta(milliseconds=milliseconds(keep))
    due = now - length + find_lead(length)
    if shorter is None:
        return due
    return max(due, min(shorter.written_until, find_due_time(shorter.keep, None, now)))


def find_latest_end(locked: LockedRange) -> datetime:
    """The end that locks get now."""
    return locked.round.until if locked.round else locked.until


def plan_round(locked: LockedRange | None, term: LockTerm, *, again: bool = False) -> LockedRange:
    """Begin a round if the locks end too early, or ``again`` because there are new objects among the locked ones."""
    if locked is None:
        return LockedRange(last=0, until=term.end)
    if again or find_latest_end(locked) < term.needed:
        return locked.model_copy(update={"round": LockRound(last=0, until=max(term.end, find_latest_end(locked)))})
    return locked


def go_back_to(locked: LockedRange, number: int) -> LockedRange:
    """Count the numbers from this one on as unlocked, since a further topic needs them."""
    last = min(locked.last, number - 1)
    running = locked.round and locked.round.model_copy(update={"last": min(locked.round.last, last)})
    return locked.model_copy(update={"last": last, "round": running})


def choose_order(locked: LockedRange, first: int, last: int) -> LockOrder | None:
    """The next work from ``first`` to ``last``. New numbers go first, since their locks end within hours."""
    if max(first, locked.last + 1) <= last:
        return LockOrder(max(first, locked.last + 1), last, find_latest_end(locked))
    if locked.round is not None and max(first, locked.round.last + 1) <= locked.last:
        return LockOrder(max(first, locked.round.last + 1), locked.last, locked.round.until)
    return None


def note_locked(locked: LockedRange, order: LockOrder, done: int) -> LockedRange:
    """The range after an order was carried out up to the number ``done``."""
    if locked.round is None or order.first > locked.last:
        return locked.model_copy(update={"last": done})
    return locked.model_copy(update={"round": locked.round.model_copy(update={"last": done})})


def end_round(locked: LockedRange) -> LockedRange:
    """The range once `choose_order` finds no more work."""
    return LockedRange(last=locked.last, until=find_latest_end(locked))


def hash_listings(replaced: Iterable[ReplacedKey], topic_ids: Collection[str]) -> str | None:
    """A value that changes when records of these topics are written again, into packs with locks of their own."""
    newest = {each.key[:2]: each.listing for each in replaced if each.listing and each.key.topic_id in topic_ids}
    return hashlib.sha256(" ".join(sorted(newest.values())).encode()).hexdigest()[:16] if newest else None
