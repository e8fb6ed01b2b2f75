"""Principals whose logins or tokens Kafka accepts, though they have no User."""

import re
from collections.abc import Collection, Iterable

from sluice.api.objects import Cluster
from sluice.plan.kafka_types import AclBinding
from sluice.plan.text import join_some
from sluice.plan.user.login_names import logins_in
from sluice.plan.user.tokens import subjects_in


def find_orphaned_principals(acls: Iterable[AclBinding], claimed: Collection[str]) -> dict[str, list[str]]:
    """The user names not in ``claimed`` that have Sluice's login or token ACLs, each with its token subjects."""
    found: dict[str, list[str]] = {}
    for acl in acls:
        name = acl.principal.partition(":")[2]
        if name not in claimed and ((subjects := subjects_in(name, [acl])) or logins_in(name, [acl])):
            found.setdefault(name, []).extend(subjects)
    return found


def subject_namespace(subject: str) -> str | None:
    """Namespace of the ServiceAccount that a subject names; None for subjects of other issuers."""
    match = re.fullmatch(r"kubernetes/system:serviceaccount:([^:]+):.+", subject)
    return match[1] if match else None


def describe_orphans(names: Collection[str], cluster: Cluster) -> str:
    """The message about principals that have no User, with the remedy."""
    return (
        f"Kafka has credentials and ACLs for {join_some(sorted(names))}, but no User object manages them. Apply each "
        "missing User again. To remove a principal instead, create a User with its name and adoptExisting: true in "
        f"namespace {cluster.namespace}, and delete that User when it is ready"
    )
