"""Other replays in the ledger, as input of a new plan: their offset ranges, and how far they got.

The records that two replays have in common are found by Kafka's ids of their topics, by offsets and by times.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import cached_property
from itertools import product
from typing import Any, Final, NamedTuple

from sluice.api.choices import OnError, OnInvalid
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.api.replay_range import Range
from sluice.api.replay_redrive import Redrive
from sluice.api.replay_spec import Ordering, ReplayJobSpec
from sluice.api.replay_validation import Validation
from sluice.plan.offset_ranges import RangesByPartition
from sluice.plan.replay.ledger_key import ledger_key, make_twin
from sluice.plan.replay.position.offset_metadata import NOTHING, Counts

_HASH_AT: Final = 3
"""Place of the hash in a ledger key."""
_RUN_AT: Final = 4
NO_ID: Final = frozenset({"", "A" * 22})
"""The topic ids that brokers report if they don't support ids."""


@dataclass(frozen=True)
class ReplayHashes:
    """Two hashes for comparing replays: ``records`` covers topics, selection and changes, ``asked`` also the range.

    Neither covers what happens to a record that is invalid, or for which an expression has no result. The latter,
    ``on_error``, is kept beside the hashes.
    """

    records: str
    asked: str
    on_error: OnError = field(default=OnError.FAIL, compare=False)

    @classmethod
    def of(cls, namespace: str, name: str, spec: ReplayJobSpec) -> ReplayHashes:
        """Compute the hashes of a Copy or a Redrive.

        Both leave out the handling of invalid records. The first also leaves out the range, so it is equal for specs
        that copy the same kind of records in the same way.
        """
        without_validation = _without_validation(spec)
        source = spec.source
        topics = source.topics and [type(entry)(topic=entry.topic) for entry in source.topics]
        # An archive has the same records as Kafka. But SkipSuperseded has to know the earlier replay's producers,
        # which are stored with its positions, under another topic's name.
        archive = source.archive if spec.ordering is Ordering.SKIP_SUPERSEDED else None
        without_range = without_validation.model_copy(
            update={"source_": source.model_copy(update={"range": Range(), "topics": topics, "archive": archive})}
        )
        value = spec.select.value if spec.select else None
        on_error = value.on_error if value else OnError.FAIL
        return cls(_hash(namespace, name, without_range), _hash(namespace, name, without_validation), on_error)

    @classmethod
    def read(cls, stored: Mapping[str, str]) -> ReplayHashes:
        """Parse the hashes from a ledger entry; the inverse of `as_json`."""
        return cls(stored["records"], stored["asked"], OnError(stored["onError"]))

    def as_json(self) -> dict[str, str]:
        """Serialize the hashes for a ledger entry."""
        return {"records": self.records, "asked": self.asked, "onError": self.on_error.value}


def _hash(namespace: str, name: str, spec: ReplayJobSpec) -> str:
    return ledger_key(namespace, name, spec).split("/", _RUN_AT)[_HASH_AT]


def _without_validation(spec: ReplayJobSpec) -> ReplayJobSpec:
    changes: dict[str, Any] = {"validation": None}
    if spec.redrive_ is not None:
        often = Redrive.model_fields["max_replays"].default
        changes["redrive_"] = spec.redrive_.model_copy(update={"max_replays": often})
    return _on_error(spec.model_copy(update=changes), OnError.FAIL)


def _on_error(spec: ReplayJobSpec, on_error: OnError) -> ReplayJobSpec:
    if spec.select is None or spec.select.value is None:
        return spec
    value = spec.select.value.model_copy(update={"on_error": on_error})
    return spec.model_copy(update={"select": spec.select.model_copy(update={"value": value})})


def list_replay_variants(namespace: str, name: str, spec: ReplayJobSpec) -> dict[str, ReplayHashes]:
    """The ledger keys and hashes of specs that differ from ``spec`` or its twin only in validation or ``onError``.

    Ledger entries of releases that stored no hashes can be recognized only by these keys.
    """
    validations = [None, Validation(), Validation(on_invalid=OnInvalid.SKIP)]
    if spec.validation is not None and spec.validation.dead_letter_topic is not None:
        validations.append(spec.validation)
    on_error = list(OnError) if spec.select is not None and spec.select.value is not None else [OnError.FAIL]
    own = ReplayHashes.of(namespace, name, spec)
    variants = [
        one.model_copy(update={"validation": validation})
        for one, validation in product((spec, make_twin(spec)), validations)
    ]
    return {
        ledger_key(namespace, name, _on_error(variant, error)): replace(own, on_error=error)
        for variant, error in product(variants, on_error)
    }


class CarriedStart(NamedTuple):
    """The offsets, by partition, before which no dead letter waited at a restore point, in the restored topic.

    ``own`` applies to groups that share an origin with the replay, and ``common`` to all others.
    """

    common: Mapping[int, int]
    own: Mapping[int, int]

    @classmethod
    def read(cls, stored: Mapping[str, Mapping[str, int]]) -> CarriedStart:
        """Parse the offsets from a ledger entry; the inverse of `as_json`."""
        return cls(*({int(number): offset for number, offset in stored[name].items()} for name in cls._fields))

    def as_json(self) -> dict[str, dict[str, int]]:
        """Serialize the offsets for a ledger entry."""
        return {name: {str(number): at for number, at in offsets.items()} for name, offsets in self._asdict().items()}


def list_origins(plan: ReplayPlan, group_topics: Iterable[str]) -> frozenset[str]:
    """The topics whose dead letters a Redrive, or the dismissal of a group with these topics, is about."""
    return frozenset((*group_topics, *(route.origin for route in plan.destinations or ())))


@dataclass(frozen=True, kw_only=True)
class EarlierReplay:
    """Another replay from the ledger, with its plan and its progress.

    Attributes:
        at: the time of its end if it has ``ended``, else of its start or its plan.
        copied: the offset reached in each partition; a missing partition's is unknown.
        open: it may still copy more.
        finished: it reached the end of its range.
        begun: it got further than its plan.
        leader_epochs: of its partitions when its range was frozen, in the plan's order.
        from_waiting: its plan starts at the first dead letter that was waiting.
        group_topics: the topics of a dismissal's group.
        handled: as in `LedgerEntry`, like ``hides_unroutable``, ``restored`` and ``carried``.
    """

    key: str
    plan: ReplayPlan
    at: str
    copied: Mapping[Place, int]
    open: bool = False
    ended: bool = False
    finished: bool = False
    begun: bool = True
    likeness: ReplayHashes | None = None
    counts: Counts = NOTHING
    leader_epochs: tuple[int, ...] = ()
    from_waiting: bool = False
    group_topics: tuple[str, ...] = ()
    handled: RangesByPartition = field(default_factory=dict, hash=False)
    hides_unroutable: bool = False
    restored: bool = False
    carried: CarriedStart | None = field(default=None, hash=False)

    @property
    def origins(self) -> frozenset[str]:
        """The topics whose dead letters a Redrive or a dismissal is about."""
        return list_origins(self.plan, self.group_topics)

    @property
    def name(self) -> str:
        """The replay's ReplayJob for messages: namespace/name, with its ``runId`` if it has one."""
        parts = self.key.split("/", _RUN_AT)
        run = f" (runId {parts[_RUN_AT]})" if len(parts) > _RUN_AT else ""
        return f"{parts[0]}/{parts[1]}{run}"

    @property
    def when(self) -> str:
        """A phrase for messages on when the replay copied: "by" its end time, or "since" its start."""
        return f"{'by' if self.ended else 'since'} {self.at}"

    @cached_property
    def known(self) -> bool:
        """Whether the replay's position is known in every partition."""
        return all(p.place in self.copied and self.copied[p.place] >= p.start for p in self.plan.partitions)

    @property
    def wrote_nothing(self) -> bool:
        """Whether the replay has left out every record that it has read."""
        return self.known and not self.counts.records and self.counts.left_out > 0

    @property
    def offsets(self) -> int:
        """The number of offsets that the replay has processed."""
        return sum(span.end - span.start for span in self.done)

    @cached_property
    def done(self) -> Sequence[CopiedRange]:
        """The offset ranges that the replay may have copied."""
        return list(ranges_before(list_ranges(self.plan), self._positions))

    @cached_property
    def left(self) -> Sequence[CopiedRange]:
        """The offset ranges that the replay may still copy."""
        return list(ranges_from(list_ranges(self.plan), self._positions)) if self.open else []

    @property
    def _positions(self) -> Mapping[Place, int]:
        return self.copied if self.known else {}


def is_same_run(key: str, other: str) -> bool:
    """Whether two ledger keys belong to different specs of one ReplayJob with the same ``runId``."""
    first, second = key.split("/", _RUN_AT), other.split("/", _RUN_AT)
    return key != other and first[:_HASH_AT] == second[:_HASH_AT] and first[_RUN_AT:] == second[_RUN_AT:]


def is_other_run(key: str, other: str) -> bool:
    """Whether two ledger keys belong to one ReplayJob with different values of ``runId``."""
    first, second = key.split("/", _RUN_AT), other.split("/", _RUN_AT)
    return first[:_HASH_AT] == second[:_HASH_AT] and first[_RUN_AT:] != second[_RUN_AT:]


class CopiedRange(NamedTuple):
    """An offset range of one source partition that a replay copies, with optional time bounds; topics by their ids."""

    place: Place
    source: str
    targets: frozenset[str]
    start: int
    end: int
    since: datetime | None = None
    until: datetime | None = None

    @property
    def partition(self) -> tuple[str, int]:
        """The source's id and the partition's number, which are the same in every plan."""
        return self.source, self.place[1]

    def overlaps(self, other: CopiedRange) -> bool:
        """Whether both ranges may copy the same record to the same target topic."""
        return (
            max(self.start, other.start) < min(self.end, other.end)
            and self.partition == other.partition
            and not self.targets.isdisjoint(other.targets)
            and _before(self.since, other.until)
            and _before(other.since, self.until)
        )

    def has_times_of(self, other: CopiedRange) -> bool:
        """Whether this range's time bounds include those of ``other``."""
        begins = self.since is None or (other.since is not None and self.since <= other.since)
        ends = self.until is None or (other.until is not None and other.until <= self.until)
        return begins and ends


def _before(time: datetime | None, end: datetime | None) -> bool:
    return time is None or end is None or time < end


ByPartition = Mapping[tuple[str, int], Sequence[CopiedRange]]


def list_ranges(plan: ReplayPlan) -> list[CopiedRange]:
    """The offset range of each partition of a plan, except in topics that have no Kafka id."""
    routes = _routes(plan)
    return [
        CopiedRange(p.place, *route, p.start, p.end, p.from_time or plan.from_time, p.to_time or plan.to_time)
        for p in plan.partitions
        if (route := routes.get(p.topic or "")) is not None
    ]


def _routes(plan: ReplayPlan) -> dict[str, tuple[str, frozenset[str]]]:
    """Ids of each source and of its targets, by the source's name in the plan's partitions."""
    sent_to = frozenset(destination.target_id for destination in plan.destinations or ())
    ids = {topic.source: (topic.source_id, topic.target_id) for topic in plan.topics or ()}
    return {
        name: (source, targets)
        for name, (source, target) in (ids or {"": (plan.source_topic_id, plan.target_topic_id)}).items()
        if source not in NO_ID and (targets := (sent_to | {target}) - NO_ID)
    }


def target_ids(plan: ReplayPlan) -> frozenset[str]:
    """Kafka's ids of all topics that a plan's records go to."""
    return frozenset(id_ for _, targets in _routes(plan).values() for id_ in targets)


def index_ranges(spans: Iterable[CopiedRange]) -> ByPartition:
    """Group offset ranges by source topic id and partition, for quick comparison."""
    index: dict[tuple[str, int], list[CopiedRange]] = {}
    for span in spans:
        index.setdefault(span.partition, []).append(span)
    return index


def pair_ranges(wanted: ByPartition, others: Iterable[CopiedRange]) -> Iterator[tuple[CopiedRange, CopiedRange]]:
    """All pairs of a ``wanted`` range and one of ``others`` that share a source partition and a target topic."""
    for other in others:
        for span in wanted.get(other.partition, ()):
            if not span.targets.isdisjoint(other.targets):
                yield span, other


def count_common_offsets(wanted: ByPartition, others: Iterable[CopiedRange]) -> int:
    """The number of offsets in ``wanted`` that another replay's ranges (``others``) copy too."""
    both = ((span, other) for span, other in pair_ranges(wanted, others) if span.overlaps(other))
    return sum(min(span.end, other.end) - max(span.start, other.start) for span, other in both)


def uncovered_ranges(own: CopiedRange, done: ByPartition) -> list[CopiedRange]:
    """The parts of an offset range that the ranges ``done`` don't fully cover, in order."""
    parts, start = [], own.start
    covering = (other for other in done.get(own.partition, ()) if own.overlaps(other) and other.has_times_of(own))
    for other in sorted(covering, key=lambda span: span.start):
        if other.start > start:
            parts.append(own._replace(start=start, end=other.start))
        start = max(start, other.end)
    return [*parts, own._replace(start=start)] if start < own.end else parts


def subtract_range(span: CopiedRange, done: ByPartition) -> CopiedRange | None:
    """The rest of an offset range after ``done``; None unless that is one range with the same time bounds."""
    left, *more = uncovered_ranges(span, done) or [span._replace(start=span.end)]
    return None if more or any(left.overlaps(other) for other in done.get(span.partition, ())) else left


def may_reorder(span: CopiedRange, done: ByPartition) -> bool:
    """Whether copying an offset range now may put a record behind a later one that is ``done`` already.

    Ranges by time that follow each other are in order of time, though late records make their offsets overlap.
    """
    others = [other for other in done.get(span.partition, ()) if not span.targets.isdisjoint(other.targets)]
    # The range starts before a part of it that was already copied.
    if span.start < min((other.start for other in others if span.overlaps(other)), default=span.start):
        return True
    # Or a separate range was copied that has later offsets, and doesn't precede this one in both start and time.
    return span.start < span.end and any(
        span.start < other.end
        and not span.overlaps(other)
        and (span.start < other.start or _before(span.since, other.until))
        for other in others
    )


def ranges_before(plan: Sequence[CopiedRange], positions: Mapping[Place, int]) -> Iterator[CopiedRange]:
    """The parts of offset ranges before the committed positions; a range without a position counts whole."""
    for span in plan:
        end = min(span.end, positions.get(span.place, span.end))
        if end > span.start:
            yield span._replace(end=end)


def ranges_from(plan: Sequence[CopiedRange], positions: Mapping[Place, int]) -> Iterator[CopiedRange]:
    """The parts of offset ranges from the committed positions on; a range without a position counts whole."""
    for span in plan:
        start = max(span.start, positions.get(span.place, span.start))
        if start < span.end:
            yield span._replace(start=start)
