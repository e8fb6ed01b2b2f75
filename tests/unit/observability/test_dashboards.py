"""The dashboards' files: as Grafana reads them, and with metrics that there are."""

import itertools
import re
from pathlib import Path
from typing import Any

import jsonschema_rs
import pytest
import yaml

from sluice.observability.dashboards import DASHBOARDS
from sluice.observability.dashboards.grafana import Dashboard, dashboard_model
from sluice.observability.reference import list_metrics

ROOT = Path(__file__).parents[3]
SCHEMA = yaml.safe_load((Path(__file__).parent / "grafana.schema.yaml").read_text(encoding="utf-8"))
OPERATOR = re.compile(r"\b(sluice_\w+)(?:\{(.*?)\})?")
CHOOSING = re.compile(r"(\w+)\s*(?:=~|!=|!~|=)")

each_dashboard = pytest.mark.parametrize("dashboard", DASHBOARDS, ids=lambda one: one.uid)


def queries(dashboard: Dashboard) -> list[str]:
    """Of panels and of variables."""
    of_panels = [query.expr for _, panels in dashboard.rows for panel in panels for query in panel.queries]
    return [*of_panels, *(variable.query for variable in dashboard.variables)]


@each_dashboard
def test_grafana_can_read_it(dashboard: Dashboard) -> None:
    jsonschema_rs.validate(SCHEMA, dashboard_model(dashboard))


@each_dashboard
def test_panels_have_numbers_of_their_own_and_lie_side_by_side(dashboard: Dashboard) -> None:
    panels: list[dict[str, Any]] = dashboard_model(dashboard)["panels"]
    assert len({panel["id"] for panel in panels}) == len(panels)
    for one, other in itertools.combinations([panel["gridPos"] for panel in panels], 2):
        beside = one["x"] + one["w"] <= other["x"] or other["x"] + other["w"] <= one["x"]
        below = one["y"] + one["h"] <= other["y"] or other["y"] + other["h"] <= one["y"]
        assert beside or below, (one, other)


@each_dashboard
def test_it_asks_the_operator_for_metrics_and_labels_that_it_has(dashboard: Dashboard) -> None:
    known: dict[str, set[str]] = {}
    for metric in list_metrics():
        histogram = metric.type == "histogram"
        for part in ("_bucket", "_sum", "_count") if histogram else ("",):
            known[metric.name + part] = {*metric.labels, *(["le"] if part == "_bucket" else [])}
    for query in queries(dashboard):
        for name, chosen in OPERATOR.findall(query):
            assert name in known, query
            assert set(CHOOSING.findall(chosen)) <= known[name], query


@each_dashboard
def test_no_query_has_metrics_of_both_the_operator_and_kafka(dashboard: Dashboard) -> None:
    """Where Prometheus keeps `namespace` for itself, the chart gives the operator's metrics another label."""
    assert not [
        query for query in queries(dashboard) if "sluice_" in query and re.search(r"\bkafka_(?!namespace)", query)
    ]


def test_each_tells_which_alerts_fire_and_leads_to_their_runbooks() -> None:
    for dashboard in DASHBOARDS:
        [alerts] = [panel for _, panels in dashboard.rows for panel in panels if panel.title == "Alerts"]
        folder, name = alerts.link.rsplit("/", 1)
        assert name == "${__data.fields.alertname}.md"
        rules = yaml.safe_load((ROOT / "helm/sluice/rules/alerts.yaml").read_text(encoding="utf-8"))
        fired = [rule["alert"] for group in rules["groups"] for rule in group["rules"] if "alert" in rule]
        assert all((ROOT / folder / f"{alert}.md").is_file() for alert in fired)


@pytest.mark.parametrize(
    ("namespace", "cluster_namespace", "shown"),
    [("payments", "", True), ("shop", "payments", True), ("payments", "staging", False), ("staging", "", False)],
)
def test_panels_show_the_groups_of_the_chosen_cluster_and_of_none_with_the_same_name(
    namespace: str, cluster_namespace: str, shown: bool
) -> None:
    labels = {"namespace": namespace, "cluster_namespace": cluster_namespace, "cluster": "demo", "window": "1h"}

    def selects(selector: str) -> bool:
        chosen = selector.replace("$kafka_namespace", "payments").replace("$cluster", "demo")
        return all(labels[label] == value for label, value in re.findall(r'(\w+)="(.*?)"', chosen))

    of_groups = [
        query
        for dashboard in DASHBOARDS
        for query in queries(dashboard)
        if "sluice_consumer_group" in query and not query.startswith("label_values")
    ]
    assert of_groups
    for query in of_groups:
        assert any(selects(selector) for _, selector in OPERATOR.findall(query)) == shown, query
