"""Members of a group, and the partitions that are assigned to them."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from itertools import groupby, islice
from typing import TYPE_CHECKING, Final

from sluice.plan.group_description import STREAMS, GroupDescription
from sluice.plan.topic_partition import TopicPartition

if TYPE_CHECKING:
    from sluice.api.group_lag import MembershipStatus

CLASSIC: Final = "classic"
CONSUMER: Final = "consumer"
NO_GROUP: Final = ""
"""Protocol of a group that doesn't exist."""
MOST_LISTED: Final = 100
_MOST_TOPICS: Final = 20
"""Topics of one member that a status lists."""
_LONGEST_NAME: Final = 249


@dataclass(frozen=True, slots=True)
class AssignedMember:
    """A client in a group; ``host`` is its address as the coordinator saw it, ``instance_id`` a static member's id."""

    member_id: str
    client_id: str
    host: str
    instance_id: str | None = None
    partitions: tuple[TopicPartition, ...] = ()


@dataclass(frozen=True, slots=True)
class Membership:
    """State and members of a group.

    Attributes:
        state: Kafka's word, such as ``Stable``; ``Dead`` for a group that doesn't exist.
        protocol: ``classic``, ``consumer``, ``share``, ``streams`` or `NO_GROUP`.
        members: empty for a share or streams group whose topics Sluice may not describe.
    """

    state: str
    protocol: str
    members: tuple[AssignedMember, ...] = ()

    @property
    def empty(self) -> bool:
        """Whether no client is a member."""
        return not self.members and self.state in ("Empty", "Dead")

    def description(self, group_id: str) -> GroupDescription:
        """The group's state, protocol and member count, without the members' details."""
        return GroupDescription(group_id, self.state, self.protocol, len(self.members))


DEAD: Final = Membership("Dead", NO_GROUP)


def membership_status(membership: Membership, now: datetime) -> MembershipStatus | None:
    """A membership as the status shows it; None for a group that doesn't exist. Member ids change too often for it."""
    from sluice.api.group_lag import MembershipStatus, MemberStatus  # late: workers do without pydantic

    if membership.protocol == NO_GROUP:
        return None
    members = sorted(membership.members, key=lambda m: (m.client_id, m.host, sorted(m.partitions)))
    # Share and streams groups may hide their members, so an empty list doesn't always mean that there are none.
    is_counted = membership.protocol in (CLASSIC, CONSUMER) or (membership.protocol == STREAMS and membership.empty)
    return MembershipStatus(
        state=membership.state,
        protocol=membership.protocol,
        count=len(members) if members or is_counted else None,
        members=[
            MemberStatus(
                client_id=shorten_name(member.client_id),
                host=member.host.removeprefix("/"),
                instance_id=member.instance_id and shorten_name(member.instance_id),
                partitions=_by_topic(member.partitions),
            )
            for member in members[:MOST_LISTED]
        ],
        time=now.replace(microsecond=0),
    )


def shorten_name(name: str) -> str:
    """A name that a client chose, at a length that fits a status."""
    return name if len(name) <= _LONGEST_NAME else f"{name[: _LONGEST_NAME - 1]}…"


def _by_topic(partitions: Iterable[TopicPartition]) -> dict[str, str]:
    """Numbers of partitions as ranges, for the first topics."""
    topics = islice(groupby(sorted(set(partitions)), key=lambda place: place.topic), _MOST_TOPICS)
    return {shorten_name(topic): shorten_name(_ranges(place.partition for place in places)) for topic, places in topics}


def _ranges(numbers: Iterable[int]) -> str:
    runs = ([number for _, number in run] for _, run in groupby(enumerate(numbers), key=lambda at: at[1] - at[0]))
    return ",".join(f"{run[0]}-{run[-1]}" if len(run) > 1 else str(run[0]) for run in runs)
