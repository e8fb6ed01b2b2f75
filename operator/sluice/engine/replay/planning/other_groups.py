"""Finds the consumer groups that read the targets of a Redrive."""

from collections.abc import Collection, Mapping

from sluice.api.objects import Cluster
from sluice.api.replay import Mode, ReplayJobSpec
from sluice.api.replay_rewind import RESERVED_GROUPS
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.replays_and_groups import list_declared_groups
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.plan.kafka_types import SHARE, TopicPartition
from sluice.plan.replay.planning.other_groups import find_other_groups, warn_of_unknown_groups
from sluice.plan.warnings.warning_codes import ReplayWarning


async def check_other_groups(
    context: Context, admin: KafkaAdmin, cluster: Cluster, spec: ReplayJobSpec
) -> list[ReplayWarning]:
    """The warnings of a Redrive whose records reach other groups too."""
    if spec.mode is not Mode.REDRIVE:
        return []
    declared = list_declared_groups(context, cluster)
    try:
        topics_by_group = await _read_topics_by_group(admin, spec.targets)
    except KafkaError as error:  # another group's coordinator must not delay the Redrive
        return [warn_of_unknown_groups(error.message)]
    return find_other_groups(spec, topics_by_group, declared)


async def _read_topics_by_group(admin: KafkaAdmin, targets: Collection[str]) -> Mapping[str, Collection[str]]:
    topics = await admin.describe_topics(list(targets))
    places = [TopicPartition(name, partition.id) for name, topic in topics.items() for partition in topic.partitions]
    types = await admin.list_groups()
    groups = [name for name in types if not name.startswith(RESERVED_GROUPS)]
    consumer_groups = [name for name in groups if types[name] != SHARE]
    share_groups = [name for name in groups if types[name] == SHARE]

    offsets_by_group: dict[str, Collection[TopicPartition]] = {}
    if consumer_groups:
        offsets_by_group.update(await admin.list_group_offsets(dict.fromkeys(consumer_groups, places)))
    if share_groups:
        answers = await admin.each_share_offsets(share_groups)
        offsets_by_group.update(answers.all())
    return {name: {place.topic for place in offsets} for name, offsets in offsets_by_group.items()}
