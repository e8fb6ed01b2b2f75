"""Hung brokers, and nodes that wouldn't come back from an eviction; and the checks of what the budget allows for them.

A node is *pinned* while its claim or StatefulSet is being deleted, or a Secret that its next pod needs is missing.
"""

from harness.simulation.kubernetes.evictions import may_evict
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import CLUSTER
from harness.simulation.subjects.production.machines import find_claim_name
from harness.simulation.subjects.production.nodes import read_node_id
from harness.simulation.subjects.production.outages import list_brokers
from harness.simulation.subjects.production.pod_status import State

SECRET = "agent"
_CLAIM = "PersistentVolumeClaim"
_VARIABLE = {"name": "AGENT_KEY", "valueFrom": {"secretKeyRef": {"name": SECRET, "key": "key"}}}
_HUNG_SECONDS = 420
"""The manual's five minutes, and two reconciliations."""


def _is_serving(evictions, node, **_):
    return evictions.simulation.cluster.is_serving(node)


def _may_hang(evictions, node, **_):
    return _is_serving(evictions, node) and len(evictions.simulation.kafka.list_serving()) > 1


class Evictions(Subject):
    name = "evictions"

    def __init__(self, simulation):
        super().__init__(simulation)
        self._cluster = simulation.cluster
        self._nodes = simulation.cluster.nodes
        self._server = simulation.kubernetes
        self._deleted_claims = {}
        """The names of claims that are being deleted, by node."""
        self._is_secret_missing = False
        self._pinned_in = {}
        """By node: the number of the first reconciliation at whose end it was pinned."""
        self._refused = {}
        """By hung process: since when its eviction is refused, and the last reconciliation within its five minutes."""

    def prepare(self):
        self.simulation.outages.list_pinned = self._explain_pinned
        self._cluster.after_reconciliation += [self._check_pinned, self._check_hung]
        self._nodes.on_change.append(lambda process: self._rescue_volume(process.id))

    # Acts

    @action(0.8, node=list_brokers, time=("20m", "3h"), when=_may_hang)
    def hang(self, node, time):
        """The broker's disk stalls for that time, or until its pod is replaced."""
        process = self._nodes.processes[node]
        self.simulation.outages.note_failure(node)
        self._nodes.hang(node)
        self.simulation.outages.end_after(time, lambda: self._nodes.wake(process))
        self._cluster.pass_time(900, jumps=(150,))

    @action(0.5, node=list_brokers, time=("10m", "2h"), when=_is_serving)
    def delete_claim(self, node, time):
        """Somebody deletes the claim of a running pod by mistake, and rescues the volume after that time."""
        self._let_budget_open()
        if not self._cluster.is_serving(node):
            return
        name = self._deleted_claims[node] = find_claim_name(self._nodes.processes[node].pod)
        protection = {"metadata": {"finalizers": ["kubernetes.io/pvc-protection"]}}
        self._server.merge(_CLAIM, CLUSTER.namespace, name, protection)
        self._server.delete(_CLAIM, CLUSTER.namespace, name)
        self.simulation.outages.end_after(time, lambda: self._rescue_volume(node))
        self._cluster.pass_time(180, jumps=(70,))

    @action(0.3, time=("10m", "2h"), when=lambda evictions, **_: not evictions._is_secret_missing)
    def delete_needed_secret(self, time):
        """The first time, a rolling restart gives the pods a variable from the Secret."""
        if "template" not in self._cluster.fields:
            self._create_secret()
            self.simulation.changes.set_template({"env": [_VARIABLE]})
        self._let_budget_open()
        self._server.delete("Secret", CLUSTER.namespace, SECRET)
        self._is_secret_missing = True
        self.simulation.outages.end_after(time, self._create_secret)
        self._cluster.pass_time(180, jumps=(70,))

    def _let_budget_open(self):
        """In the first minute after a node's start, Sluice checks more than it does in a quiet cluster."""
        self._cluster.pass_time(140, jumps=(70,))

    def _create_secret(self):
        metadata = {"name": SECRET, "namespace": CLUSTER.namespace}
        self._server.put({"kind": "Secret", "metadata": metadata, "data": {"key": "eA=="}})
        self._is_secret_missing = False

    def _rescue_volume(self, node):
        """Let the claim go, and bind a new claim of the same name to its volume."""
        name = self._deleted_claims.pop(node, None)
        if name is None or (claim := self._server.peek(_CLAIM, CLUSTER.namespace, name)) is None:
            return
        self._server.merge(_CLAIM, CLUSTER.namespace, name, {"metadata": {"finalizers": None}})
        kept = ("name", "namespace", "labels", "annotations", "ownerReferences")
        self._server.put(claim | {"metadata": {key: value for key, value in claim["metadata"].items() if key in kept}})

    # Checks

    def _explain_pinned(self):
        """Why each serving node that is pinned is so, by its id."""
        pinned = {node: f"its claim {name} is being deleted" for node, name in self._deleted_claims.items()}
        for body in self._server.peek_all("StatefulSet", CLUSTER.namespace):
            if "deletionTimestamp" in body["metadata"]:
                pinned[read_node_id(body)] = "its StatefulSet is being deleted"
            elif self._is_secret_missing and _VARIABLE in body["spec"]["template"]["spec"]["containers"][0]["env"]:
                pinned[read_node_id(body)] = f"its Secret {SECRET} is missing"
        return {node: why for node, why in pinned.items() if self._cluster.is_serving(node)}

    def _check_pinned(self):
        cluster = self._cluster
        pinned = self._explain_pinned()
        self._pinned_in = {node: self._pinned_in.get(node, cluster.finished) for node in pinned}
        for node in (node for node, number in self._pinned_in.items() if cluster.finished > number):
            name = self._nodes.processes[node].name
            if may_evict(self._server, CLUSTER.namespace, name) and self.simulation.outages.controls_budget():
                check = "a node that wouldn't come back with its data isn't evicted"
                cluster.report(check, f"{name} may be evicted, but {pinned[node]}")
            elif self.simulation.is_ready(CLUSTER):
                check = "a node that wouldn't come back with its data is reported"
                cluster.report(check, f"the cluster is ready with {name}, but {pinned[node]}")

    def _check_hung(self):
        cluster = self._cluster
        now = self.simulation.now
        refused = [one for one in self._nodes.processes.values() if self._is_refused_needlessly(one)]
        self._refused = {one: self._refused.get(one, (now, cluster.finished)) for one in refused}
        for process, (since, number) in self._refused.items():
            if now - since <= _HUNG_SECONDS:
                self._refused[process] = since, cluster.finished
            elif cluster.finished > number + 1:
                details = f"{process.name} can't be evicted: {self.simulation.get_condition(CLUSTER).get('message')}"
                cluster.report("a broker that Kafka has fenced for minutes may be evicted", details)

    def _is_refused_needlessly(self, process):
        """Whether the budget protects a hung broker, though its data is safe and the quorum can spare its vote."""
        kafka = self.simulation.kafka
        if process.state is not State.HUNG or process.is_stopping or process.id in self._deleted_claims:
            return False
        if not self.simulation.outages.controls_budget():
            return False
        others = [one.id for one in self._nodes.processes.values() if one is not process]
        is_alone = all(map(self._cluster.is_serving, others)) and len(kafka.list_running_voters()) == len(kafka.voters)
        if not kafka.list_serving() or (process.is_controller and (not is_alone or self._is_secret_missing)):
            return False
        return not may_evict(self._server, CLUSTER.namespace, process.name)
