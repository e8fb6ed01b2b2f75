"""Decides whether Strimzi's Topic Operator manages a held topic. It would restore the ``cleanup.policy`` in minutes."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from sluice.api.body import Body, annotations_of, spec_of, status_of
from sluice.api.objects import Cluster, Key, key_of
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.text import name_items

_MANAGED: Final = "strimzi.io/managed"
_CLUSTER_LABEL: Final = "strimzi.io/cluster"
UNCHECKED: Final = (
    "Sluice can't check whether Strimzi manages a held topic, which would undo the hold, because the operator isn't "
    "allowed to list KafkaTopics in all namespaces. Allow that in a ClusterRole, as the chart does"
)


@dataclass(frozen=True, kw_only=True, slots=True)
class StrimziTopic:
    """The facts of a KafkaTopic that show which topic it manages.

    Attributes:
        topic_id: from its status. Strimzi leaves it out in old versions, and while the object is paused.
        kafka: the Kafka object that its label refers to, if that is in the same namespace.
        has_status: whether any Topic Operator has selected it.
    """

    key: Key
    topic_name: str
    topic_id: str | None
    kafka: Key | None
    has_status: bool


def read_strimzi_topic(body: Body) -> StrimziTopic | None:
    """The facts of a KafkaTopic; None if it is unmanaged. A paused one counts: its deletion deletes the topic."""
    if annotations_of(body).get(_MANAGED) == "false":
        return None
    key = key_of(body)
    label = (body["metadata"].get("labels") or {}).get(_CLUSTER_LABEL)
    return StrimziTopic(
        key=key,
        topic_name=spec_of(body).get("topicName") or key.name,
        topic_id=status_of(body).get("topicId"),
        kafka=Key("Kafka", key.namespace, label) if label else None,
        has_status=bool(status_of(body)),
    )


def manages_topic(found: StrimziTopic, topic: TopicDescription, cluster: Cluster, kafka_id: str | None) -> bool:
    """Whether a KafkaTopic with a topic's name manages that topic, and not one in another Kafka cluster.

    ``kafka_id`` is the cluster id in the status of the KafkaTopic's Kafka object, if that can be read. It outranks
    another topic id, which old versions of Strimzi keep after the topic was created again.
    """
    if found.topic_id == topic.id:
        return True
    if kafka_id is not None:
        return kafka_id == cluster.status.cluster_id
    return found.topic_id is None and found.has_status and may_be_strimzis(cluster)


def may_be_strimzis(cluster: Cluster) -> bool:
    """Whether Strimzi has to be suspected without evidence. It is unlikely to manage a cluster that Sluice runs."""
    return cluster.spec.external is not None


def describe_strimzi_topics(managing: Sequence[StrimziTopic]) -> str:
    """The message of a hold whose topics these KafkaTopics manage."""
    topics = name_items("topic", sorted({found.topic_name for found in managing}))
    objects = name_items("KafkaTopic", [f"{found.key.namespace}/{found.key.name}" for found in managing])
    first = managing[0].key
    return (
        f"Strimzi still manages {topics}, so its Topic Operator will undo this hold within minutes, and Kafka can then "
        f"delete held records. Set the annotation {_MANAGED}=false on {objects} now, in Git or with a command such as "
        f"kubectl annotate kafkatopics.kafka.strimzi.io {first.name} {_MANAGED}=false -n {first.namespace} --overwrite "
        "--field-manager=sluice-cli"
    )
