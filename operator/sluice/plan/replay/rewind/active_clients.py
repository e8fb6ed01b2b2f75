"""The clients that keep Sluice from moving a group's offsets, and what the user can do about them."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from sluice.plan.kafka_types import GroupDescription, GroupMember, TopicPartition
from sluice.plan.text import describe_partitions, format_count, join_some

_MOST_NAMED: Final = 5


class ActiveClients(NamedTuple):
    """Clauses about a group's running consumers. ``details`` can be long, so a message has it after its advice."""

    summary: str
    details: str
    remedy: str = "stop the consumers"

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
    clients = ActiveClients(
        f"group {group.group_id} has {format_count(len(members), 'member')}", f"{subject} {named}{more}"
    )
    static = [member.instance_id for member in members if member.instance_id]
    if not static:
        return clients
    note = (
        "A static member remains in the group until its session times out, even after it has stopped, and the group "
        f"has {format_count(len(static), 'static member')} (group.instance.id {join_some(static)})"
    )
    remedy = "stop any consumers that still run and let their sessions time out"
    return ActiveClients(clients.summary, f"{note}. {clients.details}", remedy)


def describe_other_clients(group: str, moved: Sequence[TopicPartition]) -> ActiveClients:
    """The clients that commit offsets for a group without members, in the partitions ``moved``."""
    return ActiveClients(
        f"the committed offsets of group {group} keep changing in {describe_partitions(moved)}",
        "They are committed by clients that aren't members, such as consumers that use assign()",
    )
