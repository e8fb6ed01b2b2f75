"""Decides when topics are filled again so that a standby's offset map can shrink.

The map can only be trimmed from its start. A topic that never loses its first record, such as a compacted one,
therefore keeps the entries of all other topics too. After a refill, that topic needs none of the old entries.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.record import StandbyTopic

_LARGE_BYTES: Final = 2 * 1024**3
"""Two segments of the default size, because the trimmed part of a segment remains on the disk."""


def list_large_map_partitions(sizes: Mapping[TopicPartition, int]) -> dict[int, int]:
    """The sizes of those partitions of the map that are large enough to justify a refill, by number."""
    return {place.partition: size for place, size in sizes.items() if size > _LARGE_BYTES}


def is_worth_refilling(topics: Collection[StandbyTopic], sizes: Mapping[TopicPartition, int], map_bytes: int) -> bool:
    """Whether the ``topics`` that need the older half of a partition of the map are known to be smaller than it.

    A failover has to wait for a refill, so a large topic isn't copied again to save a little space.
    """
    places = [place for topic in topics for place in topic.places]
    # Brokers report only the local part of a tiered topic.
    if any(topic.as_restored().had_tiered_storage for topic in topics) or any(place not in sizes for place in places):
        return False
    return sum(sizes[place] for place in places) < map_bytes
