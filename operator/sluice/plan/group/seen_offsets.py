"""The offsets that a group had in its last scan.

An offset is unchanged for days before it expires, so the last scan has seen its final value. That is more exact than a
snapshot, and needs no ACLs. Snapshots cover the times at which no operator runs.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final

from sluice.plan.group.snapshot import OffsetMetadata, Positions, Snapshot
from sluice.plan.times import format_time

_EXACT_FOR: Final = timedelta(minutes=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class SeenOffsets:
    """A group's offsets in one scan, with those that it has lost and can't get back yet.

    Attributes:
        active_at: as in `Snapshot`.
        is_final: the group had no members, and had lost no offsets.
    """

    cluster_id: str
    group: str
    at: datetime
    topic_ids: Mapping[str, str]
    positions: Positions
    metadata: OffsetMetadata
    active_at: datetime | None
    is_final: bool


def find_active_time(before: SeenOffsets | None, committed: Positions, *, members: bool) -> datetime | None:
    """The last time after which the group has had members and has committed.

    Either alone proves nothing: Kafka counts from the last member's leaving for classic groups, and from each commit
    for the others.
    """
    if before is None:
        return None
    has_committed = before.positions != committed and before.positions.keys() <= committed.keys()
    return before.at.replace(microsecond=0) if members and has_committed else before.active_at


def with_seen(snapshot: Snapshot | None, seen: SeenOffsets) -> Snapshot:
    """A group's newest snapshot with the offsets that were seen later. It has no name if none was stored."""
    stored = snapshot or Snapshot(name="", group=seen.group, taken_at="", topic_ids={}, positions={})
    names = seen.topic_ids.keys() & {place.topic for place in seen.positions}
    ids = {**stored.topic_ids, **{name: seen.topic_ids[name] for name in names}}
    older = {p: at for p, at in stored.positions.items() if ids.get(p.topic) == stored.topic_ids.get(p.topic)}
    newer = {place: offset for place, offset in seen.positions.items() if place.topic in ids}
    metadata = {place: text for place, text in stored.metadata.items() if place in older and place not in newer}
    return replace(
        stored,
        taken_at=format_time(seen.at),
        topic_ids=ids,
        positions=older | newer,
        active_at=format_time(seen.active_at) if seen.active_at else stored.active_at,
        rewound=stored.rewound or older | newer != stored.positions,
        metadata=metadata | dict(seen.metadata),
    )


def list_uncertain(lost: Positions, seen: SeenOffsets | None, now: datetime) -> Positions:
    """Those of the ``lost`` offsets that the group may have read past.

    A later commit can't expire as soon as `_EXACT_FOR`, but it can be deleted, and Kafka doesn't tell which happened.
    """
    exact = seen.positions if seen is not None and seen.is_final and now - seen.at <= _EXACT_FOR else {}
    return {place: offset for place, offset in lost.items() if place not in exact}
