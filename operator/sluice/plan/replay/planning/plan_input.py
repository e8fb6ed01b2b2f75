"""Input of a replay's plan: the observed state of its topics."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final, Literal

from sluice.api.replay_plan import PlannedArchive
from sluice.api.replay_spec import Mode
from sluice.plan.archive.commits import Gap
from sluice.plan.group.snapshot_choice import Snapshots
from sluice.plan.kafka_types import TopicDescription, TransactionDescription
from sluice.plan.replay.planning.delivery import DeclaredDelivery
from sluice.plan.replay.planning.range_end import RangeTail
from sluice.plan.replay.planning.residency import ANYWHERE, RegionBoundary
from sluice.plan.warnings.warning_codes import ReplayWarning
from sluice.schema.schema import NO_SCHEMAS, Schemas

DEFAULT_MAX_BATCH_BYTES: Final = 1_048_588
_DIFFERENCE: Final = "message.timestamp.difference.max.ms"
"""The limit in both directions before Kafka 3.6. Until 3.9 it counts where the newer settings have no limit."""
TARGET_CONFIGS: Final = (
    "cleanup.policy",
    "compression.type",
    "max.message.bytes",
    "message.timestamp.type",
    "message.timestamp.before.max.ms",
    "message.timestamp.after.max.ms",
    _DIFFERENCE,
    "retention.ms",
)
SOURCE_CONFIGS: Final = ("cleanup.policy", "max.message.bytes", "retention.ms", "retention.bytes")
NO_LIMIT: Final = 9223372036854775807


def timestamp_limit(config: Mapping[str, str], side: Literal["before", "after"]) -> tuple[str, int]:
    """The setting that limits how far a timestamp may be before or after the broker's clock, and its milliseconds."""
    key = f"message.timestamp.{side}.max.ms"
    if int(config.get(key, NO_LIMIT)) == NO_LIMIT and _DIFFERENCE in config:
        key = _DIFFERENCE
    return key, int(config.get(key, NO_LIMIT))


def find_last_end(mode: Mode, stable: int, latest: int) -> int:
    """The highest offset at which a range can end, given the last stable offset and the high watermark.

    The workers of a Copy wait for the open transactions, as any consumer does. The two offsets aren't read at the same
    moment, so the high watermark may be the lower one.
    """
    return max(stable, latest) if mode is Mode.COPY else stable


@dataclass(frozen=True)
class OpenTransaction:
    """A transaction that isn't decided, and holds the last stable offset back.

    ``last_ms`` is the timestamp of the producer's last records in the partition. ``known`` is the coordinator's
    description. Without one the transaction hangs, has just ended, or is hidden from Sluice by ACLs.
    """

    partition: int
    producer_id: int
    first_offset: int
    last_ms: int
    known: TransactionDescription | None = None


@dataclass(frozen=True, kw_only=True)
class SourcePartition:
    """The observed offsets of a source partition.

    Attributes:
        stable: the last stable offset; ``latest`` is the high watermark.
        from_time: the first offset at or after the range's start time; None if no record is that late.
        from_time_ms: the timestamp at ``from_time``.
        has_lost_start: whether Kafka still shows the timestamp of a deleted record from the start time on.
        has_cut_segment: whether the first segment has deleted records; set only where ``halfway`` may be.
        halfway: the first offset in the second half of the time since the partition's first record; set only if
            earlier records were deleted, and the range starts before that record.
        tail: the offset from which records are, or seem to be, later than the range's end time; None if there is none.
        oldest_ms: the timestamp of the range's first record.
        first_ms: the timestamp of the partition's first record; set only if no record is as late as the range.
        has_undated: whether Sluice has seen records without a timestamp; set only if the range starts at a time.
        future: the offset of the first record whose timestamp is too far ahead for the target.
        redriven: the offset up to which other Redrives have read; set only if the range starts there.
        first_dated: the offset of the first record with a timestamp; set only if earlier records were deleted, and
            ``from_time`` is behind ``earliest``.
    """

    earliest: int
    stable: int
    latest: int
    from_time: int | None = None
    tail: RangeTail | None = None
    oldest_ms: int | None = None
    first_ms: int | None = None
    future: int | None = None
    redriven: int | None = None
    first_dated: int | None = None
    has_undated: bool = False
    from_time_ms: int | None = None
    has_lost_start: bool = False
    has_cut_segment: bool = False
    halfway: int | None = None

    def limit_to_times(self, start: int, end: int) -> tuple[int, int]:
        """A range that ends at a time, without the offsets that are only read to find late records."""
        return start, end if self.tail is None else max(start, min(end, self.tail.end))


@dataclass(frozen=True)
class TargetTopic:
    """Observed state of a target topic; ``writers`` are its live writers, in words."""

    topic: TopicDescription
    config: Mapping[str, str]
    writers: tuple[str, ...] = ()


@dataclass(frozen=True)
class Incarnation:
    """One of an archive's topics of the same name.

    ``times`` has the lowest and highest timestamp of each partition with records. ``restored_ms`` is the time of the
    restore point from which it got a successor.
    """

    topic_id: str
    times: Mapping[int, tuple[int, int]]
    restored_ms: int | None = None

    @property
    def min_ms(self) -> int:
        """The lowest timestamp; -1 without any."""
        return min((first for first, _ in self.times.values()), default=-1)

    @property
    def max_ms(self) -> int:
        """The highest timestamp; -1 without any."""
        return max((last for _, last in self.times.values()), default=-1)


@dataclass(frozen=True, kw_only=True)
class SourceInArchive:
    """A source topic as an archive has it.

    Attributes:
        since_ms: the time of the first unexpired commit that follows the topic.
        numbers: the partitions of which the archive has offsets.
        others: the other incarnations of the name.
        live_id: the id that the name has in Kafka now; None if there is no such topic.
        gaps: the offsets that workers won't get, and those that may lack tombstones.
        stranded: those of the gaps that follow the archive's end, and that no writer will record.
    """

    archive: PlannedArchive
    chosen: Incarnation
    since_ms: int
    numbers: frozenset[int] = frozenset()
    others: Sequence[Incarnation] = ()
    live_id: str | None = None
    gaps: Sequence[Gap] = ()
    stranded: Sequence[Gap] = ()


@dataclass(frozen=True, kw_only=True)
class PlanInput:
    """The observed state of one source topic and its targets, from which a replay is planned."""

    source: TopicDescription
    target: TopicDescription
    """The first target; further targets of a Redrive are in ``others``."""
    partitions: Mapping[int, SourcePartition]
    source_config: Mapping[str, str] | None = None
    """The source's settings without temporary overrides; None for an archive, or if Sluice may not describe them."""
    target_config: Mapping[str, str]
    target_writers: tuple[str, ...] = ()
    """Live writers of the target, in words."""
    scanned_offsets: Mapping[int, int] = field(default_factory=dict)
    """By partition, the number of target offsets that workers scan for keys or ids."""
    others: tuple[TargetTopic, ...] = ()
    origins: Mapping[str, TopicDescription] = field(default_factory=dict)
    """The topics that a Redrive's dead letters come from, as far as they exist."""
    open_transactions: tuple[OpenTransaction, ...] = ()
    snapshots: Snapshots = field(default_factory=dict)
    notes: tuple[ReplayWarning, ...] = ()
    """Further warnings for the plan, such as those about credentials."""
    dead_letters: TopicDescription | None = None
    """The dead-letter topic, if the replay has one."""
    target_keep_ms: int | None = None
    """Age from which Sluice deletes consumed records of the target (``untilConsumedBy``)."""
    source_keep_ms: int | None = None
    """The same for the source."""
    source_expired_ms: int | None = None
    """The time before which an earlier, shorter retention of the source may have deleted records."""
    shared_kafka_id: str | None = None
    """Id of the Kafka cluster that is both the source's and the target's, though the spec names two."""
    boundary: RegionBoundary = ANYWHERE
    declared: DeclaredDelivery = field(default_factory=DeclaredDelivery)
    schemas: Schemas = NO_SCHEMAS
    """The schemas in the source's and the target's Topic, as far as the replay needs them."""
    shared_registry: bool = True
    """Whether schema ids are known to mean the same in the source's and the target's cluster."""

    archive_with_deleted: str | None = None
    """An Archive that has records of the range which Kafka has deleted."""
    archived: SourceInArchive | None = None
    """Set if ``source`` and ``partitions`` are those of an archive, joined with the live log."""

    def split_by_target(self) -> list[PlanInput]:
        """One copy of this input for each target topic, with that topic as ``target``."""
        return [
            self,
            *(replace(self, target=o.topic, target_config=o.config, target_writers=o.writers) for o in self.others),
        ]
