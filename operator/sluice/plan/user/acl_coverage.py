"""The resources that an ACL applies to."""

from collections.abc import Iterable
from typing import Final

from sluice.api.body import Body
from sluice.plan.kafka_types import AclBinding

WILDCARD: Final = "*"


def acl_covers(acl: AclBinding, other: AclBinding) -> bool:
    """Whether ``acl`` applies to every resource that ``other`` applies to."""
    if acl.resource != other.resource:
        return False
    if acl.pattern == "Prefixed":
        return other.name != WILDCARD and other.name.startswith(acl.name)
    return acl.name == WILDCARD or (acl.name, acl.pattern) == (other.name, other.pattern)


def grants_read(acls: Iterable[Body], resource: str, name: str) -> bool:
    """Whether the ``spec.acls`` of a User's body let it read a topic or group, at least from some hosts."""
    return any(
        name.startswith(acl["name"]) if acl.get("pattern") == "Prefixed" else acl["name"] in (name, WILDCARD)
        for acl in acls
        if acl["resource"] == resource and acl.get("permission") != "Deny" and {"Read", "All"} & {*acl["operations"]}
    )
