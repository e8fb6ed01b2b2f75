"""Schedules full copies (*bases*): in regular rounds, and earlier for compacted topics with a long history.

`writer_full_copy_decisions` explains bases and their rounds. With rounds alone, a restore reads up to 0.9 * ``keep`` of
first copies, although most records of a compacted topic are superseded. An *early base* copies all that Kafka has of
the topic, so that a restore of a later point reads nothing from before it.

**The bucket's largest size at most doubles.** An early base is at most as large as the topic in Kafka, and twice that
size pays for it. The topic's own first copies pay first. A large table with few updates also needs *spare bytes*, which
are the commits and the first copies of topics without compaction. Each byte pays only once, and only until the second
round after it. So the early bases in the bucket are at most half as large as the bytes that have paid for them. Those
bytes are in the bucket too, except for some that precede the oldest early base. These span less than ``keep``, so they
have all been in the bucket together. An early base also takes the place of the next round, which would otherwise copy
more than it does without early bases.

**No deleted key returns.** A base that takes longer than ``delete.retention.ms`` may contain a value without its
tombstone, so an early base stops before that. The part that it has copied is valid (see `duplicate_copy_choice`).

The counts are part of each commit. If a writer finds none, as after release 0.4.0, it starts to count from zero.
"""

from collections.abc import Container, Mapping
from typing import Final, NamedTuple

from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, PartitionId, RestorePoint, TopicHistory
from sluice.plan.archive.writer_full_copy_decisions import (
    DEFAULT_DELETE_RETENTION_MS,
    begin_base,
    has_open_base,
    is_base_round_due,
)

HISTORY_FOR_A_BYTE: Final = 2
"""The archived bytes that pay for one byte of an early base."""
MANY_CHUNKS: Final = 10
MANY_CHUNKS_PAUSE_MS: Final = 5 * 86_400_000
MANY_BYTES: Final = 1024 * 1024 * 1024
MANY_BYTES_PAUSE_MS: Final = 86_400_000
"""A history is long if it has so many chunks or bytes for each partition, and the pause has passed since it began."""
LARGE_TABLE_BYTES_FOR_A_CHUNK: Final = 16 * 1024
LARGE_TABLE_PAUSE_MS: Final = 30 * 86_400_000
"""A history that needs spare bytes must also have a chunk for so many bytes of the table, and last for this time."""
MOST_RUNS: Final = 200_000
"""Every reader keeps a run of about 350 bytes in memory for each base of each partition.

With many compacted partitions, the pauses grow so that their early bases add at most so many runs. Topics with
`MANY_BYTES` don't have to wait for that, because each of their runs stands for a gigabyte in the bucket.
"""
_LEAST_DELETE_RETENTION_MS: Final = 60_000
"""The writer looks at Kafka too rarely to stop a base within a shorter time."""


class CompactedSize(NamedTuple):
    """The bytes of a compacted topic in Kafka, and the number of its partitions that have records."""

    size: int
    partitions: int


def count_unpaid_bytes(history: TopicHistory, in_kafka: CompactedSize) -> int:
    """Return the spare bytes that an early base needs besides the topic's own history."""
    return max(0, HISTORY_FOR_A_BYTE * in_kafka.size - history.size)


def is_history_long(history: TopicHistory, in_kafka: CompactedSize, now_ms: int, least_pause_ms: int) -> bool:
    """Return whether a compacted topic has enough archived history to be worth a full copy ahead of schedule.

    ``history`` counts what was archived since the topic's last full copy, and ``in_kafka`` is the topic's current size.
    ``least_pause_ms`` limits how often a large number of chunks may cause a copy.
    """
    age_ms = now_ms - history.since_ms
    has_many_chunks = history.chunks >= MANY_CHUNKS * in_kafka.partitions and age_ms >= least_pause_ms
    # The history is less than twice the topic's size, so a copy is expensive and has stricter conditions.
    if count_unpaid_bytes(history, in_kafka):
        outweighs_table = history.chunks * LARGE_TABLE_BYTES_FOR_A_CHUNK >= in_kafka.size
        return has_many_chunks and outweighs_table and age_ms >= LARGE_TABLE_PAUSE_MS
    if history.size >= MANY_BYTES * in_kafka.partitions and age_ms >= MANY_BYTES_PAUSE_MS:
        return True
    return has_many_chunks and age_ms >= MANY_CHUNKS_PAUSE_MS


def measure_compacted_topics(point: RestorePoint, keep_seconds: int) -> dict[str, CompactedSize]:
    """Return the sizes of the topics that may get an early base, by id. Without a size, its cost would be unknown."""
    found = {}
    for topic in point.topics:
        config = {**(point.defaults or {}), **topic.config}
        if not topic.sizes or not _is_kept_by_compaction(config, keep_seconds):
            continue
        if int(config.get("delete.retention.ms", DEFAULT_DELETE_RETENTION_MS)) < _LEAST_DELETE_RETENTION_MS:
            continue
        sizes = [size for size, start, end in zip(topic.sizes, topic.starts, topic.ends, strict=True) if start < end]
        if sizes and min(sizes) > 0:  # records take room, so 0 isn't their true size
            found[topic.topic_id] = CompactedSize(sum(sizes), len(sizes))
    return found


def _is_kept_by_compaction(config: Mapping[str, str], keep_seconds: int) -> bool:
    """Return whether a topic is compacted, and has no retention that is shorter than ``keep``.

    Such a retention limits the history that a restore reads. Bases would also make the oldest restore points
    incomplete, because they can't be kept for as long as first copies (see `retention_beyond_keep`).
    """
    policy = config.get("cleanup.policy", "")
    if "compact" not in policy:
        return False
    if "delete" not in policy:
        return True
    retention_ms = int(config.get("retention.ms", "0"))
    return retention_ms < 0 or retention_ms >= keep_seconds * 1000


class FullCopySchedule:
    """Continues from a commit. The next commit stores ``round_ms``, ``histories`` and ``spare_bytes``."""

    def __init__(self, head: ArchiveCommit, keep_seconds: int) -> None:
        self.round_ms = head.base_ms
        self.histories = dict(head.histories)
        self.spare_bytes = head.spare_bytes
        self._keep_seconds = keep_seconds

    def count_chunk(self, topic_id: str, size: int, now_ms: int) -> None:
        """Add a first copy to the history of a compacted topic."""
        history = self.histories.get(topic_id) or TopicHistory(now_ms)
        self.histories[topic_id] = history._replace(size=history.size + size, chunks=history.chunks + 1)

    def keep_only(self, topic_ids: Container[str]) -> None:
        """Forget the histories of other topics, which the writer no longer follows."""
        self.histories = {topic_id: history for topic_id, history in self.histories.items() if topic_id in topic_ids}

    def stop_slow_bases(
        self, positions: Mapping[PartitionId, ArchivePosition], now_ms: int, delete_retentions: Mapping[str, int]
    ) -> dict[PartitionId, ArchivePosition]:
        """Stop the early full copies (*bases*) that have run for half of their topic's ``delete.retention.ms``.

        A slower copy could contain a value but miss its tombstone, so that a restore would bring back a deleted key.
        Return the new positions of the stopped partitions, whose copies now end at the offset that they have reached.
        """
        overdue = {
            topic_id
            for topic_id, history in self.histories.items()
            if history.follows_base
            and history.since_ms > self.round_ms  # otherwise the open bases may be those of the round
            and now_ms - history.since_ms > delete_retentions.get(topic_id, DEFAULT_DELETE_RETENTION_MS) // 2
        }
        return {
            place: position._replace(base_end=position.base_offset)
            for place, position in positions.items()
            if place.topic_id in overdue and has_open_base(position) and position.base_end == position.base_mark
        }

    def begin_bases(
        self, positions: Mapping[PartitionId, ArchivePosition], now_ms: int, point: RestorePoint | None
    ) -> dict[PartitionId, ArchivePosition]:
        """Start the full copies (*bases*) that are due, and return the new positions of their partitions.

        A regular round covers all partitions. Between rounds, only compacted topics with a long history are copied,
        from their start to the offset that the archive has reached. The restore point ``point`` provides their sizes.
        """
        if is_base_round_due(self.round_ms, now_ms, self._keep_seconds):
            return self._begin_round(positions, now_ms)
        if point is None or not self.histories:
            return {}
        due = self._pay_for_early_bases(point, now_ms)
        return {
            place: position._replace(base_offset=0, base_end=position.offset, base_mark=position.offset)
            for place, position in positions.items()
            if place.topic_id in due and not has_open_base(position)
        }

    def _pay_for_early_bases(self, point: RestorePoint, now_ms: int) -> set[str]:
        """Choose the compacted topics that get a full copy ahead of schedule, and return their ids.

        To limit the bucket's size, twice as many bytes must have been archived as a copy adds. If the topic's own
        history is too small for that, the rest is deducted from ``spare_bytes``. The oldest history is served first,
        and the history of each chosen topic restarts.
        """
        sizes = measure_compacted_topics(point, self._keep_seconds)
        candidates = [topic_id for topic_id in sizes if topic_id in self.histories]
        partitions = sum(sizes[topic_id].partitions for topic_id in candidates)
        least_pause_ms = self._keep_seconds * 1000 * partitions // MOST_RUNS
        due = set()
        for topic_id in sorted(candidates, key=lambda topic_id: self.histories[topic_id].since_ms):
            history = self.histories[topic_id]
            unpaid = count_unpaid_bytes(history, sizes[topic_id])
            if unpaid <= self.spare_bytes and is_history_long(history, sizes[topic_id], now_ms, least_pause_ms):
                self.spare_bytes -= unpaid
                self.histories[topic_id] = TopicHistory(now_ms, follows_base=True)
                due.add(topic_id)
        return due

    def _begin_round(
        self, positions: Mapping[PartitionId, ArchivePosition], now_ms: int
    ) -> dict[PartitionId, ArchivePosition]:
        """Start a regular round of full copies (*bases*), and return the new position of every partition.

        A topic that got an early full copy since the previous round isn't copied again, because that copy lasts until
        the next round. Only such topics keep their entry in ``histories``.
        """
        self.round_ms = now_ms
        self.spare_bytes = 0
        self.histories = {
            topic_id: history
            for topic_id, history in self.histories.items()
            if history.follows_base and not is_base_round_due(history.since_ms, now_ms, self._keep_seconds)
        }
        begun = {}
        for place, position in positions.items():
            # `base_mark` is the offset up to which this round would copy. An early copy hasn't reached it if the copy
            # was stopped, or if the partition was busy with another one.
            has_copied_to_mark = position.base_offset >= position.base_end == position.base_mark
            if place.topic_id in self.histories and has_copied_to_mark:
                begun[place] = position._replace(base_mark=position.offset)
            else:
                begun[place] = begin_base(position)
        return begun
