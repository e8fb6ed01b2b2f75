"""Commits the start positions of consumer groups before their first members connect."""

import logging
from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.objects import Cluster, ConsumerGroup, Key
from sluice.api.reasons import Reason
from sluice.engine.group.at_most_once import find_unrepeatable_partitions
from sluice.engine.group.group_offsets import GroupOffsets
from sluice.engine.group.offset_notices import notify_once
from sluice.engine.group.scan_cache import ScanCache
from sluice.engine.group.start_by_time import starts_by_time
from sluice.engine.runtime.archived_records import find_archive_with
from sluice.engine.runtime.bulk import call_each, confirm_unchanged
from sluice.engine.runtime.conditions import write_fields
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.at_most_once import describe_start_at_end, find_second_starts
from sluice.plan.group.lost_offsets import has_new_start_time, list_topics_without_start
from sluice.plan.group.offset_notices import (
    describe_recreated_topics,
    new_notice,
    warn_of_earliest_start,
    warn_of_repeated_start,
)
from sluice.plan.group.restored_starts import warn_of_restored_start
from sluice.plan.group.share_groups import explain_wrong_type
from sluice.plan.group.start_positions import (
    KnownTopics,
    StartPlan,
    group_id,
    kept_partitions,
    partitions_of,
    plan_start,
    update_started_topics,
)
from sluice.plan.kafka_types import GroupDescription, TopicDescription, TopicPartition
from sluice.plan.read_only import is_read_only
from sluice.plan.records.offset_at_time import list_deleted_records
from sluice.plan.times import round_to_ms
from sluice.plan.warnings.start_warnings import warn_of_group_starts
from sluice.plan.warnings.warning_codes import list_texts

logger = logging.getLogger(__name__)

ACTIVE: Final = frozenset(
    {"UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "STALE_MEMBER_EPOCH", "REBALANCE_IN_PROGRESS", "NON_EMPTY_GROUP"}
)
"""Kafka's error codes for a commit by a non-member while the group has members."""

Committed = Mapping[TopicPartition, int]
Topics = Mapping[str, TopicDescription]


class GroupStarts:
    """Commits the initial offsets of one cluster's groups, as their ``spec.startPosition`` says."""

    def __init__(self, context: Context, admin: KafkaAdmin, cluster: Cluster, cluster_id: str, topics: Topics) -> None:
        self._context = context
        self._admin = admin
        self._cluster = cluster
        self._cluster_id = cluster_id
        self._topics = topics
        self.withheld: dict[Key, int] = {}
        """Partitions in which a group of a read-only cluster would get a start position."""

    async def commit(
        self,
        groups: Sequence[ConsumerGroup],
        committed: Mapping[str, Committed],
        history: Mapping[Key, KnownTopics],
        cache: ScanCache,
    ) -> dict[Key, Committed | Exception]:
        """Commit start positions for groups without members; returns each group's committed offsets, or its error.

        Args:
            groups: the groups that lack a committed offset in a partition.
            committed: their committed offsets, by group id.
            history: where they have started before.
            cache: their members. If one has joined since, Kafka refuses the commit.
        """

        async def start(group: ConsumerGroup) -> Committed:
            error = cache.membership_errors.get(group_id(group))
            if error is not None:
                raise error
            membership = cache.memberships.get(group_id(group))
            description = None if membership is None else membership.description(group_id(group))
            if membership is not None and (why := explain_wrong_type(group.spec, group_id(group), membership.protocol)):
                raise UserError(Reason.INVALID_SPEC, why)
            return await self._start(group, committed[group_id(group)], history[group.key], description)

        return dict(zip((group.key for group in groups), await call_each(groups, start), strict=True))

    async def _start(
        self, group: ConsumerGroup, committed: Committed, history: KnownTopics, described: GroupDescription | None
    ) -> Committed:
        """Commit start positions in the partitions without an offset, and return the group's offsets afterwards.

        Nothing is committed if the group has members, if ``described`` is None, or if the cluster is read-only.
        ``history`` has the topics and partitions that the group was seen with before.
        """
        if described is None or not described.empty:
            return committed
        bodies = self._context.index.claiming(self._cluster.key, "Topic", group.spec.topics)
        # In these partitions, the group must skip nothing, because ``untilConsumedBy`` would delete skipped records.
        kept = kept_partitions(group, bodies, self._topics, committed, history)
        plan = plan_start(group.spec, self._topics, committed, history, kept)
        if not plan.places:
            return committed
        if is_read_only(self._cluster):
            self.withheld[group.key] = len(plan.places)
            return committed

        # The group may have consumed these partitions before, which matters if a topic forbids repeats.
        second_starts = find_second_starts(group.spec.topics, self._topics, history, committed)
        vanished = list_topics_without_start(group, history, committed, self._topics)
        to_end = find_unrepeatable_partitions(self._context, self._cluster, group_id(group), second_starts, vanished)
        without_start = [] if has_new_start_time(group) else vanished
        plan = plan.leave_out(partitions_of(without_start, self._topics)).move_to_end(to_end)
        if not plan.places:
            return committed
        if changed := (await confirm_unchanged(self._context, [group])).get(group.key):
            raise changed

        if to_end:
            message = describe_start_at_end(group_id(group), to_end)
            await self._notify(group, Reason.OFFSETS_LOST, message, loss=True)
        # Before the commit: after it, nothing reads the snapshot that may be the only one to know the previous topic.
        if recreated := describe_recreated_topics(group.spec, self._topics, history):
            await self._notify(group, Reason.TOPIC_RECREATED, recreated, loss=False)
        # These partitions need no warning about a repeated start. The offset 0 is only a placeholder.
        explained = {**dict.fromkeys([*kept, *to_end], 0), **committed}
        if warning := self._warn_of_start(group, plan, history, kept, explained):
            await self._notify(group, Reason.NO_OFFSET, warning, loss=False)

        if plan.latest or plan.at_time:
            await self._record_partitions(group, committed, history)
        return await self._commit_missing(group, plan)

    async def _notify(self, group: ConsumerGroup, reason: Reason, message: str, *, loss: bool) -> None:
        await notify_once(self._context, group, new_notice(reason, message, self._context.clock(), loss=loss))

    def _warn_of_start(
        self,
        group: ConsumerGroup,
        plan: StartPlan,
        history: KnownTopics,
        kept: list[TopicPartition],
        explained: Committed,
    ) -> str:
        """The warning about unexpected starts. ``explained`` partitions have an offset, or a warning of their own."""
        kept = sorted(plan.earliest.intersection(kept))
        reasons = [
            warn_of_earliest_start(kept) if kept else None,
            warn_of_repeated_start(group.spec, self._topics, history, explained),
        ]
        if restored := sorted(place for place in plan.earliest if place.topic in history.restored):
            reasons.append(warn_of_restored_start(group, restored))
        return ". Also, ".join(filter(None, reasons))

    async def _commit_missing(self, group: ConsumerGroup, plan: StartPlan) -> Committed:
        """Commit the planned starts in the partitions that still have no offset. Returns all committed offsets."""
        offsets = await self._offsets(group, plan)
        # A short job may have started, committed and ended since its offsets were read: what it committed stays.
        name = group_id(group)
        answers = await GroupOffsets().read(self._admin, [group])
        committed = answers.all()[name]
        missing = {place: offsets[place] for place in plan.places if place not in committed}
        if not missing:
            return committed
        alter = self._admin.alter_share_offsets if group.spec.is_share else self._admin.alter_group_offsets
        try:
            await alter(name, missing)
        except KafkaRefusedError as error:
            if error.code in ACTIVE:  # a member has joined meanwhile: it decides
                return committed
            raise
        logger.info("%s: start positions committed in %d partitions", group.key, len(missing))
        return {**committed, **missing}

    async def _record_partitions(self, group: ConsumerGroup, committed: Committed, history: KnownTopics) -> None:
        """Write which partitions exist at a first start: if the operator dies now, later ones still count as new."""
        now = update_started_topics(group.spec.topics, self._topics, committed, history)
        if now.partitions.keys() - history.partitions.keys() and group.status.cluster_id in (None, self._cluster_id):
            ids = dict.fromkeys(group.status.topic_ids) | dict(now.topic_ids)
            fields = {"topicIds": ids, "unstartedTopicIds": dict(now.unstarted), "partitions": dict(now.partitions)}
            await write_fields(self._context, group, {"clusterId": self._cluster_id, **fields})

    async def _offsets(self, group: ConsumerGroup, plan: StartPlan) -> dict[TopicPartition, int]:
        """Look up the offsets of the planned start positions. Write a notice if a start by time isn't exact."""
        admin = self._admin
        topics = self._topics
        offsets = await admin.earliest_offsets(sorted(plan.earliest), topics)
        offsets |= await admin.latest_offsets(sorted(plan.latest), topics)
        time = group.spec.start_position.time
        if plan.at_time and time is not None:
            # Before the times: a record that comes meanwhile is later than them, and must not be missed.
            ends = await admin.latest_offsets(sorted(plan.at_time), topics)
            starts = await starts_by_time(admin, round_to_ms(time), ends, topics)
            offsets |= {place: ends[place] if at.offset is None else at.offset for place, at in starts.items()}
            archive = await find_archive_with(self._context, self._cluster.key, topics, list_deleted_records(starts))
            if warnings := warn_of_group_starts(starts, time, archive):
                message = f"with spec.startPosition.time, {'; '.join(list_texts(warnings))}"
                notice = new_notice(Reason.INEXACT_START, message, self._context.clock(), loss=False)
                await notify_once(self._context, group, notice)
        return offsets
