"""Parts that several dashboards share: variables, colours, and the panels that a person on call sees first."""

from __future__ import annotations

from typing import Final

from sluice.observability.dashboards.grafana import Panel, PanelQuery, Variable, Visualization

RUNBOOKS: Final = "docs/runbooks/"
"""Placeholder that the chart replaces with the address of the runbooks."""

CLUSTER: Final = (
    Variable("kafka_namespace", "Namespace", 'label_values(sluice_object_ready{kind="MessagingCluster"}, namespace)'),
    Variable(
        "cluster",
        "Cluster",
        'label_values(sluice_object_ready{kind="MessagingCluster",namespace="$kafka_namespace"}, name)',
    ),
)
"""The MessagingCluster that is looked at. (The chart puts another label in the place of ``namespace`` where Prometheus
keeps that one for itself: hence the variable's name.)"""
OF_CLUSTER: Final = 'namespace="$kafka_namespace",cluster="$cluster"'
"""Label selector for the chosen cluster's series, in the operator's and in the nodes' metrics."""

NONE_IS_GOOD: Final = ((None, "green"), (1, "red"))
ONE_IS_GOOD: Final = ((None, "red"), (1, "green"))
SECONDS_BEHIND: Final = ((None, "green"), (60, "orange"), (300, "red"))
USED: Final = ((None, "green"), (0.8, "orange"), (0.9, "red"))

ALERTS: Final = Panel(
    "Alerts",
    "Firing alerts of Sluice and its clusters. Click an alert to open its runbook. This panel requires the chart's "
    "alert rules in Prometheus.",
    (
        PanelQuery(
            "sum by (severity, alertname, namespace, exported_namespace, cluster, cluster_namespace, broker, kind,"
            ' name, group, topic) (ALERTS{alertname=~"Sluice.*",alertstate="firing"})'
        ),
    ),
    Visualization.TABLE,
    none="No alerts are firing",
    link=RUNBOOKS + "${__data.fields.alertname}.md",
    width=16,
    height=7,
)


def not_ready_panel(title: str, kinds: str, namespaces: str = "") -> Panel:
    """A Grafana table of the objects whose condition Ready isn't True."""
    selected = f'kind=~"{kinds}"' + (f',namespace=~"{namespaces}"' if namespaces else "")
    return Panel(
        title,
        "Objects whose Ready condition isn't True, with the reason. `kubectl describe` shows the message.",
        (PanelQuery(f"max by (kind, namespace, name, reason) (sluice_object_ready{{{selected}}} == 0)"),),
        Visualization.TABLE,
        none="All are ready",
        width=8,
        height=7,
    )


def group_series(metric: str, more: str = "") -> str:
    """PromQL for a metric of the chosen cluster's ConsumerGroups, in any namespace; ``more`` adds label matchers."""
    beside = f'{metric}{{{OF_CLUSTER},cluster_namespace=""{more}}}'
    elsewhere = f'{metric}{{cluster_namespace="$kafka_namespace",cluster="$cluster"{more}}}'
    return f"({beside} or {elsewhere})"


def lagging_groups_panel(width: int, groups: str = "") -> Panel:
    """A Grafana bar panel of the ten consumer groups with the most lag in seconds."""
    query = f"sort_desc(topk(10, max by (group) {group_series('sluice_consumer_group_lag_seconds', groups)}))"
    return Panel(
        "Groups behind",
        "Age of the oldest record that a group hasn't consumed. Only groups with a ConsumerGroup object are shown.",
        (PanelQuery(query, "{{group}}"),),
        Visualization.BARS,
        unit="s",
        colors=SECONDS_BEHIND,
        none="No groups found",
        width=width,
        height=7,
    )
