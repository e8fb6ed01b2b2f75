"""The state of damaged copies: which offsets have another copy, which the writer can copy again, and which are lost."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final

from sluice.archive.catalog.duplicate_copy_choice import MAX_OFFSET, PartitionCopies, list_ranges
from sluice.archive.catalog.offsets_and_chunks import Catalog
from sluice.plan.archive.commits import Chunk, DamagedCopy, GapCause, PartitionId
from sluice.plan.archive.offset_ranges import OffsetRange, intersect_ranges, join_ranges, subtract_ranges
from sluice.plan.archive.repairs import PartitionDamage

MOST_DAMAGED_COPIES: Final = 20_000
"""Each expiry repeats them."""


def join_damaged(copies: Iterable[DamagedCopy]) -> list[DamagedCopy]:
    """The copies, with those joined that follow each other in offsets and in commits."""
    joined: list[DamagedCopy] = []
    for copy in sorted(copies, key=lambda copy: (copy.place, copy.base, copy.first_commit, copy.first)):
        if joined and (joined[-1].place, joined[-1].base, joined[-1].end) == (copy.place, copy.base, copy.first):
            joined[-1] = joined[-1]._replace(end=copy.end, last_commit=max(copy.last_commit, joined[-1].last_commit))
        else:
            joined.append(copy)
    return joined


async def assess_damage(catalog: Catalog, damaged: Iterable[DamagedCopy]) -> dict[PartitionId, PartitionDamage]:
    """The state of each partition with unexpired copies among ``damaged``. Raises `ArchiveError`."""
    by_place: dict[PartitionId, list[DamagedCopy]] = {}
    for copy in damaged:
        if copy.last_commit >= catalog.amendments.expiry.first_commit_of(copy.place.topic_id):
            by_place.setdefault(copy.place, []).append(copy)
    if not by_place:
        return {}
    in_kafka, states = await _find_followed_offsets(catalog), {}
    cuts = await _find_cuts(catalog, {place.topic_id for place in by_place})
    for place, copies in (await catalog.list_copies(by_place)).items():
        own = replace(copies, damaged=by_place[place])
        states[place] = _assess_partition(own, in_kafka.get(place, (0, 0)), cuts.get(place, MAX_OFFSET))
    return states


async def has_sound_copy(catalog: Catalog, commit: int, chunk: Chunk) -> bool:
    """Whether readers do without a chunk of this commit, since it is recorded as damaged and they have other copies."""
    damaged = [copy for copy in catalog.amendments.expiry.damaged if copy.place == chunk.place]
    own = [copy for copy in damaged if copy.base == chunk.base and copy.first_commit <= commit <= copy.last_commit]
    offsets = [(chunk.first, chunk.end)]
    if subtract_ranges(offsets, [(copy.first, copy.end) for copy in own]):
        return False
    damage = (await assess_damage(catalog, damaged)).get(chunk.place)
    return damage is not None and not intersect_ranges(offsets, damage.unreadable)


async def _find_followed_offsets(catalog: Catalog) -> Mapping[PartitionId, OffsetRange]:
    """The archived offsets that Kafka had at the newest restore point, in the partitions that the writer follows."""
    commit = await catalog.find_point()
    topics = commit.point.topics if commit and commit.point else ()
    starts = {PartitionId(topic.topic_id, n): start for topic in topics for n, start in enumerate(topic.starts)}
    positions = catalog.head.positions if catalog.head else {}
    return {place: (starts.get(place, 0), position.offset) for place, position in positions.items()}


async def _find_cuts(catalog: Catalog, topic_ids: Iterable[str]) -> dict[PartitionId, int]:
    """The lowest offset that each partition has lost in an unclean election."""
    gaps = [gap for topic in topic_ids for extent in (await catalog.extents(topic)).values() for gap in extent.gaps]
    return {gap.place: gap.first for gap in sorted(gaps, reverse=True) if gap.cause is GapCause.REPLACED}


def _list_cut_off_damage(copies: PartitionCopies, cut: int) -> list[OffsetRange]:
    """The damaged offsets from ``cut`` on that the current runs no longer contain.

    Restore points from before an unclean election still read the copies that it has cut off.
    """
    cut_off: list[OffsetRange] = []
    for copy in copies.damaged:
        _, in_runs = replace(copies, damaged=[copy]).split_damaged(copies.runs)
        cut_off += subtract_ranges([(max(copy.first, cut), copy.end)], list_ranges(in_runs))
    return cut_off


def _assess_partition(copies: PartitionCopies, in_kafka: OffsetRange, cut: int) -> PartitionDamage:
    """Work out which damaged offsets of a partition are unreadable, and which the writer should copy again.

    ``in_kafka`` contains the offsets that are still available for a new copy. ``cut`` is the lowest offset that an
    unclean election has replaced, or `MAX_OFFSET`.
    """
    sound, damaged = copies.split_damaged(copies.runs)
    uncopied: list[OffsetRange] = []
    copied_in = 0
    for part in damaged:
        left: Sequence[OffsetRange] = [(part.first, part.end)]
        for other in sound:
            other_ranges = [(other.first, other.end)]
            # ``age`` is a run's index, so a higher one means that the copy was made later.
            if other.age > part.age and intersect_ranges(left, other_ranges):
                left = subtract_ranges(left, other_ranges)
                copied_in = max(copied_in, copies.runs[other.age].last_commit)
        uncopied += left
    cut_off = _list_cut_off_damage(copies, cut)
    return PartitionDamage(
        damaged=join_ranges([*list_ranges(damaged), *cut_off]),
        unreadable=join_ranges([*subtract_ranges(list_ranges(damaged), list_ranges(sound)), *cut_off]),
        uncopied=join_ranges(uncopied),
        wanted=intersect_ranges(uncopied, [in_kafka]),
        last_commit=max(copy.last_commit for copy in copies.damaged),
        copied_in=copied_in,
    )
