"""The waiting dead letters: those that no Redrive has sent, and that nobody has given up.

The start ``Waiting`` is the first waiting offset, and later ones that don't wait are *gaps*.

A dismissal or a Redrive from ``Waiting`` also shows that nothing waited before its start. So ``Waiting`` never goes
back, even if the progress of a still earlier Redrive is no longer known.
"""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Final, NamedTuple

from sluice.api.objects import Key
from sluice.api.replay_plan import ReplayPlan
from sluice.plan.offset_ranges import NO_OFFSETS, OffsetRanges, RangesByPartition
from sluice.plan.replay.handled_dead_letters import is_selective, read_handled
from sluice.plan.replay.planning.earlier_replays import NO_ID, EarlierReplay
from sluice.plan.replay.planning.gaps import list_planned_offsets, read_gaps
from sluice.plan.replay.planning.shared_dead_letters import read_sharing_groups
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.warnings.stored_warnings import find_warnings
from sluice.plan.warnings.warning_codes import ReplayWarning, WarningCode, list_texts, warning_sentence

_MOST_TAKERS: Final = 3
"""Redrives that are named as having taken dead letters."""


class RedriveSource(NamedTuple):
    """A topic with dead letters: its MessagingCluster, and its name and id in Kafka."""

    cluster: Key
    name: str
    id: str


class _Span(NamedTuple):
    partition: int
    start: int
    end: int


def reads_dead_letters(plan: ReplayPlan, topic: RedriveSource) -> bool:
    """Whether a plan is that of a Redrive or a dismissal of this topic."""
    return plan.destinations is not None and plan.source_topic_id == topic.id and topic.id not in NO_ID


class WaitingStart:
    """Finds the waiting dead letters of each partition, from how far Redrives and dismissals have come."""

    def __init__(self, origins: Collection[str], firsts: Mapping[int, int], group: str = "") -> None:
        """The dead letters of a ``group`` from the ``origins`` are wanted. None waits before the offsets ``firsts``."""
        self._group = group
        self._origins = set(origins)
        self._firsts = firsts
        # Offsets in which no dead letter waits any more.
        self._passed: set[_Span] = set()
        # The ranges that replays from Waiting have left out, by partition. Most are the same in every plan.
        self._left_out: defaultdict[int, set[tuple[int, int]]] = defaultdict(set)
        # Offsets in which another group has taken only its own dead letters, by that group and its origins.
        self._mixed: defaultdict[tuple[str, frozenset[str]], list[_Span]] = defaultdict(list)
        # The unread offsets of each replay that hasn't ended, by the replay's name.
        self._unfinished: dict[str, list[_Span]] = {}
        # The offsets that each replay from before a restore may have handled, by the replay's time and name.
        self._restored: dict[tuple[str, str], RangesByPartition] = {}
        # The offsets whose wait after a restore was accepted. What remains there couldn't be sent.
        self._accepted: set[_Span] = set()
        self._takers: list[tuple[str, str]] = []
        """Time and description of the latest Redrives that have read dead letters which the topic still has."""
        self._taker_count = 0

    def add(self, other: EarlierReplay) -> None:
        """Account for the progress of a Redrive or a dismissal of this topic.

        Record the offsets that an unfinished replay has yet to read, the offsets in which no dead letter waits any
        more, and the replays that warnings have to mention.
        """
        gaps = read_gaps(other.plan)
        if other.open:
            self._unfinished[other.name] = list(self._list_unread(other))
        if other.restored:
            self._add_restored(other)
        elif other.finished and self._has_same_letters(other) and _has_sent_all_waiting_again(other):
            self._accepted.update(self._list_spans(list_planned_offsets(other.plan)))
        # A replay that started at Waiting shows that no dead letter waited before its start.
        if other.from_waiting and self._has_same_letters(other):
            for part in other.plan.partitions:
                self._left_out[part.partition].update([(0, part.start)], gaps.get(part.partition, NO_OFFSETS))
        # Such a Redrive's offsets count only where going back to them could send a dead letter twice.
        if other.hides_unroutable and not (other.counts.records and self._shares_origin(other)):
            return
        handled = list(self._list_spans(_find_handled(other, gaps)))
        # The offsets include those of other groups' dead letters, and nothing tells which they are.
        if other.counts.foreign and not self._has_same_letters(other):
            self._mixed[other.plan.owner_group or "", other.origins] += handled
            return
        self._passed.update(handled)
        # Warnings only mention replays that have taken dead letters which the topic still contains.
        if any(span.end > self._firsts[span.partition] for span in handled):
            self._takers = sorted([*self._takers, (other.at, _describe_taker(other))], reverse=True)[:_MOST_TAKERS]
            self._taker_count += 1

    def _add_restored(self, other: EarlierReplay) -> None:
        """Account for a replay from before a restore, which has kept only the first waiting offsets."""
        if other.carried is not None:
            reached = other.carried.own if self._has_same_letters(other) else other.carried.common
            self._passed.update(_Span(number, 0, offset) for number, offset in reached.items())
        is_dismissal = not other.plan.destinations
        if self._shares_origin(other) or is_dismissal:
            self._restored[other.at, other.name] = list_planned_offsets(other.plan)

    def find_reached(self) -> dict[int, int]:
        """By partition, the offset before which no dead letter waits; 0 if nothing was read."""
        reached = dict.fromkeys(self._firsts, 0)
        for number, passed in self._merge_passed().items():
            reached[number] = max((end for start, end in passed if start <= self._firsts[number]), default=0)
        return reached

    def find_gaps(self) -> dict[int, OffsetRanges]:
        """The offsets after the first waiting one that don't wait, for the partitions that have some."""
        gaps = {}
        for number, passed in self._merge_passed().items():
            if later := OffsetRanges.of((start, end) for start, end in passed if start > self._firsts[number]):
                gaps[number] = later
        return gaps

    def find_waiting(self, ends: Mapping[int, int]) -> dict[int, OffsetRanges]:
        """The waiting offsets before ``ends``, in each partition."""
        passed = self._merge_passed()
        return {number: OffsetRanges.between(self._firsts[number], ends[number]) - passed[number] for number in passed}

    def _merge_passed(self) -> dict[int, OffsetRanges]:
        # A group's later replays leave out its mixed offsets, even if they no longer know of the other groups.
        mixed = _merge_spans(chain.from_iterable(self._mixed.values()))
        passed = _merge_spans(self._passed)
        return {
            n: passed.get(n, NO_OFFSETS) | (OffsetRanges.of(self._left_out[n]) - mixed.get(n, NO_OFFSETS))
            for n in self._firsts
        }

    def find_earlier_owners(self, offsets: RangesByPartition) -> dict[str, set[str]]:
        """The other groups that have taken their dead letters among these offsets, with their origins at that time."""
        owners: dict[str, set[str]] = {}
        for (group, origins), spans in self._mixed.items():
            if group and _overlaps(offsets, spans):
                owners.setdefault(group, set()).update(origins)
        return owners

    def find_rival_among(self, offsets: RangesByPartition) -> str | None:
        """The name of a ReplayJob that hasn't ended, and has yet to read some of these offsets."""
        return next((name for name, unread in self._unfinished.items() if _overlaps(offsets, unread)), None)

    def list_takers(self) -> list[str]:
        """The latest Redrives and dismissals that have taken dead letters, in words, the newest first."""
        return [text for _, text in self._takers]

    def warn_of_restored(self, planned: RangesByPartition) -> list[ReplayWarning]:
        """A warning if some of the ``planned`` dead letters may wait only because of a restore or a promotion."""
        accepted = _merge_spans(self._accepted)
        doubtful = {number: offsets - accepted.get(number, NO_OFFSETS) for number, offsets in planned.items()}
        names = [
            name
            for (_, name), offsets in sorted(self._restored.items(), reverse=True)
            if any(some & doubtful.get(number, NO_OFFSETS) for number, some in offsets.items())
        ]
        return [warn_of_waiting_again(list(dict.fromkeys(names)))] if names else []

    def warn_of_takers(self, ends: Mapping[int, int]) -> list[ReplayWarning]:
        """A warning that names the takers if no dead letter waits before ``ends``."""
        reached = self.find_reached()
        if not self._takers or any(max(reached[n], self._firsts[n]) < end for n, end in ends.items()):
            return []
        return [warn_of_taken_dead_letters(self.list_takers(), earlier=self._taker_count - len(self._takers))]

    def _list_spans(self, offsets: RangesByPartition) -> Iterator[_Span]:
        for number, ranges in sorted(offsets.items()):
            if number in self._firsts:
                yield from (_Span(number, start, end) for start, end in ranges)

    def _list_unread(self, other: EarlierReplay) -> Iterator[_Span]:
        unread = list_planned_offsets(other.plan)
        if other.known:
            for part in other.plan.partitions:
                unread[part.partition] = unread[part.partition].within(other.copied[part.place], part.end)
        return self._list_spans(unread)

    def _has_same_letters(self, other: EarlierReplay) -> bool:
        """Whether the other replay was about the wanted dead letters, so that it has passed none of them as foreign."""
        sharing = read_sharing_groups(other.plan)
        if sharing is not None and not sharing.own:
            return bool(self._origins) and self._origins <= other.origins
        if sharing is not None and sharing.own == self._group:
            return True
        return self._shares_origin(other) and not (sharing and sharing.list_rivals(self._origins))

    def _shares_origin(self, other: EarlierReplay) -> bool:
        return not self._origins.isdisjoint(other.origins)


def _merge_spans(spans: Iterable[_Span]) -> dict[int, OffsetRanges]:
    ranges = defaultdict(list)
    for number, start, end in spans:
        ranges[number].append((start, end))
    return {number: OffsetRanges.of(some) for number, some in ranges.items()}


def _overlaps(offsets: RangesByPartition, spans: Iterable[_Span]) -> bool:
    return any(offsets.get(number, NO_OFFSETS).within(start, end) for number, start, end in spans)


def _has_sent_all_waiting_again(other: EarlierReplay) -> bool:
    has_selected_all = not is_selective(other.plan, other.counts.filtered)
    return has_selected_all and bool(find_warnings(other.plan, WarningCode.WAITING_AGAIN))


def _find_handled(other: EarlierReplay, gaps: RangesByPartition) -> dict[int, OffsetRanges]:
    """The offsets that a Redrive is known to have handled, or that a dismissal has given up."""
    if not other.known:
        return {}
    plan = other.plan
    if other.finished and other.handled and not plan.destinations:  # the last marker is beyond the dismissal's plan
        return dict(other.handled)
    handled = {}
    for part in plan.partitions:
        offsets = read_handled(plan, other.counts.filtered, other.handled, part)
        end = min(part.end, other.copied[part.place])
        handled[part.partition] = offsets.within(part.start, end) - gaps.get(part.partition, NO_OFFSETS)
    return handled


def _describe_taker(other: EarlierReplay) -> str:
    targets = sorted({route.target for route in other.plan.destinations or ()})
    if not targets:
        letters = format_count(other.plan.offsets, "dead letter")
        return f"ReplayJob {other.name}, which gave up at most {letters} {other.when}"
    sent = format_count(other.counts.records, "record")
    return f"ReplayJob {other.name}, which sent {sent} to {join_some(targets)} {other.when}"


@warning_sentence(WarningCode.WAITING_AGAIN)
def warn_of_waiting_again(jobs: Sequence[str]) -> str:
    """These Redrives and dismissals have handled dead letters that a restore or a promotion has made wait again."""
    return (
        f"this Redrive may send dead letters that {name_items('ReplayJob', jobs)} had already sent or given up, "
        "because they wait again since the cluster was restored or promoted. To leave them out, first give them up "
        "with kubectl sluice group dismiss --only"
    )


@warning_sentence(WarningCode.DEAD_LETTERS_TAKEN)
def warn_of_taken_dead_letters(takers: Sequence[str], earlier: int) -> str:
    """None waits; ``takers`` describe the latest Redrives, and ``earlier`` is the number of the others."""
    more = [format_count(earlier, "earlier Redrive")] if earlier else []
    return f"the dead letters were taken by {', and by '.join([*takers, *more])}"


def list_unsent_warnings(plan: ReplayPlan) -> list[str]:
    """The warnings about dead letters that Kafka has deleted while they were waiting."""
    return list_texts(find_warnings(plan, WarningCode.DELETED_START_SKIPPED))


def name_takers(plan: ReplayPlan) -> str | None:
    """A clause that names the Redrives which took the dead letters, if the plan has found none waiting; else None."""
    return next((warning.text for warning in find_warnings(plan, WarningCode.DEAD_LETTERS_TAKEN)), None)
