"""A topic's policy: the approvals, residency and ``delivery`` that apply whenever its records are read or replayed.

The policy belongs to the records, so it outlasts the Topic for as long as any object still remembers it.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from sluice.api.body import Body, spec_of, status_of
from sluice.api.choices import Delivery
from sluice.api.objects import Cluster, Key, key_of
from sluice.plan.approval.approvers import policy_approvals
from sluice.plan.ownership import find_owners, has_in_kafka, name_in_kafka


@dataclass(frozen=True, kw_only=True)
class TopicPolicy:
    """The demands that one object makes for a topic. If several objects make demands, all of them apply.

    Attributes:
        topic: the name in Kafka.
        by: a Topic or a DeletedTopic.
        residency: the regions in which the records must stay; empty: anywhere.
        is_managing: whether ``by`` is the Topic that manages the topic now. Other objects only remember a policy.
    """

    topic: str
    by: Key
    approvals: int
    residency: tuple[str, ...]
    at_most_once: bool
    is_managing: bool


def list_policies(cluster: Cluster, bodies: Iterable[Body]) -> list[TopicPolicy]:
    """The policies that are in force, from the bodies of a cluster's Topics and DeletedTopics.

    A deletion window keeps its policy in force, whatever a new Topic of that name says. While no Topic manages a topic,
    the DeletedTopic of a retained topic counts, and so does a deleted Topic whose namespace is no longer allowed.
    """
    bodies = list(bodies)
    owners = find_owners((body for body in bodies if body["kind"] == "Topic"), cluster)
    policies = []
    for body in bodies:
        name, key = name_in_kafka(body), key_of(body)
        is_managing = owners.get(name) == key
        if key.kind == "Topic":
            counts = is_managing or (name not in owners and has_in_kafka(body, name))
        else:  # a DeletedTopic outside of the cluster's namespace is a copy, which its team may change
            counts = key.namespace == cluster.namespace and (name not in owners or _is_in_window(body))
        if counts:
            policies.append(read_policy(body, is_managing=is_managing))
    return sorted(policies, key=lambda policy: (policy.topic, not policy.is_managing, policy.by))


def list_orphaned_policies(cluster: Cluster, orphans: Iterable[Body], own: Iterable[Body]) -> list[TopicPolicy]:
    """The policies of Topics and DeletedTopics whose MessagingCluster is gone, and may be ``cluster`` by an old name.

    Each counts until a Topic among the ``own`` objects of the cluster's Kafka manages a topic of that name. A Topic
    that is refused or waits doesn't end it, and one that has never had its topic makes no demands.
    """
    managed = {name_in_kafka(body) for body in own if _has_topic(body)}
    return [
        read_policy(body)
        for body in sorted(orphans, key=key_of)
        if name_in_kafka(body) not in managed
        if _has_topic(body) or (body["kind"] == "DeletedTopic" and key_of(body).namespace == cluster.namespace)
    ]


def read_policy(body: Body, *, is_managing: bool = False) -> TopicPolicy:
    """The policy in a Topic, or in the deleted Topic of a DeletedTopic. The rest of the spec may be unreadable."""
    topic = body if body["kind"] == "Topic" else body["spec"].get("former") or {}
    spec = spec_of(topic)
    return TopicPolicy(
        topic=name_in_kafka(body),
        by=key_of(body),
        approvals=policy_approvals(topic),
        residency=tuple(spec.get("residency") or ()),
        at_most_once=spec.get("delivery") == Delivery.AT_MOST_ONCE,
        is_managing=is_managing,
    )


def restricts_replays(topic: Body) -> bool:
    """Whether a Topic has a policy or a schema, without which a replay could start that has to wait or be refused."""
    policy = read_policy(topic)
    return bool(policy.approvals or policy.residency or policy.at_most_once or topic["spec"].get("schema"))


def _has_topic(body: Body) -> bool:
    return body["kind"] == "Topic" and has_in_kafka(body, name_in_kafka(body))


def _is_in_window(body: Body) -> bool:
    restored = status_of(body).get("restored") or {}
    return body["spec"].get("window") is not None and not restored.get("complete")
