"""Compares an archive's points and their restores with what librdkafka reads and has committed."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from bench.archive.scene import BenchRestore
from bench.archive.traffic import MixedTraffic
from harness.replay_checks.checker import differences
from harness.scenarios.kafka import Read, read_topic
from sluice.plan.archive.commits import ArchiveCommit, PartitionId, RestorePoint
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.replay.position.source_target_offset_mapping import translate_bookmark
from sluice.plan.replay.progress import CommittedPosition

CommittedReads = Mapping[TopicPartition, Sequence[Read]]


def read_committed(bootstrap: str, topics: Sequence[str]) -> CommittedReads:
    """The committed records of each partition, in order."""
    reads: dict[TopicPartition, list[Read]] = defaultdict(list)
    for topic in topics:
        for read in read_topic({"bootstrap.servers": bootstrap}, topic):
            reads[TopicPartition(topic, read.partition)].append(read)
    return reads


def list_group_offsets(point: RestorePoint, groups: Sequence[str]) -> dict[tuple[str, str, int], int]:
    """The offsets of these groups at a point, by group, topic and partition."""
    names = {topic.topic_id: topic.name for topic in point.topics}
    return {
        (group, names[place.topic_id], place.partition): offset
        for group in groups
        for place, offset in point.groups.get(group, {}).items()
    }


def check_commits(commits: Sequence[ArchiveCommit], source: CommittedReads, traffic: MixedTraffic) -> Iterator[str]:
    """Violations in the chain: each committed record is in one chunk, and a point follows all of its records."""
    archived: dict[PartitionId, int] = defaultdict(int)
    for before, commit in zip((None, *commits), commits, strict=False):
        if commit.previous != (before.digest if before else ""):
            yield f"commit {commit.number} doesn't follow the one before"
        yield from (f"commit {commit.number} has {gap}" for gap in commit.gaps)
        for chunk in commit.chunks:
            reads = source[TopicPartition(commit.names[chunk.place.topic_id], chunk.place.partition)]
            expected = _count_before(reads, chunk.end) - _count_before(reads, chunk.first)
            if (chunk.first, chunk.records) != (archived[chunk.place], expected):
                yield f"commit {commit.number} has {chunk[:4]} after offset {archived[chunk.place]}, for {expected}"
            archived[chunk.place] = chunk.end
        if (point := commit.point) is None:
            continue
        ends = {(topic.name, n): end for topic in point.topics for n, end in enumerate(topic.ends)}
        starts = {(topic.name, n): start for topic in point.topics for n, start in enumerate(topic.starts)}
        if any(archived[PartitionId(t.topic_id, n)] < end for t in point.topics for n, end in enumerate(t.ends)):
            yield f"the point of commit {commit.number} is ahead of the archive"
        for (group, topic, partition), offset in list_group_offsets(point, traffic.groups).items():
            was_committed = (group, topic, partition, offset) in traffic.offsets
            # A point that ends before an open transaction has earlier offsets. A group that had none gets the start.
            is_set_back = bool(point.held_back) and offset == starts[topic, partition]
            if not (was_committed or is_set_back) or offset > ends[topic, partition]:
                yield f"the point of commit {commit.number} has the wrong offset {offset} in {topic}-{partition}"


def check_restore(
    restore: BenchRestore,
    group_offsets: Mapping[tuple[str, str, int], int],
    positions: Mapping[TopicPartition, CommittedPosition],
    source: CommittedReads,
    target: CommittedReads,
) -> Iterator[str]:
    """Violations in a restore: it has the point's records once and in order, and groups resume at the same record."""
    assignment, title = restore.assignment, f"the restore of commit {restore.commit}"
    for (place, one), bookmarks in zip(restore.slices.items(), assignment.bookmarks, strict=True):
        origin = TopicPartition(assignment.routes[one.topic].source, one.partition)
        expected = source[origin][: _count_before(source[origin], one.end)]
        contents = ({one.partition: [read.content for read in reads]} for reads in (target[place], expected))
        yield from (f"{title}, {origin.topic}, {difference}" for difference in differences(*contents))
        for (group, *at), offset in group_offsets.items():
            if tuple(at) == origin:
                resumes_at = translate_bookmark(bookmarks, positions[place].bookmarks, offset) or 0
                if (moved := _count_before(target[place], resumes_at) - _count_before(expected, offset)) != 0:
                    yield f"{title} moves group {group} by {moved} records in {origin}"


def _count_before(reads: Sequence[Read], offset: int) -> int:
    return bisect_left(reads, offset, key=lambda read: read.offset)
