"""One cluster: whether it is well, who waits, what is full, and what its brokers do."""

from __future__ import annotations

from typing import Final

from sluice.observability.dashboards.grafana import Dashboard, Panel, PanelQuery, Visualization
from sluice.observability.dashboards.shared import (
    ALERTS,
    CLUSTER,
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
        title, text, (PanelQuery(query),), Visualization.NUMBER, colors=colors, none="not known", width=4, height=4
    )


def _by_broker(title: str, text: str, query: str, unit: str = "short") -> Panel:
    return Panel(title, text, (PanelQuery(query, "broker {{broker}}"),), unit=unit)


_WELL: Final = (
    Panel(
        "State",
        "The reason of the cluster's condition Ready; red while that isn't True.",
        (
            PanelQuery(
                "max by (reason) (sluice_object_ready"
                '{kind="MessagingCluster",namespace="$kafka_namespace",name="$cluster"})',
                "{{reason}}",
            ),
        ),
        Visualization.NUMBER,
        colors=ONE_IS_GOOD,
        by_name=True,
        none="not known",
        width=4,
        height=4,
    ),
    _number(
        "Brokers that take no writes",
        "Brokers through which the probe could write and read back nothing for five minutes.",
        f'count(sum by (broker) (increase(sluice_probe_errors_total{{{OF_CLUSTER},broker!=""}}[5m])) > 0'
        f" unless sum by (broker) (increase(sluice_probe_end_to_end_seconds_count{{{OF_CLUSTER}}}[5m])) > 0)"
        f" or 0 * count(sluice_probe_end_to_end_seconds_count{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions without a leader",
        "They can be neither written nor read.",
        f"max(kafka_controller_kafkacontroller_offlinepartitionscount{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions below min.insync.replicas",
        "Kafka refuses producers with acks=all there.",
        f"sum(kafka_server_replicamanager_underminisrpartitioncount{{{OF_CLUSTER}}})",
    ),
    _number(
        "Partitions with missing replicas",
        "The next failure may stop their writes. Usual while nodes restart.",
        f"sum(kafka_server_replicamanager_underreplicatedpartitions{{{OF_CLUSTER}}})",
        ((None, "green"), (1, "orange")),
    ),
    _number(
        "Active controllers",
        "It should be one.",
        f"sum(kafka_controller_kafkacontroller_activecontrollercount{{{OF_CLUSTER}}})",
        ((None, "red"), (1, "green"), (2, "red")),
    ),
)

_FULL: Final = (
    lagging_groups_panel(8),
    Panel(
        "Disks used",
        "How full the volume of each broker's log folder is. A broker whose disk is full stops.",
        (
            PanelQuery(
                f"1 - min by (broker) (sluice_disk_free_bytes{{{OF_CLUSTER}}})"
                f" / min by (broker) (sluice_disk_size_bytes{{{OF_CLUSTER}}})",
                "broker {{broker}}",
            ),
        ),
        Visualization.BARS,
        unit="percentunit",
        colors=USED,
        none="not known",
        height=7,
    ),
    Panel(
        "Disks are full in",
        "At the pace of the last six hours. Without a line, the disk isn't getting fuller.",
        (
            PanelQuery(
                f"min by (broker) (sluice_disk_free_bytes{{{OF_CLUSTER}}})"
                f" / (max by (broker) (-deriv(sluice_disk_free_bytes{{{OF_CLUSTER}}}[6h])) > 0)",
                "broker {{broker}}",
            ),
        ),
        unit="s",
        none="None is getting fuller",
        height=7,
    ),
)

_CLIENTS: Final = (
    _by_broker(
        "From writing to reading",
        "The 99th percentile of the probe's records, through each broker.",
        "histogram_quantile(0.99, sum by (broker, le)"
        f" (rate(sluice_probe_end_to_end_seconds_bucket{{{OF_CLUSTER}}}{_RATE})))",
        "s",
    ),
    Panel(
        "Failures of the probe",
        "By the step that fails. `leader`: the broker doesn't lead its own partition, because it is down or has just"
        " come back.",
        (
            PanelQuery(
                f"sum by (operation, broker) (rate(sluice_probe_errors_total{{{OF_CLUSTER}}}{_RATE}))",
                "{{operation}} {{broker}}",
            ),
        ),
        unit="cps",
        none="None",
    ),
    _by_broker(
        "Requests to produce",
        "The 99th percentile of the time that each broker needs for them, with the wait for replicas.",
        f'max by (broker) (kafka_network_requestmetrics_totaltimems{{{OF_CLUSTER},request="Produce",quantile="0.99"}})',
        "ms",
    ),
)

_BROKERS: Final = (
    _by_broker(
        "Written by clients",
        "Bytes a second that each broker takes from producers.",
        f'sum by (broker) (rate(kafka_server_brokertopicmetrics_bytesinpersec_total{{{OF_CLUSTER},topic=""}}{_RATE}))',
        "Bps",
    ),
    _by_broker(
        "Read by clients",
        "Bytes a second that each broker gives to consumers.",
        f'sum by (broker) (rate(kafka_server_brokertopicmetrics_bytesoutpersec_total{{{OF_CLUSTER},topic=""}}{_RATE}))',
        "Bps",
    ),
    _by_broker(
        "Idle network threads",
        "Under 30 %, clients begin to wait.",
        f"min by (broker) (kafka_network_socketserver_networkprocessoravgidlepercent{{{OF_CLUSTER}}})",
        "percentunit",
    ),
    _by_broker(
        "Copies behind",
        "How many records a broker's replicas are behind, at most. A broker whose line stays high doesn't keep up.",
        # A broker without lag has no series. Its disk is measured at the same time, and shows that it has answered.
        f"max by (broker) (sluice_replication_lag_records{{{OF_CLUSTER}}})"
        f" or 0 * max by (broker) (sluice_disk_size_bytes{{{OF_CLUSTER}}})",
    ),
    _by_broker(
        "Partitions led by others",
        "Partitions that a broker should lead and doesn't. There should be none a few seconds after the broker is"
        " back.",
        f"max by (broker) (sluice_leaders_astray{{{OF_CLUSTER}}})",
    ),
    Panel(
        "Replicas to move",
        "Replicas that Sluice still has to move to other brokers.",
        (PanelQuery(f"max(sluice_replicas_to_move{{{OF_CLUSTER}}})", "to move"),),
    ),
)

_ARCHIVES: Final = (
    Panel(
        "Age of the newest restore point",
        "For each Archive in the cluster's namespace. Later records would be lost with the cluster.",
        (
            PanelQuery(
                'time() - max by (name) (sluice_archive_restore_point_timestamp_seconds{namespace="$kafka_namespace"})',
                "{{name}}",
            ),
        ),
        unit="s",
        none="No Archive has a restore point",
        width=24,
    ),
)

_OPERATOR: Final = (
    Panel(
        "Reconciliations",
        "All objects, by outcome. If `error` keeps coming back, see the operator's log.",
        (PanelQuery(f"sum by (outcome) (rate(sluice_reconciles_total{_RATE}))", "{{outcome}}"),),
        unit="cps",
    ),
    Panel(
        "Objects that wait for the operator",
        "Usually none for long.",
        (PanelQuery("max by (kind) (sluice_queue_depth)", "{{kind}}"),),
    ),
    Panel(
        "Operators that act",
        "It should be one. Without a leader Kafka goes on, but Sluice does nothing.",
        (PanelQuery("sum(sluice_leader)", "leaders"),),
    ),
)

DASHBOARD: Final = Dashboard(
    "sluice-cluster",
    "Sluice / Cluster",
    "Health, waiting objects and full disks of a MessagingCluster and its brokers.",
    CLUSTER,
    (
        ("Is it well?", (*_WELL, ALERTS, not_ready_panel("Not ready", ".+"))),
        ("Who waits, and what is full?", _FULL),
        ("As clients see it", _CLIENTS),
        ("Brokers", _BROKERS),
        ("What would a disaster cost?", _ARCHIVES),
        ("The operator", _OPERATOR),
    ),
)
