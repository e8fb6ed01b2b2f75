"""The steps that re-encrypt archived records after an erasure or a key leak, and destroy the old encryption keys."""

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from sluice.api.archive import KEYS_REPLACED_BY, REPLACE_KEYS_ANNOTATION, ArchiveErasures, CommitMark, KeyReplacement
from sluice.api.base import ConditionType
from sluice.api.body import spec_of
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.archive.errors import BucketRefusedError
from sluice.engine.archive.expiry import find_held_topics
from sluice.engine.archive.lost_amendments import follow_amendments, is_amendment_lost
from sluice.engine.archive.maintenance import end_maintenance, run_maintenance
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.vault_root_key import find_due_time
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.steps import ReportingStep, Reports, StepReport
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.archive.expiry import EXPIRY_SLACK, find_longest_keep
from sluice.plan.archive.health import read_time
from sluice.plan.archive.reencryption_schedule import (
    KeyRequest,
    add_keep,
    find_rewrite_time,
    parse_key_request,
)
from sluice.plan.archive.soft_delete import describe_soft_delete
from sluice.plan.archive.unreadable_objects import (
    add_damaged,
    describe_unreadable,
    note_unreadable,
    select_in_topics,
)
from sluice.plan.archive.vault_key_version_schedule import UNHURRIED_MS
from sluice.plan.archive.writer_full_copy_decisions import find_open_day
from sluice.plan.text import format_count
from sluice.plan.times import format_ms, format_time
from sluice.plan.topic.requesters import NOT_RECORDED

_ERASE: Final = "erase"
_REKEY: Final = "rekey"
_RETRY: Final = timedelta(hours=1)
_NEXT_WAITS: Final = "The archive writer also has new keys for a second request, which Sluice will complete afterwards"


class _RewriteFailedError(Exception):
    """A Job that writes days again has failed."""


@dataclass(frozen=True)
class _ErasureRewrite:
    """The task of one Job that rewrites days without their erased records.

    Attributes:
        erased: all erased keys of the archive. An erased key's number is its index in this list.
        numbers: the erased keys that the Job removes.
        held: the erased keys that are due as well, but are in topics with a RetentionHold.
        after: the time for which the Job was scheduled.
    """

    erased: Sequence[ErasedKey]
    numbers: Sequence[int]
    held: set[int]
    after: datetime


class ErasedRecordsStep(ReportingStep[Archive, ArchiveScan]):
    """Removes the records of erased keys from the bucket, for all of a day's erasures at once."""

    conditions = (ConditionType.ERASURES_COMPLETE,)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``ErasuresComplete``, once the archive has an erased key."""
        if not scan.repository.catalog.amendments.erased:
            return {}
        scan.require_writer_keys()
        try:
            await self._advance(scan)
            wait = await _describe_wait(scan)
        except WaitingError as error:
            wait = error.message
        state = scan.archive.status.erasures or ArchiveErasures()
        reason = Reason.PROGRESSING if wait else Reason.APPLIED
        if state.error is not None:
            reason = Reason.WORKER_FAILED
        elif state.unreadable is not None:
            reason = Reason.ARCHIVE_DAMAGED
        condition = make_condition(self.conditions[0], not wait, reason, wait or "")
        return {scan.archive.key: StepReport(conditions=[condition])}

    async def _advance(self, scan: ArchiveScan) -> None:
        """Schedule, run and conclude the Job that rewrites the archive's days without their erased records.

        Erased keys are identified by their index in the archive's list. The next Job starts at ``state.after``, and
        covers the keys from ``state.done`` up to ``state.due``, and the postponed ones in ``state.held``.
        """
        erased = scan.repository.catalog.amendments.erased
        now = scan.context.clock().replace(microsecond=0)
        state = scan.archive.status.erasures or ArchiveErasures()
        if not await _needs_rewrite(scan, erased, state):
            return

        after = find_rewrite_time(now)
        # A later time was stored while the operator's clock was ahead, and would delay all Erasures.
        if state.after is None or state.after >= after:
            state = await _store_erasures(scan, state, after=after, due=len(erased))
        if state.after is None or not _has_writer_passed(scan, state.after):
            return

        held = await _find_held_erasures(scan, erased, state)
        numbers = sorted({*state.held, *range(state.done, state.due)} - held)
        rewrite = _ErasureRewrite(erased, numbers, held, state.after)
        arguments: dict[str, Any] = {"erasures": numbers, "open_day": find_open_day(state.after)}
        if scan.archive.spec.allow_missing:
            arguments["allow_missing"] = scan.archive.spec.allow_missing
        try:
            result = await _run_job(scan, _ERASE, arguments)
        except _RewriteFailedError as error:
            why = f"erased records are still in the bucket: {error}"
            await _store_erasures(scan, state, after=now + _RETRY, error=why)
        else:
            if result is None:  # the Job is still running
                return
            await _conclude_rewrite(scan, state, rewrite, result)
        await _end_job(scan, _ERASE)


async def _needs_rewrite(scan: ArchiveScan, erased: Sequence[ErasedKey], state: ArchiveErasures) -> bool:
    """Whether there are new erased keys, or postponed ones that are scheduled or no longer have a RetentionHold."""
    if state.done < len(erased):
        return True
    if not state.held:
        return False
    return state.after is not None or await _find_held_erasures(scan, erased, state) != set(state.held)


async def _find_held_erasures(scan: ArchiveScan, erased: Sequence[ErasedKey], state: ArchiveErasures) -> set[int]:
    """The numbers of the erased keys that are due, but are in topics with a RetentionHold."""
    due = (*state.held, *range(state.done, state.due))
    return select_in_topics(erased, due, await find_held_topics(scan))


async def _store_erasures(scan: ArchiveScan, state: ArchiveErasures, **fields: Any) -> ArchiveErasures:
    changed = state.model_copy(update=fields)
    if changed != state:
        await scan.store({"erasures": changed.model_dump(mode="json", by_alias=True)})
    return changed


async def _conclude_rewrite(
    scan: ArchiveScan, state: ArchiveErasures, rewrite: _ErasureRewrite, result: Mapping[str, Any]
) -> None:
    """Destroy the encryption keys that the Job has replaced, and store the Job's ``result`` in the status.

    An erased key is postponed to a later Job if its topic has a hold, or has objects that the Job couldn't read. If the
    result has ``again`` set, the Job has to run once more, so no erased key is marked as done.
    """
    erased = rewrite.erased
    unreadable = note_unreadable(result.get("unreadable"))
    unreadable_topics = result["unreadable"]["topics"] if unreadable else ()
    in_unreadable_topics = select_in_topics(erased, rewrite.numbers, unreadable_topics)

    # Only finished Erasures schedule a destruction. A postponed one would make Vault's backups outdated every night.
    erasure_hashes = {erased[number].erasure for number in rewrite.numbers if number not in in_unreadable_topics}
    due_ms = find_due_time(scan, erasure_hashes, rewrite.after) if erasure_hashes else None
    kept_topics = await _destroy_replaced_keys(scan, due_ms, erasure_hashes)

    postponed = rewrite.held | in_unreadable_topics | select_in_topics(erased, rewrite.numbers, kept_topics)
    damaged = select_in_topics(erased, rewrite.numbers, result.get("damagedTopics", ()))
    fields: dict[str, Any] = {"after": None, "unreadable": unreadable, "damaged": add_damaged(state, damaged)}
    if unreadable is not None:
        message = describe_unreadable(unreadable)
        scan.context.events.publish(scan.archive, "Warning", Reason.ARCHIVE_DAMAGED, message, action="Archive")
    if not result["again"]:
        fields |= {"error": None, "done": state.due, "held": sorted(postponed)}
    await _store_erasures(scan, state, **fields)


class LeakedKeysStep(ReportingStep[Archive, ArchiveScan]):
    """Carries out the annotation that replaces keys. A second request gives the writer new keys, and then waits."""

    conditions = (ConditionType.KEYS_REPLACED,)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """Advance the replacement of keys that the annotation requests, and report the ``KeysReplaced`` condition.

        A request that arrives during another one is queued, and starts when the first has completed.
        """
        request = scan.archive.annotations.get(REPLACE_KEYS_ANNOTATION)
        state = scan.archive.status.key_replacement
        if request or state is not None:
            scan.require_writer_keys()
        if request and _can_begin(state, request):
            state = await _store_replacement(scan, await _begin_replacement(scan, request))
        if state is None:
            return {}

        refusal = None
        if request and request not in (state.request, state.next_request):
            state, refusal = await _queue_request(scan, state, request)
        has_next = request is not None and request == state.next_request
        try:
            if not state.completion_time:
                state = await _advance_replacement(scan, state)
            message = state.message
        except WaitingError as error:
            message = error.message

        message = ". ".join(filter(None, [message, refusal, _NEXT_WAITS if has_next else None]))
        is_done = state.completion_time is not None and not (refusal or has_next)
        condition = make_condition(
            self.conditions[0], is_done, Reason.APPLIED if is_done else Reason.PROGRESSING, message
        )
        return {scan.archive.key: StepReport(conditions=[condition])}


def _can_begin(state: KeyReplacement | None, request: str) -> bool:
    """Whether no replacement has run yet, or the last one was for another request and has completed."""
    return state is None or (state.completion_time is not None and state.request != request)


async def _queue_request(scan: ArchiveScan, state: KeyReplacement, request: str) -> tuple[KeyReplacement, str | None]:
    """Record a request that arrives during another one. Returns the new state, and the reason if it is refused."""
    try:
        await _begin_replacement(scan, request)
        return await _store_replacement(scan, state.model_copy(update={"next_request": request})), None
    except UserError as error:  # the first request continues
        return state, error.message


async def _describe_wait(scan: ArchiveScan) -> str | None:
    """The reason why erased records are still in the bucket, or None if they aren't."""
    state = scan.archive.status.erasures or ArchiveErasures()
    if state.error:
        return state.error
    if state.unreadable:
        return describe_unreadable(state.unreadable)
    if state.after:
        return f"Sluice will remove erased records from the bucket after {format_time(state.after)}"
    if state.held:
        return "a retention hold prevents the removal of erased records from the bucket"
    return await _describe_waiting_destruction(scan)


async def _describe_waiting_destruction(scan: ArchiveScan) -> str | None:
    _, destruction = await scan.repository.keyrings.read_destruction()
    if destruction.start_ms is None or not destruction.erasures:
        return None
    return (
        f"Sluice will destroy the encryption keys of erased records at {format_ms(destruction.start_ms)}. Back up"
        " Vault before then"
    )


async def _begin_replacement(scan: ArchiveScan, text: str) -> KeyReplacement:
    """Start the replacement of keys that the annotation value ``text`` requests, and return its state.

    A request without a topic or a replay replaces the index key, and is complete immediately. Otherwise the archive
    writer gets new keys now. The Job that re-encrypts the records is scheduled for when the writer has stopped using
    the old keys.
    """
    keyrings = scan.repository.keyrings
    now = scan.context.clock().replace(microsecond=0)
    try:
        request = parse_key_request(text)
    except ValueError as error:
        raise UserError(Reason.INVALID_SPEC, str(error)) from error
    state = KeyReplacement(request=text, by=scan.archive.annotations.get(KEYS_REPLACED_BY) or NOT_RECORDED)
    if not (request.topic or request.replay):
        return await _replace_index_key(scan, state, now)

    names = _list_topic_names(scan, request, text)
    topic_ids = [topic.topic_id for topic in await scan.repository.catalog.topics() if topic.name in names]
    keys = await keyrings.list_keys(topic_ids, request.first_day, request.last_day)
    if not keys:
        message = (
            f"{REPLACE_KEYS_ANNOTATION}: {text} doesn't match any encryption key in the archive. Correct the name or"
            " the dates"
        )
        raise UserError(Reason.INVALID_SPEC, message)
    in_use = [key for key in keys if key.day >= find_open_day(now)]
    await keyrings.replace(in_use)
    after = find_rewrite_time(now) if in_use else now
    message = f"Sluice will re-encrypt the records with new keys after {format_time(after)}"
    days = {"first_day": min(key.day for key in keys), "last_day": max(key.day for key in keys)}
    return state.model_copy(update={"topic_ids": topic_ids, "after": after, "message": message, **days})


async def _replace_index_key(scan: ArchiveScan, state: KeyReplacement, now: datetime) -> KeyReplacement:
    """Replace the newest index key, and complete the request at once, because nothing is re-encrypted."""
    keyrings = scan.repository.keyrings
    await keyrings.replace_index_key(max(await keyrings.index_keys()))
    expiry = format_time(add_keep(now + EXPIRY_SLACK, find_longest_keep(scan.archive)))
    message = (
        "new archive commits are encrypted with a new index key. The old index key can't decrypt records, but it "
        f"can still decrypt the names, offsets and times in earlier commits. Those commits expire at {expiry}, or "
        "later if restore points need their records. Earlier amendment objects always remain readable with the "
        "old key"
    )
    return await _complete_replacement(scan, state, message)


def _list_topic_names(scan: ArchiveScan, request: KeyRequest, text: str) -> set[str]:
    """Return the topics whose keys are to be replaced: the request's topic, or the source topics of its ReplayJob.

    ``text`` is the request as the user wrote it, and is quoted in the error message.
    """
    if request.topic:
        return {request.topic}
    namespace, _, name = request.replay.partition("/")
    job = scan.context.index.get(Key("ReplayJob", namespace, name)) or {}
    source = spec_of(job).get("source") or {}
    if "archive" not in source:
        message = (
            f"{REPLACE_KEYS_ANNOTATION}: {text}: there is no ReplayJob {request.replay} that reads an archive. Use"
            " topic NAME instead"
        )
        raise UserError(Reason.INVALID_SPEC, message)
    return {each["topic"] for each in (source, *(source.get("topics") or ())) if "topic" in each}


async def _advance_replacement(scan: ArchiveScan, state: KeyReplacement) -> KeyReplacement:
    """Run the Job that replaces the encryption keys, and return the replacement's new state.

    The Job starts only when the archive has a commit from ``state.after`` or later. When the Job has succeeded, the old
    keys are destroyed. If it has failed, ``state.after`` is moved forward so that the Job is retried.
    """
    now = scan.context.clock().replace(microsecond=0)
    if state.after is None or not _has_writer_passed(scan, state.after):
        return state
    arguments: dict[str, Any] = {
        **state.model_dump(include={"topic_ids", "first_day", "last_day"}),
        "open_day": find_open_day(state.after),
    }
    if scan.archive.spec.allow_missing and (await find_held_topics(scan)).keys().isdisjoint(state.topic_ids):
        arguments["allow_missing"] = scan.archive.spec.allow_missing
    try:
        result = await _run_job(scan, _REKEY, arguments)
    except _RewriteFailedError as error:
        state = state.model_copy(
            update={"after": now + _RETRY, "message": f"the encryption keys haven't been replaced yet: {error}"}
        )
    else:
        if result is None:  # the Job hasn't finished yet
            return state
        await _destroy_replaced_keys(scan, scan.context.archives.read_clock_ms() + UNHURRIED_MS)
        last_written = min(now, datetime.fromisoformat(state.last_day).replace(tzinfo=UTC))
        readable_until = format_time(add_keep(last_written + EXPIRY_SLACK, find_longest_keep(scan.archive)))
        message = (
            f"Sluice has replaced {format_count(result['days'], 'key')}. Anyone who has an old key and access to the"
            " bucket can still read the old copies of the records until these have expired and their locks have ended."
            f" That is at {readable_until}, or later if a hold or a restore point needs the records"
            f"{describe_soft_delete(scan.archive)}"
        )
        state = await _complete_replacement(scan, state, message)
    await _store_replacement(scan, state)
    await _end_job(scan, _REKEY)
    return state


async def _complete_replacement(scan: ArchiveScan, state: KeyReplacement, message: str) -> KeyReplacement:
    detail = {"message": message, "archiveId": scan.archive.status.archive_id, "request": state.request, "by": state.by}
    await scan.try_audit(
        AuditEntry(fact=AuditFact.ARCHIVE_KEYS_REPLACED, detail=detail, distinct=f"{state.request}/{state.after}")
    )
    return state.model_copy(update={"completion_time": scan.context.clock().replace(microsecond=0), "message": message})


async def _store_replacement(scan: ArchiveScan, state: KeyReplacement) -> KeyReplacement:
    await scan.store({"keyReplacement": state.model_dump(mode="json", by_alias=True)})
    return state


async def end_finished_rewrite(scan: ArchiveScan) -> None:
    """Step: delete a Job, with its copy of the root key, whose result was stored before the operator died."""
    status = scan.archive.status
    states: Mapping[str, ArchiveErasures | KeyReplacement | None] = {
        _ERASE: status.erasures,
        _REKEY: status.key_replacement,
    }
    task = status.rewriting
    if task is not None:
        state = states.get(task)
        is_over = isinstance(state, KeyReplacement) and state.completion_time is not None
        if is_over or state is None or state.after is None or state.after > scan.context.clock():
            await _end_job(scan, task)


def _has_writer_passed(scan: ArchiveScan, after: datetime) -> bool:
    head = scan.repository.catalog.head
    return head is not None and min(read_time(head.time_ms), scan.context.clock()) >= after


async def _run_job(scan: ArchiveScan, task: str, arguments: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Start or follow the Job for ``task``, and return its result once it has succeeded.

    Returns None while it is running, while the other task's Job is running, and if it has to be repeated because the
    bucket has lost its last amendment. Raises `_RewriteFailedError` if it has failed, and `WaitingError` if its pod
    can't start.
    """
    if scan.archive.status.rewriting not in (None, task):
        return None
    await scan.store({"rewriting": task})
    # The Job has a copy of the root key, which is of no use after a rotation. Other arguments replace the Job.
    root_key = {"rootKey": scan.archive.spec.encryption.confirmed_copy}
    state = await run_maintenance(scan.context, scan.archive, task, {**arguments, **root_key})
    if state.error is not None:
        scan.context.events.publish(scan.archive, "Warning", Reason.WORKER_FAILED, state.error, action="Archive")
        raise _RewriteFailedError(f"the Job failed, and Sluice retries it every hour: {state.error}")
    if state.delay is not None:
        raise WaitingError(Reason.WORKERS_NOT_STARTED, state.delay)
    if state.result is not None:
        await scan.repository.catalog.refresh_amendments()
        if await is_amendment_lost(scan.repository, CommitMark(**state.result["lastAmendment"])):
            await end_maintenance(scan.context, scan.archive, task)  # the next pass starts it again
            return None
    return state.result


async def _end_job(scan: ArchiveScan, task: str) -> None:
    await end_maintenance(scan.context, scan.archive, task)
    await scan.store({"rewriting": None})


async def _destroy_replaced_keys(
    scan: ArchiveScan, due_ms: int | None, erasures: Collection[str] = ()
) -> Mapping[str, str]:
    """Destroy the old encryption keys of rewritten records, and return the topics that are under a hold, by id.

    A key that was replaced for an erasure is kept while its topic is under a hold. With a key manager such as Vault,
    the destruction is only scheduled, for the time ``due_ms`` and the Erasures with the hashes ``erasures``. If
    ``due_ms`` is None, nothing is scheduled.
    """
    catalog = scan.repository.catalog
    keyrings = scan.repository.keyrings
    await catalog.refresh()
    await follow_amendments(scan)
    held = await find_held_topics(scan)
    await keyrings.drop([r.key for r in catalog.amendments.replaced if not (r.erasures and r.key.topic_id in held)])
    if keyrings.root_key.can_destroy:
        if due_ms is not None:
            await keyrings.schedule_destruction(due_ms, erasures)
    else:
        with suppress(BucketRefusedError):  # the daily deletion and each Erasure try again, and report it
            await keyrings.delete_previous()
    return held
