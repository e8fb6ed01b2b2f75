"""The steps of a dismissal. It is planned, audited and approved as a Redrive is, but has no workers.

Its only effect is one write: the completed entry in the ledger. An operator that dies before that write has changed
nothing, and one that dies after it leaves only the status to be written.
"""

from dataclasses import replace
from typing import Final

from sluice.api.objects import ConsumerGroup, Key, ReplayJob, cluster_key
from sluice.api.reasons import Reason
from sluice.api.replay_plan import ReplayPlan
from sluice.engine.replay.approval import check_approvals
from sluice.engine.replay.audit import ReplayAudit
from sluice.engine.replay.clusters import ReplayClusters
from sluice.engine.replay.dismissed_markers import find_following_markers
from sluice.engine.replay.identity import ledger_key_of, read_ended_twin
from sluice.engine.replay.planning.changed_spec import find_waiting_start, require_no_rival_among
from sluice.engine.replay.planning.shared_dead_letters import add_sharing_groups
from sluice.engine.replay.step import ReplayPass
from sluice.engine.runtime.bulk import get_readable
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.finalizers import read_fresh, require_unchanged
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_dead_letter_origins
from sluice.journal.ledger import Ledger, LedgerEntry, LedgerState
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.replay import dismissal, status_messages
from sluice.plan.replay.planning.frozen_plan import empty_plan
from sluice.plan.replay.planning.gaps import explain_too_many_gaps, list_planned_offsets
from sluice.plan.replay.planning.refusal import explain_refusal
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.state_machine import ReplayState
from sluice.plan.replay.status_messages import ReplayReport, report_refused
from sluice.plan.restore.replays_with_old_offsets import (
    explain_previous_offsets,
    explain_previous_positions,
    has_offset_bound,
)
from sluice.plan.times import format_time
from sluice.plan.warnings.stored_warnings import read_warnings, with_warnings

_RETRY_SECONDS: Final = 5.0


async def read_entry(
    context: Context, job: ReplayJob, kafkas: ReplayClusters, ledger: Ledger
) -> tuple[ReplayState, ReplayPass]:
    """Read a dismissal's entry. Returns its state, and the values for the steps.

    A plan that a deleted object has left doesn't count, since it had no effect.
    """
    key = ledger_key_of(job)
    entry = await ledger.read(key)
    is_valid = entry is not None and (entry.state is not LedgerState.PLANNED or entry.uid == job.uid)
    valid = entry if is_valid else await read_ended_twin(ledger, job)
    if valid is not None:
        return ReplayState(valid.state), ReplayPass(context=context, kafkas=kafkas, ledger=ledger, entry=valid)
    now = context.clock()
    empty = LedgerEntry(
        key=key,
        state=LedgerState.PLANNED,
        uid=job.uid,
        plan=empty_plan(now),
        max_batch_bytes=0,
        at=format_time(now),
        from_waiting=True,
    )
    return ReplayState.NEW, ReplayPass(
        context=context, kafkas=kafkas, ledger=ledger, entry=empty, never_began=entry is not None
    )


async def plan(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Freeze the range of dead letters in the ledger, or refuse the dismissal.

    Raises:
        WaitingError: the topic or the ConsumerGroup doesn't exist, or a Redrive is to send some of the dead letters.
    """
    context = current.context
    topic = await _describe_source(current.kafkas.target, job)
    why = dismissal.explain_refused_dismissal(job.spec, topic) or await _explain_outdated_request(job, current, topic)
    if why is not None:
        return report_refused(why)
    group = _get_group(context, job)
    planned = await _make_plan(context, current.kafkas.target, job, topic, group)
    if isinstance(planned, str):
        return report_refused(planned)
    format_ = group.spec.dead_letter_format
    planned, foreign = await add_sharing_groups(context, current.kafkas.target, job, planned, topic, format_)
    if why := explain_refusal(job.spec, [], read_warnings(planned)):
        return status_messages.report_refused_plan(job, why, planned)
    if not job.spec.dry_run:
        counts = Counts(foreign=foreign)
        entry = replace(current.entry, plan=planned, group_topics=tuple(group.spec.topics), counts=counts)
        if job.spec.source.positions is not None:
            markers = await find_following_markers(current.kafkas.target, topic, list_planned_offsets(planned))
            entry = entry.with_chosen_dismissal(planned, markers)
        await read_fresh(context, job)
        await current.ledger.write(entry)
        await ReplayAudit(context).record_plan(job, planned)
    return status_messages.report_planned(
        job, dismissal.describe_dismissal_plan(job, planned), planned.warnings, plan=planned
    )


async def _describe_source(admin: KafkaAdmin, job: ReplayJob) -> TopicDescription:
    name = job.spec.source.topic
    topic = (await admin.describe_topics([name])).get(name)
    if topic is None:
        message = f"dead-letter topic {name} doesn't exist, so no dead letters can be given up: delete this ReplayJob"
        raise WaitingError(Reason.TOPIC_NOT_FOUND, message, _RETRY_SECONDS)
    return topic


def _get_group(context: Context, job: ReplayJob) -> ConsumerGroup:
    """The dismissal's group. Its topics decide which dead letters wait, and which approvals are needed."""
    key = Key("ConsumerGroup", job.namespace, job.spec.source.dead_letters_of or "")
    group: ConsumerGroup | None = get_readable(context, key)
    if group is None:
        message = f"{key} (spec.source.deadLettersOf) doesn't exist: create it, or delete this ReplayJob"
        raise WaitingError(Reason.PROGRESSING, message, _RETRY_SECONDS)
    return group


async def _explain_outdated_request(job: ReplayJob, current: ReplayPass, topic: TopicDescription) -> str | None:
    """The reason that the request isn't about today's dead letters: it has run before, or its offsets have changed."""
    context = current.context
    if not job.spec.dry_run and (
        why := await ReplayAudit(context).explain_lost_entry(job, never_began=current.never_began)
    ):
        return why
    if job.spec.source.positions is None and not has_offset_bound(job.spec.source.range):
        return None
    restored = await context.restores.read(cluster_key(job.spec.cluster_ref, job.namespace))
    why = explain_previous_offsets(job, {topic.name: topic.id}, restored)
    if why is not None or job.spec.source.positions is None or not restored.previous_ids(topic.id):
        return why
    return explain_previous_positions(topic.name, await ReplayAudit(context).find_first_time(job), restored)


async def _make_plan(
    context: Context, admin: KafkaAdmin, job: ReplayJob, topic: TopicDescription, group: ConsumerGroup
) -> ReplayPlan | str:
    """Plan to give up the requested dead letters as far as they wait for the group, or return the reason to refuse.

    Raise `WaitingError` if another ReplayJob has some of these dead letters in its plan.
    """
    places = [TopicPartition(topic.name, number) for number in dismissal.list_dismissed_partitions(job.spec, topic)]
    firsts = {place.partition: offset for place, offset in (await admin.earliest_offsets(places)).items()}
    ends = {place.partition: offset for place, offset in (await admin.stable_offsets(places)).items()}
    if why := dismissal.explain_missing_position(job.spec, ends):
        return why
    start = await find_waiting_start(context, admin, job, topic.id, group.spec.topics, firsts)
    planned = dismissal.plan_dismissal(job.spec, topic, start.find_waiting(ends), ends, context.clock())
    if why := explain_too_many_gaps(planned):
        return why
    require_no_rival_among(start, list_planned_offsets(planned))
    position_warnings = dismissal.list_position_warnings(job.spec, planned)
    return with_warnings(planned, [*position_warnings, *start.warn_of_takers(ends)])


async def approve(job: ReplayJob, current: ReplayPass) -> ReplayReport | None:
    """Wait for the approvals that a Redrive of the same dead letters would need.

    The group's topics at planning count too, so that deleting or changing the ConsumerGroup approves nothing.
    """
    context = current.context
    planned = current.entry.plan
    await ReplayAudit(context).record_plan(job, planned)
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    origins = {*current.entry.group_topics, *list_dead_letter_origins(context, cluster, job.spec.source.topic)}
    return await check_approvals(context, job, dismissal.describe_dismissal_plan(job, planned), origins, plan=planned)


async def complete(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Give up the dead letters of the plan, after the audit log has recorded who asked for that."""
    context = current.context
    planned = current.entry.plan
    topic = await _describe_source(current.kafkas.target, job)
    if topic.id != planned.source_topic_id:
        return report_refused(f"topic {topic.name} was created again or restored after plan {planned.hash} was made")
    await require_unchanged(context, job)
    await ReplayAudit(context).record_start(job, planned.hash)
    await _enter_end(job, current, LedgerState.COMPLETED)
    return dismissal.report_dismissed(job, planned)


async def postpone(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report that the dismissal is suspended."""
    report = status_messages.report_suspended(job, "no dead letters have been given up")
    return replace(report, fields={"plan": current.entry.plan})


async def cancel(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Record a cancellation, so that applying the ReplayJob again gives up nothing."""
    if current.entry.state is not LedgerState.CANCELLED:
        await _enter_end(job, current, LedgerState.CANCELLED)
    return dismissal.report_dismissal_cancelled(current.entry.at)


async def show_completion(job: ReplayJob, current: ReplayPass) -> ReplayReport:
    """Report a completion from the ledger: by this object, whose status is behind, or by an earlier one."""
    entry = current.entry
    if entry.uid == job.uid:
        return dismissal.report_dismissed(job, entry.plan)
    return dismissal.report_dismissed_before(entry.plan, entry.at)


async def _enter_end(job: ReplayJob, current: ReplayPass, state: LedgerState) -> None:
    entry = current.entry.with_outcome(state, job.uid, format_time(current.context.clock()), None)
    await current.ledger.write(entry)
    current.entry = entry
