"""Asks Kafka whether the records that a repartition topic has lost were processed by its application."""

from collections import defaultdict
from collections.abc import Mapping

from sluice.kafka.admin.groups import GroupAdmin
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.plan.archive.commits import PartitionId
from sluice.plan.archive.purged_records import find_owner_offset
from sluice.plan.streams_applications import list_possible_owners
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.archiver.kafka_metadata_polling import WriterSurvey
from sluice.worker.archiver.next_commit_state import FollowedPartition


async def add_processed_offsets(
    admin: GroupAdmin,
    survey: WriterSurvey,
    names: Mapping[str, str],
    followed: Mapping[PartitionId, FollowedPartition],
) -> None:
    """Fill ``survey.processed`` for the repartition topics that start after the writer's position."""
    # These are the partitions in which Kafka Streams may have deleted records that the writer hasn't fetched.
    overtaken = {}
    for place, seen in survey.partitions.items():
        position = followed[place].position.offset if place in followed else 0
        if seen.start > position and not seen.compacted and list_possible_owners(names[place.topic_id]):
            overtaken[place] = TopicPartition(names[place.topic_id], place.partition)
    await _read_offsets(admin, survey, overtaken, require_stable=False)
    # A purge can reach its broker before the transaction's marker reaches the group's coordinator. Stable offsets
    # aren't requested first, because a busy application nearly always has a transaction open.
    doubtful = {}
    for place, name in overtaken.items():
        processed = survey.processed[place]
        if processed is not None and processed < survey.partitions[place].start:
            doubtful[place] = name
    await _read_offsets(admin, survey, doubtful, require_stable=True)


async def _read_offsets(
    admin: GroupAdmin, survey: WriterSurvey, places: Mapping[PartitionId, TopicPartition], *, require_stable: bool
) -> None:
    """Store in ``survey.processed`` the committed offset of the group that owns each partition's topic.

    After a temporary error, store None and a problem instead, so that the partition waits.
    """
    if not places:
        return
    partitions_by_group: dict[str, list[TopicPartition]] = defaultdict(list)
    for name in places.values():
        for owner in list_possible_owners(name.topic):
            partitions_by_group[owner].append(name)
    answers = await admin.each_group_offsets(partitions_by_group, require_stable=require_stable)
    # A rejection is permanent, so the records count as a gap instead of stopping the partition.
    temporary_errors: dict[str, KafkaError] = {
        group: error for group, error in answers.errors.items() if not isinstance(error, KafkaRefusedError)
    }
    for place, name in places.items():
        errors = [temporary_errors[owner] for owner in list_possible_owners(name.topic) if owner in temporary_errors]
        if errors:
            survey.processed[place] = None
            survey.problems[place] = (
                f"{name} is waiting until Sluice can check that its deleted records were processed: {errors[0].message}"
            )
        else:
            survey.processed[place] = find_owner_offset(answers.found, name.topic, name)
