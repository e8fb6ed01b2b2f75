"""Saves the offsets of groups that read a topic in its deletion window, because Kafka expires idle groups' offsets."""

import hashlib
from collections.abc import Iterable, Mapping
from datetime import timedelta
from typing import Final

from sluice.api.choices import DeletionPolicy
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.objects import DeletedTopic, Topic
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.plan.group.snapshot import OffsetMetadata, Positions, Snapshot
from sluice.plan.records.commit_metadata import carry_metadata
from sluice.plan.times import format_time
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.retention_classes import class_of
from sluice.plan.window.deleted_topic import deleted_topic_name, window_of
from sluice.plan.window.lookup import is_open, is_original

_SAME_ACCIDENT: Final = timedelta(days=1)
"""A group that was deleted at most this long before a Topic gets its offsets back when the topic is restored."""


def snapshot_prefix(window: DeletedTopic) -> str:
    """Prefix of the names under which a deletion window saves group offsets."""
    return f"{window.name}-"


def newer_snapshots(
    window: DeletedTopic,
    saved: Mapping[str, Snapshot],
    committed: Mapping[str, Positions],
    metadata: Mapping[str, OffsetMetadata],
    at: str,
) -> dict[str, Snapshot]:
    """Return a new snapshot for each group whose offsets in the window's topic differ from its ``saved`` snapshot.

    All mappings are keyed by group. ``committed`` and ``metadata`` are the groups' present offsets and their metadata
    strings. An offset that has expired in Kafka is carried over from the saved snapshot, with its metadata. ``at`` is
    the time of the new snapshots.
    """
    name = window.spec.topic_name
    newer = {}
    for group, positions in committed.items():
        offsets_before = saved[group].positions if group in saved else {}
        offsets_in_topic = {place: offset for place, offset in positions.items() if place.topic == name}
        offsets = {**offsets_before, **offsets_in_topic}
        texts_before = saved[group].metadata if group in saved else {}
        texts = {place: text for place, text in texts_before.items() if place not in positions}
        texts |= carry_metadata(metadata[group], positions, offsets)
        has_changed = offsets != offsets_before or texts != texts_before
        if has_changed and _is_of_applications(group):
            newer[group] = Snapshot(
                name=_name(window.name, group),
                group=group,
                taken_at=at,
                topic_ids={name: window.spec.topic_id},
                positions=offsets,
                metadata=texts,
            )
    return newer


def may_get_window(topic: Topic, cluster: MessagingClusterSpec) -> bool:
    """Whether a Topic's deletion would leave its topic in Kafka for a while. Its status may lag behind its spec."""
    class_, status = class_of(topic.spec, cluster), topic.status
    promised = window_of(topic, cluster) or status.deletion_window or status.floors or (class_ and class_.at_least)
    return topic.spec.deletion_policy is DeletionPolicy.DELETE and bool(promised)


def last_snapshots(
    group: str,
    positions: Positions,
    metadata: OffsetMetadata,
    topics: Iterable[tuple[Topic, str]],
    windows: Iterable[DeletedTopic],
    at: str,
) -> list[tuple[str, Snapshot]]:
    """Snapshots of the offsets of a group that is about to be deleted, for open and for future deletion windows.

    Each comes with its namespace. ``topics`` are the Topics that `may_get_window`, with their topic ids.
    """
    # Each entry is a namespace, the name of an existing or future DeletedTopic, a topic name and a topic id.
    keepers = {
        (window.spec.former.namespace, window.name, window.spec.topic_name, window.spec.topic_id)
        for window in windows
        if is_original(window) and is_open(window)
    } | {(topic.namespace, deleted_topic_name(topic), kafka_name(topic), topic_id) for topic, topic_id in topics}
    snapshots = []
    for namespace, window, topic, topic_id in sorted(keepers):
        offsets = {place: offset for place, offset in positions.items() if place.topic == topic}
        if offsets:
            texts = carry_metadata(metadata, positions, offsets)
            snapshot = Snapshot(
                name=_name(window, group),
                group=group,
                taken_at=at,
                topic_ids={topic: topic_id},
                positions=offsets,
                metadata=texts,
            )
            snapshots.append((namespace, snapshot))
    return snapshots


def recent_snapshots(window: DeletedTopic, saved: Mapping[str, Snapshot]) -> dict[str, Snapshot]:
    """The saved snapshots, without those of groups that were deleted long before the Topic and stay deleted.

    Releases up to 0.3.0 also saved Sluice's own groups, which are left out too.
    """
    since = format_time(window.spec.deleted_at - _SAME_ACCIDENT)
    return {
        group: snapshot
        for group, snapshot in saved.items()
        if snapshot.taken_at >= since and _is_of_applications(group)
    }


def _is_of_applications(group: str) -> bool:
    """Sluice's own groups have replays' positions. These are exact or lost, so nobody else may commit them."""
    return not group.startswith(RESERVED_GROUPS)


def _name(window: str, group: str) -> str:
    return f"{window}-{hashlib.sha256(group.encode()).hexdigest()[:8]}"


def expired_offsets(snapshot: Snapshot, committed: Positions) -> Positions:
    """Offsets of a snapshot that its group no longer has."""
    return {place: offset for place, offset in snapshot.positions.items() if place not in committed}


def describe_refused_offsets(snapshot: Snapshot, why: str) -> str:
    """The message, with the remedy, for a group whose saved offsets Kafka refuses."""
    return (
        f"the offsets of group {snapshot.group} have expired, and Kafka refuses the saved offsets ({why}). Stop the "
        f"group's consumers, and rewind the group to snapshot:{snapshot.name}"
    )
