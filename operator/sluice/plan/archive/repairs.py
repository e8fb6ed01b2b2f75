"""Damaged records in an archive: the offsets that the writer copies again, and the sentences on their state."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, zip_longest
from typing import Final, NamedTuple

from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.offset_ranges import OffsetRange, subtract_ranges
from sluice.plan.text import format_count, join_some

_MOST_REPAIRS: Final = 5000
"""The writer's Secret has room for so many. The others follow when these are done."""


@dataclass(frozen=True, kw_only=True)
class PartitionDamage:
    """The offsets of a partition that have a ``damaged`` copy.

    Attributes:
        unreadable: those without any sound copy.
        uncopied: those without a sound copy that is later, and so stays at least as long.
        wanted: those of the ``uncopied`` that Kafka still has.
        last_commit: the last commit with a damaged copy.
        copied_in: the last commit with a copy that stands in for a damaged one; 0 if there is none.
    """

    damaged: Sequence[OffsetRange]
    unreadable: Sequence[OffsetRange]
    uncopied: Sequence[OffsetRange]
    wanted: Sequence[OffsetRange]
    last_commit: int
    copied_in: int

    @property
    def lost(self) -> list[OffsetRange]:
        """The offsets that neither the archive nor Kafka has."""
        return subtract_ranges(self.unreadable, self.wanted)

    @property
    def repaired(self) -> list[OffsetRange]:
        """The offsets that have a sound copy, and need no other."""
        return subtract_ranges(self.damaged, [*self.unreadable, *self.wanted])


class Repair(NamedTuple):
    """A request to copy the offsets ``[first, end)`` again, whose copies up to ``commit`` are damaged."""

    first: int
    end: int
    commit: int

    def includes(self, other: Repair) -> bool:
        """Whether a copy that was made for this request also serves the other."""
        return self.first <= other.first and other.end <= self.end and other.commit <= self.commit


def list_repairs(damage: Mapping[PartitionId, PartitionDamage]) -> dict[PartitionId, tuple[Repair, ...]]:
    """The requests for the writer. Of too many, each partition's lowest come first, as Kafka deletes these next."""
    each = ([(place, Repair(*span, its.last_commit)) for span in its.wanted] for place, its in sorted(damage.items()))
    repairs: dict[PartitionId, tuple[Repair, ...]] = {}
    for place, repair in list(filter(None, chain.from_iterable(zip_longest(*each))))[:_MOST_REPAIRS]:
        repairs[place] = (*repairs.get(place, ()), repair)
    return repairs


def choose_repair(wanted: Iterable[Repair], begun: Collection[Repair], *, compacted: bool) -> Repair | None:
    """The next offsets that the writer copies again. The operator's requests lag behind those that it has ``begun``.

    A compacted partition is copied from its start: the new copy may lack the tombstones of keys at lower offsets.
    """
    left = [repair for repair in wanted if not any(earlier.includes(repair) for earlier in begun)]
    if left and compacted:
        return Repair(0, max(repair.end for repair in left), max(repair.commit for repair in left))
    return min(left, default=None)


def is_repaired(damage: Mapping[PartitionId, PartitionDamage]) -> bool:
    """Whether all damaged offsets have a sound copy, and need no other."""
    return not any(its.unreadable or its.wanted for its in damage.values())


def describe_repairs(damage: Mapping[PartitionId, PartitionDamage], names: Mapping[str, str], *, writes: bool) -> str:
    """Sentences on what is lost, is being copied again, and has been. ``writes``: whether the Archive has a writer."""
    lost = _describe_ranges({place: damage[place].lost for place in damage}, names)
    wanted = _describe_ranges({place: damage[place].wanted for place in damage}, names)
    repaired = _describe_ranges({place: damage[place].repaired for place in damage}, names)
    sentences = []
    if lost:
        sentences.append(
            f"Sluice can't repair {lost}, because Kafka no longer has the records or their topic is no longer"
            " archived. Restore the damaged objects from a copy of the bucket, and verify the archive again"
        )
    if wanted and writes:
        sentences.append(f"Kafka still has {wanted}, which the archive writer is copying again")
    elif wanted:
        sentences.append(
            f"Kafka may still have {wanted}. To have them copied again, run the verification on the Archive object"
            " that writes to this bucket"
        )
    if repaired:
        sentences.append(f"Replays and restores read {repaired} from another copy, which is intact")
    return ". ".join(sentences)


def _describe_ranges(ranges: Mapping[PartitionId, Sequence[OffsetRange]], names: Mapping[str, str]) -> str:
    """The number of offsets in some ranges, and the first few ranges; empty if there are none."""
    rows = []
    for place, spans in ranges.items():
        topic = names.get(place.topic_id, place.topic_id)
        rows += [(topic, place.partition, first, end) for first, end in spans]
    if not rows:
        return ""
    offsets = sum(end - first for _, _, first, end in rows)
    places = [f"{first} to {end - 1} of {topic}-{number}" for topic, number, first, end in sorted(rows)]
    return f"{format_count(offsets, 'offset')} ({join_some(places, 3)})"
