"""The steps of an archive's retention: its daily expiry, the deletion of what has expired, and longer locks."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.archive import ArchiveRetention
from sluice.api.base import ConditionType
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Key, key_of
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase
from sluice.archive.errors import BucketRefusedError
from sluice.archive.keyrings import Keyrings
from sluice.archive.needed_commits import find_uncovered_topics
from sluice.archive.store import DAY_MS
from sluice.engine.archive.older_points import find_commits_for_points
from sluice.engine.archive.scan import ArchiveScan
from sluice.engine.runtime.archived_holds import read_archived_holds
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.expiry import (
    EXPIRY_EVERY,
    ExpiryTurn,
    describe_kept_for_points,
    explain_shorter_keep,
    find_expiry_turn,
    find_keep_in_force,
    find_replayed_topics,
    plan_expiry,
)
from sluice.plan.text import name_items
from sluice.plan.times import format_ms, format_time

_REQUESTS: Final = 300
"""Most requests of a step in one pass."""
_HOUR: Final = timedelta(hours=1)
_LOCK_MS: Final = 7 * DAY_MS
"""The lock of what stays beyond ``keep``. It is short, since packs also have other topics' records."""
_RELOCK_MS: Final = 3 * DAY_MS


async def find_held_topics(scan: ArchiveScan) -> dict[str, str]:
    """By id of each archived topic that is held, what holds it."""
    holds = await read_archived_holds(scan.context, scan.cluster, scan.admin)
    topics = await scan.repository.catalog.topics() if holds else ()
    return {topic.topic_id: holds[topic.name] for topic in topics if topic.name in holds}


@dataclass
class _Deletion:
    """The deletion after one expiry, as far as it has come. ``left`` says what it couldn't delete."""

    after: object
    requests: AsyncGenerator[int | None] | None
    locked_until: int = 0
    left: str = ""


class ExpiryStep(ReportingStep[Archive, ArchiveScan]):
    """Once a day lets commits expire, and from an hour later on deletes what nothing needs any more."""

    conditions = (ConditionType.EXPIRED_ON_TIME,)

    def __init__(self) -> None:
        self._deletions: dict[Key, _Deletion] = {}

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._deletions.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``ExpiredOnTime``."""
        catalog, before = scan.repository.catalog, scan.archive.status.retention
        now, recorded = scan.context.clock().replace(microsecond=0), catalog.amendments.expiry.keep
        former = max(before.keep if before else "0s", recorded or "0s", key=milliseconds)
        refusal = explain_shorter_keep(scan.archive.spec, former)
        keep = former if refusal else scan.archive.spec.keep
        state = (before or ArchiveRetention(keep=keep, checked_at=now)).model_copy(update={"keep": keep})
        if milliseconds(keep) < milliseconds(former):
            message = f"the archive keeps records for {keep} instead of {former}, as spec.allowShorterKeep allows"
            entry = AuditEntry(AuditFact.RETENTION_SHORTENED, {"message": message}, str(scan.archive.generation))
            await scan.try_audit(entry)
        turn = find_expiry_turn(state.checked_at, now)
        if recorded != keep and (recorded or turn is not ExpiryTurn.NOT_YET):
            await catalog.amend(replace(catalog.amendments.expiry, keep=keep))
        if turn is ExpiryTurn.DOUBTFUL:
            delay = (
                f"nothing expires before {format_time(now + EXPIRY_EVERY)}, since the last expiry was at"
                f" {format_time(state.checked_at)}. Unless Sluice was away for that long, correct the clock"
            )
            scan.context.events.publish(scan.archive, "Warning", Reason.EXPIRY_DELAYED, delay, action="Expire")
            state = ArchiveRetention(keep=keep, checked_at=now, delay=delay)
        elif turn is ExpiryTurn.DUE:
            state = ArchiveRetention(keep=keep, checked_at=now, delay=await _expire(scan, keep) or None)
        if state != before:
            await scan.store({"retention": {"delay": None, **state.manifest()}})
        left = await self._delete(scan, state.checked_at)
        stays = ". ".join(filter(None, (refusal and f"{refusal}. Until then {keep} counts", state.delay, left)))
        message = stays or describe_kept_for_points(catalog.amendments.expiry)
        condition = make_condition(
            self.conditions[0], not stays, Reason.EXPIRY_DELAYED if stays else Reason.KEPT, message
        )
        return {scan.archive.key: StepReport(conditions=[condition])}

    async def _delete(self, scan: ArchiveScan, expired_at: datetime) -> str:
        """Go on deleting, unless somebody may still read by the catalog from before. Returns what has to stay."""
        from sluice.archive.expired_objects import delete_expired

        archive, now = scan.archive, scan.context.clock()
        known, replaced = self._deletions.get(archive.key), len(scan.repository.catalog.amendments.replaced)
        after = archive.uid, archive.generation, expired_at, replaced
        if now - expired_at < _HOUR or archive.status.rewriting:
            if known is not None and known.requests is not None:
                known.after = None
            return known.left if known else ""
        if known is None or known.after != after:
            known = _Deletion(after, delete_expired(scan.repository), left=known.left if known else "")
        self._deletions.pop(archive.key, None)  # after a failure, the next pass begins again
        try:
            for _ in range(_REQUESTS if known.requests else 0):
                if known.requests is not None:
                    lock_end = await anext(known.requests)
                    known.locked_until = max(known.locked_until, lock_end or 0)
        except StopAsyncIteration:
            until = format_ms(known.locked_until)
            known.requests, known.left = None, f"locks keep expired objects or their keys, the last until {until}"
            known.left = known.left if known.locked_until else ""
        except BucketRefusedError as error:
            known.requests, known.left = (
                None,
                (
                    "Sluice can't delete what has expired, so it stays in the bucket. Name credentials that may delete"
                    f" in spec.storage.operatorSecretName: {error}"
                ),
            )
        self._deletions[archive.key] = known
        return known.left


async def _expire(scan: ArchiveScan, keep: str) -> str:
    """Add the day's expiry to the archive. Returns the reasons for which something older than ``keep`` stays."""
    context, catalog, archive_id = scan.context, scan.repository.catalog, scan.repository.identity.archive_id
    now, head = context.archives.read_clock_ms(), catalog.head
    if head is None or (last := await catalog.commit_at(now - milliseconds(keep))) is None:
        return ""
    for body in context.index.list("MessagingCluster"):
        restore = (body.get("status") or {}).get("restore") or {}
        if (restore.get("archiveId"), restore.get("phase")) == (archive_id, RestorePhase.RUNNING):
            return f"nothing expires while {key_of(body)} is being restored from the archive"
    if (point := await catalog.find_point()) is None or now - head.time_ms > DAY_MS:
        return "nothing expires while the writer takes no restore points, or has another time: see the condition Ready"
    first = max(min(last.number + 1, point.number), catalog.amendments.expiry.first_commit)
    reasons = dict.fromkeys(
        await find_uncovered_topics(catalog, point, first),
        "the newest restore point needs them, until the writer has copied them again",
    )
    names = {topic.topic_id: topic.name for topic in await catalog.topics() if topic.first_commit < first}
    for_points = await find_commits_for_points(scan, keep, first)
    await require_unchanged(context, scan.archive)
    held = await find_held_topics(scan)  # last, so that no new hold is missed
    replayed = find_replayed_topics(context.index.list("ReplayJob"), archive_id)
    reasons |= {topic_id: f"{job} reads them" for topic_id, job in replayed.items()}
    reasons |= {topic_id: f"{by} keeps them" for topic_id, by in held.items()}
    expiry = plan_expiry(catalog.amendments.expiry, first, reasons.keys() & names.keys(), for_points)
    if expiry != catalog.amendments.expiry:
        await catalog.amend(expiry)
    by_reason: dict[str, set[str]] = {}
    for topic_id in expiry.delayed:
        by_reason.setdefault(reasons[topic_id], set()).add(names[topic_id])
    delays = [
        f"older records of {name_items('topic', sorted(of))} stay: {why}" for why, of in sorted(by_reason.items())
    ]
    if point.number <= last.number:
        delays.insert(0, "the newest restore point is older than keep, and stays with all that came after it")
    return "; ".join(delays[:5])


@dataclass
class _Locking:
    """The commits up to ``last`` are locked for these topics ``until`` then, once ``requests`` is used up."""

    checked: object = None
    topic_ids: set[str] = field(default_factory=set)
    last: int = 0
    until: int = 0
    requests: AsyncGenerator[None] | None = None
    keyrings: Keyrings | None = None
    """Those that haven't extended all their locks yet. An archive that is opened again would begin anew."""


class LockStep(ReportingStep[Archive, ArchiveScan]):
    """Each hour, extends the locks of keyrings and amendments, and of records that stay beyond ``keep``."""

    conditions = (ConditionType.LOCKED,)

    def __init__(self) -> None:
        self._known: dict[Key, _Locking] = {}

    def wants(self, resource: Archive, /) -> bool:
        """Only an Archive with a lock."""
        return resource.spec.lock is not None

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._known.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``Locked``."""
        archive, repository, now = scan.archive, scan.repository, scan.context.archives.read_clock_ms()
        known = self._known.pop(archive.key, _Locking())  # after a failure, the next pass begins again
        checked = archive.uid, archive.generation, now // 3_600_000, repository.catalog.amendments.count
        if known.requests is None and known.checked != checked:
            await _begin_locking(scan, known, now)
            known.keyrings = known.keyrings or repository.keyrings
            if await known.keyrings.extend_locks(known.until if known.topic_ids else 0):
                known.checked, known.keyrings = checked, None
        try:
            for _ in range(_REQUESTS):
                if known.requests is not None:
                    await anext(known.requests)
        except StopAsyncIteration:
            known.requests = None
        self._known[archive.key] = known
        return {archive.key: StepReport(conditions=[make_condition(self.conditions[0], True, Reason.KEPT)])}


async def _begin_locking(scan: ArchiveScan, known: _Locking, now: int) -> None:
    """Find the commits whose locks end soon, if they have held topics or what the newest restore point needs."""
    from sluice.archive.expired_objects import lock_commits

    catalog, keep = scan.repository.catalog, milliseconds(find_keep_in_force(scan.archive))
    last = await catalog.commit_at(now - keep + min(DAY_MS, keep // 10))
    topic_ids = {*catalog.amendments.expiry.delayed, *await find_held_topics(scan)} if last else set()
    if last is not None and catalog.head is not None and catalog.head.point_commit <= last.number:
        topic_ids = {topic.topic_id for topic in await catalog.topics()}
    if not topic_ids <= known.topic_ids or known.until - now < _RELOCK_MS:
        known.last, known.until = 0, now + _LOCK_MS
    known.topic_ids = topic_ids
    if last is not None and topic_ids and last.number > known.last:
        first = max(known.last + 1, catalog.first_commit)
        known.requests, known.last = (
            lock_commits(scan.repository, first, last.number, topic_ids, known.until),
            last.number,
        )
