"""MessagingCluster: Kafka nodes run by Sluice, or a Kafka that already exists."""

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import (
    CONFIG_KEYS,
    MAX_CONFIGS,
    MAX_REGIONS,
    ConfigValue,
    Model,
    Region,
    cel,
    omit_default,
    pattern_message,
    rules,
)
from sluice.api.broker_config import OWNED_MESSAGE, RETENTION_DEFAULTS, owned_message_expression, owned_rule
from sluice.api.choices import DeletionPolicy
from sluice.api.choices import Role as Role
from sluice.api.cluster_status import ListenerStatus as ListenerStatus
from sluice.api.cluster_status import MessagingClusterStatus as MessagingClusterStatus
from sluice.api.cluster_status import NodeStatus as NodeStatus
from sluice.api.external import ExternalCluster
from sluice.api.failover import Failover
from sluice.api.keys import ClusterKeys
from sluice.api.kind import Kind, printer_column
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.api.listener import Listener
from sluice.api.logging import Logging
from sluice.api.maintenance import MaintenanceWindow
from sluice.api.node_pool import Jvm as Jvm
from sluice.api.node_pool import NodePool as NodePool
from sluice.api.node_pool import Storage as Storage
from sluice.api.placement import Rebalance
from sluice.api.pods import CLUSTER_RULES
from sluice.api.pods import PodTemplate as PodTemplate
from sluice.api.replay_policy import ReplayPolicy
from sluice.api.restore import RestoreFrom
from sluice.api.retention import Retention
from sluice.api.schema import SchemaRegistry
from sluice.api.tenant import Tenant
from sluice.api.upgrade import Upgrade
from sluice.versions import KAFKA_VERSIONS


class Probe(Model):
    """The built-in probe: a topic with a partition led by each broker, written to and read all the time."""

    enabled: bool = Field(default=True, description="Whether the probe runs.")
    interval_seconds: int = Field(
        default=5, ge=1, le=3600, description="Interval between the probe's writes and reads, in seconds."
    )


class NetworkPolicy(Model):
    """Network-level access to client listeners."""

    enabled: bool = Field(
        default=True,
        description="Whether NetworkPolicies are created. They let nodes and the operator reach the internal ports, and let clients reach the listeners.",
    )
    client_peers: list[NetworkPolicyPeer] = Field(
        default_factory=list,
        description="NetworkPolicyPeers that may connect to listeners that have no `clientPeers` of their own. If the "
        "list is empty, any peer may connect.",
    )


class BootstrapService(Model):
    """A further Service through which clients inside Kubernetes find the brokers."""

    name: str = Field(
        max_length=63,
        pattern=r"^[a-z]([a-z0-9-]*[a-z0-9])?$",
        json_schema_extra=pattern_message(
            "the name of a Service must start with a letter, and contain only lower-case letters, digits and -: "
            "remove the namespace and the port"
        ),
        description="Name of the Service, in the cluster's namespace.",
    )
    clients_stopped_for: str | None = Field(
        default=None,
        min_length=1,
        max_length=100,
        description="Set this to the cluster's `status.clusterId` to confirm that all clients that have used the name "
        "for another Kafka cluster are stopped. Sluice creates the Service only then, because a running consumer "
        "would skip or repeat records. You can't set it while the cluster is a standby or is being restored.",
    )


class MessagingClusterSpec(Model):
    """Desired state of a cluster: nodes run by Sluice, or an external cluster."""

    model_config = rules(
        cel(
            "has(self.external) != has(self.nodePools)",
            "set either nodePools (for a Kafka cluster that Sluice runs) or external (for an existing Kafka cluster)",
        ),
        cel(
            "has(self.external) == has(oldSelf.external)",
            "a cluster can't change between nodePools and external: create another MessagingCluster",
        ),
        cel(
            "!has(self.nodePools) || self.nodePools.exists(p, 'controller' in p.roles)",
            "at least one node pool needs the role controller",
        ),
        cel(
            "!has(self.nodePools) || self.nodePools.exists(p, 'broker' in p.roles)",
            "at least one node pool needs the role broker",
        ),
        cel(
            "!has(self.version) || self.version in [" + ", ".join(f"'{v}'" for v in KAFKA_VERSIONS) + "]",
            "unknown version: this release of Sluice supports Kafka " + ", ".join(KAFKA_VERSIONS),
            field_path=".version",
        ),
        # Fields with defaults are there even if nobody said them: what differs from the default was said.
        cel(
            "!has(self.external) || !(has(self.version) || has(self.image) || has(self.config) || has(self.allowShorterRetention) || has(self.template) || has(self.upgrade) || has(self.maintenanceWindows) || has(self.rebalance) || has(self.failover))",
            "Sluice doesn't configure an external cluster: remove version, image, config, allowShorterRetention, "
            "template, upgrade, maintenanceWindows, rebalance and failover",
        ),
        cel(
            "!has(self.external) || !has(self.logging)",
            "Sluice doesn't set the log levels of an external cluster: remove logging",
        ),
        cel(
            "!has(self.external) || self.listeners.all(l, l.name == 'tls' && l.port == 9093 && l.type == 'ClusterIP' && l.authentication == 'TLS' && !has(l.clientPeers))",
            "an external cluster has its own listeners: remove listeners, and set the cluster's addresses in "
            "external.bootstrapServers",
        ),
        cel(
            "!has(self.external) || (self.networkPolicy.enabled && !has(self.networkPolicy.clientPeers) && self.deletionPolicy == 'Retain')",
            "Sluice doesn't manage NetworkPolicies or volumes for an external cluster: remove networkPolicy and "
            "deletionPolicy",
        ),
        cel(
            "!has(oldSelf.nodePools) || !has(self.nodePools) || self.nodePools.filter(p, 'controller' in p.roles).map(p, p.replicas).sum() >= 3 || (oldSelf.nodePools.filter(p, 'controller' in p.roles).all(p, self.nodePools.exists(q, q.name == p.name && q.replicas == p.replicas)) && self.nodePools.filter(p, 'controller' in p.roles).all(p, oldSelf.nodePools.exists(q, q.name == p.name)))",
            "a cluster can't be scaled down to a single controller, and a single controller can't be replaced by "
            "another single controller: configure at least 3 controllers, in one pool or several",
        ),
        cel(
            "!has(self.nodePools) || self.nodePools.filter(p, 'controller' in p.roles).map(p, p.replicas).sum() % 2 == 1",
            "the cluster needs an odd number of controllers, because an even number tolerates no more failures than "
            "the odd number below it",
        ),
        cel(
            "self.listeners.all(a, self.listeners.filter(b, a.port == b.port).size() == 1)",
            "two listeners have the same port: use a different port for each listener",
        ),
        cel(
            "self.listeners.all(a, !(a.name in ['controller', 'replication']))",
            "the listener names controller and replication are reserved for Sluice: choose another name",
        ),
        cel(
            "!has(self.external) || !has(self.keys) || !(has(self.keys.certificateLifetime) || has(self.keys.caLifetime) || has(self.keys.caOverlap) || has(self.keys.clientsCaLifetime) || has(self.keys.quorumCaLifetime) || has(self.keys.inMaintenanceWindows))",
            "Sluice doesn't manage the certificates and CAs of an external cluster: in spec.keys, set only keys.users",
        ),
        cel(
            "!has(self.keys) || !has(self.keys.users) || !has(self.keys.users.inMaintenanceWindows) || !self.keys.users.inMaintenanceWindows || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)",
            "keys.users.inMaintenanceWindows requires a maintenance window: add maintenanceWindows, or remove the "
            "field",
        ),
        cel(
            "!has(self.keys) || !has(self.keys.inMaintenanceWindows) || !self.keys.inMaintenanceWindows || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)",
            "keys.inMaintenanceWindows requires a maintenance window: add maintenanceWindows, or remove the field",
        ),
        cel(
            "self.networkPolicy.enabled || self.listeners.all(l, !has(l.clientPeers))",
            "a listener's clientPeers have no effect without NetworkPolicies: remove clientPeers, or remove "
            "networkPolicy.enabled: false",
        ),
        cel(
            "!has(self.external) || !has(self.allowListenerOutage)",
            "an external cluster has its own listeners: remove allowListenerOutage",
        ),
        cel(
            "!has(self.external) || !has(self.bootstrapServices)",
            "Sluice creates no Services for an external cluster: remove bootstrapServices",
        ),
        cel(
            "!has(self.bootstrapServices) || size(self.bootstrapServices) == 0 || self.listeners.exists(l, l.type == 'ClusterIP')",
            "bootstrapServices lead to the ClusterIP listeners, and the cluster has none: add one, or remove "
            "bootstrapServices",
        ),
        *CLUSTER_RULES,
    )

    version: str | None = Field(
        default=None,
        description=f"Kafka version: {', '.join(KAFKA_VERSIONS)}. Defaults to the newest of these versions when the "
        "cluster is created. The status records the chosen version.",
    )
    image: str | None = Field(
        default=None,
        min_length=1,
        description="Broker image. Defaults to Sluice's image for the Kafka version. `version` must match the Kafka "
        "version in the image.",
    )
    node_pools: list[NodePool] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Pools of the Kafka nodes that Sluice runs.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    external: ExternalCluster | None = Field(
        default=None, description="Connection to an existing Kafka cluster that Sluice doesn't run."
    )
    config: dict[str, ConfigValue] = Field(
        default_factory=dict,
        max_length=MAX_CONFIGS,
        json_schema_extra={
            "x-kubernetes-validations": [
                *CONFIG_KEYS,
                cel(owned_rule(), OWNED_MESSAGE, message_expression=owned_message_expression()),
            ]
        },
        description="Broker configuration as in Kafka's documentation, with strings as values. Sluice applies dynamic "
        "settings without a restart, and other settings with a rolling restart. (`log.retention.hours` "
        "and `.minutes` are set as `log.retention.ms`, which is dynamic.)",
    )
    allow_shorter_retention: dict[str, ConfigValue] = Field(
        default_factory=dict,
        max_length=len(RETENTION_DEFAULTS),
        description="Confirms values in `config` that make Kafka delete records immediately and permanently. Repeat "
        "the key and its new value here: `log.retention.ms` (or `.minutes`, `.hours`), "
        "`log.retention.bytes` or `log.cleanup.policy`. The confirmation is required if any topic that "
        "was ever written to inherits the setting. It applies only to these exact values, not to later "
        "changes.",
        json_schema_extra={
            "x-kubernetes-validations": [
                cel(
                    f"self.all(k, k in {sorted(RETENTION_DEFAULTS)})",
                    "allowShorterRetention accepts only the keys log.retention.ms, log.retention.minutes, "
                    "log.retention.hours, log.retention.bytes and log.cleanup.policy. Other settings need no "
                    "confirmation",
                )
            ]
        },
    )
    logging: Logging | None = Field(
        default=None,
        description="Log levels of the Kafka nodes. The `LogLevelsApplied` condition reports whether the nodes use them.",
    )
    listeners: list[Listener] = Field(
        default=[Listener(name="tls", port=9093)],
        min_length=1,
        max_length=10,
        description="Listeners to which clients connect.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    allow_listener_outage: list[Annotated[str, Field(min_length=1, max_length=63)]] = Field(
        default_factory=list,
        max_length=10,
        description="Names of the listeners whose clients may be cut off. Sluice rejects a change that removes a "
        "listener, or changes its address, encryption or authentication, unless the listener is listed here. Remove the "
        "entry after the change.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    bootstrap_services: list[BootstrapService] = Field(
        default_factory=list,
        max_length=10,
        description="Further Services through which clients find the brokers, such as `my-cluster-kafka-bootstrap`. "
        "Each has the ports of all `ClusterIP` listeners, and the brokers' certificates include its name. The "
        "`BootstrapServicesReady` condition reports whether the Services exist.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    template: PodTemplate = Field(
        default=PodTemplate(), description="Settings that are added to the pod of every Kafka node."
    )
    network_policy: NetworkPolicy = Field(
        default=NetworkPolicy(), description="NetworkPolicies that limit who can reach the nodes."
    )
    probe: Probe = Field(
        default=Probe(),
        description="The built-in probe, which continuously writes and reads test records through each broker.",
    )
    upgrade: Upgrade | None = Field(
        default=None,
        description="How nodes are upgraded to another version, image or configuration. Sluice first upgrades one "
        "node, the canary, and observes it. If the canary performs worse than the other nodes, Sluice "
        "rolls the upgrade back. If this field isn't set, the defaults apply.",
    )
    maintenance_windows: list[MaintenanceWindow] = Field(
        default_factory=list,
        max_length=20,
        description="Periods in which Sluice may restart nodes because a new release of Sluice has changed their "
        "pods. Changes to the spec don't wait for a maintenance window.",
    )
    rebalance: Rebalance | None = Field(
        default=None,
        description="When Sluice moves replicas between brokers, and how fast. The defaults apply if it isn't set.",
    )
    failover: Failover | None = Field(
        default=None,
        description="How Sluice handles brokers that remain unavailable. If this field isn't set, the defaults apply.",
    )
    deletion_policy: DeletionPolicy = Field(
        default=DeletionPolicy.RETAIN,
        description="Whether the volumes, credentials and cluster id are kept when this object is deleted. If they are "
        "kept, a later cluster of the same name reuses them, with all data. The policy also applies to the "
        "volume of a removed broker.",
    )
    replay_policy: ReplayPolicy | None = Field(
        default=None, description="Specifies how many approvals a replay on this cluster needs before it starts."
    )
    restore_from: RestoreFrom | None = Field(
        default=None,
        description="Restores data from an Archive into a new cluster, before anything else uses the cluster. The "
        "restore runs only once for each Kafka cluster, so you can leave the field in the spec.",
    )
    retention: Retention | None = Field(
        default=None, description="Retention classes, which define how long topics keep records."
    )
    schema_registry: SchemaRegistry | None = Field(
        default=None, description="The schema registry of this cluster, for Topics with `spec.schema.registry`."
    )
    keys: ClusterKeys | None = Field(
        default=None,
        description="Lifetimes of the cluster's certificates and CAs, your own CAs, and defaults for the rotation of "
        "Users' credentials. For an external cluster, only `keys.users` can be set.",
    )
    regions: list[Region] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_REGIONS,
        description="All regions in which the cluster stores data, under names that you choose (`eu`, "
        "`eu-central-1`). Records of a Topic with `spec.residency` are copied to this cluster only if "
        "that field lists all of these regions.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    allowed_namespaces: list[Annotated[str, Field(min_length=1, max_length=63)]] = Field(
        default_factory=list,
        max_length=1000,
        description="Other namespaces whose objects may refer to this cluster; `*` means all. Each of them needs an "
        "entry in `tenants`.",
    )
    deletion_protection: bool = Field(
        default=False,
        description="Whether Kubernetes refuses to delete this MessagingCluster and its namespace. To delete them, set it to `false` first.",
        json_schema_extra=omit_default(),
    )
    tenants: list[Tenant] = Field(
        default_factory=list,
        max_length=500,
        description="The Kafka names that each of the `allowedNamespaces` may use. The cluster's own namespace may use "
        "all names.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["namespace"]},
    )


MESSAGING_CLUSTER: Final = Kind(
    "MessagingCluster",
    "messagingclusters",
    "smc",
    MessagingClusterSpec,
    MessagingClusterStatus,
    noun="cluster",
    columns=(
        printer_column("Version", ".status.version"),
        printer_column("Brokers", ".status.brokers", "integer"),
        printer_column("Listeners", ".status.listeners[*].bootstrapServers", wide=True),
    ),
    object_rules=(
        cel(
            "!has(self.spec.nodePools) || self.metadata.name.matches('^[a-z][a-z0-9-]*$')",
            "metadata.name of a cluster that Sluice runs must start with a letter and contain only lower-case "
            "letters, digits and -, because Services are named after it",
        ),
        cel(
            "!has(self.spec.nodePools) || self.metadata.name.size() <= 40",
            "metadata.name of a cluster that Sluice runs can't be longer than 40 characters, because Services are "
            "named after it",
        ),
        cel(
            "!has(self.spec.nodePools) || self.spec.nodePools.all(p, self.metadata.name.size() + p.name.size() <= 46)",
            "metadata.name and the name of a node pool together can't be longer than 46 characters, because pods are "
            "named after both: choose shorter names",
        ),
    ),
)
