# mypy: allow-untyped-calls
"""A stand-in for a Kafka of 30 brokers and 100,000 partitions, on ports of this machine.

It is the simulation's Kafka, whose answers kafka-python encodes. So that it needn't encode every partition for every
request, it keeps each topic's part of the two large answers until the topic changes.

``python -m bench.production.large_kafka`` prints its address, and then the number of ended moves for each input line.
"""

import asyncio
import gc
import random
import sys
import time
import uuid
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

from kafka.protocol.admin import DescribeLogDirsRequest
from kafka.protocol.metadata import MetadataRequest

from harness.simulation.kafka import Change, Kafka
from harness.simulation.kafka.answers.calls import Reply
from harness.simulation.kafka.listeners import Listeners
from harness.simulation.kafka.wire import encode_response

TOPICS: Final = [f"shop.events-{number:04}" for number in range(5_000)]
PARTITIONS: Final = 20
CLUSTER_ID: Final = "bench-large-kafka-0000"
CONTROLLERS: Final = {node: uuid.UUID(int=1000 + node) for node in range(3)}
"""Directory ids."""
RACKS: Final = {"a": range(100, 110), "b": range(200, 210), "c": range(300, 310)}
_LARGEST_PARTITION: Final = 2 * 2**20
_MOVE_SECONDS: Final = (1.0, 8.0)
_DISK_BYTES: Final = 20 * 2**30
"""Half of each disk is used, so that no single broker has room for the replicas of another."""


class LargeKafka(Kafka):
    """Each partition has a replica in each rack, on brokers and in an order that are drawn."""

    def __init__(self) -> None:
        draw = random.Random(0)  # noqa: S311
        super().__init__(time.time, draw, brokers=(), cluster_id=CLUSTER_ID)
        for rack, brokers in RACKS.items():
            for broker in brokers:
                self.start_broker(broker, rack=rack, disk_bytes=_DISK_BYTES)
        self.voters = dict(CONTROLLERS)
        self.copies_slowly = True
        self.moved = 0
        self._parts: dict[str, dict[tuple[int | None, int], bytes]] = defaultdict(dict)
        self._used: dict[int, int] = defaultdict(int)
        for name in TOPICS:
            placements = [draw.sample([draw.choice(ids) for ids in RACKS.values()], 3) for _ in range(PARTITIONS)]
            # Kafka's check for colliding names would compare each topic with all others.
            others, self.topics = self.topics, {}
            for partition in self.create_topic(name, placements=placements).partitions:
                partition.extra_bytes = draw.randrange(_LARGEST_PARTITION)
                for broker in partition.replicas:
                    self._used[broker] += partition.extra_bytes
            others.update(self.topics)
            self.topics = others
        self.after_change = self._note_change

    def count_used_bytes(self, node: int) -> int:
        """The bytes that a broker had at the start."""
        return self._used[node]

    def answer(self, request: Any, version: int, principal: str, node: int) -> Any:
        """The reply to a request; the large ones as bytes."""
        ask = partial(super().answer, version=version, principal=principal, node=node)
        if isinstance(request, MetadataRequest):
            names = self.topics if request.topics is None else [topic.name for topic in request.topics]
            if self.topics.keys() >= set(names):
                frame = ask(MetadataRequest(topics=[]))
                return self._join(request, version, frame, frame, names, None, partial(_describe, ask))
        if isinstance(request, DescribeLogDirsRequest) and request.topics is None:
            folder = Reply(error_code=0, log_dir="/var/lib/kafka/data", total_bytes=_DISK_BYTES)
            folder.usable_bytes = _DISK_BYTES - self._used[node]
            frame = Reply(error_code=0, results=[folder])
            return self._join(request, version, frame, folder, self.topics, node, partial(self._list_replicas, node))
        return ask(request)

    def _list_replicas(self, node: int, name: str) -> list[Any]:
        partitions = [
            Reply(
                partition_index=one.index, partition_size=one.measure_replica(node), offset_lag=0, is_future_key=False
            )
            for one in self.topics[name].partitions
            if node in one.replicas
        ]
        return [Reply(name=name, partitions=partitions)] if partitions else []

    def _join(
        self,
        request: Any,
        version: int,
        frame: Any,
        holder: Any,
        names: Any,
        broker: int | None,
        describe: Callable[[str], Sequence[Any]],
    ) -> bytes:
        """The bytes of ``frame``, with the entries of these topics in the array ``holder.topics``."""

        def encode(topics: Sequence[Any]) -> bytes:
            holder.topics = topics
            return bytes(encode_response(request.API_KEY, frame, version))

        empty = encode([])
        # The first byte that an entry changes is the array's length.
        pairs = zip(empty, encode([Reply(name="", partitions=[])]), strict=False)
        start = next(index for index, (one, other) in enumerate(pairs) if one != other)
        end = empty[start + 1 :]
        parts = []
        for name in names:
            known, key = self._parts[name], (broker, version)
            if key not in known:
                known[key] = encode(found)[start + 1 : -len(end)] if (found := describe(name)) else b""
            if known[key]:
                parts.append(known[key])
        return b"".join([empty[:start], _varint(len(parts) + 1), *parts, end])

    def _note_change(self, change: Change) -> None:
        if change.kind == "replicas":
            partition = self.find_partition(*change.subject)
            changed = {None, *change.before, *change.after}
            known = self._parts[partition.topic.name]
            self._parts[partition.topic.name] = {key: part for key, part in known.items() if key[0] not in changed}
            if partition.moving:
                asyncio.get_running_loop().call_later(self.random.uniform(*_MOVE_SECONDS), self._finish, partition)
        elif change.kind in ("partitions", "delete topic"):
            self._parts.pop(change.subject, None)

    def _finish(self, partition: Any) -> None:
        if partition.moving:
            self.finish_reassignment(partition)
            self.moved += 1


def _describe(ask: Callable[[Any], Any], name: str) -> Sequence[Any]:
    topics: Sequence[Any] = ask(MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=name)])).topics
    return topics


def _varint(value: int) -> bytes:
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + _varint(value >> 7)


async def _serve() -> None:
    # The 100,000 partitions live as long as the process. Scanning them would take CPU time from the operator.
    gc.disable()
    kafka = LargeKafka()
    gc.freeze()
    gc.enable()
    async with Listeners(kafka) as listeners:
        print(f"127.0.0.1:{listeners.port}", flush=True)
        while await asyncio.to_thread(sys.stdin.readline):
            listeners.asked.clear()
            print(kafka.moved, flush=True)


if __name__ == "__main__":
    asyncio.run(_serve())
