"""Keeps track of the erased keys with which a standby opens. `plan.standby.remaining_keys` has the rules."""

from collections.abc import Sequence

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Cluster
from sluice.api.restore import RestoreStatus
from sluice.engine.restore.step import RestorePass
from sluice.engine.restore.targets import raise_first_error
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.journal.remaining_keys import RemainingKeyRecords
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError, KafkaUnreachableError
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.standby.key_removal import find_erased_topics
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.standby.remaining_keys import (
    RemainingKey,
    add_fingerprints,
    add_remaining_keys,
    list_remaining_keys,
    list_unnoted_keys,
)
from sluice.plan.text import join_some, name_items


async def list_topics_with_erased_keys(
    current: RestorePass, record: StandbyRecord, erased: Sequence[ErasedKey]
) -> list[StandbyTopic]:
    """The topics that may contain an erased key, each with the fingerprints of those keys."""
    topics = [record.topics[name] for name in sorted(find_erased_topics(record, erased))]
    if not any(list_unnoted_keys(topic, erased) for topic in topics):
        return topics
    secret = await read_hmac_key(current.context, current.cluster.namespace)
    return [add_fingerprints(topic, erased, secret, current.context.clock()) for topic in topics]


async def report_remaining_keys(
    current: RestorePass, record: StandbyRecord, erased: Sequence[ErasedKey], result: RestoreStatus
) -> RestoreStatus:
    """Store the erased keys that the topics of an ending standby may contain, and return the ``result`` with them.

    Every ending has to call this before it audits and stores its result. The cluster then has a condition until the
    Erasures are repeated. ``erased`` are the archive's erased keys, or none if the bucket can't be read.
    """
    topics = await list_topics_with_erased_keys(current, record, erased)
    remaining = await select_existing_keys(current.admin, list_remaining_keys(topics))
    if not remaining:
        return result
    warnings = await _end_compaction(current, [record.topics[name] for name in {key.topic for key in remaining}])
    await RemainingKeyRecords(current.admin, current.context.fence).add(remaining)
    return add_remaining_keys(result, remaining, warnings)


async def select_existing_keys(admin: KafkaAdmin, keys: Sequence[RemainingKey]) -> list[RemainingKey]:
    """Those of the ``keys`` whose topics haven't been deleted. Raises `KafkaError` if that is in doubt."""
    names = {key.topic for key in keys}
    found = await admin.describe_topics(sorted(names)) if names else {}
    missing = names.difference(found)
    if missing and (name := await admin.find_unreported_topic(missing)):
        raise KafkaUnreachableError(f"topic {name} exists, but the brokers don't report it yet")
    return [key for key in keys if key.topic in found and found[key.topic].id == key.topic_id]


def recall_remaining_keys(cluster: Cluster) -> list[Condition]:
    """The cluster's stored condition about remaining keys, if it has one."""
    return [condition for condition in cluster.status.conditions if condition.type == ConditionType.ERASURES_COMPLETE]


async def _end_compaction(current: RestorePass, topics: Sequence[StandbyTopic]) -> list[str]:
    """Put back the settings that were lowered to compact a key away. A rejection is returned as a warning."""
    present = await current.admin.describe_topic_configs({topic.name: list(LOWERED) for topic in topics})
    changes: dict[str, dict[str, str | None]] = {}
    for topic in topics:
        for name, setting in present.get(topic.name, {}).items():
            if setting.overridden and setting.value != topic.config.get(name):
                changes.setdefault(topic.name, {})[name] = topic.config.get(name)
    try:
        raise_first_error(await current.admin.alter_topic_configs(changes))
    except KafkaRefusedError as error:
        return [
            f"Sluice couldn't undo the changes of {join_some(list(LOWERED))} that it made to remove an erased key, so"
            f" check these settings of {name_items('topic', sorted(changes))}: {error.message}"
        ]
    return []
