"""Applies the primary's offsets to a standby: it sets the consumer groups, and deletes what the primary has deleted."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from typing import Final

from sluice.engine.restore.finishing import commit_restored_groups
from sluice.engine.restore.step import RestorePass, block_restore
from sluice.engine.standby.fill_ranges import read_needed_starts
from sluice.engine.standby.step import StandbyPass
from sluice.engine.standby.vanished_groups import find_vanished_groups
from sluice.journal import audit
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.kafka_types import SHARE, TopicPartition
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.groups import (
    PrimaryOffsets,
    StandbyCommits,
    choose_primary_offsets,
    find_skipped_topics,
    plan_standby_groups,
    translate_primary_groups,
    translate_primary_metadata,
    with_final_groups,
)
from sluice.plan.standby.handover import FinalState
from sluice.plan.standby.lost_records import with_offsets_before_losses
from sluice.plan.standby.needed_input import NeededStarts, is_worth_keeping, keep_unread_repartitions
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.standby.topics import TRUNCATED, find_truncated_topics
from sluice.plan.standby.vanished_groups import (
    VanishedGroups,
    list_application_groups,
    rewind_to_losses,
    select_still_vanished,
    with_vanished_groups,
)
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

_TRIM_MAP_EVERY: Final = timedelta(hours=1)
_UNMAPPED: Final = "the map of its offsets is incomplete, so consumer groups would start at its first record"
_SKIPPED: Final = "records were deleted that consumer groups would have to read again"


async def follow_offsets(
    step: StandbyPass,
    newest: RestorePoint,
    applied: RestorePoint | None,
    final: FinalState | None = None,
    *,
    is_last: bool = False,
) -> None:
    """Delete the records that the primary has deleted, and commit the primary's group offsets on the standby.

    ``newest`` is the archive's newest restore point, and decides which records are deleted. Records that the groups
    still need are kept. This runs even if the workers have stopped, because a full disk may be the cause.

    ``applied`` is the restore point that all partitions have reached, and provides the groups' offsets. With a newer
    point, a stream processor could skip input whose output hasn't reached the standby. If it is None, groups are set
    only in the partitions in which the primary has lost records.

    ``final`` is the state of a closed primary, whose groups replace those of ``applied``. ``is_last`` means that the
    standby is being promoted or opened.
    """
    await _save_vanished_groups(step, select_still_vanished(step.record.vanished_groups, applied or newest))
    chosen = _choose_groups(step.record, newest, applied, final)
    needed_starts = {} if final else await _find_needed_starts(step, newest, applied or newest, is_last=is_last)
    offsets = choose_primary_offsets(step.record, step.positions, newest, chosen.groups, needed_starts, audit.TOPIC)
    translated = await _translate(step, offsets)
    first_offsets = await _trim_partitions(step, offsets, translated, is_last=is_last)
    if not is_last and step.is_due("map", _TRIM_MAP_EVERY):
        await _trim_map(step, offsets)
    followed = offsets.starts.keys() if applied else offsets.starts.keys() & step.record.losses.keys()
    if applied is None and not followed:
        return

    admin = step.current.admin
    wanted = translate_primary_groups(offsets.groups, translated, first_offsets)
    commits = StandbyCommits(wanted, translate_primary_metadata(step.record, chosen))
    changes = plan_standby_groups(commits, await _read_commits(admin), followed, is_last=is_last)
    if final is None and await _keep_vanished_groups(step, applied or newest, changes.deletions, wanted):
        await follow_offsets(step, newest, applied, is_last=is_last)
        return
    for group in changes.deletions:
        await admin.delete_group(group)
    await commit_restored_groups(step.current, changes.commits.offsets, changes.commits.metadata)
    step.known.groups = len(omit_waiting_groups(wanted))
    if applied is not None:
        step.known.groups_time = format_ms(applied.complete_ms)
    if not is_last:
        await _require_no_members(admin, sorted(wanted))


def _choose_groups(
    record: StandbyRecord, newest: RestorePoint, applied: RestorePoint | None, final: FinalState | None
) -> RestorePoint:
    """A restore point whose groups have the primary's offsets that the standby's groups should get."""
    if applied is None:
        point = replace(newest, groups={}, streams_metadata=None)
    elif final is None:
        point = with_vanished_groups(applied, record.vanished_groups)
    else:
        point = with_final_groups(applied, final)
    return with_offsets_before_losses(point, record)


async def _keep_vanished_groups(
    step: StandbyPass, point: RestorePoint, deletions: Iterable[str], wanted: Iterable[str]
) -> bool:
    """Record the groups that have all vanished before this restore point, and return whether there are new ones.

    The search runs if a group is about to be deleted, or if only the copies that were kept for a loss have groups.
    """
    known = step.record.vanished_groups
    missing = set(deletions if list_application_groups(point) else (*deletions, *wanted)).difference(
        point.groups, known
    )
    if not missing:
        return False
    found = await find_vanished_groups(step, point, lambda earlier: not missing.isdisjoint(earlier.groups))
    await _save_vanished_groups(step, {**known, **found})
    return not missing.isdisjoint(found)


async def _save_vanished_groups(step: StandbyPass, vanished: VanishedGroups) -> None:
    await step.save(replace(step.record, vanished_groups=rewind_to_losses(vanished, step.record)))


async def _trim_partitions(
    step: StandbyPass, offsets: PrimaryOffsets, translated: Mapping[TopicPartition, Mapping[int, int]], *, is_last: bool
) -> dict[TopicPartition, int]:
    """Delete the records that the standby no longer needs, and return the first offset of each partition afterwards.

    ``translated`` maps the primary's offsets to the standby's. Topics that have lost records which they should still
    contain are marked to be filled again. With ``is_last``, that includes records that the groups need.
    """
    admin = step.current.admin
    places = [place for place in offsets.starts if place not in step.leaderless]
    firsts = await admin.earliest_offsets(places) if places else {}
    ends = await admin.latest_offsets(places) if places else {}

    trimmable = [place for place in offsets.starts if place not in offsets.untrimmed]
    translated_starts = {place: translated[place].get(offsets.starts[place], 0) for place in trimmable}
    await _mark_outdated(
        step, find_truncated_topics(step.record, step.positions, translated_starts, firsts, ends), TRUNCATED
    )
    if is_last:
        await _mark_outdated(step, find_skipped_topics(step.record, offsets, translated, firsts), _SKIPPED)

    new_firsts = {}
    for place in trimmable:
        first_kept = translated[place].get(offsets.kept[place], 0)
        if place in firsts and first_kept > firsts[place]:
            new_firsts[place] = first_kept
    await _delete_records(step, new_firsts)
    return {**firsts, **new_firsts}


async def _require_no_members(admin: KafkaAdmin, groups: Sequence[str]) -> None:
    """A promotion commits even the offsets that haven't changed, which Kafka rejects for a group with members."""
    described = await admin.describe_groups(groups) if groups else {}
    if active := sorted(name for name, group in described.items() if not group.empty):
        raise block_restore(
            f"{name_items('group', active, 'have')} members on the standby, so a promotion can't set the committed"
            " offsets. Stop these consumers until the promotion has finished"
        )


async def renew_group_offsets(current: RestorePass) -> None:
    """Commit the groups' present offsets again, so that they don't expire just after the standby has opened."""
    present = await _read_commits(current.admin)
    offsets = {group: committed for group, committed in present.offsets.items() if committed}
    await commit_restored_groups(current, offsets, present.metadata)


async def _read_commits(admin: KafkaAdmin) -> StandbyCommits:
    listed = await admin.list_groups()
    wanted = [group for group, kind in listed.items() if kind != SHARE and not group.startswith(WORKERS_GROUPS)]
    found = (await admin.each_group_position(dict.fromkeys(wanted))).all()
    offsets = {group: get_offsets(committed) for group, committed in found.items()}
    return StandbyCommits(offsets, {group: get_metadata(committed) for group, committed in found.items()})


async def _find_needed_starts(
    step: StandbyPass, newest: RestorePoint, applied: RestorePoint, *, is_last: bool
) -> NeededStarts:
    """The standby gives up the groups' deleted input before its disks fill. A failover then reports that loss.

    A failover always reaches the ``newest`` restore point. Only an abandoned standby may end at the ``applied`` one.
    """
    if not is_last and not (step.has_room and is_worth_keeping(newest, newest)):
        return {}
    needed = await read_needed_starts(step.repository.catalog, newest)
    return keep_unread_repartitions(needed, applied) if is_worth_keeping(applied, newest) else needed


async def _trim_map(step: StandbyPass, offsets: PrimaryOffsets) -> None:
    """Sluice's own topics never lose their first records, so only their groups keep parts of the map."""
    mapped = step.record.mapped
    positions = step.positions
    first_needed = {
        mapped[place]: min(needed, default=positions[place].offset)
        for place, needed in offsets.list_by_partition().items()
    }
    mapped_positions = {mapped[place]: positions[place] for place in mapped.keys() & positions.keys()}
    await step.known.offset_map.trim(step.current.admin, first_needed, mapped_positions)
    step.note_done("map")


async def _translate(step: StandbyPass, offsets: PrimaryOffsets) -> dict[TopicPartition, dict[int, int]]:
    """Map the primary's offsets to the standby's, by partition.

    If the offset map is missing an offset that is still needed, the topic is marked to be filled again.
    """
    record = step.record
    map_ids = record.mapped
    wanted = offsets.list_by_partition()
    to_look_up = {}
    for place, source_offsets in wanted.items():
        # An offset up to the start of the copy needs no lookup, because no copied record is before it.
        to_look_up[map_ids[place]] = {offset for offset in source_offsets if offset > record.fills[place].start}
    positions = {name: step.positions[place] for place, name in map_ids.items() if place in step.positions}
    found = await step.known.offset_map.translate(step.current.admin, to_look_up, positions)
    translated = {place: found.get(map_ids[place], {}) for place in wanted}

    unmapped = set()
    for place in wanted:
        untranslated = to_look_up[map_ids[place]] - translated[place].keys()
        # The map may have been trimmed together with deleted records.
        if any(offset >= offsets.starts[place] for offset in untranslated):
            unmapped.add(place.topic)
    # In Sluice's own topics, a group that was rewound only repeats more.
    unmapped -= {place.topic for place in offsets.untrimmed if place not in record.losses}
    await _mark_outdated(step, unmapped, _UNMAPPED)
    return translated


async def _mark_outdated(step: StandbyPass, names: Iterable[str], why: str) -> None:
    topics = [step.record.topics[name] for name in names]
    await step.save(step.record.with_topics(*(replace(topic, outdated=topic.outdated or why) for topic in topics)))


async def _delete_records(step: StandbyPass, before: Mapping[TopicPartition, int]) -> None:
    admin = step.current.admin
    names = sorted({place.topic for place in before})
    errors = await admin.trim(before, await admin.describe_topics(names)) if before else {}
    step.known.warnings["retention"] = [
        f"Sluice couldn't delete the records that the primary has deleted: {error.message}"
        for error in list(errors.values())[:1]
    ]
