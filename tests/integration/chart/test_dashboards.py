"""The dashboards' queries, run on a real Prometheus that scrapes a real Kafka and the operator's registry."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic
from prometheus_client import start_http_server

from harness.chart.dashboards import queries
from harness.chart.helm import CHART
from harness.processes.lifecycle import free_port
from harness.servers.kafka import KafkaCluster, start_cluster
from harness.servers.prometheus import prometheus, values
from harness.waiting import PATIENCE, wait_until
from sluice.api.objects import Key
from sluice.observability.metrics import Metrics, ProbeMetrics

LABELS = 'labels: {namespace: payments, cluster: demo, broker: "0"}'
"""Those that the chart's PodMonitor gives to a node's metrics."""


class Operator:
    """The operator's registry, in which one of everything that it can look after has trouble."""

    def __init__(self) -> None:
        self.metrics = Metrics()
        self.probe = ProbeMetrics(self.metrics.registry)
        self.metrics.set_leader(True)

    def tick(self, second: int) -> None:
        """What is written, behind, copied and full after so many seconds."""
        metrics, cluster = self.metrics, ("payments", "demo")
        broker, consumed = (*cluster, "0"), (*cluster, "", "shop", "orders", "0")
        replay = ("payments", "february")
        owner = Key("MessagingCluster", *cluster)
        for gauge, labels, value in (
            (metrics.object_ready, ("MessagingCluster", *cluster, "Rolling"), 0),
            (metrics.object_info, ("MessagingCluster", *cluster, "demo", "", "", ""), 1),
            (metrics.disk_size, broker, 1e9),
            (metrics.disk_free, broker, 1e8 - 1000 * second),
            (metrics.follower_lag, (*broker, "orders"), 7),
            (metrics.leaders_astray, broker, 1),
            (metrics.replicas_to_move, cluster, 3),
            (metrics.archive_restore_point, ("payments", "main"), time.time()),
            (metrics.standby_complete_until, cluster, time.time()),
        ):
            metrics.replace(owner, gauge, {labels: value})
        owner = Key("ConsumerGroup", "payments", "shop")
        metrics.replace(owner, metrics.object_ready, {("ConsumerGroup", "payments", "shop", "Lagging"): 0})
        metrics.replace(owner, metrics.object_info, {("ConsumerGroup", "payments", "shop", "demo", "", "shop", ""): 1})
        metrics.replace(owner, metrics.dead_letters, {(*cluster, "", "shop", "orders-dlq"): 14})
        metrics.replace(owner, metrics.dead_letter_seconds, {(*cluster, "", "shop", "orders-dlq"): 60 + second})
        metrics.replace(owner, metrics.group_lag_records, {consumed: 40 + second})
        metrics.replace(owner, metrics.group_lag_seconds, {consumed: 400 + second})
        metrics.replace(owner, metrics.group_burn_rate, {(*cluster, "", "shop", "1h"): 20})
        metrics.replace(owner, metrics.group_budget_left, {(*cluster, "", "shop"): 0.5})
        owner = Key("ReplayJob", *replay)
        metrics.replace(owner, metrics.object_ready, {("ReplayJob", *replay, "Refused"): 0})
        metrics.replace(owner, metrics.replay_offsets, {replay: 1e6})
        metrics.replace(owner, metrics.replay_offsets_done, {replay: 100 * second})
        metrics.replace(owner, metrics.replay_records, {replay: 90 * second})
        metrics.replace(owner, metrics.replay_bytes, {replay: 9000 * second})
        metrics.replace(owner, metrics.replay_positions_moved, {replay: 4})
        metrics.glass_broken.count(owner, owner)
        metrics.queue_depth.labels("Topic").set(1)
        metrics.reconciles.labels("Topic", "success").inc()
        self.probe.end_to_end.labels(*broker).observe(0.01)
        self.probe.errors.labels(*broker, "leader").inc()


@pytest.fixture(scope="module")
def kafka_metrics() -> int:
    return free_port()


@pytest.fixture(scope="module")
def busy_kafka(tmp_path_factory: pytest.TempPathFactory, kafka_metrics: int) -> Iterator[KafkaCluster]:
    """A node that serves its metrics as Sluice has it, and that somebody writes to and reads from."""
    reporters = {
        "metric.reporters": "io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter",
        "kafka.metrics.reporters": "io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter",
        "prometheus.metrics.reporter.listener.enable": "true",
        "prometheus.metrics.reporter.listener": f"http://127.0.0.1:{kafka_metrics}",
    }
    with start_cluster(tmp_path_factory.mktemp("kafka") / "cluster", config=reporters) as kafka:
        admin = AdminClient({"bootstrap.servers": kafka.bootstrap})
        assert admin.create_topics([NewTopic("orders", 1, 1)])["orders"].result(60) is None
        yield kafka


@contextmanager
def traffic(kafka: KafkaCluster) -> Iterator[Callable[[], None]]:
    """Writes a record and reads it back, once for each call."""
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap, "group.id": "shop", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])

    def once() -> None:
        producer.produce("orders", b"an order")
        assert producer.flush(PATIENCE) == 0
        consumer.poll(0.5)

    try:
        yield once
    finally:
        consumer.close()


def test_every_dashboard_query_returns_data_where_its_metric_exists(
    busy_kafka: KafkaCluster, kafka_metrics: int, tmp_path: Path
) -> None:
    operator, port, exposed = Operator(), free_port(), free_port()
    address = f"http://127.0.0.1:{port}"
    server, thread = start_http_server(exposed, "127.0.0.1", operator.metrics.registry)
    more = f"""\
  - job_name: kafka
    static_configs: [{{targets: ["127.0.0.1:{kafka_metrics}"], {LABELS}}}]
rule_files: ["{CHART / "rules" / "alerts.yaml"}"]
"""
    unanswered = queries("payments", "demo", "10s")
    assert len(unanswered) > 40
    began = time.monotonic()

    def all_answered() -> bool:
        operator.tick(int(time.monotonic() - began))
        write_and_read()
        for title, query in list(unanswered.items()):
            if values(address, query):
                del unanswered[title]
        return not unanswered

    try:
        operator.tick(0)
        with (
            prometheus(tmp_path / "prometheus", port, f"127.0.0.1:{exposed}", more),
            traffic(busy_kafka) as write_and_read,
        ):
            wait_until(all_answered, lambda: f"answers to {unanswered}")
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
