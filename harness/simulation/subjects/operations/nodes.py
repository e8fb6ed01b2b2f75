"""Nodes that start at once, unless their revision makes them slow. It also decides their load, latency and refusals."""

import re
from dataclasses import dataclass, field, replace
from typing import Any

from harness.simulation.subjects.operations.metrics_page import NodeCounters
from harness.simulation.subjects.own_cluster.nodes import parse_properties
from harness.simulation.subjects.production.machines import find_claim_name
from harness.simulation.subjects.production.nodes import NAMESPACE, ProductionNodes
from harness.simulation.subjects.production.pod_status import State
from sluice.observability.http_pages import FetchError
from sluice.observability.node_metrics import parse_node_metrics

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
        catch_up: the seconds that a broker needs to get back in sync after a start.
        refusal: the `Refusal` with which brokers meet clients, if any.
        skew: the values of ``busy``, ``collecting`` and ``latency`` that are different on some nodes, by their ids.
    """

    busy: float = 0.1
    collecting: float = 0.01
    latency: float = 0.0
    failing_writes: int = 0
    first_start: float = 0
    has_metrics: bool = True
    catch_up: float = 0
    refusal: Any = None
    skew: dict = field(default_factory=dict)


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
        self._counters, self._listeners = {}, {}
        self.on_change.append(self._update_features)

    def find_behavior(self, node):
        process = self.processes.get(node)
        return self.behaviors.get(process and read_variable(process, "KAFKA_JVM_OPTS"), self.usual)

    def find_load(self, node):
        behavior = self.find_behavior(node)
        return replace(behavior, **behavior.skew.get(node, {}))

    def find_counters(self, node):
        started = self.processes[node].started
        if node not in self._counters or self._counters[node].started != started:
            self._counters[node] = NodeCounters(started)
        return self._counters[node]

    def list_listeners(self, node):
        """The names of the listeners with which a broker has last started."""
        return self._listeners.get(node, ())

    def break_down(self, node):
        """The container ends at each start, until the node gets another pod."""
        process = self.processes[node]
        self._end(process, _OUT_OF_MEMORY)
        process.restarts += 3
        self._enter(process, State.CRASHING)

    def crash(self, node):
        """The container ends once, and the kubelet starts it again."""
        self._end(self.processes[node], _OUT_OF_MEMORY)
        self._run(self.processes[node])

    async def read_load(self, address, is_broker, clock):
        """In place of the product's ``read_node``."""
        process = next((one for one in self.processes.values() if address.startswith(f"{one.host}:")), None)
        if process is None or process.state is not State.SERVING or not self.find_behavior(process.id).has_metrics:
            raise FetchError("no answer within 3 s")
        counters, now = self.find_counters(process.id), clock().timestamp()
        counters.count_load(self.find_load(process.id), now)
        return parse_node_metrics(counters.write_page(self.list_listeners(process.id)), is_broker, now)

    def _start_broker(self, process):
        [name] = [one["configMap"]["name"] for one in process.pod["spec"]["volumes"] if one["name"] == "config"]
        properties = parse_properties(self._server.peek("ConfigMap", NAMESPACE, name)["data"]["server.properties"])
        self._listeners[process.id] = re.findall(r"([\w-]+)://", properties["listeners"])
        super()._start_broker(process)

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
        return self.find_behavior(process.id).catch_up
