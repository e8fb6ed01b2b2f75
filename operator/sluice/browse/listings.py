"""Lists and describes a cluster's topics and groups, by merging Kafka's responses with the Kubernetes objects.

Kafka is queried with the credentials of the Users that the person may use.

Without a session, or if Kafka doesn't answer, a result has the objects alone, and says so. ``kube`` and ``cluster`` are
None if a file has the credentials.
"""

from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from sluice.api.body import Body
from sluice.api.objects import InvalidSpecError, Key, parse
from sluice.api.topic import CLEANUP_POLICY
from sluice.browse.holds import VisibleHolds
from sluice.browse.listings_groups import read_group_facts, read_group_rows
from sluice.browse.listings_sources import ListingSources
from sluice.browse.multi_user_reader import CombinedReader
from sluice.browse.session import BrowseError, KafkaSession
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.kafka.errors import KafkaError
from sluice.plan.browse.group_views import GroupAnswers, GroupDetails, GroupListing, detail_group, list_unlisted_topics
from sluice.plan.browse.hold_views import index_by_topic
from sluice.plan.browse.topic_views import (
    PartitionRow,
    SettingRow,
    TopicAccess,
    TopicDetails,
    TopicListing,
    TopicRow,
    list_access,
    list_partition_rows,
    summarise_schema,
    summarise_topic,
)
from sluice.plan.browse.user_acls import DESCRIBE_CLUSTER, KafkaPermission
from sluice.plan.group.members import DEAD
from sluice.plan.kafka_types import AclBinding
from sluice.plan.text import name_items
from sluice.plan.user.acl_and_quota_changes import desired_acls, principal

if TYPE_CHECKING:
    from sluice.kube.client import Kube

Partitions = dict[str, tuple[PartitionRow, ...]]


async def list_topics(
    kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None
) -> TopicListing:
    """All topics of a cluster, internal ones too."""
    sources = ListingSources(kube, session, namespace, cluster)
    bodies = await sources.list_objects("Topic", needed=True)
    rows, _ = await _read_topics(sources, bodies, None, await sources.list_holds())
    return await sources.sign(TopicListing(rows))


async def describe_topic(
    kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None, name: str
) -> TopicDetails:
    """All about the topic that has this name in Kafka.

    Raises:
        BrowseError: it has no Topic, and Kafka doesn't show it.
    """
    sources = ListingSources(kube, session, namespace, cluster)
    body = (await sources.list_objects("Topic", needed=True)).get(name)
    holds = await sources.list_holds()
    (row,), partitions = await _read_topics(sources, {name: body}, [name], holds)
    if body is None and not row.in_kafka:
        if row.in_kafka is None and sources.kafka is not None:
            raise BrowseError(f"topic {name} can't be shown: {await sources.explain_absence()}")
        cause = "Kafka has no such topic" if row.in_kafka is False else await sources.explain_absence()
        raise BrowseError(
            f"topic {name} has no Topic object, and {cause}. To see the topics, run kubectl sluice topic list"
        )
    settings = await _read_settings(sources, name) if row.in_kafka else None
    has_no_cleanup = SettingRow(CLEANUP_POLICY, "", own=True) in (settings or ())
    if has_no_cleanup and not row.holds and not holds.is_complete:
        sources.notes.append(
            f"the topic's {CLEANUP_POLICY} is empty, so Kafka deletes no records. The cause may be a RetentionHold "
            "that you can't list"
        )
    readers = await read_group_rows(sources, await sources.list_objects("ConsumerGroup"), name)
    groups = tuple(group for group in readers if not group.internal)
    access = await _read_access(sources, name)
    return await sources.sign(
        TopicDetails(
            topic=row,
            partitions=partitions.get(name),
            settings=settings,
            schema=summarise_schema(body),
            groups=groups,
            access=access,
        )
    )


async def list_groups(
    kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None
) -> GroupListing:
    """All groups of a cluster, with their lag and dead letters."""
    sources = ListingSources(kube, session, namespace, cluster)
    bodies = await sources.list_objects("ConsumerGroup", needed=True)
    return await sources.sign(GroupListing(await read_group_rows(sources, bodies)))


async def describe_group_by_id(
    kube: Kube | None, session: KafkaSession | None, namespace: str, cluster: Key | None, name: str
) -> GroupDetails:
    """As `describe_group`, for the group that has this id in Kafka. Its ConsumerGroup may be in any namespace."""
    sources = ListingSources(kube, session, namespace, cluster)
    return await describe_group(sources, name, (await sources.list_objects("ConsumerGroup", needed=True)).get(name))


async def describe_group(sources: ListingSources, name: str, body: Body | None) -> GroupDetails:
    """Members, and the lag in each partition, of the group that has this id and this ConsumerGroup.

    Raises:
        BrowseError: it has no ConsumerGroup, and Kafka doesn't show it.
    """
    facts = GroupAnswers()
    permission = KafkaPermission("Describe", "Group", (name,))
    if (kafka := sources.kafka) is not None:
        with sources.surviving_kafka():
            facts = await read_group_facts(sources, kafka, permission, {name: body}, ages=True)
    if body is None:
        if name not in facts.memberships and sources.kafka is not None:
            raise BrowseError(f"group {name} can't be shown: {await sources.explain_absence()}")
        if facts.memberships.get(name, DEAD) == DEAD:
            cause = "Kafka has no such group" if name in facts.memberships else await sources.explain_absence()
            raise BrowseError(
                f"no ConsumerGroup object was found for group {name}, and {cause}. To see the groups, run kubectl "
                "sluice group list. If the object is in another namespace, use -n, because a slash is read as part "
                "of the group ID. You can also generate an object for the group with kubectl sluice import CLUSTER"
            )
        sources.note_missing_objects("ConsumerGroup")
        if kafka is not None:  # only a ConsumerGroup would tell of offsets that Kafka hides
            kafka.note_limit(permission, "the topics")
    elif unlisted := list_unlisted_topics(name, body, facts):
        sources.notes.append(
            f"the group also has offsets in {name_items('topic', unlisted)}, outside of spec.topics. These offsets "
            "aren't shown, and aren't included in the lag"
        )
    return await sources.sign(detail_group(name, body, facts, datetime.now(UTC)))


async def _read_topics(
    sources: ListingSources, bodies: Mapping[str, Body | None], names: list[str] | None, holds: VisibleHolds
) -> tuple[tuple[TopicRow, ...], Partitions]:
    """Rows and partitions of the named topics; for None, of all that Kafka shows or that have an object."""
    partitions: Partitions = {}
    missing: set[str] = set()
    if sources.kafka is not None:
        with sources.surviving_kafka():
            partitions, missing = await _read_partitions(sources, sources.kafka, bodies, names)
    now = datetime.now(UTC)
    rows = [
        summarise_topic(name, bodies.get(name), partitions.get(name), now, missing=name in missing)
        async for name in iterate_cooperatively(sorted({*bodies, *partitions}))
    ]
    by_topic = index_by_topic(holds.holds)
    rows = [replace(row, holds=by_topic[row.name]) if row.name in by_topic else row for row in rows]
    if sources.kafka is None or any(row.object is None and not row.internal for row in rows):
        sources.note_missing_objects("Topic")
    return tuple(rows), partitions


async def _read_partitions(
    sources: ListingSources, kafka: CombinedReader, expected: Collection[str], names: list[str] | None
) -> tuple[Partitions, set[str]]:
    """Return the partitions of the topics ``names``, or of all visible topics if that is None.

    The second result contains those ``expected`` topics that Kafka reports as missing.
    """
    permission = KafkaPermission("Describe", "Topic", None if names is None else tuple(names))
    topics = await sources.describe_topics(kafka, permission, names)
    if names is None:
        kafka.note_limit(permission, "the topics")
        # Only an answer by name tells a hidden topic from a missing one.
        topics.add(
            await sources.describe_topics(kafka, permission, [name for name in expected if name not in topics.found])
        )
    ends = await sources.read_ends(kafka, topics.found)
    sizes = await _read_sizes(sources, kafka) if topics.found else {}
    partitions = {
        name: list_partition_rows(topic, ends, sizes)
        async for name, topic in iterate_cooperatively(topics.found.items())
    }
    return partitions, {name for name in expected if name not in topics.found and name not in topics.errors}


async def _read_sizes(sources: ListingSources, kafka: CombinedReader) -> dict[tuple[str, int, int | None], int]:
    """The bytes of each replica, by topic, partition and broker."""
    with sources.optional(DESCRIBE_CLUSTER, "sizes are unknown"):
        answers = await kafka.ask(DESCRIBE_CLUSTER, DESCRIBE_CLUSTER.names, lambda admin, _: admin.describe_log_dirs())
        folders = next(iter(answers.values()))
        return {
            (replica.topic, replica.partition, replica.broker): replica.size_bytes
            for at in folders
            for replica in at.replicas
        }
    return {}


async def _read_settings(sources: ListingSources, topic: str) -> tuple[SettingRow, ...] | None:
    permission = KafkaPermission("DescribeConfigs", "Topic", (topic,))
    if (kafka := sources.kafka) is not None:
        with sources.optional(permission, "the topic's settings are unknown"):
            answers = await kafka.ask(permission, [topic], lambda admin, _: admin.describe_topic_configs({topic: None}))
            values = next(iter(answers.values())).get(topic, {})
            return tuple(SettingRow(key, value.value, value.overridden) for key, value in sorted(values.items()))
    return None


async def _read_access(sources: ListingSources, topic: str) -> tuple[TopicAccess, ...]:
    """The readers and writers of a topic: by Kafka's ACLs if it shows them, and otherwise by the Users' specs."""
    users: dict[str, str] = {}
    declared: set[AclBinding] = set()
    async for name, body in iterate_cooperatively((await sources.list_objects("User")).items(), 50):
        try:
            user = parse(body, to_act=False)
        except InvalidSpecError:
            sources.note_gap(f"this version of the command can't read User {name}: upgrade the command")
            continue
        logins = [name, *user.status.principals]
        users |= {principal(login.removeprefix("User:")): f"{user.namespace}/{user.name}" for login in logins}
        declared |= desired_acls(user.spec, name)
    effect = "the list of consumers and producers comes from the Users' specs instead of Kafka's ACLs"
    if (kafka := sources.kafka) is None:
        sources.notes.append(effect)
    else:
        with sources.optional(DESCRIBE_CLUSTER, effect):
            try:
                acls = await kafka.ask(DESCRIBE_CLUSTER, DESCRIBE_CLUSTER.names, lambda admin, _: admin.describe_acls())
            except KafkaError as error:
                if error.code != "SECURITY_DISABLED":
                    raise
                sources.notes.append("Kafka has no authorizer, so every client that connects may read and write")
                return (TopicAccess("User:*", None, ("*",), ("*",)),)
            access = list_access(topic, next(iter(acls.values())), users)
            if any(entry.user is None for entry in access):
                sources.note_missing_objects("User")
            return access
    sources.note_missing_objects("User")
    return list_access(topic, declared, users)
