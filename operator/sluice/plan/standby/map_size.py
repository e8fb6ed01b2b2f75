"""Decides when topics are filled again so that a standby's offset map can shrink.

The map can only be trimmed from its start. A topic that never loses its first record, such as a compacted one,
therefore keeps the entries of all other topics too. After a refill, that topic needs none of the old entries.
"""

from collections.abc import Collection, Mapping
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.objects import Archive, find_condition
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.standby.record import StandbyTopic
from sluice.plan.text import name_items

_LARGE_BYTES: Final = 2 * 1024**3
"""Two segments of the default size, because the trimmed part of a segment remains on the disk."""
_VERIFICATION_LASTS: Final = timedelta(days=1)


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


def is_recently_verified(archive: Archive, now: datetime) -> bool:
    """Whether the archive can be trusted to replace a true copy. Only a verification notices a lost object."""
    run, verified = archive.status.verification, find_condition(archive, ConditionType.VERIFIED)
    if run is None or run.completion_time is None or verified is None:
        return False
    return verified.status == "True" and now - run.completion_time < _VERIFICATION_LASTS


def warn_of_waiting_refills(names: Collection[str]) -> list[str]:
    """A warning about topics that are worth refilling, but have to wait for a verification."""
    message = (
        f"the offset map keeps growing until Sluice fills {name_items('topic', sorted(names))} again, which it does"
        " only after the archive has been verified. Run kubectl sluice archive verify for the primary's Archive, or"
        " wait for its spec.verify.schedule"
    )
    return [message] if names else []
