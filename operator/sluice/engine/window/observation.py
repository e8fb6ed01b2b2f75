"""Reads from Kafka the state of all topics that are in a deletion window, with shared requests."""

from collections.abc import Collection
from dataclasses import dataclass

from sluice.api.objects import Cluster, DeletedTopic
from sluice.engine.runtime.serving_brokers import list_serving_brokers
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, KafkaRefusedError, KafkaUnreachableError, ResultsByKey
from sluice.kafka.feature_support import find_support_error
from sluice.plan.external_kafka.capabilities import explain_ignored_acls
from sluice.plan.external_kafka.required_requests import READING_SETTINGS
from sluice.plan.hold.deny_acls import EVERYBODY
from sluice.plan.kafka_types import ConfigValue, TopicDescription, TopicPartition
from sluice.plan.window.write_block_and_settings import KEYS, WindowAcls


@dataclass(frozen=True)
class WindowTopics:
    """Kafka's answers about the topics in deletion windows: descriptions, settings, start and end offsets, ACLs."""

    topics: ResultsByKey[str, TopicDescription]
    configs: ResultsByKey[str, dict[str, ConfigValue]]
    starts: ResultsByKey[TopicPartition, int]
    ends: ResultsByKey[TopicPartition, int]
    rules: WindowAcls

    def topic(self, window: DeletedTopic) -> TopicDescription | None:
        """The window's topic; None if there is none with its id.

        Raises:
            KafkaError: Kafka didn't describe the topic.
        """
        name = window.spec.topic_name
        if name in self.topics.errors:
            raise self.topics.errors[name]
        description = self.topics.found.get(name)
        return description if description is not None and description.id == window.spec.topic_id else None

    def has_other_id(self, window: DeletedTopic) -> bool:
        """Whether Kafka has a topic of the window's name with another id: it was restored, or created again."""
        description = self.topics.found.get(window.spec.topic_name)
        return description is not None and description.id != window.spec.topic_id

    def config(self, name: str) -> dict[str, ConfigValue]:
        """Settings of a topic that exists. Raises as `topic`."""
        if name not in self.configs.found:
            raise self.configs.errors.get(name) or KafkaUnreachableError(
                f"no broker returns the settings of topic {name}"
            )
        return self.configs.found[name]

    def offsets(self, topic: TopicDescription) -> tuple[int, int]:
        """Sums of the first and of the next offsets of a topic's partitions. Raises as `topic`."""
        places = self._answered_partitions(topic)
        return sum(self.starts.found[place] for place in places), sum(self.ends.found[place] for place in places)

    def first_offsets(self, topic: TopicDescription) -> dict[TopicPartition, int]:
        """First offsets of those partitions of a topic that aren't empty. Raises as `topic`."""
        starts = self.starts.found
        ends = self.ends.found
        return {place: starts[place] for place in self._answered_partitions(topic) if starts[place] < ends[place]}

    def _answered_partitions(self, topic: TopicDescription) -> list[TopicPartition]:
        places = _places(topic)
        for place in places:
            error = self.starts.errors.get(place) or self.ends.errors.get(place)
            if error is not None:
                raise error
        return places


async def observe_window_topics(cluster: Cluster, admin: KafkaAdmin, names: Collection[str]) -> WindowTopics:
    """Read the descriptions, settings and offsets of these topics from Kafka, and the cluster's ACLs.

    Raises:
        KafkaUnreachableError: the cluster doesn't answer.
    """
    topics = await admin.each_topic(sorted(names))
    if await find_support_error(admin, READING_SETTINGS) is None:
        configs = await admin.each_topic_config(dict.fromkeys(topics.found, KEYS))
    else:  # no window can begin here, but each has to be able to end
        configs = ResultsByKey({name: {} for name in topics.found})
    places = [place for topic in topics.found.values() for place in _places(topic)]
    starts = await admin.each_earliest_offset(places, topics.found)
    ends = await admin.each_latest_offset(places, topics.found)
    return WindowTopics(topics, configs, starts, ends, await _read_acls(cluster, admin))


async def read_config_of_each_broker(admin: KafkaAdmin, name: str) -> list[dict[str, ConfigValue]]:
    """A topic's settings according to each active broker that knows the topic."""
    answers = [await admin.each_topic_config({name: KEYS}, node=node) for node in await list_serving_brokers(admin)]
    return [answer.found[name] for answer in answers if name in answer.found]


def _places(topic: TopicDescription) -> list[TopicPartition]:
    return [TopicPartition(topic.name, partition.id) for partition in topic.partitions]


async def _read_acls(cluster: Cluster, admin: KafkaAdmin) -> WindowAcls:
    external = cluster.spec.external is not None
    try:
        acls = await admin.describe_acls(None if external else EVERYBODY)
    except KafkaRefusedError as error:
        why = (
            "this Kafka cluster has no authorizer"
            if error.code in NO_ACLS
            else ("Sluice isn't allowed to read this Kafka cluster's ACLs")
        )
        return WindowAcls(refused=why)
    if external and not (await admin.describe_cluster()).may_alter:
        return WindowAcls(acls, external, "Sluice isn't allowed to create ACLs in this Kafka cluster")
    return WindowAcls(acls, external, explain_ignored_acls(cluster))
