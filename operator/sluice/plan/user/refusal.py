"""Reasons to refuse a User: its name, or permissions that only Users in the cluster's own namespace may have."""

import re
from typing import Final

from sluice.api.choices import AuthenticationType
from sluice.api.objects import Cluster
from sluice.api.user import USER_NAME, Operation, Permission, ResourceType, UserSpec
from sluice.plan.user.acl_and_quota_changes import has_external_credentials, has_no_credentials

MAX_CERTIFIED_NAME: Final = 64
"""Limit of a certificate's common name (RFC 5280, ub-common-name)."""
OWN_PRINCIPALS: Final = "sluice-"
"""Prefix of the names of the operator's own principals."""
_HARMLESS: Final = frozenset({Operation.DESCRIBE, Operation.DESCRIBE_CONFIGS, Operation.IDEMPOTENT_WRITE})
"""Operations on the cluster with which a user can't gain further permissions."""


def is_plain_name(name: str) -> bool:
    """Whether a user name has only characters for which Sluice can create a password or certificate."""
    return re.fullmatch(USER_NAME, name) is not None


def explain_refused_name(spec: UserSpec, name: str) -> str | None:
    """The reason to refuse this name for a user, with the remedy; or None."""
    if name.startswith(OWN_PRINCIPALS):
        return (
            f"the principal {name} can't start with {OWN_PRINCIPALS}, which is reserved for Sluice: set "
            "another spec.userName"
        )
    if spec.user_name is not None and not is_plain_name(spec.user_name) and not has_external_credentials(spec):
        return f"Sluice can't create credentials for the principal {name}: set authentication: External"
    if spec.authentication is AuthenticationType.TLS and len(name) > MAX_CERTIFIED_NAME:
        return (
            f"the principal {name} is longer than {MAX_CERTIFIED_NAME} characters, the limit for a "
            "certificate's common name: set a shorter spec.userName"
        )
    return None


def explain_unusable_none(spec: UserSpec, namespace: str, cluster: Cluster) -> str | None:
    """The reason to refuse a User with ``authentication: None`` that no listener could ever name; or None."""
    if not has_no_credentials(spec):
        return None
    if cluster.spec.external is not None:
        return (
            f"MessagingCluster {cluster.name} is external, so Sluice can't map its listeners to a User. To manage the "
            "ACLs of anonymous clients there, set authentication: External and userName: ANONYMOUS"
        )
    if namespace != cluster.namespace:
        return (
            "authentication: None is allowed only for Users in the cluster's own namespace, because a listener can't "
            f"refer to any other User: create the User in namespace {cluster.namespace}"
        )
    return None


def explain_foreign_user(spec: UserSpec) -> str | None:
    """The reason to refuse the spec of a User outside of its cluster's namespace, with the remedy; or None.

    Access to a cluster doesn't make a namespace its administrator. Topics and groups are shared by all.
    """
    for acl in spec.acls:
        more = acl.resource is ResourceType.CLUSTER and set(acl.operations) - _HARMLESS
        if acl.permission is Permission.ALLOW and (more or acl.resource is ResourceType.USER):
            return (
                f"ACLs on {acl.resource.value} ({', '.join(acl.operations)}) would let this User grant itself any "
                "other permission. Such ACLs are allowed only for Users in the cluster's own namespace"
            )
    if spec.adopt_existing:
        return (
            "adoptExisting is allowed only for Users in the cluster's own namespace: create the User there, "
            "or choose another name"
        )
    return None
