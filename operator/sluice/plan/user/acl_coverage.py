"""The resources that an ACL applies to."""

from typing import Final

from sluice.plan.kafka_types import AclBinding

WILDCARD: Final = "*"


def acl_covers(acl: AclBinding, other: AclBinding) -> bool:
    """Whether ``acl`` applies to every resource that ``other`` applies to."""
    if acl.resource != other.resource:
        return False
    if acl.pattern == "Prefixed":
        return other.name != WILDCARD and other.name.startswith(acl.name)
    return acl.name == WILDCARD or (acl.name, acl.pattern) == (other.name, other.pattern)
