"""Snapshots of a consumer group's committed offsets, and their names, which contain the group, time and cause."""

import hashlib
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import StrEnum
from typing import Final

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

Positions = Mapping[TopicPartition, int]
OffsetMetadata = Mapping[TopicPartition, str]
"""The metadata that clients committed together with offsets. Offsets without any are left out."""
_STEM_LENGTH: Final = 100
_UNSAFE: Final = re.compile(r"[^A-Za-z0-9._-]")
_NAME: Final = re.compile(r"(?P<stem>.+)-(?P<time>[12]\d{7}t\d{6}z)(?P<suffix>-manual|-auto|-[0-9a-f]{4})?", re.ASCII)


@dataclass(frozen=True, kw_only=True)
class Snapshot:
    """The committed offsets of a consumer group at one time. ``topic_ids`` reveal topics that were created again."""

    name: str
    group: str
    taken_at: str
    topic_ids: Mapping[str, str]
    positions: Positions
    active_at: str | None = None
    """A time after which the group is known to have been in use; it tells deleted offsets from expired ones."""
    rewound: bool = False
    """Whether positions were replaced by later ones; such a snapshot is never stored."""
    metadata: OffsetMetadata = field(default_factory=dict)
    is_metadata_dropped: bool = False
    """Whether the metadata was too large to be stored."""

    def warn_of_metadata(self) -> list[ReplayWarning]:
        """A warning for those who get these offsets back, if that is without their metadata."""
        return [warn_of_dropped_metadata(self.name)] if self.is_metadata_dropped else []


@warning_sentence(WarningCode.METADATA_DROPPED)
def warn_of_dropped_metadata(snapshot: str) -> str:
    """A snapshot has only the offsets."""
    return (
        f"the metadata that the consumers committed with their offsets was too large for snapshot {snapshot}, so"
        " the offsets are committed without it"
    )


@dataclass(frozen=True)
class RewoundOffsets:
    """The positions to which a Rewind, or its undoing, has moved a group, and the time by which it had."""

    group: str
    at: datetime
    topic_ids: Mapping[str, str]
    positions: Positions
    metadata: OffsetMetadata = field(default_factory=dict)


class SnapshotCause(StrEnum):
    """Reason for which a snapshot was taken."""

    SCHEDULE = "schedule"
    MANUAL = "manual"
    AUTOMATIC = "automatic"
    REWIND = "Rewind"


_SUFFIXES: Final = {SnapshotCause.SCHEDULE: "", SnapshotCause.MANUAL: "-manual", SnapshotCause.AUTOMATIC: "-auto"}
_CAUSES: Final = {suffix: cause for cause, suffix in _SUFFIXES.items()}


def snapshot_stem(group: str) -> str:
    """The start of the names of a group's snapshots: its id, with a hash if the id is long or needs quotes."""
    safe = _UNSAFE.sub("_", group)[:_STEM_LENGTH]
    return safe if safe == group else f"{safe}~{hashlib.sha256(group.encode()).hexdigest()[:12]}"


def make_snapshot_name(group: str, time: datetime, cause: SnapshotCause) -> str:
    """Name of a ConsumerGroup's snapshot."""
    return f"{snapshot_stem(group)}-{time.astimezone(UTC):%Y%m%dt%H%M%Sz}{_SUFFIXES[cause]}"


def snapshot_cause(name: str) -> SnapshotCause | None:
    """Cause of a snapshot; None for those of deletion windows, and for text that names no snapshot."""
    match = _NAME.fullmatch(name)
    if match is None:
        return None
    try:
        datetime.fromisoformat(match["time"].upper())
    except ValueError:
        return None
    return _CAUSES.get(match["suffix"] or "", SnapshotCause.REWIND)


def is_of_consumer_group(name: str) -> bool:
    """Whether the name is that of a ConsumerGroup's snapshot, and not of one for a Rewind or deletion window."""
    return snapshot_cause(name) in _SUFFIXES


def is_in_history(name: str) -> bool:
    """Whether a snapshot shows where its group was at a time. An automatic one is soon replaced, so it doesn't."""
    return snapshot_cause(name) not in (None, SnapshotCause.AUTOMATIC)


def parse_snapshot_stem(name: str) -> str:
    """The part of the name of a ConsumerGroup's snapshot that stands for the group id."""
    return name.removesuffix("-manual").removesuffix("-auto").rpartition("-")[0]


def snapshot_time(name: str) -> datetime:
    """The time in the name of a snapshot that has a `SnapshotCause`."""
    match = _NAME.fullmatch(name)
    if match is None:
        raise ValueError(f"{name} isn't the name of a snapshot")
    return datetime.fromisoformat(match["time"].upper())
