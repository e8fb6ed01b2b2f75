"""The writer's schedule of full copies, run over years against a model of a topic in which an offset is one byte."""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from sluice.plan.archive.commits import ArchiveCommit, ArchivePosition, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.full_copy_schedule import FullCopySchedule
from sluice.plan.archive.writer_full_copy_decisions import has_open_base

DAY_MS = 86_400_000
_CHUNK_BYTES = 1024 * 1024
_CHUNK_COST = 50
"""A chunk's authentication tag, and its row in a commit."""
_TOPIC_ID = "modelled"


@dataclass
class ModelledPartition:
    """A log whose first ``fixed`` bytes are never updated. Later records update a table of ``updated`` bytes in turn.

    The segments and the cleaner have Kafka's default settings. ``count_written`` returns the bytes of a step, and
    ``may_clean`` whether the cleaner works, both by the step's time.
    """

    count_written: Callable[[int], int]
    fixed: int = 0
    updated: float = math.inf
    segment_ms: int = 7 * DAY_MS
    segment_bytes: int = 1024**3
    dirty_ratio: float = 0.5
    may_clean: Callable[[int], bool] = lambda _: True
    rolled_ms: int = 0
    end: int = 0
    _rolled_at: int = 0
    _cleaned_to: int = 0

    def pass_step(self, now_ms: int) -> int:
        """Write and clean. Return the bytes that were written."""
        written = self.count_written(now_ms) + max(0, self.fixed - self.end)
        self.end += written
        is_full = self.end - self._rolled_at >= self.segment_bytes
        if written and (is_full or now_ms - self.rolled_ms >= self.segment_ms):
            self._rolled_at = self.end
            self.rolled_ms = now_ms
        dirty = self._rolled_at - self._cleaned_to
        if self.may_clean(now_ms) and dirty > self.dirty_ratio * self.measure_below(self._rolled_at):
            self._cleaned_to = self._rolled_at
        return written

    def measure_below(self, offset: int) -> int:
        """The bytes that Kafka has before an offset."""
        removed_to = int(max(self.fixed, self._cleaned_to - self.updated))
        return min(offset, self.fixed) + max(0, offset - removed_to)


class ModelledStep(NamedTuple):
    """The bytes that a step has added to the bucket, and each partition's archived end and the end of its new copy."""

    time_ms: int
    stored: int
    ends: Sequence[int]
    copied_ends: Sequence[int]
    copied_bytes: int


def run_schedule(
    partitions: Sequence[ModelledPartition],
    policy: str,
    keep_ms: int,
    step_ms: int,
    *,
    has_sizes: bool = True,
    count_other_bytes: Callable[[int], int] = lambda _: 0,
) -> Iterator[ModelledStep]:
    """Archive the topic without end. Without sizes, the writer makes only the rounds of full copies.

    ``count_other_bytes`` returns the size of a step's commits and other topics, by its time.
    """
    schedule = FullCopySchedule(
        ArchiveCommit(number=1, previous="", writer="model", time_ms=0, timeline=1, kafka_id="kafka"), keep_ms // 1000
    )
    places = [PartitionId(_TOPIC_ID, number) for number in range(len(partitions))]
    positions = dict.fromkeys(places, ArchivePosition(0, 0))
    now_ms = 0
    while True:
        now_ms += step_ms
        stored = count_other_bytes(now_ms)
        schedule.spare_bytes += stored
        for place, partition in zip(places, partitions, strict=True):
            if written := partition.pass_step(now_ms):
                stored += _add_chunk_costs(written)
                positions[place] = positions[place]._replace(offset=partition.end)
                if "compact" in policy:
                    schedule.count_chunk(_TOPIC_ID, written, now_ms)
        ends = [partition.end for partition in partitions]
        sizes = [partition.measure_below(partition.end) for partition in partitions] if has_sizes else []
        topic = TopicAtPoint(
            topic_id=_TOPIC_ID,
            name="table",
            replicas=1,
            config={"cleanup.policy": policy},
            starts=[0] * len(ends),
            ends=ends,
            sizes=sizes,
        )
        positions |= schedule.begin_bases(positions, now_ms, RestorePoint(time_ms=now_ms, topics=[topic], groups={}))
        copied_ends = [0] * len(places)
        copied_bytes = 0
        for place, position in positions.items():
            if has_open_base(position):
                size = partitions[place.partition].measure_below(position.base_end)
                copied_ends[place.partition] = position.base_end
                copied_bytes += size
                stored += _add_chunk_costs(size)
                positions[place] = position._replace(base_offset=position.base_end)
        yield ModelledStep(now_ms, stored, ends, copied_ends, copied_bytes)


def _add_chunk_costs(size: int) -> int:
    return size + _CHUNK_COST * (1 + size // _CHUNK_BYTES)
