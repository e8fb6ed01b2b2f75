"""Reads everything in a Kafka cluster that Sluice's objects can declare, such as topics, quotas and groups."""

from collections.abc import Awaitable, Mapping
from itertools import batched
from typing import Final

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import NO_ACLS, TOPIC_OR_GROUP_DENIED, KafkaRefusedError, ResultsByKey
from sluice.kafka.principal_names import own_names
from sluice.plan.importing.inventory import GroupFacts, Inventory, QuotaFacts, TopicFacts
from sluice.plan.kafka_types import SHARE, ConfigValue, Reassignment, TopicDescription, TopicPartition
from sluice.plan.topic.changes import is_reserved

_TOPICS_AT_ONCE: Final = 200
"""Their whole configuration is read: some 30 values each."""
_NONE_IF_NOT_OFFERED: Final = ("ACLs", "reassignments")


async def take_inventory(admin: KafkaAdmin) -> Inventory:
    """Inventory of the cluster. Parts that we may not read are listed as unread.

    Raises:
        KafkaUnreachableError: the cluster doesn't answer.
    """
    unread: dict[str, str] = {}

    async def allowed[T](what: str, work: Awaitable[T], otherwise: T) -> T:
        # Return `otherwise` if Kafka refuses, and report the part as unread, unless this Kafka has no such feature.
        try:
            return await work
        except KafkaRefusedError as error:
            if what not in _NONE_IF_NOT_OFFERED or error.code not in NO_ACLS:
                unread[what] = error.message
            return otherwise

    cluster = await admin.describe_cluster()
    moving: dict[TopicPartition, Reassignment] = await allowed("reassignments", admin.list_reassignments(), {})
    return Inventory(
        cluster_id=cluster.cluster_id,
        topics=await allowed("topics", _topics(admin, moving, unread), {}),
        acls=tuple(sorted(await allowed("ACLs", admin.describe_acls(), set()))),
        passwords=await allowed("passwords", admin.all_passwords(), {}),
        quotas=await allowed("quotas", _quotas(admin), ()),
        groups=await allowed("groups", _groups(admin, unread), {}),
        own_names=tuple(sorted(own_names(admin.settings))),
        unread=unread,
    )


async def _topics(
    admin: KafkaAdmin, moving: Mapping[TopicPartition, Reassignment], unread: dict[str, str]
) -> dict[str, TopicFacts]:
    described = await admin.describe_topics()
    configs: dict[str, dict[str, ConfigValue]] = {}
    for names in batched(sorted(described), _TOPICS_AT_ONCE, strict=False):
        configs |= _note_refusals("topic", await admin.each_topic_config(dict.fromkeys(names)), unread)
    return {name: topic_facts(described[name], config, moving) for name, config in configs.items()}


def _note_refusals[K, T](
    kind: str, answers: ResultsByKey[str, dict[K, T]], unread: dict[str, str]
) -> dict[str, dict[K, T]]:
    """Return the results, and add each topic or group that we may not read to ``unread``. Raise other errors."""
    for name, error in sorted(answers.errors.items()):
        if error.code not in TOPIC_OR_GROUP_DENIED:
            raise error
        if is_reserved(name):  # it gets no manifest anyway
            answers.found[name] = {}
        else:
            unread[f"{kind} {name}"] = error.message
    return answers.found


def topic_facts(
    topic: TopicDescription, config: Mapping[str, ConfigValue], moving: Mapping[TopicPartition, Reassignment]
) -> TopicFacts:
    """A topic as it will be when its partitions have moved: until then, Kafka lists both old and new replicas."""
    counts = set()
    for partition in topic.partitions:
        move = moving.get(TopicPartition(topic.name, partition.id))
        counts.add(len(partition.replicas) if move is None else len(move.replicas) - len(move.removing))
    return TopicFacts(
        partitions=len(topic.partitions),
        replicas=tuple(sorted(counts)),
        config={key: entry.value for key, entry in sorted(config.items()) if entry.overridden},
        internal=topic.internal,
        id=topic.id,
    )


async def _quotas(admin: KafkaAdmin) -> tuple[QuotaFacts, ...]:
    entries = await admin.list_quota_entries([], strict=False)
    return tuple(
        QuotaFacts(
            entity=tuple((part.entity_type, part.entity_name) for part in entry.entity),
            limits={value.key: value.value for value in entry.values},
        )
        for entry in entries
    )


async def _groups(admin: KafkaAdmin, unread: dict[str, str]) -> dict[str, GroupFacts]:
    """Groups of every coordinator. With Describe on the cluster, Kafka also lists those whose offsets it hides."""
    types = await admin.list_groups()
    offsets: dict[str, dict[TopicPartition, int]] = {name: {} for name, type_ in types.items() if type_ == SHARE}
    if having := sorted(types.keys() - offsets.keys()):
        offsets |= _note_refusals("group", await admin.each_group_offsets(dict.fromkeys(having)), unread)
    return {
        name: GroupFacts(type=types[name], topics=tuple(sorted({place.topic for place in places})))
        for name, places in sorted(offsets.items())
    }
