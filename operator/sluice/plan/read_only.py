"""Describes the changes that Sluice would make in a read-only cluster if it were allowed to write."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from sluice.api.body import spec_of
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.plan.kafka_types import AclBinding, ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.text import format_count
from sluice.plan.topic.changes import ObservedTopic, TopicChanges
from sluice.plan.user.acl_and_quota_changes import AclChanges

_NAMED: Final = 20
"""Changes that a message names; a User can have thousands of ACLs."""


def is_read_only(cluster: Cluster) -> bool:
    """Whether Sluice may change nothing in the cluster's Kafka."""
    return cluster.spec.external is not None and cluster.spec.external.read_only


def says_read_only(body: Mapping[str, Any] | None) -> bool:
    """Whether an unparsed MessagingCluster has ``spec.external.readOnly``, even if the rest of its spec is invalid."""
    external = spec_of(body or {}).get("external")
    return isinstance(external, Mapping) and external.get("readOnly") is True


def describe_external_cluster(cluster: Cluster, brokers: int) -> str:
    """The ``Ready`` message of a healthy external cluster."""
    message = f"{format_count(brokers, 'broker', 'are')} reachable"
    if is_read_only(cluster):
        message += ". The cluster is read-only, so Sluice doesn't change anything in it"
    return message


def describe_pending_changes(changes: Sequence[str]) -> str:
    """The message of an object whose ``changes`` wait for the end of ``readOnly``."""
    more = len(changes) - _NAMED
    listed = "; ".join(changes[:_NAMED]) + (f"; and {more} more" if more > 0 else "")
    return (
        f"Sluice would {listed}. Nothing was changed in Kafka, because the MessagingCluster has"
        " spec.external.readOnly: true. To apply the changes, set it to false"
    )


def withhold_topic_changes(plan: TopicChanges, observed: ObservedTopic) -> TopicChanges:
    """For a read-only cluster, replace a Topic's planned changes with a problem that lists them.

    The settings count as refused, so Sluice won't reset them later if they leave the spec.
    """
    changes = list(topic_changes(plan, observed))
    if not changes:
        return plan
    message = describe_pending_changes(changes)
    if plan.problem is not None:
        message += f". Some of the spec would not be applied: {plan.problem.message}"
    return TopicChanges(
        problem=Problem(Reason.READ_ONLY, message, waiting=True),
        refused=plan.refused | plan.config.keys(),
        ignored=plan.ignored,
        reassigning=plan.reassigning,
    )


def topic_changes(plan: TopicChanges, observed: ObservedTopic) -> Iterable[str]:
    """Describe each planned change of a topic, such as ``set retention.ms from 1000 to 2000``."""
    if plan.create is not None:
        new = plan.create
        config = "".join(f", {key}={value}" for key, value in new.config)
        yield f"create topic {new.name} (partitions: {new.partitions}, replicas: {new.replicas}{config})"
    for key, value in plan.config.items():
        if value is None:
            yield f"reset {key} from {_present(observed.config.get(key))} to the cluster's default"
        else:
            yield f"set {key} from {_present(observed.config.get(key))} to {value}"
    if plan.partitions is not None and observed.topic is not None:
        yield f"raise the number of partitions from {len(observed.topic.partitions)} to {plan.partitions}"
    if plan.placements:
        copies = max(map(len, plan.placements.values()))
        yield f"change the number of replicas of {format_count(len(plan.placements), 'partition')} to {copies}"


def user_changes(
    acls: AclChanges,
    quotas: Mapping[str, float | None],
    present: Mapping[str, float],
    *,
    password: bool,
    unwanted: Collection[str],
) -> list[str]:
    """Describe each planned change of a principal, for the message of a User on a read-only cluster.

    Args:
        acls: ACLs to create and to delete.
        quotas: limits to set, or to remove (None).
        present: limits now.
        password: whether a password would be set.
        unwanted: mechanisms whose passwords would be deleted.
    """
    changes = ["set a password (SCRAM-SHA-512)"] if password else []
    changes += [f"delete the password for {mechanism}" for mechanism in sorted(unwanted)]
    changes += [f"create the ACL {describe_acl_rule(acl)}" for acl in acls.create]
    changes += [f"delete the ACL {describe_acl_rule(acl)}" for acl in acls.delete]
    for key, value in quotas.items():
        changes.append(f"set the quota {key} from {_limit(present.get(key))} to {_limit(value)}")
    return changes


def describe_acl_rule(acl: AclBinding) -> str:
    """An ACL without its principal: ``Allow Read on Topic orders``."""
    prefix = " (prefix)" if acl.pattern == "Prefixed" else ""
    host = "" if acl.host == "*" else f" from {acl.host}"
    return f"{acl.permission} {acl.operation} on {acl.resource} {acl.name}{prefix}{host}"


def _limit(value: float | None) -> str:
    if value is None:
        return "no limit"
    return str(int(value)) if value == int(value) else str(value)


def _present(value: ConfigValue | None) -> str:
    if value is None:
        return "its default"
    return str(value.value) if value.overridden else f"{value.value} (default)"
