"""Keeps a previous primary closed to clients, and reports the offsets that the new primary didn't copy."""

import asyncio
import logging
from collections.abc import Collection
from contextlib import aclosing, suppress
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY
from sluice.archive.errors import ArchiveError, ArchiveKeyError, DamagedArchiveError, NameTakenError, NewerFormatError
from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.engine.archive.handover.observation import Topics, read_logs, select_client_topics
from sluice.engine.archive.handover.report import explain_unclosable
from sluice.engine.archive.unarchived_state import confirm_applications
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.records.leader_epochs import UNKNOWN, EpochEnd
from sluice.plan.archive.commits import ArchiveCommit, GapCause, PartitionId
from sluice.plan.archive.generations import is_takeover_spent
from sluice.plan.handover.closing import DENY_READ, DENY_WRITE, describe_unstable
from sluice.plan.handover.status_messages import build_handover_status
from sluice.plan.handover.stranded import choose_lasting_acls, find_stranded
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.handover import HandoverStage, LossReport
from sluice.plan.streams_applications import find_streams_applications, has_internal_name

logger = logging.getLogger(__name__)

_FIRST_PAUSE: Final = timedelta(seconds=10)
_LONGEST_PAUSE: Final = timedelta(hours=1)
_RELEASE_SECONDS: Final = 10.0
_SPENT_TAKEOVER: Final = (
    "Sluice doesn't follow spec.allowTakeoverFrom, because this cluster has received the archive from that cluster"
    " before. To reopen this cluster, delete its Archive and the Deny ACLs for User:*, and archive it to another prefix"
)


@dataclass
class LossUpdates:
    """Spaces out the reports of a growing loss, because a forgotten producer may write for months."""

    last: datetime
    pause: timedelta = timedelta()

    def take_turn(self, now: datetime) -> bool:
        """Return whether to store a report now, and if so double the pause."""
        if is_due := abs(now - self.last) >= self.pause:
            self.last = now
            self.pause = min(max(2 * self.pause, _FIRST_PAUSE), _LONGEST_PAUSE)
        return is_due


async def keep_closed(agreement: PrimaryAgreement, updates: LossUpdates) -> None:
    """Keep a previous primary closed to clients, count the offsets that only it has, and write the status.

    The first count is audited and stored in the agreement. Later counts are stored only as often as ``updates`` allows,
    unless the cluster has changed between closed and open.
    """
    scan = agreement.scan
    copied = agreement.handover.copied
    recorded_loss = agreement.handover.loss
    why_open = await explain_unclosable(scan)
    is_closable = not why_open
    closure_message = _describe_closure(agreement, why_open)
    if is_closable:
        await _close(agreement, is_first_count=recorded_loss is None)
    if copied is None:
        await agreement.show(f"{closure_message}. The new primary hasn't reported yet which records it has")
        return

    topics = select_client_topics(await scan.admin.describe_topics())
    logs, unstable = await read_logs(scan.admin, topics)
    if recorded_loss is None:
        # In a closed cluster, the first count waits until no partition has records that may still be committed.
        if unstable and is_closable:
            await agreement.show(describe_unstable(unstable))
            return
        try:
            replaced, is_compared = await _find_replaced(agreement, topics)
        except DamagedArchiveError, ArchiveKeyError, NewerFormatError:  # the user needs the count to copy records
            replaced, is_compared = {}, agreement.handover.final is not None
        loss = LossReport(is_closable, find_stranded(logs, copied, replaced, ()), is_compared)
        await _add_state_of_new_applications(agreement, topics)
        await _record_loss(agreement, loss, closure_message)
    else:
        loss = LossReport(
            is_closable, find_stranded(logs, copied, {}, recorded_loss.stranded), recorded_loss.is_compared
        )
        if loss.is_closed != recorded_loss.is_closed or (
            loss != recorded_loss and updates.take_turn(scan.context.clock())
        ):
            await agreement.write(replace(agreement.handover, loss=loss, open_because=""))

    stranded = {each.topic for each in loss.stranded}
    if is_closable:
        await agreement.deny(choose_lasting_acls(topics, stranded.union(agreement.handover.incomplete)))
    compacted = await _list_compacted(scan.admin, stranded)
    await agreement.show(closure_message, replace(agreement.handover, loss=loss), compacted)


def _describe_closure(agreement: PrimaryAgreement, why_open: str | None) -> str:
    scan = agreement.scan
    state = f"Sluice can't close this cluster, because {why_open}, so stop its clients" if why_open else "it is closed"
    timelines = scan.repository.catalog.amendments.timelines  # empty if the amendments are damaged
    if timelines and is_takeover_spent(scan.archive, timelines, agreement.timeline):
        return f"{state}. {_SPENT_TAKEOVER}"
    return state


async def _close(agreement: PrimaryAgreement, *, is_first_count: bool) -> None:
    """Deny writes. Before the stranded offsets are first counted, also deny reads and abort open transactions."""
    denials = {DENY_WRITE, *agreement.handover.denied}
    # On an external cluster, Sluice may be no super user, and still has to read the logs' leader epochs.
    if is_first_count and agreement.scan.cluster.spec.external is None:
        denials.add(DENY_READ)
    await agreement.deny(denials)
    if is_first_count:
        with suppress(KafkaRefusedError):  # without the permission, they end at their timeout
            await agreement.scan.admin.abort_open_transactions()


async def release_previous_primary(context: Context, archive: Archive) -> None:
    """Note in the agreement that the Archive is deleted, after which Sluice wouldn't notice a reopening."""
    shown = archive.status.handover
    if shown is None or shown.stage != HandoverStage.PROMOTED:
        return
    try:
        async with asyncio.timeout(_RELEASE_SECONDS):
            repository = await context.archives.open_without_catalog(archive)
            for timeline in reversed((await repository.catalog.refresh_amendments()).timelines):
                handover = await repository.handovers.read(timeline.number)
                if handover.promoted and handover.request is not None and handover.request.id == shown.id:
                    released = handover.release("its Archive was deleted, so Sluice no longer keeps it closed")
                    if released != handover:
                        context.fence()
                        await repository.handovers.write(timeline.number, released)
                    return
    except NameTakenError as error:
        raise ChangedError(str(archive.key)) from error
    except (ArchiveError, TimeoutError) as error:  # the bucket's credentials may have been deleted with the Archive
        message = (
            "Sluice couldn't record this deletion in the bucket, so the new primary will report this cluster as closed"
            f" even if you reopen it: {str(error) or 'the bucket is too slow'}"
        )
        logger.warning("%s: %s", archive.key, message)
        context.events.publish(archive, "Warning", Reason.DEMOTED, message)


async def _add_state_of_new_applications(agreement: PrimaryAgreement, topics: Topics) -> None:
    """After a failover, also list the state of Streams applications that started after the standby's restore point.

    The standby knows none of their groups. They start again on the new primary, so a replay would count input twice.
    """
    handover, admin = agreement.handover, agreement.scan.admin
    names = [name for name in topics if has_internal_name(name) and name not in handover.state_topics]
    if handover.final is not None or not names:
        return
    try:
        groups = await admin.list_groups()
    except KafkaRefusedError:  # the user needs the count to copy records
        return
    if suspected := find_streams_applications(groups, names):
        applications = await confirm_applications(admin, suspected, groups)
        found = {name for each in applications for name in (*each.changelogs, *each.repartitions)}
        await agreement.write(replace(handover, state_topics=tuple(sorted(found.union(handover.state_topics)))))


async def _record_loss(agreement: PrimaryAgreement, loss: LossReport, state: str) -> None:
    """Audit, store and publish the first count of stranded offsets. ``state`` is the message about the closure."""
    scan = agreement.scan
    counted = replace(agreement.handover, loss=loss, open_because="")
    status = build_handover_status(counted, state)
    entry = agreement.describe_fact(AuditFact.PRIMARY_REPLACED, status.message, strandedOffsets=status.stranded_offsets)
    if scan.cluster.spec.external is None:
        await scan.try_audit(entry)
    else:
        with suppress(KafkaRefusedError):  # only a super user can write to a closed cluster
            await scan.context.audit.write(scan.archive, scan.cluster, scan.admin, [entry])
    await agreement.write(counted)
    agreement.publish(entry, "Warning" if loss.stranded or counted.incomplete or not loss.is_closed else "Normal")


async def _find_replaced(agreement: PrimaryAgreement, topics: Topics) -> tuple[dict[PartitionId, int], bool]:
    """By partition, the first offset at which the previous primary's log differs from what the standby has copied.

    Logs can differ after a power cut or an unclean election. The second result is whether the logs could be compared.
    After a switchover (``handover.final`` is set), that comparison has already been made.
    """
    catalog = agreement.scan.repository.catalog
    last_copied_number = agreement.handover.copied_commit
    await catalog.refresh()
    if catalog.head is None or last_copied_number < catalog.first_commit:
        return {}, agreement.handover.final is not None
    replaced = await _read_replaced_gaps(agreement, last_copied_number + 1, catalog.head.number)

    # After a disaster, the writer is usually fenced before it can record such a gap.
    last_copied = await catalog.read_commit(last_copied_number)
    ends = _list_epoch_ends(last_copied, topics) if agreement.handover.final is None else {}
    try:
        diverging = await agreement.scan.admin.find_diverging(ends) if ends else {}
    except KafkaRefusedError:  # Sluice may not read the topics
        return replaced, False
    for partition, in_kafka in diverging.items():
        if in_kafka.offset < ends[partition].offset:
            place = PartitionId(topics[partition.topic].id, partition.partition)
            replaced[place] = min(in_kafka.offset, replaced.get(place, in_kafka.offset))
    return replaced, True


async def _read_replaced_gaps(agreement: PrimaryAgreement, first: int, last: int) -> dict[PartitionId, int]:
    """The lowest offset of each partition that the writer has recorded as replaced, in these archive commits."""
    replaced: dict[PartitionId, int] = {}
    async with aclosing(agreement.scan.repository.catalog.commits(first, last)) as commits:
        async for commit in commits:
            if commit.timeline != agreement.timeline:
                break
            for gap in commit.gaps:
                if gap.cause is GapCause.REPLACED:
                    replaced[gap.place] = min(gap.first, replaced.get(gap.place, gap.first))
    return replaced


def _list_epoch_ends(commit: ArchiveCommit, topics: Topics) -> dict[TopicPartition, EpochEnd]:
    """The leader epoch and offset that an archive commit has reached in these topics, where the epoch is known."""
    names = {topic.id: name for name, topic in topics.items()}
    ends = {}
    for place, position in commit.positions.items():
        if place.topic_id in names and position.epoch != UNKNOWN:
            ends[TopicPartition(names[place.topic_id], place.partition)] = EpochEnd(position.epoch, position.offset)
    return ends


async def _list_compacted(admin: KafkaAdmin, names: Collection[str]) -> list[str]:
    configs = await admin.each_topic_config(dict.fromkeys(sorted(names), (CLEANUP_POLICY,)))
    return [name for name, config in configs.found.items() if "compact" in (config[CLEANUP_POLICY].value or "")]
