"""One of Sluice's own topics in a cluster: created on demand, appended to, and read from its start."""

import asyncio
import json
import logging
import time
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import SETTING_REFUSED, KafkaError, KafkaRefusedError, KafkaUnreachableError, check_error_code
from sluice.kafka.feature_support import require_support
from sluice.kafka.record_errors import DeniedError, DoubtError, ReplayError
from sluice.kafka.records.batch import split_batches
from sluice.kafka.records.committed import walk_batches
from sluice.kafka.records.records import Record, content_of, each_record, key_and_value, write_batch
from sluice.kafka.wire.fetch_loop import OffsetRange, read_range
from sluice.kafka.wire.fetch_produce import FetchedPartition
from sluice.kafka.wire.single_requests import connect_to_topic, produce_batch, to_kafka_error
from sluice.observability.tracing import note_change
from sluice.plan.external_kafka.internal_topic_settings import (
    IN_SYNC,
    UNCLEAN,
    count_in_sync,
    describe_risk,
    explain_refusal,
)
from sluice.plan.external_kafka.required_requests import OWN_TOPICS
from sluice.plan.kafka_types import AclBinding, Broker, ClusterDescription, NewTopic, TopicDescription, TopicPartition
from sluice.plan.replicas.replication_factor import place_replicas

logger = logging.getLogger(__name__)

KeyAndValue = tuple[bytes | None, bytes | None]
Settings = Sequence[tuple[str, str]]
Wanted = Callable[[bytes | None, bytes | None], bool]
"""A filter on a record's key and value."""

_REPLICAS: Final = 3
_POLLS: Final = 20
_POLL_SECONDS: Final = 0.1
"""Pause between polls for a new topic, which brokers learn of with a delay."""
_FETCH_BYTES: Final = 1024 * 1024
_MAX_WAIT_MS: Final = 500
_STEP_BYTES: Final = 128 * 1024
_RECORD_BYTES: Final = 512
"""A read yields to the event loop after `_STEP_BYTES`. Each record counts this much on top of its size."""
_EMPTY_SECONDS: Final = 0.2
"""Pause after a Fetch that brought nothing."""
_STALLED_SECONDS: Final = 60.0
_BATCH_BYTES: Final = 512 * 1024
_MAX_RECORD: Final = 8 * 1024 * 1024
_PRECAUTIONS: Final = (("max.message.bytes", str(_MAX_RECORD)), (UNCLEAN, "false"))
_DENIED: Final = ("Write", "Delete", "Alter", "AlterConfigs")


async def protect_internal_topics(admin: KafkaAdmin, names: Iterable[str]) -> None:
    """Create ACLs that deny everybody to write to, alter or delete these topics. Needs an authorizer.

    Super users, such as the operator, aren't affected.
    """
    wanted = {
        AclBinding("Topic", name, "Literal", "User:*", "*", operation, "Deny")
        for name in names
        for operation in _DENIED
    }
    if missing := wanted - await admin.describe_acls("User:*"):
        await admin.create_acls(sorted(missing))


@dataclass(frozen=True)
class InternalTopicState:
    """The topic's description, with its one partition, and its current configuration."""

    topic: TopicDescription
    config: dict[str, str]

    @property
    def topic_id(self) -> str:
        """Kafka's id of the topic."""
        return self.topic.id


@dataclass
class InternalTopicCursor:
    """The offset at which the last complete read of the topic with this id has stopped."""

    topic_id: str = ""
    offset: int = 0


class InternalTopicBounds(NamedTuple):
    """The id of a topic, its first offset, and its last stable offset."""

    topic_id: str
    start: int
    end: int


class InternalTopic:
    """One of Sluice's own topics, with a single partition. Only the leading operator writes to it.

    Args:
        fence: called before each write; raises if this operator isn't the leader.
        config: settings that the topic must have.
        optional: settings that are left out if Kafka refuses them.
    """

    def __init__(
        self, admin: KafkaAdmin, fence: Callable[[], None], name: str, config: Settings, optional: Settings = ()
    ) -> None:
        self._admin = admin
        self._fence = fence
        self.name = name
        self._config = tuple(config)
        self._optional = tuple(optional)
        self._place = TopicPartition(name, 0)

    async def ensure(self) -> InternalTopicState:
        """Create the topic if it is missing, or raise its replication if brokers were added; return its state.

        Raises:
            KafkaUnreachableError: brokers don't answer, or don't know the new topic yet.
            KafkaRefusedError: the topic can't be created or described, or this Kafka is too old.
        """
        existing_topic = await self.describe()
        if existing_topic is not None:
            try:
                await self._raise_replication(existing_topic)
            except KafkaRefusedError as error:  # with fewer copies it is still of use
                logger.warning("can't add replicas to topic %s: %s", self.name, error.message)
            return existing_topic
        await require_support(self._admin, OWN_TOPICS)
        await self._create()
        for _ in range(_POLLS):
            existing_topic = await self.describe()
            if existing_topic is not None:
                risk = describe_risk(existing_topic.topic, existing_topic.config)
                if risk is not None:
                    logger.warning("%s", risk)
                return existing_topic
            await asyncio.sleep(_POLL_SECONDS)
        raise KafkaUnreachableError(f"topic {self.name} was created, but isn't visible on the brokers yet")

    async def inspect(self) -> str | None:
        """A warning if the topic has unsafe settings, or None. Nothing is changed.

        Raises:
            KafkaRefusedError: the topic doesn't exist, and Kafka would refuse to create it.
        """
        kept = await self.describe()
        if kept is not None:
            return describe_risk(kept.topic, kept.config)
        copies = self._count_replicas(await self._admin.describe_cluster())
        problem = await self._ask_to_create(copies, (), validate_only=True)
        if problem is not None:
            raise self._explain(problem)
        return None

    async def _create(self) -> None:
        """Create the topic, with those of the optional settings that Kafka accepts: managed services protect some."""
        cluster = await self._admin.describe_cluster()
        copies = self._count_replicas(cluster)
        in_sync = min(count_in_sync(copies), len(cluster.active_brokers))
        optional = [*self._optional, *_PRECAUTIONS, (IN_SYNC, str(in_sync))]
        problem = await self._ask_to_create(copies, optional)
        if problem is not None and problem.code in SETTING_REFUSED:
            accepted = [setting for setting in optional if await self._accepts(copies, setting)]
            problem = await self._ask_to_create(copies, accepted)
        if problem is not None:
            raise self._explain(problem)

    async def _accepts(self, copies: int, setting: tuple[str, str]) -> bool:
        """Whether Kafka accepts a setting. Other errors are raised: else the topic would lack the setting for ever."""
        problem = await self._ask_to_create(copies, [setting], validate_only=True)
        if problem is not None and problem.code not in SETTING_REFUSED:
            raise self._explain(problem)
        return problem is None

    def _count_replicas(self, cluster: ClusterDescription) -> int:
        """Brokers of Sluice's own cluster count while they are down, so that they copy the topic when they return."""
        brokers = cluster.active_brokers if self._admin.spec_brokers is None else cluster.brokers
        return min(self._most_replicas, len(brokers))

    @property
    def _most_replicas(self) -> int:
        """A replica more than the spec has brokers would keep a leaving broker from being removed."""
        spec = self._admin.spec_brokers
        return _REPLICAS if spec is None else min(_REPLICAS, spec.count)

    async def _list_staying_brokers(self) -> list[Broker]:
        spec = self._admin.spec_brokers
        active = (await self._admin.describe_cluster()).active_brokers
        return [broker for broker in active if spec is None or broker.id not in spec.leaving]

    async def _ask_to_create(
        self, copies: int, optional: Settings, *, validate_only: bool = False
    ) -> KafkaError | None:
        new = NewTopic(self.name, 1, copies, (*self._config, *optional))
        problem = (await self._admin.create_topics([new], validate_only=validate_only)).get(self.name)
        return None if problem is None or problem.code == "TOPIC_ALREADY_EXISTS" else problem

    def _explain(self, problem: KafkaError) -> KafkaError:
        if not isinstance(problem, KafkaRefusedError):
            return problem
        message = explain_refusal(self.name, self._config, problem.message)
        return KafkaRefusedError(problem.reason, message, code=problem.code)

    async def _raise_replication(self, kept: InternalTopicState) -> None:
        """Add replicas if the cluster has gained brokers, and raise ``min.insync.replicas`` once they are in sync."""
        partition = next(p for p in kept.topic.partitions if p.id == self._place.partition)
        copies = len(partition.replicas)
        problem = None
        if copies < self._most_replicas:
            brokers = await self._list_staying_brokers()
            if len(brokers) > copies:
                self._fence()
                moves = place_replicas(kept.topic.partitions, min(self._most_replicas, len(brokers)), brokers)
                results = await self._admin.reassign({TopicPartition(self.name, n): to for n, to in moves.items()})
                problem = next(filter(None, results.values()), None)
        elif kept.config.get(IN_SYNC) == "1" and len(partition.isr) == copies and self._most_replicas == _REPLICAS:
            self._fence()
            changes = {self.name: {IN_SYNC: str(count_in_sync(copies))}}
            problem = (await self._admin.alter_topic_configs(changes)).get(self.name)
        if problem is not None:
            logger.warning("can't increase the replication of topic %s: %s", self.name, problem.message)

    async def describe(self) -> InternalTopicState | None:
        """The topic's partition and configuration; None if the topic doesn't exist."""
        topics = await self._admin.describe_topics([self.name])
        if self.name not in topics:
            return None
        await require_support(self._admin, OWN_TOPICS, topics.values())
        keys = [IN_SYNC, UNCLEAN, *(key for key, _ in self._config)]
        configs = await self._admin.describe_topic_configs({self.name: keys})
        if self.name not in configs:
            return None
        return InternalTopicState(
            topics[self.name], {key: config.value or "" for key, config in configs[self.name].items()}
        )

    async def append(self, topic_id: str, records: Sequence[tuple[bytes, bytes]]) -> int:
        """Write (key, value) records, one batch each, and wait until the in-sync replicas have them.

        Returns:
            The offset of the first record: 0 if the topic never had any.

        Raises:
            KafkaUnreachableError: the records may or may not have been written.
        """
        now = int(time.time() * 1000)
        return await self._send(topic_id, [write_batch([Record(0, now, content_of(*pair))]) for pair in records])

    async def append_many(self, topic_id: str, records: Sequence[tuple[bytes, bytes | None]]) -> int:
        """Write records in large batches, and return the first offset. A value of None is a tombstone."""
        now = int(time.time() * 1000)
        batches: list[list[Record]] = []
        room = 0
        for key, value in records:
            content = content_of(key, value)
            if len(content) > room:
                batches.append([])
                room = _BATCH_BYTES
            batches[-1].append(Record(0, now, content))
            room -= len(content)
        return await self._send(topic_id, [write_batch(batch) for batch in batches])

    async def _send(self, topic_id: str, batches: Sequence[memoryview]) -> int:
        try:
            async with connect_to_topic(self._admin, self.name, topic_id) as cluster:
                note_change("Kafka Produce")
                offsets = [await produce_batch(cluster, self._place, topic_id, batch, self._fence) for batch in batches]
        except (DoubtError, DeniedError) as error:
            raise to_kafka_error(error, f"writing to {self.name}") from error
        return offsets[0]

    async def read(self, wanted: Wanted = lambda _key, _value: True) -> list[KeyAndValue]:
        """Read the whole topic, and return the (key, value) records that are ``wanted``, in order."""
        return [record async for record in self.records() if wanted(*record)]

    async def read_bounds(self) -> InternalTopicBounds | None:
        """The offsets between which `records` would read now; None if the topic doesn't exist."""
        topics = await self._admin.describe_topics([self.name])
        if self.name not in topics:
            return None
        starts = await self._admin.earliest_offsets([self._place], topics)
        ends = await self._admin.stable_offsets([self._place], topics)
        return InternalTopicBounds(topics[self.name].id, starts[self._place], ends[self._place])

    async def records(
        self, cursor: InternalTopicCursor | None = None, *, is_expected: bool = False
    ) -> AsyncGenerator[KeyAndValue]:
        """Yield the key and value of every record that the topic has now, in order; nothing if it doesn't exist.

        The workers of restores and standbys write in transactions. Aborted records are left out, and the read stops
        before an open transaction. With a ``cursor``, the read continues after the previous one, unless the topic was
        created again or has become shorter. A topic that ``is_expected`` counts as deleted only if the controller
        agrees, because a broker's metadata can be incomplete.

        The topic can be larger than memory, so only one Fetch response is kept at a time, and other tasks run in
        between. A caller that may stop early uses `contextlib.aclosing`, which closes the connections.

        Raises:
            KafkaUnreachableError: the topic can't be read to its end now.
        """
        topics = await self._admin.describe_topics([self.name])
        if self.name not in topics:
            if is_expected and await self._admin.find_unreported_topic([self.name]):
                raise KafkaUnreachableError(f"topic {self.name} exists, but the brokers don't report it yet")
            return
        await require_support(self._admin, OWN_TOPICS, topics.values())
        topic_id = topics[self.name].id
        try:
            async with connect_to_topic(self._admin, self.name, topic_id) as cluster:
                leader = cluster.leader(self._place)
                start, end = await self._find_unread_offsets(topics, cursor)
                unread = OffsetRange(topic_id, self._place, start, end)
                pace = _ReadPace(self.name, leader, start)
                async for answer in read_range(cluster, leader, unread, _FETCH_BYTES, _MAX_WAIT_MS):
                    for record in _walk_committed_records(self.name, answer, unread, end):
                        if record.offset >= unread.position:
                            yield key_and_value(record.content)
                        if pace.count(record):
                            await asyncio.sleep(0)
                    await pace.require_progress(unread.position)
        except (DoubtError, ReplayError) as error:
            raise to_kafka_error(error, f"reading {self.name}") from error
        if cursor is not None:
            cursor.topic_id = topic_id
            cursor.offset = end

    async def _find_unread_offsets(
        self, topics: Mapping[str, TopicDescription], cursor: InternalTopicCursor | None
    ) -> tuple[int, int]:
        """The first offset to read, and the offset at which the read ends."""
        start = (await self._admin.earliest_offsets([self._place], topics))[self._place]
        # A new leader answers ListOffsets only once its high watermark has caught up (KIP-207). Until then,
        # its Fetch responses may have a lower high watermark, and the newest records would be missed.
        end = (await self._admin.stable_offsets([self._place], topics))[self._place]
        if cursor is not None and cursor.topic_id == topics[self.name].id and start <= cursor.offset <= end:
            return cursor.offset, end
        return start, end


class _ReadPace:
    """Decides when the read of an internal topic lets other tasks run, waits for the broker, or gives up."""

    def __init__(self, topic: str, leader: int, position: int) -> None:
        self._topic = topic
        self._leader = leader
        self._clock = asyncio.get_running_loop().time
        self._position = position
        self._moved_at = self._clock()
        self._step_bytes = 0

    def count(self, record: Record) -> bool:
        """Count a record as read, and return whether it is time to let other tasks run."""
        self._step_bytes += len(record.content) + _RECORD_BYTES
        if self._step_bytes < _STEP_BYTES:
            return False
        self._step_bytes = 0
        return True

    async def require_progress(self, position: int) -> None:
        """Pause after a response that didn't advance the position, and raise if none has for a long time."""
        if position > self._position:
            self._position = position
            self._moved_at = self._clock()
        elif self._clock() - self._moved_at < _STALLED_SECONDS:
            await asyncio.sleep(_EMPTY_SECONDS)
        else:
            raise KafkaUnreachableError(
                f"reading {self._topic}: broker {self._leader} has returned no records at offset {self._position} for "
                f"{_STALLED_SECONDS:.0f} s. Check whether a quota throttles the operator's user"
            )


def _walk_committed_records(
    topic: str, answer: Iterable[FetchedPartition], left: OffsetRange, end: int
) -> Iterator[Record]:
    """Yield all records of the committed batches in a Fetch response, and advance ``left`` after each batch."""
    for part in answer:
        check_error_code(part.error, f"reading {topic}")
        batches = split_batches(part.records, topic)
        for batch, following, is_committed in walk_batches(batches, left.position, end, part.aborted):
            if is_committed:
                yield from each_record(batch)
            left.position = following


def compact_json(value: Mapping[str, Any]) -> str:
    """Compact JSON with sorted keys, as values of these topics are written."""
    return json.dumps(value, sort_keys=True, separators=(",", ":"))
