"""An index of held topics for the other reconcilers, which don't change their retention until the last hold ends."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from sluice.api.body import spec_of, status_of
from sluice.api.objects import Key, clusters_of, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import CLEANUP_POLICY
from sluice.plan.hold.deny_acls import cluster_deny_acls, topic_deny_acls
from sluice.plan.hold.release import RELEASED_BY
from sluice.plan.kafka_types import AclBinding, ConfigValue

LOCKED: Final = (CLEANUP_POLICY, "remote.")
"""Prefixes of the settings that can't change during a hold. Tiered storage can make Kafka remove records, too."""
UNKNOWN_HOLD: Final = (
    "the topic has a hold's ACL in Kafka (Deny Delete for User:*), although no RetentionHold lists the topic"
)
FIND_HOLD: Final = (
    "If a RetentionHold was lost, for example in a restore of Kubernetes, apply it again, and release it when it is "
    "no longer needed. Otherwise remove that ACL"
)
_HOLDS_NOTHING: Final = frozenset(
    reason.value
    for reason in (
        Reason.CLUSTER_REFUSES_NAMESPACE,
        Reason.CONFLICT,
        Reason.INVALID_SPEC,
        Reason.KAFKA_REFUSED,
        Reason.OUTSIDE_TENANT,
        Reason.READ_ONLY,
        Reason.RELEASED,
        Reason.EXPIRED,
        Reason.TOPIC_NOT_FOUND,
    )
)
"""Reasons in a hold's conditions that mean that it keeps no topic."""


@dataclass(frozen=True)
class TopicHold:
    """A RetentionHold that keeps a topic (any one, if several do), and the ``cleanup.policy`` to restore afterwards."""

    by: Key
    policy: ConfigValue | None
    """None while the hold has changed nothing yet."""


@dataclass(frozen=True)
class HeldTopics:
    """Index of the topics that RetentionHolds keep, or are about to keep."""

    by_name: Mapping[tuple[Key, str], TopicHold] = field(default_factory=dict)
    by_id: Mapping[str, TopicHold] = field(default_factory=dict)
    """By topic id: another MessagingCluster may lead to the same Kafka."""

    def find(self, cluster: Key, name: str, topic_id: str | None) -> TopicHold | None:
        """The hold of a topic; None if it has none."""
        return self.by_name.get((cluster, name)) or self.by_id.get(topic_id or "")

    def within(self, cluster: Key) -> list[str]:
        """Names of the held topics of a cluster."""
        return sorted(name for of, name in self.by_name if of == cluster)


def held_topics(holds: Iterable[Mapping[str, Any]]) -> HeldTopics:
    """Index the topics that these RetentionHolds (unparsed objects) keep.

    Specs aren't parsed: a hold that a later release has written holds, too.
    """
    by_name: dict[tuple[Key, str], TopicHold] = {}
    by_id = {}
    for body in holds:
        for name in pending_hold_topics(body):
            for cluster in clusters_of(body):
                by_name.setdefault((cluster, name), TopicHold(key_of(body), None))
        for topic in _topics(body):
            held = TopicHold(key_of(body), ConfigValue(topic.get("cleanupPolicy"), bool(topic.get("overridden"))))
            by_name.update({(cluster, topic["name"]): held for cluster in clusters_of(body)})
            if topic_id := topic.get("topicId"):
                by_id[topic_id] = held
    return HeldTopics(by_name, by_id)


def pending_hold_topics(body: Mapping[str, Any]) -> list[str]:
    """Topics of a hold that is neither in place nor refused yet.

    They count as held. After an outage of Kafka or the operator, a later deletion would otherwise overtake the hold.
    """
    metadata, status = body["metadata"], status_of(body)
    if status.get("topics") or status.get("heldSince"):
        return []
    if "deletionTimestamp" in metadata or RELEASED_BY in (metadata.get("annotations") or {}):
        return []
    if any(condition.get("reason") in _HOLDS_NOTHING for condition in status.get("conditions") or ()):
        return []
    names = spec_of(body).get("topics")
    return [name for name in names if isinstance(name, str)] if isinstance(names, list) else []


def held_topic_names(holds: Iterable[Mapping[str, Any]]) -> frozenset[str]:
    """Names of the topics that these RetentionHolds (unparsed objects) keep according to their status."""
    return frozenset(topic["name"] for body in holds for topic in _topics(body))


def hold_acls(holds: Iterable[Mapping[str, Any]]) -> set[AclBinding]:
    """The Deny ACLs that these RetentionHolds (unparsed objects) have created."""
    rules: set[AclBinding] = set()
    for body in holds:
        rules |= cluster_deny_acls(status_of(body).get("clusterDenied") or ())
        rules = rules.union(*(topic_deny_acls(topic["name"], topic.get("denied") or ()) for topic in _topics(body)))
    return rules


def undeletable_topics(acls: Iterable[AclBinding]) -> set[str]:
    """Names of the topics that have a hold's ACL (Deny Delete for ``User:*``) among ``acls``."""
    return {acl.name for acl in acls if acl in topic_deny_acls(acl.name, ["Delete"])}


def describe_held_topic(name: str, hold: Key | None) -> str:
    """The message for a held topic that outlives its Topic; ``hold`` is None if only an ACL in Kafka shows the hold."""
    if hold is None:
        return f"topic {name} isn't deleted, because {UNKNOWN_HOLD}. {FIND_HOLD}"
    return (
        f"topic {name} isn't deleted, because {hold} keeps its records. Sluice deletes the topic when its last hold "
        "ends, unless producers keep writing to it. To keep the topic in any case, set spec.deletionPolicy: Retain"
    )


def _topics(body: Mapping[str, Any]) -> Iterator[Mapping[str, Any]]:
    yield from status_of(body).get("topics") or ()
