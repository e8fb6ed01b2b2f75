"""A plan's warnings about records that other replays have copied to the same topic, or are copying now.

`CopiedBefore`, `CopiedBeforeRestore` and `UnknownCopies` refuse a replay. Repeats that its spec requests or guards
against, and those that Sluice can't prove, have other codes.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition
from sluice.plan.replay.planning.earlier_replays import (
    CopiedRange,
    EarlierReplay,
    count_common_offsets,
    index_ranges,
    is_other_run,
    list_ranges,
    pair_ranges,
)
from sluice.plan.replay.planning.filter_overlap import FilterOverlap
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.range_warnings import quote_first_warning
from sluice.plan.replay.planning.redrive import describe_targets
from sluice.plan.text import format_count, name_items
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, warning_sentence

_MOST_NAMED: Final = 5
_AGAIN: Final = ": this replay copies them again"
"""The words at which `_shorten` cuts a sentence, also in the warnings of stored plans."""
_BUT_PRESENT: Final = ", except those that spec.skipPresent finds there"
_REFUSING: Final = (WarningCode.COPIED_BEFORE, WarningCode.COPIED_BEFORE_RESTORE)


@dataclass(frozen=True, kw_only=True)
class SharedOffsets:
    """The part of a plan that another replay has copied to the same ``target``, or will copy.

    Attributes:
        copied: the most records that it has copied.
        left: the offsets that it has yet to read.
        is_known: whether its progress is known. Otherwise ``copied`` is all that it may have copied.
        has_left_out: it has skipped some records, so it may have copied fewer than ``copied`` of these.
        has_filter: it selects records, so it may copy only some of ``left``.
    """

    job: str
    target: str
    when: str
    copied: int
    left: int = 0
    is_known: bool = True
    has_left_out: bool = False
    has_filter: bool = False


@dataclass(frozen=True, kw_only=True)
class RepeatFacts:
    """The facts that decide whether offsets which a Copy shares with another replay are repeated records.

    Attributes:
        filters: whether records can match the filters of both replays.
        emptied: the ids of the targets from which Kafka has deleted all copies of the other replay.
        is_recognized: False if the other replay's copies don't have the headers that ``spec.skipPresent`` looks for.
        restored: the sources that were restored since the other replay copied them to another Kafka cluster.
    """

    filters: FilterOverlap = FilterOverlap.CERTAIN
    emptied: frozenset[str] = frozenset()
    is_recognized: bool = True
    restored: tuple[str, ...] = ()


_NO_FACTS: Final = RepeatFacts()


class RepeatFinder:
    """Compares a plan with other replays, one at a time, and warns of records that would be copied twice."""

    def __init__(self, spec: ReplayJobSpec, plan: ReplayPlan, key: str = "") -> None:
        """``key`` is the replay's ledger key."""
        self._spec = spec
        self._plan = plan
        self._key = key
        self._wanted = index_ranges(list_ranges(plan))
        self._gaps = read_gaps(plan)
        self._named: list[tuple[bool, str, str, ReplayWarning]] = []
        """Each warning after the values by which it is sorted: whether it refuses, and its replay's time and key."""
        self._owner = plan.owner_group
        self._count = 0
        self._unreadable: list[str] = []

    def overlaps(self, other: ReplayPlan) -> bool:
        """Whether another plan copies some of the same offsets to the same topic."""
        return count_common_offsets(self._wanted, list_ranges(other)) > 0

    def add(
        self, other: EarlierReplay, other_spec: ReplayJobSpec | None = None, facts: RepeatFacts = _NO_FACTS
    ) -> None:
        """Compare the plan with another replay; ``other_spec`` is known while its ReplayJob exists."""
        # After a restore, `WaitingAgain` is the more exact warning.
        waits_again = self._spec.mode is Mode.REDRIVE and other.restored and other.plan.destinations is not None
        owners = {self._owner, other.plan.owner_group}
        is_of_other_group = (
            len(owners) > 1 and all(owners) and not find_warnings(other.plan, WarningCode.SHARED_DEAD_LETTERS)
        )
        if facts.filters is FilterOverlap.NONE or waits_again or is_of_other_group:
            return
        if (shared := self._find_shared_offsets(other, other_spec, facts.emptied)) is not None:
            warning = self._warn(other, shared, facts)
            self._count += 1
            self._named.append((warning.code in _REFUSING, other.at, other.key, warning))
            self._named.sort(key=lambda item: item[:3], reverse=True)
            del self._named[_MOST_NAMED:]

    def add_unreadable(self, key: str) -> None:
        """Note a replay to the same topics whose entry in the ledger can't be read."""
        self._unreadable = [*self._unreadable, "/".join(key.split("/")[:2])][:_MOST_NAMED]

    def warnings(self) -> list[ReplayWarning]:
        """Warnings about records that the plan would copy twice: those that refuse it first, and then the latest."""
        spec = self._spec
        target = describe_targets(spec)
        warnings = [warning for *_, warning in self._named]
        if more := self._count - len(warnings):
            warnings.append(warn_of_more_copies(more, target))
        if self._unreadable:
            warnings.append(warn_of_unknown_copies(self._unreadable, target))
        return warnings

    def _warn(self, other: EarlierReplay, shared: SharedOffsets, facts: RepeatFacts) -> ReplayWarning:
        spec = self._spec
        is_copy = spec.mode is Mode.COPY
        # Workers search the target only when they begin, so they don't find what the other replay copies later.
        if spec.skip_present and facts.is_recognized and not (is_copy and shared.left):
            return warn_of_repeats_unless_present(shared, has_own_filter=_has_filter(spec))
        if is_copy and facts.filters is FilterOverlap.UNKNOWN:
            return warn_of_possible_repeats(shared, is_requested=False)
        if is_copy and is_other_run(self._key, other.key):
            return warn_of_possible_repeats(shared, is_requested=True)
        if facts.restored:
            return describe_earlier_copy(other.name, facts.restored)
        return warn_of_repeats(shared, has_own_filter=_has_filter(spec))

    def _find_shared_offsets(
        self, other: EarlierReplay, other_spec: ReplayJobSpec | None, emptied: frozenset[str]
    ) -> SharedOffsets | None:
        done = [span for span in other.done if not span.targets <= emptied]
        if other.restored and self._spec.mode is Mode.COPY:
            done = [_end_at_planning(span, other.plan.planned_at) for span in done]
        other_gaps = read_gaps(other.plan)
        copied = self._count_shared(done, other_gaps, other.handled if other.known else {})
        left = self._count_shared(other.left, other_gaps, {})
        # A range that ends at a time is read to the end of its partitions, and the later records aren't counted.
        has_left_out = other.counts.left_out > 0 or any(span.until for span in done)
        if other.known and has_left_out:
            copied = min(copied, other.counts.records)
        if not copied and not left:
            return None
        target = self._shared_targets(other) or describe_targets(self._spec)
        has_filter = other_spec is not None and _has_filter(other_spec)
        return SharedOffsets(
            job=other.name,
            target=target,
            when=other.when,
            copied=copied,
            left=left,
            is_known=other.known,
            has_left_out=has_left_out,
            has_filter=has_filter,
        )

    def _count_shared(self, spans: Iterable[CopiedRange], gaps: RangesByPartition, handled: RangesByPartition) -> int:
        """The number of the plan's offsets in another replay's ``spans``, without the gaps of both.

        In the partitions for which the other replay has recorded the ``handled`` offsets, only those count.
        """
        count = 0
        for own, other in pair_ranges(self._wanted, spans):
            if own.overlaps(other):
                _, number = own.partition
                shared = OffsetRanges.between(max(own.start, other.start), min(own.end, other.end))
                shared -= self._gaps.get(number, NO_OFFSETS) | gaps.get(number, NO_OFFSETS)
                count += (shared & handled.get(number, shared)).count
        return count

    def _shared_targets(self, earlier: EarlierReplay) -> str:
        """Names of the targets that both replays copy the same records to; none where the plan has one topic."""
        if self._plan.topics is None:
            return ""
        both = pair_ranges(self._wanted, [*earlier.done, *earlier.left])
        ids = {target for span, other in both if span.overlaps(other) for target in span.targets & other.targets}
        return ", ".join(sorted({topic.target for topic in self._plan.topics if topic.target_id in ids}))


def _end_at_planning(span: CopiedRange, planned_at: datetime) -> CopiedRange:
    """Limit a range whose offsets a restore has changed: its replay copied no record that was written later."""
    end = planned_at + timedelta(seconds=1)  # a plan's time has whole seconds
    return span._replace(until=min(span.until or end, end))


def _has_filter(spec: ReplayJobSpec) -> bool:
    """Whether a replay copies only those records of its range that it selects."""
    return spec.select is not None or bool(spec.exclude_replayed)


@warning_sentence(WarningCode.COPIED_BEFORE)
def warn_of_repeats(shared: SharedOffsets, *, has_own_filter: bool) -> str:
    """The target gets records twice."""
    which = ", including any records that this replay selects" if has_own_filter else ""
    return f"{_describe_shared_offsets(shared)}{which}{_AGAIN}"


@warning_sentence(WarningCode.COPIED_UNLESS_PRESENT)
def warn_of_repeats_unless_present(shared: SharedOffsets, *, has_own_filter: bool) -> str:
    """The target gets those records twice that the replay doesn't recognize there."""
    return warn_of_repeats(shared, has_own_filter=has_own_filter).text + _BUT_PRESENT


@warning_sentence(WarningCode.REPEATS_POSSIBLE)
def warn_of_possible_repeats(shared: SharedOffsets, *, is_requested: bool) -> str:
    """The target gets records twice on request, or if two filters overlap in a way that Sluice can't prove."""
    why = ", as its spec.runId requests" if is_requested else " if they match the filters of both replays"
    return f"{_describe_shared_offsets(shared)}{_AGAIN}{why}"


@warning_sentence(WarningCode.COPIED_BEFORE_RESTORE)
def describe_earlier_copy(job_name: str, names: Sequence[str]) -> str:
    """The warning about a replay that has copied to the same target from a source that was restored afterwards."""
    return (
        f"ReplayJob {job_name} copied records to this target before {name_items('topic', names, 'were')} restored from"
        " an archive. Offsets have changed since then, so this replay may copy those records again"
    )


def _describe_shared_offsets(shared: SharedOffsets) -> str:
    job = f"ReplayJob {shared.job}"
    if not shared.copied and shared.has_filter:
        return (
            f"{job} will also read {shared.left:,} of these offsets, and copy the records that match its filter to "
            f"{shared.target}"
        )
    if not shared.copied:
        return f"{job} will also copy {shared.left:,} of these offsets to {shared.target}"
    copied = f"{shared.copied:,} of these offsets to {shared.target} {shared.when}"
    if not shared.is_known:
        return f"{job} may have copied {copied}"
    text = f"{job} copied at most {copied}" if shared.has_left_out else f"{job} copied {copied}"
    if shared.left and shared.has_filter:
        return f"{text} and is copying the records that match its filter from {shared.left:,} more"
    return f"{text} and is copying {shared.left:,} more" if shared.left else text


@warning_sentence(WarningCode.MORE_COPIES)
def warn_of_more_copies(count: int, target: str) -> str:
    """The replays that get no warning of their own."""
    return f"{format_count(count, 'more ReplayJob')} copied some of these offsets to {target}"


@warning_sentence(WarningCode.COPIED_BEFORE)
def warn_of_resent_dead_letters(count: int) -> str:
    """A Redrive sends dead letters that no longer wait."""
    return f"up to {format_count(count, 'dead letter')} in the range had already been sent or given up{_AGAIN}"


@warning_sentence(WarningCode.UNKNOWN_COPIES)
def warn_of_unknown_copies(jobs: Sequence[str], target: str) -> str:
    """The ledger entries of other replays to the target can't be read."""
    return (
        f"some of these records may already be in {target}: ReplayJob {', '.join(jobs)} copied records there, but this "
        "version of Sluice can't determine which records, because a newer version wrote that replay's ledger entry"
    )


def is_new_rival(key: str, plan: ReplayPlan, other: EarlierReplay, *, takes_over: bool) -> bool:
    """Whether another replay counts against a frozen plan that is about to start, or that a new object ``takes_over``.

    The plan was judged when it was made, so only what may have been copied since then counts.
    """
    planned_at = plan.planned_at
    # Of two plans that wait for their start, the older one may run.
    if not (other.begun or takes_over) and (other.plan.planned_at, other.key) > (planned_at, key):
        return False
    if find_warnings(plan, *_REFUSING):  # these were accepted, or the plan is from a release that only warned
        return other.plan.planned_at > planned_at
    return not other.ended or datetime.fromisoformat(other.at) >= planned_at


def describe_repeats(plan: ReplayPlan, present: int) -> str | None:
    """A clause for a completed replay's message on records that may be in the target twice, or None.

    ``present`` is the number of records that spec.skipPresent found in the target; with 0 it prevented no duplicate.
    """
    repeats = find_warnings(plan, WarningCode.COPIED_BEFORE, WarningCode.REPEATS_POSSIBLE)
    if not present:
        repeats += find_warnings(plan, WarningCode.COPIED_UNLESS_PRESENT)
    quoted = quote_first_warning([_shorten(warning.text) for warning in repeats])
    return quoted and f"some records may be in the target twice, because {quoted}"


def _shorten(sentence: str) -> str:
    """The sentence without its ending, which is about a replay that has yet to run."""
    return sentence.partition(_AGAIN)[0]
