"""Simulates the time that replica moves take with a throttle and producers, and checks that no move starves."""

import math

from harness.simulation.kafka.throttling import measure_speeds
from harness.simulation.subject import Subject

_LONGEST_BATCH_SECONDS = 1800
_LOOKS = 8
_LOOK_SECONDS = 60
"""Sluice needs a few samples of the traffic. So it gets `_LOOKS` reconciliations that are at least so far apart."""


class Copying(Subject):
    """``traffic()`` returns the bytes per second by partition. ``on_finish`` has functions of a moved partition."""

    name = "copying"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._kafka = simulation.kafka
        self.traffic = dict
        self.on_finish = []
        self._missing = {}
        """By moving partition: the bytes that its new replicas are behind."""
        self._speeds = {}
        self._counted_until = 0
        self._timer = None
        self._starved_at = {}
        """By partition: the times of the reconciliations after which it was starved."""
        self._operator = None

    def prepare(self):
        others = self._kafka.after_change

        def note(change):
            if others:
                others(change)
            if change.kind == "replicas":  # a move that begins again has to copy everything
                self._missing = {one: size for one, size in self._missing.items() if one.place != change.subject}
            if change.kind in ("replicas", "topic config", "broker config", "delete topic"):
                self.update()

        self._kafka.after_change = note
        self._cluster.nodes.on_change.append(lambda _: self.update())
        self._cluster.after_reconciliation += [self.update, self._check_starvation]

    def update(self):
        """Count what has been copied, and continue at the speeds that apply now."""
        self._count_copied()
        moving = [one for one in self._kafka.list_partitions() if one.moving]
        self._missing = {one: self._missing.get(one, one.extra_bytes) for one in moving}
        self._speeds = measure_speeds(self._kafka, list(filter(self._is_copied, moving)), self.traffic())
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        ends = sorted(self._missing[one] / speed for one, speed in self._speeds.items() if speed > 0)
        if ends:
            # Moves end in batches, since each end costs a reconciliation.
            seconds = min(ends[math.ceil(len(ends) * 2 / 3) - 1], ends[0] + _LONGEST_BATCH_SECONDS)
            self._timer = self._cluster.later(max(0, seconds) + 1, self._finish_moves)

    def _is_copied(self, partition):
        kafka = self._kafka
        return partition.leader is not None and all(map(kafka.is_serving, partition.moving[0])) and kafka.has_quorum()

    def _count_copied(self):
        now = self.simulation.loop.time()
        for partition in self._speeds.keys() & self._missing.keys():
            self._missing[partition] -= self._speeds[partition] * (now - self._counted_until)
        self._counted_until = now

    def _finish_moves(self):
        self.update()
        for partition in [one for one in self._speeds if self._missing[one] <= 0]:
            self._kafka.finish_reassignment(partition)
            for listener in self.on_finish:
                listener(partition)
        self.update()

    def _check_starvation(self):
        if self._operator is not self.simulation.operator.parts:  # a new process has no samples
            self._operator = self.simulation.operator.parts
            self._starved_at = {}
        now = self.simulation.now
        self._starved_at = {one: self._starved_at.get(one, [now]) for one in self._speeds if self._is_starved(one)}
        for partition, times in self._starved_at.items():
            if now - times[-1] >= _LOOK_SECONDS:
                times.append(now)
            if len(times) > _LOOKS:
                details = f"{partition.place} would be copied alone, but none of the moves of its brokers advances"
                self._cluster.report("moves that would each fit into the throttle don't starve each other", details)

    def _is_starved(self, partition):
        """Whether a move that would advance alone doesn't, and no move that it competes with will end either."""
        for other, speed in self._speeds.items():
            shares_taker = not set(other.moving[0]).isdisjoint(partition.moving[0])
            if speed > 0 and (shares_taker or other.leader == partition.leader):
                return False
        own_traffic = {partition.place: self.traffic().get(partition.place, 0)}
        return measure_speeds(self._kafka, [partition], own_traffic)[partition] > 0
