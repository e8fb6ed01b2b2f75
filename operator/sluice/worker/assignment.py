"""A worker's assignment: the frozen plan as the JSON file that the Kubernetes Job mounts."""

import hashlib
import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from sluice.kafka.replay_positions import TRANSACTION_TIMEOUT_MS, transactional_id
from sluice.plan.offset_ranges import RangesByPartition, format_by_partition, parse_by_partition
from sluice.plan.replay.position.offset_metadata import PartitionOwner
from sluice.schema.schema import Schemas
from sluice.worker.compressed_assignment import expand_assignment
from sluice.worker.errors import AlteredPlanError, BadPlanError
from sluice.worker.kafka_access import KafkaAccess as KafkaAccess
from sluice.worker.selection.record_rules import NO_RULES, RecordRules, RedriveRules

FORMAT: Final = 1
_OPTIONAL: Final = (
    "partitioning",
    "redrive",
    "sharing",
    "left",
    "skip_expired",
    "leader_epochs",
    "codecs",
    "compacted",
    "archive",
    "bookmarks",
    "standby",
    "gaps",
    "tombstone_targets",
)


@dataclass(frozen=True, slots=True)
class KafkaAccesses:
    """Access to the source and to the target cluster."""

    source: KafkaAccess
    target: KafkaAccess

    @classmethod
    def find_in(cls, text: str) -> KafkaAccesses | None:
        """Extract both clusters' access from a plan's JSON, of any release; None if it can't be read."""
        try:
            value = json.loads(text)
            return cls(_access(value["source"]), _access(value["target"]))
        except ValueError, TypeError, KeyError, AttributeError:
            return None


@dataclass(frozen=True, slots=True, kw_only=True)
class TopicRoute:
    """A source topic, where its records go, and under which topic's name positions are committed.

    Positions are committed on the target's cluster, where a source topic of another cluster doesn't exist: then
    ``positions`` is the target topic. ``max_batch_bytes`` is the target's ``max.message.bytes``. Ids are as Kafka
    prints them. In a redrive there is no one target: its name, id and limit are empty.

    In a replay of several topics, ``by_key`` is the number of target partitions that keys are hashed over, if any.
    ``schemas`` is set if this topic's schemas differ from the first topic's, which are in the rules.
    """

    source: str
    source_id: str
    target: str
    target_id: str
    positions: str
    max_batch_bytes: int
    by_key: int | None = None
    schemas: Schemas | None = None
    partitioner: str | None = None
    """The hash of keys, unless it is Murmur2."""

    def as_json(self) -> dict[str, Any]:
        """Serialize the route, without fields that aren't set."""
        fields = asdict(self) | {"schemas": None if self.schemas is None else self.schemas.as_json()}
        return {name: value for name, value in fields.items() if value is not None}

    @classmethod
    def read(cls, value: Mapping[str, Any]) -> TopicRoute:
        """Parse a route from the plan's JSON."""
        schemas = value.get("schemas")
        return cls(**{**value, "schemas": None if schemas is None else Schemas.read(schemas)})


@dataclass(frozen=True, slots=True)
class Partitioning:
    """Target partitions other than the one with the source partition's number. Exactly one field is set.

    ``by_key``: number of target partitions that keys are hashed over; ``fixed``: pairs of source and target partition.
    """

    by_key: int | None = None
    fixed: tuple[tuple[int, int], ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Slice:
    """The range of one partition: offsets ``[start, end)`` of ``topic`` (an index of the routes) and who copies it.

    Times are Unix milliseconds, and override the replay's time range for this partition.
    """

    topic: int
    partition: int
    start: int
    end: int
    shard: int
    from_ms: int | None = None
    to_ms: int | None = None

    def row(self) -> list[int | None]:
        """Serialize the slice as a list of numbers for the plan; times are included only if set."""
        times = [] if self.from_ms is None and self.to_ms is None else [self.from_ms, self.to_ms]
        return [self.topic, self.partition, self.start, self.end, self.shard, *times]

    @classmethod
    def from_row(cls, row: Sequence[Any]) -> Slice:
        """Read the result of `row`. Raises TypeError or ValueError if it is too short or too long."""
        names = ("topic", "partition", "start", "end", "shard", "from_ms", "to_ms")
        return cls(**dict(zip(names[: len(row)], row, strict=True)))


@dataclass(frozen=True, slots=True)
class ArchiveReading:
    """The archive that workers read first. They go on in the source cluster only for the topic ids in ``live``.

    A restore has ``commits``: for each route, the commit whose restore point is read. A replay reads by its grant.
    """

    archive_id: str
    live: tuple[str, ...] = ()
    commits: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class StandbyCopy:
    """Makes a restore's workers follow the archive generation ``timeline`` after the ends of their slices.

    ``commits`` contains the archive commit at which each slice ends. ``map_topic_id`` is the id of the offset map.
    ``state_routes`` are the indexes of the routes that are copied only up to the ends of restore points. Unless
    ``last_commit`` is 0, the workers ignore all later commits. They then append the tail of the restore point in
    ``tail_commit``, unless that is 0.
    """

    timeline: int
    map_topic_id: str
    commits: tuple[int, ...]
    state_routes: tuple[int, ...] = ()
    last_commit: int = 0
    tail_commit: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerLimits:
    """Bounds of the worker's work and memory."""

    transaction_bytes: int = 1024 * 1024 * 1024
    transaction_ms: int = 1800
    """Longest duration of a transaction. Each commit pauses the flow for some 70 ms; progress is read every 2 s."""
    buffer_bytes: int = 48 * 1024 * 1024
    fetch_bytes: int = 8 * 1024 * 1024
    request_bytes: int = 8 * 1024 * 1024
    transaction_timeout_ms: int = TRANSACTION_TIMEOUT_MS
    stall_seconds: int = 300


@dataclass(frozen=True, slots=True, kw_only=True)
class Assignment:
    """A whole replay; a worker does the slices of its shard. Times are Unix milliseconds, ``to_ms`` is exclusive."""

    name: str
    source: KafkaAccess
    target: KafkaAccess
    group: str
    transactional_id_prefix: str
    routes: tuple[TopicRoute, ...]
    slices: tuple[Slice, ...]
    from_ms: int | None = None
    to_ms: int | None = None
    limits: WorkerLimits = field(default_factory=WorkerLimits)
    rules: RecordRules = NO_RULES
    partitioning: Partitioning | None = None
    redrive: RedriveRules | None = None
    sharing: int = 0
    """Number of times that partitions were reassigned to workers before this plan."""
    left: tuple[int, ...] = ()
    """Amount that each worker had left to copy at the last reassignment."""
    skip_expired: bool = False
    """Whether to go on behind records that the source has deleted before they were copied."""
    leader_epochs: tuple[int, ...] = ()
    """Each slice's leader epoch when the range was frozen. No record of the range has a later epoch."""
    codecs: dict[str, int] = field(default_factory=dict, hash=False)
    """By name, the codecs of written topics that have a ``compression.type`` of their own."""
    compacted: tuple[str, ...] = ()
    """Compacted targets. Workers refuse records without a key, since Kafka accepts those during a RetentionHold."""
    archive: ArchiveReading | None = None
    bookmarks: tuple[tuple[int, ...], ...] = ()
    """For each slice, the ascending source offsets whose places in the target are committed with its positions."""
    standby: StandbyCopy | None = None
    gaps: RangesByPartition = field(default_factory=dict, hash=False)
    """The offsets within the slices that a Redrive leaves out, because their dead letters are no longer waiting."""
    tombstone_targets: tuple[str, ...] = ()
    """Targets that also get the tombstones of the keys that the filter selects."""

    def owner(self, shard: int) -> PartitionOwner | None:
        """Owner of the positions that ``shard`` may resume from; None before the first reassignment."""
        return PartitionOwner(self.sharing, shard) if self.sharing else None

    def transactional_id(self, shard: int) -> str:
        """The id that fences earlier workers of ``shard``."""
        return transactional_id(self.transactional_id_prefix, shard)

    def partitioning_of(self, s: Slice) -> Partitioning | None:
        """Partitioning of a slice's records; None if they go to the partition of the same number."""
        by_key = self.routes[s.topic].by_key
        return self.partitioning if by_key is None else Partitioning(by_key=by_key)

    def rules_of(self, s: Slice) -> RecordRules:
        """Rules for a slice's records."""
        route = self.routes[s.topic]
        rules = self.rules if route.schemas is None else self.rules.by(route.schemas)
        return replace(rules, keeps_tombstones=True) if route.target in self.tombstone_targets else rules

    def list_sharing_shards(self, shard: int) -> list[int]:
        """The other shards, if they may write to the same target partitions as ``shard``."""
        targets = {route.target for route in self.routes}
        by_key = any(route.by_key for route in self.routes)
        if self.redrive is None and self.partitioning is None and not by_key and len(targets) == len(self.routes):
            return []
        return sorted({s.shard for s in self.slices} - {shard})

    def part(self, shard: int) -> float:
        """Share of ``shard`` in the work that was left when partitions were last assigned, from 0 to 1."""
        if self.left:
            own, whole = self.left[shard], sum(self.left)
        else:
            own = sum(s.end - s.start for s in self.slices if s.shard == shard)
            whole = sum(s.end - s.start for s in self.slices)
        return own / whole if whole else 1.0

    def to_json(self) -> str:
        """The plan as JSON; slices are rows of numbers, so that thousands of them fit into a ConfigMap.

        Optional fields are left out if unset, so that a worker of an earlier release can read a plan that it supports.
        """
        value: dict[str, Any] = asdict(replace(self, slices=(), gaps={})) | {
            "format": FORMAT,
            "routes": [route.as_json() for route in self.routes],
            "slices": [s.row() for s in self.slices],
            "gaps": format_by_partition(self.gaps),
        }
        del value["rules"]
        if (rules := self.rules.as_json()) is not None:
            value["rules"] = rules
        if self.redrive:
            _remove_unset(value["redrive"], ("sharing",))
            for way in value["redrive"]["ways"]:
                _remove_unset(way, ("partitioner", "by_key", "restored_ms"))
        if self.archive is not None:
            _remove_unset(value["archive"], ("commits",))
        if self.standby:
            _remove_unset(value["standby"], ("state_routes", "last_commit", "tail_commit"))
        _remove_unset(value, _OPTIONAL)
        return json.dumps(value, sort_keys=True, separators=(",", ":"))

    @classmethod
    def from_json(cls, text: str) -> Assignment:
        """Read a plan.

        Raises:
            BadPlanError: the text is malformed, or has another release's format.
        """
        try:
            value = expand_assignment(json.loads(text))
            if value.pop("format") != FORMAT:
                raise BadPlanError("the plan was written by a different version of Sluice")
            parsed: dict[str, Any] = {
                "source": _access(value["source"]),
                "target": _access(value["target"]),
                "routes": tuple(TopicRoute.read(route) for route in value["routes"]),
                "slices": tuple(Slice.from_row(row) for row in value["slices"]),
                "left": tuple(value.get("left", ())),
                "leader_epochs": tuple(value.get("leader_epochs", ())),
                "compacted": tuple(value.get("compacted", ())),
                "tombstone_targets": tuple(value.get("tombstone_targets", ())),
                "archive": _archive(value.get("archive")),
                "bookmarks": tuple(map(tuple, value.get("bookmarks", ()))),
                "standby": _standby(value.get("standby")),
                "gaps": parse_by_partition(value.get("gaps")),
                "limits": WorkerLimits(**value["limits"]),
                "rules": RecordRules.read(value.get("rules")),
                "partitioning": _partitioning(value.get("partitioning")),
                "redrive": RedriveRules.read(value.get("redrive")),
            }
            return cls(**(value | parsed))
        except (ValueError, TypeError, KeyError, AttributeError) as error:
            raise BadPlanError(f"the plan can't be read: {error!r}") from error

    @classmethod
    def read(cls, path: Path, digest: str | None = None) -> Assignment:
        """Read a plan from its file; errors as in ``from_json``.

        Raises:
            AlteredPlanError: its SHA-256 isn't ``digest``.
        """
        try:
            data = path.read_bytes()
        except OSError as error:
            raise BadPlanError(f"the plan can't be read: {error}") from error
        if digest is not None and (actual := hashlib.sha256(data).hexdigest()) != digest:
            raise AlteredPlanError(
                f"nothing was copied: the plan in {path} has SHA-256 {actual}, but this replay's plan has "
                f"{digest}. Its ConfigMap was changed; Sluice restores it, and starts another worker"
            )
        return cls.from_json(data.decode(errors="replace"))


def has_compacted_targets(text: str) -> bool:
    """Whether a plan's JSON, of any release, lists compacted target topics."""
    return '"compacted":[' in text


def _access(value: Mapping[str, Any]) -> KafkaAccess:
    return KafkaAccess(**{**value, "bootstrap_servers": tuple(value["bootstrap_servers"])})


def _archive(value: Mapping[str, Any] | None) -> ArchiveReading | None:
    if value is None:
        return None
    return ArchiveReading(value["archive_id"], tuple(value["live"]), tuple(value.get("commits", ())))


def _standby(value: Mapping[str, Any] | None) -> StandbyCopy | None:
    if value is None:
        return None
    return StandbyCopy(
        timeline=value["timeline"],
        map_topic_id=value["map_topic_id"],
        commits=tuple(value["commits"]),
        state_routes=tuple(value.get("state_routes", ())),
        last_commit=value.get("last_commit", 0),
        tail_commit=value.get("tail_commit", 0),
    )


def _partitioning(value: Mapping[str, Any] | None) -> Partitioning | None:
    if value is None:
        return None
    return Partitioning(value["by_key"], tuple((source, target) for source, target in value["fixed"]))


def _remove_unset(value: dict[str, Any], keys: Iterable[str]) -> None:
    for key in keys:
        if not value[key]:
            del value[key]
