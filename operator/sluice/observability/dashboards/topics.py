"""The Grafana dashboard for one cluster's topics and groups: which groups lag and where, and what causes the load."""

from typing import Final

from sluice.observability.dashboards.grafana import Dashboard, Panel, PanelQuery, Variable, Visualization
from sluice.observability.dashboards.shared import (
    CLUSTER,
    CLUSTER_ALERTS,
    CLUSTER_OBJECTS,
    OF_CLUSTER,
    SECONDS_BEHIND,
    group_series,
    lagging_groups_panel,
    not_ready_panel,
)

_MAYBE_OURS: Final = 'cluster="$cluster",cluster_namespace=~"|$kafka_namespace"'
"""A variable has only one selector, so it also offers groups of other clusters of the same name. Panels show none."""
_VARIABLES: Final = (
    *CLUSTER,
    Variable("group", "Group", f"label_values(sluice_consumer_group_lag_records{{{_MAYBE_OURS}}}, group)", every=True),
    Variable("topic", "Topic", f"label_values(kafka_log_log_size{{{OF_CLUSTER}}}, topic)", every=True),
)
_GROUPS: Final = ',group=~"$group",topic=~"$topic"'
_RECORDS: Final = group_series("sluice_consumer_group_lag_records", _GROUPS)
_SECONDS: Final = group_series("sluice_consumer_group_lag_seconds", _GROUPS)
_BUDGET_LEFT: Final = group_series("sluice_consumer_group_error_budget_left_ratio", ',group=~"$group"')
_BURN_RATE: Final = group_series("sluice_consumer_group_error_budget_burn_rate", ',group=~"$group",window="1h"')
_TOPICS: Final = f'{OF_CLUSTER},topic=~"$topic",topic!=""'
"""Kafka has a sum of all topics, too, which is that without a name."""


def _by_topic(title: str, description: str, query: str, unit: str) -> Panel:
    return Panel(
        title=title,
        description=description,
        queries=(PanelQuery(f"topk(10, {query})", "{{topic}}"),),
        unit=unit,
        none="Nothing yet",
    )


def _budget(title: str, description: str, query: str, unit: str) -> Panel:
    return Panel(
        title=title,
        description=description,
        queries=(PanelQuery(query, "{{group}}"),),
        unit=unit,
        none="No group has a targetPercent",
        width=12,
    )


def _dead_letters(title: str, description: str, metric: str, unit: str) -> Panel:
    # The series' topic is the dead-letter topic, which isn't among the consumed topics that a reader chooses.
    series = group_series(metric, ',group=~"$group"')
    query = PanelQuery(f"max by (group, topic) {series}", "{{group}}: {{topic}}")
    return Panel(
        title=title, description=description, queries=(query,), unit=unit, none="Nothing is measured", width=12
    )


def _traffic(title: str, description: str, metric: str, unit: str) -> Panel:
    counted = f"kafka_server_brokertopicmetrics_{metric}persec_total{{{_TOPICS}}}"
    return _by_topic(title, description, f"sum by (topic) (rate({counted}[$__rate_interval]))", unit)


DASHBOARD: Final = Dashboard(
    "sluice-topics",
    "Sluice / Topics and groups",
    "Lag and dead letters of consumer groups, and the topics with the most traffic.",
    _VARIABLES,
    (
        (
            "Consumer lag",
            (
                lagging_groups_panel(8, _GROUPS),
                Panel(
                    title="Partitions with the largest lag",
                    description="Records between a group's committed offset and the end of the partition.",
                    queries=(
                        PanelQuery(f"sort_desc(topk(20, max by (group, topic, partition) {_RECORDS} > 0))", "records"),
                    ),
                    show=Visualization.TABLE,
                    none="No partition has lag",
                    height=7,
                ),
                not_ready_panel("Not ready", 'kind=~"Topic|User|ConsumerGroup"', CLUSTER_OBJECTS),
                CLUSTER_ALERTS,
            ),
        ),
        (
            "Groups",
            (
                Panel(
                    title="Lag in time",
                    description="Age of the oldest record that the group hasn't consumed. A gap in the line means "
                    "that the age is unknown.",
                    queries=(PanelQuery(f"max by (group, topic) {_SECONDS}", "{{group}}: {{topic}}"),),
                    unit="s",
                    colors=SECONDS_BEHIND,
                    width=12,
                ),
                Panel(
                    title="Lag in offsets",
                    description="Records that the group hasn't consumed yet. If this number keeps growing, the group "
                    "needs more consumers, or faster ones.",
                    queries=(PanelQuery(f"sum by (group, topic) {_RECORDS}", "{{group}}: {{topic}}"),),
                    width=12,
                ),
                _budget(
                    "Error budget left",
                    "Remaining share of the 30-day error budget, for the ten groups that have the least left.",
                    f"bottomk(10, min by (group) {_BUDGET_LEFT})",
                    "percentunit",
                ),
                _budget(
                    "Burn rate",
                    "How fast the error budget was used in the last hour, for the ten groups with the highest rate. "
                    "At a rate of 1, the budget lasts exactly 30 days.",
                    f"topk(10, max by (group) {_BURN_RATE})",
                    "short",
                ),
            ),
        ),
        (
            "Dead letters",
            (
                _dead_letters(
                    "Waiting dead letters",
                    "Dead letters that have been neither sent back nor given up. Only ConsumerGroups with "
                    "spec.deadLetters are shown.",
                    "sluice_consumer_group_dead_letters",
                    "short",
                ),
                _dead_letters(
                    "Age of the oldest dead letter",
                    "Age of each group's oldest waiting dead letter. Send it back or give it up before the retention "
                    "of the dead-letter topic deletes it.",
                    "sluice_consumer_group_dead_letter_age_seconds",
                    "s",
                ),
            ),
        ),
        (
            "Topics",
            (
                _traffic("Written", "Bytes per second from producers, for the top ten topics.", "bytesin", "Bps"),
                _traffic("Read", "Bytes per second to consumers, for the top ten topics.", "bytesout", "Bps"),
                _traffic("Records", "Records per second from producers, for the top ten topics.", "messagesin", "cps"),
                _by_topic(
                    "Size",
                    "Size on all brokers, including every replica, for the ten largest topics.",
                    f"sum by (topic) (kafka_log_log_size{{{_TOPICS}}})",
                    "bytes",
                ),
            ),
        ),
    ),
)
