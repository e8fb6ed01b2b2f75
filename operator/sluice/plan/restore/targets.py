"""Decides which topics of the new Kafka cluster can be restored into, and their settings during and after that."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from sluice.api.topic import CLEANUP_POLICY, RETENTION_BYTES, RETENTION_MS
from sluice.plan.external_kafka.internal_topic_settings import IN_SYNC
from sluice.plan.kafka_types import ConfigValue, TopicDescription
from sluice.plan.restore.frozen_plan import RestoredTopic, RestorePlan
from sluice.plan.restore.inherited_defaults import KEEP_ALL
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.topic.record_lifetime import REMOTE_STORAGE

_LARGEST: Final = str(2**63 - 1)
BATCH_LIMIT: Final = "max.message.bytes"
NEEDED: Final = {**KEEP_ALL, "message.timestamp.type": "CreateTime"}
"""Without these, Kafka would delete or change records without a word."""
HELPFUL: Final = {
    "message.timestamp.before.max.ms": _LARGEST,
    "message.timestamp.after.max.ms": _LARGEST,
    "message.timestamp.difference.max.ms": _LARGEST,
    BATCH_LIMIT: str(64 * 1024 * 1024),
}
"""Without these, Kafka may refuse records. Each version and each provider accepts only some of them."""
LOCAL_RETENTION: Final = "local.retention.ms"
TIERED: Final = {REMOTE_STORAGE: "true", LOCAL_RETENTION: "1000"}
"""With these, brokers delete segments from their disks once tiered storage has them.

Local retention follows ``retention.ms`` unless it is set, and a restore lifts that limit.
"""
_OF_PREVIOUS_BROKERS: Final = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")


def explain_unfit_targets(
    plan: RestorePlan, existing: Mapping[str, TopicDescription], with_records: Collection[str]
) -> str | None:
    """The reason that topics of this Kafka can't be restored into, with the remedy; None if all can."""
    if filled := sorted(with_records):
        return (
            f"{name_items('topic', filled, 'have')} records in this Kafka cluster, but a restore can only write to"
            " empty topics. Stop all producers and delete these topics, or restore into another Kafka cluster"
        )
    if other := [t.name for t in plan.topics if t.name in existing and len(existing[t.name].partitions) != len(t.ends)]:
        return (
            f"{name_items('topic', other, 'exist')} with a different number of partitions than at the restore point."
            " Delete these empty topics"
        )
    return None


def count_replicas(topic: RestoredTopic, brokers: int) -> int:
    """The replicas that a topic is created with."""
    return max(1, min(topic.replicas, brokers))


def list_running_settings(topic: RestoredTopic, lifted: Mapping[str, str], replicas: int) -> dict[str, str]:
    """A topic's settings while records are copied. Sluice's own topics keep their policy, which it checks."""
    final = list_final_settings(topic, replicas)
    own = (IN_SYNC, CLEANUP_POLICY) if topic.is_journal else (IN_SYNC,)
    return {**lifted, **{key: final[key] for key in own if key in final}}


def list_final_settings(topic: RestoredTopic, replicas: int) -> dict[str, str]:
    """The point's settings of a topic, as far as they fit the new brokers."""
    config = {key: value for key, value in topic.config.items() if key not in _OF_PREVIOUS_BROKERS}
    if int(config.get(IN_SYNC, 0)) > replicas:
        config[IN_SYNC] = str(replicas)
    return config


def plan_final_changes(
    topic: RestoredTopic, replicas: int, present: Mapping[str, ConfigValue], refused: Collection[tuple[str, str]] = ()
) -> dict[str, str | None]:
    """The config changes that replace a topic's temporary restore settings with its final ones.

    None removes a setting. A setting whose final value Kafka has ``refused`` keeps its temporary value. If that is the
    cleanup policy, the retention remains unlimited too, so that Kafka deletes no records.
    """
    final = list_final_settings(topic, replicas)
    lifted = {key: None for key in (*NEEDED, *HELPFUL) if key in present and present[key].overridden}
    if topic.had_tiered_storage and LOCAL_RETENTION in present and present[LOCAL_RETENTION].overridden:
        lifted[LOCAL_RETENTION] = None
    staying = {key for key, value in final.items() if (key, value) in refused}
    if CLEANUP_POLICY in staying:
        staying |= KEEP_ALL.keys()
    return {key: value for key, value in {**lifted, **final}.items() if key not in staying}


def warn_of_tiered_topics(topics: Sequence[RestoredTopic], refusal: str) -> str:
    """The warning for a Kafka that has answered the settings `TIERED` with a ``refusal``."""
    names = [topic.name for topic in topics if topic.had_tiered_storage]
    return (
        f"{name_items('topic', names)} used tiered storage, but this Kafka cluster rejects it, so all records are"
        f" restored to the brokers' disks: {refusal.rstrip('.')}"
    )


def warn_of_settings(
    topics: Sequence[RestoredTopic], replicas: Mapping[str, int], refused: Collection[tuple[str, str]]
) -> list[str]:
    """Warnings about replicas and settings that differ from the point's."""
    warnings = []
    if fewer := [topic.name for topic in topics if replicas[topic.name] < topic.replicas]:
        warnings.append(
            f"{name_items('topic', fewer, 'have')} fewer replicas than before, and {IN_SYNC} is limited to the new"
            " number of replicas. Add brokers, and then set spec.replicas in the Topic objects"
        )
    if throttled := [topic.name for topic in topics if any(topic.config.get(key) for key in _OF_PREVIOUS_BROKERS)]:
        warnings.append(
            f"the lists of throttled replicas aren't restored for {name_items('topic', throttled)}, because they refer"
            " to the old brokers"
        )
    for key in sorted({key for key, _ in refused}):
        names = [topic.name for topic in topics if (key, topic.config.get(key)) in refused]
        values = join_some(sorted(repr(value) for its_key, value in refused if its_key == key))
        keeps = ", so Sluice doesn't lower any retention limit" if key in KEEP_ALL else ""
        warnings.append(f"this Kafka cluster rejects {key} {values} for {name_items('topic', names)}{keeps}")
    return warnings


def warn_of_expiry(topics: Sequence[RestoredTopic], configs: Mapping[str, Mapping[str, str]], now_ms: int) -> list[str]:
    """Warnings about restored records that Kafka deletes once their topics have the settings ``configs``."""
    deleting = [t for t in topics if "delete" in configs[t.name].get(CLEANUP_POLICY, "delete")]
    warnings = []
    old = [
        topic.name
        for topic in deleting
        if topic.oldest_ms is not None
        and 0 <= int(configs[topic.name].get(RETENTION_MS, -1)) < now_ms - topic.oldest_ms
    ]
    if old:
        warnings.append(
            f"{name_items('topic', old, 'have')} records that are older than {RETENTION_MS}. Kafka deletes these"
            " records after the restore, even if no consumer group has read them. They remain in the archive"
        )
    if bound := [
        t.name for t in deleting if t.oldest_ms is not None and int(configs[t.name].get(RETENTION_BYTES, -1)) >= 0
    ]:
        warnings.append(
            f"after the restore, Kafka deletes the oldest records that exceed {RETENTION_BYTES} in"
            f" {name_items('topic', bound)}"
        )
    return warnings


def warn_of_further_gaps(plan: RestorePlan, skipped: int) -> list[str]:
    """A warning if the workers have ``skipped`` more offsets than the plan told."""
    if skipped <= plan.missing:
        return []
    return [f"{format_count(skipped - plan.missing, 'offset')} expired from the archive during the restore"]
