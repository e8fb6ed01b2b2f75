"""The settings of a Strimzi cluster that its KafkaTopics and KafkaUsers depend on."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from sluice.api.containers import OWN_PREFIX

_SHARED_RESOURCES: Final = ("Topic", "Group", "TransactionalId")
FULL_ACCESS: Final = (
    f"may do everything with topics, groups and transactional ids whose names don't start with {OWN_PREFIX}, but can't"
    " change ACLs, passwords or the cluster's settings"
)
"""The effect of `build_full_access`, for the report."""


@dataclass(frozen=True)
class OldCluster:
    """The facts about a Kafka object that the conversion of its topics and users needs.

    Attributes:
        topic_defaults: the brokers' defaults for a KafkaTopic's ``partitions`` and ``replicas``.
        has_authorizer: whether the brokers check any permissions.
        super_users: names of principals, such as ``CN=shop`` for a certificate.
        secret_prefix: the text that precedes a KafkaUser's name in the name of its Secret.
        quotas: the quotas of users that have none of their own.
    """

    topic_defaults: Mapping[str, int]
    has_authorizer: bool
    super_users: tuple[str, ...]
    secret_prefix: str
    quotas: Mapping[str, int]

    def allows_everything(self, principal: str) -> bool:
        """Whether the brokers don't check this principal's ACLs."""
        return not self.has_authorizer or principal in self.super_users

    def keeps_full_access(self, principal: str, *, has_acls: bool) -> bool:
        """Whether a KafkaUser's User may do everything. Without an authorizer, Strimzi rejects those with ACLs."""
        if self.has_authorizer:
            return principal in self.super_users
        return not has_acls


def name_principal(user: str, authentication: object) -> str:
    """The name by which Strimzi's brokers know a KafkaUser with this type of authentication."""
    return f"CN={user}" if authentication in ("tls", "tls-external") else user


def build_full_access(*, has_credentials: bool) -> list[dict[str, Any]]:
    """ACLs that allow everything on topics, groups and transactional ids, and no change to the cluster.

    Brokers keep connections without credentials away from Sluice's own names. Other Users need ACLs for that.
    """
    acls: list[dict[str, Any]] = [
        {"resource": resource, "name": "*", "operations": ["All"]} for resource in _SHARED_RESOURCES
    ]
    acls.append({"resource": "Cluster", "operations": ["Describe", "DescribeConfigs", "IdempotentWrite"]})
    if has_credentials:
        acls += [
            {
                "resource": resource,
                "name": OWN_PREFIX,
                "pattern": "Prefixed",
                "operations": ["All"],
                "permission": "Deny",
            }
            for resource in _SHARED_RESOURCES
        ]
    return acls
