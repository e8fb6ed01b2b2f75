"""The protocol and the state of a group: the part of `sluice.plan.kafka_types` that a lag report needs."""

from dataclasses import dataclass
from typing import Final

SHARE: Final = "share"
"""`protocol_type` of share groups, which have no committed offsets."""
STREAMS: Final = "streams"
"""`protocol_type` of groups of Kafka Streams' newer protocol."""


@dataclass(frozen=True, slots=True)
class GroupDescription:
    """A group as its coordinator sees it. A group that doesn't exist is ``Dead`` without members."""

    group_id: str
    state: str
    protocol_type: str
    members: int

    @property
    def empty(self) -> bool:
        """Whether no client is a member: only then can offsets be altered."""
        return self.members == 0 and self.state in ("Empty", "Dead")
