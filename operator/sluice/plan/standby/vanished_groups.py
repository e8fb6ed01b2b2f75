"""The consumer groups whose offsets a standby keeps, because all groups disappeared from the primary at once.

That happens if the primary loses its committed offsets, or if Sluice loses its ACL for groups there. Somebody who
deletes all groups causes the same, so a switchover, which reads the groups of the closed primary, ignores these.
"""

from collections.abc import Mapping
from dataclasses import replace

from sluice.plan.archive.commits import PartitionId, RestorePoint
from sluice.plan.replay.planning.waiting_groups import omit_waiting_groups
from sluice.plan.restore.frozen_plan import WORKERS_GROUPS
from sluice.plan.standby.record import SavedOffset, StandbyRecord, VanishedGroup
from sluice.plan.text import name_items
from sluice.plan.times import format_ms

VanishedGroups = Mapping[str, VanishedGroup]


def list_application_groups(point: RestorePoint) -> set[str]:
    """The groups of a restore point, without Sluice's own."""
    return {group for group in omit_waiting_groups(point.groups) if not group.startswith(WORKERS_GROUPS)}


def save_last_offsets(last: RestorePoint, retention_ms: int) -> VanishedGroups:
    """All groups of the ``last`` restore point that has any."""
    metadata = last.streams_metadata or {}
    saved = {}
    for group in sorted(list_application_groups(last)):
        offsets: dict[str, dict[int, SavedOffset]] = {}
        for place, offset in last.groups[group].items():
            text = metadata.get(group, {}).get(place, "")
            offsets.setdefault(place.topic_id, {})[place.partition] = SavedOffset(offset, text)
        saved[group] = VanishedGroup(last.time_ms, last.time_ms + retention_ms, offsets)
    return saved


def select_still_vanished(vanished: VanishedGroups, point: RestorePoint) -> VanishedGroups:
    """The groups that haven't committed again by this restore point, and whose offsets wouldn't have expired.

    Only the primary's time counts, so no offset expires while the primary is down. A group also ends with its topics.
    """
    topic_ids = {topic.topic_id for topic in point.topics}
    remaining = {}
    for group, saved in vanished.items():
        has_ended = group in point.groups or point.time_ms >= saved.expires_ms or topic_ids.isdisjoint(saved.offsets)
        if point.time_ms <= saved.time_ms or not has_ended:
            remaining[group] = saved
    return remaining


def rewind_to_losses(vanished: VanishedGroups, record: StandbyRecord) -> VanishedGroups:
    """The groups without offsets that the primary has lost, which would skip new records once the loss is accepted."""
    return rewind_groups(vanished, {record.identify(place): loss.first or 0 for place, loss in record.losses.items()})


def rewind_groups(vanished: VanishedGroups, firsts: Mapping[PartitionId, int]) -> VanishedGroups:
    """The groups with no offset beyond the first lost one of its partition, which ``firsts`` contains."""

    def rewind(topic_id: str, offsets: Mapping[int, SavedOffset]) -> dict[int, SavedOffset]:
        limits = {number: firsts.get(PartitionId(topic_id, number), at.offset) for number, at in offsets.items()}
        return {number: at._replace(offset=min(at.offset, limits[number])) for number, at in offsets.items()}

    return {
        group: replace(saved, offsets={topic_id: rewind(topic_id, of) for topic_id, of in saved.offsets.items()})
        for group, saved in vanished.items()
    }


def with_vanished_groups(point: RestorePoint, vanished: VanishedGroups) -> RestorePoint:
    """The restore point with the last offsets of the groups that had vanished before it."""
    groups = dict(point.groups)
    metadata = dict(point.streams_metadata or {})
    for group, saved in vanished.items():
        if group in groups or point.time_ms <= saved.time_ms:
            continue
        offsets = {PartitionId(id_, number): at for id_, of in saved.offsets.items() for number, at in of.items()}
        groups[group] = {place: at.offset for place, at in offsets.items()}
        metadata[group] = {place: at.metadata for place, at in offsets.items()}
    return replace(point, groups=groups, streams_metadata=metadata)


def warn_of_vanished_groups(vanished: VanishedGroups) -> list[str]:
    """The warning of a standby that follows."""
    if not vanished:
        return []
    expiry = format_ms(max(saved.expires_ms for saved in vanished.values()))
    groups = name_items("group", sorted(vanished))
    message = (
        f"{_describe_vanishing(vanished)}. The standby keeps the last offsets of {groups} until such a group commits"
        f" again, or until {expiry}. A failover uses these offsets, and a switchover doesn't. Unless you have deleted"
        " the groups, check their offsets on the primary, and Sluice's ACL for groups there"
    )
    return [message]


def warn_of_revived_groups(vanished: VanishedGroups) -> list[str]:
    """The warning in the result of a failover or an opening."""
    if not vanished:
        return []
    message = (
        f"{_describe_vanishing(vanished)}. This cluster has the last offsets of {name_items('group', sorted(vanished))}"
        " from before then. Delete such a group here if it was deleted on purpose"
    )
    return [message]


def _describe_vanishing(vanished: VanishedGroups) -> str:
    time = format_ms(min(saved.time_ms for saved in vanished.values()))
    return f"all consumer groups disappeared from the primary's restore points after {time}"
