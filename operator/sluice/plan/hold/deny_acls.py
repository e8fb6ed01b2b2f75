"""The Deny ACLs by which Kafka itself refuses to remove records of held topics."""

from collections.abc import Collection, Iterable
from typing import Final

from sluice.plan.kafka_types import AclBinding
from sluice.plan.user.acl_coverage import acl_covers

EVERYBODY: Final = "User:*"
ON_TOPIC: Final = ("AlterConfigs", "Delete")
"""Operations denied on each held topic. ``Delete`` also covers deleting records."""
TRIAL: Final = "AlterConfigs"
"""The operation denied on the cluster first, as a test: only if Sluice is a super user may it still do this."""
ON_CLUSTER: Final = (TRIAL, "Alter", "Delete")
"""Operations denied on the cluster: ``Delete`` could delete any topic, and ``Alter`` the ACLs themselves."""
_CLUSTER: Final = "kafka-cluster"


def topic_deny_acls(name: str, operations: Iterable[str] = ON_TOPIC) -> set[AclBinding]:
    """ACLs that deny these operations on a topic to all users."""
    return {AclBinding("Topic", name, "Literal", EVERYBODY, "*", operation, "Deny") for operation in operations}


def cluster_deny_acls(operations: Iterable[str] = ON_CLUSTER) -> set[AclBinding]:
    """ACLs that deny these operations on the cluster to all users."""
    return {AclBinding("Cluster", _CLUSTER, "Literal", EVERYBODY, "*", operation, "Deny") for operation in operations}


def has_acls_on_resources(rules: Iterable[AclBinding], others: Collection[AclBinding]) -> bool:
    """Whether the resource of each ACL in ``rules`` is covered by an ACL in ``others``.

    Where no ACL applies, Kafka may allow everybody (``allow.everyone.if.no.acl.found``). The first ACL ends that.
    """
    return all(any(acl_covers(other, rule) for other in others) for rule in rules)
