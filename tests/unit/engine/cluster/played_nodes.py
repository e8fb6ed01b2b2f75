"""Nodes with real certificates: who trusts whom while a cluster gets from one certificate authority to another."""

import copy
from datetime import timedelta
from typing import Any

from harness.simulated_engine.world import KilledError, World
from sluice.api.body import MutableBody
from sluice.api.certificates import KeysStatus
from sluice.api.objects import Cluster
from sluice.engine.cluster.certificates import ClusterCertificates
from sluice.engine.cluster.keys.broker_certificate_secrets import OWN, WantedFiles
from sluice.engine.cluster.keys.node_certificate_modes import node_keys
from sluice.engine.cluster.step_values import KeysView
from sluice.kafka.tls_handshake import Handshake
from sluice.kube import pki
from sluice.kube.pki import KeyPair
from sluice.manifests import labels, names, node_files
from sluice.manifests.metadata import decode_secret, encode_secret_data
from sluice.manifests.node import Node
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from tests.unit.engine.cluster.clusters import POOL, load_objects, make_cluster, make_cluster_body

POOLS = [POOL | {"replicas": 3}]
CLUSTER = make_cluster(nodePools=POOLS)
OWNER = {"apiVersion": "sluice.dev/v1alpha1", "kind": "MessagingCluster", "name": "demo", "uid": "u"}


def read_secret(world: World, name: str) -> dict[str, str]:
    return decode_secret(world.kubernetes.peek("Secret", "ns", name))


def set_secret(world: World, name: str, data: dict[str, str]) -> None:
    """Replace a Secret's data by hand."""
    world.kubernetes.put({**world.kubernetes.peek("Secret", "ns", name), "data": encode_secret_data(data)})


def edit_secret(world: World, name: str, **values: str | None) -> None:
    """Change a Secret by hand; ``ca_crt`` is ``ca.crt``."""
    data = read_secret(world, name) | {key.replace("_", "."): value for key, value in values.items()}
    set_secret(world, name, {key: value for key, value in data.items() if value is not None})


def replace_authority(world: World, authority: KeyPair, name: str = "demo-cluster-ca") -> None:
    set_secret(world, name, {"ca.crt": authority.cert_pem, "ca.key": authority.key_pem})


def delete_secrets(world: World, *names: str) -> None:
    for name in names:
        world.kubernetes.delete("Secret", "ns", name)


class FixedKeyNodes:
    """Three nodes, which run with the files that they were started with."""

    def __init__(self, world: World) -> None:
        self.world = world
        world.store(make_cluster_body(nodePools=POOLS))
        self.nodes = [
            Node(cluster="demo", namespace="ns", pool=pool, id=id)
            for pool in CLUSTER.spec.node_pools or ()
            for id in range(3)
        ]
        self.runs: dict[int, MutableBody] = {}

    async def make_files(self) -> dict[int, MutableBody]:
        """Files that the nodes are to run with, by id."""
        objects = await load_objects(self.world, CLUSTER)
        keys = ClusterCertificates(self.world.context, objects)
        await keys.ensure_authorities()
        pairs = await keys.ensure_nodes(self.nodes, {}, [])
        return {
            node.id: node_files.tls_secret(
                node,
                cert_pem=pairs[node.id].cert_pem,
                key_pem=pairs[node.id].key_pem,
                cluster_ca_pem=keys.trusted_pem,
                clients_ca_pem=keys.trusted_clients_pem,
                owner=OWNER,
            )
            for node in self.nodes
        }

    async def settle(self) -> int:
        """Restart nodes until each has the files that it should have; how many restarts that took."""
        restarts = 0
        while await self.restart_one():
            restarts += 1
        return restarts

    async def restart_one(self) -> bool:
        """Give the first node that hasn't what it should have its files; False if there is none."""
        for node_id, files in (await self.make_files()).items():
            if self.runs.get(node_id) != files:
                self.start(node_id, files)
                return True
        return False

    def start(self, node_id: int, files: MutableBody) -> None:
        volumes = [{"name": "tls", "secret": {"secretName": files["metadata"]["name"]}}]
        meta = {"name": f"demo-n-{node_id}", "namespace": "ns", "labels": labels.cluster_labels("demo")}
        self.world.kubernetes.put(files)
        self.world.kubernetes.put(
            {"kind": "StatefulSet", "metadata": meta, "spec": {"template": {"spec": {"volumes": volumes}}}},
        )
        self.runs[node_id] = files

    def refusals(self) -> list[str]:
        """Who refuses whom, among the nodes and the operator."""
        own = read_secret(self.world, "demo-operator")
        sides = {"operator": (KeyPair(own["tls.crt"], own["tls.key"]), own["ca.crt"])}
        for node_id, body in self.runs.items():
            files = decode_secret(body)
            sides[str(node_id)] = (KeyPair(files["keystore.pem"], files["keystore.pem"]), files["cluster-ca.pem"])
        return [
            f"{one} refuses {other}"
            for one, (_, trusted) in sides.items()
            for other, (pair, _) in sides.items()
            if (found := pki.find_keys_in_use(pair, trusted)) is None
            or found.issuer is None
            or found.not_after <= self.world.now
        ]


Files = dict[str, str]
_PORTS = {9091: (OWN, "cluster-ca.pem"), 9093: ("keystore-tls.pem", "clients-ca.pem")}


class ReloadingNodes:
    """Two nodes of a cluster with ``spec.keys``: a played kubelet, and brokers that reload as Kafka does.

    Attributes:
        loaded: the listeners' files that each broker has loaded.
        started: the quorum's files that each node has started with.
        writes_left: the writes after which the operator is killed.
        deaf: brokers whose kubelet updates nothing.
    """

    def __init__(self, world: World, **keys: Any) -> None:
        self.world = world
        world.store(make_cluster_body(nodePools=POOLS))
        self.keys = keys
        self.writes_left: int | None = None
        self.world.kubernetes.before_write = self._spend_write
        self.annotations: dict[str, str] = {}
        self.view = KeysView()
        self.nodes = [
            Node(cluster="demo", namespace="ns", pool=pool, id=id)
            for pool in self.cluster.spec.node_pools or ()
            for id in range(2)
        ]
        self.loaded: dict[int, Files] = {}
        self.started: dict[int, MutableBody] = {}
        self.deaf: set[int] = set()
        self.keystores: dict[str, KeyPair] = {}
        self.restarts = 0

    def _spend_write(self, request: Any) -> None:
        if request.key.kind != "Event":
            if self.writes_left == 0:
                raise KilledError
            self.writes_left = self.writes_left and self.writes_left - 1

    @property
    def status(self) -> KeysStatus:
        return self.view.status or KeysStatus()

    @property
    def cluster(self) -> Cluster:
        status = {"keys": self.status.manifest()} if self.view.status else {}
        return make_cluster(nodePools=POOLS, keys=self.keys, annotations=self.annotations, status=status)

    async def reconcile(self) -> bool:
        """One reconciliation, then reloads and one restart at most. True if all is done."""
        objects = await load_objects(self.world, self.cluster)
        keys = node_keys(
            self.world.context,
            objects,
            ClusterIdentity(
                cluster_id="id",
                pools={},
                directories={},
                initial_controllers="",
                format_version="4.4.0",
                version="4.4.0",
            ),
            self.shake_hands,
        )
        await keys.ensure_authorities()
        wanted = await keys.ensure_tls_secrets(self.nodes, {}, [])
        hosts = frozenset({"demo"})
        await keys.ensure_listeners([WantedFiles(n, hosts, "config", self.keystores) for n in self.nodes])
        self.view = keys.view()
        for broker in set(self.view.reload) - self.deaf:
            self.reload(broker)
        stale = [
            node for node in self.nodes if decode_secret(self.started.get(node.id)) != decode_secret(wanted[node.id])
        ]
        for node in stale[: 1 if self.started else None]:
            self._start(node, wanted[node.id])
        return not stale and not any(one.under_way for _, one in self.status)

    async def settle(self, *, checked: bool = True) -> None:
        """Reconcile until all is done, ten seconds apart."""
        for _ in range(20):
            done = await self.reconcile()
            assert not checked or self.refusals() == []
            if done:
                return
            self.world.now += timedelta(seconds=10)
        raise AssertionError(f"not done: {self.status}")

    def reload(self, broker: int) -> None:
        """Kafka keeps its files unless the old and the new ones accept each other."""
        old, new = self.loaded[broker], read_secret(self.world, f"demo-n-{broker}-listeners")
        if self.accepts(old["cluster-ca.pem"], new[OWN]) and self.accepts(new["cluster-ca.pem"], old[OWN]):
            self.loaded[broker] = new

    def accepts(self, trusted: str, keystore: str) -> bool:
        keys = pki.find_keys_in_use(KeyPair(keystore, keystore), trusted)
        return keys is not None and keys.issuer is not None and keys.not_after > self.world.now

    def refusals(self) -> list[str]:
        """Who refuses whom among nodes, the operator, a client, and a User with a new certificate."""
        own, issuer = read_secret(self.world, "demo-operator"), read_secret(self.world, "demo-clients-issuer")
        brokers = {f"broker {id}": (files["cluster-ca.pem"], files[OWN]) for id, files in self.loaded.items()}
        started = {f"node {id}": decode_secret(body) for id, body in self.started.items()}
        quorum = {name: (files["cluster-ca.pem"], files["keystore.pem"]) for name, files in started.items()}
        groups = [
            {**brokers, "operator": (own["ca.crt"], own["tls.key"] + own["tls.crt"])},
            {**quorum, "operator": (own["quorum-ca.crt"], own["quorum.key"] + own["quorum.crt"])},
        ]
        pairs = [(a, b, group[a][0], group[b][1]) for group in groups for a in group for b in group if a != b]
        pairs += [
            ("client", name, read_secret(self.world, "demo-ca-cert")["ca.crt"], one[1]) for name, one in brokers.items()
        ]
        user = pki.issue_certificate(KeyPair(issuer["ca.crt"], issuer["ca.key"]), "user", (), self.world.now)
        pairs += [(str(id), "user", f["clients-ca.pem"], user.key_pem + user.cert_pem) for id, f in self.loaded.items()]
        return [f"{one} refuses {other}" for one, other, trusted, shown in pairs if not self.accepts(trusted, shown)]

    async def shake_hands(self, host: str, port: int, cert_pem: str, key_pem: str) -> Handshake:
        files, (keystore, truststore) = self.loaded[int(host.split("-")[2])], _PORTS[port]
        accepted = self.accepts(files[truststore], key_pem + cert_pem)
        return Handshake(pki.certificates_in(files[keystore])[0], "" if accepted else "unknown CA")

    def _start(self, node: Node, quorum: MutableBody) -> None:
        volumes = [
            {"name": "config", "configMap": {"name": "config"}},
            {"name": "tls", "secret": {"secretName": quorum["metadata"]["name"]}},
            {"name": "sluice-listeners", "secret": {"secretName": names.listeners_secret(node.name)}},
        ]
        meta = {"namespace": "ns", "labels": {**node.labels, labels.PART: "config"}}
        ready = {"conditions": [{"type": "Ready", "status": "True"}]}
        properties = {"server.properties": "listeners=REPLICATION://:9091,TLS://:9093,CONTROLLER://:9090\n"}
        template = {"spec": {"volumes": volumes}}
        self.world.kubernetes.put(quorum)
        self.world.kubernetes.put({"kind": "ConfigMap", "metadata": {**meta, "name": "config"}, "data": properties})
        self.world.kubernetes.put(
            {"kind": "StatefulSet", "metadata": {**meta, "name": node.name}, "spec": {"template": template}}
        )
        self.world.kubernetes.put({"kind": "Pod", "metadata": {**meta, "name": node.pod}, **template, "status": ready})
        self.restarts += node.id in self.started
        self.started[node.id] = copy.deepcopy(quorum)
        self.loaded[node.id] = read_secret(self.world, names.listeners_secret(node.name))
