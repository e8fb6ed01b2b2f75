"""Keeps track of the erased keys with which a standby opens. `plan.standby.remaining_keys` has the rules."""

from __future__ import annotations

from collections.abc import Sequence

from sluice.api.restore import RestoreStatus
from sluice.engine.restore.step import RestorePass
from sluice.engine.restore.targets import raise_first_error
from sluice.engine.runtime.erasure_hmac import read_hmac_key
from sluice.journal.remaining_keys import RemainingKeyRecords
from sluice.plan.archive.amendments import ErasedKey
from sluice.plan.erasure.compaction_settings import LOWERED
from sluice.plan.standby.key_removal import find_erased_topics
from sluice.plan.standby.record import StandbyRecord, StandbyTopic
from sluice.plan.standby.remaining_keys import (
    add_fingerprints,
    add_remaining_keys,
    list_remaining_keys,
    list_unnoted_keys,
)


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
    candidates = await list_topics_with_erased_keys(current, record, erased)
    if not candidates:
        return result
    found = await current.admin.describe_topics([topic.name for topic in candidates])
    topics = [topic for topic in candidates if topic.name in found and found[topic.name].id == topic.target_id]
    if not topics:
        return result
    await _end_compaction(current, topics)
    remaining = list_remaining_keys(topics)
    await RemainingKeyRecords(current.admin, current.context.fence).add(remaining)
    return add_remaining_keys(result, remaining)


async def _end_compaction(current: RestorePass, topics: Sequence[StandbyTopic]) -> None:
    """Remove the settings that were lowered to compact a key away. The ending has restored the topics' own values."""
    present = await current.admin.describe_topic_configs({topic.name: list(LOWERED) for topic in topics})
    changes: dict[str, dict[str, str | None]] = {}
    for topic in topics:
        for name, setting in present.get(topic.name, {}).items():
            if setting.overridden and name not in topic.config:
                changes.setdefault(topic.name, {})[name] = None
    raise_first_error(await current.admin.alter_topic_configs(changes))
