"""Looks for records that Kafka deletes as soon as a failover gives the topics their retention."""

from sluice.engine.restore.step import RestorePass
from sluice.engine.restore.targets import read_own_defaults
from sluice.plan.kafka_types import SHARE
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.restore.progress import Positions
from sluice.plan.standby.overdue_records import describe_overdue_topics, find_overdue_topics, list_retention_cutoffs
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.text import describe_partitions, name_items
from sluice.plan.times import truncate_to_ms


async def warn_of_overdue_records(current: RestorePass, record: StandbyRecord, positions: Positions) -> list[str]:
    """Warn of records that Kafka deletes as soon as a failover gives the topics their retention.

    A partition or a group that can't be read causes another warning, and doesn't prevent the failover.
    """
    admin = current.admin
    now_ms = truncate_to_ms(current.context.clock())
    cutoffs = list_retention_cutoffs(record.topics.values(), await read_own_defaults(admin), now_ms)
    if not cutoffs:
        return []
    # A cutoff is the time before which a partition's records are older than its retention.
    at_cutoffs = await admin.each_offset(cutoffs)
    kept_from = {place: at_cutoff.offset for place, at_cutoff in at_cutoffs.found.items()}
    firsts = await admin.each_earliest_offset(list(kept_from))
    ends = {place: position.bookmarks[-1] for place, position in positions.items() if position.bookmarks}

    group_kinds = await admin.list_groups()
    application_groups = [
        group for group, kind in group_kinds.items() if kind != SHARE and not group.startswith(WORKERS_GROUPS)
    ]
    groups = await admin.each_group_offsets(dict.fromkeys(omit_waiting_groups(application_groups)))
    overdue = find_overdue_topics(kept_from, firsts.found, ends, groups.found.values())
    warnings = [describe_overdue_topics(overdue)] if overdue else []

    unreadable = []
    if places := sorted({*at_cutoffs.errors, *firsts.errors}):
        unreadable.append(describe_partitions(places))
    if groups.errors:
        unreadable.append(name_items("group", sorted(groups.errors)))
    if unreadable:
        warnings.append(
            f"Sluice couldn't read the offsets of {' and '.join(unreadable)}, so it doesn't know whether the retention"
            " deletes unread records there"
        )
    return warnings
