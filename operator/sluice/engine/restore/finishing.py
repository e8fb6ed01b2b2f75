"""The steps after a restore's records: groups' offsets, the ledger, revocations, settings and the audit log.

Each can be repeated. They also end an abandoned restore, which they never hold up for a refusal of Kafka's.
"""

from collections.abc import Awaitable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Final

from sluice.api.replay_approval import ReplayApproval
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.engine.restore.revocations import follow_revocations
from sluice.engine.restore.step import JOURNAL, RestorePass, block_restore
from sluice.engine.restore.targets import apply_final_settings
from sluice.engine.restore.waiting_dead_letters import carry_waiting_start, skip_markers, warn_of_restored_dead_letters
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.user.acls_and_quotas import set_placeholder
from sluice.journal import audit, ledger
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.ledger import KnownReplay, Ledger, LedgerEntry, LedgerState
from sluice.journal.restore_record import RestoreRecord
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError
from sluice.kafka.records.batch import split_batches
from sluice.plan.archive.commits import PartitionId
from sluice.plan.kafka_types import TopicDescription, TopicPartition, list_leaderless
from sluice.plan.login_classes import explain_missing_keys
from sluice.plan.restore import revocation_and_hold_acls
from sluice.plan.restore.description import list_approved_fields
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.restore.missing_records_confirmation import warn_of_missing_records
from sluice.plan.restore.progress import (
    Positions,
    has_other_producer,
    list_group_metadata,
    list_restored_topics,
    move_replay_plan,
    translate_groups,
)
from sluice.plan.restore.superseded import warn_of_superseded
from sluice.plan.restore.targets import warn_of_further_gaps
from sluice.plan.restore.waiting_dead_letters import WaitingAtPoint, find_waiting_in_plan
from sluice.plan.restored_topics import RestoredTopics
from sluice.plan.standby.started import is_standby
from sluice.plan.text import join_some, name_items
from sluice.plan.times import format_ms
from sluice.plan.user.acl_and_quota_changes import ObservedUser
from sluice.plan.user.login_names import login_stem

_TAIL: Final = 4
"""Offsets that are looked at after a partition's last restored record. Kafka may write a marker more than once."""
_UNCHANGED_LEDGER: Final = (
    f"Sluice couldn't update the history of replays, because topic {ledger.TOPIC} has no leader. A ReplayJob that has"
    " run before may copy its records again, so don't apply finished ReplayJobs here"
)


async def require_no_other_writer(
    current: RestorePass, existing: Mapping[str, TopicDescription], positions: Positions
) -> None:
    """Raise `UserError` if somebody else has written to a target."""
    if mixed := await find_other_writers(current, existing, positions):
        raise block_restore(
            f"another producer has written to {join_some(sorted(map(str, mixed)))} during the restore. Stop that"
            " producer"
        )


async def find_other_writers(
    current: RestorePass, existing: Mapping[str, TopicDescription], positions: Positions
) -> set[TopicPartition]:
    """The partitions to which somebody else has written: as an idempotent producer, or after the workers.

    Sluice itself writes to its journal before the restore ends.
    """
    admin = current.admin
    places = []
    for name, topic in existing.items():
        if name not in JOURNAL:
            places += [TopicPartition(name, partition.id) for partition in topic.partitions]
    latest = await admin.latest_offsets(places, existing)
    ends = {place: end for place, end in latest.items() if end}
    mixed = await _find_untransactional_tails(admin, ends, positions)

    other_producers = {
        transaction.producer_id
        for transaction in await admin.list_transactions()
        if not transaction.transactional_id.startswith(current.run_name)
    }
    producers = await admin.describe_producers(list(ends))
    return mixed | {place for place, states in producers.items() if has_other_producer(states, other_producers)}


async def _find_untransactional_tails(
    admin: KafkaAdmin, ends: Mapping[TopicPartition, int], positions: Positions
) -> set[TopicPartition]:
    """Find the partitions that have a batch outside any transaction shortly after the workers' last record.

    Workers write only in transactions, so such a batch is from another producer. ``ends`` are the present end offsets.
    """
    # A position's last bookmark is the offset in the target up to which the workers have written.
    copied_to = {place: position.bookmarks[-1] for place, position in positions.items() if position.bookmarks}
    tails = []
    for place, end in ends.items():
        # One more offset is expected, for the marker of the last transaction.
        if end > copied_to.get(place, -1) + 1:
            tails += [(place, offset) for offset in range(copied_to.get(place, 0), end)[:_TAIL]]

    found = set()
    for (place, _), data in zip(tails, await admin.batches_at(tails), strict=True):
        batches = split_batches(memoryview(bytearray(data or b"")), str(place))
        if not all(batch.transactional for batch in batches):
            found.add(place)
    return found


async def finish_restore(
    current: RestorePass,
    record: RestoreRecord,
    existing: Mapping[str, TopicDescription],
    positions: Positions,
    *,
    is_forced: bool = False,
    waiting: WaitingAtPoint | None = None,
) -> list[str]:
    """Make the restored topics, which are the ``existing`` ones, ready for use. Returns the warnings.

    If the end ``is_forced``, a step that Kafka rejects only causes a warning, as it does for an abandoned restore.
    A standby's plan has no groups, so it passes the first ``waiting`` dead letters separately.
    """
    plan = record.plan
    is_abandoned = is_forced or current.cluster.spec.restore_from is None
    warnings = warn_of_further_gaps(plan, sum(position.counts.expired for position in positions.values()))
    warnings += warn_of_missing_records(plan, positions)
    warnings += warn_of_superseded(plan, positions)

    async def run(what: str, step: Awaitable[list[str] | None]) -> None:
        try:
            warnings.extend(await step or ())
        except KafkaRefusedError as error:
            if not is_abandoned:
                raise block_restore(f"Sluice can't {what}: {error.message}") from error
            warnings.append(f"Sluice couldn't {what}: {error.message}")

    topics = [topic for topic in plan.topics if topic.name in existing]
    restored = list_restored_topics(plan, {name: topic.id for name, topic in existing.items()}, record.status)
    groups = translate_groups(plan, positions, existing)
    waiting = waiting or find_waiting_in_plan(plan, groups, is_complete=not is_abandoned)
    if not is_forced:  # a forced end must not wait for brokers
        waiting = await skip_markers(current.admin, plan, waiting)
    await run("restore revocations and holds", _restore_markers(current, record))
    if is_forced and list_leaderless(topic for name, topic in existing.items() if name == ledger.TOPIC):
        warnings.append(_UNCHANGED_LEDGER)
    else:
        await run("update the ledger", _update_ledger(current, plan, restored, positions, waiting))
    await run("look for deletion windows", _warn_of_windows(current, topics))
    await run("set the groups' offsets", commit_restored_groups(current, groups, list_group_metadata(plan)))
    await run("apply the topics' settings", apply_final_settings(current, plan, existing))
    return warnings


async def commit_restored_groups(
    current: RestorePass,
    groups: Mapping[str, Mapping[TopicPartition, int]],
    metadata: Mapping[str, Mapping[TopicPartition, str]],
) -> None:
    """Commit these offsets with their metadata. Raises `KafkaRefusedError` if a group has members."""
    results = await call_each(
        list(groups), lambda group: current.admin.alter_group_offsets(group, groups[group], metadata.get(group))
    )
    for group, error in zip(groups, results, strict=True):
        if isinstance(error, KafkaRefusedError):
            message = f"if group {group} has members, stop them until the restore is complete ({error.message})"
            raise KafkaRefusedError(error.reason, message, code=error.code) from error
        if isinstance(error, Exception):
            raise error


async def _update_ledger(
    current: RestorePass, plan: RestorePlan, restored: RestoredTopics, positions: Positions, waiting: WaitingAtPoint
) -> list[str]:
    """Let the replays that had begun count for the restored topics, and end those that were under way.

    Return the warning about dead letters that wait again.
    """
    replays = Ledger(current.admin, current.context.fence)
    new_ids = restored.new_ids
    ends = _list_ends_by_previous_id(plan, positions)
    found = replays.find_replays({*new_ids, *new_ids.values()})
    entries = [replay.entry async for replay in found if isinstance(replay, KnownReplay) and _has_copied(replay)]
    updated = []
    for entry in entries:
        moved = move_replay_plan(entry.plan, new_ids, ends)
        if moved == entry.plan:
            updated.append(entry)
            continue
        marked = _mark_affected_replay(entry, plan, restored)
        marked = replace(marked, plan=moved, positions=(), handled={}, restored=True)
        updated.append(carry_waiting_start(entry, marked, plan, waiting))
        await replays.write(updated[-1])
    return warn_of_restored_dead_letters(current, updated, plan, restored)


def _list_ends_by_previous_id(plan: RestorePlan, positions: Positions) -> dict[PartitionId, int]:
    """The end of each restored partition, under every id that its topic has had before."""
    previous_ids = {topic.name: topic.previous_ids for topic in plan.topics}
    ends = {}
    for place, position in positions.items():
        if position.bookmarks:
            for topic_id in previous_ids[place.topic]:
                ends[PartitionId(topic_id, place.partition)] = position.bookmarks[-1]
    return ends


def _mark_affected_replay(entry: LedgerEntry, plan: RestorePlan, restored: RestoredTopics) -> LedgerEntry:
    """Note in the entry if its replay was in progress, or was completed after the restore point."""
    point = format_ms(plan.point_ms)
    if entry.state is LedgerState.STARTED:
        why = (
            f"this replay was in progress when its cluster was lost. The cluster was restored as of {point}, with"
            " different offsets"
        )
        return replace(entry, state=LedgerState.LOST, refusal=why)
    if entry.state is LedgerState.COMPLETED and restored.has_lost(datetime.fromisoformat(entry.at)):
        complete_until = point if plan.held_back_ms is None else format_ms(plan.held_back_ms)
        why = (
            f"this replay was completed at {entry.at}, after the restore point of {complete_until}, so its records may"
            " be missing. To copy them again, delete this ReplayJob and apply it with another spec.runId"
        )
        return replace(entry, refusal=why)
    return entry


def _has_copied(known: KnownReplay) -> bool:
    return known.begun or known.entry.state is LedgerState.COMPLETED


async def _warn_of_windows(current: RestorePass, topics: Sequence[RestoredTopic]) -> list[str]:
    """Warn of restored topics that were in a deletion window, but whose DeletedTopic object no longer exists."""
    kinds = (AuditFact.WINDOW_OPENED, AuditFact.WINDOW_CANCELLED, AuditFact.TOPIC_RESTORED)
    last_fact_by_id = {
        fact.get("topicId"): fact["fact"] for fact in await current.context.audit.read(current.admin, kinds)
    }
    # A DeletedTopic that has survived goes on with the restored topic.
    surviving_ids = {
        body["spec"]["topicId"] for body in current.context.index.of_cluster(current.cluster.key, "DeletedTopic")
    }
    forgotten = [topic for topic in topics if surviving_ids.isdisjoint(topic.previous_ids)]
    names = [topic.name for topic in forgotten if last_fact_by_id.get(topic.source_id) == AuditFact.WINDOW_OPENED]
    if not names:
        return []
    return [
        (
            f"{name_items('topic', names, 'were')} due to be deleted after a deletion window, but may now keep all"
            " records indefinitely. For each of these topics, apply its Topic object and then delete that object again"
        )
    ]


async def _restore_markers(current: RestorePass, record: RestoreRecord) -> list[str]:
    """Restore the records of revoked credentials, and protect held topics until their RetentionHolds are back.

    Both are done with ACLs. An external cluster gets no ACLs for holds, and gets placeholder passwords for the
    successors of revoked logins. Return the warnings. If the cluster can't enforce the revocations, the restore is
    blocked, unless it was abandoned.
    """
    cluster = current.cluster
    admin = current.admin
    external = cluster.spec.external is not None
    plan = record.plan
    if not external:
        await protect_internal_topics(admin, (audit.TOPIC, ledger.TOPIC))
    warnings = _warn_of_missing_holds(current, plan)
    if record.status.standby is not None or is_standby(cluster):  # its Users already have logins
        if not external:
            await admin.create_acls(sorted(revocation_and_hold_acls.choose_hold_acls(plan)))
        return [*warnings, *await follow_revocations(current, plan)]

    audited = await current.context.audit.read(admin, [AuditFact.LOGINS_REVOKED])
    revoked = revocation_and_hold_acls.find_revocations(plan, audited)
    try:
        await admin.create_acls(sorted(revocation_and_hold_acls.choose_acls(plan, revoked, external=external)))
    except KafkaRefusedError as error:
        if error.code not in NO_ACLS:
            raise
        warnings.append(revocation_and_hold_acls.UNRECORDED_PASSWORDS)
    if external:
        await _set_placeholders(
            admin, sorted(last.successor for last in revoked.values() if login_stem(last.successor))
        )

    if revoked and not revocation_and_hold_acls.can_revoke(cluster):
        why = (
            f"the credentials of {name_items('user', sorted(revoked))} were revoked, and this cluster would accept "
            f"them again if they were restored from a backup: {explain_missing_keys(cluster)}"
        )
        if cluster.spec.restore_from is not None:
            raise block_restore(why)
        warnings.append(why)
    return warnings


def _warn_of_missing_holds(current: RestorePass, plan: RestorePlan) -> list[str]:
    with_hold = all_held_topics(current.context.index).within(current.cluster.key)
    held = [name for name in revocation_and_hold_acls.list_held_topics(plan) if name not in with_hold]
    if not held:
        return []
    return [
        f"{name_items('topic', held, 'are')} under a retention hold, so all records are kept. Apply the"
        " RetentionHold objects again. If such an object exists but was released, delete it first"
    ]


async def _set_placeholders(admin: KafkaAdmin, logins: Sequence[str]) -> None:
    if not logins:
        return
    passwords = await admin.describe_passwords(logins)
    for login in logins:
        await set_placeholder(admin, login, ObservedUser(acls=frozenset(), scram=passwords.get(login, {}), quotas={}))


async def audit_restore_start(
    current: RestorePass, record: RestoreRecord, further: Mapping[str, object] | None = None, at: str | None = None
) -> None:
    """Write who has asked for the restore and approved it, before anything is restored.

    A standby adds ``further`` details, and its promotion is ``at`` a later time than its start.
    """
    approval = record.status.approval
    start = at or record.status.start_time
    planned = {
        **list_approved_fields(record.plan),
        "requestedBy": record.requested_by,
        "restore": record.plan.describe(),
    }
    entries = [AuditEntry(fact=AuditFact.PLANNED, detail=planned, at=start)]
    if approval is not None:
        entries += _build_approval_entries(approval)
    started = {"requestedBy": record.requested_by, "approval": approval and approval.manifest(), **(further or {})}
    entries.append(AuditEntry(fact=AuditFact.STARTED, detail=started, at=start))

    entries = [_name_run(current, record, entry) for entry in entries]
    consequence = "the restore can't start until it is recorded in the audit log"
    await current.context.audit.write(current.cluster, current.cluster, current.admin, entries, consequence)


def _build_approval_entries(approval: ReplayApproval) -> list[AuditEntry]:
    entries = [
        AuditEntry(
            fact=AuditFact.APPROVED, detail={"by": given.user, "approvedAt": given.at}, distinct=given.user, at=given.at
        )
        for given in approval.approvers
    ]
    glass = approval.broken_glass
    if glass is not None:
        detail = {"by": glass.user, "reason": glass.reason, "brokenAt": glass.at}
        entries.append(AuditEntry(fact=AuditFact.GLASS_BROKEN, detail=detail, at=glass.at))
    return entries


async def audit_restore_end(current: RestorePass, record: RestoreRecord, result: RestoreStatus) -> None:
    """Write the restore's result, behind the restored entries."""
    context = current.context
    cluster = current.cluster
    is_complete = result.phase is RestorePhase.COMPLETED
    end = AuditFact.COMPLETED if is_complete else AuditFact.CANCELLED
    entry = _name_run(
        current, record, AuditEntry(fact=end, detail={"message": result.message, "warnings": result.warnings})
    )
    if is_complete:
        await context.audit.write(
            cluster, cluster, current.admin, [entry], "the restore can't finish until it is recorded in the audit log"
        )
    else:
        await context.audit.try_write([(cluster, entry)], cluster, current.admin)


def _name_run(current: RestorePass, record: RestoreRecord, entry: AuditEntry) -> AuditEntry:
    """A restore that begins again has the same plan, so its start is part of each entry's id."""
    distinct = f"{entry.distinct} {record.status.start_time}"
    return replace(
        entry, run=current.run_name, plan_hash=record.status.plan_hash or record.plan.hash, distinct=distinct
    )
