"""Parts that several dashboards share: variables, colours, and the panels that a person on call sees first."""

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


def group_series(metric: str, more: str = "") -> str:
    """PromQL for a metric of the chosen cluster's objects, in any namespace; ``more`` adds label matchers."""
    beside = f'{metric}{{{OF_CLUSTER},cluster_namespace=""{more}}}'
    elsewhere = f'{metric}{{cluster_namespace="$kafka_namespace",cluster="$cluster"{more}}}'
    return f"({beside} or {elsewhere})"


CLUSTER_OBJECTS: Final = f'({group_series("sluice_object_info")} or sluice_object_ready{{reason="ClusterNotFound"}})'
"""The chosen cluster's objects. Objects without a cluster are included, because no other choice would show them."""
_FIRING: Final = 'alertname=~"Sluice.*",alertstate="firing"'


def _alerts_panel(description: str, alerts: str) -> Panel:
    return Panel(
        title="Alerts",
        description=f"{description} Click an alert to open its runbook. This panel requires the chart's alert rules "
        "in Prometheus.",
        queries=(
            PanelQuery(
                "sum by (severity, alertname, namespace, exported_namespace, cluster, cluster_namespace, broker, kind,"
                f" name, group, topic) ({alerts})"
            ),
        ),
        show=Visualization.TABLE,
        none="No alerts are firing",
        link=RUNBOOKS + "${__data.fields.alertname}.md",
        width=16,
        height=7,
    )


ALL_ALERTS: Final = _alerts_panel("Firing alerts of Sluice and all of its clusters.", f"ALERTS{{{_FIRING}}}")
CLUSTER_ALERTS: Final = _alerts_panel(
    "Firing alerts of the chosen cluster, of its objects and of the operator.",
    # Where the chart renames the label namespace, the alerts from Kafka's metrics have none of the new name.
    f'ALERTS{{{_FIRING},cluster="$cluster",cluster_namespace="",namespace=~"|$kafka_namespace"}}'
    f' or ALERTS{{{_FIRING},cluster="$cluster",cluster_namespace="$kafka_namespace"}}'
    # An alert without a cluster is shown unless it is known to be about another cluster's object.
    f' or ALERTS{{{_FIRING},cluster=""}}'
    f" unless on (namespace, name) (sluice_object_info unless on (namespace, name) {CLUSTER_OBJECTS})",
)


def not_ready_panel(title: str, selector: str, among: str = "") -> Panel:
    """A Grafana table of the objects whose condition Ready isn't True; ``among`` is PromQL that limits the objects."""
    not_ready = f"sluice_object_ready{{{selector}}} == 0"
    if among:
        not_ready += f" and on (kind, namespace, name) {among}"
    return Panel(
        title=title,
        description="Objects whose Ready condition isn't True, with the reason. `kubectl describe` shows the message.",
        queries=(PanelQuery(f"max by (kind, namespace, name, reason) ({not_ready})"),),
        show=Visualization.TABLE,
        none="All are ready",
        width=8,
        height=7,
    )


def lagging_groups_panel(width: int, groups: str = "") -> Panel:
    """A Grafana bar panel of the ten consumer groups with the most lag in seconds."""
    query = f"sort_desc(topk(10, max by (group) {group_series('sluice_consumer_group_lag_seconds', groups)}))"
    return Panel(
        title="Groups behind",
        description="Age of the oldest record that a group hasn't consumed. Only groups with a ConsumerGroup object "
        "are shown.",
        queries=(PanelQuery(query, "{{group}}"),),
        show=Visualization.BARS,
        unit="s",
        colors=SECONDS_BEHIND,
        none="No groups found",
        width=width,
        height=7,
    )
