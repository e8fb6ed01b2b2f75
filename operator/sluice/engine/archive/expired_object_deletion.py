"""Deletes an archive's expired objects, for a limited time in each reconciliation."""

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.archive import ArchiveStatus
from sluice.api.archive_locks import CleanedDays
from sluice.api.base import ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Key
from sluice.archive.errors import ArchiveKeyError, BucketRefusedError, DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.upkeep.expired_objects import delete_expired
from sluice.archive.upkeep.expired_packs import CleanedDay, PackDeletion
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.reconciler import Context
from sluice.plan.archive.expiry import EXPIRY_EVERY, add_days, find_keep_in_force, list_days
from sluice.plan.archive.health import read_time
from sluice.plan.times import format_ms, format_time, truncate_to_ms

SECONDS: Final = 10.0
"""A pass begins no further batch after this time."""
_GRACE: Final = timedelta(hours=1)
"""Somebody may still read by the catalog from before an expiry."""


@dataclass
class _Deletion:
    """The progress of the deletion that follows one expiry.

    ``occasion`` identifies the expiry and the spec for which it was started. ``requests`` carries out its steps, and
    is None when it has ended. ``message`` explains what it couldn't delete.
    """

    occasion: object
    packs: PackDeletion
    requests: AsyncGenerator[int | None] | None
    locked_until: int = 0
    message: str = ""


@dataclass(frozen=True)
class _Wait:
    """The delay that Jobs cause. ``since`` is when the first was due, and ``condition`` reports on the latest.

    It lasts until a deletion has finished, because the next Job may start before the deletion has had its turn.
    ``expired_by`` is when the oldest commit that a previous operator left in the bucket was due to expire.
    """

    since: datetime
    condition: ConditionType
    expired_by: datetime | None = None


class DailyDeletions:
    """The deletions of all Archives. ``status.cleanedDays`` has what a restart must not repeat."""

    def __init__(self, context: Context) -> None:
        self._deletions: dict[Key, _Deletion] = context.index.make_cache("Archive")
        self._waits: dict[Key, _Wait] = context.index.make_cache("Archive")

    async def advance(self, scan: ArchiveScan, expired_at: datetime) -> str:
        """Continue to delete the objects that expired at ``expired_at``, for a limited time.

        Nothing is deleted during the grace period after the expiry, or while a Job is rewriting archived records.
        Returns a message that explains which expired objects remain or why the deletion is late, or an empty string.
        """
        archive = scan.archive
        now = scan.context.clock()
        deletion = self._deletions.get(archive.key)
        # The deletion starts again from the beginning whenever one of these values changes.
        occasion = (archive.uid, archive.generation, expired_at, len(scan.repository.catalog.amendments.replaced))
        previous_message = deletion.message if deletion else ""
        wait = await self._track_wait(scan, has_deletion=deletion is not None)

        if now - expired_at < _GRACE or archive.status.rewriting:
            if deletion is not None and deletion.requests is not None:
                deletion.occasion = None  # an interrupted deletion starts again from the beginning
            return _explain_long_wait(wait, now) or previous_message

        if deletion is None or deletion.occasion != occasion:
            packs = PackDeletion(format_time(expired_at), _read_days(archive.status.cleaned_days))
            deletion = _Deletion(occasion, packs, delete_expired(scan.repository, packs), message=previous_message)
        self._deletions.pop(archive.key, None)  # after a failure, the next pass begins again
        if deletion.requests is not None:
            await _continue(deletion, deletion.requests)
            cleaned_days = [days.manifest() for days in _join_days(deletion.packs.days)]
            await scan.store({"cleanedDays": cleaned_days or None})
        self._deletions[archive.key] = deletion

        if deletion.requests is not None:  # it continues in the next pass
            return _explain_long_wait(wait, now) or deletion.message
        self._waits.pop(archive.key, None)
        return deletion.message

    async def _track_wait(self, scan: ArchiveScan, *, has_deletion: bool) -> _Wait | None:
        """Update and return the delay that Jobs cause for an Archive's deletion."""
        key = scan.archive.key
        wait = _find_wait(scan.archive.status, self._waits.get(key))
        if wait is None:
            return None
        if not has_deletion and key not in self._waits:
            wait = replace(wait, expired_by=await _find_oldest_expiry(scan))
        self._waits[key] = wait
        return wait


def _find_wait(status: ArchiveStatus, earlier: _Wait | None) -> _Wait | None:
    """Combine the ``earlier`` delay of the deletion with the one that a running rewrite Job causes, if there is one."""
    is_erasure = status.rewriting == "erase"
    state = status.erasures if is_erasure else status.key_replacement
    if status.rewriting is None or state is None or state.after is None:
        return earlier
    since = min(earlier.since, state.after) if earlier else state.after
    condition = ConditionType.ERASURES_COMPLETE if is_erasure else ConditionType.KEYS_REPLACED
    return _Wait(since, condition, earlier.expired_by if earlier else None)


async def _find_oldest_expiry(scan: ArchiveScan) -> datetime | None:
    """The time by which the oldest commit in the bucket was due to expire. None unless it has expired."""
    catalog = scan.repository.catalog
    if catalog.first_commit == 1:
        return None
    names = await scan.repository.store.list("commits", limit=1)
    if not names or not commit_name(1) <= names[0] < commit_name(catalog.first_commit):
        return None
    try:
        oldest = await catalog.read_commit(int(names[0].removeprefix("commits/")))
    except ValueError, DamagedArchiveError, ArchiveKeyError:  # nothing needs it, and the deletion doesn't read it
        return None
    return read_time(oldest.time_ms + milliseconds(find_keep_in_force(scan.archive))) + EXPIRY_EVERY


def _explain_long_wait(wait: _Wait | None, now: datetime) -> str:
    """The message for Jobs that have kept the deletion from finishing for a day; else empty."""
    if wait is None or now - min(wait.since, wait.expired_by or wait.since) < EXPIRY_EVERY:
        return ""
    return (
        "the deletion of expired records and their encryption keys is late, because it can't run while a Job is"
        f" rewriting archived records. A Job that delayed it was due at {format_time(wait.since)}; see the"
        f" {wait.condition} condition"
    )


async def _continue(deletion: _Deletion, requests: AsyncGenerator[int | None]) -> None:
    """Continue the deletion for a limited time, and record its progress in ``deletion``.

    ``requests`` yields, for each step, the end of a lock that prevented a deletion, if there was one. When the deletion
    has finished or was rejected, ``deletion.requests`` becomes None and ``deletion.message`` explains what remains.
    """
    clock = asyncio.get_running_loop().time
    deadline = clock() + SECONDS
    try:
        async for lock_end in requests:
            deletion.locked_until = max(deletion.locked_until, lock_end or 0)
            if clock() >= deadline:
                return
    except BucketRefusedError as error:
        deletion.message = (
            "Sluice can't delete expired objects, so they remain in the bucket. If it doesn't have permission, set "
            f"spec.storage.operatorSecretName to a Secret whose credentials may delete objects. The error was: {error}"
        )
    else:
        causes = []
        if deletion.locked_until:
            causes.append(
                "object locks prevent the deletion of expired objects or their encryption keys until at least"
                f" {format_ms(deletion.locked_until)}"
            )
        if deletion.packs.damage:
            causes.append(
                "expired packs aren't deleted, because Sluice can't determine which of them are still needed:"
                f" {deletion.packs.damage}"
            )
        deletion.message = "; ".join(causes)
    deletion.requests = None


def _read_days(stored: Sequence[CleanedDays]) -> dict[str, CleanedDay]:
    return {
        day: CleanedDay(days.cause, truncate_to_ms(days.locked_until) if days.locked_until else 0)
        for days in stored
        for day in list_days(days.first_day, days.last_day)
    }


def _join_days(days: Mapping[str, CleanedDay]) -> list[CleanedDays]:
    """Days that follow each other and have the same cause become one entry, so that the status stays small."""
    joined: list[CleanedDays] = []
    for day, (cause, locked_until) in sorted(days.items()):
        first = day
        until = read_time(locked_until) if locked_until else None
        if joined and (joined[-1].cause, joined[-1].last_day) == (cause, add_days(day, -1)):
            before = joined.pop()
            first = before.first_day
            until = max(filter(None, (before.locked_until, until)), default=None)
        joined.append(CleanedDays(first_day=first, last_day=day, cause=cause, locked_until=until))
    return joined
