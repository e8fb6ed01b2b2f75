"""Decides whether a stray folder has expired. Its topic's retention then counts as the request to delete it."""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

from sluice.api.topic import CLEANUP_POLICY, RETENTION_MS
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.replicas.stray_folders import StrayFolder

EXPIRY_KEYS: Final = (CLEANUP_POLICY, RETENTION_MS)


def has_folder_expired(
    folder: StrayFolder,
    topic: TopicDescription,
    in_force: Mapping[str, ConfigValue],
    own: Mapping[str, ConfigValue],
    now: datetime,
) -> bool:
    """Whether all records of a folder are older than its topic's ``retention.ms``. False if that isn't certain.

    ``in_force`` is the topic's config in Kafka, and ``own`` is that config without temporary settings. Both have to
    delete the records: a temporary setting never causes a deletion, and one that pauses retention keeps the folder.
    """
    newest_ms = folder.evidence.max_timestamp_ms
    # Kafka gives a topic that is created again a new id. The retention of that topic says nothing about the records of
    # an earlier topic with the same name.
    if newest_ms is None or not folder.topic_id or folder.topic_id != topic.id:
        return False
    age_ms = now.timestamp() * 1000 - newest_ms
    return _deletes_at_age(in_force, age_ms) and _deletes_at_age(own, age_ms)


def _deletes_at_age(config: Mapping[str, ConfigValue], age_ms: float) -> bool:
    values = {key: (entry.value or "").strip() for key, entry in config.items()}
    retention_ms = values.get(RETENTION_MS, "")
    # An unlimited retention is -1, which isn't decimal.
    return values.get(CLEANUP_POLICY) == "delete" and retention_ms.isdecimal() and age_ms > int(retention_ms)
