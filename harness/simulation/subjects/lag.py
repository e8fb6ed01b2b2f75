"""Lag objectives, error budgets, stuck partitions and backpressure, with a producer that obeys its quota.

The checks compare what Sluice says and does with the lag that the played consumers really have. They speak only of
*steady* times: the operator can work, the ConsumerGroup is unchanged, and the clock doesn't jump.
"""

import re
from typing import NamedTuple

from harness.simulation.kafka import NO_TIMESTAMP, Change, NewRecord, RefusalError
from harness.simulation.subject import Subject, action, to_seconds
from harness.simulation.subjects.cluster import CLUSTER, CLUSTER_REF
from harness.simulation.subjects.consumers import list_unread, to_group_key
from harness.simulation.subjects.pace.sources import prepare_backfill
from sluice.api.objects import Key

CLICKS, ANALYTICS = "clicks", "analytics"
GROUP, TRACKER = to_group_key(ANALYTICS), Key("User", "billing", "tracker")
RATE = 1.0
"""Records a second that the producer wants to write."""
AFTER = 180
NOTICED = 100
"""Seconds in which consumers have committed, and Sluice has seen that."""
_VALUE = bytes(8000)
_MINIMUM_QUOTA = 1024
_OBJECTIVES = {"records": {"maxRecords": 150, "maxSeconds": None}, "seconds": {"maxRecords": None, "maxSeconds": 150}}
_AGES = {"now": 0, "yesterday": 86_400, "ahead": -3000}


class Moment(NamedTuple):
    """The true lag at one time.

    Attributes:
        share: the lag from the committed offsets, as a share of its limit. Without a commit, the consumers' own start
            counts; if they have none either, the share is None.
        least_share: the same, of the records that Sluice can't overlook.
        backlog: records that the consumers have yet to read; None while they are stopped.
        idle: whether they have read and committed all that they can get.
        replayed: records that a replay has added to the topic so far.
    """

    time: float
    share: float | None
    least_share: float
    backlog: int | None
    idle: bool
    writes: bool
    in_transaction: bool
    quota: float | None
    replayed: int


def _is_uneventful(moment):
    return moment.share is not None and moment.share < 0.85 and not moment.quota and not moment.in_transaction


class Lag(Subject):
    """``tracker`` writes clicks, and ``analytics`` reads them. Both partitions have records of yesterday."""

    name = "lag"
    tick_seconds = 5

    def __init__(self, simulation):
        super().__init__(simulation)
        self._partitions, self._timestamps = (0,), "now"
        self._transaction, self._credit = None, 0.0
        self._moments, self._setting = [], None
        self._was_restored = False
        self._backfill, self._flooded_at = None, 0.0

    def prepare(self):
        kafka = self.simulation.kafka
        kafka.create_topic(CLICKS, 2, {})
        for partition in (0, 1):
            self._write(partition, 160, "yesterday", b"click")

    def begin(self):
        self._application = self.simulation.consumers.add(ANALYTICS, CLICKS, speed=2 * RATE)
        acls = [{"resource": "Topic", "name": CLICKS, "operations": ["Write"]}]
        self.simulation.apply(*TRACKER, {"clusterRef": CLUSTER_REF, "authentication": "SCRAM-SHA-512", "acls": acls})
        self.simulation.wait(5)
        self.simulation.expect_ready(TRACKER)

    # Acts

    @action(4, always=True, limit=_OBJECTIVES, start=("Earliest", "Latest", "Client"))
    def set_objective(self, limit, start):
        objective = {name: value for name, value in _OBJECTIVES[limit].items() if value or self._is_declared()}
        self.simulation.consumers.declare(
            ANALYTICS,
            startPosition={"from": start},
            lagObjective=objective | {"targetPercent": 99.9},
            backpressure={"users": [{"name": TRACKER.name}], "minBytesPerSecond": _MINIMUM_QUOTA, "after": f"{AFTER}s"},
        )

    @action(1.5, when=lambda lag: "maxRecords" in lag._get_objective() and lag._count_uncommitted() > 150)
    def raise_limit(self):
        """Somebody ends an alert with a limit just above the lag."""
        self.simulation.edit(GROUP, {"lagObjective": {"maxRecords": int(self._count_uncommitted() * 1.05)}})
        self.watch(time="2m", then=0)

    @action(
        4,
        always=True,
        partitions=((0,), (0,), (0, 1), (0, 1), ()),
        timestamps=("now",) * 4 + ("yesterday", "yesterday", "ahead", "none"),
    )
    def produce(self, partitions, timestamps):
        """From now on, the producer writes to these partitions."""
        self._partitions, self._timestamps = partitions, timestamps

    @action(2, records=(200, 900), watched=("0s", "5m"))
    def flood(self, records, watched):
        """Another producer leaves a backlog."""
        self._write(0, records, "now", b"click")
        self._flooded_at = self.simulation.now
        self._note_moment(0)  # fast consumers have read it by the next tick
        self.watch(time=watched, then=0)

    @action(0.15, when=lambda lag, **_: lag._is_watched() and not lag._backfill, way=("Copy", "Redrive"))
    def backfill(self, way):
        """A replay writes five records a second for longer than ``after``. It is dear, so a history has one at most."""
        spec = prepare_backfill(self.simulation.kafka, "old-clicks", CLICKS, way, seconds=AFTER + 60, every=10)
        self._backfill = self.simulation.workers.create("backfill", spec)
        self.watch(time="4m", then=0)

    @action(2, speed=(0.4, 1.0, 1.0, 2.0, None))
    def scale(self, speed):
        """The consumers read so many times as fast as the producer wants to write."""
        self._application.speed = speed and speed * RATE

    @action(1, when=lambda lag, **_: not lag._is_in_transaction(), watched=("0s", "7m"))
    def begin_transaction(self, watched):
        self._transaction = self.simulation.kafka.begin("tracker", timeout_ms=900_000)
        self.watch(time=watched, then=0)

    @action(2, always=True, when=lambda lag, **_: lag._is_in_transaction(), commit=(True, True, False))
    def end_transaction(self, commit):
        (self.simulation.kafka.commit if commit else self.simulation.kafka.abort)(self._transaction)

    @action(3, always=True, when=lambda lag, **_: lag._is_watched(), time=("2m", "4m", "7m"))
    def watch(self, time):
        """Let time pass. It ends early for consumers that have kept up for long, since time is what costs."""
        end = self.simulation.now + to_seconds(time)
        while (left := end - self.simulation.now) > 0.01 and not self._has_been(AFTER + 30, _is_uneventful):
            self.simulation.wait(min(left, 30))

    # The producer

    def tick(self, seconds):
        if self._partitions:
            rate = min(RATE, (self._get_quota() or float("inf")) / len(_VALUE))
            count, self._credit = divmod(self._credit + rate * min(seconds, 2 * self.tick_seconds), 1)
            transaction = self._transaction if self._is_in_transaction() else None
            partition = self._partitions[int(self.simulation.now // self.tick_seconds) % len(self._partitions)]
            self._write(partition, int(count), self._timestamps, _VALUE, transaction)
        self._note_moment(seconds)

    def heal(self):
        self._partitions = ()
        if self._is_in_transaction():
            self.simulation.kafka.commit(self._transaction)
        if not self._application.running:
            self.simulation.consumers.launch(self._application)

    def _write(self, partition, count, timestamps, value, transaction=None):
        stamp = NO_TIMESTAMP if timestamps == "none" else (self.simulation.now - _AGES[timestamps]) * 1000
        records = [NewRecord(None, value, (), stamp)] * count
        try:
            if records:
                self.simulation.kafka.produce(CLICKS, partition, *records, transaction=transaction)
        except RefusalError:  # the partition has no leader
            return

    # The truth

    def _is_declared(self):
        return GROUP in self.simulation.manifests

    def _is_in_transaction(self):
        return self._transaction is not None and self._transaction.open

    def _get_objective(self):
        return (self.simulation.get(GROUP) or {}).get("spec", {}).get("lagObjective", {})

    def _get_quota(self):
        return self.simulation.kafka.quotas.get(TRACKER.name, {}).get("producer_byte_rate")

    def _is_watched(self):
        metadata = (self.simulation.get(GROUP) or {}).get("metadata", {})
        is_active = "deletionTimestamp" not in metadata and "sluice.dev/paused" not in metadata.get("annotations", {})
        is_served = self.simulation.faults.is_calm() and self.simulation.is_ready(CLUSTER)
        return bool(self._get_objective()) and is_active and is_served

    def _count_uncommitted(self):
        offsets, logs = (
            self.simulation.consumers.get_offsets(ANALYTICS),
            self.simulation.kafka.topics[CLICKS].partitions,
        )
        return sum(log.end - max(log.start, offsets.get(log.place, log.end)) for log in logs)

    def _note_moment(self, seconds):
        simulation, application = self.simulation, self._application
        if not self._is_watched():
            self._setting = None
            self._moments.clear()
            return
        metadata = simulation.get(GROUP)["metadata"]
        setting = simulation.operator, metadata["uid"], metadata["generation"], simulation.is_ready(TRACKER)
        if setting != self._setting or seconds > 3 * self.tick_seconds:
            self._setting = setting
            self._moments.clear()
        offsets, logs = simulation.consumers.get_offsets(ANALYTICS), simulation.kafka.topics[CLICKS].partitions
        committed = {log: offsets[log.place] for log in logs if log.place in offsets}
        begun = {log: application.began[log.place] for log in logs if log.place in application.began} | committed
        positions = {log: application.positions.get(log.place, log.end) for log in logs}
        can_get = (list_unread(log, offset, committed=application.read_committed) for log, offset in begun.items())
        self._moments.append(
            Moment(
                simulation.now,
                self._measure_share(begun, surely=False) if len(begun) == len(logs) else None,
                self._measure_share(committed, surely=True),
                sum(log.end - offset for log, offset in positions.items()) if application.running else None,
                application.running and not any(map(any, can_get)),
                bool(self._partitions) and not self._is_in_transaction(),
                self._is_in_transaction(),
                self._get_quota(),
                (self._backfill.status.get("progress") or {}).get("records", 0) if self._backfill else 0,
            )
        )

    def _measure_share(self, offsets, *, surely):
        """The lag from these offsets on, as a share of its limit: the least that Sluice can know, or the most."""
        objective, now, records, seconds = self._get_objective(), self.simulation.now, 0, 0.0
        watched_since = self._moments[0].time if self._moments else now
        for log, offset in offsets.items():
            batches = (one for one in log.batches[log.index_of(offset) :] if not one.control and not one.aborted)
            if (batch := next(batches, None)) is None:
                continue
            records += log.end - max(offset, batch.base, log.start)
            # Of a record that came before Sluice watched, only the timestamp tells.
            stamp = batch.max_timestamp / 1000 if batch.max_timestamp >= 0 else now
            arrived = batch.appended
            if arrived < watched_since + 30:
                arrived = max(arrived, stamp) if surely else min(arrived, stamp)
            seconds = max(seconds, now - arrived)
        lags = {"maxRecords": records, "maxSeconds": seconds + (0 if surely else 20)}
        return max(lag / objective[limit] for limit, lag in lags.items() if limit in objective)

    def _list_moments(self, seconds):
        """The moments of the last seconds, if all of that time was steady."""
        since = self.simulation.now - seconds
        is_steady = self._moments and self._moments[0].time <= since and self._is_watched()
        is_current = is_steady and self.simulation.get(GROUP)["metadata"]["generation"] == self._setting[2]
        return [moment for moment in self._moments if moment.time >= since] if is_current else []

    def _has_been(self, seconds, test):
        moments = self._list_moments(seconds)
        return bool(moments) and all(map(test, moments))

    # Checks

    def notice_restore(self, backup_time, with_statuses):
        self._was_restored = True

    def check(self):
        if self._moments and self._moments[-1].time == self.simulation.now:
            self._check_reports()
            self._check_limits()

    def _check_reports(self):
        simulation = self.simulation
        within, stuck = (simulation.get_condition(GROUP, type_) for type_ in ("LagWithinObjective", "Stuck"))
        lags = within.get("status") == "False"
        if lags and self._has_been(NOTICED, lambda one: one.share is not None and one.share < 0.85):
            simulation.violate("nobody is paged for a consumer that keeps up", within["message"])
        is_burning = any("end" not in breach for breach in simulation.get_status(GROUP).get("breaches", ()))
        if is_burning and self._has_been(NOTICED, lambda one: one.share is not None and one.share < 0.99):
            simulation.violate("only lag above the limit uses the error budget", within["message"])
        if not lags and self._has_been(150, lambda one: one.least_share > 1.3):
            simulation.violate("a consumer that is behind is reported", str(within))
        is_blamed = stuck.get("status") == "True" and "log of the partition's consumer" in stuck["message"]
        if is_blamed and self._has_been(NOTICED, lambda one: one.idle):
            simulation.violate("a consumer that has read all that it can get isn't blamed", stuck["message"])
        if is_blamed and (offer := re.search(r"--topic clicks:(\d+) --to (\d+)", stuck["message"])):
            self._check_skip(int(offer[1]), int(offer[2]), stuck["message"])

    def _check_skip(self, partition, to, message):
        log = self.simulation.kafka.find_partition(CLICKS, partition)
        committed = self.simulation.consumers.get_offsets(ANALYTICS).get(log.place)
        reported = self.simulation.get_status(GROUP)["stuck"][0]["offset"]
        if committed == reported and committed >= log.start and self._list_moments(NOTICED):
            skipped = [record.offset for record in list_unread(log, committed) if record.offset < to]
            if skipped != [to - 1]:
                self.simulation.violate("the offered command skips exactly one record", f"{skipped}: {message}")

    def _check_limits(self):
        simulation, moments = self.simulation, self._list_moments(AFTER)
        message = simulation.get_condition(GROUP, "Backpressure").get("message")
        if moments and moments[-1].quota and not any(one.quota for one in moments[:-1]):
            if all(one.share is not None and one.share < 0.85 for one in self._list_moments(NOTICED)):
                simulation.violate("nobody is slowed for a consumer that keeps up", message)
            backlogs = [one.backlog for one in moments]
            edge = NOTICED // self.tick_seconds
            if None not in backlogs and max(backlogs[-edge:]) + 40 < backlogs[0]:
                simulation.violate("nobody is slowed for a consumer that catches up", f"{backlogs[::4]}: {message}")
            # A flood counts for as long as `after`, from the consumers' last commit.
            replayed = moments[-len(moments) // 6].replayed - moments[len(moments) // 3].replayed
            if replayed >= 200 and simulation.now - self._flooded_at > AFTER + 300:
                simulation.violate("nobody is slowed for lag that a replay causes", message)

        def is_abandoned(moment):
            is_behind = moment.least_share > 1.3 and moment.replayed == self._moments[-1].replayed
            return moment.backlog is None and is_behind and moment.writes and not moment.quota

        logs = simulation.kafka.topics[CLICKS].partitions
        has_offsets = all(log.place in simulation.consumers.get_offsets(ANALYTICS) for log in logs)
        # Consumers that have committed rarely are waited for.
        if has_offsets and simulation.is_ready(TRACKER) and self._has_been(AFTER + 1200, is_abandoned):
            simulation.violate("producers are slowed for consumers that are gone", message)
        if self._has_been(600, lambda one: one.quota and one.share is not None and one.share < 0.4):
            simulation.violate("a limit ends when the consumers have caught up", message)

    def expects(self, write):
        """The status of a group that stays behind follows its lag."""
        if isinstance(write, Change) or write.key.kind != "ConsumerGroup":
            return False
        return self.simulation.get_condition(write.key, "LagWithinObjective").get("status") == "False"

    def check_calm(self):
        simulation = self.simulation
        if self._was_restored and simulation.get_condition(TRACKER).get("reason") == "Conflict":
            return  # the backup lacks the User's password, so nothing tells that the principal is Sluice's
        if self._get_quota() is not None and simulation.get(TRACKER) is not None:
            message = simulation.get_condition(TRACKER, "Slowed").get("message")
            simulation.violate("in the end no producer is slowed", f"{self._get_quota()}: {message}")
