"""The deletion window that Argo CD implies, for a topic that would otherwise be deleted now."""

from collections.abc import Mapping, Sequence

from sluice.api.capabilities import Capability
from sluice.api.objects import Cluster, Key, Topic
from sluice.api.reasons import Reason
from sluice.engine.runtime.bulk import call_each
from sluice.engine.runtime.deletion_grace import read_namespace_uid
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.journal.ledger import Ledger
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaRefusedError
from sluice.kafka.feature_support import require_support
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.topic.changes import kafka_name
from sluice.plan.window.deleted_topic import implies_window
from sluice.plan.window.messages import describe_impossible_window
from sluice.plan.window.write_block_and_settings import NO_DELETION


async def find_awaited_namespace(context: Context, cluster: Cluster, topic: Topic) -> str | None:
    """The UID of the namespace in which Argo CD may create a deleted Topic again; None if it implies no window."""
    return await read_namespace_uid(context, topic.namespace) if implies_window(topic, cluster.spec) else None


async def find_implied_windows(
    context: Context,
    cluster: Cluster,
    admin: KafkaAdmin,
    topics: Sequence[Topic],
    described: Mapping[str, TopicDescription],
) -> dict[Key, str | Exception]:
    """The deleted Topics whose topics must not be deleted now, each with its awaited namespace, or with an error."""

    async def find(topic: Topic) -> str | None:
        awaited = await find_awaited_namespace(context, cluster, topic)
        return (
            awaited if awaited and await _needs_window(context, cluster, admin, described[kafka_name(topic)]) else None
        )

    tracked = [topic for topic in topics if implies_window(topic, cluster.spec)]
    answers = zip(tracked, await call_each(tracked, find), strict=True)
    return {topic.key: answer for topic, answer in answers if answer is not None}


async def _needs_window(context: Context, cluster: Cluster, admin: KafkaAdmin, topic: TopicDescription) -> bool:
    """Whether a topic has records. A partition that doesn't report its offsets may have some.

    Raises:
        WaitingError: it has records, but Kafka doesn't allow a deletion window.
    """
    places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
    starts = (await admin.each_earliest_offset(places, {topic.name: topic})).found
    ends = (await admin.each_latest_offset(places, {topic.name: topic})).found
    if all(place in starts and starts[place] == ends.get(place) for place in places):
        return False
    if cluster.spec.external is not None:
        try:
            await _try_window(context, admin, topic, starts)
        except KafkaRefusedError as error:
            raise WaitingError(Reason.KAFKA_REFUSED, describe_impossible_window(topic.name, error.message)) from error
    return True


async def _try_window(
    context: Context, admin: KafkaAdmin, topic: TopicDescription, starts: Mapping[TopicPartition, int]
) -> None:
    """Send the requests that a window and a restore need. Its owner can still change the Topic, but no DeletedTopic."""
    await require_support(admin, Capability.DELETION_WINDOWS, [topic])
    error = (await admin.alter_topic_configs({topic.name: NO_DELETION}, validate_only=True)).get(topic.name)
    if error is not None:
        raise error
    (await admin.each_batch_time(starts, {topic.name: topic})).all()
    await Ledger(admin, context.fence).create_topic()
