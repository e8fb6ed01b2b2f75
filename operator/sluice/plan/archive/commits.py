"""The contents of an archive's commits, which only its writer adds. Times are Unix milliseconds."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, NamedTuple

from sluice.plan.kafka_types import AclBinding


class PartitionId(NamedTuple):
    """A partition of one topic id. A topic that is created again has other partitions."""

    topic_id: str
    partition: int


GroupOffsets = Mapping[str, Mapping[PartitionId, int]]
GroupMetadata = Mapping[str, Mapping[PartitionId, str]]
RESTORE_POINTS: Final = PartitionId("", -1)
"""In a commit's ``stuck``, the key of a reason that prevents restore points and belongs to no partition."""
WRITER_CLOCK: Final = PartitionId("", -2)
"""In a commit's ``stuck``, the key of the writer's sentence on its own clock."""
MOST_OTHER_NAMES: Final = 20


class KeyId(NamedTuple):
    """The key for what was archived of a topic on one ``day`` (UTC, ``2027-01-31``). Replacements count up."""

    topic_id: str
    day: str
    number: int = 1


class Pack(NamedTuple):
    """An object with chunks of many partitions. ``salt`` is random, and ``version`` is None if the bucket has none."""

    name: str
    version: str | None
    size: int
    salt: bytes


class Chunk(NamedTuple):
    """The committed record batches of a partition's offsets ``[first, end)``, encrypted and stored in a pack.

    Transaction markers and aborted batches are left out, so a chunk may be empty. Its first batch may begin before
    ``first``.

    Attributes:
        min_ms: the earliest timestamp with which one of its batches begins; -1 without records.
        max_ms: its latest timestamp; -1 without records.
        epoch: the leader epoch of its last offset.
        at: its position in the pack, in bytes. ``size`` is its length there.
        base: whether it is a further copy of offsets that were already archived (see `writer_full_copy_decisions`).
    """

    place: PartitionId
    first: int
    end: int
    records: int
    min_ms: int
    max_ms: int
    epoch: int
    key: KeyId
    pack: Pack
    at: int
    size: int
    base: bool = False


class GapCause(StrEnum):
    """The reason why the archive differs from what a partition had."""

    EXPIRED = "Expired"
    """Kafka deleted these offsets before they were archived."""
    COMPACTED = "Compacted"
    """The writer was behind by more than ``delete.retention.ms``, so it may have missed tombstones."""
    REPLACED = "Replaced"
    """Kafka lost these offsets in an unclean election. From this commit on, earlier chunks end at ``first``."""


class Gap(NamedTuple):
    """The offsets ``[first, end)`` of a partition, which the archive lacks or Kafka has lost."""

    place: PartitionId
    first: int
    end: int
    cause: GapCause


class DamagedCopy(NamedTuple):
    """Chunks that a verification couldn't read: a partition's offsets ``[first, end)`` in a range of commits."""

    place: PartitionId
    first: int
    end: int
    base: bool
    first_commit: int
    last_commit: int


class ArchivePosition(NamedTuple):
    """The writer's progress in one partition. `writer_full_copy_decisions` explains bases.

    Attributes:
        offset: the partition is archived up to this offset, exclusively.
        epoch: the leader epoch of the offset before ``offset``, with which the writer detects an unclean election.
        base_offset: the next offset that the current base copies.
        base_end: the end of the current base. The base is finished when ``base_offset`` reaches it.
        base_mark: the end of the next round's base.
        caught_up_ms: all records from ``offset`` on were written after this time.
    """

    offset: int
    epoch: int
    base_offset: int = 0
    base_end: int = 0
    base_mark: int = 0
    caught_up_ms: int = 0


class TopicHistory(NamedTuple):
    """The bytes and chunks of a compacted topic's first copies since ``since_ms`` (see `full_copy_schedule`).

    ``follows_base``: an early base of the topic started at that time.
    """

    since_ms: int
    size: int = 0
    chunks: int = 0
    follows_base: bool = False


@dataclass(frozen=True, kw_only=True)
class TopicAtPoint:
    """A topic at a restore point: its own settings, and by partition number its first offset and high watermark.

    ``sizes`` are the partitions' bytes on their leaders' disks. It is empty if Kafka or the writer didn't tell them.
    """

    topic_id: str
    name: str
    replicas: int
    config: Mapping[str, str]
    starts: Sequence[int]
    ends: Sequence[int]
    sizes: Sequence[int] = ()


@dataclass(frozen=True)
class PointTail:
    """The committed records behind a restore point's open transactions, and the groups' commits at the point's time.

    The ``chunks`` of a partition adjoin each other from its end in the point on. There are none if no committed record
    lies behind an open transaction.
    """

    chunks: Sequence[Chunk]
    groups: GroupOffsets
    streams_metadata: GroupMetadata | None


@dataclass(frozen=True, kw_only=True)
class RestorePoint:
    """The state of Kafka at ``time_ms``. It is committed only once the archive has all offsets below its topics' ends.

    Attributes:
        groups: committed offsets by group id, as of ``complete_ms``. They were read before the ends.
        acls: the ACLs in which Sluice records logins, revocations and holds.
        others: the number of Kafka's topics that aren't in the point, without those that `is_restorable` refuses.
        other_names: the names of some of them.
        held_back: the partitions that end before an open transaction, and the time up to which each has all records.
        tail: with ``held_back``, what makes the point complete as of ``time_ms``. `tails.include_tail` applies it.
        connect_offsets: the ids of the topics in which Kafka Connect stores its offsets. Their ends were read first.
        streams_metadata: the metadata that Kafka Streams committed with exactly the offsets in ``groups``.
        other_metadata: the groups that committed metadata in another format, which isn't stored.
        defaults: the brokers' values of those `DEFAULTED_SETTINGS` that a topic doesn't set itself.

    ``streams_metadata`` and ``defaults`` are None if a writer of release 0.4.0 or earlier didn't store them.
    """

    time_ms: int
    topics: Sequence[TopicAtPoint]
    groups: Mapping[str, Mapping[PartitionId, int]]
    acls: Sequence[AclBinding] = ()
    others: int = 0
    other_names: Sequence[str] = ()
    held_back: Mapping[PartitionId, int] = field(default_factory=dict)
    connect_offsets: frozenset[str] = field(default=frozenset(), kw_only=True)
    streams_metadata: GroupMetadata | None = None
    other_metadata: Sequence[str] = ()
    defaults: Mapping[str, str] | None = None
    tail: PointTail | None = None

    @property
    def complete_ms(self) -> int:
        """The time up to which it has all records of all its partitions."""
        return min(self.held_back.values(), default=self.time_ms)


@dataclass(frozen=True, kw_only=True)
class ArchiveCommit:
    """One link of the archive's only chain. Numbers begin at 1, and have no gaps.

    Attributes:
        previous: SHA-256 of the stored bytes of the commit before; empty in the first.
        writer: a random id of the writer's session.
        timeline: counts the Kafka clusters that the archive has followed. ``kafka_id`` is the present one's id.
        names: the names of all topics in ``positions``, by id.
        positions: of all partitions that are followed, so that a writer needs only the last commit.
        base_ms: when the last round of bases began.
        point_commit: the number of the newest commit with a restore point, this one included; 0 if there is none.
        stuck: for partitions that don't advance to their high watermark, the reason.
        compacted: the ``delete.retention.ms`` of each topic id in ``names`` that the writer has ever seen compacted.
        histories: of compacted topics, by id. Only the writer uses them.
        spare_bytes: archived bytes that can still pay for early bases (see `full_copy_schedule`).
        residency: for the topic ids in ``names`` that have one, the regions in which the records must remain.
        digest: SHA-256 of its own stored bytes. It isn't stored, but set when the commit is written or read.
        written_bytes: the size of its object. It is only set when the commit is written.
    """

    number: int
    previous: str
    writer: str
    time_ms: int
    timeline: int
    kafka_id: str
    names: Mapping[str, str] = field(default_factory=dict)
    positions: Mapping[PartitionId, ArchivePosition] = field(default_factory=dict)
    base_ms: int = 0
    chunks: Sequence[Chunk] = ()
    gaps: Sequence[Gap] = ()
    point: RestorePoint | None = None
    point_commit: int = 0
    stuck: Mapping[PartitionId, str] = field(default_factory=dict)
    compacted: Mapping[str, int] = field(default_factory=dict)
    histories: Mapping[str, TopicHistory] = field(default_factory=dict, kw_only=True)
    spare_bytes: int = field(default=0, kw_only=True)
    residency: Mapping[str, tuple[str, ...]] = field(default_factory=dict, kw_only=True)
    digest: str = ""
    written_bytes: int = field(default=0, kw_only=True, compare=False)

    def find_offset(self, place: PartitionId) -> int:
        """The offset up to which a partition is archived; 0 if the writer doesn't follow it."""
        position = self.positions.get(place)
        return position.offset if position else 0


def count_covered(ranges: Iterable[tuple[int, int]], start: int, end: int) -> int:
    """The number of offsets of ``[start, end)`` in ranges that don't overlap."""
    return sum(max(0, min(end, stop) - max(start, first)) for first, stop in ranges)
