"""Other producers' long transactions, and faults of the primary. Each lasts until it is ended, or until a recovery."""

import itertools
import math

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.applications.sites import CLICKS, CUSTOMERS, LOGS, PRICES, RESULTS, ROWS

_FAULTS = (
    "leader of logs",
    "leader of rows",
    "leader of rows",
    "writer",
    "slow markers",
    "slow markers",
    "coordinators",
)
_LONGEST_DELAY_SECONDS = 120
_OLDEST_POINT_SECONDS = 45
"""A restore point comes every ten seconds, but it may wait for transactions, and a purge may spoil it."""


class Troubles(Subject):
    """The faults have the name under which `Sites` looks for them.

    Attributes:
        point_due: a restore point from this time or later must exist, because no fault has prevented it.
        coordinators_hidden_until: when transaction coordinators last refused to describe their transactions.
    """

    name = "outages"
    tick_seconds = 5
    point_due = 0.0
    coordinators_hidden_until = -math.inf

    def prepare(self):
        self._sites = self.simulation.sites
        self._workload = self.simulation.workload
        self._numbers = itertools.count(1)
        self._open = []
        self._faults = set()
        self._calm_since = math.inf
        self._has_stopped_writer = False

    def begin(self):
        self._calm_since = self.simulation.now

    @action(5, always=True, topic=(CLICKS, RESULTS, RESULTS, ROWS, CUSTOMERS, LOGS, PRICES), partitions=(1, 2))
    def open_transaction(self, topic, partitions=1):
        """The other clients go on writing behind it, except in the topic of the prices."""
        work = self._workload.begin_transaction(f"shop-flink-{next(self._numbers)}", timeout_seconds=900)
        self._open.append(work)
        for log in self._workload.kafka.topics[topic].partitions[:partitions]:
            if log.leader is not None:
                self._workload.write(*log.place, work=work)

    @action(2, when=lambda troubles, **_: troubles._open, commits=(True, False), which=(0, -1))
    def end_transaction(self, commits, which=0):
        kafka = self._workload.kafka
        work = self._open.pop(which)
        if not work.transaction.open:
            return
        if commits:
            kafka.commit(work.transaction)
            work.decided = self.simulation.now
            work.ended = self.simulation.now
        else:
            kafka.abort(work.transaction)

    @action(3, fault=_FAULTS)
    def cause(self, fault):
        """A partition without a leader stalls the restore points, while all other partitions are still archived."""
        primary = self._sites.primary
        self._faults.add(fault)
        self._calm_since = math.inf
        match fault:
            case "leader of logs":
                primary.kafka.offline.add((LOGS, 0))
            case "leader of rows":  # before the archive writer has fetched the last ones
                self._workload.send_rows()
                primary.kafka.offline.add((ROWS, 0))
            case "writer":
                self._has_stopped_writer = True
                primary.stop_pods()
                self.simulation.gaps.note_killed_writer()
            case "slow markers":
                self._workload.counter.has_slow_markers = True
            case "coordinators":
                self.coordinators_hidden_until = math.inf
                primary.kafka.refuses["ListTransactions"] = "COORDINATOR_LOAD_IN_PROGRESS"
                primary.kafka.refuses["DescribeTransactions"] = "COORDINATOR_LOAD_IN_PROGRESS"

    @action(1.5, when=lambda troubles: troubles._faults)
    def mend(self):
        primary = self._sites.primary
        primary.heal()
        primary.kafka.offline.clear()
        primary.kafka.refuses.clear()
        self._forget_faults()

    def commit_blocking_transactions(self):
        """The manual: an open transaction delays the standby, and no switchover starts with a delay of two minutes."""
        began = [work.began for work in self._open if work.transaction.partitions]
        if began and self.simulation.now - min(began) > _LONGEST_DELAY_SECONDS and self._workload.may("Write"):
            while self._open:
                self.end_transaction(commits=True, then=0)

    def move_to_primary(self):
        self._open.clear()
        self._forget_faults()
        self._has_stopped_writer = False
        self._calm_since = math.inf
        self.point_due = 0.0

    def list_open_ids(self):
        """The ids of the other producers' transactions that have written something."""
        return [work.transaction.id for work in self._open if work.transaction.partitions]

    def has_uncommitted_transactions(self):
        return bool(self._open)

    def note_first_point(self):
        self._calm_since = self.simulation.now

    def is_recent(self):
        """Whether Kubernetes may be waiting before it starts the archive writer again."""
        return self._has_stopped_writer

    def tick(self, seconds):
        now = self.simulation.now
        if seconds > _OLDEST_POINT_SECONDS:  # the clock has jumped
            self._calm_since = max(self._calm_since, now)
        is_running = self._sites.primary.region.operator.alive and not self._has_stopped_writer
        if is_running and now - _OLDEST_POINT_SECONDS >= self._calm_since:
            self.point_due = now - _OLDEST_POINT_SECONDS

    def _forget_faults(self):
        self._faults.clear()
        self._workload.counter.has_slow_markers = False
        self._calm_since = self.simulation.now
        self.coordinators_hidden_until = min(self.coordinators_hidden_until, self.simulation.now)
