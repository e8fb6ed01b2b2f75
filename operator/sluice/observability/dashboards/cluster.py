"""The Grafana dashboard for one cluster: its health, what is waiting or full, and the activity of its brokers."""

from typing import Final

from sluice.observability.dashboards.grafana import Dashboard, Panel, PanelQuery, Visualization
from sluice.observability.dashboards.shared import (
    CLUSTER,
    CLUSTER_ALERTS,
    CLUSTER_OBJECTS,
    NONE_IS_GOOD,
    OF_CLUSTER,
    ONE_IS_GOOD,
    USED,
    lagging_groups_panel,
    not_ready_panel,
)

_RATE: Final = "[$__rate_interval]"


def _number(title: str, text: str, query: str, colors: tuple[tuple[float | None, str], ...] = NONE_IS_GOOD) -> Panel:
    return Panel(
        title=title,
        description=text,
        queries=(PanelQuery(query),),
        show=Visualization.NUMBER,
        colors=colors,
        none="unknown",
        width=4,
        height=4,
    )


def _by_broker(title: str, text: str, query: str, unit: str = "short") -> Panel:
    return Panel(title=title, description=text, queries=(PanelQuery(query, "broker {{broker}}"),), unit=unit)


_WELL: Final = (
    Panel(
        title="State",
        description="The reason of the cluster's Ready condition. It is red while the condition isn't True.",
        queries=(
            PanelQuery(
                "max by (reason) (sluice_object_ready"
                '{kind="MessagingCluster",namespace="$kafka_namespace",name="$cluster"})',
                "{{reason}}",
            ),
        ),
        show=Visualization.NUMBER,
        colors=ONE_IS_GOOD,
        by_name=True,
        none="unknown",
        width=4,
        height=4,
    ),
    _number(
        "Brokers that accept no writes",
        "Brokers on which Sluice's test client (the probe) has failed to write and read back a record for the last "
        "five minutes.",
        f'count(sum by (broker) (increase(sluice_probe_errors_total{{{OF_CLUSTER},broker!=""}}[5m])) > 0'
        f" unless sum by (broker) (increase(sluice_probe_end_to_end_seconds_count{{{OF_CLUSTER}}}[5m])) > 0)"
        f" or 0 * count(sluice_probe_end_to_end_seconds_count{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions without a leader",
        "Clients can't write to or read from these partitions.",
        f"max(kafka_controller_kafkacontroller_offlinepartitionscount{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions below min.insync.replicas",
        "Kafka rejects writes with acks=all to these partitions.",
        f"sum(kafka_server_replicamanager_underminisrpartitioncount{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions with missing replicas",
        "Another failure may stop writes to these partitions. This is normal while nodes restart.",
        f"sum(kafka_server_replicamanager_underreplicatedpartitions{{{OF_CLUSTER}}})",
        ((None, "green"), (1, "orange")),
    ),
    _number(
        "Active controllers",
        "Exactly one controller should be active.",
        f"sum(kafka_controller_kafkacontroller_activecontrollercount{{{OF_CLUSTER}}})",
        ((None, "red"), (1, "green"), (2, "red")),
    ),
)

_FULL: Final = (
    lagging_groups_panel(8),
    Panel(
        title="Disks used",
        description="How full each broker's data volume is. A broker whose disk is full stops.",
        queries=(
            PanelQuery(
                f"1 - min by (broker) (sluice_disk_free_bytes{{{OF_CLUSTER}}})"
                f" / min by (broker) (sluice_disk_size_bytes{{{OF_CLUSTER}}})",
                "broker {{broker}}",
            ),
        ),
        show=Visualization.BARS,
        unit="percentunit",
        colors=USED,
        none="unknown",
        height=7,
    ),
    Panel(
        title="Time until disks are full",
        description="Estimated from the growth in the last six hours. A disk that isn't growing has no line.",
        queries=(
            PanelQuery(
                f"min by (broker) (sluice_disk_free_bytes{{{OF_CLUSTER}}})"
                f" / (max by (broker) (-deriv(sluice_disk_free_bytes{{{OF_CLUSTER}}}[6h])) > 0)",
                "broker {{broker}}",
            ),
        ),
        unit="s",
        none="No disk is filling up",
        height=7,
    ),
)

_CLIENTS: Final = (
    _by_broker(
        "End-to-end latency",
        "Time that the probe needs to write a record through each broker and read it back (99th percentile).",
        "histogram_quantile(0.99, sum by (broker, le)"
        f" (rate(sluice_probe_end_to_end_seconds_bucket{{{OF_CLUSTER}}}{_RATE})))",
        "s",
    ),
    Panel(
        title="Probe failures",
        description="Failures by operation. `leader` means that the broker doesn't lead its own probe partition, "
        "because it is down or has just restarted.",
        queries=(
            PanelQuery(
                f"sum by (operation, broker) (rate(sluice_probe_errors_total{{{OF_CLUSTER}}}{_RATE}))",
                "{{operation}} {{broker}}",
            ),
        ),
        unit="cps",
        none="None",
    ),
    _by_broker(
        "Produce request latency",
        "Time that each broker needs for a produce request, including the wait for replicas (99th percentile).",
        f'max by (broker) (kafka_network_requestmetrics_totaltimems{{{OF_CLUSTER},request="Produce",quantile="0.99"}})',
        "ms",
    ),
)

_BROKERS: Final = (
    _by_broker(
        "Written by clients",
        "Bytes per second that each broker receives from producers.",
        f'sum by (broker) (rate(kafka_server_brokertopicmetrics_bytesinpersec_total{{{OF_CLUSTER},topic=""}}{_RATE}))',
        "Bps",
    ),
    _by_broker(
        "Read by clients",
        "Bytes per second that each broker sends to consumers.",
        f'sum by (broker) (rate(kafka_server_brokertopicmetrics_bytesoutpersec_total{{{OF_CLUSTER},topic=""}}{_RATE}))',
        "Bps",
    ),
    _by_broker(
        "Idle network threads",
        "Share of time that each broker's network threads are idle. Below 30%, clients start to wait for the broker.",
        f"min by (broker) (kafka_network_socketserver_networkprocessoravgidlepercent{{{OF_CLUSTER}}})",
        "percentunit",
    ),
    _by_broker(
        "Replication lag",
        "Largest lag of any follower replica on each broker, in offsets. If a broker's line remains high, it can't "
        "keep up.",
        # A broker without lag has no series. Its disk is measured at the same time, and shows that it has answered.
        f"max by (broker) (sluice_replication_lag_records{{{OF_CLUSTER}}})"
        f" or 0 * max by (broker) (sluice_disk_size_bytes{{{OF_CLUSTER}}})",
    ),
    _by_broker(
        "Partitions without their preferred leader",
        "Partitions for which a broker is the preferred leader, but not the current leader. This should drop to zero "
        "a few seconds after the broker has restarted.",
        f"max by (broker) (sluice_leaders_astray{{{OF_CLUSTER}}})",
    ),
    Panel(
        title="Replicas to move",
        description="Replicas that Sluice still has to move to other brokers.",
        queries=(PanelQuery(f"max(sluice_replicas_to_move{{{OF_CLUSTER}}})", "to move"),),
    ),
)

_ARCHIVES: Final = (
    Panel(
        title="Age of the newest restore point",
        description="Shown for each Archive in the cluster's namespace. If the cluster were lost now, the records "
        "after this restore point would be lost too.",
        queries=(
            PanelQuery(
                'time() - max by (name) (sluice_archive_restore_point_timestamp_seconds{namespace="$kafka_namespace"})',
                "{{name}}",
            ),
        ),
        unit="s",
        none="No Archive has a restore point",
        width=12,
    ),
    Panel(
        title="Delay of the standby",
        description="Shown if this cluster is a standby. It contains all records of the primary that are older than "
        "this, except in topics that are still being filled.",
        queries=(
            PanelQuery(f"time() - max(sluice_standby_complete_until_timestamp_seconds{{{OF_CLUSTER}}})", "delay"),
        ),
        unit="s",
        none="Not a standby, or not filled yet",
        width=12,
    ),
)

_OPERATOR: Final = (
    Panel(
        title="Reconciliations",
        description="Reconciliations of all objects, by outcome. If `error` keeps occurring, see the operator's log.",
        queries=(PanelQuery(f"sum by (outcome) (rate(sluice_reconciles_total{_RATE}))", "{{outcome}}"),),
        unit="cps",
    ),
    Panel(
        title="Objects that wait for the operator",
        description="Objects in the operator's work queue. The queue should not remain full for long.",
        queries=(PanelQuery("max by (kind) (sluice_queue_depth)", "{{kind}}"),),
    ),
    Panel(
        title="Leading operator replicas",
        description="Exactly one operator replica should be the leader. Without a leader, Kafka keeps running, but "
        "Sluice reconciles nothing.",
        queries=(PanelQuery("sum(sluice_leader)", "leaders"),),
    ),
)

DASHBOARD: Final = Dashboard(
    "sluice-cluster",
    "Sluice / Cluster",
    "Health, consumer lag and disk usage of a MessagingCluster and its brokers.",
    CLUSTER,
    (
        ("Health", (*_WELL, CLUSTER_ALERTS, not_ready_panel("Not ready", 'kind=~".+"', CLUSTER_OBJECTS))),
        ("Consumer lag and disks", _FULL),
        ("Client experience", _CLIENTS),
        ("Brokers", _BROKERS),
        ("Disaster recovery", _ARCHIVES),
        ("The operator", _OPERATOR),
    ),
)
