"""The progress that a real broker reports while it recovers its logs."""

import os
from pathlib import Path

from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness.integration.waiting import eventually
from harness.processes.lifecycle import free_port
from harness.servers.kafka import start_cluster
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import read_log_recovery
from sluice.plan.cluster.pods.log_recovery import LogRecovery


async def test_a_broker_reports_its_remaining_logs_during_log_recovery(tmp_path: Path) -> None:
    address = f"127.0.0.1:{free_port()}"
    config = {
        "metric.reporters": "io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter",
        "kafka.metrics.reporters": "io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter",
        "prometheus.metrics.reporter.listener": f"http://{address}",
    }
    with start_cluster(tmp_path / "kafka", config=config) as kafka:
        admin = AdminClient({"bootstrap.servers": kafka.bootstrap})
        admin.create_topics([NewTopic("orders", 3, 1)])["orders"].result()
        producer = Producer({"bootstrap.servers": kafka.bootstrap})
        for partition in range(3):
            producer.produce("orders", b"order", partition=partition)
        assert producer.flush(60) == 0
        del admin, producer
        assert await read_log_recovery(address) is None
        kafka.kill(0)

        # The broker reads this file of each log. A pipe in its place is a disk that answers when the test says so.
        pipe = kafka.nodes[0].data / "orders-0" / "leader-epoch-checkpoint"
        pipe.unlink()
        os.mkfifo(pipe)
        kafka.nodes[0].launch()

        async def has_left(logs: int) -> bool:
            try:
                report = await read_log_recovery(address)
            except FetchError:
                return False
            return isinstance(report, LogRecovery) and report.logs == logs

        def release(pipe: Path) -> bool:
            try:
                writer = os.open(pipe, os.O_WRONLY | os.O_NONBLOCK)
            except OSError:  # the broker isn't reading it yet
                return False
            pipe.unlink()
            pipe.touch()
            os.close(writer)
            return True

        await eventually(lambda: has_left(1), "one log remains")
        assert not kafka.nodes[0].sees({0})
        await eventually(lambda: release(pipe), "the broker reads the pipe")
        kafka.wait_ready()
        assert await read_log_recovery(address) is None
