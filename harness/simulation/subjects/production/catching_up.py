"""Brokers that catch up for hours. `Changes` checks that no upgrade is rolled back for them."""

import math
from dataclasses import dataclass
from typing import Any

from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.production.outages import list_brokers

_BATCHES = 60
"""A follower copies whole batches, so its lag falls every three minutes in three hours."""
_TIMES = ("40m", "3h")


@dataclass
class _Backlog:
    """The ``size`` in bytes that a broker has to copy of a partition, evenly over ``time`` from ``begun`` on."""

    partition: Any
    size: int
    time: str
    begun: float | None = None


def _may_lag(catching_up, node, **_):
    cluster = catching_up.simulation.cluster
    is_free = node not in cluster.nodes.lagging and node not in catching_up.backlogs
    return cluster.is_serving(node) and is_free and catching_up.find_partition(node) is not None


class CatchingUp(Subject):
    name = "catching_up"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._nodes = simulation.cluster.nodes
        self.backlogs = {}
        """By broker."""

    def prepare(self):
        self._cluster.before_request.append(self._copy)
        self._nodes.on_stop.append(self._begin_after_stop)

    @action(0.5, node=list_brokers, time=_TIMES, is_stalled=(False, True), when=_may_lag)
    def upgrade_lagging_broker(self, node, time, is_stalled):
        """A broker refills a new disk, or can't copy at all, when an unrelated change is merged."""
        if is_stalled:
            self.simulation.changes.note_stall(node)
        else:
            self._write_backlog(node, time).begun = self.simulation.now
        self.simulation.outages.lag(node=node, time=time, then=0)
        self._upgrade()

    @action(0.5, node=list_brokers, time=_TIMES, when=_may_lag)
    def upgrade_busy_broker(self, node, time):
        """Producers write almost as fast as the broker copies, so it takes long to make up for its restart."""
        self._write_backlog(node, time)
        self._upgrade()

    def heal(self):
        self.backlogs.clear()

    def find_partition(self, node):
        """A partition that a broker follows, and whose replicas are all in sync."""
        partitions = self.simulation.kafka.list_partitions(node)
        whole = (one for one in partitions if one.topic.name == "orders" and len(one.isr) == len(one.replicas))
        return next((one for one in whole if one.leader != node), None)

    def _upgrade(self):
        self.simulation.changes.change_static_setting(restarted=0, then=0)
        self._cluster.pass_time(1800, until=self._cluster.is_settled)

    def _write_backlog(self, node, time):
        partition = self.find_partition(node)
        before = partition.size
        for _ in range(_BATCHES):
            self.simulation.kafka.produce(*partition.place, "a record of the backlog")
        self.backlogs[node] = _Backlog(partition, partition.size - before, time)
        return self.backlogs[node]

    def _begin_after_stop(self, process):
        backlog = self.backlogs.get(process.id)
        if backlog is not None and backlog.begun is None:
            backlog.begun = self.simulation.now
            self._nodes.lagging.add(process.id)
            self.simulation.outages.end_after(backlog.time, lambda: self._nodes.let_catch_up(process.id))

    def _copy(self):
        for node, backlog in list(self.backlogs.items()):
            if backlog.begun is None:
                continue
            partition = backlog.partition
            left = 1 - (self.simulation.now - backlog.begun) / to_seconds(backlog.time)
            if left <= 0 or node not in partition.replicas or partition.leader is None:
                del self.backlogs[node]
                self._nodes.let_catch_up(node)
            elif node in partition.behind:
                partition.behind[node] = math.ceil(backlog.size * left)
