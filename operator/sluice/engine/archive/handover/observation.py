"""Reads the end offsets of a primary's partitions, and the committed offsets of its consumer groups."""

from collections.abc import Mapping
from typing import Final

from sluice.api.archive import WRITER_GROUPS
from sluice.concurrent_tasks import run_concurrently
from sluice.engine.archive.writer import OWN_TOPICS
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.archive.writer_full_copy_decisions import is_restorable
from sluice.plan.handover.closing import TopicLog
from sluice.plan.kafka_types import SHARE, TopicDescription, TopicPartition
from sluice.plan.records.commit_metadata import is_streams_metadata
from sluice.plan.standby.handover import FinalState
from sluice.plan.text import describe_partitions

Topics = Mapping[str, TopicDescription]
_PENDING: Final = "UNSTABLE_OFFSET_COMMIT"


def select_client_topics(topics: Topics) -> dict[str, TopicDescription]:
    """The topics that belong neither to Kafka nor to Sluice."""
    return {n: topic for n, topic in topics.items() if is_restorable(n) and not topic.internal and n not in OWN_TOPICS}


async def read_logs(admin: KafkaAdmin, topics: Topics) -> tuple[dict[str, TopicLog], list[TopicPartition]]:
    """Return the topics' logs, and the partitions whose last stable offset hasn't reached the end of the log.

    A high watermark that doesn't move proves nothing: while a follower is slow, the leader has further records, and
    acknowledges them later. The last stable offset is never above the high watermark, so it covers both.
    """
    places_by_topic = {}
    places = []
    for name, topic in topics.items():
        places_by_topic[name] = [TopicPartition(name, partition.id) for partition in topic.partitions]
        places += places_by_topic[name]

    ends = await _read_log_ends(admin, places, topics)
    # Only leaders respond to these requests, which confirms that the ends didn't come from followers.
    stable = await admin.stable_offsets(places, topics)
    starts = await admin.earliest_offsets(places, topics)
    if unknown := [place for place in places if not (place in ends and place in stable and place in starts)]:
        raise KafkaUnreachableError(f"Kafka didn't report the offsets of {describe_partitions(unknown)}")

    logs = {}
    for name, partitions in places_by_topic.items():
        log_starts = [starts[place] for place in partitions]
        log_ends = [max(ends[place], stable[place]) for place in partitions]
        logs[name] = TopicLog(topics[name].id, log_starts, log_ends)
    unstable = sorted(place for place in places if stable[place] < ends[place])
    return logs, unstable


async def _read_log_ends(admin: KafkaAdmin, places: list[TopicPartition], topics: Topics) -> dict[TopicPartition, int]:
    """Ask each partition's leader for the end of its log, which includes the records above the high watermark."""
    by_leader = await admin.partitions_by_leader(places, topics)
    requests = [admin.log_end_offsets(leader, partitions) for leader, partitions in by_leader.items()]
    ends: dict[TopicPartition, int] = {}
    for answer in await run_concurrently(*requests):
        ends.update(answer)
    return ends


async def read_stable_groups(admin: KafkaAdmin, topics: Topics) -> tuple[FinalState, list[str]]:
    """Return the groups' commits in these topics, and the groups that have offsets in a transaction.

    The caller has to set the ``commit`` of the result.
    """
    listed = await admin.list_all_groups()
    wanted = [group for group, kind in listed.items() if kind != SHARE and not group.startswith(WRITER_GROUPS)]
    answers = await admin.each_group_position(dict.fromkeys(wanted), require_stable=True)
    for error in answers.errors.values():
        if error.code != _PENDING:
            raise error

    # Both dictionaries are keyed by group, then by topic id, then by partition.
    groups: dict[str, dict[str, dict[int, int]]] = {}
    streams_metadata: dict[str, dict[str, dict[int, str]]] = {}
    other_metadata = set()
    for group, committed in answers.found.items():
        for (name, partition), position in committed.items():
            if name not in topics:
                continue
            topic_id = topics[name].id
            groups.setdefault(group, {}).setdefault(topic_id, {})[partition] = position.offset
            if not position.metadata:
                continue
            if is_streams_metadata(position.metadata):
                streams_metadata.setdefault(group, {}).setdefault(topic_id, {})[partition] = position.metadata
            else:
                other_metadata.add(group)
    groups_in_transaction = sorted(answers.errors)  # any other error was raised above
    return FinalState(0, groups, streams_metadata, tuple(sorted(other_metadata))), groups_in_transaction
