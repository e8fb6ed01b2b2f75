"""Reads traffic from the brokers' metrics, and disk usage from their files, without relying on Sluice."""

import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from typing import Final
from urllib.parse import urlencode

from confluent_kafka.admin import AdminClient, PartitionMetadata
from prometheus_client.parser import text_string_to_metric_families

from bench.balance.workload import Place
from harness.servers.kafka import KafkaCluster, KafkaServer
from harness.waiting import PATIENCE

_FROM_PRODUCERS: Final = "kafka_server_brokertopicmetrics_bytesinpersec_total"
_FROM_LEADERS: Final = "kafka_server_brokertopicmetrics_replicationbytesinpersec_total"
_FOR_MOVES: Final = "kafka_server_brokertopicmetrics_reassignmentbytesinpersec_total"


@dataclass(frozen=True)
class ByteCounters:
    """The bytes that a broker has received until the moment ``at``. ``for_moves`` is a part of ``from_leaders``."""

    at: float
    from_producers: float
    from_leaders: float
    for_moves: float


@dataclass(frozen=True)
class BrokerTraffic:
    """Bytes a second, by broker. ``written`` is from producers and from other brokers, ``led`` from producers alone."""

    written: Mapping[int, float]
    led: Mapping[int, float]


def traffic_between(first: Mapping[int, ByteCounters], last: Mapping[int, ByteCounters]) -> BrokerTraffic:
    """The mean rates between two readings of the counters."""
    written, led = {}, {}
    for broker, then in first.items():
        now = last[broker]
        led[broker] = (now.from_producers - then.from_producers) / (now.at - then.at)
        written[broker] = led[broker] + (now.from_leaders - then.from_leaders) / (now.at - then.at)
    return BrokerTraffic(written, led)


def parse_counters(page: str, at: float) -> ByteCounters:
    """The counters for all topics together, which have no topic label. Raises KeyError if one is missing."""
    samples = (sample for family in text_string_to_metric_families(page) for sample in family.samples)
    totals = {sample.name: sample.value for sample in samples if not sample.labels.get("topic")}
    return ByteCounters(at, totals[_FROM_PRODUCERS], totals[_FROM_LEADERS], totals[_FOR_MOVES])


class BrokerReadings:
    """Reads the brokers of a cluster that was started with ``metrics``."""

    def __init__(self, kafka: KafkaCluster) -> None:
        self._nodes = kafka.nodes
        self._admin = AdminClient({"bootstrap.servers": kafka.bootstrap, "log_level": 2})

    def read_counters(self) -> dict[int, ByteCounters]:
        """Each broker's counters, from its metrics for Prometheus."""
        return {broker: parse_counters(_fetch_metrics(node), time.monotonic()) for broker, node in self._nodes.items()}

    def read_replicas(self) -> dict[Place, tuple[int, ...]]:
        """The replicas of each partition, also of Kafka's and Sluice's own topics."""
        return {place: tuple(partition.replicas) for place, partition in self._read_partitions().items()}

    def is_settled(self) -> bool:
        """Whether every replica is in sync, and every partition is led by its first replica."""
        partitions = self._read_partitions().values()
        return all(one.leader == one.replicas[0] and len(one.isrs) == len(one.replicas) for one in partitions)

    def read_disks(self) -> dict[int, int]:
        """The bytes of the log segments of each broker's replicas. Kafka deletes those that moved away only later."""
        disks = dict.fromkeys(self._nodes, 0)
        for (topic, number), replicas in self.read_replicas().items():
            for broker in replicas:
                for segment in (self._nodes[broker].data / f"{topic}-{number}").glob("*.log"):
                    with suppress(FileNotFoundError):  # retention has just deleted it
                        disks[broker] += segment.stat().st_size
        return disks

    def _read_partitions(self) -> dict[Place, PartitionMetadata]:
        topics = self._admin.list_topics(timeout=PATIENCE).topics
        return {(name, one.id): one for name, topic in topics.items() for one in topic.partitions.values()}


def _fetch_metrics(node: KafkaServer) -> str:
    connection = HTTPConnection("127.0.0.1", node.metrics_port, timeout=PATIENCE)
    try:
        names = urlencode([("name[]", name) for name in (_FROM_PRODUCERS, _FROM_LEADERS, _FOR_MOVES)])
        connection.request("GET", f"/metrics?{names}")
        return connection.getresponse().read().decode()
    finally:
        connection.close()
