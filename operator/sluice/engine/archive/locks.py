"""The step that extends an archive's locks. Its progress is in ``status.locks``, so a restart repeats nothing."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial
from typing import Final

from sluice.api.archive import ArchiveLock
from sluice.api.archive_locks import ArchiveLocks, LockedRange, ShorterLocks
from sluice.api.base import Condition, ConditionType
from sluice.api.duration import in_short, milliseconds
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.archive.catalog.future_dated_commits import find_last_commit_to_lock
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.errors import DamagedArchiveError
from sluice.archive.format.chain import commit_name
from sluice.archive.keys.keyrings import LOCK_MARGIN_MS
from sluice.archive.store.interface import HOUR_MS
from sluice.archive.upkeep.object_lock_extension import LockedBatch, lock_amendments, lock_commits
from sluice.engine.archive.expiry import find_held_topics
from sluice.engine.archive.lost_amendments import follow_amendments
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.compliance_locks import has_locks, measure_lock_length, note_extended_locks
from sluice.plan.archive.expiry import find_keep_in_force
from sluice.plan.archive.health import read_time
from sluice.plan.archive.locks import (
    LockTerm,
    choose_order,
    choose_term_of_held,
    end_round,
    find_due_time,
    find_latest_end,
    go_back_to,
    hash_listings,
    note_locked,
    plan_round,
    plan_shorter_locks,
)
from sluice.plan.text import name_items
from sluice.plan.times import format_time, truncate_to_ms

SECONDS: Final = 10.0
"""A pass begins no further batch after this time."""
_MARGIN: Final = timedelta(milliseconds=LOCK_MARGIN_MS)
_CATCHING_UP: Final = (
    "Sluice is extending the locks, and reports its progress in status.locks. If there is no progress, check the"
    " performance of the bucket"
)


@dataclass(frozen=True)
class _StayingCommits:
    """The commits whose first locks end soon or have ended, and the topics that need them."""

    topic_ids: frozenset[str]
    first: int
    last: int
    beyond_keep: timedelta


@dataclass(frozen=True)
class _EndingLocks:
    """The extent to which the locks that commits got when they were written have run out.

    Attributes:
        last_commit: the number of the newest commit whose lock ends soon or has ended.
        ended_up_to_ms: the locks of the commits that were written by this time have ended.
    """

    last_commit: int
    ended_up_to_ms: int


@dataclass
class _Findings:
    """The results of one hour's look at the archive. ``keyrings_until`` is None until the keyrings are locked."""

    state: object
    staying: _StayingCommits | None
    keyrings_until: int | None = None


class LockStep(ReportingStep[Archive, ArchiveScan]):
    """Extends the locks of keyrings and amendments, and of records that stay beyond ``keep``."""

    fields = ("locks",)
    conditions = (ConditionType.LOCKED,)

    def __init__(self) -> None:
        self._findings: dict[Key, _Findings] = {}

    def wants(self, resource: Archive, /) -> bool:
        """Only an Archive with a lock."""
        return resource.spec.lock is not None

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._findings.pop(key, None)

    def list_unknown_conditions(self, resource: Archive, reason: Reason, why: str, /) -> list[Condition]:
        """``Locked``, if the Archive has it: locks end while its passes fail."""
        if all(condition.type != ConditionType.LOCKED for condition in resource.status.conditions):
            return []
        message = "Sluice isn't extending object locks at the moment, so they may expire. See the Ready condition"
        return [make_condition(ConditionType.LOCKED, None, reason, message)]

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """Extend object locks for a limited time, and report the progress and the ``Locked`` condition.

        Keyrings are locked first, then amendments, and then the commits that have to remain beyond ``keep``.
        """
        repository = scan.repository
        now = scan.context.clock()
        end_of_pass = asyncio.get_running_loop().time() + SECONDS
        shorter_locks = await _find_shorter_locks(scan, now)
        findings = await self._look(scan, shorter_locks)
        staying = findings.staying
        locks = _plan_locks(scan, staying, shorter_locks, now)
        commits_until_ms = truncate_to_ms(find_latest_end(locks.commits)) if locks.commits else 0
        if staying is not None:
            await _record_extension(scan, staying, commits_until_ms)
        if findings.keyrings_until != commits_until_ms:
            await repository.keyrings.extend_locks(commits_until_ms)
            findings.keyrings_until = commits_until_ms
        lock_range = partial(_work_off, scan, end_of_pass)
        amendment_count = repository.catalog.amendments.count
        amendments = await lock_range(locks.amendments, 1, amendment_count, partial(lock_amendments, repository))
        commits = locks.commits
        if commits is not None and staying is not None:
            lock = partial(lock_commits, repository, staying.topic_ids)
            commits = await lock_range(commits, staying.first, staying.last, lock)
        locks = locks.model_copy(update={"amendments": amendments, "commits": commits})
        lapse = await _explain_lapse(scan, locks, staying, amendment_count)
        condition = make_condition(
            ConditionType.LOCKED, not lapse, Reason.LOCKS_BEHIND if lapse else Reason.KEPT, lapse or _describe(locks)
        )
        return {scan.archive.key: StepReport({"locks": locks}, [condition])}

    async def _look(self, scan: ArchiveScan, shorter: ShorterLocks | None) -> _Findings:
        """Return which commits need longer locks, from a cache that lasts until the next full hour.

        The archive is also read again when the spec, the amendments or a RetentionHold have changed. ``shorter``
        describes the locks from before ``keep`` was increased or ``lock`` was added.
        """
        archive = scan.archive
        now = scan.context.archives.read_clock_ms()
        holds = scan.context.index.of_cluster(scan.cluster.key, "RetentionHold")
        versions = sorted((body["metadata"]["uid"], body["metadata"]["resourceVersion"]) for body in holds)
        catalog = scan.repository.catalog
        newest_commit = None
        if holds and catalog.head is not None and shorter is not None and now <= truncate_to_ms(shorter.written_until):
            newest_commit = catalog.head.number  # the writer may still be storing commits without a lock
        inputs = archive.uid, archive.generation, now // HOUR_MS, catalog.amendments.count, versions, newest_commit
        known = self._findings.get(archive.key)
        if known is None or known.state != inputs:
            known = self._findings[archive.key] = _Findings(inputs, await _find_staying(scan, shorter, now))
        return known


def _name_bucket(archive: Archive) -> str:
    storage = archive.spec.storage
    return " at ".join(filter(None, (storage.url.rstrip("/"), storage.endpoint)))


def _get_known_locks(archive: Archive) -> ArchiveLocks | None:
    """``status.locks``, unless it describes another bucket."""
    known = archive.status.locks
    return known if known is not None and known.bucket == _name_bucket(archive) else None


async def _find_shorter_locks(scan: ArchiveScan, now: datetime) -> ShorterLocks | None:
    """Describe the object locks from before ``keep`` was increased or ``lock`` was added; None if there are none.

    The status records the previous ``keep``. Without a status, it is inferred from the lock of the newest commit.
    """
    keep = find_keep_in_force(scan.archive)
    known = _get_known_locks(scan.archive)
    if known is not None and known.keep is not None:
        return plan_shorter_locks(known.shorter, known.keep, keep, now)
    head = scan.repository.catalog.head
    if head is None:
        return None
    until = await scan.repository.store.locked_until(commit_name(head.number)) or 0
    length = measure_lock_length(head.time_ms, until)
    if length + HOUR_MS >= milliseconds(keep):  # a lock's end is rounded, and clocks differ
        return None
    return plan_shorter_locks(None, in_short(length), keep, now)


async def _find_staying(scan: ArchiveScan, shorter: ShorterLocks | None, now: int) -> _StayingCommits | None:
    """Find the commits whose object locks end soon, but whose records have to remain; None if there are none.

    A commit is locked for ``keep`` when it is written. Its records remain for longer if their topic has a hold, if the
    topic's expiry is delayed, or if the newest restore point needs them. ``shorter`` describes the locks that were set
    with a shorter ``keep``. ``now`` is in milliseconds.
    """
    catalog = scan.repository.catalog
    keep = find_keep_in_force(scan.archive)
    ending = await _find_ending_locks(catalog, keep, None, now)
    if ending is None and shorter is None:
        return None
    head = catalog.head
    is_newest_point_ending = ending is not None and head is not None and head.point_commit <= ending.last_commit

    # Held records that were archived with shorter locks need longer ones sooner.
    held_topic_ids = await find_held_topics(scan)
    if held_topic_ids and shorter is not None:
        ending = await _find_ending_locks(catalog, keep, shorter, now)
    if ending is None:
        return None

    expiry = catalog.amendments.expiry
    topics = await catalog.topics()
    all_topic_ids = {topic.topic_id for topic in topics}
    staying_ids = all_topic_ids if is_newest_point_ending else {*expiry.delayed, *held_topic_ids}
    if not staying_ids:
        return None
    oldest_ms = min((topic.first_ms for topic in topics if topic.topic_id in staying_ids), default=now)
    return _StayingCommits(
        topic_ids=frozenset(staying_ids),
        first=min(map(expiry.first_commit_of, staying_ids)),
        last=ending.last_commit,
        beyond_keep=timedelta(milliseconds=ending.ended_up_to_ms - oldest_ms),
    )


async def _find_ending_locks(
    catalog: Catalog, keep: str, shorter: ShorterLocks | None, now: int
) -> _EndingLocks | None:
    """Find the commits whose first locks end soon or have ended; None if there are none.

    Without ``shorter``, every commit counts as locked for ``keep``. ``now`` is in milliseconds.
    """
    due_up_to_ms = truncate_to_ms(find_due_time(keep, shorter, read_time(now)))
    last_commit = await find_last_commit_to_lock(catalog, due_up_to_ms, now)
    if last_commit is None:
        return None
    ended_up_to_ms = now - milliseconds(keep)
    if shorter is not None:
        shorter_ended_up_to_ms = min(due_up_to_ms, now - milliseconds(shorter.keep))
        ended_up_to_ms = max(ended_up_to_ms, shorter_ended_up_to_ms)
    return _EndingLocks(last_commit.number, ended_up_to_ms)


def _plan_locks(
    scan: ArchiveScan, staying: _StayingCommits | None, shorter: ShorterLocks | None, now: datetime
) -> ArchiveLocks:
    """Return the next ``status.locks``, with a new round for each range of objects whose locks have to be extended.

    A round locks a range again with a later end. The commits also need one if records of the ``staying`` topics were
    rewritten into new objects, which changes the hash in ``listings``.
    """
    amendments = scan.repository.catalog.amendments
    before = _get_known_locks(scan.archive)
    commits = None
    listings = None
    if staying is not None:
        listings = hash_listings(amendments.replaced, staying.topic_ids)
        is_rewritten = before is not None and listings not in (None, before.listings)
        term = choose_term_of_held(now, staying.beyond_keep)
        commits = plan_round(_include_new_topics(before, staying, amendments.expiry), term, again=is_rewritten)

    # The amendments have to remain locked for as long as any commit is.
    lock = scan.repository.store.lock
    new_locks_end_ms = lock.compute_end(truncate_to_ms(now)) if lock else truncate_to_ms(now)
    needed = read_time(new_locks_end_ms) + _MARGIN
    if commits:
        needed = max(needed, find_latest_end(commits))
    return ArchiveLocks(
        bucket=_name_bucket(scan.archive),
        keep=find_keep_in_force(scan.archive),
        shorter=shorter,
        amendments=plan_round(before.amendments if before else None, LockTerm(needed, needed + _MARGIN)),
        commits=commits,
        topic_ids=sorted(staying.topic_ids) if staying else [],
        listings=listings,
    )


def _include_new_topics(
    before: ArchiveLocks | None, staying: _StayingCommits, expiry: ArchiveExpiry
) -> LockedRange | None:
    """The progress of the commits' locks. It goes back to the first commit of any topic that has been added."""
    if before is None or before.commits is None:
        return None
    added = staying.topic_ids.difference(before.topic_ids)
    if not added:
        return before.commits
    return go_back_to(before.commits, min(expiry.first_commit_of(topic_id) for topic_id in added))


async def _record_extension(scan: ArchiveScan, staying: _StayingCommits, until: int) -> None:
    """Record in the archive that the ``staying`` topics have Compliance locks until ``until``, in milliseconds.

    Expiry then keeps these topics that long, even if their hold ends earlier. An existing lock keeps its mode, so this
    also applies while such locks remain after a change of ``spec.lock``.
    """
    catalog = scan.repository.catalog
    expiry = catalog.amendments.expiry
    if scan.archive.spec.lock is ArchiveLock.COMPLIANCE or has_locks(expiry, scan.context.archives.read_clock_ms()):
        extended = note_extended_locks(expiry, staying.topic_ids, until)
        if extended != expiry:
            await catalog.amend(extended)
            await follow_amendments(scan)


async def _work_off(
    scan: ArchiveScan,
    end_of_pass: float,
    locked: LockedRange,
    first: int,
    last: int,
    lock: Callable[[int, int, int], Awaitable[LockedBatch]],
) -> LockedRange:
    """Extend the locks of the commits or amendments ``first`` to ``last``, and return ``locked`` with the progress.

    ``lock`` takes a first number, a last number and the locks' end, and locks one batch. Further batches follow until
    the event loop's time reaches ``end_of_pass``. Damaged objects are only reported, so that the others get their
    locks.
    """
    order = choose_order(locked, first, last)
    while order is not None:
        batch = await lock(order.first, order.last, truncate_to_ms(order.until))
        if batch.damaged:
            message = (
                f"Sluice can't extend the locks of {name_items('object', batch.damaged)}, or of the objects that they"
                " refer to, because they are missing or damaged. Put them back from a copy of the bucket, and Sluice"
                " will lock them the next time it extends the locks"
            )
            scan.context.events.publish(scan.archive, "Warning", Reason.ARCHIVE_DAMAGED, message, action="Lock")
        locked = note_locked(locked, order, batch.last)
        order = choose_order(locked, first, last)
        if order is not None and asyncio.get_running_loop().time() >= end_of_pass:
            return locked
    return end_round(locked)


async def _explain_lapse(scan: ArchiveScan, locks: ArchiveLocks, staying: _StayingCommits | None, count: int) -> str:
    """Return a warning if object locks may have expired or will expire within an hour, and otherwise an empty string.

    ``locks`` records how far the locks have been extended, and ``staying`` are the commits that need longer locks.
    ``count`` is the number of the archive's amendments, which must all be locked.
    """
    soon = scan.context.archives.read_clock_ms() + HOUR_MS
    if locks.amendments.last < count or truncate_to_ms(locks.amendments.until) <= soon:
        return (
            "the object locks of the archive's amendments, which are needed to read any record, may have expired."
            f" {_CATCHING_UP}"
        )
    if locks.commits is None or staying is None:
        return ""
    is_behind = truncate_to_ms(locks.commits.until) <= soon
    next_commit = max(staying.first, locks.commits.last + 1)
    if not is_behind and next_commit <= staying.last:
        # This is the oldest commit whose lock hasn't been extended yet. It has only the lock that it was written with.
        try:
            written_ms = (await scan.repository.catalog.read_commit(next_commit)).time_ms
        except DamagedArchiveError:  # The next batch reports it.
            written_ms = 0
        lock_ms = milliseconds(find_keep_in_force(scan.archive))
        if locks.shorter is not None and written_ms <= truncate_to_ms(locks.shorter.written_until):
            lock_ms = min(lock_ms, milliseconds(locks.shorter.keep))
        is_behind = written_ms + lock_ms <= soon
    if not is_behind:
        return ""
    return f"the object locks of records that are held or kept beyond spec.keep may have expired. {_CATCHING_UP}"


def _describe(locks: ArchiveLocks) -> str:
    if locks.commits is None:
        return ""
    return (
        f"records that are held or kept beyond spec.keep are locked until at least {format_time(locks.commits.until)}"
    )
