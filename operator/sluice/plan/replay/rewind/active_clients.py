"""The clients that keep Sluice from moving a group's offsets, and what the user can do about them."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.plan.kafka_types import GroupDescription, GroupMember, TopicPartition
from sluice.plan.text import describe_partitions, format_count

_MOST_NAMED: Final = 5


class ActiveClients(NamedTuple):
    """Clauses about a group's running consumers. ``details`` can be long, so a message has it after its advice."""

    summary: str
    details: str

    def describe(self, advice: str) -> str:
        """A message that begins with the problem and the ``advice``."""
        return f"{self.summary}: {advice}. {self.details}"


def find_members(group: GroupDescription, members: Sequence[GroupMember]) -> ActiveClients | None:
    """The members of a consumer group; None if the group is empty."""
    if group.empty:
        return None
    if not members:
        return ActiveClients(f"group {group.group_id} has members", f"The group's state is {group.state}")
    named = "; ".join(f"{m.member_id} (client {m.client_id} at {m.host.lstrip('/')})" for m in members[:_MOST_NAMED])
    more = f" and {len(members) - _MOST_NAMED} more" if len(members) > _MOST_NAMED else ""
    subject = "The member is" if len(members) == 1 else "The members are"
    return ActiveClients(
        f"group {group.group_id} has {format_count(len(members), 'member')}", f"{subject} {named}{more}"
    )


def describe_other_clients(group: str, moved: Sequence[TopicPartition]) -> ActiveClients:
    """The clients that commit offsets for a group without members, in the partitions ``moved``."""
    return ActiveClients(
        f"the committed offsets of group {group} keep changing in {describe_partitions(moved)}",
        "They are committed by clients that aren't members, such as consumers that use assign()",
    )
