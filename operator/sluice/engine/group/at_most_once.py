"""Finds the ``AtMostOnce`` partitions in which a group without an offset can't continue as it would elsewhere."""

from collections.abc import Collection, Sequence
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_at_most_once_topics, find_topic_bodies_in_kafka
from sluice.kafka.admin.client import KafkaAdmin
from sluice.plan.group.at_most_once import describe_needed_decision, find_topics_kept_for
from sluice.plan.group.snapshot import Positions
from sluice.plan.kafka_types import TopicPartition

_AGAIN_SECONDS: Final = 15.0


def find_unrepeatable_partitions(
    context: Context, cluster: Cluster, group: str, places: Collection[TopicPartition], vanished: Collection[str]
) -> list[TopicPartition]:
    """The ``places`` whose topics forbid repeats. The caller commits their ends.

    It requires a decision if the offsets in such a topic have ``vanished``, or if it would delete what the group skips.
    """
    names = find_at_most_once_topics(context, cluster, {place.topic for place in places})
    kept = find_topics_kept_for(group, find_topic_bodies_in_kafka(context, cluster, names))
    to_end = sorted(place for place in places if place.topic in names)
    require_decision(group, [place for place in to_end if place.topic in kept or place.topic in vanished])
    return to_end


async def find_undecided(
    context: Context, cluster: Cluster, admin: KafkaAdmin, saved: Positions
) -> list[TopicPartition]:
    """The partitions that forbid repeats, and in which the group may have read past its ``saved`` offset."""
    names = find_at_most_once_topics(context, cluster, {place.topic for place in saved})
    ends = await admin.latest_offsets([place for place in saved if place.topic in names]) if names else {}
    return sorted(place for place, end in ends.items() if end != saved[place])


def require_decision(group: str, places: Sequence[TopicPartition], snapshot: str | None = None) -> None:
    """Raise `UserError` if there are ``places`` in which a person has to choose the group's offset."""
    if places:
        raise UserError(Reason.OFFSETS_LOST, describe_needed_decision(group, places, snapshot), _AGAIN_SECONDS)
