"""Keeps a rewound group within its partitions until its consumers start.

Retention soon deletes the first record, and with it the offset of a Rewind to ``Earliest``. A consumer would then apply
``auto.offset.reset``, and by default skip all that is left. Where a ConsumerGroup lists the topic, it does this work.
"""

import logging
from datetime import timedelta
from typing import Final

from sluice.api.objects import ReplayJob
from sluice.api.reasons import Reason
from sluice.engine.group.start_positions import ACTIVE
from sluice.engine.replay.identity import publish_replay_event
from sluice.engine.replay.rewind.group_claims import explain_foreign_group, list_declared_topics
from sluice.engine.runtime.errors import UserError, WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.tenants import find_tenant_error
from sluice.journal.rewind_positions import read_marked_positions
from sluice.kafka.errors import KafkaError
from sluice.plan.group.lag import PartitionEnds
from sluice.plan.group.offset_notices import is_being_rewound, moved_to_start_notice
from sluice.plan.read_only import is_read_only
from sluice.plan.records.commit_metadata import carry_metadata
from sluice.plan.replay.rewind.new_group_offsets import rewind_partitions
from sluice.plan.replay.rewind.status_messages import UNDOABLE

logger = logging.getLogger(__name__)

_WATCHED_FOR: Final = timedelta(days=7)
"""Kafka's default for the expiry of offsets. Each commit postpones that, so an abandoned group would stay for ever."""
_INTERVAL_SECONDS: Final = 15.0


async def keep_group_in_range(context: Context, job: ReplayJob) -> float | None:
    """Move offsets that retention has passed up to the first record. Returns the seconds until the next check."""
    plan = job.status.rewind
    if plan is None or job.status.phase not in UNDOABLE or job.spec.dry_run or job.paused:
        return None
    if context.clock() - plan.planned_at >= _WATCHED_FOR:
        return None
    try:
        return _INTERVAL_SECONDS if await _check_group(context, job) else None
    except (KafkaError, UserError, WaitingError) as error:  # the Rewind stays completed
        if isinstance(error, KafkaError) and error.code in ACTIVE:
            return None
        logger.info(
            "%s: can't check or correct the group's offsets that retention may have deleted, and will try again: %s",
            job.key,
            error,
        )
        return _INTERVAL_SECONDS


async def _check_group(context: Context, job: ReplayJob) -> bool:
    """Move an empty group's offsets up to their partitions' starts. Returns whether it has to be checked again."""
    rewind = job.spec.rewind
    cluster = context.clusters.resolve(job.spec.cluster_ref, job.namespace)
    if is_read_only(cluster) or explain_foreign_group(context, job) or find_tenant_error(context, job):
        return False
    if is_being_rewound(rewind.group, context.index.of_cluster(cluster.key, "ReplayJob")):
        return True
    admin = await context.clusters.connect(job.spec.cluster_ref, job.namespace)
    groups = await admin.describe_groups([rewind.group])
    if not groups[rewind.group].empty:
        return False

    found = await read_marked_positions(admin, rewind.group)
    positions = found.positions
    # Topics that a ConsumerGroup lists are kept in range by that object's reconciler.
    undeclared = {place.topic for place in positions} - list_declared_topics(context, job)
    topics = await admin.describe_topics(sorted(undeclared))
    firsts = await admin.earliest_offsets(rewind_partitions(rewind, positions, None, topics), topics)
    behind = {place: positions[place] for place, first in firsts.items() if positions[place] < first}
    if not behind:
        return bool(firsts)

    # A short job may have started, committed and ended since the offsets were read.
    read_again = await read_marked_positions(admin, rewind.group)
    if behind.items() <= read_again.positions.items():
        starts = {place: firsts[place] for place in behind}
        await admin.alter_group_offsets(rewind.group, starts, carry_metadata(found.metadata, behind, starts))
        ends = {place: PartitionEnds(firsts[place], firsts[place]) for place in behind}
        notice = moved_to_start_notice(behind, ends, (), context.clock())
        publish_replay_event(context, job, notice.message, "Warning", Reason.POSITION_OUT_OF_RANGE)
    return True
