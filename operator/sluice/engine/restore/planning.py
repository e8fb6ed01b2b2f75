"""The steps before a restore writes: check that the cluster is unused, plan, and check confirmation and approvals."""

from collections.abc import Mapping, Sequence
from contextlib import aclosing
from dataclasses import dataclass, replace
from typing import Any

from sluice.api.base import REQUESTED_BY
from sluice.api.body import status_of
from sluice.api.objects import Archive, Cluster, cluster_key
from sluice.api.restore import RestoreFrom, RestorePhase, RestoreStatus
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.archive.reading.tails import find_unaffected_point
from sluice.archive.repository import ArchiveRepository
from sluice.engine.replay.planning.residency import read_topic_regions
from sluice.engine.restore.disks import check_room
from sluice.engine.restore.earlier_records import find_earlier_records
from sluice.engine.restore.incomplete_archives import CheckedPoint, include_intact_tail, open_complete_part
from sluice.engine.restore.restore_point_coverage import find_entry_for_holes, read_coverage
from sluice.engine.restore.step import JOURNAL, RestorePass, block_restore
from sluice.engine.restore.targets import add_tiered_storage, find_lifted_settings, require_empty_targets
from sluice.engine.restore.worker_setup import require_room
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.topic_policies import approvals_for, find_at_most_once_topics
from sluice.journal import audit
from sluice.journal.restore_record import RestoreRecord, RestoreStage
from sluice.plan.approval.approvers import decide_approval
from sluice.plan.archive.commits import ArchiveCommit
from sluice.plan.archive.incomplete_archives import REPEAT_REQUESTS
from sluice.plan.archive.open_transaction_delays import refer_to_unaffected_point
from sluice.plan.archive.writer_full_copy_decisions import find_compacted_topics, is_restorable
from sluice.plan.group.at_most_once import warn_of_restored_groups
from sluice.plan.replay.planning.residency import ClusterRegions, residency_boundary
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.restore import frozen_plan
from sluice.plan.restore.application_steps import list_application_steps
from sluice.plan.restore.description import list_approved_fields
from sluice.plan.restore.frozen_plan import RESTORE, NumberedPoint, RestorePlan, TopicCoverage
from sluice.plan.restore.missing_records_confirmation import MissingConfirmation, ask_for_holes, warn_of_known_damage
from sluice.plan.restore.previous_topic_ids import TopicLifetime, find_other_ids
from sluice.plan.restore.status_messages import describe_sizes
from sluice.plan.restore.targets import warn_of_expiry
from sluice.plan.text import name_items
from sluice.plan.times import format_ms, format_time, to_utc


@dataclass(frozen=True, kw_only=True)
class _RestoreSource:
    """An opened archive, and the restore points that a restore reads from it.

    Attributes:
        chosen: the restore point that the spec selects.
        newest: the restore point for Sluice's own topics (the journal), which are always restored from the newest one.
        checked: these one or two points, each with the result of checking its tail for damage.
        archive_confirmation: the confirmation that the spec still lacks if the archive is incomplete.
    """

    archive: Archive
    repository: ArchiveRepository
    chosen: NumberedPoint
    newest: NumberedPoint
    checked: Sequence[CheckedPoint]
    archive_confirmation: MissingConfirmation | None


@dataclass(frozen=True)
class _DraftPlan:
    """A plan that hasn't been checked against the new Kafka cluster yet.

    ``coverage`` says how much of each topic the archive has, and ``held_topics`` are those under a RetentionHold.
    """

    plan: RestorePlan
    coverage: Mapping[str, TopicCoverage]
    held_topics: Sequence[str]
    needed_approvals: int


def refuse_restore(current: RestorePass, why: str) -> RestoreStatus:
    """The status of a cluster that goes on as it was."""
    message = (
        f"spec.restoreFrom is refused and has no effect: {why}. Remove the field, and create a new MessagingCluster to"
        " restore into"
    )
    return RestoreStatus(phase=RestorePhase.REFUSED, kafka_id=current.kafka_id, message=message)


async def explain_use(current: RestorePass) -> str | None:
    """Return the reason why this Kafka cluster counts as already in use, or None if it can be restored into.

    If the cluster ``was_open`` to other objects, all its topics and Users are checked. Otherwise, it may have been used
    before its status was lost, so Sluice's own topics (the journal) are checked for records.
    """
    topics = await current.admin.describe_topics(None if current.was_open else JOURNAL)
    written = await current.find_written(topic for name, topic in topics.items() if is_restorable(name))
    if written and (written != {audit.TOPIC} or await _has_audited_others(current)):
        return (
            "this Kafka cluster is already in use, because records have been written to"
            f" {name_items('topic', sorted(written))}"
        )
    users = current.context.index.of_cluster(current.cluster.key, "User") if current.was_open else ()
    if any(status_of(user).get("clusterId") == current.kafka_id for user in users):
        return "this Kafka cluster is already in use, because Users have credentials for it"
    return None


async def _has_audited_others(current: RestorePass) -> bool:
    """Whether the audit log has more than the cluster's own acts. A CA from a backup may be replaced at once."""
    async with aclosing(audit.AuditLog(current.admin, current.context.fence).stream()) as facts:
        async for fact in facts:
            if fact.get("uid") != current.cluster.uid:
                return True
    return False


async def plan_restore(current: RestorePass, spec: RestoreFrom, plan_hash: str = "") -> RestoreRecord | RestoreStatus:
    """Plan a restore. Return the record with which it begins, or a status that says why it doesn't begin now.

    A standby passes the ``plan_hash`` for its approvals, since its restore point changes every few seconds.

    Raises:
        UserError, WaitingError, ArchiveError, KafkaError: it doesn't begin either, for that reason.
    """
    source = await _open_source(current, spec)
    if await _is_original_kafka(current, source.newest):
        return refuse_restore(current, f"this is the original Kafka cluster that {source.archive.key} has archived")
    unconfirmed = _ask_for_confirmations(current, spec, source)
    if unconfirmed is not None:
        return unconfirmed

    draft = await _draft_plan(current, spec, source)

    # Check that this cluster can take the plan.
    require_room(draft.plan)
    existing_topics = await require_empty_targets(current, draft.plan)
    await find_lifted_settings(current)  # raises if Kafka rejects a topic setting that the restore needs
    plan = await add_tiered_storage(current, draft.plan)
    disk_room = await check_room(current, plan, existing_topics)

    status_fields = _describe_source(current, source)
    status_fields["applications"] = list_application_steps(source.chosen.point)
    status_fields |= describe_sizes(plan, draft.held_topics)
    doubts = [*disk_room.warnings, *warn_of_known_damage(plan, draft.coverage)]
    status = _describe_plan(plan, doubts, status_fields)

    # Holes are offsets that the archive is missing. The spec has to confirm them in `allowMissing`.
    known_entries = _list_known_entries(current.cluster, spec)
    holes_entry = await find_entry_for_holes(source.repository.catalog, plan, known_entries)
    holes_confirmation = ask_for_holes(spec, plan, holes_entry)
    blocked = _report_obstacles(status, disk_room.refusal, holes_confirmation)
    if blocked is not None:
        return blocked
    return _approve(current, plan, plan_hash or plan.hash, draft.needed_approvals, status)


async def _open_source(current: RestorePass, spec: RestoreFrom) -> _RestoreSource:
    """Open the archive that the spec names, choose the restore points, and check their tails."""
    archive = current.context.archives.find(current.cluster.namespace, spec.archive.name)
    repository, archive_confirmation = await open_complete_part(current, spec, archive)
    chosen, newest = await _find_points(current, spec, archive, repository.identity.archive_id, repository.catalog)
    checked = [await include_intact_tail(repository, spec, chosen)]
    if newest.commit != chosen.commit:
        checked.append(await include_intact_tail(repository, spec, newest, JOURNAL))
    return _RestoreSource(
        archive=archive,
        repository=repository,
        chosen=checked[0].numbered,
        newest=checked[-1].numbered,
        checked=checked,
        archive_confirmation=archive_confirmation,
    )


def _describe_source(current: RestorePass, source: _RestoreSource) -> dict[str, Any]:
    """The fields of the status that identify this Kafka cluster, the archive and its newest restore point."""
    # A rehearsal keeps the newest point that it has reported. Until it is confirmed, this one is only an offer.
    is_only_offered = source.archive_confirmation is not None
    return {
        "kafka_id": current.kafka_id,
        "archive_id": source.repository.identity.archive_id,
        "newest_commit": None if is_only_offered else source.newest.commit,
    }


def _ask_for_confirmations(current: RestorePass, spec: RestoreFrom, source: _RestoreSource) -> RestoreStatus | None:
    """Return a pending status if the spec has to confirm that data is left out, and otherwise None."""
    lacking = [source.archive_confirmation, *(point.lacks for point in source.checked)]
    about_point = frozen_plan.explain_missing_confirmation(spec, source.chosen, source.newest)
    message, entries = _join_confirmations(lacking, about_point)
    if not message:
        return None
    status_fields = _describe_source(current, source)
    return RestoreStatus(phase=RestorePhase.PENDING, message=message, missing=entries or None, **status_fields)


async def _draft_plan(current: RestorePass, spec: RestoreFrom, source: _RestoreSource) -> _DraftPlan:
    """Make the plan with its warnings, and count the approvals that it needs.

    Raise `UserError` if a topic's residency forbids the restore.
    """
    context = current.context
    cluster = current.cluster
    repository = source.repository
    coverage = await read_coverage(repository.catalog, source.chosen, source.newest)
    other_ids = await read_other_ids(repository.catalog)
    held_topics = all_held_topics(context.index).within(cluster.key)
    plan = frozen_plan.make_restore_plan(
        repository.identity.archive_id,
        current.kafka_id,
        spec.parallelism,
        source.chosen,
        source.newest,
        JOURNAL,
        coverage,
        other_ids,
        held_topics,
    )
    warnings = [*_warn_of_losses(repository, source.checked), *plan.warnings]
    if not spec.follow:  # a standby can't start at an earlier time
        warnings += await find_earlier_records(repository.catalog, source.chosen, plan.topics)
    warnings += await _suggest_earlier_point(repository, spec, source.chosen)
    warnings += _warn_of_archive(current, source.archive, repository.catalog.head, coverage)

    names = [topic.name for topic in plan.topics]
    if spec.follow:
        # A standby checks the residency of each topic as it follows, so that one topic doesn't stop the others.
        needed_approvals = approvals_for(context, cluster, names)
    else:
        needed_approvals = apply_restore_policies(current, source.archive, names)
    if omit_waiting_groups(plan.groups):
        warnings += warn_of_restored_groups(find_at_most_once_topics(context, cluster, names))
    return _DraftPlan(replace(plan, warnings=warnings), coverage, held_topics, needed_approvals)


def _report_obstacles(
    status: RestoreStatus, disk_refusal: str | None, holes_confirmation: MissingConfirmation | None
) -> RestoreStatus | None:
    """Return the ``status`` with a message about a lack of disk space and unconfirmed holes; None if neither exists."""
    about_holes = holes_confirmation.message if holes_confirmation else None
    obstacles = [why for why in (disk_refusal, about_holes) if why]
    if not obstacles:
        return None
    missing = holes_confirmation.entries if holes_confirmation else None
    return status.model_copy(update={"message": ". Also, ".join(obstacles), "missing": missing})


async def _is_original_kafka(current: RestorePass, newest: NumberedPoint) -> bool:
    """Whether this Kafka cluster has a topic with the id of an archived one."""
    archived_ids = {topic.topic_id for topic in newest.point.topics}
    present = await current.admin.describe_topics([topic.name for topic in newest.point.topics])
    return any(topic.id in archived_ids for topic in present.values())


def _join_confirmations(lacking: Sequence[MissingConfirmation | None], further: str | None) -> tuple[str, list[str]]:
    """One message that asks for all missing confirmations, and the entries of ``allowMissing`` that they need."""
    reasons = []
    entries: list[str] = []
    for confirmation in lacking:
        if confirmation is not None:
            reasons.append(confirmation.message)
            entries += confirmation.entries
    return ". Also, ".join(filter(None, [*reasons, further])), entries


def _warn_of_losses(repository: ArchiveRepository, checked: Sequence[CheckedPoint]) -> Sequence[str]:
    """The warnings about parts of the archive, and tails of restore points, that the restore goes without."""
    about_archive = repository.warn_after_restore()
    about_tails = [point.warning for point in checked if point.warning]
    if not about_tails:
        return about_archive
    return list(dict.fromkeys([*about_archive, *about_tails, REPEAT_REQUESTS]))


def _list_known_entries(cluster: Cluster, spec: RestoreFrom) -> list[str]:
    """The entries of ``allowMissing``, followed by those that the status asks for."""
    entries = list(spec.allow_missing or ())
    if cluster.status.restore:
        entries += cluster.status.restore.missing or ()
    return entries


async def read_other_ids(catalog: Catalog) -> dict[str, tuple[str, ...]]:
    """For each topic id in the archive, the ids that the same topic had before or after restores."""
    lifetimes = [
        TopicLifetime(t.first_commit, t.last_commit, t.timeline, t.name, t.topic_id) for t in await catalog.topics()
    ]
    return find_other_ids(lifetimes, catalog.amendments.timelines)


async def _find_points(
    current: RestorePass, spec: RestoreFrom, archive: Archive, archive_id: str, catalog: Catalog
) -> tuple[NumberedPoint, NumberedPoint]:
    """Return the restore point that the spec chooses, and the newest one. Raise `UserError` if there is none.

    A rehearsal restores an archive that is still growing, so it keeps the newest archive commit that its status has
    reported.
    """
    before = current.cluster.status.restore
    is_rehearsal = archive.spec.cluster_ref.name != current.cluster.name
    seen = before.newest_commit if is_rehearsal and before and before.archive_id == archive_id else None
    # The times of restore points are shown to the second, so the whole second counts.
    time_ms = None if spec.time is None else int(to_utc(spec.time).timestamp()) * 1000 + 999

    newest = await catalog.find_point()
    if seen is not None and newest is not None:
        newest = await _keep_newest_of_rehearsal(catalog, seen, newest, time_ms)
    if newest is None or newest.point is None:
        raise block_restore(
            f"{archive.key} has no restore point. Check its spec.storage, or remove spec.restoreFrom to start with an"
            " empty cluster"
        )
    latest = NumberedPoint(newest.number, newest.point, find_compacted_topics(newest))
    if spec.time is None or time_ms is None:
        return latest, latest

    chosen = newest if time_ms >= newest.point.time_ms else await catalog.find_point(time_ms)
    if chosen is None or chosen.point is None:
        raise block_restore(
            f"{archive.key} has no restore point at or before {format_time(to_utc(spec.time))}. Set a later"
            " spec.restoreFrom.time, or remove that field to use the newest restore point, from"
            f" {format_ms(newest.point.time_ms)}"
        )
    return NumberedPoint(chosen.number, chosen.point, find_compacted_topics(chosen)), latest


async def _keep_newest_of_rehearsal(
    catalog: Catalog, seen: int, newest: ArchiveCommit, time_ms: int | None
) -> ArchiveCommit:
    """Return the archive commit that a rehearsal treats as the newest one.

    This is the commit with the number ``seen``, which the status has reported, because a confirmation can't refer to a
    commit that keeps changing. The really ``newest`` commit is used if that one has expired, or if the spec's time
    (``time_ms``) selects a restore point between the two.
    """
    if not catalog.amendments.expiry.first_commit <= seen <= newest.number:
        return newest
    if time_ms is not None and newest.point and time_ms < newest.point.time_ms:
        requested = await catalog.find_point(time_ms)
        if requested is not None and requested.number > seen:
            return newest
    return await catalog.read_commit(seen)


async def _suggest_earlier_point(repository: ArchiveRepository, spec: RestoreFrom, chosen: NumberedPoint) -> list[str]:
    if spec.follow or not chosen.point.held_back:
        return []
    earlier = await find_unaffected_point(repository, chosen.point)
    return [] if earlier is None else [refer_to_unaffected_point(earlier.time_ms)]


def _warn_of_archive(
    current: RestorePass, archive: Archive, head: ArchiveCommit | None, restored: Mapping[str, TopicCoverage]
) -> list[str]:
    """Warn of topics in the archive's newest commit (``head``) that aren't ``restored``, and of a rehearsal."""
    names = head.names if head else {}
    warnings = []
    if newer := sorted(name for id_, name in names.items() if id_ not in restored and is_restorable(name)):
        warnings.append(
            f"Sluice doesn't restore {name_items('topic', newer)}, which the archive didn't contain yet at the "
            "restore point"
        )
    own = archive.spec.cluster_ref.name
    if own != current.cluster.name:
        warnings.append(
            f"this restore is a rehearsal, because {archive.key} belongs to MessagingCluster {own}. That Archive won't"
            " archive the restored cluster"
        )
    return warnings


def apply_restore_policies(current: RestorePass, archive: Archive, names: Sequence[str]) -> int:
    """Check the residency of the topics ``names``, and return the number of approvals that their restore needs.

    The policies of this cluster apply, and also those of the archived cluster if its object exists. Raise `UserError`
    if a residency forbids the restore.
    """
    context = current.context
    target = current.cluster
    needed = 0
    archived = context.index.resource(cluster_key(archive.spec.cluster_ref, archive.namespace))
    for cluster in (target, archived) if archived and archived.key != target.key else (target,):
        regions = tuple(target.spec.regions or ())
        to = ClusterRegions(str(target.key), regions, another=bool(regions) or cluster is not target)
        rules = [
            rule
            for topic_rules in read_topic_regions(context, cluster, names, everywhere=True).values()
            for rule in topic_rules
        ]
        why = residency_boundary(rules, (), to).refusal
        if why is not None:
            raise block_restore(why)
        needed = max(needed, approvals_for(context, cluster, names))
    return needed


def _describe_plan(plan: RestorePlan, doubts: Sequence[str], facts: Mapping[str, Any]) -> RestoreStatus:
    """The status of a plan that can't be approved yet. The ``doubts`` are warnings that the result drops."""
    return RestoreStatus(
        phase=RestorePhase.PENDING,
        commit=plan.commit,
        point_time=format_ms(plan.point_ms),
        topics=sum(not topic.is_journal for topic in plan.topics),
        groups=len(omit_waiting_groups(plan.groups)),
        warnings=[*plan.warnings, *doubts],
        **facts,
    )


def _approve(
    current: RestorePass, plan: RestorePlan, plan_hash: str, needed: int, planned: RestoreStatus
) -> RestoreRecord | RestoreStatus:
    """Return the record with which the restore starts, or a waiting status while it needs more approvals.

    ``needed`` is the number of approvals for ``plan_hash``, and ``planned`` is the status that describes the plan.
    """
    context = current.context
    cluster = current.cluster
    running = {"phase": RestorePhase.RUNNING, "message": f"restoring {plan.describe()}", "plan_hash": plan_hash}
    status = planned.model_copy(update=running)
    named = f"{cluster.name} -n {cluster.namespace}"
    ruling = decide_approval(named, cluster.annotations, needed, plan_hash, None, RESTORE)
    if ruling.waits is not None:
        configs = {topic.name: topic.config for topic in plan.topics}
        warnings = [*status.warnings, *warn_of_expiry(plan.topics, configs, context.archives.read_clock_ms())]
        message = f"the restore of {plan.describe()} is waiting: {ruling.waits}"
        waiting = {"phase": RestorePhase.AWAITING_APPROVAL, "message": message, "warnings": warnings}
        return RestoreStatus.model_validate(status.manifest() | waiting | list_approved_fields(plan))
    status = status.model_copy(update={"approval": ruling.approval, "start_time": format_time(context.clock())})
    return RestoreRecord(RestoreStage.FROZEN, plan, status, cluster.annotations.get(REQUESTED_BY, ""))
