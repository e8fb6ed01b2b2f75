"""The manifest of a cluster that Sluice runs, and stand-ins for the operator's non-Kafka connections to its nodes."""

import random
import re
from functools import cache, partial
from unittest.mock import patch

from harness.simulation.obstacles import OBSTACLES
from harness.simulation.played_kafka import calm_node, no_recovery
from harness.simulation.subject import Subject, action
from harness.simulation.subjects.cluster import ALL_NAMES, CLUSTER, NAMESPACES
from harness.simulation.subjects.faults import REPORT_SECONDS
from harness.simulation.subjects.own_cluster.nodes import APPROVED, PlayedNodes
from sluice.api.objects import Key
from sluice.engine.cluster.keys import authority
from sluice.engine.cluster.reconciler import ClusterReconciler
from sluice.handlers import startup
from sluice.kafka.broker_fencing import ControllerClient
from sluice.kafka.errors import KafkaUnreachableError
from sluice.kube import pki

_NODES = (1, 1, 1, 1, 3)
"""Sizes of the cluster, of which the seed chooses one. A history costs by the node."""
_KUBELET_SECONDS = 1
_READERS = (
    "inspect_certificate",
    "certificates_in",
    "leaf_certificates",
    "parse_keystore",
    "find_keys_in_use",
    "certificate_start",
    "certificate_expiry",
)
"""Pure functions that parse and verify the same certificates in each look."""


def _cache_results(function):
    cached = cache(function)

    def answer(*arguments):
        result = cached(*arguments)
        return result.copy() if isinstance(result, list | dict) else result

    return answer


def _cache_by_expiry(why_unusable):
    """The operator has each CA sign on trial in each look. The answer changes only when the CA expires."""
    answers = {}

    def answer(pair, now):
        end = pki.certificate_expiry(pair.cert_pem)
        if (key := (pair, end is not None and end <= now)) not in answers:
            answers[key] = why_unusable(pair, now)
        return answers[key]

    return answer


async def _refuse_connection(address, *_, **__):
    raise KafkaUnreachableError(f"{address}: controllers aren't played")


def prepare_for_own_nodes(simulation):
    """Empty the Kafka, which the operator's nodes will fill, and cache the operator's checks of certificates."""
    kafka = simulation.kafka
    kafka.brokers.clear()
    kafka.voters.clear()
    simulation.network.add(f".{CLUSTER.namespace}.svc", kafka)
    for namespace in (*NAMESPACES, CLUSTER.namespace):
        simulation.kubernetes.put({"kind": "Namespace", "metadata": {"name": namespace}})
    simulation.keep(patch.object(ControllerClient, "open", _refuse_connection))
    simulation.keep(patch.multiple(pki, **{name: _cache_results(getattr(pki, name)) for name in _READERS}))
    simulation.keep(patch.object(authority, "why_unusable", _cache_by_expiry(authority.why_unusable)))


class OwnCluster(Subject):
    """It has the name and the ``spec`` of `ExternalCluster`, so other subjects run on either."""

    name = "cluster"
    nodes_class = PlayedNodes

    def __init__(self, simulation):
        super().__init__(simulation)
        self.size = random.Random(f"nodes {simulation.seed}").choice(_NODES)  # noqa: S311 - it has to be repeatable
        pool = {"name": "nodes", "roles": ["controller", "broker"], "replicas": self.size, "storage": {"size": "10Gi"}}
        self.spec = {
            "version": "4.4.0",
            "upgrade": {"canary": {"soakSeconds": 0}, "soakSeconds": 0},
            "probe": {"enabled": False},
            "nodePools": [pool | {"resources": {"limits": {"memory": "1Gi"}}}],
            "listeners": [
                {"name": "tls", "port": 9093},
                {"name": "scram", "port": 9094, "authentication": "SCRAM-SHA-512"},
            ],
            "allowedNamespaces": list(NAMESPACES),
            "tenants": [ALL_NAMES],
        }
        self.nodes = self.nodes_class(simulation.kubernetes, simulation.kafka, CLUSTER.namespace, CLUSTER.name)
        self._is_due = False

    def prepare(self):
        simulation = self.simulation
        reconciler = partial(
            ClusterReconciler,
            read=calm_node,
            shake=self.nodes.shake_hands,
            read_recovery=no_recovery,
            read_levels=self._read_levels,
        )
        simulation.keep(patch.object(startup, "ClusterReconciler", reconciler))
        prepare_for_own_nodes(simulation)
        simulation.kubernetes.watch(self._call_kubelet, {"StatefulSet", "Pod", "PersistentVolumeClaim"})

    def begin(self):
        simulation = self.simulation
        simulation.apply(*CLUSTER, self.spec)
        for _ in range(20):
            simulation.wait(3)
            if simulation.is_ready(CLUSTER):
                return
        raise AssertionError(simulation.notices)

    @action(0.5, node=lambda cluster: range(cluster.size))
    def delete_pod(self, node):
        self.simulation.delete(Key("Pod", CLUSTER.namespace, f"{CLUSTER.name}-nodes-{node}-0"))

    @action(
        1,
        obstacle=OBSTACLES,
        corrects=(False, True),
        when=lambda cluster, **_: cluster.simulation.faults.is_calm() and cluster.simulation.is_ready(CLUSTER),
    )
    def keep_pod_from_starting(self, obstacle, corrects):
        """A node's pod is deleted, and the next one meets an obstacle. The owner may correct the spec."""
        simulation, nodes, since = self.simulation, self.nodes, self.simulation.now
        nodes.obstacle, nodes.approval = OBSTACLES[obstacle], str(int(since))
        self.delete_pod(node=0, then=REPORT_SECONDS)
        if simulation.faults.has_had_time(since) and nodes.obstacle not in self._read_message():
            simulation.violate("a pod that hasn't started for a minute is named in the condition", self._read_message())
        if corrects and simulation.edit(CLUSTER, {"template": {"labels": {APPROVED: nodes.approval}}}):
            since = simulation.now
            simulation.wait(REPORT_SECONDS)
            if simulation.faults.has_had_time(since) and 0 not in nodes.loaded:
                simulation.violate("a node whose pod doesn't start gets a corrected spec", self._read_message())
        nodes.obstacle = None
        self._call_kubelet()

    async def _read_levels(self, *arguments):
        return await self.nodes.read_levels(*arguments)

    def _read_message(self):
        return self.simulation.get_condition(CLUSTER).get("message", "")

    @action(3, always=True, when=lambda cluster: cluster.list_advised_pods())
    def delete_advised_pods(self):
        for name in self.list_advised_pods():
            self.simulation.delete(Key("Pod", CLUSTER.namespace, name))

    def list_advised_pods(self):
        advice = re.findall(r"delete pods? ([\w, -]+)", self._read_message())
        return re.findall(r"[\w-]+-\d+-0", " ".join(advice))

    def notice_restore(self, backup_time, with_statuses):
        self._call_kubelet()

    def _call_kubelet(self, *_):
        if not self._is_due:
            self._is_due = True
            self.simulation.loop.call_later(_KUBELET_SECONDS, self._play)

    def _play(self):
        self._is_due = False
        self.nodes.play()
