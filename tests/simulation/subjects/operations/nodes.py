"""Nodes that start at once, unless their revision makes them slow. It also decides their load and latency."""

import re
from dataclasses import dataclass

from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import LoadCounters
from tests.simulation.subjects.production.machines import find_claim_name
from tests.simulation.subjects.production.nodes import NAMESPACE, ProductionNodes
from tests.simulation.subjects.production.pod_status import State

METADATA_LEVELS = {"4.3.1": 30, "4.3.2": 30, "4.4.0": 33}
"""The highest ``metadata.version`` that each version of Kafka reads."""
_OUT_OF_MEMORY = {"exitCode": 137, "reason": "OOMKilled"}


@dataclass
class Behavior:
    """The behavior of the nodes that run a revision.

    Attributes:
        busy, collecting: the share of time that request handlers are busy, and that garbage collections take.
        latency: the seconds that a write takes.
        failing_writes: the number of writes that fail before the next one succeeds.
        first_start: the seconds that the first node with this revision needs to start.
        has_metrics: whether the operator can reach the port of the metrics.
    """

    busy: float = 0.1
    collecting: float = 0.01
    latency: float = 0.0
    failing_writes: int = 0
    first_start: float = 0
    has_metrics: bool = True


def read_variable(process, name):
    return next((one["value"] for one in process.pod["spec"]["containers"][0]["env"] if one["name"] == name), "")


def read_image(process):
    return process.pod["spec"]["containers"][0]["image"]


def read_version(process):
    return re.search(r"kafka-(\d+\.\d+\.\d+)", read_image(process))[1]


class OperatedNodes(ProductionNodes):
    """``behaviors`` has revisions by their option for Java. All other revisions behave as ``usual``."""

    def __init__(self, simulation, later):
        super().__init__(simulation, later)
        self.usual, self.behaviors = Behavior(), {}
        self.on_change.append(self._update_features)

    def find_behavior(self, node):
        process = self.processes.get(node)
        return self.behaviors.get(process and read_variable(process, "KAFKA_JVM_OPTS"), self.usual)

    def crash(self, node):
        """The container ends once, and the kubelet starts it again."""
        self._end(self.processes[node], _OUT_OF_MEMORY)
        self._run(self.processes[node])

    async def read_load(self, address, _is_broker, clock):
        """A node's counters, which run from the start of its process."""
        process = next((one for one in self.processes.values() if address.startswith(f"{one.host}:")), None)
        if process is None or process.state is not State.SERVING or not self.find_behavior(process.id).has_metrics:
            raise FetchError("no answer within 3 s")
        behavior, now = self.find_behavior(process.id), clock().timestamp()
        age = now - process.started
        return LoadCounters(now, process.started, age * (1 - behavior.busy), age * behavior.collecting, offline=0)

    def _update_features(self, process):
        """The first controller formats the cluster. Kafka supports the levels that all of its nodes support."""
        if not self._kafka.brokers:
            self._kafka.features["metadata.version"] = METADATA_LEVELS[read_version(process)]
        levels = (METADATA_LEVELS[read_version(one)] for one in self.processes.values())
        self._kafka.supported_features["metadata.version"] = min(levels)

    def _schedule(self, pod):
        claim = self._server.peek("PersistentVolumeClaim", NAMESPACE, find_claim_name(pod))
        if claim is not None and "deletionTimestamp" not in claim["metadata"]:
            super()._schedule(pod)

    def _draw_start_seconds(self, process):
        behavior = self.find_behavior(process.id)
        seconds, behavior.first_start = behavior.first_start, 0
        return seconds

    def _draw_catch_up_seconds(self, process):
        return 0
