"""The step of an archive's retention: its daily expiry, and the deletion of what has expired."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime

from sluice.api.archive import ArchiveRetention
from sluice.api.base import Condition, ConditionType
from sluice.api.body import status_of
from sluice.api.duration import milliseconds
from sluice.api.objects import Archive, Key, key_of
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase
from sluice.archive.catalog.future_dated_commits import explain_misdated_commit, find_last_old_commit
from sluice.archive.catalog.needed_commits import find_uncovered_topics
from sluice.archive.store.interface import DAY_MS
from sluice.archive.upkeep.locked_commits import find_first_locked_commit, record_locks
from sluice.engine.archive.expired_object_deletion import DailyDeletions
from sluice.engine.archive.maximum_retention import read_maximum_retentions
from sluice.engine.archive.older_restore_points import find_commits_for_points
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.archived_holds import read_archived_holds
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.finalizers import require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import ReportingStep, Reports, StepReport
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.plan.archive.amendments import ArchiveExpiry
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.compliance_locks import (
    LongerLocks,
    describe_extended_locks,
    describe_longer_locks,
    find_longer_locks,
)
from sluice.plan.archive.expiry import (
    EXPIRY_EVERY,
    ExpiryTurn,
    describe_kept_for_points,
    explain_shorter_keep,
    find_expiry_turn,
    find_replayed_topics,
    plan_expiry,
)
from sluice.plan.archive.health import read_time
from sluice.plan.standby.started import reports_standby
from sluice.plan.text import name_items
from sluice.plan.times import format_time


async def find_held_topics(scan: ArchiveScan) -> dict[str, str]:
    """The archived topics that are under a hold: a description of the hold, by topic id."""
    holds = await read_archived_holds(scan.context, scan.cluster, scan.admin)
    topics = await scan.repository.catalog.topics() if holds else ()
    return {topic.topic_id: holds[topic.name] for topic in topics if topic.name in holds}


class ExpiryStep(ReportingStep[Archive, ArchiveScan]):
    """Once a day lets commits expire, and from an hour later on deletes what nothing needs any more."""

    conditions = (ConditionType.EXPIRED_ON_TIME,)

    def __init__(self, context: Context) -> None:
        self._deletions = DailyDeletions(context)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """Let records expire when that is due, continue their deletion, and report the ``ExpiredOnTime`` condition."""
        catalog = scan.repository.catalog
        stored_state = scan.archive.status.retention
        now = scan.context.clock().replace(microsecond=0)
        # Decide which `keep` is in force. A shorter one applies only with its confirmation in the spec.
        recorded_keep = catalog.amendments.expiry.keep
        previous_keep = max(stored_state.keep if stored_state else "0s", recorded_keep or "0s", key=milliseconds)
        refusal = explain_shorter_keep(scan.archive.spec, previous_keep)
        keep = previous_keep if refusal else scan.archive.spec.keep
        is_shortened = milliseconds(keep) < milliseconds(previous_keep)
        state = (stored_state or ArchiveRetention(keep=keep, checked_at=now)).model_copy(update={"keep": keep})

        # Commits can't expire before their object locks end, so the archive must have recorded those locks first.
        now_ms = scan.context.archives.read_clock_ms()
        turn = find_expiry_turn(state.checked_at, now)
        needs_locks = (
            is_shortened or _may_lack_locks(catalog.amendments.expiry, stored_state, now_ms) or turn is ExpiryTurn.DUE
        )
        if needs_locks and not await record_locks(scan.repository, now_ms):
            turn = ExpiryTurn.NOT_YET  # the next pass reads the remaining locks
        longer_locks = find_longer_locks(catalog.amendments.expiry, keep, now_ms)

        # Record the `keep` in the archive, and run the daily expiry. Its turn is doubtful if the clock may be wrong.
        if is_shortened:
            await _audit_shorter_keep(scan, keep, previous_keep, longer_locks)
        is_before_first_expiry = not recorded_keep and turn is ExpiryTurn.NOT_YET
        if recorded_keep != keep and not is_before_first_expiry:
            await catalog.amend(replace(catalog.amendments.expiry, keep=keep))

        if turn is ExpiryTurn.DOUBTFUL:
            state = _postpone_expiry(scan, state, now)
        elif turn is ExpiryTurn.DUE:
            delay = await _run_due_expiry(scan, keep, longer_locks, now_ms)
            state = ArchiveRetention(keep=keep, checked_at=now, delay=delay)
        state = _with_locks(state, longer_locks)
        if state != stored_state:
            await scan.store({"retention": state.model_dump(mode="json", by_alias=True)})

        undeleted = await self._deletions.advance(scan, state.checked_at)
        delays = _list_delays(state, refusal, longer_locks, undeleted)
        return {scan.archive.key: StepReport(conditions=[_build_condition(delays, catalog.amendments.expiry)])}


async def _audit_shorter_keep(
    scan: ArchiveScan, keep: str, previous_keep: str, longer_locks: LongerLocks | None
) -> None:
    message = f"the archive keeps records for {keep} instead of {previous_keep}, as spec.allowShorterKeep allows"
    if longer_locks:
        message += f", but {describe_longer_locks(longer_locks)}"
    await scan.try_audit(
        AuditEntry(
            fact=AuditFact.RETENTION_SHORTENED, detail={"message": message}, distinct=str(scan.archive.generation)
        )
    )


def _postpone_expiry(scan: ArchiveScan, state: ArchiveRetention, now: datetime) -> ArchiveRetention:
    delay = (
        f"Sluice has postponed expiry until {format_time(now + EXPIRY_EVERY)}, because the last expiry ran at"
        f" {format_time(state.checked_at)}, which suggests a wrong clock. Correct the clock, unless the"
        " operator was down for that long"
    )
    scan.context.events.publish(scan.archive, "Warning", Reason.EXPIRY_DELAYED, delay, action="Expire")
    return ArchiveRetention(keep=state.keep, checked_at=now, delay=delay)


async def _run_due_expiry(scan: ArchiveScan, keep: str, longer_locks: LongerLocks | None, now_ms: int) -> str | None:
    """Let records expire, and return the reasons why some of them expire late."""
    catalog = scan.repository.catalog
    locked_keep = longer_locks.keep if longer_locks else keep
    delay = await _expire(scan, keep, locked_keep)
    misdated = await explain_misdated_commit(catalog, now_ms - milliseconds(keep), now_ms)
    return "; ".join(filter(None, (delay, misdated))) or None


def _with_locks(state: ArchiveRetention, longer_locks: LongerLocks | None) -> ArchiveRetention:
    if longer_locks is None:
        return state.model_copy(update={"locked_keep": None, "locked_until": None})
    return state.model_copy(update={"locked_keep": longer_locks.keep, "locked_until": read_time(longer_locks.until_ms)})


def _list_delays(
    state: ArchiveRetention, refusal: str | None, longer_locks: LongerLocks | None, undeleted: str
) -> list[str]:
    """The reasons why records remain in the bucket for longer than the spec says."""
    delays = []
    if refusal:
        delays.append(f"{refusal}. Until then, records are kept for {state.keep}")
    if longer_locks:
        delays.append(describe_longer_locks(longer_locks))
    if state.delay:
        delays.append(state.delay)
    if undeleted:
        delays.append(undeleted)
    return delays


def _build_condition(delays: list[str], expiry: ArchiveExpiry) -> Condition:
    if delays:
        return make_condition(ConditionType.EXPIRED_ON_TIME, False, Reason.EXPIRY_DELAYED, ". ".join(delays))
    return make_condition(ConditionType.EXPIRED_ON_TIME, True, Reason.KEPT, describe_kept_for_points(expiry))


def _may_lack_locks(expiry: ArchiveExpiry, reported: ArchiveRetention | None, now_ms: int) -> bool:
    """Whether the bucket may have object locks that are longer than ``keep``, although ``expiry`` doesn't record them.

    ``expiry`` is from the archive, and ``reported`` is from the Archive's status. A new Archive has no status, and
    can't know the previous ``keep`` before an expiry has recorded it. If the status reports locks that ``expiry``
    doesn't, the bucket may have been restored from an older copy.
    """
    if reported is None:
        return not expiry.keep
    is_locked = reported.locked_until is not None and reported.locked_until > read_time(now_ms)
    return is_locked and find_longer_locks(expiry, reported.keep, now_ms) is None


@dataclass
class _TopicExceptions:
    """The topics that don't expire up to the same commit as the rest of the archive. All keys are topic ids.

    Attributes:
        names: the names of all topics that have commits which are due to expire.
        reasons_to_keep: the topics of which nothing may expire now, each with the reason.
        for_points: the first commit that the remaining restore points need.
        for_maximums: the first commit that remains if a topic's maximum retention can't wait for the object locks.
    """

    names: dict[str, str]
    reasons_to_keep: dict[str, str]
    for_points: dict[str, int]
    for_maximums: dict[str, int] = field(default_factory=dict)


async def _expire(scan: ArchiveScan, keep: str, locked_keep: str) -> str:
    """Record in the archive which commits have expired. Their objects are deleted later.

    Returns the reasons why records older than ``keep`` remain, or an empty string. ``locked_keep`` equals ``keep``,
    unless ``keep`` was shortened and the object locks of the previous, longer value are still in force.
    """
    context = scan.context
    catalog = scan.repository.catalog
    archive_id = scan.repository.identity.archive_id
    now = context.archives.read_clock_ms()
    head = catalog.head
    if head is None:
        return ""
    last_old = await find_last_old_commit(catalog, now - milliseconds(keep), now)
    if last_old is None:
        return ""
    point = await catalog.find_point()
    if point is None or abs(now - head.time_ms) > DAY_MS:
        return (
            "no records expire while the archive writer isn't creating restore points, or while its clock differs from"
            " the operator's. See the Ready condition"
        )

    # Find the first archive commit that remains. Neither the newest restore point nor a locked commit may expire.
    first_by_keep = max(min(last_old.number + 1, point.number), catalog.amendments.expiry.first_commit)
    first_locked = await find_first_locked_commit(catalog, now)
    first_remaining = max(min(first_by_keep, first_locked or first_by_keep), catalog.amendments.expiry.first_commit)

    exceptions = await _find_needs_of_points(scan, point, first_remaining, locked_keep)
    if locked_keep != keep:
        exceptions.for_maximums = await _find_commits_for_maximum_retentions(
            scan, point, first_by_keep, keep, locked_keep
        )

    await require_unchanged(context, scan.archive)
    held = await find_held_topics(scan)  # last, so that no new hold, restore or replay is missed
    if restoring := _find_running_restore(context, archive_id):
        return f"no records expire while {restoring} is being restored from the archive"
    replayed = find_replayed_topics(context.index.list("ReplayJob"), archive_id)
    exceptions.reasons_to_keep |= {topic_id: f"{job} is reading them" for topic_id, job in replayed.items()}
    exceptions.reasons_to_keep |= {topic_id: f"{hold} keeps them" for topic_id, hold in held.items()}

    delays = []
    if point.number <= last_old.number:
        delays.append(
            "the newest restore point is older than spec.keep, but it is kept together with everything that was"
            " archived after it"
        )
    delays += await _record_expiry(scan, first_remaining, exceptions, now)
    return "; ".join(delays[:5])


async def _find_needs_of_points(
    scan: ArchiveScan, point: ArchiveCommit, first_remaining: int, locked_keep: str
) -> _TopicExceptions:
    """Find the topics of which restore points need commits before ``first_remaining``. ``point`` is the newest one."""
    catalog = scan.repository.catalog
    uncovered = await find_uncovered_topics(catalog, point, first_remaining)
    reasons_to_keep = dict.fromkeys(
        uncovered, "the newest restore point needs them until the archive writer has copied them again"
    )
    names = {topic.topic_id: topic.name for topic in await catalog.topics() if topic.first_commit < first_remaining}
    for_points = await find_commits_for_points(scan, locked_keep, first_remaining)
    return _TopicExceptions(names, reasons_to_keep, for_points)


async def _record_expiry(
    scan: ArchiveScan, first_remaining: int, exceptions: _TopicExceptions, now_ms: int
) -> list[str]:
    """Let the commits before ``first_remaining`` expire, apart from the ``exceptions`` and from extended object locks.

    Returns the reasons why some topics expire late.
    """
    catalog = scan.repository.catalog
    names = exceptions.names
    reasons_to_keep = exceptions.reasons_to_keep
    extended_locks = _find_extended_locks(scan, names, reasons_to_keep, now_ms)
    # A first commit of 0 means that the topic keeps everything that it still has.
    first_by_topic = {**exceptions.for_points, **dict.fromkeys(extended_locks, 0)}
    first_by_topic |= {
        topic_id: commit for topic_id, commit in exceptions.for_maximums.items() if topic_id not in reasons_to_keep
    }

    staying = reasons_to_keep.keys() & names.keys()
    expiry = plan_expiry(catalog.amendments.expiry, first_remaining, staying, first_by_topic)
    if expiry != catalog.amendments.expiry:
        await catalog.amend(expiry)

    delays = _describe_delayed_topics(expiry.delayed, reasons_to_keep, names)
    if extended_locks:
        delays.append(describe_extended_locks({names[topic_id]: until for topic_id, until in extended_locks.items()}))
    return delays


def _find_running_restore(context: Context, archive_id: str) -> Key | None:
    """A MessagingCluster that is being restored from the archive."""
    for body in context.index.list("MessagingCluster"):
        if reports_standby(body):  # it never finishes, and fills a topic again if it falls behind
            continue
        restore = status_of(body).get("restore") or {}
        if restore.get("archiveId") == archive_id and restore.get("phase") == RestorePhase.RUNNING:
            return key_of(body)
    return None


def _describe_delayed_topics(
    topic_ids: Iterable[str], reasons: Mapping[str, str], names: Mapping[str, str]
) -> list[str]:
    """One sentence for each reason, with the topics to which it applies."""
    by_reason: dict[str, set[str]] = {}
    for topic_id in topic_ids:
        by_reason.setdefault(reasons[topic_id], set()).add(names[topic_id])
    return [
        f"older records of {name_items('topic', sorted(topics))} haven't expired, because {why}"
        for why, topics in sorted(by_reason.items())
    ]


async def _find_commits_for_maximum_retentions(
    scan: ArchiveScan, point: ArchiveCommit, first: int, keep: str, locked_keep: str
) -> dict[str, int]:
    """By topic id, the first commit that remains for each topic whose ``atMost`` can't wait for the object locks.

    These topics expire by ``keep`` instead of the longer ``locked_keep``, normally up to the commit ``first``. A topic
    that is already ahead of the others continues to expire in this way, even after its Topic object is deleted. Topics
    whose old records the newest restore point, ``point``, still needs are left out.
    """
    catalog = scan.repository.catalog
    names = {name for name, maximum in read_maximum_retentions(scan).items() if maximum.explain_refusal(locked_keep)}
    ahead = catalog.amendments.expiry.ahead
    topic_ids = {topic.topic_id for topic in await catalog.topics() if topic.name in names or topic.topic_id in ahead}
    if not topic_ids:
        return {}
    topic_ids -= await find_uncovered_topics(catalog, point, first)
    for_points = await find_commits_for_points(scan, keep, first)
    return {topic_id: for_points.get(topic_id, first) for topic_id in topic_ids}


def _find_extended_locks(
    scan: ArchiveScan, names: Mapping[str, str], staying: Collection[str], now_ms: int
) -> dict[str, int]:
    """By topic id, the end of the extended object locks of the topics that only these locks keep from expiring.

    ``names`` maps the ids of the candidates to their names, and ``staying`` are the ids that remain for other reasons.
    A topic with an ``atMost`` doesn't wait for its locks.
    """
    maximums = read_maximum_retentions(scan)
    return {
        topic_id: until
        for topic_id, until in scan.repository.catalog.amendments.expiry.locked_topics.items()
        if until > now_ms and topic_id in names and topic_id not in staying and names[topic_id] not in maximums
    }
