"""Topics and their partitions, many at once."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import batched
from typing import Any, Final

from kafka.protocol.admin import (
    AlterPartitionReassignmentsRequest,
    CreatePartitionsRequest,
    CreateTopicsRequest,
    DeleteTopicsRequest,
    DescribeTopicPartitionsRequest,
    ElectLeadersRequest,
    ListPartitionReassignmentsRequest,
)
from kafka.protocol.metadata import MetadataRequest, MetadataResponse

from sluice.kafka.admin.metadata_and_logdirs_decoding import METADATA_VERSIONS, decode_topics
from sluice.kafka.admin.requests import NAMES_PER_REQUEST, RequestChannel, batch_by_weight
from sluice.kafka.errors import (
    KafkaError,
    KafkaRefusedError,
    ResultsByKey,
    check_error_code,
    code_name,
    error_from_code,
)
from sluice.plan.kafka_types import (
    LeaderCandidates,
    NewTopic,
    PartitionDescription,
    Reassignment,
    TopicDescription,
    TopicPartition,
    format_kafka_id,
    kafka_uuid,
    partitions_by_topic,
)

WRITE_TIMEOUT_MS: Final = 20_000
_PREFERRED: Final = 0
"""Election of the first replica, if it is in sync: never an unclean one."""
_UNCLEAN: Final = 1
Results = dict[str, KafkaError | None]
"""Outcome of each thing in a batch, by name: None is success."""
_PARTITIONS_A_STEP: Final = 2_000
"""After describing so many, other tasks get their turn."""
_MANY_TOPICS: Final = 50
"""From so many topics on, an answer is worth decoding with `sluice.kafka.admin.metadata_and_logdirs_decoding`."""


class TopicAdmin(RequestChannel):
    """Describes, makes, changes and deletes topics."""

    async def describe_topics(self, names: Sequence[str] | None = None) -> dict[str, TopicDescription]:
        """Topics by name, all of them if ``names`` is None; those that don't exist are left out.

        Raises:
            KafkaRefusedError: we may not describe one of ``names``, or it can't be a topic's.
        """
        return (await self.each_topic(names)).all()

    async def each_topic(self, names: Sequence[str] | None = None) -> ResultsByKey[str, TopicDescription]:
        """Describe the named topics (None: all), each with its own error. Topics that don't exist are left out."""
        answers: ResultsByKey[str, TopicDescription] = ResultsByKey()
        partitions_since_pause = 0
        for chunk in [None] if names is None else batched(names, NAMES_PER_REQUEST, strict=False):
            for error_code, topic in await self._read_topics(chunk):
                error = code_name(error_code) if error_code else None
                if error in ("UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID"):
                    continue
                # A topic whose leader is being elected is described all the same.
                if error not in (None, "LEADER_NOT_AVAILABLE"):
                    answers.errors[topic.name] = error_from_code(error_code, f"topic {topic.name}")
                    continue
                answers.found[topic.name] = topic
                partitions_since_pause += len(topic.partitions)
                if partitions_since_pause >= _PARTITIONS_A_STEP:
                    partitions_since_pause = 0
                    # Decoding many partitions takes long, so let other tasks run.
                    await asyncio.sleep(0)
        return answers

    async def _read_topics(self, names: Sequence[str] | None) -> Iterator[tuple[int, TopicDescription]]:
        """Error code and description of each topic, from one request. They are decoded as they are iterated."""
        request = describe_topics_request(names)
        if names is not None and len(names) < _MANY_TOPICS:
            response = await self.read(request, "topics")
        else:
            body, version = await self.read_body(request, "topics")
            if version in METADATA_VERSIONS:
                return decode_topics(body)
            response = MetadataResponse.decode(body, version=version)
        return ((described.error_code, _topic(described)) for described in response.topics)

    async def create_topics(self, topics: Sequence[NewTopic], *, validate_only: bool = False) -> Results:
        """Make topics; each succeeds or fails by itself (one that exists: ``TOPIC_ALREADY_EXISTS``)."""
        creatable = CreateTopicsRequest.CreatableTopic
        results: Results = {}
        # Kafka limits the metadata records of a request. Each topic, partition and setting needs one record.
        for batch in batch_by_weight(topics, lambda topic: 1 + topic.partitions + len(topic.config)):
            request = CreateTopicsRequest(
                topics=[
                    creatable(
                        name=topic.name,
                        num_partitions=topic.partitions,
                        replication_factor=topic.replicas,
                        assignments=[],
                        configs=[
                            creatable.CreatableTopicConfig(name=name, value=value) for name, value in topic.config
                        ],
                    )
                    for topic in batch
                ],
                timeout_ms=WRITE_TIMEOUT_MS,
                validate_only=validate_only,
            )
            response = await self.write(request, "create topics")
            for topic in response.topics:
                results[topic.name] = _result(topic, f"topic {topic.name}")
        return results

    async def find_unreported_topic(self, names: Iterable[str]) -> str | None:
        """One of these topics that exists although the brokers don't report it; None if the controller knows of none.

        A broker's metadata can be incomplete, so this asks the controller to validate the topics' creation. That
        creates nothing. Other rejections, as for a missing ``Create`` ACL, don't contradict the brokers.
        """
        trials = [NewTopic(name, 1, 1, ()) for name in sorted(names)]
        errors = await self.create_topics(trials, validate_only=True)
        for name, error in errors.items():
            if error is None:
                continue
            if error.code == "TOPIC_ALREADY_EXISTS":
                return name
            if not isinstance(error, KafkaRefusedError):
                raise error
        return None

    async def create_partitions(self, counts: Mapping[str, int]) -> Results:
        """Raise each topic's number of partitions to its value in ``counts``."""
        item = CreatePartitionsRequest.CreatePartitionsTopic
        results: Results = {}
        for batch in batch_by_weight(counts.items(), lambda count: count[1]):
            request = CreatePartitionsRequest(
                topics=[item(name=name, count=count, assignments=None) for name, count in batch],
                timeout_ms=WRITE_TIMEOUT_MS,
                validate_only=False,
            )
            response = await self.write(request, "add partitions")
            for topic in response.results:
                results[topic.name] = _result(topic, f"topic {topic.name}")
        return results

    async def delete_topics(self, topics: Sequence[str] | Mapping[str, str]) -> Results:
        """Delete topics and their records; one that is gone already is a success.

        Given a mapping of names to ids, a topic that was created again under the same name isn't deleted.
        """
        supports_ids = await self.version_of(DeleteTopicsRequest) >= 6  # Kafka 2.8
        ids = topics if isinstance(topics, Mapping) and supports_ids else {}
        names_by_id = {id_: name for name, id_ in ids.items()}
        topic_type = DeleteTopicsRequest.DeleteTopicState
        results: Results = {}
        for chunk in batched(list(topics), NAMES_PER_REQUEST, strict=False):
            if supports_ids:
                to_delete = [
                    topic_type(name=None, topic_id=kafka_uuid(ids[name])) if ids.get(name) else topic_type(name=name)
                    for name in chunk
                ]
                request = DeleteTopicsRequest(topics=to_delete, timeout_ms=WRITE_TIMEOUT_MS)
            else:
                request = DeleteTopicsRequest(topic_names=list(chunk), timeout_ms=WRITE_TIMEOUT_MS)
            response = await self.write(request, "delete topics")
            for outcome in response.responses:
                name = outcome.name or names_by_id[format_kafka_id(outcome.topic_id)]
                error = _result(outcome, f"topic {name}")
                gone = error is not None and error.code in ("UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID")
                results[name] = None if gone else error
        return results

    async def reassign(
        self, placements: Mapping[TopicPartition, Sequence[int] | None], *, resizes: bool = True
    ) -> dict[TopicPartition, KafkaError | None]:
        """Start moving partitions to these brokers, the preferred leader first. None cancels a running move.

        Without ``resizes``, Kafka rejects a change in the number of replicas (KIP-860, Kafka 4.1). This protects
        against stale metadata: after a move has finished, a broker may still list the replicas that were removed.
        """
        topic_type = AlterPartitionReassignmentsRequest.ReassignableTopic
        results: dict[TopicPartition, KafkaError | None] = {}
        for chunk in batched(list(placements.items()), NAMES_PER_REQUEST, strict=False):
            by_topic: dict[str, list[Any]] = defaultdict(list)
            for (topic, partition), replicas in chunk:
                by_topic[topic].append(
                    topic_type.ReassignablePartition(
                        partition_index=partition, replicas=None if replicas is None else list(replicas)
                    )
                )
            request = AlterPartitionReassignmentsRequest(
                timeout_ms=WRITE_TIMEOUT_MS,
                topics=[topic_type(name=name, partitions=partitions) for name, partitions in by_topic.items()],
                **({} if resizes else {"allow_replication_factor_change": False}),
            )
            response = await self.write(request, "reassign partitions")
            if response.error_code:
                error = error_from_code(response.error_code, "reassign partitions", response.error_message)
                results |= {place: error for place, _ in chunk}
                continue
            for topic in response.responses:
                for partition in topic.partitions:
                    place = TopicPartition(topic.name, partition.partition_index)
                    results[place] = _result(partition, f"partition {place}")
        return results

    async def elect_preferred(self, partitions: Iterable[TopicPartition]) -> None:
        """Request the election of preferred leaders. Failures of single partitions aren't reported.

        Raises:
            KafkaRefusedError: Sluice's user lacks the permission.
        """
        await self._elect(_PREFERRED, partitions, "elect preferred leaders")

    async def elect_unclean(self, place: TopicPartition) -> None:
        """Request an unclean election for a partition without a leader. Records that the new leader lacks are lost.

        Controllers prefer a replica that has all records, and ignore a partition that has a leader. Describe the
        partition to learn the outcome.

        Raises:
            KafkaRefusedError: Sluice's user lacks the permission.
        """
        await self._elect(_UNCLEAN, [place], f"unclean election of {place}")

    async def _elect(self, election: int, partitions: Iterable[TopicPartition], what: str) -> None:
        item = ElectLeadersRequest.TopicPartitions
        for chunk in batched(list(partitions), NAMES_PER_REQUEST, strict=False):
            by_topic = partitions_by_topic(chunk)
            request = ElectLeadersRequest(
                election_type=election,
                topic_partitions=[item(topic=name, partitions=numbers) for name, numbers in by_topic.items()],
                timeout_ms=WRITE_TIMEOUT_MS,
                min_version=1,
            )
            response = await self.write(request, what)
            check_error_code(response.error_code, what)

    async def describe_candidates(self, place: TopicPartition) -> LeaderCandidates | None:
        """Leader of a partition and candidates for leader; None if there is no such partition.

        Raises:
            KafkaRefusedError: we may not ask, or Kafka is older than 3.8 (KIP-966).
        """
        request_type = DescribeTopicPartitionsRequest
        request = request_type(
            topics=[request_type.TopicRequest(name=place.topic)],
            response_partition_limit=1,
            cursor=request_type.Cursor(topic_name=place.topic, partition_index=place.partition),
        )
        response = await self.read(request, f"candidates of {place}")
        for topic in response.topics:
            if topic.error_code and code_name(topic.error_code) != "UNKNOWN_TOPIC_OR_PARTITION":
                check_error_code(topic.error_code, f"candidates of {place}")
            for partition in topic.partitions:
                if partition.partition_index == place.partition:
                    return _candidates(topic, partition)
        return None

    async def describe_all_candidates(self, topics: Sequence[str]) -> dict[TopicPartition, LeaderCandidates]:
        """As `describe_candidates`, for all partitions of these topics. Topics that don't exist are left out."""
        found: dict[TopicPartition, LeaderCandidates] = {}
        for chunk in batched(sorted(topics), NAMES_PER_REQUEST, strict=False):
            start: TopicPartition | None = TopicPartition(chunk[0], 0)
            while start is not None:
                start = await self._read_candidates([name for name in chunk if name >= start.topic], start, found)
        return found

    async def _read_candidates(
        self, topics: Sequence[str], start: TopicPartition, found: dict[TopicPartition, LeaderCandidates]
    ) -> TopicPartition | None:
        """Add one page of partitions to ``found``, and return the start of the next page, if there is one."""
        request_type = DescribeTopicPartitionsRequest
        request = request_type(
            topics=[request_type.TopicRequest(name=name) for name in topics],
            response_partition_limit=_PARTITIONS_A_STEP,
            cursor=request_type.Cursor(topic_name=start.topic, partition_index=start.partition),
        )
        response = await self.read(request, "eligible replicas")
        for topic in response.topics:
            if topic.error_code and code_name(topic.error_code) != "UNKNOWN_TOPIC_OR_PARTITION":
                check_error_code(topic.error_code, f"eligible replicas of {topic.name}")
            for partition in topic.partitions:
                found[TopicPartition(topic.name, partition.partition_index)] = _candidates(topic, partition)
        cursor = response.next_cursor
        return None if cursor is None else TopicPartition(cursor.topic_name, cursor.partition_index)

    async def list_reassignments(self) -> dict[TopicPartition, Reassignment]:
        """Every reassignment that runs."""
        request = ListPartitionReassignmentsRequest(timeout_ms=WRITE_TIMEOUT_MS, topics=None)
        response = await self.read(request, "running reassignments", to_controller=True)
        check_error_code(response.error_code, "running reassignments", response.error_message)
        return {
            TopicPartition(topic.name, partition.partition_index): Reassignment(
                tuple(partition.replicas), tuple(partition.adding_replicas), tuple(partition.removing_replicas)
            )
            for topic in response.topics
            for partition in topic.partitions
        }


def describe_topics_request(names: Sequence[str] | None) -> MetadataRequest:
    """Ask for topics by name, or for all (None)."""
    topic = MetadataRequest.MetadataRequestTopic
    topics = None if names is None else [topic(name=name) for name in names]
    return MetadataRequest(topics=topics, allow_auto_topic_creation=False)


def _result(item: Any, what: str) -> KafkaError | None:
    return error_from_code(item.error_code, what, getattr(item, "error_message", None)) if item.error_code else None


def _topic(described: Any) -> TopicDescription:
    return TopicDescription(
        name=described.name,
        id=format_kafka_id(described.topic_id) if described.topic_id else "",
        internal=bool(described.is_internal),
        partitions=tuple(
            PartitionDescription(
                id=partition.partition_index,
                leader=partition.leader_id if partition.leader_id >= 0 else None,
                leader_epoch=partition.leader_epoch,
                replicas=tuple(partition.replica_nodes),
                isr=tuple(partition.isr_nodes),
                offline=tuple(partition.offline_replicas or ()),
            )
            for partition in sorted(described.partitions, key=lambda found: int(found.partition_index))
        ),
    )


def _candidates(topic: Any, found: Any) -> LeaderCandidates:
    return LeaderCandidates(
        topic_id=format_kafka_id(topic.topic_id),
        leader=found.leader_id if found.leader_id >= 0 else None,
        leader_epoch=found.leader_epoch,
        replicas=tuple(found.replica_nodes),
        isr=tuple(found.isr_nodes),
        eligible=tuple(found.eligible_leader_replicas or ()),
        last_known=tuple(found.last_known_elr or ()),
    )
