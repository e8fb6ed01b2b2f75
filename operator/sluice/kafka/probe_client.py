"""The probe's requests: create its topic with assigned replicas, write and read a record, and commit an offset."""

import time
from collections.abc import Mapping, Sequence
from typing import Final

from kafka.protocol.admin import CreatePartitionsRequest, CreateTopicsRequest
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.producer import ProduceRequest
from kafka.record.default_records import DefaultRecordBatchBuilder

from sluice.kafka.admin.group_offsets import OffsetAndMetadata, offset_commit_request
from sluice.kafka.admin.topics import TopicAdmin
from sluice.kafka.errors import SETTING_REFUSED, KafkaRefusedError, KafkaUnreachableError, check_error_code
from sluice.manifests.names import PROBE_TOPIC
from sluice.plan.cluster.probe_topic import ProbePlan, commit_groups
from sluice.plan.kafka_types import TopicDescription, TopicPartition
from sluice.plan.replicas.replication_factor import Placement

PROBE_GROUPS: Final = "sluice-probe-"
"""Name prefix of the probe's groups. Each broker coordinates one of these groups."""
PROBE_CONFIG: Final = {"cleanup.policy": "delete", "retention.ms": "3600000", "segment.ms": "3600000"}
# Consecutive names are coordinated by consecutive partitions of __consumer_offsets (but for a step at each power of
# ten), whose leaders go round: so many names find all brokers that coordinate any.
NAMES: Final = 16
NAMES_PER_BROKER: Final = 4
TOPIC_TIMEOUT_MS: Final = 10_000
PRODUCE_TIMEOUT_MS: Final = 10_000
FETCH_WAIT_MS: Final = 1_000
READ_COMMITTED: Final = 1
# The last versions that name a topic by its name rather than its id.
PRODUCE_VERSION: Final = 12
FETCH_VERSION: Final = 12


class ProbeClient(TopicAdmin):
    """The probe's connection to one cluster; raises what every client raises (`sluice.kafka.errors`)."""

    async def describe(self) -> TopicDescription | None:
        """The probe's topic; None if it doesn't exist."""
        return (await self.describe_topics([PROBE_TOPIC])).get(PROBE_TOPIC)

    async def change(self, plan: ProbePlan, existing: int) -> None:
        """Create, extend or reassign the probe's topic of ``existing`` partitions, without awaiting the moves."""
        if plan.create:
            await self._create(plan.create)
        if plan.add:
            await self._add(plan.add, existing)
        if plan.move:
            moves = {TopicPartition(PROBE_TOPIC, partition): replicas for partition, replicas in plan.move.items()}
            for error in (await self.reassign(moves)).values():
                if error is not None:
                    raise error
        if plan.elect:
            await self.elect_preferred(TopicPartition(PROBE_TOPIC, partition) for partition in plan.elect)

    async def produce(self, broker: int, partition: int, value: bytes) -> int:
        """Write one record through ``broker``, acknowledged by all in-sync replicas; its offset."""
        builder = DefaultRecordBatchBuilder(
            magic=2,
            compression_type=0,
            is_transactional=False,
            producer_id=-1,
            producer_epoch=-1,
            base_sequence=-1,
            batch_size=1024,
        )
        builder.append(0, int(time.time() * 1000), None, value, [])
        topic = ProduceRequest.TopicProduceData
        data = topic.PartitionProduceData(index=partition, records=bytes(builder.build()))
        request = ProduceRequest(
            transactional_id=None,
            acks=-1,
            timeout_ms=PRODUCE_TIMEOUT_MS,
            topic_data=[topic(name=PROBE_TOPIC, partition_data=[data])],
            max_version=PRODUCE_VERSION,
        )
        what = f"probe of broker {broker}"
        response = await self.write(request, what, node=broker)
        written = response.responses[0].partition_responses[0]
        check_error_code(written.error_code, what)
        return int(written.base_offset)

    async def read_back(self, broker: int, partition: int, offset: int, value: bytes) -> None:
        """Read the record at ``offset`` through ``broker``.

        Raises:
            KafkaUnreachableError: it isn't there, or isn't what was written.
        """
        topic = FetchRequest.FetchTopic
        wanted = topic.FetchPartition(partition=partition, fetch_offset=offset, partition_max_bytes=4096)
        request = FetchRequest(
            max_wait_ms=FETCH_WAIT_MS,
            min_bytes=1,
            max_bytes=4096,
            isolation_level=READ_COMMITTED,
            topics=[topic(topic=PROBE_TOPIC, partitions=[wanted])],
            max_version=FETCH_VERSION,
        )
        what = f"probe of broker {broker}"
        response = await self.read(request, what, node=broker)
        check_error_code(response.error_code, what)
        fetched = response.responses[0].partitions[0] if response.responses else None
        if fetched is not None:
            check_error_code(fetched.error_code, what)
        if fetched is None or value not in bytes(fetched.records or b""):
            raise KafkaUnreachableError(
                f"{what}: the record at {PROBE_TOPIC}-{partition} offset {offset} isn't readable"
            )

    async def commit(self, broker: int, group: str, partition: int, offset: int) -> None:
        """Commit a position of a group that ``broker`` coordinates."""
        request = offset_commit_request(group, {TopicPartition(PROBE_TOPIC, partition): OffsetAndMetadata(offset)})
        what = f"probe of broker {broker}"
        response = await self.write(request, what, node=broker)
        for committed in response.topics[0].partitions:
            check_error_code(committed.error_code, what)

    async def groups(self, brokers: int) -> Mapping[int, str]:
        """Find a probe group for each broker that coordinates one, in a cluster with this number of ``brokers``.

        Raises:
            KafkaError: no group has a coordinator.
        """
        names = [f"{PROBE_GROUPS}{number}" for number in range(NAMES + NAMES_PER_BROKER * brokers)]
        self.forget_coordinators(names)
        answers = await self.each_coordinator(names)
        return commit_groups(answers.found if answers.found else answers.all())

    async def _create(self, placements: Sequence[Placement]) -> None:
        try:
            await self._create_with(placements, PROBE_CONFIG)
        except KafkaRefusedError as error:
            if error.code not in SETTING_REFUSED:
                raise
            await self._create_with(placements, {"retention.ms": PROBE_CONFIG["retention.ms"]})

    async def _create_with(self, placements: Sequence[Placement], config: Mapping[str, str]) -> None:
        creatable = CreateTopicsRequest.CreatableTopic
        topic = creatable(
            name=PROBE_TOPIC,
            num_partitions=-1,
            replication_factor=-1,
            assignments=[
                creatable.CreatableReplicaAssignment(partition_index=index, broker_ids=list(brokers))
                for index, brokers in enumerate(placements)
            ],
            configs=[creatable.CreatableTopicConfig(name=name, value=value) for name, value in config.items()],
        )
        request = CreateTopicsRequest(topics=[topic], timeout_ms=TOPIC_TIMEOUT_MS, validate_only=False)
        (result,) = (await self.write(request, f"topic {PROBE_TOPIC}")).topics
        check_error_code(result.error_code, f"topic {PROBE_TOPIC}", getattr(result, "error_message", None))

    async def _add(self, placements: Sequence[Placement], existing: int) -> None:
        item = CreatePartitionsRequest.CreatePartitionsTopic
        assignment = item.CreatePartitionsAssignment
        topic = item(
            name=PROBE_TOPIC,
            count=existing + len(placements),
            assignments=[assignment(broker_ids=list(brokers)) for brokers in placements],
        )
        request = CreatePartitionsRequest(topics=[topic], timeout_ms=TOPIC_TIMEOUT_MS, validate_only=False)
        (result,) = (await self.write(request, f"topic {PROBE_TOPIC}")).results
        check_error_code(result.error_code, f"topic {PROBE_TOPIC}", result.error_message)
