"""Runs a Kafka cluster on loopback as Sluice configures it: with the image's entrypoint, TLS and authorization."""

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from harness.processes.lifecycle import Process, free_port
from harness.scenarios.objects import CALM
from harness.servers.kafka import image_folder, kafka_uuid
from harness.waiting import wait_until
from sluice.api.cluster import NodePool, Role, Storage
from sluice.api.listener import Listener
from sluice.api.user import AuthenticationType
from sluice.engine.cluster.controllers import WantedController
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.settings import ConnectionSettings
from sluice.kube import pki
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.plan.cluster.config import broker_config
from sluice.plan.cluster.config.broker_config import ClusterConfig, Endpoint, NodeLayout
from sluice.plan.cluster.nodes import identity

TLS_FILES = ("keystore.pem", "cluster-ca.pem", "clients-ca.pem")
POOL = NodePool(name="nodes", roles=[Role.BROKER, Role.CONTROLLER], replicas=3, storage=Storage(size="1Gi"))
_SEPARATE_ROLES = (Role.CONTROLLER, Role.BROKER)
LATER = NodePool(name="later", roles=[Role.CONTROLLER], replicas=1, storage=Storage(size="1Gi"))


@dataclass
class RunningNode:
    """A node whose mounts are folders, and whose pod is a process."""

    node: Node
    folder: Path
    image: Path
    ports: dict[str, int]
    process: Process | None = None

    @property
    def data(self) -> Path:
        return self.folder / "volume" / "data"

    @property
    def log(self) -> Path:
        return self.folder / "node.log"

    @property
    def termination_log(self) -> Path:
        """What the kubelet mounts for the container's termination message."""
        return self.folder / "termination-log"

    @property
    def container(self) -> Process:
        """The container's first process. Raises RuntimeError if it wasn't started."""
        if self.process is None:
            raise RuntimeError(f"node {self.node.id} wasn't started")
        return self.process

    @property
    def broker(self) -> int:
        """Process number of Kafka, which the first process has started."""
        (java,) = self.container.children()
        return java

    def count_starts(self) -> int:
        """The number of times that Kafka has started completely."""
        return self.log.read_text(errors="replace").count("Kafka Server started")

    def start(self) -> None:
        """Start its container, without waiting."""
        environment = {
            "PATH": os.environ["PATH"],
            "NODE_ID": str(self.node.id),
            "PROCESS_ROLES": ",".join(sorted(self.node.pool.roles)),
            "KAFKA_HEAP_OPTS": "-Xms128m -Xmx320m",
            "KAFKA_JVM_OPTS": "-XX:TieredStopAtLevel=1",  # it won't run for long
            "KAFKA_HOME": str(self.image),
            "KAFKA_PROPERTIES": str(self.folder / "server.properties"),
            "KAFKA_IDENTITY": str(self.folder.parent / "identity"),
            "KAFKA_TERMINATION_LOG": str(self.termination_log),
            "TMPDIR": str(self.folder / "tmp"),  # the pod's: containers of it leave each other word there
        }
        if "supervisor" in self.ports:
            environment["SLUICE_SUPERVISOR_ADDRESS"] = f"127.0.0.1:{self.ports['supervisor']}"
        (self.folder / "tmp").mkdir(exist_ok=True)
        self.termination_log.unlink(missing_ok=True)  # each container has its own
        self.termination_log.touch()
        self.process = Process(["sh", str(self.image / "bin" / "entrypoint.sh")], self.log, environment)


@dataclass
class RunningCluster:
    """Its nodes on loopback."""

    folder: Path
    version: str
    cluster_ca: pki.KeyPair
    clients_ca: pki.KeyPair
    nodes: dict[int, RunningNode] = field(default_factory=dict)
    admins: list[KafkaAdmin] = field(default_factory=list)

    def connect(self, listener: str, pair: pki.KeyPair | None = None, *, password: str | None = None) -> KafkaAdmin:
        """A client that proves itself with a certificate, or as SCRAM user ``board``."""
        servers = tuple(f"127.0.0.1:{node.ports[listener]}" for node in self.nodes.values() if node.node.is_broker)
        admin = KafkaAdmin(
            ConnectionSettings(
                bootstrap_servers=servers,
                tls=True,
                ca_pem=self.cluster_ca.cert_pem,
                cert_pem=pair.cert_pem if pair else None,
                key_pem=pair.key_pem if pair else None,
                sasl_mechanism="SCRAM-SHA-512" if password else None,
                username="board" if password else None,
                password=password,
            )
        )
        self.admins.append(admin)
        return admin

    def controllers(self, *ids: int) -> dict[int, WantedController]:
        """These nodes, as the operator gives them votes."""
        return {one: WantedController(f"node-{one}", "127.0.0.1", self.nodes[one].ports["CONTROLLER"]) for one in ids}

    def operator(self) -> KafkaAdmin:
        """The operator, at the internal listener."""
        return self.connect(
            "REPLICATION", pki.issue_certificate(self.cluster_ca, names.OPERATOR_PRINCIPAL, (), datetime.now(UTC))
        )

    def user(self, name: str) -> pki.KeyPair:
        """A user's certificate."""
        return pki.issue_certificate(self.clients_ca, name, (), datetime.now(UTC))


def lay_out(
    folder: Path,
    version: str,
    config: Mapping[str, str] | None = None,
    *,
    combined: int = 3,
    later: int = 0,
    tokens: Mapping[str, str] | None = None,
    calm: bool = True,
    separate: bool = False,
    listeners: Sequence[Listener] = (),
    logins: bool = False,
) -> RunningCluster:
    """Nodes that aren't started yet.

    Args:
        folder: of all of them.
        version: Kafka's.
        config: the user's.
        combined: how many nodes are brokers and the first controllers.
        later: how many controllers are there that have no vote at first.
        tokens: settings of further listeners, which take tokens.
        calm: whether they have the settings with which idle nodes use little CPU.
        separate: whether each of the ``combined`` nodes is two nodes instead, a controller and a broker.
        listeners: further listeners, which need no certificates of clients.
        logins: whether all nodes have Sluice's classes for logins.
    """
    now = datetime.now(UTC)
    cluster = RunningCluster(
        folder, version, pki.make_authority("cluster CA", now), pki.make_authority("clients CA", now)
    )
    pools = [POOL.model_copy(update={"replicas": combined})]
    if separate:
        pools = [pools[0].model_copy(update={"name": role.value, "roles": [role]}) for role in _SEPARATE_ROLES]
    made = identity.make_identity("demo", "here", pools, version, kafka_uuid)
    if later:
        pools.append(LATER.model_copy(update={"replicas": later}))
    nodes = identity.nodes_of("demo", "here", pools, identity.assign_first_ids(made.pools, pools))
    further = sorted({key.split(".")[2].upper() for key in tokens or () if key.startswith("listener.name.")})
    port_names = ["CONTROLLER", "REPLICATION", "TLS", "SCRAM", "metrics", *further]
    port_names += [listener.name.upper() for listener in listeners]
    ports = {node.id: {name: free_port() for name in port_names} for node in nodes}
    voters = ",".join(f"{i}@127.0.0.1:{ports[i]['CONTROLLER']}:{name}" for i, name in made.directories.items())
    (folder / "identity").mkdir()
    for key, value in replace(made, initial_controllers=voters).data().items():
        (folder / "identity" / key).write_text(value)
    shared = ClusterConfig(
        controllers=[f"127.0.0.1:{ports[node.id]['CONTROLLER']}" for node in nodes if node.is_controller],
        brokers=combined,
        config={"num.network.threads": "2", "offsets.topic.num.partitions": "4", **(config or {})},
        tokens=tokens or {},
        logins=logins,
    )
    for node in nodes:
        home = folder / str(node.id)
        (home / "volume").mkdir(parents=True)
        pair = pki.issue_certificate(cluster.cluster_ca, names.NODE_PRINCIPAL, ("127.0.0.1", "localhost"), now)
        (home / "tls").mkdir()
        contents = (pair.key_pem + pair.cert_pem, cluster.cluster_ca.cert_pem, cluster.clients_ca.cert_pem)
        for name, content in zip(TLS_FILES, contents, strict=True):
            (home / "tls" / name).write_text(content)
        endpoints = [_endpoint("CONTROLLER", ports[node.id])] if node.is_controller else []
        if node.is_broker:
            endpoints += [
                _endpoint("REPLICATION", ports[node.id]),
                _endpoint("TLS", ports[node.id], truststore="clients-ca.pem"),
                _endpoint("SCRAM", ports[node.id], AuthenticationType.SCRAM_SHA_512, None),
                *(_endpoint(name, ports[node.id], AuthenticationType.OIDC, None) for name in further),
                *(_client_endpoint(listener, ports[node.id]) for listener in listeners),
            ]
        layout = NodeLayout(str(home / "tls"), str(home / "volume" / "data"), ports[node.id]["metrics"])
        properties = broker_config.server_properties(node, endpoints, shared, layout)
        # In the file also those that the operator would set in the running cluster. The last value counts.
        properties += "".join(f"{key}={value}\n" for key, value in CALM.items() if calm)
        (home / "server.properties").write_text(properties)
        cluster.nodes[node.id] = RunningNode(node, home, image_folder(version), ports[node.id])
    return cluster


def _endpoint(
    name: str,
    ports: dict[str, int],
    authentication: AuthenticationType = AuthenticationType.TLS,
    truststore: str | None = "cluster-ca.pem",
) -> Endpoint:
    return Endpoint(
        name=name,
        port=ports[name],
        advertised=f"127.0.0.1:{ports[name]}",
        authentication=authentication,
        truststore=truststore,
    )


def _client_endpoint(listener: Listener, ports: dict[str, int]) -> Endpoint:
    endpoint = _endpoint(listener.name.upper(), ports, listener.authentication, None)
    return replace(endpoint, tls=listener.uses_tls)


@contextmanager
def running_cluster(cluster: RunningCluster) -> Iterator[None]:
    """Its nodes, started; at the end they are killed."""
    try:
        for node in cluster.nodes.values():
            node.start()
        for node in cluster.nodes.values():
            wait_until(partial(_started, node), f"the start of node {node.node.id}")
        yield
    finally:
        for node in cluster.nodes.values():
            if node.process is not None:
                node.process.kill()


def _started(node: RunningNode) -> bool:
    return "Kafka Server started" in node.container.tail(100_000)
