"""The dashboards' queries, run on a Prometheus that scrapes the operator's pod and one of its Kafka nodes."""

import json
import time
from pathlib import Path

import pytest

from harness.chart.dashboards import queries
from harness.local_kubernetes.provider import choose
from harness.processes.lifecycle import free_port
from harness.scenarios import objects
from harness.scenarios.cluster import KafkaCluster, numbered
from harness.scenarios.environment import CHART, METRICS_PORT, OPERATOR_LABELS, SYSTEM_NAMESPACE
from harness.scenarios.kubectl import Body, Kubectl
from harness.servers.prometheus import ask, prometheus
from harness.waiting import wait_until

SLOWLY = {"original": {"factor": 0.01}}
"""In the rhythm of records that are a millisecond apart, which takes ten minutes."""
MAY_BE_EMPTY = {
    "Age of the newest restore point",
    "Age of the oldest dead letter",
    "Alerts",
    "Brokers that accept no writes",
    "Delay of the standby",
    "Replication lag",
    "Time until disks are full",
    "Probe failures",
    "Not ready",
    "Positions moved",
    "Replicas to move",
    "Waiting dead letters",
}
"""Panels for trouble, followers, Rewinds, Archives and standbys, which the chart's integration test fills."""


def _job(node: Body) -> str:
    """A job of Prometheus for a node's pod, with the labels that the chart's PodMonitor gives."""
    meta, container = node["metadata"], node["spec"]["containers"][0]
    port = next(one["containerPort"] for one in container["ports"] if one["name"] == "metrics")
    labels = {
        "namespace": meta["namespace"],
        "cluster": meta["labels"]["sluice.dev/cluster"],
        "broker": meta["labels"]["sluice.dev/node-id"],
    }
    targets = [{"targets": [f"{node['status']['podIP']}:{port}"], "labels": labels}]
    return json.dumps({"job_name": "kafka", "scrape_interval": "5s", "scrape_timeout": "5s", "static_configs": targets})


def test_panels_show_a_cluster_with_a_lagging_group_and_a_running_replay(
    solo: KafkaCluster, space: Kubectl, tmp_path: Path
) -> None:
    if choose().name != "embedded":
        pytest.skip("only the embedded Kubernetes has pods that this machine reaches")
    topics = ("shown", "shown-again")
    space.apply([objects.topic(name, solo.reference) for name in topics])
    for name in topics:
        space.wait_ready("topic", name)
    solo.produce("shown", numbered(6_000, timestamp=int(time.time() * 1000) - 60_000))
    objective = {"maxRecords": 100_000, "targetPercent": 99}
    space.apply(objects.group("onlookers", solo.reference, ["shown"], lagObjective=objective))
    space.apply(objects.replay("slowly", solo.reference, *topics, pace=SLOWLY))

    operators = space.within(SYSTEM_NAMESPACE).list("pods", labels=OPERATOR_LABELS)
    operator = max(
        operators, key=lambda pod: pod["metadata"]["creationTimestamp"]
    )  # a previous one may still be ending
    [node] = solo.pods()
    more = f"  - {_job(node)}\nrule_files: [{json.dumps(str(CHART / 'rules' / 'alerts.yaml'))}]\n"
    port, empty = free_port(), queries(solo.space.namespace, solo.name, "1m")

    def missing() -> list[str]:
        for title, query in list(empty.items()):
            if ask(f"http://127.0.0.1:{port}", query):
                del empty[title]
        return [title for title in empty if title.partition(": ")[2].rpartition(" (")[0] not in MAY_BE_EMPTY]

    with prometheus(tmp_path / "prometheus", port, f"{operator['status']['podIP']}:{METRICS_PORT}", more):
        wait_until(lambda: not missing(), lambda: f"data for {missing()}", every=2)
    space.delete("replayjob", "slowly")
