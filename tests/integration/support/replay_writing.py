"""Creates, writes and reads the topics of many cases together, because one at a time would take minutes."""

import asyncio
import json
import random
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    IsolationLevel,
    KafkaError,
    KafkaException,
    Message,
)
from confluent_kafka import TopicPartition as Place
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, OffsetSpec

from harness.integration.waiting import eventually
from harness.replay_checks.copy_rules import COUNT, JOB, PLACE
from harness.scenarios.kafka import Content, Headers
from harness.servers.kafka import KafkaCluster
from harness.waiting import wait_until
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaUnreachableError
from sluice.plan.kafka_types import TopicPartition
from tests.integration.support import raw_producer
from tests.integration.support.raw_producer import Batch, Batches, Producer
from tests.integration.support.replay_cases import Case, Clock, End, Records
from tests.integration.support.replay_rules import Written

ANY_TIME: Final = {"retention.ms": "-1", "message.timestamp.after.max.ms": str(2**63 - 1)}
_BATCH_BYTES: Final = 900_000
_DECADE: Final = 10 * 365 * 86_400_000
_KEYS: Final = (None, b"", b"a", b"ab", b"b", b"customer-7", b"customer-77", b"\xff\x00", "grün".encode())
_TENANTS: Final = (None, b"acme", b"acme-2", b"other")
_RANDOM: Final = random.Random(1).randbytes(1_000_000)  # noqa: S311


class Writer:
    """Topics, records and what is read of them, of one Kafka."""

    def __init__(self, kafka: KafkaCluster) -> None:
        self._config = {"bootstrap.servers": kafka.bootstrap, "log_level": 0}
        self._admin = AdminClient(self._config)
        self._open: list[Producer] = []

    def create(self, cases: Mapping[str, Case]) -> None:
        """Source and target of each case, by its name."""
        topics = []
        for name, case in cases.items():
            config = ANY_TIME | {"segment.ms": "50" if case.compacted else "604800000"}
            if case.append_time:
                config |= {"message.timestamp.type": "LogAppendTime"}
            topics.append(NewTopic(source_of(name), len(case.parts), 1, config=config))
            targets = case.target_partitions if case.partitioning == "ByKey" else len(case.parts)
            topics.append(NewTopic(target_of(name), targets, 1, config=ANY_TIME))
        for made in self._admin.create_topics(topics, operation_timeout=60).values():
            made.result(60)

    async def write(
        self, admin: KafkaAdmin, cases: Mapping[str, Case], eras: Mapping[str, int]
    ) -> dict[str, list[Written]]:
        """All records of all cases: the first of all partitions, then the second, and so on."""
        sent: dict[TopicPartition, list[tuple[Content, End]]] = {
            TopicPartition(source_of(name), number): []
            for name, case in cases.items()
            for number in range(len(case.parts))
        }
        await _led(admin, list(sent))
        for wave in range(max(len(part.written) for case in cases.values() for part in case.parts)):
            by_end: dict[End, dict[TopicPartition, list[Batch]]] = defaultdict(dict)
            for name, case in cases.items():
                for number, part in enumerate(case.parts):
                    for run in part.written[wave : wave + 1]:
                        made = list(contents(run, eras[name], f"{number}/{wave}", case))
                        place = TopicPartition(source_of(name), number)
                        sent[place] += [(content, run.end) for content in made]
                        by_end[run.end][place] = _batches(run, made)
            await asyncio.gather(*(self._write(admin, end, batches) for end, batches in by_end.items()))
        there = self.read([source_of(name) for name in cases], committed=False)
        return {
            name: [
                one
                for number in range(len(case.parts))
                for one in _written(
                    number, sent[TopicPartition(source_of(name), number)], there[source_of(name)][number], case
                )
            ]
            for name, case in cases.items()
        }

    async def _write(self, admin: KafkaAdmin, end: End, batches: Batches) -> None:
        if end is End.PLAIN:
            await raw_producer.produce(admin, batches)
            return
        producer = await raw_producer.begin(admin, list(batches))
        await raw_producer.produce(admin, batches, producer)
        if end is End.OPEN:
            self._open.append(producer)
        else:
            await raw_producer.end(admin, producer, commit=end is End.COMMITTED)

    def settle(self, cases: Mapping[str, Case], written: Mapping[str, Sequence[Written]]) -> dict[str, dict[int, int]]:
        """Delete what is to be deleted, and wait until ends of transactions are seen; first offsets by partition."""
        held = {(source_of(name), number) for name, of in written.items() for number in open_since(of)}
        places = [(source_of(name), number) for name, case in cases.items() for number in range(len(case.parts))]
        self._wait_for_markers([place for place in places if place not in held])
        first: dict[str, dict[int, int]] = {}
        for name, case in cases.items():
            first[name] = {}
            for number, part in enumerate(case.parts):
                offsets = [one.offset for one in written[name] if one.partition == number]
                if part.deleted:
                    stable = open_since(written[name]).get(number, offsets[-1] + 1)
                    first[name][number] = min(stable, offsets[min(part.deleted, len(offsets)) - 1] + 1)
        cuts = [Place(source_of(name), number, at) for name, of in first.items() for number, at in of.items()]
        if cuts:
            for done in self._admin.delete_records(cuts).values():
                done.result(60)
        return first

    def _wait_for_markers(self, places: Sequence[tuple[str, int]]) -> None:
        """Until every transaction is seen to have ended: a commit is acknowledged a moment before."""
        wait_until(lambda: self._ends(places, stable=True) == self._ends(places), "the ends of transactions")

    def _ends(self, places: Sequence[tuple[str, int]], *, stable: bool = False) -> dict[tuple[str, int], int]:
        level = IsolationLevel.READ_COMMITTED if stable else IsolationLevel.READ_UNCOMMITTED
        asked = {Place(*place): OffsetSpec.latest() for place in places}
        try:
            answers = self._admin.list_offsets(asked, isolation_level=level) if asked else {}
            return {(at.topic, at.partition): answer.result(60).offset for at, answer in answers.items()}
        except KafkaException:
            return {("no answer", int(stable)): 0}

    def compact(self, names: Sequence[str]) -> None:
        """Have the sources of these cases compacted for a moment."""
        if not names:
            return
        self._configure(names, {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"})
        time.sleep(1)  # the cleaner looks ten times a second; what it hasn't come to by then stays
        self._configure(names, {"cleanup.policy": "delete"})

    def _configure(self, names: Sequence[str], config: Mapping[str, str]) -> None:
        entries = [
            ConfigEntry(key, value, incremental_operation=AlterConfigOpType.SET) for key, value in config.items()
        ]
        kind = ConfigResource.Type.TOPIC
        resources = [ConfigResource(kind, source_of(name), incremental_configs=entries) for name in names]
        for done in self._admin.incremental_alter_configs(resources).values():
            done.result(60)

    def read_copies(self, names: Sequence[str]) -> dict[str, dict[int, list[Content]]]:
        """What consumers see in the target of each case, by partition."""
        topics = {name: target_of(name) for name in names}
        found = self.read_settled(list(topics.values()))
        return {
            name: {number: [content for _, content in of] for number, of in found[topic].items()}
            for name, topic in topics.items()
        }

    def read_settled(self, topics: Sequence[str]) -> dict[str, dict[int, list[tuple[int, Content]]]]:
        """As `read`, after all transactions in these topics have ended."""
        described = self._admin.list_topics(timeout=60).topics
        self._wait_for_markers([(topic, number) for topic in topics for number in described[topic].partitions])
        return self.read(topics)

    def read(self, topics: Sequence[str], *, committed: bool = True) -> dict[str, dict[int, list[tuple[int, Content]]]]:
        """Every record of these topics with its offset, by topic and partition; ``committed``: only such."""
        described = self._admin.list_topics(timeout=60).topics
        places = [(topic, number) for topic in topics for number in described[topic].partitions]
        found: dict[str, dict[int, list[tuple[int, Content]]]] = {topic: defaultdict(list) for topic in topics}
        config = {"group.id": "unused", "enable.partition.eof": True, "fetch.wait.max.ms": 50}
        level = "read_committed" if committed else "read_uncommitted"
        consumer = Consumer(self._config | config | {"isolation.level": level})
        try:
            left = {place for place, end in self._ends(places).items() if end}
            consumer.assign([Place(*place, OFFSET_BEGINNING) for place in left])
            ends = self._ends(list(left), stable=committed)
            while left:
                for message in consumer.consume(10_000, timeout=0.1):
                    place = message.topic(), message.partition()
                    if message.error() is None:
                        found[place[0]][place[1]].append((message.offset(), _content(message)))
                    elif message.error().code() != KafkaError._PARTITION_EOF:
                        raise KafkaException(message.error())
                    elif message.offset() >= ends[place]:
                        left.discard(place)
        finally:
            consumer.close()
        return found

    async def end_open(self, admin: KafkaAdmin, *, commit: bool) -> None:
        """End the transactions that were left open."""
        while self._open:
            await raw_producer.end(admin, self._open.pop(), commit=commit)

    async def forget(self, admin: KafkaAdmin, names: Iterable[str]) -> None:
        """End what is open, and delete the topics of these cases."""
        await self.end_open(admin, commit=False)
        topics = [of(name) for name in names for of in (source_of, target_of)]
        for done in self._admin.delete_topics(topics, operation_timeout=60).values():
            done.result(60)

    def close(self) -> None:
        """End the client: it would look for a broker that is gone."""
        del self._admin


async def _led(admin: KafkaAdmin, places: Sequence[TopicPartition]) -> None:
    """Wait for leaders, which hear of new topics a moment after the controller."""

    async def answers() -> bool:
        await admin.latest_offsets(places)
        return True

    await eventually(answers, "leaders know the topics", despite=KafkaUnreachableError)


def source_of(name: str) -> str:
    """Source topic of a case."""
    return f"{name}.source"


def target_of(name: str) -> str:
    """Target topic of a case."""
    return f"{name}.target"


def open_since(written: Sequence[Written]) -> dict[int, int]:
    """First offset of an open transaction, by partition."""
    return {one.partition: one.offset for one in reversed(written) if one.end is End.OPEN}


def contents(run: Records, era_ms: int, place: str, case: Case) -> Iterator[Content]:
    """Records as their producer writes them. The header ``place`` tells them apart where partitions are mixed."""
    for number in range(run.count):
        chance = random.Random(f"{run.seed}/{number}")  # noqa: S311
        at = era_ms + run.at + number * run.step + chance.randint(-run.scatter, run.scatter)
        at = {Clock.RIGHT: at, Clock.AHEAD: at + _DECADE, Clock.SECONDS: at // 1000}[run.clock]
        key = chance.choice(_KEYS[1:] if case.compacted else _KEYS)
        text = {"n": chance.randrange(100), **({"odd": True} if chance.random() < 0.3 else {})}
        value = chance.choice([None, b"no JSON", b"", *[json.dumps(text).encode()] * 7])
        if run.filler:
            value = json.dumps(text | {"filler": _RANDOM[number : number + run.filler].hex()}).encode()
        named = case.partitioning != "Preserve" or chance.random() < 0.7
        headers: Headers = (("place", f"{place}/{number}".encode()),) if named else ()
        if chance.random() < 0.5:
            headers = (*headers, ("tenant", chance.choice(_TENANTS)))
        if chance.random() < 0.2:
            headers = (("tenant", chance.choice(_TENANTS)), *headers, ("internal", b""))
        if chance.random() < 0.1:
            headers = (*headers, (JOB, b"ns/before"), (COUNT, b"2"), (PLACE, b"topic/0/1"))
        yield key, value, max(1, at), headers


def _batches(run: Records, records: Sequence[Content]) -> list[Batch]:
    """In batches of at most so many records, which brokers take."""
    size = min(run.batch, _BATCH_BYTES // (2 * run.filler + 1000)) or 1
    return [Batch(run.codec, records[start : start + size]) for start in range(0, len(records), size)]


def _written(
    number: int, sent: Sequence[tuple[Content, End]], there: Sequence[tuple[int, Content]], case: Case
) -> Iterator[Written]:
    """What was sent to a partition, with the offsets where it is."""
    for (content, end), (offset, found) in zip(sent, there, strict=True):
        key, value, timestamp, headers = content
        assert found == (key, value, found[2] if case.append_time else timestamp, headers)
        yield Written(number, offset, found, end)


def _content(message: Message) -> Content:
    return message.key(), message.value(), message.timestamp()[1], tuple(message.headers() or ())
