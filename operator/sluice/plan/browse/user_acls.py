"""Derives a User's permissions in Kafka from the ACLs in its spec."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from sluice.api.body import Body
from sluice.api.reasons import Reason
from sluice.plan.text import name_items

_IMPLIED_BY: Final = {"Describe": ("Read", "Write", "Delete", "Alter"), "DescribeConfigs": ("AlterConfigs",)}
_EVERYTHING: Final = tuple({"resource": kind, "operations": ["All"]} for kind in ("Topic", "Group", "Cluster"))
_LAST_CHARACTER: Final = "\U0010ffff"


@dataclass(frozen=True)
class KafkaPermission:
    """An operation on some topics, on some groups, or on the cluster.

    Attributes:
        names: the topics or groups; None for whichever there are.
        topics: Kafka shows a group's offsets only to a user who may also describe their topics. For groups, these are
            the topics that are needed: empty if their names aren't known, and None if none is needed.
    """

    operation: str
    resource: str
    names: tuple[str, ...] | None = None
    topics: tuple[str, ...] | None = None

    def __str__(self) -> str:
        return self._describe("both {} and {}")

    def describe_lack(self) -> str:
        """The right as one user lacks it. Kafka doesn't say whether that is on the groups or on their topics."""
        return self._describe("{} or on {} (it needs both)")

    def _describe(self, pair: str) -> str:
        if self.resource == "Cluster":
            return f"{self.operation} on the cluster"
        noun = self.resource.lower()
        subject = f"{noun}s" if self.names is None else name_items(noun, self.names)
        if self.topics is not None:
            topics = name_items("topic", self.topics) if self.topics else "the consumed topics"
            return f"{self.operation} on {pair.format(subject, topics)}"
        return f"{self.operation} on {subject}"


DESCRIBE_CLUSTER: Final = KafkaPermission("Describe", "Cluster", ("kafka-cluster",))


class NameCoverage(NamedTuple):
    """The names on which a User has a permission, with one bit for each name of a sorted list.

    ``possible`` also has the names where Kafka may decide either way. For example, an ACL may name a host, and the
    address that brokers see isn't known here.
    """

    certain: int
    possible: int

    def includes(self, other: NameCoverage) -> bool:
        """Whether this User certainly has the permission wherever the other one may have it."""
        return not other.possible & ~self.certain


@dataclass(frozen=True)
class UserAcls:
    """A User's ACLs. ``is_exact`` is false if Kafka may give it fewer permissions than these."""

    name: str
    acls: Sequence[Body]
    created: str = ""
    is_exact: bool = True

    def cover(self, operation: str, resource: str, names: Sequence[str]) -> NameCoverage:
        """Return the sorted ``names`` on which this User certainly may, and possibly may, do the operation.

        Both results are bit masks with one bit for each name. An ACL for a single host only possibly applies, because
        the client's address isn't known here. As in Kafka, a Deny overrides an Allow, and only an Allow implies other
        operations.
        """
        granting = {"All", operation, *_IMPLIED_BY.get(operation, ())}
        allowed = maybe_allowed = denied = maybe_denied = 0
        for acl in self.acls:
            operations = granting if is_allowing(acl) else {"All", operation}
            if acl["resource"] != resource or operations.isdisjoint(acl["operations"]):
                continue
            matched = _match_names(acl, names)
            everywhere = matched if acl.get("host", "*") == "*" else 0
            if is_allowing(acl):
                allowed, maybe_allowed = allowed | everywhere, maybe_allowed | matched
            else:
                denied, maybe_denied = denied | everywhere, maybe_denied | matched
        return NameCoverage(allowed & ~maybe_denied if self.is_exact else 0, maybe_allowed & ~denied)


def read_user_acls(user: Body, ready: Body, *, is_external: bool = False) -> UserAcls:
    """The ACLs of a User with this condition Ready.

    Kafka may not have the ACLs of a spec that has just changed, and has only a part of those that reach beyond a
    tenant's prefixes. An external Kafka may have no authorizer, so a User without ACLs may have every permission there.
    """
    metadata, acls = user["metadata"], user["spec"].get("acls") or ()
    is_applied = ready.get("observedGeneration") in (None, metadata.get("generation"))
    is_exact = is_applied and bool(acls) and ready.get("reason") != Reason.OUTSIDE_TENANT
    assumed = _EVERYTHING if is_external else ()
    return UserAcls(metadata["name"], acls or assumed, metadata.get("creationTimestamp", ""), is_exact)


def list_sample_names(users: Iterable[UserAcls], resource: str) -> list[str]:
    """Sorted names that stand for all names: these Users' ACLs treat any other name like one of them."""
    names = {"\0"}
    for acl in (acl for user in users for acl in user.acls if acl["resource"] == resource):
        names.add(acl.get("name", "*") + ("\0" if acl.get("pattern") == "Prefixed" else ""))
    return sorted(names)


def is_allowing(acl: Body) -> bool:
    """Whether an ACL allows, rather than denies."""
    return bool(acl.get("permission", "Allow") == "Allow")


def _match_names(acl: Body, names: Sequence[str]) -> int:
    name: str = acl.get("name", "*")
    if acl.get("pattern") == "Prefixed":
        first, end = bisect_left(names, name), bisect_right(names, name + _LAST_CHARACTER)
    elif name == "*":
        first, end = 0, len(names)
    else:
        first, end = bisect_left(names, name), bisect_right(names, name)
    return (1 << end) - (1 << first)
