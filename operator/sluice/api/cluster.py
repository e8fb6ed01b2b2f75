"""MessagingCluster: Kafka nodes run by Sluice, or a Kafka that already exists."""

from __future__ import annotations

from typing import Annotated, Final

from pydantic import Field

from sluice.api.base import (
    ANNOTATE_COMMAND,
    CONFIG_KEYS,
    MAX_CONFIGS,
    MAX_REGIONS,
    ConfigValue,
    Model,
    Region,
    Status,
    cel,
    omit_default,
    pattern_message,
    rules,
)
from sluice.api.broker_config import OWNED_MESSAGE, RETENTION_DEFAULTS, owned_message_expression, owned_rule
from sluice.api.capabilities import CapabilityStatus
from sluice.api.certificates import FirstExpiry, KeysStatus
from sluice.api.choices import Role as Role
from sluice.api.external import ExternalCluster
from sluice.api.failover import Failover, SickLeader, SickLeaderStop, UncleanElectionRecord
from sluice.api.keys import ClusterKeys
from sluice.api.kind import Kind, printer_column
from sluice.api.kubernetes import NetworkPolicyPeer
from sluice.api.kubernetes import Toleration as Toleration
from sluice.api.kubernetes import TopologySpreadConstraint as TopologySpreadConstraint
from sluice.api.listener import Listener
from sluice.api.logging import Logging
from sluice.api.maintenance import ROLL_ANNOTATION, MaintenanceWindow
from sluice.api.node_audit import NodeAudit
from sluice.api.node_pool import Encryption as Encryption
from sluice.api.node_pool import Jvm as Jvm
from sluice.api.node_pool import NodePool as NodePool
from sluice.api.node_pool import Storage as Storage
from sluice.api.node_requests import DRAIN_ANNOTATION, NodeDrain
from sluice.api.node_restart import RESTART_ANNOTATION, RequestedRestart
from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.placement import REBALANCE_ANNOTATION, Rebalance, Transfer
from sluice.api.pods import CLUSTER_RULES
from sluice.api.pods import PodTemplate as PodTemplate
from sluice.api.rebalance_request import RebalanceAdviceStatus
from sluice.api.replay_policy import ReplayPolicy
from sluice.api.restore import RestoreFrom, RestoreStatus
from sluice.api.retention import Retention
from sluice.api.schema import SchemaRegistry
from sluice.api.storage_status import BrokerStorage, BrokerStrayFolders, BrokerVolume
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, StrayDeletion
from sluice.api.tenant import Tenant
from sluice.api.topic import DeletionPolicy
from sluice.api.upgrade import FINALIZE_ANNOTATION, FeatureChange, Upgrade, UpgradeStatus
from sluice.api.user import AuthenticationType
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
            "has(self.keys) || has(self.external) || self.listeners.all(l, !(l.authentication in ['ServiceAccount', 'OIDC']))",
            "a listener with token authentication requires spec.keys, which loads Sluice's authentication classes "
            "into the brokers: add keys: {} to the spec",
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
            "has(self.keys) || self.listeners.all(l, !has(l.certificate))",
            "a custom listener certificate requires spec.keys, which lets brokers reload certificates: add keys: {} "
            "to the spec",
        ),
        cel(
            "has(self.keys) || has(self.external) || self.listeners.all(l, l.authentication != 'None')",
            "a listener without authentication requires spec.keys, which loads Sluice's authentication classes into "
            "the brokers: add keys: {} to the spec",
        ),
        cel(
            "self.networkPolicy.enabled || self.listeners.all(l, !has(l.clientPeers))",
            "a listener's clientPeers have no effect without NetworkPolicies: remove clientPeers, or remove "
            "networkPolicy.enabled: false",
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
        description="Enables rotation of the cluster's certificates and CAs without restarts, and rotation and "
        "revocation of Users' credentials. Set it to `{}` to rotate and revoke on request. Adding the field "
        "to a running cluster restarts each node twice. For an external cluster, only `keys.users` can be "
        "set.",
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
        description="Other namespaces whose objects may refer to this cluster; `*` means all.",
    )
    deletion_protection: bool = Field(
        default=False,
        description="Whether Kubernetes refuses to delete this MessagingCluster and its namespace. To delete them, set it to `false` first.",
        json_schema_extra=omit_default(),
    )
    tenants: list[Tenant] = Field(
        default_factory=list,
        max_length=500,
        description="Tenants are namespaces whose objects may use only Kafka names with certain prefixes. Other allowed "
        "namespaces may use any name that doesn't start with a tenant's prefix. The cluster's own namespace "
        "may use all names.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["namespace"]},
    )


class NodeStatus(Model):
    """One Kafka node."""

    id: int = Field(description="Kafka's node id.")
    name: str = Field(description="Name of the StatefulSet and the PersistentVolumeClaim.")
    pool: str = Field(description="Node pool.")
    zone: str | None = Field(
        default=None, description="The zone to which the node is assigned, if its pool sets `zones`."
    )
    ready: bool = Field(description="Whether the pod is ready.")
    current: bool = Field(description="Whether the pod is up to date with the spec.")
    active_controller: bool | None = Field(
        default=None,
        description="True for the node that led the controller quorum when Sluice last checked, usually within "
        "the last minute. Not set on any node while Kafka can't be queried.",
    )
    away_since: str | None = Field(
        default=None, description="When the broker became unavailable. Not set while the broker serves clients."
    )
    transfer: Transfer | None = Field(
        default=None,
        description="Why the broker's replicas are being moved. `Filling`: the broker is new, and receives its share "
        f"of the replicas. `Draining`: the annotation `{DRAIN_ANNOTATION}` lists the broker, or the broker is no "
        "longer in the spec and is removed once its replicas are on other brokers. `Replaced`: the broker has been "
        "unavailable for too long, and other brokers store its replicas until it returns. `Balancing`: a rebalance "
        "was requested.",
    )
    drain: NodeDrain | None = Field(
        default=None,
        description=f"Progress of the broker's drain. Set while the annotation `{DRAIN_ANNOTATION}` lists the broker, "
        "and while the broker is being removed.",
    )


class ListenerStatus(Model):
    """Address at which clients connect to a listener."""

    name: str = Field(description="Name of the listener.")
    bootstrap_servers: str = Field(description="Value for `bootstrap.servers`.")
    authentication: str | None = Field(default=None, description="How clients authenticate at the listener.")
    tls: bool | None = Field(
        default=None, description="`false` if connections aren't encrypted. Not set for listeners that use TLS."
    )
    user: str | None = Field(
        default=None, description="On a listener without authentication: the User that every connection acts as."
    )

    @property
    def is_open(self) -> bool:
        """Whether clients connect without authentication."""
        return self.authentication == AuthenticationType.NONE

    @property
    def uses_tls(self) -> bool:
        """Whether connections are encrypted."""
        return self.tls is not False


class MessagingClusterStatus(Status):
    """Observed state of a cluster."""

    cluster_id: str | None = Field(default=None, description="Kafka's cluster id.")
    version: str | None = Field(default=None, description="Kafka version that every node runs.")
    format_version: str | None = Field(
        default=None,
        description="The oldest Kafka version that can read the cluster's metadata. This is the version that the "
        "cluster was formatted with, or a later version whose feature levels have been finalized.",
    )
    brokers: int | None = Field(default=None, description="Number of brokers. Not set while Kafka can't be queried.")
    capabilities: list[CapabilityStatus] = Field(
        default_factory=list,
        description="Lists which of Sluice's features work with an external cluster, and what is missing for those that "
        "don't. `kubectl sluice doctor` prints this list.",
    )
    nodes: list[NodeStatus] = Field(default_factory=list, description="Kafka nodes that Sluice runs.")
    removed_ids: list[int] = Field(
        default_factory=list,
        description="The ids in the node pools' `removedIds` that Sluice has accepted. Sluice compares the spec with "
        "this list, so that a mistake in a later change doesn't remove another broker.",
    )
    listeners: list[ListenerStatus] = Field(default_factory=list, description="Addresses of the listeners.")
    open_listeners: list[OpenListenerStatus] = Field(
        default_factory=list, description="Listeners without authentication, and the clients that still use them."
    )
    storage: list[BrokerStorage] = Field(
        default_factory=list,
        description="Usage of the brokers' disks. Sluice updates this field when a disk becomes nearly full, and when "
        "the disk has enough free space again. A broker has no entry while Sluice can't measure its disk.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["broker"]},
    )
    volumes: list[BrokerVolume] = Field(
        default_factory=list,
        description="The volumes that contain brokers' records. Neither retention nor an Erasure removes records from "
        "a volume that no broker uses.",
    )
    stray_folders: list[BrokerStrayFolders] = Field(
        default_factory=list,
        description="Brokers that have stray folders (leftover data of moved or deleted replicas), and brokers whose "
        "disks Sluice can't check for them.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["broker"]},
    )
    unclean_elections: list[UncleanElectionRecord] = Field(
        default_factory=list, description="Unclean elections that were allowed, and their results."
    )
    sick_leaders: list[SickLeader] = Field(
        default_factory=list,
        description="Brokers that are the only in-sync replica of partitions that they lead, while their followers are "
        "in sync under other leaders.",
    )
    sick_leader_stops: list[SickLeaderStop] = Field(
        default_factory=list,
        description="The latest stops that Sluice made because `spec.failover.sickLeader` is `Restart`.",
    )
    ca_secret_name: str | None = Field(
        default=None, description="Secret with the CA certificate (`ca.crt`) that clients must trust."
    )
    logins: bool | None = Field(
        default=None,
        description="True once all nodes support several sets of credentials (logins) for one User. Rotating and "
        "revoking credentials (`spec.keys`) requires this support. Once true, the field remains true.",
    )
    keys: KeysStatus | None = Field(
        default=None,
        description="Ages of the cluster's certificates and CAs, and the progress of their rotation (`spec.keys`).",
    )
    first_expiry: FirstExpiry | None = Field(
        default=None,
        description="The certificate that expires first, among the cluster's CAs, its nodes' certificates and the "
        "certificates that you provide for listeners. Also set without `spec.keys`.",
    )
    restore: RestoreStatus | None = Field(
        default=None, description="Status of the restore from an archive (`spec.restoreFrom`)."
    )
    demoted: bool | None = Field(
        default=None,
        description="True if a standby has replaced this cluster, for as long as the cluster remains closed.",
    )
    upgrade: UpgradeStatus | None = Field(default=None, description="Status of the latest upgrade.")
    changed_settings: dict[str, str] = Field(
        default_factory=dict,
        description="When Sluice last changed each dynamic Kafka setting on the running brokers. If clients fail "
        "during an upgrade, the message lists the recent changes, because they can take effect at a restart.",
    )
    features: list[FeatureChange] = Field(
        default_factory=list,
        description="Feature levels that can be raised after an upgrade. Until they are raised, you can return to the "
        "older Kafka version.",
    )
    finalize: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{FINALIZE_ANNOTATION}` that Sluice has seen. To raise feature levels again, set another value with `{ANNOTATE_COMMAND}`.",
    )
    roll: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{ROLL_ANNOTATION}` that Sluice has seen. To restart nodes again, set another value with `{ANNOTATE_COMMAND}`.",
    )
    rebalance: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{REBALANCE_ANNOTATION}` that Sluice has seen. To rebalance again, set another value with `{ANNOTATE_COMMAND}`.",
    )
    rebalance_advice: RebalanceAdviceStatus | None = Field(
        default=None,
        description="Set while a rebalance would make the load of the brokers clearly more even. Sluice never starts a "
        "rebalance automatically.",
    )
    restart: RequestedRestart | None = Field(
        default=None, description=f"The latest request to restart one node with the annotation `{RESTART_ANNOTATION}`."
    )
    stray_deletion: StrayDeletion | None = Field(
        default=None,
        description=f"The latest request to delete stray folders with the annotation `{DELETE_STRAY_ANNOTATION}`.",
    )
    node_audit: NodeAudit | None = Field(
        default=None, description="Requested restarts and drains that Sluice records in the audit log."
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
