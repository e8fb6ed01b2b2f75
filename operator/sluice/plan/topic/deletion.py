"""The decision whether a topic in Kafka is deleted with its object."""

from dataclasses import dataclass
from datetime import datetime

from sluice.api.choices import DeletionPolicy
from sluice.api.objects import Key, Topic
from sluice.plan.kafka_types import TopicDescription
from sluice.plan.late_requests import REQUEST_LIMIT_TEXT
from sluice.plan.times import format_time
from sluice.plan.topic.adoption import delete_command, explain_protected_topic
from sluice.plan.topic.changes import is_reserved


@dataclass(frozen=True)
class TopicInKafka:
    """The object's topic in Kafka, if it exists, and a Topic of another MessagingCluster that manages it, too."""

    topic: TopicDescription | None
    other_manager: Key | None


def explain_kept_topic(
    topic: Topic, *, allowed: bool, successor: Key | None, seen: TopicInKafka | None = None
) -> str | None:
    """The reason that a deleted Topic's topic stays in Kafka; empty if it stays silently, None if it is to be deleted.

    Args:
        allowed: whether the cluster still allows its namespace.
        successor: another object that claims the same name in Kafka.
        seen: the topic in Kafka. Without it only the objects are checked, and None means: read Kafka, and ask again.
    """
    if topic.spec.deletion_policy is not DeletionPolicy.DELETE:
        return ""
    if not allowed:
        return f"its cluster doesn't allow namespace {topic.namespace} any more"
    if successor is not None:
        return ""
    if seen is None:
        return None
    description = seen.topic
    if description is None:
        return ""
    if description.internal or is_reserved(description.name):
        return "it belongs to Kafka or Sluice itself"
    if seen.other_manager is not None:
        return f"{seen.other_manager} also manages it, through another MessagingCluster for the same Kafka cluster"
    if (protected := explain_protected_topic(topic, description)) is not None:
        return f"{protected}. To delete it with all its records: {delete_command(topic, description)}"
    return None


def describe_used_topic(topic: Topic, description: TopicDescription, deadline: datetime) -> str:
    """The reason why a topic stays that has received records since the request to delete it expired."""
    return (
        f"it may still be in use, because it contains records from after {format_time(deadline)}, which is "
        f"{REQUEST_LIMIT_TEXT} after the Topic was deleted. To delete it with all its records: "
        f"{delete_command(topic, description)}"
    )


def describe_foreign_topic(topic: Topic) -> str:
    """The reason why a topic stays whose name is outside its namespace's prefixes."""
    return f"spec.tenants of its cluster doesn't allow this name for namespace {topic.namespace}"
