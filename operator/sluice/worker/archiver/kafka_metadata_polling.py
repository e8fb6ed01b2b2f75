"""Polls Kafka for the archive writer: its topics' leaders, offsets and settings, and the data for a restore point."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from kafka.protocol.metadata import MetadataRequest

from sluice.kafka.admin.acls_scram_quotas import SecurityAdmin
from sluice.kafka.admin.configs import ConfigAdmin
from sluice.kafka.admin.groups import GroupAdmin, Positions
from sluice.kafka.admin.transactions import TransactionAdmin
from sluice.kafka.errors import NO_ACLS, KafkaError
from sluice.kafka.partition_sizes import read_partition_sizes
from sluice.kafka.record_errors import RefusedError
from sluice.kafka.time_lookup import LATEST
from sluice.plan.archive.closing_acl import DENY_ALL_WRITES
from sluice.plan.archive.commits import MOST_OTHER_NAMES, RESTORE_POINTS, PartitionId, RestorePoint, TopicAtPoint
from sluice.plan.archive.point_metadata import select_point_metadata
from sluice.plan.archive.reading_order import are_unchanged, order_ends
from sluice.plan.archive.topic_defaults import find_topic_defaults
from sluice.plan.archive.writer_full_copy_decisions import list_other_topics, select_recorded_acls
from sluice.plan.group_description import SHARE
from sluice.plan.kafka_types import AclBinding, ConfigValue, TopicDescription
from sluice.plan.records.commit_metadata import select_streams_metadata
from sluice.plan.topic_partition import TopicPartition
from sluice.worker.archiver.assignment import WriterAssignment, WriterTopics

_COMPACTION: Final = ("cleanup.policy", "delete.retention.ms")
_DEFAULT_DELETE_RETENTION_MS: Final = 86_400_000
Address = tuple[str, int]


class SurveyedPartition(NamedTuple):
    """A partition that can be read: its leader's address, first offset, high watermark and leader epoch."""

    leader: Address
    start: int
    end: int
    epoch: int
    compacted: bool
    delete_retention_ms: int


@dataclass(kw_only=True)
class WriterSurvey:
    """The state of the writer's topics after ``time_ms``.

    Attributes:
        places: all partitions that Kafka lists; ``partitions`` has those that can be read.
        problems: the reasons why others can't. That of a whole topic stands at its partition 0.
        deleted: the ids of topics that Kafka doesn't have.
        processed: for repartition topics that start after the writer's position, the committed offset of their own
            group, or None if Kafka can't return it at the moment. `add_processed_offsets` fills it.
        point: a restore point, if one was asked for, and Kafka told all that belongs in it.
        groups: with a point, the groups' offsets in all of Kafka's topics, which a later point may need.
        streams_metadata: the metadata that Kafka Streams committed with ``groups``.
    """

    time_ms: int
    places: list[PartitionId] = field(default_factory=list)
    partitions: dict[PartitionId, SurveyedPartition] = field(default_factory=dict)
    problems: dict[PartitionId, str] = field(default_factory=dict)
    deleted: set[str] = field(default_factory=set)
    processed: dict[PartitionId, int | None] = field(default_factory=dict)
    point: RestorePoint | None = None
    groups: dict[str, dict[PartitionId, int]] = field(default_factory=dict)
    streams_metadata: dict[str, dict[PartitionId, str]] = field(default_factory=dict)


class _PointFacts(NamedTuple):
    """The responses from which a restore point is made. ``topics`` are the archived ones, and ``in_kafka`` are all."""

    topics: dict[str, TopicDescription]
    in_kafka: dict[str, TopicDescription]
    configs: Mapping[str, Mapping[str, ConfigValue]]
    sizes: Mapping[TopicPartition, int]
    groups: dict[str, Positions]
    acls: list[AclBinding]


class WriterAdmin(TransactionAdmin, ConfigAdmin, SecurityAdmin, GroupAdmin):
    """The requests of an archive's writer, apart from Fetch."""

    async def locate_brokers(self, assignment: WriterAssignment) -> dict[int, Address]:
        """The brokers' addresses. Raises `RefusedError` if they belong to another Kafka than the assignment's."""
        response = await self.read(MetadataRequest(topics=[], allow_auto_topic_creation=False), "cluster")
        if response.cluster_id != assignment.kafka_id:
            raise RefusedError(
                f"the brokers belong to Kafka cluster {response.cluster_id}, but the archive is written from Kafka"
                f" cluster {assignment.kafka_id}, so the archive writer has stopped. Restore this cluster from the"
                " archive, or see the Archive's conditions"
            )
        return {broker.node_id: (broker.host, broker.port) for broker in response.brokers}

    async def survey(
        self, assignment: WriterAssignment, given: WriterTopics, now_ms: int, *, with_point: bool
    ) -> WriterSurvey:
        """Read the leaders, offsets and settings of the ``given`` topics, and with ``with_point`` a restore point.

        A partition that can't be read gets an entry in the result's ``problems``, which usually prevents the restore
        point. `KafkaError` is raised only if nothing is known about any topic.

        Kafka has no common snapshot, so the order of the requests matters: first offsets, the ends of Kafka Connect's
        offsets, the groups' offsets, and then all other ends. `plan.archive.reading_order` explains why.
        """
        survey = WriterSurvey(time_ms=now_ms)
        groups: dict[str, Positions] = {}
        acls: list[AclBinding] = []
        in_kafka: dict[str, TopicDescription] = {}
        topics, harmless_problems = await self._find_topics(given.names, survey)
        places = {
            TopicPartition(topic.name, partition.id): partition
            for topic in topics.values()
            for partition in topic.partitions
        }

        # Read the offsets, in the order that makes them consistent with each other.
        rounds = order_ends(topics.values(), given.connect_offsets)
        starts = await self.each_earliest_offset(list(places), topics)
        ends = await self.each_offset(dict.fromkeys(rounds.connect_offsets, LATEST), topics=topics)
        if with_point:
            with _noting_failure(survey):
                acls = await self._read_recorded_acls()
                groups = await self._read_groups(assignment.group)
        ends.add(await self.each_offset(dict.fromkeys(rounds.streams_state, LATEST), topics=topics))
        ends.add(await self.each_offset(dict.fromkeys(rounds.others, LATEST), topics=topics))

        # Read the settings. The topics are described again, to detect any that changed while the offsets were read.
        config_broker = None
        if with_point and RESTORE_POINTS not in survey.problems:
            with _noting_failure(survey):
                in_kafka = await self.describe_topics()
                # Brokers' defaults may differ, and must not alternate in the points. Only now is it safe to require
                # one particular broker, because all of them have just listed their groups.
                config_broker = (await self.broker_ids())[0]
        configs = await self.each_topic_config(dict.fromkeys(topics), node=config_broker)
        brokers = await self.locate_brokers(assignment)

        # Record each partition as either readable or a problem. Kafka answers by topic name, but the survey uses ids.
        for place, described in places.items():
            place_id = PartitionId(topics[place.topic].id, place.partition)
            survey.places.append(place_id)
            config = configs.found.get(place.topic)
            start = starts.found.get(place)
            end = ends.found.get(place)
            if config is None or start is None or end is None or end.offset is None or described.leader not in brokers:
                failure = configs.errors.get(place.topic) or starts.errors.get(place) or ends.errors.get(place)
                problem = failure.message if failure else f"partition {place} can't be read at the moment"
                survey.problems[place_id] = problem
                continue
            is_compacted, delete_retention_ms = _read_compaction(config)
            survey.partitions[place_id] = SurveyedPartition(
                brokers[described.leader], start, end.offset, end.leader_epoch, is_compacted, delete_retention_ms
            )

        has_only_harmless_problems = survey.problems.keys() <= harmless_problems
        if with_point and has_only_harmless_problems and are_unchanged(topics.values(), in_kafka):
            sizes = await read_partition_sizes(self, places)
            survey.point = _make_point(survey, given, _PointFacts(topics, in_kafka, configs.found, sizes, groups, acls))
        return survey

    async def _find_topics(
        self, names: Mapping[str, str], survey: WriterSurvey
    ) -> tuple[dict[str, TopicDescription], set[PartitionId]]:
        """Look up the topics in ``names``, which maps ids to names, and record missing topics in ``survey``.

        Return the existing topics by name, and the keys of the problems that don't prevent a restore point.
        A topic's problem is stored under its partition 0.
        """
        answers = await self.each_topic(sorted(set(names.values())))
        topics, harmless = {}, set()
        for topic_id, name in names.items():
            found, first_partition = answers.found.get(name), PartitionId(topic_id, 0)
            if name in answers.errors:
                survey.problems[first_partition] = answers.errors[name].message
            elif found is not None and found.id == topic_id:
                topics[name] = found
            else:
                survey.deleted.add(topic_id)
                if found is None or found.id in names:  # no topic replaces it, or the new topic is already known
                    survey.problems[first_partition] = f"topic {name} was deleted. Its archived records are kept"
                    harmless.add(first_partition)
                else:
                    survey.problems[first_partition] = (
                        f"topic {name} was deleted and created again. No restore points are created until the operator"
                        " has generated encryption keys for the new topic"
                    )
        return topics, harmless

    async def denies_all_writes(self) -> bool:
        """Whether the cluster is known to be closed for a switchover."""
        try:
            return DENY_ALL_WRITES in await self.describe_acls(DENY_ALL_WRITES.principal, name=DENY_ALL_WRITES.name)
        except KafkaError:  # the next regular survey creates the restore point, or reports the error
            return False

    async def _read_recorded_acls(self) -> list[AclBinding]:
        """Kafka refuses this request without Describe on the cluster, and would then hide groups without a word."""
        try:
            return select_recorded_acls(await self.describe_acls())
        except KafkaError as error:
            if error.code not in NO_ACLS:
                raise
            return []

    async def _read_groups(self, own: str) -> dict[str, Positions]:
        """The offsets of all consumer groups."""
        listed = await self.list_all_groups()
        wanted = [group for group, kind in listed.items() if kind != SHARE and group != own]
        return (await self.each_group_position(dict.fromkeys(wanted))).all()

    async def explain_standstills(self, offsets: Mapping[TopicPartition, int]) -> dict[TopicPartition, str]:
        """The reasons why nothing comes from these offsets on, although the partitions have more."""
        try:
            producers = await self.describe_producers(list(offsets)) if offsets else {}
        except KafkaError as error:
            unknown = f"probably because of an open transaction whose producer Sluice can't identify: {error.message}"
            return {place: f"{place} is stuck at offset {offset}, {unknown}" for place, offset in offsets.items()}
        reasons = {}
        for place, offset in offsets.items():
            opened = [(p.transaction_start, p.producer_id) for p in producers[place] if p.transaction_start is not None]
            reasons[place] = (
                f"{place} is waiting at offset {offset} for an open transaction of producer {min(opened)[1]}. Check"
                " that the producer's application is running and committing its transactions. Abort a transaction only"
                " if kafka-transactions.sh find-hanging lists it, because aborting any other transaction can lose"
                " records that the application considers written"
                if opened
                else f"{place} is stuck at offset {offset}, because its leader isn't sending any records. Check the"
                " broker"
            )
        return reasons


@contextmanager
def _noting_failure(survey: WriterSurvey) -> Iterator[None]:
    """Continue the survey without a restore point if a request fails."""
    try:
        yield
    except KafkaError as error:
        survey.problems[RESTORE_POINTS] = f"no restore point can be created: {error.message}"


def _note_groups(
    survey: WriterSurvey, groups: Mapping[str, Positions], topics: Mapping[str, TopicDescription]
) -> tuple[str, ...]:
    """Store the groups' committed offsets and their Kafka Streams metadata in ``survey``, keyed by topic id.

    Return the groups that have committed any other metadata in the surveyed partitions, which isn't stored. All groups
    share the same key objects to save memory, because several surveys may be kept.
    """
    places = {place for committed in groups.values() for place in committed if place.topic in topics}
    place_ids = {place: PartitionId(topics[place.topic].id, place.partition) for place in places}
    groups_with_other_metadata = []
    for group, positions in sorted(groups.items()):
        commits = {place_ids[place]: commit for place, commit in positions.items() if place in place_ids}
        survey.groups[group] = {place: commit.offset for place, commit in commits.items()}
        metadata = {place: commit.metadata for place, commit in commits.items() if commit.metadata}
        streams_metadata = select_streams_metadata(metadata)
        if streams_metadata:
            survey.streams_metadata[group] = streams_metadata
        if any(place in survey.partitions and place not in streams_metadata for place in metadata):
            groups_with_other_metadata.append(group)
    return tuple(groups_with_other_metadata)


def _read_compaction(config: Mapping[str, ConfigValue]) -> tuple[bool, int]:
    """Whether a topic is compacted, and its ``delete.retention.ms``."""
    policy, retention = (config[key].value if key in config else None for key in _COMPACTION)
    return "compact" in (policy or ""), int(retention or _DEFAULT_DELETE_RETENTION_MS)


def _make_point(survey: WriterSurvey, given: WriterTopics, facts: _PointFacts) -> RestorePoint:
    """Build the restore point of a survey in which every partition could be read. This also fills ``survey.groups``."""
    topics = facts.topics
    at_point = [_describe_at_point(survey, topics[name], facts.configs[name], facts.sizes) for name in sorted(topics)]
    other_metadata = _note_groups(survey, facts.groups, facts.in_kafka | topics)
    offsets = {}
    for group, committed in survey.groups.items():
        in_archive = {place: offset for place, offset in committed.items() if place in survey.partitions}
        if in_archive:
            offsets[group] = in_archive
    others = list_other_topics(facts.in_kafka.values(), topics, given.others)
    return RestorePoint(
        time_ms=survey.time_ms,
        topics=at_point,
        groups=offsets,
        acls=facts.acls,
        others=len(others),
        other_names=tuple(others[:MOST_OTHER_NAMES]),
        streams_metadata=select_point_metadata(offsets, survey.groups, survey.streams_metadata),
        connect_offsets=given.connect_offsets.intersection(topic.id for topic in topics.values()),
        other_metadata=other_metadata,
        defaults=find_topic_defaults(facts.configs.values()),
    )


def _describe_at_point(
    survey: WriterSurvey,
    topic: TopicDescription,
    config: Mapping[str, ConfigValue],
    sizes: Mapping[TopicPartition, int],
) -> TopicAtPoint:
    partitions = [survey.partitions[PartitionId(topic.id, partition.id)] for partition in topic.partitions]
    places = [TopicPartition(topic.name, partition.id) for partition in topic.partitions]
    overrides = {
        key: setting.value for key, setting in config.items() if setting.overridden and setting.value is not None
    }
    has_all_sizes = all(place in sizes for place in places)
    return TopicAtPoint(
        topic_id=topic.id,
        name=topic.name,
        # A partition that is being moved has more replicas than the others.
        replicas=min(len(partition.replicas) for partition in topic.partitions),
        config=overrides,
        starts=[partition.start for partition in partitions],
        ends=[partition.end for partition in partitions],
        sizes=[sizes[place] for place in places] if has_all_sizes else (),
    )
