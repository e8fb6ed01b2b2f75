"""The marker ACLs that map an open listener to a User, as Kafka knows them.

broker_image/README.md has the contract with the brokers.
"""

from collections.abc import Iterable
from typing import Final, NamedTuple

from sluice.plan.kafka_types import AclBinding

MARK_PREFIX: Final = "OpenListener:"


class ListenerMark(NamedTuple):
    """The record that connections on ``listener`` act as the principal with the name ``user``."""

    listener: str
    user: str

    @property
    def acl(self) -> AclBinding:
        """The ACL in which Kafka stores the mark."""
        return AclBinding("User", self.listener, "Literal", marks_principal(self.user), "*", "Describe", "Allow")


def marks_principal(user: str) -> str:
    """Principal of the ACLs that list a user's open listeners."""
    return f"{MARK_PREFIX}{user}"


def listener_use_principal(listener: str) -> str:
    """The pseudo-principal for which a broker answers DescribeAcls with the clients of an open listener."""
    return f"ListenerUse:{listener}"


def marks_in(acls: Iterable[AclBinding]) -> list[ListenerMark]:
    """The marks among these ACLs."""
    marks = []
    for acl in acls:
        mark = ListenerMark(acl.name, acl.principal.removeprefix(MARK_PREFIX))
        if mark.acl == acl:
            marks.append(mark)
    return sorted(marks)
