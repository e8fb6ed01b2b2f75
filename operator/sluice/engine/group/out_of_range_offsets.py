"""Finds committed offsets that are out of range or in recreated topics, and moves idle groups back into range."""

import logging
from collections.abc import Mapping
from dataclasses import replace

from sluice.api.group import StartFrom
from sluice.api.objects import Key
from sluice.api.reasons import Reason
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.offset_notices import notices_of, notify_once, publish_notice, record_notice
from sluice.engine.group.start_positions import ACTIVE
from sluice.engine.group.step_interface import GroupScan, ObservedGroup
from sluice.engine.runtime.bulk import call_each, confirm_unchanged
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.rewind_positions import MARK
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group import offset_notices
from sluice.plan.group.lag import assess_group_lag, describe_out_of_range
from sluice.plan.group.lost_offsets import OffsetFinding, add_previous_topic_ids
from sluice.plan.group.offset_notices import new_notice
from sluice.plan.group.snapshot import Positions
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.records.commit_metadata import carry_metadata
from sluice.plan.streams_applications import is_repartition_of

logger = logging.getLogger(__name__)


async def check_positions(context: Context, scan: GroupScan, watched: float) -> dict[Key, Exception]:
    """Warn of offsets that are out of range or in recreated topics, and move idle groups to the first record left.

    Updates ``scan.observed``, and returns the errors. ``watched``: seconds for which this process has measured lag.
    """
    due = [observed async for observed in iterate_cooperatively(scan.groups) if _needs_check(scan, observed)]
    checked = await call_each(due, lambda observed: _check(context, scan, observed, watched))
    scan.observed |= {observed.key: observed for observed in checked if isinstance(observed, ObservedGroup)}
    return {observed.key: error for observed, error in zip(due, checked, strict=True) if isinstance(error, Exception)}


def _needs_check(scan: GroupScan, observed: ObservedGroup) -> bool:
    """Whether anything about the group is unusual: a finding, an unmeasured or stray offset, or a changed topic."""
    if observed.finding is not None or not observed.committed.keys() <= observed.all_lags.keys():
        return True
    if not all(lag.in_range for lag in observed.lags.values()):
        return True
    status = observed.group.status
    for name in observed.group.spec.topics:
        topic = scan.topics.get(name)
        if topic is None:
            continue
        known_id = status.topic_ids.get(name, status.unstarted_topic_ids.get(name, topic.id))
        if known_id != topic.id or status.partitions.get(name) != len(topic.partitions):
            return True
    return False


async def _check(context: Context, scan: GroupScan, observed: ObservedGroup, watched: float) -> ObservedGroup:
    """Move a group's offsets back into range, write a notice for each unusual finding, and return the updated group.

    ``watched`` is the number of seconds for which this operator has been measuring the cluster's lag.
    """
    observed = await _keep_in_range(context, scan, observed, watched)
    group = observed.group
    finding = observed.finding

    async def notify(reason: Reason, message: str | None, *, loss: bool = False) -> bool:
        if message is None:
            return False
        return await notify_once(context, group, new_notice(reason, message, scan.now, loss=loss))

    if out_of_range := _find_strays(scan, observed):
        is_loss = offset_notices.loses_records(out_of_range, scan.ends)
        await notify(Reason.POSITION_OUT_OF_RANGE, _describe(out_of_range), loss=is_loss)

    history = add_previous_topic_ids(scan.read_history(observed), finding)
    recreated_message = offset_notices.describe_recreated_topics(group.spec, scan.topics, history)
    is_notified_now = await notify(Reason.TOPIC_RECREATED, recreated_message)
    # The notice may also have been published with the start position, after the status was read.
    is_missing_in_status = all(notice.message != recreated_message for notice in group.status.notices)
    if (is_notified_now or is_missing_in_status) and recreated_message and group.spec.snapshots is not None:
        finding = finding or OffsetFinding(positions=len(observed.committed))
        observed = replace(observed, finding=replace(finding, message=finding.message or recreated_message))

    has_members = observed.membership is not None and not observed.membership.empty
    start_warning = offset_notices.warn_of_member_starts(
        group.spec, scan.topics, history, observed.committed, scan.ends, members=has_members
    )
    await notify(Reason.START_NOT_SET, start_warning)

    unlisted = {place.topic for place in observed.committed} - {MARK.topic, *group.spec.topics}
    if others := sorted(name for name in unlisted if not is_repartition_of(observed.id, name)):
        await notify(Reason.TOPICS_NOT_LISTED, offset_notices.describe_unlisted_topics(others))
    return observed


def _find_strays(scan: GroupScan, observed: ObservedGroup) -> Positions:
    return {
        place: observed.committed[place]
        for place, lag in observed.lags.items()
        if not lag.in_range and place in observed.committed and place in scan.ends
    }


def _describe(strays: Positions) -> str:
    return describe_out_of_range(sorted({place.topic for place in strays}))


async def _keep_in_range(context: Context, scan: GroupScan, observed: ObservedGroup, watched: float) -> ObservedGroup:
    """Move committed offsets whose records were deleted up to the partition's start, and return the updated group.

    Otherwise, a client would apply ``auto.offset.reset`` there. Only a group without members is moved, and not during a
    Rewind. The notice is recorded before the commit, because the commit removes the evidence of the loss.
    """
    group = observed.group
    out_of_range = _find_strays(scan, observed)
    before_start = {place: offset for place, offset in out_of_range.items() if offset < scan.ends[place].start}
    if not before_start or not _may_move_offsets(scan, observed):
        return observed
    if _is_being_rewound(context, scan, observed):
        return observed
    if changed := (await confirm_unchanged(context, [group])).get(group.key):
        raise changed

    earlier_notices = notices_of(context, group)
    notice = offset_notices.moved_to_start_notice(before_start, scan.ends, earlier_notices, scan.now)
    # A notice of a loss isn't covered by an earlier one that reported no loss.
    as_severe = [earlier for earlier in earlier_notices if earlier.loss >= notice.loss]
    # After a commit that was refused, the status has the loss already, and no further try may count it again.
    message_after_refusal = _describe(out_of_range)
    is_recorded = any(earlier.message == message_after_refusal for earlier in as_severe)
    if not is_recorded:
        await record_notice(context, group, notice)
        # Only the first notice about skipped records gets an Event, unless a later one is the first loss.
        if not any(earlier.records for earlier in as_severe):
            publish_notice(context, group, notice)

    starts = await _commit_starts(context, scan, observed, before_start)
    if starts is None:
        return observed
    # The commit has succeeded this time, so the notice that was left out above is due now.
    if is_recorded:
        await record_notice(context, group, notice)
    return _with_moved_offsets(scan, observed, starts, watched)


async def _commit_starts(
    context: Context, scan: GroupScan, observed: ObservedGroup, before_start: Positions
) -> dict[TopicPartition, int] | None:
    """Commit the partitions' starts in place of the offsets ``before_start``. Return them, or None if Kafka refuses.

    Raises:
        ChangedError: the group no longer has these offsets, or a Rewind of it has begun.
    """
    name = observed.id
    key = observed.group.key
    # Since the scan, a short job or a Rewind may have committed, or the topic may have been deleted.
    answers = await scan.admin.each_group_position({name: None})
    committed = answers.all()[name]
    if _is_being_rewound(context, scan, observed) or not before_start.items() <= get_offsets(committed).items():
        raise ChangedError(str(key))

    starts = {place: scan.ends[place].start for place in before_start}
    metadata = carry_metadata(get_metadata(committed), before_start, starts)
    try:
        await scan.admin.alter_group_offsets(name, starts, metadata)
    except KafkaRefusedError as error:
        if error.code not in ACTIVE:
            logger.warning("%s: couldn't move the committed offsets to the first remaining record: %s", key, error)
        return None
    return starts


def _is_being_rewound(context: Context, scan: GroupScan, observed: ObservedGroup) -> bool:
    replays = context.index.of_cluster(scan.cluster.key, "ReplayJob")
    return offset_notices.is_being_rewound(observed.id, replays)


def _may_move_offsets(scan: GroupScan, observed: ObservedGroup) -> bool:
    spec = observed.group.spec
    if scan.read_only or spec.is_share or spec.start_position.from_ is StartFrom.CLIENT:
        return False
    # Kafka lets a client outside of a group change the group's offsets only while the group has no members.
    return observed.membership is not None and observed.membership.empty


def _with_moved_offsets(
    scan: GroupScan, observed: ObservedGroup, starts: Mapping[TopicPartition, int], watched: float
) -> ObservedGroup:
    """The observation of a group whose committed offsets were just moved to these ``starts``."""
    lags = dict(observed.lags)
    for place in starts:
        lags[place] = lags[place]._replace(in_range=True)
    verdict = assess_group_lag(observed.group, {**lags, **observed.repartition_lags}, scan.topics, watched)
    after = {**observed.committed, **starts}
    metadata = carry_metadata(observed.metadata, observed.committed, after)
    return replace(observed, committed=after, metadata=metadata, lags=lags, verdict=verdict)
