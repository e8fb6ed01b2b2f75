"""Builds the requests for consumer groups' committed offsets, in the versions that identify topics by name."""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from kafka.protocol.consumer import OffsetCommitRequest, OffsetFetchRequest

from sluice.plan.topic_partition import TopicPartition, partitions_by_topic

_BY_NAME: Final = 9
"""Highest version of both requests that says topics by name rather than by id."""
_PART_BYTES: Final = 500_000
"""Size limit of a commit request. Kafka writes it as one batch to the offsets topic, which allows 1 MiB by default."""
_ENTRY_BYTES: Final = 120
"""Estimated size of one offset in that batch, including the group's name but not the topic's."""


class OffsetAndMetadata(NamedTuple):
    """A committed offset, and what was committed with it; ``leader_epoch``: of the record before it, if known."""

    offset: int
    metadata: str = ""
    leader_epoch: int = -1


def join_metadata(
    offsets: Mapping[TopicPartition, int], metadata: Mapping[TopicPartition, str]
) -> dict[TopicPartition, OffsetAndMetadata]:
    """Each of the ``offsets`` with its ``metadata``, if it has any."""
    return {place: OffsetAndMetadata(offset, metadata.get(place, "")) for place, offset in offsets.items()}


def get_offsets(committed: Mapping[TopicPartition, OffsetAndMetadata]) -> dict[TopicPartition, int]:
    """The offsets without their metadata."""
    return {place: at.offset for place, at in committed.items()}


def get_metadata(committed: Mapping[TopicPartition, OffsetAndMetadata]) -> dict[TopicPartition, str]:
    """The metadata of those offsets that have any."""
    return {place: at.metadata for place, at in committed.items() if at.metadata}


def offset_fetch_request(
    wanted: Mapping[str, Sequence[TopicPartition] | None], *, require_stable: bool, batched: bool
) -> OffsetFetchRequest:
    """Ask for the offsets of groups' partitions (None: of all); one group at a time unless ``batched`` (KIP-709)."""
    if batched:
        group = OffsetFetchRequest.OffsetFetchRequestGroup
        return OffsetFetchRequest(
            groups=[
                group(group_id=name, topics=_topics(partitions, group.OffsetFetchRequestTopics))
                for name, partitions in wanted.items()
            ],
            require_stable=require_stable,
            min_version=8,
            max_version=_BY_NAME,
        )
    ((name, partitions),) = wanted.items()
    return OffsetFetchRequest(
        group_id=name,
        topics=_topics(partitions, OffsetFetchRequest.OffsetFetchRequestTopic),
        require_stable=require_stable,
        min_version=7 if require_stable else 2,
        max_version=7,
    )


def offset_commit_request(group: str, offsets: Mapping[TopicPartition, OffsetAndMetadata]) -> OffsetCommitRequest:
    """Set the offsets of a group without members."""
    topic = OffsetCommitRequest.OffsetCommitRequestTopic
    by_topic: dict[str, list[Any]] = defaultdict(list)
    for (name, partition), at in offsets.items():
        by_topic[name].append(
            topic.OffsetCommitRequestPartition(
                partition_index=partition,
                committed_offset=at.offset,
                committed_leader_epoch=at.leader_epoch,
                committed_metadata=at.metadata,
            )
        )
    return OffsetCommitRequest(
        group_id=group,
        generation_id_or_member_epoch=-1,
        member_id="",
        topics=[topic(name=name, partitions=partitions) for name, partitions in by_topic.items()],
        max_version=_BY_NAME,
    )


def split_offsets(
    offsets: Mapping[TopicPartition, OffsetAndMetadata],
) -> Iterator[dict[TopicPartition, OffsetAndMetadata]]:
    """Split offsets into parts that each fit one commit request. The parts aren't committed atomically."""
    part: dict[TopicPartition, OffsetAndMetadata] = {}
    size = 0
    for place, at in offsets.items():
        own = _ENTRY_BYTES + len(place.topic) + len(at.metadata.encode())
        if part and size + own > _PART_BYTES:
            yield part
            part, size = {}, 0
        part[place] = at
        size += own
    if part:
        yield part


def _topics(partitions: Sequence[TopicPartition] | None, topic: Any) -> list[Any] | None:
    if partitions is None:
        return None
    return [topic(name=name, partition_indexes=indexes) for name, indexes in partitions_by_topic(partitions).items()]
