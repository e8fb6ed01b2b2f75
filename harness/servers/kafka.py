"""Real Kafka on loopback for integration tests.

KRaft nodes come from the jars of ``broker_image/pom.xml``, brokers with ZooKeeper from those of ``old-kafka.pom.xml``.
"""

import base64
import hashlib
import os
import shutil
import socket
import subprocess
import uuid
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, ClusterMetadata
from kafka import KafkaAdminClient
from kafka.errors import KafkaError

from harness.builds import logins_jar
from harness.builds.cache import ROOT, cached_state
from harness.builds.jars import broker_jars, kafka_jars, resolved
from harness.go_programs.supervisor import supervisor
from harness.local_kubernetes.embedded.binaries import java_for_kafka_3
from harness.processes.lifecycle import Process, free_port
from harness.tls.certificates import CertificateAuthority, KeyPair
from harness.waiting import PATIENCE, wait_until
from sluice.versions import KAFKA_VERSIONS

BROKER_IMAGE = ROOT / "broker_image"
LOG4J = Path(__file__).parent / "log4j2.properties"
JAVA_OPTIONS = ("-Xms128m", "-Xmx320m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Djava.awt.headless=true")
TESTED_VERSIONS = os.environ.get("SLUICE_TEST_KAFKA", "").split() or [KAFKA_VERSIONS[0], KAFKA_VERSIONS[-1]]
"""Versions for tests that repeat with each one. Those in between cost minutes, so they run only on request.

The last one is also the version of the shared brokers.
"""
WITH_ZOOKEEPER = ("3.9.1", "3.1.2")
"""Versions that Sluice doesn't run, but works with: the last one that has ZooKeeper, and the oldest one for replays."""


def keep_tested(versions: Sequence[str]) -> list[str]:
    """Those of the versions that are in `TESTED_VERSIONS`."""
    return [version for version in TESTED_VERSIONS if version in versions]


def kafka_uuid() -> str:
    """A random id as Kafka writes it, for clusters and directories; no leading dash: tools take it for an option."""
    while (text := base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")).startswith("-"):
        pass
    return text


@cache
def image_folder(version: str) -> Path:
    """What a broker image has in ``/opt/kafka``: jars, classes as an archive of the JVM, and the script to start it."""

    def fill(folder: Path) -> None:
        (folder / "bin").mkdir()
        for program in (BROKER_IMAGE / "entrypoint.sh", BROKER_IMAGE / "archive-classes.sh", supervisor()):
            shutil.copy(program, folder / "bin")
        (folder / "config").mkdir()
        for file in ("log4j2.properties", "java.security"):
            shutil.copy(BROKER_IMAGE / file, folder / "config")
        (folder / "libs").symlink_to(broker_jars(version))
        command = [str(folder / "bin" / "archive-classes.sh"), str(folder / "classes.jsa")]
        done = subprocess.run(command, env={**os.environ, "KAFKA_HOME": str(folder)}, capture_output=True, text=True)
        if done.returncode != 0:
            raise RuntimeError(f"`{' '.join(command)}` failed ({done.returncode}):\n{done.stderr[-4000:]}")

    digest = hashlib.sha256()
    for file in ("entrypoint.sh", "archive-classes.sh", "log4j2.properties", "java.security"):
        digest.update((BROKER_IMAGE / file).read_bytes())
    digest.update(supervisor().read_bytes())
    # The JVM leaves an archive alone that another one made, or of jars that have changed since.
    digest.update(subprocess.run([_program(), "-version"], capture_output=True, check=True).stderr)
    digest.update(str((broker_jars(version) / logins_jar.NAME).stat().st_mtime_ns).encode())
    return cached_state(f"kafka-{version}", digest.hexdigest(), fill)


def java(version: str, jvm: Sequence[str] = JAVA_OPTIONS, *, login_classes: bool = True) -> list[str]:
    """The beginning of a command that runs a class out of Kafka's jars, and by default Sluice's."""
    if version in WITH_ZOOKEEPER:
        pom = Path(__file__).parent / "old-kafka.pom.xml"
        jars = resolved(pom, f"kafka_2.13-{version}.jar", version, f"old-kafka-jars-{version}")
        return [str(java_for_kafka_3()), *jvm, "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", f"{jars}/*"]
    if not login_classes:
        return [_program(), *jvm, f"-Dlog4j2.configurationFile={LOG4J}", "-cp", f"{kafka_jars(version)}/*"]
    home = image_folder(version)
    options = [*jvm, f"-XX:SharedArchiveFile={home / 'classes.jsa'}", f"-Dlog4j2.configurationFile={LOG4J}"]
    return [_program(), *options, "-cp", f"{(home / 'libs').resolve()}/*"]


def _program() -> str:
    if (program := shutil.which("java")) is None:
        raise RuntimeError("Kafka needs Java 25, and there is no java: run `make setup`")
    return program


def has_java_compiler() -> bool:
    """Whether Java runs sources as they are."""
    return "jdk.compiler" in subprocess.run([_program(), "--list-modules"], capture_output=True, text=True).stdout


def _listens(port: int) -> bool:
    with socket.socket() as plain:
        return plain.connect_ex(("127.0.0.1", port)) == 0


@dataclass
class KafkaServer:
    """One node: a broker, and a controller if it has that listener. Its data outlives its process."""

    id: int
    folder: Path
    version: str
    ports: Mapping[str, int]
    """Port by listener: ``PLAINTEXT``, ``CONTROLLER``, and with TLS ``TLS`` (mTLS) and ``SCRAM`` (SASL_SSL)."""
    directory_id: str = field(default_factory=kafka_uuid)
    process: Process | None = None
    jvm: Sequence[str] = JAVA_OPTIONS
    metrics_port: int | None = None
    """Where it serves ``/metrics`` for Prometheus, if it does."""
    login_classes: bool = True
    """Whether its next start has Sluice's jar."""

    @property
    def votes(self) -> bool:
        return "CONTROLLER" in self.ports

    @property
    def data(self) -> Path:
        return self.folder / "data"

    @property
    def properties(self) -> Path:
        return self.folder / "server.properties"

    @property
    def log(self) -> Path:
        """What the process has said, of all its starts."""
        return self.folder / "server.log"

    @property
    def running(self) -> bool:
        return self.process is not None and self.process.running

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.ports['PLAINTEXT']}"

    def launch(self) -> None:
        """Start the process without waiting."""
        if self.running:
            raise RuntimeError(f"node {self.id} runs already")
        command = [*java(self.version, self.jvm, login_classes=self.login_classes), "kafka.Kafka", str(self.properties)]
        self.process = Process(command, self.log, {**os.environ, "LOG_DIR": str(self.folder)})

    def read_metadata(self) -> ClusterMetadata:
        """Brokers, controller and topics as this node knows them."""
        return AdminClient({"bootstrap.servers": self.bootstrap}).list_topics(timeout=30)

    def sees(self, brokers: set[int]) -> bool:
        """Whether this node answers, and knows ``brokers`` as alive."""
        if self.process is not None and not self.process.running:
            raise RuntimeError(f"node {self.id} ended ({self.process.exit_code}):\n{self.process.tail()}")
        if not _listens(self.ports["PLAINTEXT"]):  # clients log each refused connection at length
            return False
        if self.version in WITH_ZOOKEEPER:  # kafka-python's describe_cluster fails with the answer of 3.1
            try:
                return brokers <= self.read_metadata().brokers.keys()
            except KafkaException:
                return False
        try:
            client = KafkaAdminClient(bootstrap_servers=self.bootstrap, bootstrap_timeout_ms=5000)
        except KafkaError:
            return False
        try:
            known = client.describe_cluster()["brokers"]
            return brokers <= {broker["broker_id"] for broker in known if not broker.get("is_fenced")}
        except KafkaError:
            return False
        finally:
            client.close()


@dataclass
class KafkaCluster:
    """A running cluster; ``with start_cluster(…) as kafka`` stops it at the end."""

    folder: Path
    version: str
    cluster_id: str
    nodes: dict[int, KafkaServer]
    ca: CertificateAuthority | None = None
    zookeeper: Process | None = None

    @property
    def bootstrap(self) -> str:
        """``bootstrap.servers`` in plain text, without credentials."""
        return self.bootstrap_of("PLAINTEXT")

    def bootstrap_of(self, listener: str) -> str:
        """``bootstrap.servers`` of ``PLAINTEXT``, ``TLS`` or ``SCRAM``."""
        return ",".join(f"127.0.0.1:{node.ports[listener]}" for node in self.nodes.values())

    def certificate(self, common_name: str) -> KeyPair:
        """A client certificate that the listener TLS takes; the principal is ``User:CN=<common_name>``."""
        if self.ca is None:
            raise RuntimeError("the cluster was started without tls=True")
        return self.ca.issue(common_name)

    def kill(self, node: int) -> None:
        """End a node without warning (SIGKILL)."""
        process = self.nodes[node].process
        if process is not None:
            process.kill()

    def start(self, node: int) -> None:
        """Start a stopped node again, and wait until it serves and every running node knows it."""
        self.nodes[node].launch()
        self.wait_ready(node)

    def wait_ready(self, *first: int) -> None:
        """Wait until each running node answers and knows all running ones; those ``first`` fail at once if they end."""
        running = {node.id for node in self.nodes.values() if node.running}
        for node in [self.nodes[id] for id in (*first, *running.difference(first))]:
            wait_until(lambda node=node: node.sees(running), f"Kafka node {node.id} (log: {node.folder})")  # type: ignore[misc]

    def stop(self) -> None:
        """End all nodes. At once: nobody waits for their data."""
        for node in self.nodes.values():
            if node.process is not None:
                node.process.kill()
        if self.zookeeper is not None:
            self.zookeeper.kill()

    def __enter__(self) -> KafkaCluster:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def start_cluster(
    folder: Path,
    brokers: int = 1,
    version: str = TESTED_VERSIONS[-1],
    config: Mapping[str, str] | None = None,
    tls: bool = False,
    scram: Mapping[str, str] | None = None,
    features: Mapping[str, int] | None = None,
    advertised: Mapping[str, int] | None = None,
    jvm: Sequence[str] = JAVA_OPTIONS,
    voters: int | None = None,
    metrics: bool = False,
    hosts: Mapping[str, str] | None = None,
    login_classes: bool = True,
) -> KafkaCluster:
    """Format and start ``brokers`` nodes (ids from 0) and wait until all of them serve.

    All are controllers too, or only the first ``voters``.
    ``config`` goes over the settings below, in every node. ``tls`` adds the listeners TLS and SCRAM with certificates
    of a CA of their own; ``scram`` are users (name → password) that exist from the start. ``features`` are levels other
    than the version's own (``transaction.version``). ``advertised`` tells clients other ports of listeners than those
    that the (only) node listens at. ``jvm`` are its options: by default those with which it is up soonest. Without an
    authorizer in ``config`` everybody may do everything. ``metrics`` adds the reporters of Sluice's broker image.
    ``hosts`` are the names that listeners advertise instead of 127.0.0.1, with ``{id}`` for the node's id.
    Without ``login_classes``, nodes don't have Sluice's jar.

    A version of `WITH_ZOOKEEPER` gets one ZooKeeper. It has no ``scram``, ``features``, ``voters`` or ``metrics``.
    """
    kraft = version not in WITH_ZOOKEEPER
    if not kraft and (scram or features or voters or metrics):
        raise ValueError(f"Kafka {version} runs with ZooKeeper: leave out scram, features, voters and metrics")
    listeners = ["PLAINTEXT", *(["CONTROLLER"] if kraft else []), *(["TLS", "SCRAM"] if tls else [])]
    nodes = {}
    for id in range(brokers):
        ports = {name: free_port() for name in listeners if name != "CONTROLLER" or id < (voters or brokers)}
        nodes[id] = KafkaServer(id, folder / f"node-{id}", version, ports, jvm=jvm, login_classes=login_classes)
        nodes[id].metrics_port = free_port() if metrics else None
    ca = CertificateAuthority("test CA") if tls else None
    cluster = KafkaCluster(folder, version, kafka_uuid(), nodes, ca)
    zookeeper_port = free_port()
    for node in nodes.values():
        node.folder.mkdir(parents=True)
        settings = (
            _settings(node, brokers, advertised or {}, hosts or {})
            | (_kraft_settings(node, cluster) if kraft else _zookeeper_settings(node, zookeeper_port))
            | _tls_settings(node, cluster.ca)
            | _metrics_settings(node)
            | dict(config or {})
        )
        _write_properties(node.properties, settings)
    try:
        if kraft:
            _format(cluster, features or {}, scram or {})
        else:
            cluster.zookeeper = _launch_zookeeper(folder / "zookeeper", version, zookeeper_port)
        for node in nodes.values():
            node.launch()
        cluster.wait_ready()
        if not kraft:  # the first broker has made one up
            cluster.cluster_id = str(nodes[0].read_metadata().cluster_id)
    except BaseException:
        cluster.stop()
        raise
    return cluster


def _write_properties(file: Path, settings: Mapping[str, object]) -> None:
    file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))


def _launch_zookeeper(folder: Path, version: str, port: int) -> Process:
    """Start the ZooKeeper that comes with this Kafka. Brokers wait for it."""
    folder.mkdir()
    settings = {
        "dataDir": folder / "data",
        "clientPortAddress": "127.0.0.1",
        "clientPort": port,
        "admin.enableServer": "false",
        "forceSync": "no",
        "preAllocSize": 1024,  # kB of each log file
    }
    _write_properties(folder / "zoo.cfg", settings)
    command = [*java(version), "org.apache.zookeeper.server.ZooKeeperServerMain", str(folder / "zoo.cfg")]
    return Process(command, folder / "server.log")


def _format(cluster: KafkaCluster, features: Mapping[str, int], scram: Mapping[str, str]) -> None:
    """Format the disks. Nodes get the same but for their ids, so that Kafka's tool, which takes seconds, runs once."""
    first, *others = cluster.nodes.values()
    controllers = [node for node in cluster.nodes.values() if node.votes]
    voters = ",".join(f"{node.id}@127.0.0.1:{node.ports['CONTROLLER']}:{node.directory_id}" for node in controllers)
    tool = [*java(cluster.version), "kafka.tools.StorageTool", "format", "--config", str(first.properties)]
    tool += ["--cluster-id", cluster.cluster_id, "--initial-controllers", voters]
    for feature, level in features.items():
        tool += ["--feature", f"{feature}={level}"]
    for name, password in scram.items():
        tool += ["--add-scram", f"SCRAM-SHA-512=[name={name},password={password}]"]
    process = Process(tool, first.folder / "format.log")
    if process.wait() != 0:
        raise RuntimeError(f"formatting failed:\n{process.tail()}")
    for node in others:
        shutil.copytree(first.data, node.data, ignore=None if node.votes else shutil.ignore_patterns("__cluster_*"))
        meta = node.data / "meta.properties"
        text = meta.read_text().replace(f"node.id={first.id}\n", f"node.id={node.id}\n")
        meta.write_text(text.replace(first.directory_id, node.directory_id))


def _kraft_settings(node: KafkaServer, cluster: KafkaCluster) -> dict[str, str]:
    controllers = (f"127.0.0.1:{one.ports['CONTROLLER']}" for one in cluster.nodes.values() if one.votes)
    return {
        "process.roles": "broker,controller" if node.votes else "broker",
        "node.id": str(node.id),
        "controller.quorum.bootstrap.servers": ",".join(controllers),
        "controller.quorum.auto.join.enable": str(node.votes).lower(),
        "controller.listener.names": "CONTROLLER",
    }


def _zookeeper_settings(node: KafkaServer, port: int) -> dict[str, str]:
    return {
        "broker.id": str(node.id),
        "zookeeper.connect": f"127.0.0.1:{port}",
        "zookeeper.connection.timeout.ms": str(int(PATIENCE * 1000)),
    }


def _settings(
    node: KafkaServer, brokers: int, advertised: Mapping[str, int], hosts: Mapping[str, str]
) -> dict[str, str]:
    copies = str(min(3, brokers))
    in_sync = str(min(2, brokers))
    own = ",".join(f"{name}://127.0.0.1:{port}" for name, port in node.ports.items())
    told = ",".join(
        f"{name}://{hosts.get(name, '127.0.0.1').format(id=node.id)}:{port}"
        for name, port in {**node.ports, **advertised}.items()
    )
    return {
        "inter.broker.listener.name": "PLAINTEXT",
        "listeners": own,
        "advertised.listeners": told,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,TLS:SSL,SCRAM:SASL_SSL",
        "log.dirs": str(node.data),
        "auto.create.topics.enable": "false",
        "default.replication.factor": copies,
        # Few partitions and copies of the internal topics: they are made at first use, and a test waits for that.
        "offsets.topic.num.partitions": "4",
        "offsets.topic.replication.factor": copies,
        "transaction.state.log.num.partitions": "4",
        "transaction.state.log.replication.factor": copies,
        "transaction.state.log.min.isr": in_sync,
        "share.coordinator.state.topic.num.partitions": "4",
        "share.coordinator.state.topic.replication.factor": copies,
        "share.coordinator.state.topic.min.isr": in_sync,
        "group.initial.rebalance.delay.ms": "0",
        "num.network.threads": "2",
        "num.io.threads": "4",
        "group.coordinator.threads": "1",
        "log.cleaner.dedupe.buffer.size": str(8 * 1024 * 1024),
        # No records that say nothing, twice a second: most brokers of a run wait for a test that needs them.
        "metadata.max.idle.interval.ms": "0",
    }


def _metrics_settings(node: KafkaServer) -> dict[str, str]:
    if node.metrics_port is None:
        return {}
    return {
        "metric.reporters": "io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter",
        "kafka.metrics.reporters": "io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter",
        "prometheus.metrics.reporter.listener.enable": "true",
        "prometheus.metrics.reporter.listener": f"http://127.0.0.1:{node.metrics_port}",
    }


def _tls_settings(node: KafkaServer, ca: CertificateAuthority | None) -> dict[str, str]:
    if ca is None:
        return {}
    pair = ca.issue(f"node-{node.id}")
    keystore, truststore = node.folder / "keystore.pem", node.folder / "truststore.pem"
    keystore.write_text(pair.key_pem + pair.cert_pem)
    truststore.write_text(ca.ca_pem)
    settings = {
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.tls.ssl.client.auth": "required",
        "listener.name.scram.sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.scram.scram-sha-512.sasl.jaas.config": (
            "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        ),
    }
    keys = {"location": str(keystore)}
    if node.version in WITH_ZOOKEEPER:  # 3.1 wants a password for a key in a file
        keys = {"key": pair.key_pem.replace("\n", "\\n"), "certificate.chain": pair.cert_pem.replace("\n", "\\n")}
    for name in ("tls", "scram"):
        settings[f"listener.name.{name}.ssl.keystore.type"] = "PEM"
        settings |= {f"listener.name.{name}.ssl.keystore.{key}": value for key, value in keys.items()}
        settings[f"listener.name.{name}.ssl.truststore.type"] = "PEM"
        settings[f"listener.name.{name}.ssl.truststore.location"] = str(truststore)
    return settings
