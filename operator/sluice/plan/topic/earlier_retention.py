"""The time up to which a topic's earlier retention may have deleted records. Kafka knows only the present one."""

from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any

from sluice.api.body import status_of
from sluice.api.topic import RETENTION_MS
from sluice.plan.times import round_to_ms
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.topic.shorter_retention_confirmation import parse_limit


def find_expiry_before_raise(observed: ObservedTopic, plan: TopicChanges, now: datetime) -> datetime | None:
    """The time before which records may have expired, if the plan raises ``retention.ms`` or resets it; else None."""
    if RETENTION_MS not in plan.config or RETENTION_MS not in observed.config:
        return None
    old_ms, new_ms = parse_limit(observed.config[RETENTION_MS].value), parse_limit(plan.config[RETENTION_MS] or "-1")
    if old_ms >= min(new_ms, round_to_ms(now)):
        return None
    # The next whole minute allows for the time until Kafka has the change.
    return (now - timedelta(milliseconds=old_ms) + timedelta(minutes=1)).replace(second=0, microsecond=0)


def find_expired_ms(topic_id: str, topics: Iterable[Mapping[str, Any]]) -> int | None:
    """``status.expiredBefore`` of a topic in Unix milliseconds, by the bodies of Topics."""
    times = (status.get("expiredBefore") for status in map(status_of, topics) if status.get("topicId") == topic_id)
    return max((round_to_ms(datetime.fromisoformat(time)) for time in times if time), default=None)
