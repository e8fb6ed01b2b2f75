"""Finds partitions of a standby that have lost records, after an aborted transaction has taken their offsets.

A worker notices lost records when a batch gets an offset that was already used. If the worker dies before it commits
that finding, its aborted records fill the gap, and the next worker's batches get plausible offsets again.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.plan.kafka_types import TopicPartition
from sluice.worker.source import BatchSource, FetchedBatches, WantedBatches

_MARKER_BYTES: Final = 128
"""In an intact partition, a commit marker follows the last copied record, so one request can check all partitions."""
_FETCH_BYTES: Final = 4 * 1024 * 1024


class CopiedEnd(NamedTuple):
    """The standby's offset after the last committed record of a partition."""

    topic_id: str
    offset: int


async def find_overwritten_targets(
    target: BatchSource, ends: Mapping[TopicPartition, CopiedEnd], producer_id: int
) -> set[TopicPartition]:
    """The partitions in which an aborted transaction of the producer starts before the end, and continues to it."""
    found: set[TopicPartition] = set()

    async def check(places: Sequence[TopicPartition]) -> None:
        left = {
            at: WantedBatches(ends[at].topic_id, at, ends[at].offset, _MARKER_BYTES, LeaderEpochs()) for at in places
        }
        while before := len(left):
            answers = [each async for each in target.read(list(left.values()), _FETCH_BYTES)]
            for place, answer in answers:
                if not isinstance(answer, FetchedBatches):
                    del left[place]
                elif answer.records:  # a response includes a larger batch only for its first partition
                    end = left.pop(place).offset
                    if any(each.producer_id == producer_id and each.first_offset < end for each in answer.aborted):
                        found.add(place)
            if answers and len(left) == before:  # compaction has left nothing to read
                return

    await run_concurrently(*(check(places) for places in target.group(ends)))
    return found
