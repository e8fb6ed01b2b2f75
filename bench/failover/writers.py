"""The producers that write while brokers fail: librdkafka clients, and raw requests that measure the brokers alone."""

import asyncio
import threading
import time
from bisect import bisect_right
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from confluent_kafka import Message, Producer

from harness.scenarios.kafka import serve
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kafka.records.records import Record, content_of, write_batch
from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.connection import Connection
from sluice.kafka.wire.fetch_produce import BatchToSend, produce_request, read_produce_response

EVERY: Final = 0.05
"""The seconds between two records for the same partition."""
_PRODUCE: Final = 0
_VERSION: Final = 9
"""The last version of the Produce request that identifies topics by name."""


class Acknowledged:
    """The time at which each record was acknowledged, by partition."""

    def __init__(self, partitions: int) -> None:
        self._acknowledged: list[list[float]] = [[] for _ in range(partitions)]
        self.lost: list[str] = []
        """The errors of the records that the client gave up."""
        self.latencies: list[tuple[float, float]] = []
        """The time at which a record was acknowledged and the seconds that this took, if the client reports them."""

    def note(self, partition: int, moment: float) -> None:
        """Record an acknowledgement. Its time is a ``time.monotonic`` value."""
        self._acknowledged[partition].append(moment)

    def acknowledged_since(self, moment: float, partitions: Iterable[int]) -> bool:
        """Whether a record has been acknowledged after ``moment`` in each partition."""
        return all(self._acknowledged[p] and self._acknowledged[p][-1] > moment for p in partitions)

    def longest_gap(self, since: float, until: float, partitions: Iterable[int]) -> float:
        """The longest time without an acknowledgement in one of the partitions, in seconds."""
        return max(_longest_gap(self._acknowledged[p], since, until) for p in partitions)


class Writer(Acknowledged):
    """A librdkafka producer that writes to each partition continuously."""

    def __init__(self, topic: str, partitions: int, config: Mapping[str, Any]) -> None:
        super().__init__(partitions)
        self._producer = Producer({**config, "log_level": 2})  # hides the expected errors about killed brokers
        self._topic = topic
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop writing. Raises RuntimeError if a record was never acknowledged."""
        self._stopped.set()
        self._thread.join()
        if self._producer.flush(60):
            raise RuntimeError("some records were neither acknowledged nor given up within a minute")

    def _run(self) -> None:
        partitions = range(len(self._acknowledged))
        due = time.monotonic()
        while not self._stopped.is_set():
            for partition in partitions:
                with suppress(BufferError):  # it is full while a partition has no leader
                    self._producer.produce(self._topic, b"x" * 100, partition=partition, on_delivery=self._note)
            due = max(due + EVERY, time.monotonic())
            serve(self._producer, due)

    def _note(self, error: object, message: Message) -> None:
        if error is not None:
            self.lost.append(str(error))
        elif (partition := message.partition()) is not None:
            now = time.monotonic()
            self.note(partition, now)
            self.latencies.append((now, message.latency() or 0.0))


def _longest_gap(times: list[float], since: float, until: float) -> float:
    first = max(0, bisect_right(times, since) - 1)
    last = bisect_right(times, until)
    return max(
        (after - before for before, after in zip(times[first:last], times[first + 1 : last], strict=False)), default=0.0
    )


class Prober:
    """Sends raw requests to the brokers, to find the first write with acks=all that a new leader accepts."""

    def __init__(self, topic: str, addresses: Mapping[int, tuple[str, int]], settings: ConnectionSettings) -> None:
        self._topic = topic
        self._addresses = addresses
        self._settings = settings
        self._connections: dict[int, Connection] = {}

    async def connect(self, brokers: Iterable[int]) -> None:
        """Connect in advance, so that the measured time is only that of the leaders."""
        self.close()
        for broker in brokers:
            host, port = self._addresses[broker]
            self._connections[broker] = await Connection.open(host, port, lambda: self._settings)

    async def first_write(self, partitions: Iterable[int]) -> float:
        """The time at which the last of the partitions accepted a write."""
        await asyncio.gather(*(self._until_written(partition) for partition in partitions))
        return time.monotonic()

    async def _until_written(self, partition: int) -> None:
        batch = write_batch([Record(0, int(time.time() * 1000), content_of(None, b"probe"))])
        async with asyncio.timeout(60):
            while True:
                for connection in self._connections.values():
                    try:
                        parts = produce_request(None, [(self._topic, [BatchToSend(partition, batch)])], 2_000)
                        body = await connection.send(_PRODUCE, _VERSION, parts, 10)
                        if read_produce_response(body, _VERSION)[1][0].error == 0:
                            return
                    except KafkaUnreachableError:  # it has died
                        continue
                await asyncio.sleep(0.01)

    def close(self) -> None:
        """Close the connections."""
        for connection in self._connections.values():
            connection.close()
        self._connections.clear()
