"""A plan's warnings about records that other replays have copied to the same topic, or are copying now."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition
from sluice.plan.replay.planning.earlier_replays import (
    CopiedRange,
    EarlierReplay,
    count_common_offsets,
    index_ranges,
    list_ranges,
    pair_ranges,
)
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.planning.range_warnings import quote_first_warning
from sluice.plan.replay.planning.redrive import describe_targets, is_redrive_from_waiting
from sluice.plan.text import format_count
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, list_texts, warning_sentence

_MOST_NAMED: Final = 5
_AGAIN: Final = ": this replay copies them again"
"""The ending that `_shorten` removes, also from the warnings of stored plans."""
_BUT_PRESENT: Final = ", except those that spec.skipPresent finds there"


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


class RepeatFinder:
    """Compares a plan with other replays, one at a time, and warns of records that would be copied twice."""

    def __init__(self, spec: ReplayJobSpec, plan: ReplayPlan) -> None:
        self._spec = spec
        self._plan = plan
        self._wanted = index_ranges(list_ranges(plan))
        self._gaps = read_gaps(plan)
        self._latest: list[tuple[str, str, SharedOffsets]] = []
        """Each with the replay's time and ledger key."""
        self._count = 0
        self._unreadable: list[str] = []

    def overlaps(self, other: ReplayPlan) -> bool:
        """Whether another plan copies some of the same offsets to the same topic."""
        return count_common_offsets(self._wanted, list_ranges(other)) > 0

    def add(self, other: EarlierReplay, other_spec: ReplayJobSpec | None = None) -> None:
        """Compare the plan with another replay; ``other_spec`` is known while that replay may copy more."""
        if (shared := self._find_shared_offsets(other, other_spec)) is not None:
            self._count += 1
            self._latest.append((other.at, other.key, shared))
            self._latest.sort(key=lambda item: item[:2], reverse=True)
            del self._latest[_MOST_NAMED:]

    def add_unreadable(self, key: str) -> None:
        """Note a replay to the same topics whose entry in the ledger can't be read."""
        self._unreadable = [*self._unreadable, "/".join(key.split("/")[:2])][:_MOST_NAMED]

    def warnings(self) -> list[ReplayWarning]:
        """Warnings about records that the plan would copy twice, the latest first."""
        spec = self._spec
        target = describe_targets(spec)
        warn = warn_of_repeats_unless_present if spec.skip_present else warn_of_repeats
        warnings = [warn(shared, has_own_filter=_has_filter(spec)) for _, _, shared in self._latest]
        if more := self._count - len(warnings):
            warnings.append(warn_of_more_copies(more, target))
        if warnings and spec.mode is Mode.REDRIVE and not is_redrive_from_waiting(spec):
            warnings.append(advise_waiting_start())
        if self._unreadable:
            warnings.append(warn_of_unknown_copies(self._unreadable, target))
        return warnings

    def _find_shared_offsets(self, other: EarlierReplay, other_spec: ReplayJobSpec | None) -> SharedOffsets | None:
        other_gaps = read_gaps(other.plan)
        copied = self._count_shared(other.done, other_gaps, other.handled if other.known else {})
        left = self._count_shared(other.left, other_gaps, {})
        has_left_out = other.counts.left_out > 0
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


@warning_sentence(WarningCode.WAITING_ADVISED)
def advise_waiting_start() -> str:
    """A Redrive could avoid its repeats."""
    return "to skip the dead letters that earlier Redrives already sent, set spec.source.range.from.at to Waiting"


@warning_sentence(WarningCode.UNKNOWN_COPIES)
def warn_of_unknown_copies(jobs: Sequence[str], target: str) -> str:
    """The ledger entries of other replays to the target can't be read."""
    return (
        f"some of these records may already be in {target}: ReplayJob {', '.join(jobs)} copied records there, but this "
        "version of Sluice can't determine which records, because a newer version wrote that replay's ledger entry"
    )


def find_repeats(plan: ReplayPlan) -> list[str]:
    """The warnings of a plan that name a replay which has copied some of its records, or may have."""
    return list_texts(find_warnings(plan, WarningCode.COPIED_BEFORE, WarningCode.UNKNOWN_COPIES))


def describe_repeats(plan: ReplayPlan, present: int) -> str | None:
    """A clause for a completed replay's message on records that may be in the target twice, or None.

    ``present`` is the number of records that spec.skipPresent found in the target; with 0 it prevented no duplicate.
    """
    repeats = find_warnings(plan, WarningCode.COPIED_BEFORE)
    if not present:
        repeats += find_warnings(plan, WarningCode.COPIED_UNLESS_PRESENT)
    quoted = quote_first_warning([_shorten(warning.text) for warning in repeats])
    return quoted and f"some records may be in the target twice, because {quoted}"


def _shorten(sentence: str) -> str:
    """The sentence without its ending, which is about a replay that has yet to run."""
    return sentence.removesuffix(_BUT_PRESENT).removesuffix(_AGAIN)
