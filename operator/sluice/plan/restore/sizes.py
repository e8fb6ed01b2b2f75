"""Estimates a restored topic's size from its bytes in the archive, and from its size in the original cluster."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from sluice.plan.archive.commits import PartitionId, TopicAtPoint

_CERTAIN_PERCENT: Final = 10
"""A size remains certain enough to refuse a restore if unread records add at most so much to it."""


class ArchivedBytes(NamedTuple):
    """The stored bytes of a partition's range.

    The catalog counts bytes for long runs of offsets, so the size of a part of one is an estimate.
    """

    size: int
    is_exact: bool


class ExpectedSizes(NamedTuple):
    """The bytes of one replica of each partition. No restore is refused by a size that ``is_estimated``."""

    sizes: list[int]
    is_estimated: bool


def expect_sizes(
    topic: TopicAtPoint,
    archived: Mapping[int, ArchivedBytes],
    first_unread: Mapping[PartitionId, int],
    *,
    is_compacted: bool,
    had_less_on_disk: bool,
) -> ExpectedSizes:
    """The sizes of a topic's partitions after a restore. ``archived`` has those with records, by number.

    The archive has a compacted topic's whole history, of which workers leave out superseded records. Kafka's size
    includes aborted records, and deleted ones in the oldest segment. It is no limit if Kafka ``had_less_on_disk`` than
    is restored: records were only in tiered storage, or the cleaner had removed some that workers don't leave out.

    From a group's ``first_unread`` offset on, workers leave out nothing, which adds up to Kafka's size again.
    """
    in_kafka = () if had_less_on_disk else topic.sizes
    sizes, is_estimated = [], False
    for number in range(len(topic.ends)):
        size, is_exact = archived.get(number, (0, True))
        if size and (is_compacted or not is_exact):
            # The archived bytes may be too many. Kafka's size limits them, and without it they are an estimate.
            size, is_estimated = (min(size, in_kafka[number]), is_estimated) if in_kafka else (size, True)
        sizes.append(size)
    if is_compacted:
        unread = [_estimate_unread(topic, number, archived, size, first_unread) for number, size in enumerate(sizes)]
        is_estimated = is_estimated or sum(unread) * 100 > sum(sizes) * _CERTAIN_PERCENT
        sizes = [size + more for size, more in zip(sizes, unread, strict=True)]
    return ExpectedSizes(sizes, is_estimated)


def _estimate_unread(
    topic: TopicAtPoint,
    number: int,
    archived: Mapping[int, ArchivedBytes],
    compacted_size: int,
    first_unread: Mapping[PartitionId, int],
) -> int:
    """The bytes that unread records may add to a compacted partition.

    A restore doesn't compact the records that a group hasn't read. They are estimated as their share of the partition's
    archived bytes. The result is limited to ``compacted_size``, because Kafka had room for them, and to the archived
    bytes that compaction would leave out.
    """
    end = topic.ends[number]
    lag = end - first_unread.get(PartitionId(topic.topic_id, number), end)
    if lag <= 0 or number not in archived:
        return 0
    history = archived[number].size
    share = history * lag // (end - topic.starts[number])
    return min(share, compacted_size, history - compacted_size)
