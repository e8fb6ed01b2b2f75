"""Configuration of nodes: dynamic settings, which change in a running cluster, and ``server.properties``.

Whether a key is dynamic is decided by a table and not by asking a broker: the answer must be the same before the first
broker runs and after, or a new cluster would be restarted once it has started. A test compares the table with what
brokers of each version say (``isReadOnly``).
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from sluice.api.broker_config import may_set
from sluice.api.choices import AuthenticationType
from sluice.api.listener import Listener
from sluice.api.reasons import Reason
from sluice.manifests import names
from sluice.manifests.node import Node
from sluice.plan.cluster.config import thread_counts
from sluice.plan.kafka_types import ConfigValue
from sluice.plan.problem import Problem
from sluice.plan.text import format_count
from sluice.plan.topic.default_retention import DEFAULTS, in_milliseconds

TLS_FOLDER: Final = "/etc/kafka/tls"
LISTENERS_FOLDER: Final = "/etc/kafka/listeners"
"""Files that the kubelet updates while a broker runs."""
DATA_FOLDER: Final = "/var/lib/kafka/data"

COPIES: Final[Mapping[str, str]] = {
    "default.replication.factor": "min.insync.replicas",
    "offsets.topic.replication.factor": "",
    "transaction.state.log.replication.factor": "transaction.state.log.min.isr",
    "share.coordinator.state.topic.replication.factor": "share.coordinator.state.topic.min.isr",
}
"""Each replication factor setting, with its min ISR setting (empty: the brokers' default applies)."""
WHOLE: Final = re.compile(r"[1-9][0-9]{0,4}")
"""A valid replication factor or min ISR."""

LOGIN_CLASSES: Final[Mapping[str, str]] = {
    "authorizer.class.name": "dev.sluice.kafka.LoginAuthorizer",
    "principal.builder.class": "dev.sluice.kafka.LoginPrincipalBuilder",
}
"""Java classes of the broker image that let several credentials (logins) share one principal."""
OPEN_PRINCIPAL_BUILDER: Final = "dev.sluice.kafka.OpenPrincipalBuilder"
"""Java class for a listener without authentication. A broker whose image lacks it doesn't start."""

DYNAMIC_KEYS: Final[frozenset[str]] = frozenset(
    {
        "background.threads",
        "compression.gzip.level",
        "compression.lz4.level",
        "compression.type",
        "compression.zstd.level",
        "follower.fetch.last.tiered.offset.enable",
        "group.consumer.assignment.interval.ms",
        "group.coordinator.cached.buffer.max.bytes",
        "group.share.assignment.interval.ms",
        "group.streams.assignment.interval.ms",
        "log.cleaner.backoff.ms",
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner.delete.retention.ms",
        "log.cleaner.io.buffer.load.factor",
        "log.cleaner.io.buffer.size",
        "log.cleaner.io.max.bytes.per.second",
        "log.cleaner.max.compaction.lag.ms",
        "log.cleaner.min.cleanable.ratio",
        "log.cleaner.min.compaction.lag.ms",
        "log.cleaner.threads",
        "log.cleanup.policy",
        "log.flush.interval.messages",
        "log.flush.interval.ms",
        "log.index.interval.bytes",
        "log.index.size.max.bytes",
        "log.local.retention.bytes",
        "log.local.retention.ms",
        "log.message.timestamp.after.max.ms",
        "log.message.timestamp.before.max.ms",
        "log.message.timestamp.type",
        "log.preallocate",
        "log.retention.bytes",
        "log.retention.ms",
        "log.roll.jitter.ms",
        "log.roll.ms",
        "log.segment.bytes",
        "log.segment.delete.delay.ms",
        "max.connection.creation.rate",
        "max.connections",
        "max.connections.per.ip",
        "max.connections.per.ip.overrides",
        "message.max.bytes",
        "min.insync.replicas",
        "num.io.threads",
        "num.network.threads",
        "num.recovery.threads.per.data.dir",
        "num.replica.fetchers",
        "producer.id.expiration.ms",
        "remote.fetch.max.wait.ms",
        "remote.list.offsets.request.timeout.ms",
        "remote.log.index.file.cache.total.size.bytes",
        "remote.log.manager.copier.thread.pool.size",
        "remote.log.manager.copy.max.bytes.per.second",
        "remote.log.manager.expiration.thread.pool.size",
        "remote.log.manager.fetch.max.bytes.per.second",
        "remote.log.manager.follower.thread.pool.size",
        "remote.log.reader.threads",
        "share.coordinator.cached.buffer.max.bytes",
        "transaction.partition.verification.enable",
    }
)
"""Keys that every supported Kafka version can change at runtime, as cluster-wide defaults.

Keys that are dynamic only in later versions count as static, so that nodes treat them alike during an upgrade.
"""
_SET_AT_ONCE: Final = DYNAMIC_KEYS - thread_counts.KAFKA_DEFAULTS.keys()
"""Dynamic keys that take any valid value in one request. `thread_counts` plans the others."""


@dataclass(frozen=True, kw_only=True)
class Endpoint:
    """One listener of a node: where it binds, what it advertises, which clients it accepts.

    Attributes:
        name: Kafka's name of the listener.
        port: port that it binds at all addresses.
        advertised: ``host:port`` that peers and clients are told.
        authentication: how peers prove themselves.
        truststore: file name of the authorities that sign its peers; None if they have no certificates.
        tls: whether connections are encrypted.
    """

    name: str
    port: int
    advertised: str
    authentication: AuthenticationType = AuthenticationType.TLS
    truststore: str | None = "cluster-ca.pem"
    tls: bool = True

    @property
    def is_open(self) -> bool:
        """Whether peers connect without authentication."""
        return self.authentication is AuthenticationType.NONE

    @property
    def protocol(self) -> str:
        """Kafka's security protocol."""
        transport = "SSL" if self.tls else "PLAINTEXT"
        if self.is_open or self.authentication is AuthenticationType.TLS:
            return transport
        return f"SASL_{transport}"


@dataclass(frozen=True)
class NodeLayout:
    """A node's folders and metrics port. Only tests use another layout than the image's."""

    tls_folder: str = TLS_FOLDER
    data_folder: str = DATA_FOLDER
    metrics_port: int = names.METRICS_PORT
    listeners_folder: str = LISTENERS_FOLDER


@dataclass(frozen=True, kw_only=True)
class ClusterConfig:
    """Configuration that all nodes have in common.

    Attributes:
        controllers: ``host:port`` of every controller.
        brokers: number of brokers.
        config: the user's configuration; only its static keys and thread counts are used here.
        logins: whether nodes have `LOGIN_CLASSES`.
        tokens: brokers' settings for listeners that take tokens.
        reloads: whether brokers read their listeners' keys from `LISTENERS_FOLDER`, and reload them at runtime.
    """

    controllers: Sequence[str]
    brokers: int
    config: Mapping[str, str] = field(default_factory=dict)
    logins: bool = False
    tokens: Mapping[str, str] = field(default_factory=dict)
    reloads: bool = False


def endpoints(node: Node, listeners: Sequence[Listener], advertised: Mapping[str, str]) -> list[Endpoint]:
    """The Kafka listeners of a node. ``advertised``: this broker's ``host:port``, by name of the client listener."""
    node_endpoints = []
    if node.is_broker:
        node_endpoints.append(
            Endpoint(
                name=names.REPLICATION_LISTENER,
                port=names.REPLICATION_PORT,
                advertised=f"{node.host}:{names.REPLICATION_PORT}",
            )
        )
        node_endpoints += [
            Endpoint(
                name=listener.name.upper(),
                port=listener.port,
                advertised=advertised[listener.name],
                authentication=listener.authentication,
                truststore="clients-ca.pem" if listener.authentication is AuthenticationType.TLS else None,
                tls=listener.uses_tls,
            )
            for listener in listeners
        ]
    if node.is_controller:
        node_endpoints.append(
            Endpoint(
                name=names.CONTROLLER_LISTENER,
                port=names.CONTROLLER_PORT,
                advertised=f"{node.host}:{names.CONTROLLER_PORT}",
            )
        )
    return node_endpoints


def static_defaults(brokers: int) -> dict[str, str]:
    """Static keys that Sluice sets unless the user does: as safe as the number of brokers allows.

    Socket buffers stay at Kafka's 100 kB. The kernel's autotuning made replays a fifth faster, but with it thousands of
    slow consumers could fill a broker's memory.
    """
    copies = str(min(3, brokers))
    in_sync = str(min_insync(brokers))
    return {
        "auto.create.topics.enable": "false",
        "default.replication.factor": copies,
        "num.partitions": "3",
        "offsets.topic.replication.factor": copies,
        # A follower that fetches from a new leader too early retries after this time (Kafka's default: 1 s). Until
        # then, writes with acks=all wait.
        "replica.fetch.backoff.ms": "100",
        # Followers ask for a broker's newly led partitions only after their pending fetch returns, which takes up to
        # this time (Kafka's default: 500 ms).
        "replica.fetch.wait.max.ms": "100",
        # A restarted node has a new IP address. A peer that still resolves the old address waits this long (Kafka's
        # default: 10 s) before it resolves the name again.
        "socket.connection.setup.timeout.ms": "1000",
        # After a split vote, controllers retry within one to two times this timeout (Kafka's default: 1 s). Until then
        # the quorum has no leader.
        "controller.quorum.election.timeout.ms": "500",
        # Replays pause for weeks, and a group of classic members expires from when it became empty.
        "offsets.retention.minutes": "129600",
        "transaction.state.log.replication.factor": copies,
        "transaction.state.log.min.isr": in_sync,
        "share.coordinator.state.topic.replication.factor": copies,
        "share.coordinator.state.topic.min.isr": in_sync,
    }


def read_broker_count(properties: str, config: Mapping[str, str]) -> int:
    """The number of brokers, up to three, whose `static_defaults` a ``server.properties`` has.

    The result is 0 if ``config``, the cluster's ``spec.config``, overrides every default that would tell.
    """
    lines = set(properties.splitlines())
    for brokers in (3, 2, 1):
        fewer = static_defaults(brokers - 1)
        for key, value in static_defaults(brokers).items():
            if value != fewer[key] and key not in config and f"{key}={value}" in lines:
                return brokers
    return 0


def min_insync(brokers: int) -> int:
    """Default of ``min.insync.replicas``: one broker may be down without writes being refused."""
    return 2 if brokers >= 3 else 1


def list_replication_refusals(config: Mapping[str, str], brokers: int) -> Iterator[str]:
    """Reasons to refuse a cluster's replication settings with this number of brokers.

    Kafka would start with them, and later fail to create an internal topic, or require fewer in-sync replicas.
    """
    for copies_key, in_sync_key in COPIES.items():
        settings = {key: config[key].strip() for key in (copies_key, in_sync_key) if key in config}
        if wrong := [key for key, value in settings.items() if not WHOLE.fullmatch(value)]:
            yield f"spec.config {wrong[0]} must be a whole number, at least 1"
            continue
        copies = int(settings.get(copies_key, static_defaults(brokers)[copies_key]))
        if copies > brokers:
            yield (
                f"spec.config sets {copies_key} to {copies}, but spec.nodePools defines only "
                f"{format_count(brokers, 'broker')}: lower the setting, or add brokers"
            )
        elif int(settings.get(in_sync_key, "1")) > copies:
            yield (
                f"spec.config sets {in_sync_key} to {settings[in_sync_key]}, but {copies_key} is only {copies}, so "
                f"there are too few replicas to reach that minimum: lower {in_sync_key}, or raise {copies_key}"
            )


def list_low_replication(config: Mapping[str, str], brokers: int) -> Iterator[str]:
    """Warnings on replication factors below their min ISR, which Kafka 4 then lowers silently."""
    ours = {**static_defaults(brokers), "min.insync.replicas": str(min_insync(brokers))}
    for copies_key, in_sync_key in COPIES.items():
        in_sync_key = in_sync_key or "min.insync.replicas"
        copies, in_sync = config.get(copies_key, "").strip(), config.get(in_sync_key, ours[in_sync_key]).strip()
        if WHOLE.fullmatch(copies) and WHOLE.fullmatch(in_sync) and int(copies) < int(in_sync):
            yield (
                f"spec.config sets {copies_key} to {copies}, but {in_sync_key} is {in_sync}, so Kafka would "
                f"acknowledge writes with fewer replicas than that minimum. Raise {copies_key}, or set {in_sync_key} "
                f"to {copies}"
            )


def dynamic_config(config: Mapping[str, str], brokers: int) -> dict[str, str]:
    """The desired default of all brokers: the user's dynamic keys and Sluice's own, without thread counts.

    ``min.insync.replicas`` must be one of them, since enabling ELR (KIP-966) deletes it from single brokers.
    """
    ours = {"min.insync.replicas": str(min_insync(brokers)), "unclean.leader.election.enable": "false"}
    return ours | {key: value for key, value in in_milliseconds(config).items() if key in _SET_AT_ONCE}


def dynamic_changes(wanted: Mapping[str, str], observed: Mapping[str, ConfigValue]) -> dict[str, str | None]:
    """Changes needed in the default of all brokers: key → value, or None to remove the key.

    Keys that are no longer wanted are removed, also if they were set by hand: the spec is the source of truth.
    Throttles of running reassignments stay.
    """
    changes: dict[str, str | None] = {
        key: value for key, value in sorted(wanted.items()) if key not in observed or observed[key].value != value
    }
    for key in sorted(observed):
        if key not in wanted and key in _SET_AT_ONCE:
            changes[key] = None
    return changes


def order_alterations(changes: Mapping[str, str | None], config: Mapping[str, str]) -> list[dict[str, str | None]]:
    """Split changes of the brokers' defaults into requests: the min ISR, Sluice's keys, the user's, retention keys.

    Kafka applies a request as a whole or not at all, and a refused value must not block the safe ones. Retention keys
    go together, since the records that one key removes depend on the other keys.
    """
    user_keys = {key for key in config if may_set(key)}
    min_isr = {key: value for key, value in changes.items() if key == "min.insync.replicas"}
    retention = {key: value for key, value in changes.items() if key in DEFAULTS.values()}
    others = {key: value for key, value in changes.items() if key not in retention and key not in min_isr}
    set_by_sluice = {key: value for key, value in others.items() if key not in user_keys}
    set_by_user = {key: value for key, value in others.items() if key in user_keys}
    return [request for request in (min_isr, set_by_sluice, set_by_user, retention) if request]


def _role_settings(node: Node) -> dict[str, str]:
    """A node's roles, and the settings that only a broker or only a controller has."""
    settings = {}
    roles = []
    if node.is_broker:
        roles.append("broker")
        if node.rack is not None:
            settings["broker.rack"] = node.rack
        if node.zone is not None:
            # Consumers with client.rack read from their own zone. A pool's ``rack`` doesn't turn this on, because that
            # would restart existing brokers.
            settings["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
    if node.is_controller:
        roles.append("controller")
        settings["controller.quorum.fetch.timeout.ms"] = str(_fetch_timeout_ms(node.id))
    settings["process.roles"] = ",".join(roles)
    return settings


def server_properties(
    node: Node, node_endpoints: Sequence[Endpoint], cluster: ClusterConfig, layout: NodeLayout | None = None
) -> str:
    """``server.properties`` of a node."""
    layout = layout or NodeLayout()
    if not any(e.name in (names.CONTROLLER_LISTENER, names.REPLICATION_LISTENER) for e in node_endpoints):
        raise ValueError(f"node {node.name} is neither controller nor broker")
    # A broker is a client of the controllers, so it needs TLS settings for their listener without binding it.
    secured_endpoints = list(node_endpoints)
    if not node.is_controller:
        secured_endpoints.append(Endpoint(name=names.CONTROLLER_LISTENER, port=0, advertised=""))
    if not node.is_broker:
        secured_endpoints.append(Endpoint(name=names.REPLICATION_LISTENER, port=0, advertised=""))
    settings = {
        "node.id": str(node.id),
        "log.dirs": layout.data_folder,
        "listeners": ",".join(f"{e.name}://:{e.port}" for e in node_endpoints),
        "advertised.listeners": ",".join(f"{e.name}://{e.advertised}" for e in node_endpoints),
        "listener.security.protocol.map": ",".join(f"{e.name}:{e.protocol}" for e in secured_endpoints),
        "controller.listener.names": names.CONTROLLER_LISTENER,
        "controller.quorum.bootstrap.servers": ",".join(cluster.controllers),
        "inter.broker.listener.name": names.REPLICATION_LISTENER,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "false",
        "super.users": f"User:{names.NODE_PRINCIPAL};User:{names.OPERATOR_PRINCIPAL}",
        "ssl.principal.mapping.rules": "RULE:^CN=([^,]+).*$/$1/,DEFAULT",
        "ssl.endpoint.identification.algorithm": "https",
        "sasl.enabled.mechanisms": AuthenticationType.SCRAM_SHA_512.value,
        # Kafka 4 ignores this key. It stays because another configuration would restart every node.
        "auto.include.jmx.reporter": "true",
        "metric.reporters": "io.strimzi.kafka.metrics.KafkaPrometheusMetricsReporter",
        "kafka.metrics.reporters": "io.strimzi.kafka.metrics.YammerPrometheusMetricsReporter",
        "prometheus.metrics.reporter.listener.enable": "true",
        "prometheus.metrics.reporter.listener": f"http://:{layout.metrics_port}",
    }
    settings |= _role_settings(node)
    reloads = cluster.reloads and node.is_broker
    for endpoint in secured_endpoints:
        # The quorum's client never reloads its files.
        settings |= _security(endpoint, layout, reloaded=reloads and endpoint.name != names.CONTROLLER_LISTENER)
    if reloads:
        # Otherwise Kafka refuses a certificate with another subject or fewer names, and says so only in its log.
        settings |= {"ssl.allow.dn.changes": "true", "ssl.allow.san.changes": "true"}
    # Kafka's own authorizer wouldn't limit what the connections of an open listener may do.
    if cluster.logins or any(endpoint.is_open for endpoint in node_endpoints):
        settings |= LOGIN_CLASSES
    if node.is_broker:
        settings |= cluster.tokens
    settings |= static_defaults(cluster.brokers)
    settings |= static_config(cluster.config)
    properties = "".join(f"{key}={_escape(value)}\n" for key, value in sorted(settings.items()))
    return thread_counts.with_thread_counts(properties, cluster.config)


def has_logins(properties: str) -> bool:
    """Whether this ``server.properties`` sets `LOGIN_CLASSES`, which let several credentials share a principal."""
    return {f"{key}={value}" for key, value in LOGIN_CLASSES.items()} <= set(properties.splitlines())


def keystore_file(listener: str) -> str:
    """Name of a listener's keystore in `LISTENERS_FOLDER`."""
    return f"keystore-{listener.lower()}.pem"


def read_protocols(properties: str) -> dict[str, str]:
    """Kafka's security protocols by listener name in a node's ``server.properties``."""
    return dict(re.findall(r"([^=,]+):([A-Z_]+)", _find_line(properties, "listener.security.protocol.map")))


def tls_ports(properties: str) -> dict[str, int]:
    """Ports of the listeners with TLS, by name, in a node's ``server.properties``, without the controller's."""
    unencrypted = {name for name, protocol in read_protocols(properties).items() if protocol.endswith("PLAINTEXT")}
    left_out = {names.CONTROLLER_LISTENER, *unencrypted}
    listeners = re.findall(r"([^=,]+)://[^,]*:([0-9]+)", _find_line(properties, "listeners"))
    return {name: int(port) for name, port in listeners if name not in left_out}


def _find_line(properties: str, key: str) -> str:
    return next((line for line in properties.splitlines() if line.startswith(f"{key}=")), "")


def _fetch_timeout_ms(controller: int) -> int:
    """Milliseconds without a response from the active controller after which this controller starts an election.

    Fetches return every 500 ms. Sessions of brokers that died with the active controller only start to expire after the
    election, so Kafka's default of 2 s would delay failover. Neighbours get different timeouts, since simultaneous
    candidates split the vote and retry up to a second later. A controller that times out alone gets no votes (KIP-996).
    """
    return 900 + 100 * (controller % 3)


def static_config(config: Mapping[str, str]) -> dict[str, str]:
    """The user's keys that need a restart; those that a schema should have refused are left out."""
    return {key: value for key, value in in_milliseconds(config).items() if key not in DYNAMIC_KEYS and may_set(key)}


def _security(endpoint: Endpoint, layout: NodeLayout, *, reloaded: bool) -> dict[str, str]:
    """Return one listener's TLS and SASL settings. If ``reloaded``, they use files that are updated at runtime."""
    folder = layout.listeners_folder if reloaded else layout.tls_folder
    keystore = keystore_file(endpoint.name) if reloaded else "keystore.pem"
    prefix = f"listener.name.{endpoint.name.lower()}"
    settings: dict[str, str] = {}
    if endpoint.tls:
        settings |= {
            f"{prefix}.ssl.keystore.type": "PEM",
            f"{prefix}.ssl.keystore.location": f"{folder}/{keystore}",
        }
    if endpoint.is_open:
        settings[f"{prefix}.principal.builder.class"] = OPEN_PRINCIPAL_BUILDER
    if endpoint.truststore is not None:
        settings |= {
            f"{prefix}.ssl.client.auth": "required",
            f"{prefix}.ssl.truststore.type": "PEM",
            f"{prefix}.ssl.truststore.location": f"{folder}/{endpoint.truststore}",
        }
    if endpoint.authentication is AuthenticationType.SCRAM_SHA_512:
        mechanism = endpoint.authentication.value
        settings |= {
            f"{prefix}.sasl.enabled.mechanisms": mechanism,
            f"{prefix}.{mechanism.lower()}.sasl.jaas.config": (
                "org.apache.kafka.common.security.scram.ScramLoginModule required;"
            ),
        }
    return settings


def _escape(value: str) -> str:
    """A value in the notation of ``java.util.Properties``: one line, backslashes doubled."""
    text = value.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
    return f"\\{text}" if text.startswith((" ", "\t")) else text


def config_problem(config: Iterable[str]) -> Problem | None:
    """Keys of ``spec.config`` that aren't passed on; the schema refuses them, but may not always have done so."""
    refused = sorted(key for key in config if not may_set(key))
    if not refused:
        return None
    return Problem(
        Reason.INVALID_SPEC,
        "these keys of spec.config are ignored, because Sluice manages them itself or they aren't Kafka settings: "
        f"{', '.join(map(repr, refused))}. Remove them",
    )
