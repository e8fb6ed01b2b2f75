"""Finds the ``AtMostOnce`` partitions in which a group that has lost its offsets must continue at the end."""

from collections.abc import Collection
from typing import Final

from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.topic_policies import find_at_most_once_topics, find_topic_bodies_in_kafka
from sluice.plan.group.at_most_once import describe_needed_decision, find_topics_kept_for
from sluice.plan.kafka_types import TopicPartition

_AGAIN_SECONDS: Final = 15.0


def find_unrepeatable_partitions(
    context: Context, cluster: Cluster, group: str, lost: Collection[TopicPartition], snapshot: str | None = None
) -> list[TopicPartition]:
    """The partitions among those with ``lost`` offsets whose topics forbid repeats. The caller commits their ends.

    Raises:
        UserError: such a topic would delete the records that the group skips, so a person has to decide.
    """
    names = find_at_most_once_topics(context, cluster, {place.topic for place in lost})
    if kept := find_topics_kept_for(group, find_topic_bodies_in_kafka(context, cluster, names)):
        places = sorted(place for place in lost if place.topic in kept)
        raise UserError(Reason.OFFSETS_LOST, describe_needed_decision(group, places, snapshot), _AGAIN_SECONDS)
    return sorted(place for place in lost if place.topic in names)
