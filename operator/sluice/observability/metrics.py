"""Metrics: what is counted and measured, and the removal of series whose object is gone."""

from collections.abc import Collection, Mapping, Sequence
from functools import partial
from typing import Final

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, ProcessCollector, disable_created_metrics

from sluice.api.objects import Key
from sluice.observability.bulk_gauge import BulkGauge, Registry, Values
from sluice.observability.object_counter import ObjectCounter

_BUCKETS: Final = (0.005, 0.02, 0.1, 0.5, 1.0, 5.0, 20.0, 60.0, 300.0)
_PROBE_BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
_OF_BROKER: Final = ("namespace", "cluster", "broker")
_OF_GROUP: Final = ("namespace", "cluster", "cluster_namespace", "group")

Labels = tuple[str, ...]

# A second series for each counter, that says when it was made, is of no use here.
disable_created_metrics()  # type: ignore[no-untyped-call]


class Metrics:
    """All Prometheus metrics of one process, in their own registry.

    Gauges about an object are set by :meth:`replace`, under the object's key. Series disappear when they aren't set
    again, when the object is deleted, and when this replica loses leadership: else they would duplicate the new
    leader's.
    """

    def __init__(self) -> None:
        registry = Registry()
        self.registry = registry
        ProcessCollector(registry=registry)  # memory, CPU time and file descriptors of the operator itself
        counter = partial(Counter, registry=registry)
        histogram = partial(Histogram, registry=registry)
        gauge = partial(Gauge, registry=registry)
        bulk_gauge = partial(BulkGauge, registry=registry)
        self.queue_depth = gauge("sluice_queue_depth", "Objects waiting to be reconciled.", ["kind"])
        self.reconcile_seconds = histogram(
            "sluice_reconcile_duration_seconds",
            "Time taken to reconcile one batch of objects.",
            ["kind"],
            buckets=_BUCKETS,
        )
        self.reconciles = counter(
            "sluice_reconciles_total",
            "Objects reconciled, by outcome: success, waiting, user_error, error, not_leader.",
            ["kind", "outcome"],
        )
        self.last_success = bulk_gauge(
            "sluice_last_successful_reconcile_timestamp_seconds",
            "When an object was last reconciled successfully.",
            ["kind", "namespace", "name"],
        )
        self.object_ready = bulk_gauge(
            "sluice_object_ready",
            "1 if the object's Ready condition is True, and 0 otherwise. The reason label contains the condition's "
            "reason.",
            ["kind", "namespace", "name", "reason"],
        )
        self.object_info = bulk_gauge(
            "sluice_object_info",
            "1 for each object, to join other metrics with. The labels identify the object's cluster, whose "
            "`cluster_namespace` is empty if it is the object's own namespace. `group` is the group id of a "
            "ConsumerGroup, and `dry_run` is `true` for a ReplayJob that is a dry run.",
            ["kind", "namespace", "name", "cluster", "cluster_namespace", "group", "dry_run"],
        )
        self.condition_failing = bulk_gauge(
            "sluice_object_condition_failing",
            "1 for each condition other than Ready that reports a problem, or is Unknown. Other conditions have no"
            " series.",
            ["kind", "namespace", "name", "type", "status", "reason"],
        )
        self.certificate_end = gauge(
            "sluice_certificate_not_after_timestamp_seconds",
            "Earliest expiry time of the certificates in a cluster's or a User's Secret.",
            ["kind", "namespace", "name", "secret"],
        )
        self.certificate_renewal = gauge(
            "sluice_certificate_renewal_timestamp_seconds",
            "When Sluice renews the certificates in a Secret of a cluster with key rotation, or of one of its Users.",
            ["kind", "namespace", "name", "secret"],
        )
        self.login_end = gauge(
            "sluice_user_former_login_end_timestamp_seconds",
            "Time at which a User's previous credentials stop working, because `maxOverlap` ends or a certificate "
            "expires. Reported while clients still use those credentials.",
            ["namespace", "name", "login"],
        )
        self.login_warning = gauge(
            "sluice_user_former_login_warning_timestamp_seconds",
            "Time at which Sluice starts to warn that a User's previous credentials will stop working. This is "
            "halfway through the overlap, and at most seven days before its end.",
            ["namespace", "name", "login"],
        )
        self.kubernetes_requests = counter(
            "sluice_kubernetes_requests_total",
            "Requests to the Kubernetes API, excluding the list and watch requests of the kopf framework. Code 0 "
            "means that there was no response.",
            ["verb", "kind", "code"],
        )
        self.kafka_requests = counter("sluice_kafka_requests_total", "Requests to Kafka, by type.", ["type"])
        self.registry_requests = counter(
            "sluice_schema_registry_requests_total",
            "Requests to schema registries. Code 0 means that there was no response.",
            ["method", "code"],
        )
        self.schema_version = gauge(
            "sluice_topic_schema_version",
            "Current version number of a Topic's schema. Reported only for schemas that set `versions` or `registry`.",
            ["namespace", "name"],
        )
        self.fencings = counter(
            "sluice_last_wills_total",
            "Kafka nodes whose containers were killed, by the result of fencing them: fenced (other replicas lead), "
            "late (the node had already restarted), resigned (the node was only a controller), left (the cluster is "
            "paused, or has no other controller), or failed.",
            ["outcome"],
        )
        self.leader = gauge("sluice_leader", "1 if this operator replica is the leader.")
        self.left_out = gauge(
            "sluice_namespaces_left_out",
            "1 for each namespace that should be watched, but doesn't exist or isn't accessible to the operator.",
            ["namespace"],
        )
        self.group_lag_records = bulk_gauge(
            "sluice_consumer_group_lag_records",
            "Number of offsets between the next record that the group can read and the end of the partition.",
            [*_OF_GROUP, "topic", "partition"],
        )
        self.group_lag_seconds = bulk_gauge(
            "sluice_consumer_group_lag_seconds",
            "Age of the oldest record that the group hasn't consumed.",
            [*_OF_GROUP, "topic", "partition"],
        )
        self.group_burn_rate = bulk_gauge(
            "sluice_consumer_group_error_budget_burn_rate",
            "How fast a group uses its error budget in a window (5m, 30m, 1h, 6h). At a rate of 1, the budget lasts "
            "exactly 30 days.",
            [*_OF_GROUP, "window"],
        )
        self.group_budget_left = bulk_gauge(
            "sluice_consumer_group_error_budget_left_ratio",
            "Share of a group's 30-day error budget that remains. It is negative if the budget is exceeded.",
            _OF_GROUP,
        )
        self.group_last_snapshot = bulk_gauge(
            "sluice_consumer_group_last_snapshot_timestamp_seconds",
            "When the newest scheduled or manual snapshot of a group's offsets was taken.",
            _OF_GROUP,
        )
        self.dead_letters = gauge(
            "sluice_consumer_group_dead_letters",
            "Offsets in the group's dead-letter topic that no finished Redrive has sent. "
            "Dismissed dead letters don't count.",
            [*_OF_GROUP, "topic"],
        )
        self.dead_letter_seconds = gauge(
            "sluice_consumer_group_dead_letter_age_seconds",
            "Age of the oldest waiting dead letter.",
            [*_OF_GROUP, "topic"],
        )
        self.dead_letters_last_hour = gauge(
            "sluice_consumer_group_dead_letters_last_hour",
            "Offsets of the dead letters that arrived in the last hour and are still waiting to be redriven.",
            [*_OF_GROUP, "topic"],
        )
        self.topic_sampled = bulk_gauge(
            "sluice_topic_sampled_records",
            "Records in the last sample of a Topic with `delivery` or `partitioner`, by the kind of producer that "
            "wrote them: Plain (without idempotence), Idempotent, Transactional.",
            ["namespace", "name", "writer"],
        )
        self.topic_misplaced = bulk_gauge(
            "sluice_topic_misplaced_records",
            "Records in the last sample of a Topic that its `partitioner` would put into another partition.",
            ["namespace", "name"],
        )
        self.follower_lag = gauge(
            "sluice_replication_lag_records",
            "Largest lag, in offsets, of a broker's follower replicas of a topic. On each broker, only the 100 "
            "topics with the most lag have a series, and topics without lag have none.",
            ["namespace", "cluster", "broker", "topic"],
        )
        self.user_slowed = gauge(
            "sluice_user_slowed_bytes_per_second",
            "Produce quota per broker that backpressure sets for a User. There is one series for each ConsumerGroup "
            "that slows the User.",
            ["namespace", "cluster", "user", "group_namespace", "group"],
        )
        self.disk_size = gauge("sluice_disk_size_bytes", "Size of a broker's data volume.", _OF_BROKER)
        self.disk_free = gauge("sluice_disk_free_bytes", "Free space on a broker's data volume.", _OF_BROKER)
        self.disk_measured = gauge(
            "sluice_disk_measured",
            "1 if Sluice has a current measurement of a broker's data volume, and 0 otherwise.",
            _OF_BROKER,
        )
        self.disk_growth_left = gauge(
            "sluice_disk_growth_left_bytes",
            "Space that Sluice can still add to a broker's data volume before the volume reaches storage.growTo. It is "
            "0 while the volume can't be expanded.",
            _OF_BROKER,
        )
        self.stray_bytes = gauge(
            "sluice_stray_bytes",
            "Size of a broker's stray directories, which contain replicas that were moved or deleted while the "
            "broker was down.",
            _OF_BROKER,
        )
        self.leaders_astray = gauge(
            "sluice_leaders_astray",
            "Partitions for which a broker is the preferred leader, but not the current leader.",
            _OF_BROKER,
        )
        self.replicas_to_move = gauge(
            "sluice_replicas_to_move",
            "Replicas that Sluice is moving, or still has to move. This includes moves off removed or lost brokers, "
            "moves to new or returning brokers, and replicas that are added to a Topic.",
            ["namespace", "cluster"],
        )
        self.roll_progress = gauge(
            "sluice_roll_progress_timestamp_seconds",
            "When a rolling restart or an upgrade last made progress: a node was restarted, the canary was being "
            "observed, or a broker was recovering its logs.",
            ["namespace", "cluster"],
        )
        self.partitions_on_too_few_racks = gauge(
            "sluice_partitions_on_too_few_racks",
            "Partitions whose replicas are in fewer zones or racks than they could be. Reported only if the cluster "
            "has three or more brokers, and every broker's zone is known.",
            ["namespace", "cluster"],
        )
        self.replay_offsets = gauge(
            "sluice_replay_offsets", "Total number of offsets that a replay has to process.", ["namespace", "name"]
        )
        self.replay_offsets_done = gauge(
            "sluice_replay_offsets_done", "Offsets that a replay has processed.", ["namespace", "name"]
        )
        self.replay_records = gauge(
            "sluice_replay_records", "Records that a replay has written.", ["namespace", "name"]
        )
        self.replay_bytes = gauge(
            "sluice_replay_bytes", "Bytes of record batches that a replay has written.", ["namespace", "name"]
        )
        self.replay_positions_moved = gauge(
            "sluice_replay_positions_moved",
            "Committed offsets of a group that a Rewind has changed. It is 0 after the Rewind is undone.",
            ["namespace", "name"],
        )
        self.archive_restore_point = gauge(
            "sluice_archive_restore_point_timestamp_seconds",
            "Time of an Archive's newest restore point. Records after this time can't be restored yet.",
            ["namespace", "name"],
        )
        self.archive_key_rotation = gauge(
            "sluice_archive_key_rotation_timestamp_seconds",
            "Time at which an Archive's root key in Vault or OpenBao was last rotated. Backups of Vault from before "
            "this time don't contain the new key version.",
            ["namespace", "name"],
        )
        self.archive_late_after = gauge(
            "sluice_archive_late_after_seconds",
            "Value of an Archive's spec.lateAfter field. The Archive is behind if its newest restore point is older "
            "than this.",
            ["namespace", "name"],
        )
        self.standby_complete_until = gauge(
            "sluice_standby_complete_until_timestamp_seconds",
            "Time up to which a standby's filled topics contain all of the primary's records. Subtract it from the "
            "current time to get the standby's delay.",
            ["namespace", "cluster"],
        )
        self.standby_filling = gauge(
            "sluice_standby_filling",
            "1 while a standby is copying at least one topic from its start, and 0 otherwise.",
            ["namespace", "cluster"],
        )
        self.standby_lost_on_primary = gauge(
            "sluice_standby_lost_on_primary",
            "1 while a standby keeps its copy of a topic because the primary has lost records of it, and 0 otherwise.",
            ["namespace", "cluster"],
        )
        self.previous_primary_open = gauge(
            "sluice_standby_previous_primary_open",
            "1 if the cluster that a promoted standby has replaced may still accept writes, and 0 if it is closed.",
            ["namespace", "cluster"],
        )
        self.glass_broken = ObjectCounter(
            "sluice_replay_glass_broken_total",
            "Replays, erasures and restores that somebody started without the approvals that they need. A series"
            " remains for ten minutes after its object is deleted.",
            ["kind", "namespace", "name"],
            registry,
        )
        self.audit_failures = ObjectCounter(
            "sluice_audit_failures_total",
            "Gaps in a cluster's audit log, by cause: FactsLost (somebody shortened, emptied or deleted its topic), "
            "NotRecorded (Sluice performed an action, but couldn't write its entry). A series remains for ten "
            "minutes after its cluster is deleted.",
            ["namespace", "cluster", "cause"],
            registry,
        )
        self._owned: dict[Key, dict[Gauge, set[Labels]]] = {}
        self._is_leader = True

    def count_kubernetes(self, verb: str, kind: str, code: str) -> None:
        """Count one request to the Kubernetes API."""
        self.kubernetes_requests.labels(verb, kind, code).inc()

    def count_kafka(self, request_type: str) -> None:
        """Count one request to Kafka."""
        self.kafka_requests.labels(request_type).inc()

    def leave_out(self, namespaces: Collection[str]) -> None:
        """Set the gauge of watched namespaces that the operator can't manage to exactly these."""
        self.left_out.clear()
        for namespace in namespaces:
            self.left_out.labels(namespace).set(1)

    def set_leader(self, leads: bool) -> None:
        """Record whether this replica is the leader. A follower drops all series about objects."""
        self.leader.set(1 if leads else 0)
        self._is_leader = leads
        if not leads:
            for owner in list(self._owned):
                self._forget_gauges(owner)
            for gauge in self.registry.bulk:
                gauge.forget(None)

    def replace(self, owner: Key, gauge: Gauge | BulkGauge, values: Mapping[Labels, float]) -> None:
        """Set the series of ``gauge`` that belong to ``owner``: label values → value. Its other series disappear."""
        if not self._is_leader:  # a reconciliation that outlasted the leadership
            return
        if isinstance(gauge, BulkGauge):
            if values:
                gauge.set(owner, (), tuple(values), tuple(values.values()))
            else:
                gauge.forget(owner)
            return
        owned = self._owned.setdefault(owner, {})
        for labels, value in values.items():
            gauge.labels(*labels).set(value)
        for labels in owned.get(gauge, set()) - set(values):
            gauge.remove(*labels)
        if values:
            owned[gauge] = set(values)
        else:
            owned.pop(gauge, None)

    def has(self, owner: Key, gauge: Gauge) -> bool:
        """Whether ``owner`` has a series of ``gauge``."""
        return gauge in self._owned.get(owner, {})

    def set_bulk(
        self, owner: Key, gauge: BulkGauge, common: Values, rest: Sequence[Values], numbers: Sequence[float | None]
    ) -> None:
        """Replace an object's series of a `BulkGauge`, if this replica is the leader."""
        if self._is_leader:
            gauge.set(owner, common, rest, numbers)

    def forget_measurements(self, owner: Key) -> None:
        """Remove the series that describe an object's present state, while Sluice can't measure it."""
        self.forget_lag(owner)
        self.topic_sampled.forget(owner)
        self.topic_misplaced.forget(owner)
        of_clusters = (
            self.disk_size,
            self.disk_free,
            self.disk_growth_left,
            self.follower_lag,
            self.stray_bytes,
            self.leaders_astray,
            self.replicas_to_move,
            self.partitions_on_too_few_racks,
        )
        for gauge in of_clusters:
            if self.has(owner, gauge):
                self.replace(owner, gauge, {})

    def forget_lag(self, owner: Key) -> None:
        """Remove a group's lag and dead-letter series while they can't be measured: old values would mislead."""
        for gauge in (self.group_lag_records, self.group_lag_seconds, self.group_burn_rate, self.group_budget_left):
            gauge.forget(owner)
        self.forget_dead_letters(owner)

    def forget_dead_letters(self, owner: Key) -> None:
        """Remove the series of a group's dead-letter topic."""
        for gauge in (self.dead_letters, self.dead_letter_seconds, self.dead_letters_last_hour):
            if gauge in self._owned.get(owner, ()):
                self.replace(owner, gauge, {})

    def forget(self, owner: Key) -> None:
        """Remove all series of an object that is gone."""
        self.glass_broken.forget(owner)
        self.audit_failures.forget(owner)
        self._forget_gauges(owner)

    def _forget_gauges(self, owner: Key) -> None:
        for bulk in self.registry.bulk:
            bulk.forget(owner)
        for gauge, series in self._owned.pop(owner, {}).items():
            for labels in series:
                gauge.remove(*labels)


class ProbeMetrics:
    """Latency and error metrics of the probe, Sluice's client that writes to and reads from each broker."""

    def __init__(self, registry: CollectorRegistry) -> None:
        histogram = partial(Histogram, labelnames=_OF_BROKER, buckets=_PROBE_BUCKETS, registry=registry)
        self.produce = histogram(
            "sluice_probe_produce_seconds",
            "Time until a record written through this broker is acknowledged by all in-sync replicas.",
        )
        self.commit = histogram(
            "sluice_probe_commit_seconds",
            "Time that this broker takes to commit an offset for a group that it coordinates.",
        )
        self.end_to_end = histogram(
            "sluice_probe_end_to_end_seconds",
            "Time taken to write a record through this broker and read it back.",
        )
        self.errors = Counter(
            "sluice_probe_errors_total",
            "Failures of the probe. Operations: topic (the probe's topic can't be created or described), leader (the "
            "broker doesn't lead its partition), produce, end_to_end, commit, internal (a fault of the probe itself).",
            [*_OF_BROKER, "operation"],
            registry=registry,
        )

        self._all = (self.produce, self.commit, self.end_to_end, self.errors)

    def forget(self, namespace: str, cluster: str, broker: int | None = None) -> None:
        """Remove the series of a cluster, or of one of its brokers."""
        labels = {"namespace": namespace, "cluster": cluster}
        if broker is not None:
            labels["broker"] = str(broker)
        for metric in self._all:
            metric.remove_by_labels(labels)

    def clear(self) -> None:
        """Remove all series."""
        for metric in self._all:
            metric.clear()
