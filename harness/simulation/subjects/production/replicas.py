"""Topics and their moves; and the checks of racks, throttles and the metric of lag."""

from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.production.layout import DISK_GIB
from harness.simulation.subjects.production.machines import ZONES, find_zone

_TOPICS = {"orders": (12, 3, {}), "clicks": (3, 2, {"min.insync.replicas": 1}), "drafts": (1, 3, {})}
"""Partitions, replicas and settings."""
_PARTITION_BYTES = DISK_GIB * 2**30 * 45 // 100 // 16
"""A broker with a replica of every partition fills 45 % of its disk: the same again doesn't fit below the limit."""
_FORECAST_SECONDS = 6 * 3600
"""For so long, the forecast of a disk that has received replicas keeps changing."""
_LISTS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
_MARKER = "0:2147483647"
_RATE = "follower.replication.throttled.rate"


class Replicas(Subject):
    name = "replicas"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster, self._kafka = simulation.cluster, simulation.kafka
        self._moved_in = {}
        """By partition: the number of the latest reconciliation that had begun when its replicas last changed."""
        self._rebalances = 0
        self._unshown = {}
        """By broker and topic: since when it lags, while the metric doesn't show that."""

    def prepare(self):
        self._kafka.after_change = self._note_change
        self.simulation.copying.on_finish.append(self._note_end)
        self._cluster.after_reconciliation += [self._check_throttles, self._check_lag_metric]

    def begin(self):
        for name in _TOPICS:
            self._create(name)

    @action(0.6, when=lambda replicas: all(broker.rack for broker in replicas._kafka.brokers.values()))
    def rebalance(self):
        self._rebalances += 1
        self.simulation.annotate(CLUSTER, {"sluice.dev/rebalance": str(self._rebalances)})

    @action(0.6, when=lambda replicas: "drafts" in replicas._kafka.topics and replicas._kafka.has_quorum())
    def delete_topic(self):
        self._kafka.delete_topic("drafts")

    def heal(self):
        """It comes last: all faults have ended."""
        self._cluster.settle()
        self._cluster.require_settled()
        if self.simulation.changes.racks_came_later:
            self.rebalance()
            self._cluster.settle()
        self.simulation.skip(_FORECAST_SECONDS, looks=1)

    def _create(self, name):
        partitions, replicas, config = _TOPICS[name]
        for partition in self._kafka.create_topic(name, partitions, config, replicas=replicas).partitions:
            partition.extra_bytes = _PARTITION_BYTES
            self._kafka.produce(name, partition.index, "a record that a follower can lack")

    # Copying

    def _note_change(self, change):
        if change.kind == "replicas":
            self._moved_in[change.subject] = self._cluster.begun
        elif change.kind in ("create topic", "partitions") and change.principal is not None:
            self._check_placement(change.subject, change.before or 0)

    def _note_end(self, partition):
        self._moved_in[partition.place] = self._cluster.begun

    # Checks

    def _check_throttles(self):
        """Sluice gets two reconciliations: it may have lost its connection in one, with a broker that stopped."""
        finished = self._cluster.finished
        if not self._kafka.list_serving():
            return
        for topic in self._kafka.topics.values():
            entries = {entry for key in _LISTS for entry in topic.config.get(key, "").split(",")} - {"", _MARKER}
            for partition in (topic.partitions[index] for index in sorted({int(one.split(":")[0]) for one in entries})):
                if not partition.moving and self._moved_in.setdefault(partition.place, finished) < finished - 1:
                    details = f"{partition.place} doesn't move, but its topic has {topic.config}"
                    self._cluster.report("only moving partitions are throttled", details)

    def _check_lag_metric(self):
        kafka, now = self._kafka, self.simulation.now
        lagging = {
            (node, partition.topic.name)
            for partition in kafka.list_partitions()
            for node, missing in partition.behind.items()
            if missing and partition.end and partition.leader is not None and kafka.is_serving(node)
        }
        samples = self.simulation.operator.parts.context.metrics.follower_lag.collect()[0].samples if lagging else ()
        shown = {(int(one.labels["broker"]), one.labels["topic"]) for one in samples if one.value > 0}
        self._unshown = {key: self._unshown.get(key, (now, self._cluster.finished)) for key in sorted(lagging - shown)}
        for (node, topic), (since, number) in self._unshown.items():
            if now - since > REPORT_SECONDS and self._cluster.finished > number + 1:
                check = "the metric of replication lag shows the followers that lag"
                self._cluster.report(check, f"it has nothing above 0 for {topic} on broker {node}")

    def _check_placement(self, name, first):
        """Sluice's own topics are exempt, since they have their own retention."""
        kafka = self._kafka
        used = {node for partition in kafka.topics[name].partitions[first:] for node in partition.replicas}
        ignoring = [one.id for one in kafka.list_serving() if one.id in used and one.stuck_with is not None]
        if ignoring and not name.startswith("__"):
            check = "Sluice creates no partitions on a broker that ignores the cluster's settings"
            self._cluster.report(check, f"topic {name} has new replicas on {ignoring}")

    def check_calm(self):
        kafka, violate = self._kafka, self.simulation.violate
        if _RATE in kafka.default_config or any(key in one.config for one in kafka.topics.values() for key in _LISTS):
            violate("only moving partitions are throttled", "a throttle is left in the end")
        racks = {broker.id: broker.rack for broker in kafka.brokers.values()}
        if self._cluster.layout.has_racks:
            for partition in kafka.list_partitions():
                used = {racks[node] for node in partition.replicas}
                if None in used or len(used) < min(len(partition.replicas), len(set(racks.values()))):
                    details = f"{partition.place} is on {partition.replicas}, and the racks are {racks}"
                    if self.simulation.changes.racks_came_later:
                        details += ", after a rebalance"
                    violate("in the end every partition is on as many racks as it can be", details)
        for zone in ZONES:
            self._check_loss(zone, with_partitions=set(racks.values()) == set(ZONES))

    def _check_loss(self, zone, *, with_partitions):
        kafka, check = self._kafka, "losing one zone stops no writes"
        lost = {one.id for one in self._cluster.nodes.processes.values() if find_zone(one.machine) == zone}
        # Later controllers may have been scheduled while a zone was away. Then the status has to warn.
        is_later = self._cluster.layout.groups[0].name == "voters"
        is_told = is_later and self.simulation.get_condition(CLUSTER, "QuorumSpread").get("status") == "False"
        if len(kafka.voters.keys() - lost) <= len(kafka.voters) // 2 and not is_told:
            self.simulation.violate(check, f"zone {zone} has the voters {sorted(lost & kafka.voters.keys())}")
        if not with_partitions:
            return
        for partition in kafka.list_partitions():
            if len(set(partition.isr) - lost) < partition.min_isr:
                self.simulation.violate(
                    check, f"zone {zone} has {sorted(lost)}; {partition.place} is on {partition.isr}"
                )
