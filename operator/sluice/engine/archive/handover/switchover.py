"""Accepting a switchover, closing the primary for it, and reopening the primary if it is cancelled."""

from collections.abc import Collection
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.engine.archive.handover.allowed_standbys import add_standby_choice, explain_unallowed
from sluice.engine.archive.handover.observation import Topics, read_logs, read_stable_groups, select_client_topics
from sluice.engine.archive.handover.report import build_primary_report
from sluice.engine.archive.handover.transactions import abort_transactions
from sluice.engine.archive.step_values import ArchiveScan
from sluice.journal import audit, ledger
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.groups import OFFSETS_TOPIC
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.plan.archive.commits import ArchiveCommit, RestorePoint
from sluice.plan.archive.internal_topics import INTERNAL_TOPICS
from sluice.plan.archive.writer_full_copy_decisions import select_recorded_acls
from sluice.plan.handover import closing, left_behind
from sluice.plan.handover.acceptance import SWITCHING, explain_refused_switchover, explain_stale_request
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE, Standstill, TopicLog
from sluice.plan.hold.deny_acls import EVERYBODY
from sluice.plan.standby.deadline import limit_deadline
from sluice.plan.standby.handover import FinalState, HandoverStage, PrimaryReport, PromotionRequest
from sluice.plan.standby.old_regions import explain_old_request
from sluice.plan.text import name_items


@dataclass
class ClosingWatch:
    """The last readings during one switchover. An operator that has lost them only waits a few seconds longer.

    Attributes:
        exempt_logs: by topic id, the first reading of each topic that doesn't have to remain unchanged.
        pause: the time until the next reading.
    """

    request_id: str
    logs: Standstill | None = None
    groups: Standstill | None = None
    exempt_logs: dict[str, TopicLog] = field(default_factory=dict)
    pause: timedelta = closing.LONGEST_PAUSE


@dataclass(frozen=True)
class _PrimaryReading:
    """One reading of a primary that is closing.

    Attributes:
        state: the groups' committed offsets.
        commit: the archive commit whose restore point the logs were compared with.
    """

    time: datetime
    observation: closing.ClosingObservation
    state: FinalState
    commit: ArchiveCommit | None

    def confirms(self, final: FinalState | None) -> bool:
        """Whether the primary is still in the state in which it was closed."""
        if final is None or not self.observation.is_archived or self.observation.pending_groups:
            return False
        return final == replace(self.state, commit=final.commit)


async def report_or_accept(agreement: PrimaryAgreement, long_transactions: tuple[str, ...] | None) -> None:
    """Keep the report of an open primary current, and accept a requested switchover if nothing prevents it."""
    scan = agreement.scan
    handover = agreement.handover
    topics = await scan.admin.describe_topics()
    report = replace(
        await _build_report(agreement, topics),
        long_transactions=long_transactions,
        aborted_transactions=None if long_transactions is None else (),
    )
    request = handover.request
    if request is None:
        await agreement.write(replace(handover, primary=report))
    elif refusal := (
        explain_old_request(request)
        or await explain_unallowed(agreement)
        or explain_stale_request(request, scan.context.archives.read_clock_ms())
        or explain_refused_switchover(report, request)
        or await _explain_long_closure(scan, topics)
    ):
        await agreement.write(replace(handover, primary=replace(report, waits_for=refusal)))
    else:
        entry = agreement.describe_fact(
            AuditFact.SWITCHOVER_ACCEPTED,
            f"Sluice is closing this cluster for the switchover to {request.cluster}",
            by=request.requested_by,
            reason=request.reason,
            approvers=request.approvers,
            brokenGlass=request.broken_glass,
            clientsStopped=request.clients_stopped,
        )
        await scan.context.audit.write(scan.archive, scan.cluster, scan.admin, [entry], "the switchover can't start")
        accepted = limit_deadline(request, scan.context.archives.read_clock_ms())
        await agreement.write(replace(handover, stage=HandoverStage.CLOSING, request=accepted, primary=report))
        agreement.publish(entry)


async def _build_report(agreement: PrimaryAgreement, topics: Topics) -> PrimaryReport:
    scan = agreement.scan
    report = await build_primary_report(scan, agreement.handover, topics)
    warnings = dict.fromkeys((*report.warnings, *left_behind.warn_of_broker_logs(scan.selection.names.values())))
    return add_standby_choice(agreement, replace(report, warnings=tuple(warnings), keeps_deadlines=True))


async def _explain_long_closure(scan: ArchiveScan, topics: Topics) -> str:
    """Return a reason not to start closing the primary yet, because clients would be locked out for long; or "".

    The logs and groups are read only as a test. If Kafka can't report them, that raises while clients can still work.
    """
    selected = {name: t for name, t in select_client_topics(topics).items() if t.id in scan.selection.names}
    archived = {topic.topic_id for topic in scan.point.point.topics} if scan.point and scan.point.point else set()
    if new := sorted(name for name, topic in selected.items() if topic.id not in archived):
        return f"waiting for a restore point that includes {name_items('topic', new)}"
    await read_logs(scan.admin, selected)
    await scan.admin.list_all_groups()
    return ""


async def close_primary(agreement: PrimaryAgreement, request: PromotionRequest, watch: ClosingWatch) -> None:
    """Take the next step in closing the primary for a switchover, or check that a closed primary hasn't changed.

    Clients are denied with ACLs, unless the accepted report says that the user has to stop them. ``watch`` is updated
    with this reading of the logs, and with the pause until the next one.
    """
    scan = agreement.scan
    accepted_report = agreement.handover.primary
    watch.pause = closing.LONGEST_PAUSE
    uses_acls = accepted_report is not None and not accepted_report.stop_clients_because
    denies_reads = False
    if uses_acls:
        denies_reads = DENY_READ in {*agreement.handover.denied, *await scan.admin.describe_acls(EVERYBODY)}
        await _deny_clients(agreement, reads_too=denies_reads)

    topics = await scan.admin.describe_topics()
    report = await _build_report(agreement, topics)
    if refusal := explain_refused_switchover(report, request):  # the clients must not wait for a person
        await agreement.write(replace(agreement.handover.cancel(refusal), primary=report))
        await reopen_primary(agreement)
        return

    reading = await _read_primary(agreement, request, watch, topics, denies_reads=denies_reads)
    if reading.confirms(agreement.handover.final):
        if accepted_report is not None:  # a standby that keeps a deleted topic can't take over
            confirmed = replace(accepted_report, removed_topics=report.removed_topics)
            await agreement.write(replace(agreement.handover, primary=confirmed))
        return

    decision = closing.decide_closing(reading.observation, reading.time, uses_acls=uses_acls)
    await _record_closing(agreement, report, reading, decision)
    if uses_acls and decision.denies_reads != denies_reads:
        await _deny_clients(agreement, reads_too=decision.denies_reads)
    watch.pause = decision.pause


async def _deny_clients(agreement: PrimaryAgreement, *, reads_too: bool) -> None:
    await agreement.deny({DENY_WRITE, DENY_READ} if reads_too else {DENY_WRITE})


async def _read_primary(
    agreement: PrimaryAgreement, request: PromotionRequest, watch: ClosingWatch, topics: Topics, *, denies_reads: bool
) -> _PrimaryReading:
    """Read the logs and the committed offsets of a closing primary, and compare them with the archive.

    They are compared with the newest restore point, or with the final one once the primary is closed. ``watch`` is
    updated in place, and tracks how long logs and offsets have been unchanged. Exempt topics are those that may still
    change, so the archive only has to contain what they had at their first reading.
    """
    scan = agreement.scan
    final = agreement.handover.final
    exempt_names = left_behind.list_exempt_topics(request)
    client_topics, exempt_topics = _split_client_topics(scan, topics, exempt_names)
    exempt_logs = await _recall_exempt_logs(scan, watch, exempt_topics)

    # Of Sluice's own topics, the ledger always has to be archived completely. The audit log has to be only until reads
    # are denied or the primary is closed. The operator's later entries remain only in this cluster.
    own_topics_to_archive = {ledger.TOPIC} if denies_reads or final else {ledger.TOPIC, audit.TOPIC}
    # An offset commit that was authorized in time may still be waiting for a follower, or for its transaction.
    names_to_read = {*client_topics, *own_topics_to_archive, OFFSETS_TOPIC}
    topics_to_read = {name: topic for name, topic in topics.items() if name in names_to_read}
    logs, unstable_partitions = await read_logs(scan.admin, topics_to_read)
    group_state, pending_groups = await read_stable_groups(scan.admin, client_topics)

    # Check whether the restore point contains all that was read.
    commit = await scan.repository.catalog.read_commit(final.commit) if final else scan.point
    point = commit.point if commit is not None else None
    # A restore point from before an upgrade may contain topics that are internal now.
    ignored_topics = {*INTERNAL_TOPICS, *scan.selection.own, *exempt_names} - own_topics_to_archive
    is_archived = (
        point is not None
        and not closing.list_unarchived_changes(point, logs, ignored_topics)
        and (final is not None or left_behind.has_reached_logs(point, exempt_logs))
        and await _has_current_acls(scan, point)
    )

    # Track the standstill before the offsets in exempt topics are added, because those may still change.
    now = scan.context.clock()
    watch.logs = closing.observe_standstill(watch.logs, {name: logs[name].ends for name in client_topics}, now)
    metadata = group_state.streams_metadata or {}
    offset_commits = {group: (offsets, metadata.get(group)) for group, offsets in group_state.groups.items()}
    watch.groups = closing.observe_standstill(watch.groups, offset_commits, now)
    if point is not None:
        group_state = left_behind.add_exempt_groups(group_state, point, {log.topic_id for log in exempt_logs.values()})
    observation = closing.ClosingObservation(
        logs=watch.logs,
        groups=watch.groups,
        unstable=unstable_partitions,
        pending_groups=pending_groups,
        is_archived=is_archived,
        denies_reads=denies_reads,
    )
    return _PrimaryReading(now, observation, group_state, commit)


def _split_client_topics(scan: ArchiveScan, topics: Topics, exempt_names: Collection[str]) -> tuple[Topics, Topics]:
    """The clients' topics that have to remain unchanged, and the exempt ones. Unselected topics are left out."""
    unselected = set(scan.selection.all_ids).difference(scan.selection.names)
    unchanging = {}
    exempt = {}
    for name, topic in select_client_topics(topics).items():
        if topic.id in unselected:
            continue
        if name in exempt_names:
            exempt[name] = topic
        else:
            unchanging[name] = topic
    return unchanging, exempt


async def _record_closing(
    agreement: PrimaryAgreement, report: PrimaryReport, reading: _PrimaryReading, decision: closing.ClosingDecision
) -> None:
    """Abort transactions if the decision requires it, and write whether the primary is closed or what it waits for."""
    waits_for = decision.waits_for
    if decision.aborts_transactions:
        report, were_unfinished = await abort_transactions(agreement, replace(report, waits_for=waits_for))
        if were_unfinished:  # one of them may have committed offsets at the last moment
            waits_for = waits_for or "aborting open transactions"

    if waits_for or reading.commit is None:
        stage = HandoverStage.CLOSING
        final = None
    else:
        stage = HandoverStage.CLOSED
        final = replace(reading.state, commit=reading.commit.number)
    report = replace(report, waits_for=waits_for)
    await agreement.write(replace(agreement.handover, stage=stage, final=final, primary=report))


async def _recall_exempt_logs(scan: ArchiveScan, watch: ClosingWatch, topics: Topics) -> dict[str, TopicLog]:
    """The logs as they were first read after writes were denied, so they contain all records of ordinary clients."""
    if new := {name: topic for name, topic in topics.items() if topic.id not in watch.exempt_logs}:
        logs, _ = await read_logs(scan.admin, new)
        watch.exempt_logs |= {log.topic_id: log for log in logs.values()}
    return {name: watch.exempt_logs[topic.id] for name, topic in topics.items()}


async def _has_current_acls(scan: ArchiveScan, point: RestorePoint) -> bool:
    """Revocations and holds reach the standby as the ACLs of a restore point."""
    try:
        return select_recorded_acls(await scan.admin.describe_acls()) == list(point.acls)
    except KafkaRefusedError as error:
        if error.code in NO_ACLS:
            return True
        raise


async def reopen_primary(agreement: PrimaryAgreement, why: str = "") -> None:
    """Delete the ACLs of a cluster that was closed. By default, the reason is that its switchover was cancelled."""
    scan = agreement.scan
    handover = agreement.handover
    shown = scan.archive.status.handover
    if not handover.denied and (shown is None or shown.stage not in SWITCHING):
        return
    why = why or f"the switchover was cancelled: {handover.cancelled_because or 'the standby withdrew its request'}"
    entry = agreement.describe_fact(AuditFact.PRIMARY_REOPENED, f"this cluster is open to clients again, because {why}")
    await agreement.change_acls(set())
    await scan.try_audit(entry)
    await agreement.write(replace(handover, denied=()))
    agreement.publish(entry)
