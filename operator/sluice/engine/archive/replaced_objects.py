"""The step that cleans up after Erasures and replaced keys, so that an archive doesn't grow by a copy each night."""

from collections.abc import AsyncGenerator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final

from sluice.api.archive import ArchiveErasures
from sluice.api.base import ConditionType
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.archive.errors import BucketRefusedError, NameTakenError
from sluice.archive.upkeep.replaced_objects import ReplacedCopies, delete_replaced_copies, shorten_amendments
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport

_READERS_TIME: Final = timedelta(hours=1)
"""Time for readers to learn of a replacement. Signed URLs last for ten minutes."""
_PIECES: Final = 60
"""Most pieces of work in one pass. Each is a few requests side by side, or a batch of deletions."""


@dataclass(kw_only=True)
class _Cleanup:
    """A cleanup first shortens the amendments, and deletes from ``due`` on. ``after`` is what it began with."""

    uid: str
    after: object = None
    copies: ReplacedCopies = field(default_factory=ReplacedCopies)
    work: AsyncGenerator[None] | None = None
    due: datetime | None = None
    is_over: bool = True
    refusal: str = ""

    def waits_for_readers(self, now: datetime) -> bool:
        """Whether the deletion isn't due yet. A clock that was set back doesn't make the wait longer."""
        return self.due is not None and self.due - _READERS_TIME <= now < self.due


class ReplacedObjectsStep(ReportingStep[Archive, ArchiveScan]):
    """Cleans up after each Job that has written days again, and after each day's expiry."""

    conditions = (ConditionType.REPLACED_COPIES_DELETED,)

    def __init__(self) -> None:
        self._known: dict[Key, _Cleanup] = {}

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._known.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``ReplacedCopiesDeleted``, only while something prevents that."""
        archive = scan.archive
        known = self._known.get(archive.key)
        if known is None or known.uid != archive.uid:
            known = self._known[archive.key] = _Cleanup(uid=archive.uid)
        try:
            await _advance(scan, known)
        except BucketRefusedError as error:
            if known.due is None:
                raise
            known.is_over = True
            known.refusal = (
                "Sluice can't delete the old copies of records that were rewritten for an Erasure or for new "
                "encryption keys, so they remain in the bucket. If it doesn't have permission, set "
                "spec.storage.operatorSecretName to a Secret whose credentials may delete objects. The error was: "
                f"{error}"
            )
        except NameTakenError:
            pass  # a Job has added an amendment, so the next pass begins again
        if not known.refusal:
            return {}
        condition = make_condition(self.conditions[0], False, Reason.BUCKET_REFUSED, known.refusal)
        return {archive.key: StepReport(conditions=[condition])}


def _describe_occasion(scan: ArchiveScan) -> object:
    """A value that changes whenever there may be something new to clean up."""
    status = scan.archive.status
    return scan.archive.generation, status.retention, status.erasures, status.key_replacement


async def _advance(scan: ArchiveScan, cleanup: _Cleanup) -> None:
    """Continue the cleanup after rewritten records, and record its progress in ``cleanup``.

    A cleanup shortens the amendments, waits until ``cleanup.due`` for readers to notice, and then deletes the old
    copies. This returns when the cleanup is over, has to wait, or has done the pieces of work that one pass allows.
    """
    now = scan.context.clock()
    for _ in range(_PIECES):
        if cleanup.is_over:
            if scan.archive.status.rewriting or cleanup.after == _describe_occasion(scan):
                return
            await _start_again(scan, cleanup)
            continue
        if cleanup.waits_for_readers(now):
            return
        if await _do_piece(scan, cleanup):
            continue
        if cleanup.due is None:  # the shortening has finished, and the deletion follows later
            cleanup.due = scan.context.clock() + _READERS_TIME
            return
        cleanup.copies = ReplacedCopies(finished=cleanup.copies.finished)
        cleanup.is_over = True
        cleanup.refusal = ""


async def _start_again(scan: ArchiveScan, cleanup: _Cleanup) -> None:
    cleanup.is_over = not await _may_have_copies(scan)
    cleanup.due = None
    cleanup.after = _describe_occasion(scan)


async def _do_piece(scan: ArchiveScan, cleanup: _Cleanup) -> bool:
    """Do the next piece of the shortening or of the deletion. Returns False if that part has no pieces left."""
    work = cleanup.work
    cleanup.work = None  # after a failure, the next pass begins this part again
    if work is None and cleanup.due is None:
        work = await _begin_shortening(scan, cleanup)
    elif work is None:
        work = delete_replaced_copies(scan.repository, cleanup.copies)
    try:
        await anext(work)
    except StopAsyncIteration:
        return False
    cleanup.work = work
    return True


async def _may_have_copies(scan: ArchiveScan) -> bool:
    """Listings can outlive the amendments that named them, but an archive without either needs nothing."""
    amendments = scan.repository.catalog.amendments
    store = scan.repository.store
    return bool(amendments.erased or amendments.replaced or await store.list("listings", limit=1))


async def _begin_shortening(scan: ArchiveScan, known: _Cleanup) -> AsyncGenerator[None]:
    state = scan.archive.status.erasures or ArchiveErasures()
    removed = set(range(state.done)) - set(state.held)
    in_kafka = {topic.id for topic in (await scan.admin.describe_topics()).values()} if removed else set()
    return shorten_amendments(scan.repository, known.copies, removed, in_kafka)
