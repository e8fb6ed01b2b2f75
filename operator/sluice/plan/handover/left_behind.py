"""Archived topics that a switchover doesn't wait for, because the brokers themselves keep writing to them.

The standby gets the records that such a topic had when writes were denied. Later records can only come from super
users, and remain on the primary, which reports them as stranded.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace

from sluice.plan.archive.commits import RestorePoint
from sluice.plan.archive.internal_topics import BROKER_LOG_TOPICS
from sluice.plan.handover.closing import TopicLog
from sluice.plan.standby.handover import FinalState, PromotionRequest
from sluice.plan.text import name_items


def list_exempt_topics(request: PromotionRequest) -> frozenset[str]:
    """The names of the topics that don't have to remain unchanged."""
    return BROKER_LOG_TOPICS.union(request.left_behind)


def has_reached_logs(point: RestorePoint, logs: Mapping[str, TopicLog]) -> bool:
    """Whether a restore point has at least the records of these logs."""
    archived = {topic.topic_id: topic.ends for topic in point.topics}
    for log in logs.values():
        ends = archived.get(log.topic_id, ())
        if len(ends) < len(log.ends) or any(end < wanted for end, wanted in zip(ends, log.ends, strict=False)):
            return False
    return True


def add_exempt_groups(state: FinalState, point: RestorePoint, topic_ids: Collection[str]) -> FinalState:
    """Add the groups' offsets in exempt topics. They are those of the restore point, which has their records too."""
    groups = {group: {topic_id: dict(of) for topic_id, of in topics.items()} for group, topics in state.groups.items()}
    for group, offsets in point.groups.items():
        for place, offset in offsets.items():
            if place.topic_id in topic_ids:
                groups.setdefault(group, {}).setdefault(place.topic_id, {})[place.partition] = offset
    return replace(state, groups=groups)


def warn_of_broker_logs(archived: Iterable[str]) -> tuple[str, ...]:
    """A warning if the ``archived`` topics include logs that the brokers write."""
    if not (names := sorted(BROKER_LOG_TOPICS.intersection(archived))):
        return ()
    return (
        f"the primary's brokers write to {name_items('topic', names)} themselves, so a promotion doesn't copy the"
        " records that they add after the primary has stopped accepting writes from clients",
    )
