"""Each alert has a runbook, and watches metrics that exist. (Its commands and links: test_manual.)"""

import re
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from sluice.observability.reference import list_metrics

ROOT: Final = Path(__file__).resolve().parents[3]
FILE: Final = ROOT / "helm" / "sluice" / "rules" / "alerts.yaml"
PAGES: Final = ROOT / "docs" / "runbooks"
RULES: Final[list[dict[str, Any]]] = [
    rule for group in yaml.safe_load(FILE.read_text(encoding="utf-8"))["groups"] for rule in group["rules"]
]
ALERTS: Final = {rule["alert"]: rule for rule in RULES if "alert" in rule}
TESTED: Final = (ROOT / "tests" / "integration" / "chart" / "rules" / "alerts_test.yaml").read_text(encoding="utf-8")


@pytest.mark.parametrize("name", ALERTS)
def test_an_alert_says_how_bad_it_is_what_is_so_and_where_to_read_on(name: str) -> None:
    alert = ALERTS[name]
    assert alert["labels"]["severity"] in ("critical", "warning")
    assert set(alert["annotations"]) == {"summary", "description", "runbook_url"}
    assert alert["annotations"]["runbook_url"] == f"docs/runbooks/{name}.md"
    assert f'alertname="{name}"' in TESTED


def test_each_alert_has_its_page_and_no_page_is_about_another() -> None:
    assert {page.stem for page in PAGES.glob("*.md")} == set(ALERTS)


@pytest.mark.parametrize("name", ALERTS)
def test_a_page_has_the_alerts_name(name: str) -> None:
    assert (PAGES / f"{name}.md").read_text(encoding="utf-8").startswith(f"# {name}\n")


def test_alerts_watch_metrics_that_there_are() -> None:
    text = "\n".join(rule["expr"] for rule in RULES)
    suffixes = ("_bucket", "_count", "_sum")
    served = {
        f"{metric.name}{suffix}"
        for metric in list_metrics()
        for suffix in (suffixes if metric.type == "histogram" else ("",))
    }
    assert set(re.findall(r"(?<!:)\bsluice_\w+", text)) <= served
    # Of Kafka's own: what the guide names. That nodes serve them is tested with the broker image.
    guide = (ROOT / "docs" / "guides" / "monitoring.md").read_text(encoding="utf-8")
    assert set(re.findall(r"\bkafka_\w+", text)) <= set(re.findall(r"\bkafka_\w+", guide))


_NODES: Final = "tests/integration/cluster/test_alert_metrics.py::test_metrics_show_disks_lost_nodes_and_moves"
_PROBE: Final = (
    "tests/integration/probe/test_prober.py"
    "::test_every_broker_is_measured_and_a_dead_broker_affects_only_its_own_results"
)
_LAG: Final = (
    "tests/integration/group/test_groups.py::test_lag_is_measured_in_records_and_as_the_age_of_the_oldest_unread_record"
)
_REDRIVE: Final = (
    "tests/integration/group/test_dead_letters_and_share_groups.py"
    "::test_dead_letters_are_reported_until_a_redrive_for_the_group_has_sent_them_back"
)
SHOWN_WITH_KAFKA: Final = {
    "kafka_controller_kafkacontroller_activecontrollercount": _NODES,
    "kafka_controller_kafkacontroller_offlinepartitionscount": _NODES,
    "kafka_server_replicamanager_underminisrpartitioncount": _NODES,
    "kafka_server_replicamanager_underreplicatedpartitions": _NODES,
    "sluice_archive_restore_point_timestamp_seconds": (
        "e2e/test_archive.py::test_a_replay_in_another_namespace_reads_from_the_archive_and_continues_in_the_live_log"
    ),
    "sluice_audit_failures_total": _NODES,
    "sluice_consumer_group_dead_letters": _REDRIVE,
    "sluice_consumer_group_error_budget_burn_rate": (
        "tests/integration/group/test_groups.py::test_a_group_that_lags_burns_its_error_budget"
    ),
    "sluice_consumer_group_error_budget_left_ratio": (
        "tests/integration/group/test_groups.py::test_a_group_that_lags_burns_its_error_budget"
    ),
    "sluice_consumer_group_lag_records": _LAG,
    "sluice_consumer_group_lag_seconds": _LAG,
    "sluice_disk_free_bytes": _NODES,
    "sluice_disk_size_bytes": _NODES,
    "sluice_partitions_on_too_few_racks": (
        "e2e/test_zones.py::test_a_running_cluster_gets_zones_and_a_rebalance_spreads_its_partitions"
    ),
    "sluice_probe_end_to_end_seconds_bucket": _PROBE,
    "sluice_probe_end_to_end_seconds_count": _PROBE,
    "sluice_probe_errors_total": _PROBE,
    "sluice_replay_offsets_done": _REDRIVE,
    "sluice_replicas_to_move": _NODES,
    "sluice_stray_bytes": (
        "tests/integration/cluster/test_stray_folder_rescue.py"
        "::test_a_stray_folder_is_rescued_by_following_the_runbook_and_then_deleted_on_request"
    ),
    "sluice_replication_lag_records": (
        "tests/integration/cluster/test_follower_lag.py"
        "::test_the_lag_of_a_throttled_follower_is_counted_in_records_until_it_has_caught_up"
    ),
}
"""For each metric, the test that asserts its value while a real Kafka is in the state that the metric is to show."""
NOT_FROM_KAFKA: Final = {
    "sluice_archive_key_rotation_timestamp_seconds",
    "sluice_archive_late_after_seconds",
    "sluice_certificate_not_after_timestamp_seconds",
    "sluice_certificate_renewal_timestamp_seconds",
    "sluice_disk_growth_left_bytes",
    "sluice_disk_measured",
    "sluice_kubernetes_requests_total",
    "sluice_last_successful_reconcile_timestamp_seconds",
    "sluice_leader",
    "sluice_object_condition_failing",
    "sluice_object_info",
    "sluice_object_ready",
    "sluice_queue_depth",
    "sluice_reconciles_total",
    "sluice_replay_glass_broken_total",
    "sluice_user_former_login_end_timestamp_seconds",
    "sluice_user_former_login_warning_timestamp_seconds",
    "sluice_roll_progress_timestamp_seconds",
    "sluice_standby_complete_until_timestamp_seconds",
    "sluice_standby_filling",
    "sluice_standby_lost_on_primary",
    "sluice_standby_previous_primary_open",
}
"""Metrics of the operator itself, and copies of what objects in Kubernetes say."""


def test_each_metric_of_an_alert_or_a_runbook_is_tested_with_a_real_kafka_unless_it_has_another_source() -> None:
    texts = [*(rule["expr"] for rule in RULES), *(page.read_text(encoding="utf-8") for page in PAGES.glob("*.md"))]
    used = set(re.findall(r"\b(?:sluice|kafka|jvm)_\w+", "\n".join(texts)))
    assert used == SHOWN_WITH_KAFKA.keys() | NOT_FROM_KAFKA


@pytest.mark.parametrize("test", sorted(set(SHOWN_WITH_KAFKA.values())))
def test_the_test_that_is_named_for_a_metric_exists(test: str) -> None:
    file, _, name = test.partition("::")
    assert f"def {name}(" in (ROOT / file).read_text(encoding="utf-8")
