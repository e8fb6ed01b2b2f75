"""The size that a topic will have when it is restored, from its bytes in the archive and its size in the lost Kafka."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from sluice.plan.archive.commits import TopicAtPoint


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
    topic: TopicAtPoint, archived: Mapping[int, ArchivedBytes], *, is_compacted: bool, had_less_on_disk: bool
) -> ExpectedSizes:
    """The sizes of a topic's partitions after a restore. ``archived`` has those with records, by number.

    The archive has a compacted topic's whole history, of which workers leave out superseded records. Kafka's size
    includes aborted records, and deleted ones in the oldest segment. It is no limit if Kafka ``had_less_on_disk`` than
    is restored: records were only in tiered storage, or the cleaner had removed some that workers don't leave out.
    """
    in_kafka = () if had_less_on_disk else topic.sizes
    sizes, is_estimated = [], False
    for number in range(len(topic.ends)):
        size, is_exact = archived.get(number, (0, True))
        if size and (is_compacted or not is_exact):
            size, is_estimated = (min(size, in_kafka[number]), is_estimated) if in_kafka else (size, True)
        sizes.append(size)
    return ExpectedSizes(sizes, is_estimated)
