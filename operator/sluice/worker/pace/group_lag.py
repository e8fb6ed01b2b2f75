"""Lag of a consumer group in the target cluster, measured by the worker that waits for the group."""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from sluice.kafka.settings import ConnectionSettings
from sluice.kafka.wire.brokers import GROUP, BrokerConnections, raise_session_error
from sluice.kafka.wire.fetch_loop import EARLIEST, LATEST, list_offsets_request
from sluice.kafka.wire.transaction import committed_offsets_request
from sluice.plan.topic_partition import TopicPartition, partitions_by_topic
from sluice.worker.pace.pauses import LagRule, PauseGate

log = logging.getLogger(__name__)

_EVERY_SECONDS: Final = 2.0
_SOONEST_SECONDS: Final = 0.2
_MEASURE_SECONDS: Final = 10.0
_NO_GROUP: Final = 69
_Offsets = Mapping[TopicPartition, int]


class LagWatch:
    """Measures a consumer group's lag every two seconds for a `PauseGate`, while the gate has a lag rule."""

    def __init__(self, gate: PauseGate, settings: Callable[[], ConnectionSettings]) -> None:
        """``settings`` are those of the target's cluster, asked for each connection."""
        self._gate = gate
        self._settings = settings
        self._cluster: BrokerConnections | None = None
        self._first_ends: dict[TopicPartition, int] = {}

    async def run(self) -> None:
        """Measure the lag repeatedly, until cancelled."""
        try:
            while True:
                if self._gate.rule is None:
                    self._disconnect()
                else:
                    await self._measure(self._gate.rule)
                await asyncio.sleep(_SOONEST_SECONDS)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(_EVERY_SECONDS - _SOONEST_SECONDS):
                        await self._gate.wanted.wait()
        finally:
            self._disconnect()

    async def _measure(self, rule: LagRule) -> None:
        """Measure the lag for the gate. A failure is retried once on new connections, since leaders may have moved."""
        error: Exception | None = None
        for _ in range(2):
            try:
                async with asyncio.timeout(_MEASURE_SECONDS):
                    arrived = self._gate.arrived
                    lag, partitions, committed = await self._lag(rule)
            except Exception as problem:  # noqa: BLE001 - whatever it is, nobody is to wait without being told why
                error = problem
                self._disconnect()
            else:
                if rule == self._gate.rule:
                    self._gate.note_lag(lag, partitions, arrived, time.monotonic(), committed=committed)
                return
        slow = f"no answer within {_MEASURE_SECONDS:g} s"
        reason = slow if isinstance(error, TimeoutError) else str(error) or repr(error)
        log.warning("the lag of group %s can't be read: %s", rule.group, reason)
        if rule == self._gate.rule:
            self._gate.note_failure(reason)

    def _disconnect(self) -> None:
        if self._cluster is not None:
            self._cluster.close()
            self._cluster = None

    async def _lag(self, rule: LagRule) -> tuple[int, int, bool]:
        """Records behind, in how many partitions, and whether the group has committed a position in one of them."""
        if self._cluster is None:
            self._cluster = BrokerConnections(self._settings, "target")
            await self._cluster.start()
        cluster = self._cluster
        await cluster.load((topic, "") for topic in rule.topics)
        places = [TopicPartition(topic, number) for topic in rule.topics for number in range(cluster.sizes[topic])]
        # Positions first: read after the ends they could be ahead of them.
        positions = await _read_positions(cluster, rule.group, places)
        starts = await _read_offsets(cluster, [place for place in places if place not in positions], EARLIEST)
        ends = await _read_offsets(cluster, places, LATEST)
        self._first_ends = ends | self._first_ends
        return count_lag(positions, starts, self._first_ends, ends), len(places), bool(positions)


def count_lag(positions: _Offsets, starts: _Offsets, first_ends: _Offsets, ends: _Offsets) -> int:
    """Records behind in all partitions. ``starts`` has those without a position, ``first_ends`` the first ends seen.

    Clients commit only where they have read, so a group with other positions may have begun at the end of such a
    partition. Only what has arrived since counts there. For a group without any position, everything counts.
    """
    assumed = {place: max(start, first_ends[place]) if positions else start for place, start in starts.items()}
    return sum(max(0, ends[place] - offset) for place, offset in {**assumed, **positions}.items())


async def _read_positions(
    cluster: BrokerConnections, group: str, places: Iterable[TopicPartition]
) -> dict[TopicPartition, int]:
    connection = await cluster.coordinator(GROUP, group)
    response = await connection.call(
        committed_offsets_request(group, partitions_by_topic(places), require_stable=False), 9
    )
    answer = response.groups[0] if response.groups else response
    if answer.error_code == _NO_GROUP:
        return {}
    raise_session_error(answer.error_code, f"committed offsets of group {group}")
    offsets = {}
    for topic in answer.topics:
        for partition in topic.partitions:
            place = TopicPartition(topic.name, partition.partition_index)
            raise_session_error(partition.error_code, f"committed offset of group {group} in {place}")
            if partition.committed_offset >= 0:
                offsets[place] = partition.committed_offset
    return offsets


async def _read_offsets(
    cluster: BrokerConnections, places: Iterable[TopicPartition], which: int
) -> dict[TopicPartition, int]:
    offsets = {}
    for node, led in cluster.group_by_leader(places).items():
        connection = await cluster.broker(node, "lag")
        # Not only what is stable: what a transaction holds is read by nobody yet, and has to be.
        response = await connection.call(list_offsets_request(led, which, stable=False), 7)
        for topic in response.topics:
            for partition in topic.partitions:
                place = TopicPartition(topic.name, partition.partition_index)
                raise_session_error(partition.error_code, f"the offsets of {place}")
                offsets[place] = partition.offset
    return offsets
