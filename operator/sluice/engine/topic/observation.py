"""The step that reads topics in Kafka: many topics in a handful of requests."""

import asyncio
import logging
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace

from sluice.api.body import status_of
from sluice.api.objects import Key, Topic, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import RETENTION_KEYS
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.runtime.audited_holds import read_holds_in_force
from sluice.engine.runtime.bulk import PLANNED_AT_ONCE
from sluice.engine.runtime.deletion import Errors
from sluice.engine.runtime.holds import all_overrides, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.engine.topic.step_values import TopicScan
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError, ResultsByKey
from sluice.kafka.feature_support import find_support_error
from sluice.plan.external_kafka.required_requests import READING_SETTINGS
from sluice.plan.hold.steps import has_empty_policy
from sluice.plan.kafka_types import ClusterDescription, ConfigValue, Reassignment, TopicDescription, TopicPartition
from sluice.plan.settings.temporary_topic_overrides import OF_PRIMARY_HOLD, OF_UNKNOWN_HOLD, Override
from sluice.plan.stored_standby_status import get_standby_status
from sluice.plan.topic.adoption import explain_protected_topic, previous_size
from sluice.plan.topic.changes import (
    ObservedTopic,
    depends_on_records,
    ignore_broker_swaps,
    kafka_name,
    may_be_moving,
    was_written,
)
from sluice.plan.topic.config_changes import config_keys
from sluice.plan.topic.default_retention import topic_defaults
from sluice.plan.topic.shorter_retention_confirmation import resets_retention

logger = logging.getLogger(__name__)


async def observe_topics(scan: TopicScan) -> Errors:
    """Step: describe the topics and read their settings. Returns the errors of those that can't be read.

    Raises:
        KafkaUnreachableError: the cluster doesn't answer.
    """
    admin = scan.admin
    names = [kafka_name(topic) for topic in scan.resources]
    scan.brokers, described = await asyncio.gather(admin.describe_cluster(), admin.each_topic(names))
    errors = await _find_unreadable_settings(admin, scan.resources)
    topics = [topic for topic in scan.resources if topic.key not in errors]

    existing = [topic for topic in topics if kafka_name(topic) in described.found]
    configs = await _read_configs(admin, scan.brokers, existing)
    overrides = await _find_overrides(scan.context, admin, scan.cluster.key, described.found, configs.found)
    moving = {}
    if any(_was_moving(topic) or may_be_moving(topic.spec, described.found[kafka_name(topic)]) for topic in existing):
        moving = await _read_moving_partitions(admin)
    written = await _read_written(admin, existing, described.found, configs.found, overrides)
    scan.moving = [move for partitions in moving.values() for move in partitions.values()]

    async for topic in iterate_cooperatively(topics, PLANNED_AT_ONCE):
        name = kafka_name(topic)
        error = described.errors.get(name) or configs.errors.get(name)
        if error is not None:
            errors[topic.key] = error
            continue
        scan.overrides[topic.key] = overrides.get(name, [])
        scan.observed[topic.key] = _build_observation(
            scan, topic, described.found.get(name), configs.found.get(name, {}), moving.get(name), written.get(name)
        )
    return errors


async def _find_unreadable_settings(admin: KafkaAdmin, topics: Sequence[Topic]) -> Errors:
    """An error for each Topic that manages settings, if the cluster doesn't support reading them."""
    unsupported = await find_support_error(admin, READING_SETTINGS)
    if unsupported is None:
        return {}
    return {topic.key: unsupported for topic in topics if config_keys(topic.spec, topic.status.config_keys)}


async def _read_configs(
    admin: KafkaAdmin, brokers: ClusterDescription, topics: Sequence[Topic]
) -> ResultsByKey[str, dict[str, ConfigValue]]:
    """Read the settings that the Topics manage, with the brokers' defaults if a Topic resets its retention."""
    keys_by_topic = {kafka_name(topic): config_keys(topic.spec, topic.status.config_keys) for topic in topics}
    configs = await admin.each_topic_config({name: keys for name, keys in keys_by_topic.items() if keys})
    if any(resets_retention(topic.spec, topic.status.config_keys) for topic in topics):
        await add_defaults(admin, brokers, configs.found.values())
    return configs


async def _read_written(
    admin: KafkaAdmin,
    topics: Sequence[Topic],
    descriptions: Mapping[str, TopicDescription],
    configs: Mapping[str, Mapping[str, ConfigValue]],
    overrides: Mapping[str, Sequence[Override]],
) -> dict[str, bool | None]:
    """Whether topics were ever written to, but only for the topics whose plan depends on that."""
    wanted = []
    for topic in topics:
        name = kafka_name(topic)
        if overrides[name] or _needs_end_offsets(topic, descriptions[name], configs.get(name, {})):
            wanted.append(descriptions[name])
    return await find_ever_written(admin, wanted)


def _build_observation(
    scan: TopicScan,
    topic: Topic,
    description: TopicDescription | None,
    config: Mapping[str, ConfigValue],
    moves: Mapping[int, Reassignment] | None,
    written: bool | None,
) -> ObservedTopic:
    """Combine the results of the requests into the state of one topic that the planner needs.

    ``description`` is None if the topic doesn't exist. ``moves`` are its running reassignments by partition, or None
    without any. ``written`` is whether it ever had records, or None if that isn't known.
    """
    present = description
    reassigning: frozenset[int] = frozenset()
    if description is not None and moves is not None:
        present, reassigning = ignore_broker_swaps(topic.spec, description, moves)
    grows = present is not None and (topic.spec.partitions or 0) > len(present.partitions)
    return ObservedTopic(
        topic=present,
        config=config,
        reassigning=reassigning,
        written=written,
        protection=None if description is None else explain_protected_topic(topic, description),
        ignored=_read_ignored_keys(topic),
        previous=previous_size(topic.status) if description is None else None,
        readers=_list_readers(scan.context, scan.cluster.key, kafka_name(topic)) if grows else (),
    )


def _list_readers(context: Context, cluster: Key, topic: str) -> tuple[str, ...]:
    """The ConsumerGroups that list a topic, without those that Sluice has never accepted."""
    groups = context.index.of_cluster(cluster, "ConsumerGroup")
    keys = [key_of(g) for g in groups if topic in g["spec"]["topics"] and "groupId" in status_of(g)]
    return tuple(sorted(f"{key.namespace}/{key.name}" for key in keys))


def _read_ignored_keys(topic: Topic) -> frozenset[str]:
    """Configuration keys of the present spec that Kafka didn't change."""
    seen = topic.status.observed_generation == topic.generation
    return frozenset(topic.status.ignored_config) if seen else frozenset()


async def _find_overrides(
    context: Context,
    admin: KafkaAdmin,
    cluster: Key,
    topics: Mapping[str, TopicDescription],
    configs: Mapping[str, Mapping[str, ConfigValue]],
) -> dict[str, list[Override]]:
    """Return, by topic name, the overrides that other objects have put on the topics' settings.

    A hold empties ``cleanup.policy``. If that setting is empty and no RetentionHold object explains it, Kafka is
    checked for a hold whose object isn't here: first in the ACLs and then, on a promoted external standby, in the audit
    log.
    """
    known = all_overrides(context.index)
    overrides = {name: known.of(cluster, name, topic.id, configs.get(name, {})) for name, topic in topics.items()}
    emptied = [name for name, config in configs.items() if has_empty_policy(config)]
    unexplained = {name for name in emptied if known.holds.find(cluster, name, topics[name].id) is None}
    if unexplained:
        held = await read_held_topics(admin)
        if unexplained - held and _was_external_standby(context, cluster):  # its promotion has created no hold's ACLs
            topics_by_hold = await read_holds_in_force(context, admin)
            audited = set[str]().union(*topics_by_hold.values())
            for name in (unexplained - held) & audited:
                overrides[name].insert(0, OF_PRIMARY_HOLD)
        for name in unexplained & held:
            overrides[name].insert(0, OF_UNKNOWN_HOLD)
    return overrides


def _was_external_standby(context: Context, key: Key) -> bool:
    cluster = context.index.resource(key)
    return cluster is not None and cluster.spec.external is not None and get_standby_status(cluster) is not None


async def add_defaults(
    admin: KafkaAdmin, cluster: ClusterDescription, configs: Iterable[dict[str, ConfigValue]]
) -> None:
    """Fill in the brokers' default for each retention setting in these topic configs."""
    defaults = await _read_defaults(admin, cluster)
    for values in configs:
        values |= {key: replace(values[key], default=defaults.get(key)) for key in RETENTION_KEYS & values.keys()}


async def _read_defaults(admin: KafkaAdmin, cluster: ClusterDescription) -> dict[str, str]:
    """Default retention settings of topics; empty if they are unknown."""
    for broker in cluster.active_brokers:
        try:
            values = (await admin.describe_broker_configs([broker.id]))[broker.id]
            return topic_defaults({key: config.value for key, config in values.items()})
        except KafkaError as error:  # another may answer
            logger.warning("Sluice can't read the default retention of topics from broker %d: %s", broker.id, error)
    return {}


async def _read_moving_partitions(admin: KafkaAdmin) -> dict[str, dict[int, Reassignment]]:
    """Partitions that are being moved, by topic."""
    moving: dict[str, dict[int, Reassignment]] = {}
    try:
        for place, move in (await admin.list_reassignments()).items():
            moving.setdefault(place.topic, {})[place.partition] = move
    except KafkaRefusedError as error:  # a Topic that needs a move gets the error then; others need no such ACL
        logger.warning("Sluice can't find out whether partitions are being moved: %s", error)
    return moving


def _was_moving(topic: Topic) -> bool:
    return any(condition.reason == Reason.REASSIGNING.value for condition in topic.status.conditions)


def _needs_end_offsets(topic: Topic, described: TopicDescription, config: Mapping[str, ConfigValue]) -> bool:
    """Whether the plan depends on whether the topic was ever written to."""
    spent = topic.status.retention is not None or topic.status.retention_generation == topic.generation
    return depends_on_records(topic.spec, topic.status.config_keys, described, config, spent=spent)


async def find_ever_written(admin: KafkaAdmin, topics: Sequence[TopicDescription]) -> dict[str, bool | None]:
    """Whether topics were ever written to, by their names; None if that isn't known."""
    if not topics:
        return {}
    partitions = {
        topic.name: [TopicPartition(topic.name, partition.id) for partition in topic.partitions] for topic in topics
    }
    ends = await admin.each_latest_offset([place for places in partitions.values() for place in places])
    return {name: was_written(ends.found.get(place) for place in places) for name, places in partitions.items()}
