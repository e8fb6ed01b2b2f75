"""Produces records in bursts, and commits for lagging groups. It knows each record's time, and so the true lag."""

import asyncio
import random
import time
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from confluent_kafka import Producer
from kafka.protocol.consumer import JoinGroupRequest, SyncGroupRequest
from kafka.protocol.consumer.metadata import ConsumerProtocolAssignment, ConsumerProtocolSubscription

from bench.common import until
from bench.objects.clients import side_by_side
from harness.servers.librdkafka import librdkafka_config
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import OffsetAndMetadata, offset_commit_request
from sluice.kafka.errors import check_error_code
from sluice.plan.kafka_types import NewTopic, TopicPartition

TOPICS: Final = 100
PARTITIONS: Final = 10
LONGEST_DELAY: Final = 120
"""The largest lag of a group when it commits, in seconds."""
COMMIT_SECONDS: Final = 15.0
STANDING: Final = 101
"""One group in this many never commits again."""
_TICK: Final = 2.0
_BURSTS: Final = (0, 0, 0, 0, 0, 0, 1, 1, 2, 10)
"""The possible numbers of records that a partition receives in one tick. One of them is chosen at random."""
_SESSION_MS: Final = 1_800_000
"""The longest session that brokers allow, so that members need no heartbeats."""


@dataclass
class Group:
    """A group with one member, which has all partitions of one topic."""

    name: str
    topic: str
    delay: float
    stands: bool
    member_id: str = ""
    generation: int = 0
    committed: dict[TopicPartition, int] = field(default_factory=dict)


class Traffic:
    """Producer and consumers of the benchmark. The members speak Kafka's protocol, and commit without reading."""

    def __init__(self, admin: KafkaAdmin, count: int) -> None:
        self._admin = admin
        self._chance = random.Random(1)  # noqa: S311 - test data
        self._producer = Producer({**librdkafka_config(admin.settings), "enable.idempotence": True, "linger.ms": 100})
        self._times: dict[TopicPartition, list[int]] = {
            TopicPartition(f"t{topic}", number): [] for topic in range(TOPICS) for number in range(PARTITIONS)
        }
        self.groups = [
            Group(f"g{n}", f"t{n % TOPICS}", self._chance.uniform(0, LONGEST_DELAY), stands=n % STANDING == 0)
            for n in range(count)
        ]
        self.commits = 0

    async def prepare(self) -> None:
        """Create topics with the records of the last minutes, and have every group join and commit."""
        await self._admin.create_topics([NewTopic(f"t{number}", PARTITIONS, 1) for number in range(TOPICS)])

        async def served() -> bool:
            offsets = await self._admin.list_group_offsets({group.name: None for group in self.groups[:500]})
            return bool(offsets and await self._admin.latest_offsets(list(self._times)))

        await until(served)
        await self._admin.coordinators([group.name for group in self.groups])
        await side_by_side(partial(self._join, group) for group in self.groups)
        now = time.time()
        await asyncio.to_thread(self._write, *(now - ago for ago in range(LONGEST_DELAY, 0, -int(_TICK))))
        await side_by_side(partial(self._commit, group) for group in self.groups)

    async def produce(self) -> None:
        """Write records until cancelled."""
        while True:
            begun = time.time()
            await asyncio.to_thread(self._write, begun)
            await asyncio.sleep(begun + _TICK - time.time())

    async def commit(self, stop: asyncio.Event) -> None:
        """Have each group commit every 15 seconds, or as often as the broker allows, until ``stop`` is set."""
        moving = [group for group in self.groups if not group.stands]

        async def at(due: float, group: Group) -> None:
            if not stop.is_set():
                await asyncio.sleep(due - time.monotonic())
                await self._commit(group)

        while not stop.is_set():
            begun, step = time.monotonic(), COMMIT_SECONDS / len(moving)
            await side_by_side(partial(at, begun + step * (n + 1), group) for n, group in enumerate(moving))

    def ages(self, now: float) -> Iterator[tuple[str, TopicPartition, float]]:
        """The true lag in seconds of each group in each partition at a time, given that none has committed since."""
        for group in self.groups:
            for place, offset in group.committed.items():
                times = self._times[place]
                yield group.name, place, max(0.0, now - times[offset] / 1000) if offset < len(times) else 0.0

    def _write(self, *moments: float) -> None:
        """Write a tick's records for each moment. They count only once Kafka has them."""
        written = [
            (place, int(moment * 1000))
            for moment in moments
            for place in self._times
            for _ in range(self._chance.choice(_BURSTS))
        ]
        for place, time_ms in written:
            self._producer.produce(place.topic, bytes(100), partition=place.partition, timestamp=time_ms)
        if self._producer.flush(120):
            raise RuntimeError("Kafka didn't accept the records")
        for place, time_ms in written:
            self._times[place].append(time_ms)

    async def _join(self, group: Group) -> None:
        node = (await self._admin.coordinators([group.name]))[group.name]
        topics = ConsumerProtocolSubscription(topics=[group.topic], user_data=b"", version=0).encode()
        join = JoinGroupRequest(
            group_id=group.name,
            session_timeout_ms=_SESSION_MS,
            rebalance_timeout_ms=_SESSION_MS,
            member_id="",
            protocol_type="consumer",
            protocols=[JoinGroupRequest.JoinGroupRequestProtocol(name="range", metadata=topics)],
            max_version=3,  # later ones take a second request for the member's id
        )
        joined = await self._admin.write(join, "join", node=node)
        check_error_code(joined.error_code, f"joining {group.name}")
        group.member_id, group.generation = joined.member_id, joined.generation_id
        partitions = [(group.topic, list(range(PARTITIONS)))]
        assignment = ConsumerProtocolAssignment(assigned_partitions=partitions, user_data=b"", version=0).encode()
        sync = SyncGroupRequest(
            group_id=group.name,
            generation_id=group.generation,
            member_id=group.member_id,
            assignments=[SyncGroupRequest.SyncGroupRequestAssignment(member_id=group.member_id, assignment=assignment)],
            max_version=3,
        )
        check_error_code((await self._admin.write(sync, "sync", node=node)).error_code, f"assignment of {group.name}")

    async def _commit(self, group: Group) -> None:
        until_ms = (time.time() - group.delay) * 1000
        places = (TopicPartition(group.topic, number) for number in range(PARTITIONS))
        offsets = {place: bisect_left(self._times[place], until_ms) for place in places}
        request = offset_commit_request(
            group.name, {place: OffsetAndMetadata(offset) for place, offset in offsets.items()}
        )
        request.member_id, request.generation_id_or_member_epoch = group.member_id, group.generation
        node = (await self._admin.coordinators([group.name]))[group.name]
        for partition in (await self._admin.write(request, "commit", node=node)).topics[0].partitions:
            check_error_code(partition.error_code, f"commit of {group.name}")
        group.committed = offsets
        self.commits += 1
