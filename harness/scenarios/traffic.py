"""Load during a fault: a producer that writes until it is stopped, and a check for lost or reordered records."""

import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from confluent_kafka import (
    KafkaError,
    Message,
    Producer,
)

from harness.scenarios.kafka import Config, Read, producer_config, serve

_TICK: Final = 0.25
"""Seconds between two writes to a partition. Brokers spend their time on requests, however few records one has."""


@dataclass
class Traffic:
    """A producer that goes on until it is stopped, and keeps account of what was acknowledged: load during a fault.

    Keys are few and values count up, so that order per key can be judged afterwards.
    """

    config: Config
    topic: str
    rate: int = 200
    keys: int = 8
    acknowledged: list[bytes] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    longest_gap: float = 0.0
    _stop: threading.Event = field(default_factory=threading.Event)
    _thread: threading.Thread | None = None
    _last: float = 0.0

    def __enter__(self) -> Traffic:
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._last = time.monotonic()
        self._thread.start()
        return self

    def __exit__(self, *exc: object) -> None:
        self.stop()

    def stop(self) -> None:
        """Stop producing and wait for what is on its way."""
        self._stop.set()
        if self._thread is not None:
            self._thread.join()

    def _delivered(self, error: KafkaError | None, message: Message) -> None:
        now = time.monotonic()
        self.longest_gap = max(self.longest_gap, now - self._last)
        self._last = now
        if error is None:
            value = message.value()
            assert value is not None
            self.acknowledged.append(value)
        else:
            self.failed.append(error.str())

    def _run(self) -> None:
        # Retries for as long as any outage that the scenario allows: a failed record is a fault of the roll.
        producer = Producer(producer_config(self.config) | {"linger.ms": 5, "delivery.timeout.ms": 120_000})
        number = 0
        while not self._stop.is_set():
            for _ in range(max(1, int(self.rate * _TICK))):
                value = b"%d" % number
                producer.produce(
                    self.topic, key=b"key-%d" % (number % self.keys), value=value, on_delivery=self._delivered
                )
                number += 1
            serve(producer, time.monotonic() + _TICK)
        producer.flush(120)


def lost_or_disordered(acknowledged: Sequence[bytes], reads: Sequence[Read]) -> list[str]:
    """What is wrong with a topic that :class:`Traffic` wrote to: nothing, or sentences."""
    values = [read.value for read in reads]
    faults = []
    if missing := set(acknowledged) - set(values):
        faults.append(f"{len(missing):,} acknowledged records are gone, such as {sorted(missing)[0]!r}")
    if len(values) != len(set(values)):
        faults.append(f"{len(values) - len(set(values)):,} records are there twice")
    last: dict[bytes | None, int] = {}
    for read in sorted(reads, key=lambda r: (r.partition, r.offset)):
        number = int(read.value or b"0")
        if number < last.get(read.key, -1):
            faults.append(f"key {read.key!r}: {number} comes after {last[read.key]}")
        last[read.key] = number
    return faults
