"""The rule of ``ordering: Refuse`` for what a Copy's target already contains, and for other replays to that target.

The ledger shows in which order replays copy the records of one source. The target's batches show what others wrote.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import ReplayJobSpec
from sluice.plan.replay.planning.earlier_replays import (
    CopiedRange,
    EarlierReplay,
    count_common_offsets,
    index_ranges,
    list_ranges,
    may_reorder,
    pair_ranges,
    target_ids,
)
from sluice.plan.replay.planning.filter_overlap import FilterOverlap
from sluice.plan.replay.planning.target import advise_ordering
from sluice.plan.times import format_ms


@dataclass(kw_only=True)
class ReplayOrder:
    """Compares the ranges that a Copy has yet to copy (``wanted``) with other replays, one at a time.

    Attributes:
        compacted, filled: the ids of the targets that are compacted, and of those that have records.
        rank: the time and the ledger key of the Copy's plan, or None if it has begun.
        earlier: the ledger keys of the replays that only copy other keys, or earlier records of the same source.
        refusal: the reason that the Copy would put old values after those of another replay.
        awaited: a replay that has yet to copy earlier records, or perhaps the same ones.
    """

    spec: ReplayJobSpec
    wanted: list[CopiedRange]
    compacted: frozenset[str]
    filled: frozenset[str]
    rank: tuple[datetime, str] | None = None
    earlier: set[str] = field(default_factory=set, init=False)
    awaited: str | None = field(default=None, init=False)
    refusal: str | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self._wanted = index_ranges(self.wanted)

    def needs_progress(self, key: str, plan: ReplayPlan, is_open: bool) -> bool:
        """Whether to call `add` for a replay. If it copies no more, its plan alone shows that for all but a few."""
        spans = list_ranges(plan)
        if not is_open and self._precedes(spans, plan) and not self._has_gaps_before(spans):
            self.earlier.add(key)
            return False
        return bool(target_ids(plan) & self.compacted) or any(pair_ranges(self._wanted, spans))

    def add(self, other: EarlierReplay, filters: FilterOverlap, is_own: bool) -> None:
        """Compare with another replay, which ``is_own`` if it is an earlier spec of the same ReplayJob."""
        if filters is FilterOverlap.NONE:
            self.earlier.add(other.key)
            return
        left = () if is_own else other.left  # this replay takes over what an earlier spec has left
        done = [] if other.wrote_nothing else [span for span in other.done if span.targets & self.filled]
        has_compacted = bool(target_ids(other.plan) & self.compacted)
        if has_compacted:
            self._compare_in_compacted(other, done, left)
        # Unless filters provably overlap, they are taken to select different keys, as for one customer after another.
        if not is_own and (has_compacted or filters is FilterOverlap.CERTAIN):
            self._compare_order(other, done, left)
        # Only the other replay's copies will show whether the filters overlap.
        if filters is FilterOverlap.UNKNOWN and count_common_offsets(self._wanted, left) and self._is_after(other):
            self.awaited = other.name

    def _is_after(self, other: EarlierReplay) -> bool:
        """Whether the other replay goes first. Ranges decide before ranks, so that no two wait for each other."""
        if self.rank is None or other.begun:
            return self.rank is not None
        is_older = (other.plan.planned_at, other.key) < self.rank
        return not self._is_later(other.left, other.plan) and (is_older or self._is_earlier(other.left))

    def _compare_in_compacted(self, other: EarlierReplay, done: list[CopiedRange], left: Sequence[CopiedRange]) -> None:
        if self._precedes([*done, *left], other.plan):
            self.earlier.add(other.key)
        elif other.begun and left:
            self.refusal = _explain_replay(
                self.spec, other.name, "is copying other records to the same compacted topic"
            )

    def _compare_order(self, other: EarlierReplay, done: list[CopiedRange], left: Sequence[CopiedRange]) -> None:
        is_later = self._is_later([*done, *left], other.plan)
        if (other.begun and is_later) or self._has_gaps_before(done):
            self.refusal = _explain_replay(self.spec, other.name, "copies or has copied later records of the source")
        # If each of two plans has later records than the other in some partition, neither waits.
        elif not is_later and self._is_earlier(left):
            self.awaited = other.name

    def _is_earlier(self, spans: Iterable[CopiedRange]) -> bool:
        return any(_follows(span, theirs, None) for span, theirs in pair_ranges(self._wanted, spans))

    def _is_later(self, spans: Iterable[CopiedRange], plan: ReplayPlan) -> bool:
        return any(_follows(theirs, span, plan) for span, theirs in pair_ranges(self._wanted, spans))

    def _has_gaps_before(self, done: list[CopiedRange]) -> bool:
        """Whether the plan starts before ``done``, whose records it doesn't write again."""
        by_partition = index_ranges(done if self.spec.skip_present else ())
        return any(may_reorder(span, by_partition) for span in self.wanted)

    def _precedes(self, spans: list[CopiedRange], plan: ReplayPlan) -> bool:
        sources = {span.source for span in self.wanted}
        is_repeated = any(span.overlaps(theirs) for span, theirs in pair_ranges(self._wanted, spans))
        return all(span.source in sources for span in spans) and not is_repeated and not self._is_later(spans, plan)


def _follows(span: CopiedRange, other: CopiedRange, plan: ReplayPlan | None) -> bool:
    """Whether ``span`` may have records after the last one of ``other``. It has none from after its ``plan``.

    Ranges by time are in the order of their times, although each may be read to the end of its partition.
    """
    if span.end <= other.start or (span.until and other.since and span.until <= other.since):
        return False
    until = span.until or (plan.planned_at if plan else None)
    if other.until is None:
        return span.end > other.end
    return until is None or until > other.until


def _explain_replay(spec: ReplayJobSpec, other: str, deed: str) -> str:
    return (
        f"ReplayJob {other} {deed}, so old values would come after newer ones in the target: copy to another topic, "
        f"or, {advise_ordering(spec)}"
    )


def explain_newer_record(spec: ReplayJobSpec, topic: str, partition: int, newer_ms: int) -> str:
    """The reason to refuse a replay to a partition in which a producer has written a newer record than the copies."""
    return (
        f"topic {topic} has newer records than this replay, such as one from {format_ms(newer_ms)} in partition "
        f"{partition}, so old values would come after newer ones: copy to another topic, or, {advise_ordering(spec)}"
    )


def explain_unreadable_target(spec: ReplayJobSpec, topic: str) -> str:
    """The reason to refuse a Copy if Sluice can't tell the records of replays from those of other producers."""
    return (
        f"Sluice isn't allowed to read topic {topic}, so it can't check whether old values would come after newer "
        f"ones: grant Sluice's Kafka user the Read ACL on that topic, or, {advise_ordering(spec)}"
    )


def describe_awaited(other: str) -> str:
    """The reason that a Copy waits for another."""
    return (
        f"ReplayJob {other} has yet to copy earlier records, or perhaps the same ones, to the same target, so this "
        "replay waits until that one finishes or is deleted. To start immediately, create this ReplayJob with "
        "spec.ordering: AcceptReordering"
    )
