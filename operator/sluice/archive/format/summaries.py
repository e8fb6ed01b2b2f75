"""Summaries: an index of the commits, so that a reader doesn't have to fetch each of them.

A summary of level 1 covers 64 commits, one of level 2 covers 64 summaries of level 1, and so on. For example,
`cover_commits` describes the commits 1 to 4,162 with four objects: one summary of level 2 (1 to 4,096), one of level 1
(up to 4,160), and two commits.

A summary stays small because it joins consecutive chunks into a `ChunkRun`. A partition that is archived without
interruption has a single run of first copies, however many commits there are. Readers decide on runs
(`duplicate_copy_choice`), and fetch only the commits that contain the chosen chunks.

Summaries contain nothing that isn't in the commits, so a missing or damaged one is replaced by reading its parts.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from typing import Any, NamedTuple

from sluice.archive.format.chain import FAN_OUT, commit_name, refuse_broken_link, summary_name
from sluice.archive.format.documents import (
    IndexTable,
    decode_gaps,
    encode_gaps,
    new_tuple,
    number_rows,
    read_topic_ids,
    require_type,
)
from sluice.archive.keys.sealing import Document
from sluice.plan.archive.commits import ArchiveCommit, Gap, GapCause, PartitionId


class CommitBlock(NamedTuple):
    """The 64 ** ``level`` commits that end with ``last``. At level 0 it is one commit."""

    level: int
    last: int

    @property
    def name(self) -> str:
        """The name of its object."""
        return summary_name(self.level, self.last) if self.level else commit_name(self.last)

    def split(self) -> list[CommitBlock]:
        """Its parts, in order."""
        step = FAN_OUT ** (self.level - 1)
        return [CommitBlock(self.level - 1, self.last - step * back) for back in reversed(range(FAN_OUT))]


def cover_commits(first: int, last: int) -> Iterator[CommitBlock]:
    """The fewest blocks that have exactly the commits from ``first`` to ``last``."""
    done = first - 1
    while done < last:
        level = 0
        while done % FAN_OUT ** (level + 1) == 0 and done + FAN_OUT ** (level + 1) <= last:
            level += 1
        done += FAN_OUT**level
        yield CommitBlock(level, done)


class ChunkRun(NamedTuple):
    """Chunks of a partition that are consecutive in their offsets, and in the order of their commits.

    Either all of them are bases (``base`` is 1) or none is. A run is ``closed`` if an unclean election happened after
    it. It is then never extended, because the following offsets belong to another history.
    """

    first: int
    end: int
    base: int
    first_commit: int
    last_commit: int
    records: int
    size: int
    min_ms: int
    max_ms: int
    closed: int = 0

    def clip(self, first: int, end: int) -> ChunkRun:
        """A part of it, with its share of records and bytes."""
        part, whole = end - first, self.end - self.first
        return self._replace(first=first, end=end, records=self.records * part // whole, size=self.size * part // whole)


class PartitionSummary(NamedTuple):
    """A partition's runs and gaps in a range of commits, oldest first, and its last position.

    ``cut`` is the lowest offset that an unclean election in this range has replaced. Chunks of earlier commits are only
    valid below it. ``offset`` and ``cut`` are -1 if there is none.
    """

    offset: int = -1
    epoch: int = -1
    cut: int = -1
    runs: tuple[ChunkRun, ...] = ()
    gaps: tuple[Gap, ...] = ()

    def join(self, later: PartitionSummary) -> PartitionSummary:
        """The summary of both ranges of commits."""
        cut = self.cut
        runs = self.runs
        gaps = self.gaps
        if later.cut >= 0:
            cut = later.cut if cut < 0 else min(cut, later.cut)
            runs = _cut_runs(runs, later.cut)
            gaps = _cut_gaps(gaps, later.cut)
        for run in later.runs:
            runs = append_run(runs, run)
        for gap in later.gaps:
            gaps = _append_gap(gaps, gap)
        position = later if later.offset >= 0 else self
        return PartitionSummary(position.offset, position.epoch, cut, runs, gaps)


def append_run(runs: tuple[ChunkRun, ...], run: ChunkRun) -> tuple[ChunkRun, ...]:
    """Return ``runs`` with a later run added. If it continues an earlier run of the same kind, the two are joined.

    A run is a series of chunks with consecutive offsets. Its ``base`` is 1 for a full copy and 0 for a first copy. A
    ``closed`` run is never extended, because an unclean election followed it.
    """
    for index in reversed(range(len(runs))):
        first, end, base, first_commit, _, records, size, min_ms, max_ms, closed = runs[index]
        if base != run.base and (end <= run.first or run.end <= first):
            continue
        # Joining moves the new run back in the list. It must not pass another copy of its offsets, because readers
        # take the order of the runs as the age of the copies.
        if base != run.base or closed or end != run.first:
            break
        # The earliest timestamp of a run without records doesn't count.
        if not records:
            min_ms = run.min_ms
        elif run.records:
            min_ms = min(min_ms, run.min_ms)
        max_ms = max(max_ms, run.max_ms)
        records += run.records
        size += run.size
        joined = ChunkRun(
            first, run.end, base, first_commit, run.last_commit, records, size, min_ms, max_ms, run.closed
        )
        return (*runs[:index], joined, *runs[index + 1 :])
    return (*runs, run)


def _append_gap(gaps: tuple[Gap, ...], gap: Gap) -> tuple[Gap, ...]:
    if gaps and gaps[-1].end == gap.first and gaps[-1].cause is gap.cause is not GapCause.REPLACED:
        return (*gaps[:-1], gap._replace(first=gaps[-1].first))
    return (*gaps, gap)


class ArchivedTopic(NamedTuple):
    """One incarnation of a topic: the first and last commit that follow it, with their times.

    ``timeline`` is that of the last one. Its chunks have keys from ``first_day`` to ``last_day``, which are empty
    if it has no chunks.
    """

    topic_id: str
    name: str
    partitions: int
    timeline: int
    first_commit: int
    last_commit: int
    first_ms: int
    last_ms: int
    first_day: str
    last_day: str

    def join(self, later: ArchivedTopic) -> ArchivedTopic:
        """The topic in both ranges of commits."""
        return later._replace(
            name=later.name or self.name,
            partitions=max(self.partitions, later.partitions),
            first_commit=self.first_commit,
            first_ms=self.first_ms,
            first_day=min(self.first_day or later.first_day, later.first_day or self.first_day),
            last_day=max(self.last_day, later.last_day),
        )


@dataclass(kw_only=True)
class CommitSummary:
    """A range of commits that ends with ``last``, or none if that is 0.

    Attributes:
        previous: the hash that its first commit names. ``digest`` is the hash of its last.
        latest_ms: the latest time of a commit.
        point_ms: the earliest time of a restore point, if it has one.
        tails: the ids of the topics with records in the tail of a restore point. Release 0.4.0 leaves them out,
            which doesn't make its summaries damaged.
        runs: in a summary that was just read, the runs of all partitions. They are quicker to decode and search.
        cut_places: likewise, the partitions with an unclean election. Their runs lack the chunks that it has cut off.
    """

    last: int = 0
    previous: str = ""
    digest: str = ""
    latest_ms: int = 0
    point_ms: int | None = None
    topics: dict[str, ArchivedTopic] = field(default_factory=dict)
    partitions: dict[PartitionId, PartitionSummary] = field(default_factory=dict)
    runs: Sequence[tuple[PartitionId, ChunkRun]] = field(default=(), compare=False)
    cut_places: Sequence[PartitionId] = field(default=(), compare=False)
    tails: frozenset[str] = field(default=frozenset(), compare=False)

    def add(self, later: CommitSummary) -> None:
        """Extend it by the commits that follow. Raises `DamagedArchiveError` if their hashes don't."""
        if not self.last:
            self.previous = later.previous
        elif later.previous != self.digest:
            raise refuse_broken_link(commit_name(self.last + 1))
        self.last, self.digest, self.latest_ms = later.last, later.digest, max(self.latest_ms, later.latest_ms)
        self.point_ms = min((time for time in (self.point_ms, later.point_ms) if time is not None), default=None)
        self.tails |= later.tails
        for topic_id, topic in later.topics.items():
            self.topics[topic_id] = self.topics[topic_id].join(topic) if topic_id in self.topics else topic
        for place, partition in later.partitions.items():
            self.partitions[place] = self.partitions[place].join(partition) if place in self.partitions else partition


def summarize_commit(commit: ArchiveCommit) -> CommitSummary:
    """The summary of one commit."""
    partitions = _summarize_partitions(commit)
    point = commit.point
    tails: frozenset[str] = frozenset()
    if point and point.tail:
        tails = frozenset(chunk.place.topic_id for chunk in point.tail.chunks)
    return CommitSummary(
        last=commit.number,
        previous=commit.previous,
        digest=commit.digest,
        latest_ms=commit.time_ms,
        point_ms=point.time_ms if point else None,
        topics=_summarize_topics(commit, partitions),
        partitions=partitions,
        tails=tails,
    )


def _cut_runs(runs: Iterable[ChunkRun], cut: int) -> tuple[ChunkRun, ...]:
    """The parts of runs below the offset ``cut``, marked as closed."""
    clipped = (run.clip(run.first, min(run.end, cut)) for run in runs if run.first < cut)
    return tuple(run._replace(closed=1) for run in clipped)


def _cut_gaps(gaps: Iterable[Gap], cut: int) -> tuple[Gap, ...]:
    """The parts of gaps below the offset ``cut``. Gaps for replaced offsets remain as they are."""
    kept = []
    for gap in gaps:
        if gap.cause is GapCause.REPLACED:
            kept.append(gap)
        elif gap.first < cut:
            kept.append(gap._replace(end=min(gap.end, cut)))
    return tuple(kept)


def _collect_runs(commit: ArchiveCommit) -> dict[PartitionId, tuple[ChunkRun, ...]]:
    """The chunks of a commit, joined into the runs of each partition."""
    number = commit.number
    runs: dict[PartitionId, tuple[ChunkRun, ...]] = {}
    chunks = sorted(commit.chunks, key=attrgetter("base", "first"))
    for place, first, end, records, min_ms, max_ms, _, _, _, _, size, base in chunks:
        run = ChunkRun(first, end, int(base), number, number, records, size, min_ms, max_ms)
        earlier = runs.get(place, ())
        runs[place] = append_run(earlier, run) if first < end else earlier
    return runs


def _summarize_partitions(commit: ArchiveCommit) -> dict[PartitionId, PartitionSummary]:
    """Return each partition's position, runs of chunks and gaps in one commit.

    A partition's ``cut`` is the lowest offset that an unclean election has replaced, or -1.
    """
    runs = _collect_runs(commit)
    partitions = {
        place: PartitionSummary(position.offset, position.epoch, -1, runs.pop(place, ()))
        for place, position in commit.positions.items()
    }
    for place, unfollowed in runs.items():  # the remaining runs belong to partitions without a position
        partitions[place] = PartitionSummary(runs=unfollowed)
    for gap in commit.gaps:
        partition = partitions.get(gap.place, PartitionSummary())
        is_cut_earlier = 0 <= partition.cut <= gap.first
        if gap.cause is GapCause.REPLACED and not is_cut_earlier:
            partition = partition._replace(cut=gap.first)
        partitions[gap.place] = partition._replace(gaps=_append_gap(partition.gaps, gap))
    return partitions


def _summarize_topics(commit: ArchiveCommit, places: Iterable[PartitionId]) -> dict[str, ArchivedTopic]:
    """Return the topics of the partitions ``places`` in one commit, with the first and last day of their keys."""
    # In each of these three dictionaries, the last entry for a topic replaces the earlier ones.
    counts = {topic_id: partition + 1 for topic_id, partition in sorted(places)}
    keys = sorted({chunk.key for chunk in commit.chunks})
    first_days = {key.topic_id: key.day for key in reversed(keys)}
    last_days = {key.topic_id: key.day for key in keys}
    topics = {}
    for topic_id, count in counts.items():
        name = commit.names.get(topic_id, "")
        commit_range = commit.number, commit.number
        time_range = commit.time_ms, commit.time_ms
        day_range = first_days.get(topic_id, ""), last_days.get(topic_id, "")
        topics[topic_id] = ArchivedTopic(topic_id, name, count, commit.timeline, *commit_range, *time_range, *day_range)
    return topics


def encode_summary(summary: CommitSummary) -> Document:
    """A summary as JSON."""
    topics: IndexTable[str] = IndexTable()
    # Rows refer to a topic by its index in the list "topics", which therefore has to be written last.
    partitions = [(topics[topic_id], number, each) for (topic_id, number), each in summary.partitions.items()]
    document: dict[str, Any] = {
        "last": summary.last,
        "previous": summary.previous,
        "digest": summary.digest,
        "latest_ms": summary.latest_ms,
        "point_ms": summary.point_ms,
        "followed": [(topics[topic.topic_id], *topic[1:]) for topic in summary.topics.values()],
        "partitions": [(topic, number, each.offset, each.epoch, each.cut) for topic, number, each in partitions],
        "runs": [(topic, number, *run) for topic, number, each in partitions for run in each.runs],
        "gaps": encode_gaps((gap for _, _, each in partitions for gap in each.gaps), topics),
    }
    if summary.tails:
        document["tails"] = [topics[topic_id] for topic_id in sorted(summary.tails)]
    document["topics"] = list(topics)
    return document


def decode_summary(document: Document, wanted: Container[str] | None = None, *, whole: bool = True) -> CommitSummary:
    """The reverse of `encode_summary`; with ``wanted``, only for these topic ids."""
    topics = read_topic_ids(document)
    if wanted is not None:
        topics = {index: topic_id for index, topic_id in topics.items() if topic_id in wanted}
    runs = _decode_runs(document["runs"], topics)
    partitions = _decode_partitions(document, topics, runs) if whole else {}
    return CommitSummary(
        topics=_decode_followed(document["followed"], topics),
        previous=require_type(str, document["previous"]),
        digest=require_type(str, document["digest"]),
        point_ms=None if document["point_ms"] is None else require_type(int, document["point_ms"]),
        latest_ms=require_type(int, document["latest_ms"]),
        cut_places=_list_cut_places(document["partitions"], topics),
        last=require_type(int, document["last"]),
        tails=frozenset(topics[index] for index in document.get("tails", ()) if index in topics),
        partitions=partitions,
        runs=runs,
    )


def _decode_runs(rows: object, topics: Mapping[int, str]) -> list[tuple[PartitionId, ChunkRun]]:
    runs = []
    for row in number_rows(rows):
        topic, partition, first, end, base, first_commit, last_commit, records, size, min_ms, max_ms, closed = row
        if topic in topics and first < end:
            place = new_tuple(PartitionId, (topics[topic], partition))
            values = first, end, base, first_commit, last_commit, records, size, min_ms, max_ms, closed
            runs.append((place, new_tuple(ChunkRun, values)))
    return runs


def _decode_followed(rows: Iterable[Any], topics: Mapping[int, str]) -> dict[str, ArchivedTopic]:
    followed = {}
    for topic, name, *numbers, first_day, last_day in rows:
        if topic not in topics:
            continue
        days = require_type(str, first_day), require_type(str, last_day)
        values = topics[topic], require_type(str, name), *number_rows([numbers])[0], *days
        followed[topics[topic]] = ArchivedTopic._make(values)
    return followed


def _list_cut_places(rows: Iterable[Any], topics: Mapping[int, str]) -> list[PartitionId]:
    return [
        PartitionId(topics[topic], partition) for topic, partition, _, _, cut in rows if cut >= 0 and topic in topics
    ]


def _decode_partitions(
    document: Document, topics: Mapping[int, str], all_runs: Sequence[tuple[PartitionId, ChunkRun]]
) -> dict[PartitionId, PartitionSummary]:
    runs: dict[PartitionId, list[ChunkRun]] = {}
    for place, run in all_runs:
        runs.setdefault(place, []).append(run)
    gaps: dict[PartitionId, list[Gap]] = {}
    for gap in decode_gaps(document["gaps"], read_topic_ids(document)):
        gaps.setdefault(gap.place, []).append(gap)
    partitions = {}
    for t, p, offset, epoch, cut in number_rows(document["partitions"]):
        if t in topics:
            place = PartitionId(topics[t], p)
            own_runs, own_gaps = tuple(runs.get(place, ())), tuple(gaps.get(place, ()))
            partitions[place] = PartitionSummary(offset, epoch, cut, own_runs, own_gaps)
    return partitions
