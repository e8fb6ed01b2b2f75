"""The check that the cluster's status and metrics show what is true now, or show nothing."""

from harness.simulation.subject import Subject
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.lasting import LastingFaults
from harness.simulation.subjects.production.pod_status import State

CHECK = "no measurement is stale without saying so"
_GRACE_SECONDS = 120
_NOTICEABLE_BYTES = 2**30


class Measurements(Subject):
    name = "measurements"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._kafka = simulation.kafka
        self._stale = LastingFaults(self._cluster, _GRACE_SECONDS)

    def prepare(self):
        self._cluster.after_attempt.append(self._check)

    def _check(self):
        """A description contains the shown value, so a measurement that follows the truth with a delay isn't stale."""
        status = self.simulation.get_status(CLUSTER)
        stale = [*self._compare_nodes(status), *self._compare_disks(status), *self._compare_metrics()]
        circumstances = self.simulation.refusals.obstacle
        suffix = f", while Kubernetes refuses or holds {circumstances}" if circumstances else ""
        self._stale.report(CHECK, {description: description + suffix for description in stale})

    def _compare_nodes(self, status):
        for node in status.get("nodes", ()):
            if node.get("ready") and not self._is_pod_ready(node["name"]):
                yield f"status.nodes has {node['name']} as ready, but its pod isn't"
        serving = len(self._kafka.list_serving())
        if status.get("brokers") and not serving:
            yield f"status.brokers is {status['brokers']}, but no broker can be asked"
        for process in self._cluster.nodes.processes.values():
            if process.state is State.DISK_FULL and self.simulation.is_ready(CLUSTER):
                yield f"the cluster is ready, but {process.name} has stopped on a full disk{self._describe(process)}"

    def _compare_disks(self, status):
        for disk in status.get("storage", ()):
            node = disk["broker"]
            if disk["room"] != "Enough":
                continue
            if not self._kafka.is_serving(node):
                yield f"status.storage has enough room on broker {node}, which can't be asked"
            elif self._measure_free_bytes(node) < 0.09 * self._kafka.brokers[node].disk_bytes:
                yield f"status.storage has enough room on broker {node}, which is nearly full"

    def _compare_metrics(self):
        metrics = self.simulation.operator.parts.context.metrics
        for sample in metrics.disk_free.collect()[0].samples:
            node = int(sample.labels["broker"])
            shown = f"the metrics have {sample.value:.0f} free bytes on broker {node}"
            if not self._kafka.is_serving(node):
                yield f"{shown}, which can't be asked"
            elif abs(sample.value - self._measure_free_bytes(node)) > _NOTICEABLE_BYTES:
                yield f"{shown}, which has more or less than that"

    def _measure_free_bytes(self, node):
        return max(0, self._kafka.brokers[node].disk_bytes - self._kafka.count_used_bytes(node))

    def _is_pod_ready(self, node_name):
        pod = self.simulation.kubernetes.peek("Pod", CLUSTER.namespace, f"{node_name}-0") or {}
        conditions = pod.get("status", {}).get("conditions", ())
        return any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)

    def _describe(self, process):
        pools = {pool["name"] for pool in self.simulation.get(CLUSTER)["spec"]["nodePools"]}
        return "" if process.pod["metadata"]["labels"]["sluice.dev/pool"] in pools else "; its pool has left the spec"
