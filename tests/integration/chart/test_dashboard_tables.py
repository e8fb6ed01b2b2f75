"""The tables of the Grafana dashboards show the chosen cluster, and hide nothing that no other choice would show."""

import json
from pathlib import Path

import pytest

from harness.chart.dashboards import queries
from tests.support.promtool import promtool

OBJECTS = {
    # name: kind, namespace, the labels of its cluster, and the reason why it isn't ready
    "demo": ("MessagingCluster", "payments", 'cluster="demo"', "Rolling"),
    "ours": ("Topic", "payments", 'cluster="demo"', "Conflict"),
    "tenant": ("Topic", "shop", 'cluster="demo",cluster_namespace="payments"', "Conflict"),
    "typo": ("Topic", "shop", 'cluster="dmeo"', "ClusterNotFound"),
    "neighbour": ("Topic", "payments", 'cluster="other"', "Conflict"),
    "namesake": ("Topic", "staging", 'cluster="demo"', "Conflict"),
    "borrower": ("Topic", "payments", 'cluster="demo",cluster_namespace="staging"', "Conflict"),
}
SHOWN_ALERTS = {
    "OurBroker": 'namespace="payments",cluster="demo"',
    "TenantsGroup": 'namespace="shop",cluster="demo",cluster_namespace="payments"',
    "OurCluster": 'kind="MessagingCluster",namespace="payments",name="demo"',
    "TenantsTopic": 'kind="Topic",namespace="shop",name="tenant"',
    "OursWithoutKind": 'namespace="payments",name="ours"',
    "WithoutCluster": 'kind="Topic",namespace="shop",name="typo"',
    "Operator": 'namespace="sluice-system"',
}
HIDDEN_ALERTS = {
    "NeighboursBroker": 'namespace="payments",cluster="other"',
    "NamesakesBroker": 'namespace="staging",cluster="demo"',
    "BorrowersGroup": 'namespace="payments",cluster="demo",cluster_namespace="staging"',
    "NeighboursTopic": 'kind="Topic",namespace="payments",name="neighbour"',
    "NamesakeWithoutKind": 'namespace="staging",name="namesake"',
}


def make_series() -> list[dict[str, str]]:
    values = {}
    for name, (kind, namespace, cluster, reason) in OBJECTS.items():
        labels = f'kind="{kind}",namespace="{namespace}",name="{name}"'
        values[f"sluice_object_info{{{labels},{cluster}}}"] = "1"
        values[f'sluice_object_ready{{{labels},reason="{reason}"}}'] = "0"
    for name, labels in (SHOWN_ALERTS | HIDDEN_ALERTS).items():
        values[f'ALERTS{{alertname="Sluice{name}",alertstate="firing",{labels}}}'] = "1"
    return [{"series": series, "values": value} for series, value in values.items()]


@pytest.mark.parametrize(
    ("panel", "column", "rows"),
    [
        ("sluice-cluster: Alerts", "alertname", [f"Sluice{name}" for name in SHOWN_ALERTS]),
        ("sluice-topics: Alerts", "alertname", [f"Sluice{name}" for name in SHOWN_ALERTS]),
        ("sluice-cluster: Not ready", "name", ["demo", "ours", "tenant", "typo"]),
        ("sluice-topics: Not ready", "name", ["ours", "tenant", "typo"]),
    ],
)
def test_a_table_has_the_rows_of_the_chosen_cluster(tmp_path: Path, panel: str, column: str, rows: list[str]) -> None:
    query = queries("payments", "demo", "5m")[f"{panel} (A)"]
    check = {
        "expr": f"count by ({column}) ({query})",
        "eval_time": "0m",
        "exp_samples": [{"labels": f'{{{column}="{row}"}}', "value": 1} for row in rows],
    }
    case = {"interval": "1m", "input_series": make_series(), "promql_expr_test": [check]}
    tests = tmp_path / "tests.json"
    tests.write_text(json.dumps({"tests": [case]}))
    promtool("test", "rules", str(tests))
