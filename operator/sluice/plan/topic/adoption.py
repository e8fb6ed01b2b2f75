"""Distinguishes topics that Sluice created from adopted topics, which lose no data without a confirmation."""

import json
import shlex
from typing import Final, NamedTuple

from sluice.api.base import API_VERSION, GROUP
from sluice.api.choices import DeletionPolicy
from sluice.api.objects import Topic
from sluice.api.topic import TopicOrigin, TopicStatus
from sluice.plan.kafka_types import TopicDescription

CREATING: Final = f"{GROUP}/creating"
"""Annotation with the last request to create the object's topic (`creation_request`)."""


class TopicSize(NamedTuple):
    """Partitions of a topic, and replicas of each."""

    partitions: int
    replicas: int


def creation_request(topic: Topic, size: TopicSize) -> str:
    """The value of the ``creating`` annotation, which records that Sluice asks Kafka for a topic of this size."""
    return f"{size.partitions} partitions with {size.replicas} replicas{_purpose(topic)}"


def has_open_creation(topic: Topic) -> bool:
    """Whether Sluice has asked Kafka to create the topic, and the Topic's status doesn't show the result yet."""
    return topic.annotations.get(CREATING, "").endswith(_purpose(topic))


def _purpose(topic: Topic) -> str:
    """The object, since annotations are copied to others, and the topic that it had before.

    Once the status has the new topic, this text is another one: the annotation says nothing about later topics.
    """
    previous = topic.status.topic_id or topic.status.topic_name
    return f" for {topic.uid}" + (f", instead of {previous}" if previous else "")


def previous_size(status: TopicStatus) -> TopicSize | None:
    """Size of the topic that the object had when it was last seen."""
    if not status.partitions or not status.replicas:
        return None
    return TopicSize(status.partitions, status.replicas)


def topic_origin(topic: Topic, described: TopicDescription) -> TopicOrigin | None:
    """Whether Sluice created or adopted the topic; None if an earlier release didn't record that.

    The annotation was written when no such topic existed, so a topic of that size is the result of the request.
    """
    status = topic.status
    if status.topic_name is not None and (status.topic_id or "") == described.id:
        return status.origin
    size = TopicSize(len(described.partitions), described.replication_factor)
    is_requested = topic.annotations.get(CREATING) == creation_request(topic, size)
    return TopicOrigin.CREATED if is_requested else TopicOrigin.ADOPTED


def explain_protected_topic(topic: Topic, described: TopicDescription) -> str | None:
    """The reason that the topic and its replicas need ``allowRemovalOf`` to be deleted; None if they don't."""
    if described.id and topic.spec.allow_removal_of == described.id:
        return None
    match topic_origin(topic, described):
        case TopicOrigin.CREATED:
            return None
        case TopicOrigin.ADOPTED:
            return "Sluice didn't create it for this Topic object"
        case _:
            return "an earlier release of Sluice didn't record whether it was created for this object"


def describe_needed_confirmation(described: TopicDescription) -> str:
    """The instruction for a user who wants the topic or its replicas removed."""
    if not described.id:
        return "use Kafka's own tools (the topic has no id that you could set in spec.allowRemovalOf)"
    return f"set spec.allowRemovalOf: {described.id}"


def delete_command(topic: Topic, described: TopicDescription) -> str:
    """Shell command that deletes a topic in Kafka after its object is gone.

    It creates the object again, with the confirmation, and with the finalizer, so that it can be deleted at once.
    """
    if not described.id:
        return "Kafka's own tools (the topic has no id that you could set in spec.allowRemovalOf)"
    name = f"{topic.key.kind.lower()}s.{GROUP}/{topic.name}"
    spec: dict[str, object] = {"clusterRef": topic.spec.cluster_ref.manifest()}
    if topic.spec.topic_name:
        spec["topicName"] = topic.spec.topic_name
    spec["deletionPolicy"] = DeletionPolicy.DELETE.value
    spec["allowRemovalOf"] = described.id
    metadata = {"name": topic.name, "namespace": topic.namespace, "finalizers": [f"{GROUP}/topic"]}
    manifest = {"apiVersion": API_VERSION, "kind": topic.key.kind, "metadata": metadata, "spec": spec}
    quoted = shlex.quote(json.dumps(manifest, separators=(",", ":")))
    return f"echo {quoted} | kubectl create -f - && kubectl delete -n {topic.namespace} {name}"
