"""Finds a standby's partitions that have lost records, even if an aborted transaction has reused their offsets.

A worker notices lost records when a batch gets an offset that was already used. If the worker dies before it commits
that finding, its aborted records fill the gap, and the next worker's batches get plausible offsets again.
"""

from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Final, NamedTuple

from sluice.concurrent_tasks import run_concurrently
from sluice.kafka.records.leader_epochs import LeaderEpochs
from sluice.plan.topic_partition import TopicPartition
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
        async for place, fetched in _fetch_at_ends(target, places, ends):
            if _has_aborted_before(fetched, producer_id, ends[place].offset):
                found.add(place)

    await run_concurrently(*(check(places) for places in target.group(ends)))
    return found


def _has_aborted_before(fetched: FetchedBatches, producer_id: int, offset: int) -> bool:
    return any(aborted.producer_id == producer_id and aborted.first_offset < offset for aborted in fetched.aborted)


async def _fetch_at_ends(
    target: BatchSource, places: Sequence[TopicPartition], ends: Mapping[TopicPartition, CopiedEnd]
) -> AsyncIterator[tuple[TopicPartition, FetchedBatches]]:
    """The batches at the copied end of each partition that has any there."""
    left = {}
    for place in places:
        end = ends[place]
        left[place] = WantedBatches(end.topic_id, place, end.offset, _MARKER_BYTES, LeaderEpochs())
    while left:
        count_before = len(left)
        answers = [answer async for answer in target.read(list(left.values()), _FETCH_BYTES)]
        for place, answer in answers:
            if not isinstance(answer, FetchedBatches):
                del left[place]
            elif answer.records:  # a response includes a larger batch only for its first partition
                del left[place]
                yield place, answer
        if answers and len(left) == count_before:  # compaction has left nothing to read
            return
