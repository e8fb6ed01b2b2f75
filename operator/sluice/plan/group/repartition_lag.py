"""The lag of a Kafka Streams application in its repartition topics, which its ConsumerGroup doesn't have to list.

Streams purges these topics itself, so Sluice only measures them. It sets no offsets there, and reports no lost records.
"""

from collections.abc import Container, Iterable, Mapping

from sluice.plan.group.lag import UNKNOWN, Lag, Lags, Offsets, PartitionEnds
from sluice.plan.group.members import Membership
from sluice.plan.kafka_types import TopicPartition
from sluice.plan.streams_applications import is_repartition_of


def list_repartition_topics(
    group: str, listed: Iterable[str], committed: Iterable[TopicPartition], membership: Membership | None = None
) -> tuple[str, ...]:
    """The repartition topics in which a group has offsets or members, without those that are ``listed``."""
    names = {place.topic for place in committed}
    if membership:
        for member in membership.members:
            names.update(place.topic for place in member.partitions)
    return tuple(sorted(name for name in names.difference(listed) if is_repartition_of(group, name)))


def correct_repartition_lags(
    measured: Lags, committed: Offsets, ends: Mapping[TopicPartition, PartitionEnds], undescribed: Container[str]
) -> Lags:
    """The lag in repartition topics. It is unknown in those that are ``undescribed`` because of an error."""
    lags: dict[TopicPartition, Lag] = {place: UNKNOWN for place in committed if place.topic in undescribed}
    for place, lag in measured.items():
        # Between the reading of the offsets and that of the ends, Streams may have committed and purged.
        is_purged = place in ends and committed.get(place, 0) < ends[place].start
        lags[place] = lag._replace(in_range=True) if is_purged else lag
    return lags
