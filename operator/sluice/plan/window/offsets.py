"""Offsets of the groups that read a topic in its window: Kafka lets those of idle groups expire."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping

from sluice.api.objects import DeletedTopic
from sluice.plan.group.snapshot import Positions, Snapshot


def snapshot_prefix(window: DeletedTopic) -> str:
    """Prefix of the names of a window's snapshots."""
    return f"{window.name}-"


def newer_snapshots(
    window: DeletedTopic, saved: Mapping[str, Snapshot], committed: Mapping[str, Positions], at: str
) -> dict[str, Snapshot]:
    """Snapshots to write, by group: consumers may read on. An offset that has expired stays in its snapshot."""
    name, newer = window.spec.topic_name, {}
    for group, positions in committed.items():
        before = saved[group].positions if group in saved else {}
        now = {**before, **{place: offset for place, offset in positions.items() if place.topic == name}}
        if now != before:
            called = snapshot_prefix(window) + hashlib.sha256(group.encode()).hexdigest()[:8]
            newer[group] = Snapshot(called, group, at, {name: window.spec.topic_id}, now)
    return newer


def expired(snapshot: Snapshot, committed: Positions) -> Positions:
    """Offsets of a snapshot that its group no longer has."""
    return {place: offset for place, offset in snapshot.positions.items() if place not in committed}


def not_restored(snapshot: Snapshot, why: str) -> str:
    """The message, with the remedy, for a group whose saved offsets Kafka refuses."""
    return (
        f"offsets of group {snapshot.group} have expired, and Kafka refuses the saved ones ({why}). Stop the group, and"
        f" rewind it to snapshot:{snapshot.name}"
    )
