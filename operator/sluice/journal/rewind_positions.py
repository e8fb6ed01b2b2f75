"""The committed offsets that a Rewind moves, and the mark that proves that it has moved them.

The mark is the metadata of an extra offset, for the ledger's topic, in the same OffsetCommit request. Kafka accepts the
whole request or nothing, and only while the group has no members. The mark is deleted once the ledger has recorded the
move.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from kafka.protocol.consumer import OffsetDeleteRequest

from sluice.journal.ledger import TOPIC
from sluice.journal.replay_positions import ask_coordinator, commit_offsets, read_offsets
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import OffsetAndMetadata, get_metadata, get_offsets, join_metadata
from sluice.kafka.errors import check_error_code, code_name
from sluice.plan.group.snapshot import OffsetMetadata
from sluice.plan.kafka_types import TopicPartition

MARK: Final = TopicPartition(TOPIC, 0)
_NOTHING_THERE: Final = frozenset({"GROUP_ID_NOT_FOUND", "UNKNOWN_TOPIC_OR_PARTITION"})


@dataclass(frozen=True)
class MarkedPositions:
    """A group's committed offsets, and the mark that a Rewind committed with them as proof, if any."""

    positions: Mapping[TopicPartition, int]
    mark: str | None
    metadata: OffsetMetadata


async def read_marked_positions(admin: KafkaAdmin, group: str) -> MarkedPositions:
    """Read a group's committed offsets, and the mark that a Rewind committed with them as proof.

    Raises:
        KafkaUnreachableError: Kafka doesn't answer, or an open transaction may still change the offsets.
    """
    places = await read_offsets(admin, group, require_stable=True)
    mark = places.pop(MARK, None)
    return MarkedPositions(get_offsets(places), mark.metadata if mark else None, get_metadata(places))


async def move_positions(
    admin: KafkaAdmin,
    group: str,
    positions: Mapping[TopicPartition, int],
    mark: str,
    metadata: OffsetMetadata | None = None,
) -> None:
    """Commit offsets for a group, and in the same request ``mark``, which later proves the commit.

    Raises:
        KafkaUnreachableError: the commit may or may not have happened; the mark shows which.
        KafkaRefusedError: nothing was committed, for example because the group has members.
    """
    places = join_metadata(positions, metadata or {})
    await commit_offsets(admin, group, {**places, MARK: OffsetAndMetadata(0, mark)})


async def remove_rewind_mark(admin: KafkaAdmin, group: str) -> None:
    """Delete the extra offset by which a Rewind marked its commit. The group may have members.

    Raises:
        KafkaUnreachableError: the mark may still exist; a retry is safe.
        KafkaRefusedError: Kafka refuses the deletion.
    """
    topic = OffsetDeleteRequest.OffsetDeleteRequestTopic
    request = OffsetDeleteRequest(
        group_id=group,
        topics=[topic(name=MARK.topic, partitions=[topic.OffsetDeleteRequestPartition(partition_index=0)])],
    )
    what = f"the marker offset that a Rewind committed for group {group}"

    async def ask(coordinator: int) -> None:
        response = await admin.write(request, what, node=coordinator)
        for code in (response.error_code, *(p.error_code for t in response.topics for p in t.partitions)):
            if code and code_name(code) not in _NOTHING_THERE:
                check_error_code(code, what)

    await ask_coordinator(admin, group, ask)
