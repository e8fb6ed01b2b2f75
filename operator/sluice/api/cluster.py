"""MessagingCluster: Kafka nodes run by Sluice, or a Kafka that already exists."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from pydantic import Field

from sluice.api.base import (
    CONFIG_KEYS,
    MAX_CONFIGS,
    MAX_REGIONS,
    ConfigValue,
    Model,
    Region,
    Status,
    cel,
    rules,
    worded,
)
from sluice.api.broker_config import OWNED_MESSAGE, RETENTION_DEFAULTS, owned_rule
from sluice.api.external import ExternalCluster
from sluice.api.failover import Failover, UncleanElectionRecord
from sluice.api.keys import ClusterKeys
from sluice.api.kubernetes import NetworkPolicyPeer, ResourceRequirements
from sluice.api.listener import Listener
from sluice.api.maintenance import ROLL_ANNOTATION, MaintenanceWindow
from sluice.api.placement import REBALANCE_ANNOTATION, Rebalance, Transfer
from sluice.api.pods import CLUSTER_RULES
from sluice.api.pods import PodTemplate as PodTemplate
from sluice.api.replay_policy import ReplayPolicy
from sluice.api.retention import Retention
from sluice.api.storage_status import BrokerStorage
from sluice.api.tenant import Tenant
from sluice.api.topic import DeletionPolicy
from sluice.api.upgrade import FINALIZE_ANNOTATION, FeatureChange, Upgrade, UpgradeStatus
from sluice.versions import KAFKA_VERSIONS


class Role(StrEnum):
    """KRaft process roles."""

    CONTROLLER = "controller"
    BROKER = "broker"


class Encryption(StrEnum):
    """Whether volumes have to be encrypted at rest."""

    REQUIRED = "Required"


class Storage(Model):
    """A node's volume."""

    model_config = rules(
        cel(
            "has(self.storageClassName) == has(oldSelf.storageClassName) && (!has(self.storageClassName) || self.storageClassName == oldSelf.storageClassName)",
            "storageClassName can't be changed: Kubernetes has no way to move a volume. Add a pool with the other class, and remove this one",
        ),
    )

    size: str = Field(
        pattern=r"^[0-9]+(\.[0-9]+)?(Ki|Mi|Gi|Ti|Pi|k|M|G|T|P)?$",
        max_length=30,
        json_schema_extra={
            **worded("size has to be a Kubernetes quantity such as 100Gi, without a sign"),
            "x-kubernetes-validations": [
                cel("!isQuantity(self) || quantity(self).isGreaterThan(quantity('0'))", "size has to be above zero"),
            ],
        },
        description="Size, as a Kubernetes quantity. Can be raised if the storage class allows it, but never lowered.",
    )
    storage_class_name: str | None = Field(
        default=None,
        min_length=1,
        max_length=253,
        description="Storage class. Default: the Kubernetes cluster's default class.",
    )
    encryption: Encryption | None = Field(
        default=None,
        description="`Required`: Sluice creates volumes only with a storage class that is known to encrypt them, and reports volumes that aren't known to be encrypted. Setting it restarts nothing.",
    )


class Jvm(Model):
    """The Java virtual machine of a node."""

    heap: str | None = Field(
        default=None,
        pattern=r"^[1-9][0-9]{0,9}[kKmMgG]$",
        max_length=11,
        json_schema_extra=worded("heap has to be a number and k, m or g, such as 2g"),
        description="Heap size (-Xms and -Xmx), such as `2g`. Default: half of the memory limit, at most 6 GiB.",
    )
    options: list[
        Annotated[
            str,
            Field(
                pattern=r"^[^ \t\r\n]+$",
                max_length=1000,
                json_schema_extra=worded("an option of java is one word, without spaces or line breaks"),
            ),
        ]
    ] = Field(default_factory=list, max_length=50, description="Further options of `java`, one word each.")


class NodePool(Model):
    """Nodes that are alike: same roles, storage, rack and resources."""

    model_config = rules(
        cel("self.roles == oldSelf.roles", "roles of a pool can't be changed: add another pool"),
    )

    name: str = Field(
        pattern=r"^[a-z]([a-z0-9-]{0,18}[a-z0-9])?$",
        max_length=20,
        json_schema_extra=worded(
            "the name of a pool may have lower-case letters, digits and - only, has to start with a letter and can't end with -"
        ),
        description="Name of the pool; part of the names of its nodes.",
    )
    roles: list[Role] = Field(
        min_length=1,
        max_length=2,
        description="`controller`, `broker` or both.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    replicas: int = Field(ge=1, le=100, description="Number of nodes.")
    storage: Storage = Field(description="Each node's volume.")
    rack: str | None = Field(
        default=None,
        min_length=1,
        description="Rack (zone) of these nodes. Kafka gets it as `broker.rack`, and the pods only run on Kubernetes nodes whose label `rackTopologyKey` has this value.",
    )
    rack_topology_key: str = Field(
        default="topology.kubernetes.io/zone", description="Label of Kubernetes nodes that names the rack."
    )
    resources: ResourceRequirements | None = Field(
        default=None, description="Requests and limits of the Kafka container."
    )
    jvm: Jvm = Field(default=Jvm(), description="The Java virtual machine.")
    template: PodTemplate | None = Field(default=None, description="Replaces `spec.template` for this pool.")
    termination_grace_period_seconds: int | None = Field(
        default=None,
        ge=45,
        le=7200,
        description="Seconds that a node has to stop before Kubernetes kills it, and to check its logs when it starts. 45 unless set; brokers with thousands of partitions may need more.",
    )


class Probe(Model):
    """The built-in probe: a topic with a partition led by each broker, written to and read all the time."""

    enabled: bool = Field(default=True, description="Whether the probe runs.")
    interval_seconds: int = Field(default=5, ge=1, le=3600, description="Seconds between two rounds.")


class NetworkPolicy(Model):
    """Network-level access to client listeners."""

    enabled: bool = Field(
        default=True,
        description="Whether NetworkPolicies are created. They let nodes and the operator reach the internal ports, and clients the listeners.",
    )
    client_peers: list[NetworkPolicyPeer] = Field(
        default_factory=list, description="NetworkPolicyPeers that may reach the listeners; any if empty."
    )


class MessagingClusterSpec(Model):
    """Desired state of a cluster: nodes run by Sluice, or an external cluster."""

    model_config = rules(
        cel(
            "has(self.external) != has(self.nodePools)",
            "set either nodePools (Sluice runs Kafka) or external (Kafka exists already)",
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
            "unknown version: this release of Sluice runs Kafka " + ", ".join(KAFKA_VERSIONS),
            field_path=".version",
        ),
        # Fields with defaults are there even if nobody said them: what differs from the default was said.
        cel(
            "!has(self.external) || !(has(self.version) || has(self.image) || has(self.config) || has(self.allowShorterRetention) || has(self.template) || has(self.upgrade) || has(self.maintenanceWindows) || has(self.rebalance) || has(self.failover))",
            "Sluice doesn't configure an external cluster: leave out version, image, config, allowShorterRetention, template, upgrade, maintenanceWindows, rebalance and failover",
        ),
        cel(
            "!has(self.external) || self.listeners.all(l, l.name == 'tls' && l.port == 9093 && l.type == 'ClusterIP' && l.authentication == 'TLS')",
            "an external cluster has its own listeners: leave out listeners, and set its addresses in external.bootstrapServers",
        ),
        cel(
            "!has(self.external) || (self.networkPolicy.enabled && !has(self.networkPolicy.clientPeers) && self.deletionPolicy == 'Retain')",
            "Sluice creates no NetworkPolicies or volumes for an external cluster, and deletes none: leave out networkPolicy and deletionPolicy",
        ),
        cel(
            "!has(oldSelf.nodePools) || !has(self.nodePools) || self.nodePools.filter(p, 'controller' in p.roles).map(p, p.replicas).sum() >= 3 || (oldSelf.nodePools.filter(p, 'controller' in p.roles).all(p, self.nodePools.exists(q, q.name == p.name && q.replicas == p.replicas)) && self.nodePools.filter(p, 'controller' in p.roles).all(p, oldSelf.nodePools.exists(q, q.name == p.name)))",
            "a cluster can't be lowered to a single controller, and its only controller can't be replaced by another one: set at least 3 controllers, in the same pool or in another one",
        ),
        cel(
            "!has(self.nodePools) || self.nodePools.filter(p, 'controller' in p.roles).map(p, p.replicas).sum() % 2 == 1",
            "an odd number of controllers is needed: one controller more doesn't help the cluster survive another failure",
        ),
        cel(
            "self.listeners.all(a, self.listeners.filter(b, a.port == b.port).size() == 1)",
            "two listeners have the same port: give each listener its own",
        ),
        cel(
            "self.listeners.all(a, !(a.name in ['controller', 'replication']))",
            "the listener names controller and replication are the operator's own: choose another name",
        ),
        cel(
            "!has(self.external) || !has(self.keys)",
            "keys needs Sluice's classes in the brokers, which an external cluster doesn't have: leave out keys",
        ),
        cel(
            "!has(self.keys) || !has(self.keys.users) || !has(self.keys.users.inMaintenanceWindows) || !self.keys.users.inMaintenanceWindows || (has(self.maintenanceWindows) && size(self.maintenanceWindows) > 0)",
            "keys.users.inMaintenanceWindows would wait for ever: add maintenanceWindows, or leave it out",
        ),
        *CLUSTER_RULES,
    )

    version: str | None = Field(
        default=None,
        description=f"Kafka version: {', '.join(KAFKA_VERSIONS)}. Default: the newest when the cluster is created, which the status records.",
    )
    image: str | None = Field(
        default=None,
        min_length=1,
        description="Broker image. Default: the operator's image for this version. `version` has to be the Kafka version in the image.",
    )
    node_pools: list[NodePool] | None = Field(
        default=None,
        min_length=1,
        max_length=20,
        description="Nodes that Sluice runs.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    external: ExternalCluster | None = Field(default=None, description="A Kafka that already exists.")
    config: dict[str, ConfigValue] = Field(
        default_factory=dict,
        max_length=MAX_CONFIGS,
        json_schema_extra={"x-kubernetes-validations": [*CONFIG_KEYS, cel(owned_rule(), OWNED_MESSAGE)]},
        description="Broker configuration as in Kafka's documentation; values are strings. Dynamic settings are changed without a restart, others with a rolling restart. (`log.retention.hours` and `.minutes` are set as `log.retention.ms`, which is dynamic.)",
    )
    allow_shorter_retention: dict[str, ConfigValue] = Field(
        default_factory=dict,
        max_length=len(RETENTION_DEFAULTS),
        description="Consent to values of `log.retention.ms` (or `.minutes`, `.hours`), `log.retention.bytes` and `log.cleanup.policy` that make Kafka delete records at once and permanently. This concerns topics that were ever written to and have no such setting of their own. The consent is for exactly these values, and for no later ones.",
        json_schema_extra={
            "x-kubernetes-validations": [
                cel(
                    f"self.all(k, k in {sorted(RETENTION_DEFAULTS)})",
                    "allowShorterRetention is for log.retention.ms, .minutes, .hours and .bytes and log.cleanup.policy only: other configuration needs no consent",
                )
            ]
        },
    )
    listeners: list[Listener] = Field(
        default=[Listener(name="tls", port=9093)],
        min_length=1,
        max_length=10,
        description="Where clients connect.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["name"]},
    )
    template: PodTemplate = Field(default=PodTemplate(), description="Additions to the pod of every node.")
    network_policy: NetworkPolicy = Field(default=NetworkPolicy(), description="Network policies.")
    probe: Probe = Field(default=Probe(), description="The built-in probe.")
    upgrade: Upgrade | None = Field(
        default=None,
        description="How nodes are upgraded to another version, image or configuration. One node is upgraded first, as a canary, and watched. If it does worse than the others, Sluice rolls the upgrade back. If this isn't set, the defaults apply.",
    )
    maintenance_windows: list[MaintenanceWindow] = Field(
        default_factory=list,
        max_length=20,
        description="When nodes may be restarted for a new release of Sluice, which creates other pods from the same spec. Changes of the spec don't wait for a window.",
    )
    rebalance: Rebalance | None = Field(
        default=None,
        description="When Sluice moves replicas between brokers, and how fast. The defaults apply if it isn't set.",
    )
    failover: Failover | None = Field(
        default=None,
        description="What Sluice does, and may do, when brokers don't come back. If this isn't set, the defaults apply.",
    )
    deletion_policy: DeletionPolicy = Field(
        default=DeletionPolicy.RETAIN,
        description="What happens to volumes, keys and identity when this object is deleted, and to the volume of a broker that is removed. A later cluster of the same name adopts what was retained: it has the same data, cluster id and credentials.",
    )
    replay_policy: ReplayPolicy | None = Field(default=None, description="What replays on this cluster need.")
    retention: Retention | None = Field(default=None, description="How long topics keep records, by classes.")
    keys: ClusterKeys | None = Field(
        default=None,
        description="Rotation and revocation of Users' credentials; `{}` allows both on request. Setting it for the first time restarts the nodes once.",
    )
    regions: list[Region] | None = Field(
        default=None,
        min_length=1,
        max_length=MAX_REGIONS,
        description="All regions in which the cluster stores data, by names of your choice (`eu`, `eu-central-1`). Records of a Topic with `spec.residency` are copied here only if that list has all of these regions.",
        json_schema_extra={"x-kubernetes-list-type": "set"},
    )
    allowed_namespaces: list[Annotated[str, Field(min_length=1, max_length=63)]] = Field(
        default_factory=list,
        max_length=1000,
        description="Other namespaces whose objects may refer to this cluster; `*` is all.",
    )
    tenants: list[Tenant] = Field(
        default_factory=list,
        max_length=500,
        description="Namespaces whose objects may use only names in Kafka with certain prefixes. Other allowed namespaces may use the names that are no tenant's, and the cluster's own namespace all names.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["namespace"]},
    )


class NodeStatus(Model):
    """One Kafka node."""

    id: int = Field(description="Kafka's node id.")
    name: str = Field(description="Name of the StatefulSet and the PersistentVolumeClaim.")
    pool: str = Field(description="Node pool.")
    ready: bool = Field(description="Whether the pod is ready.")
    current: bool = Field(description="Whether the pod runs what the spec asks for.")
    away_since: str | None = Field(
        default=None, description="Since when the broker has been away; missing if it serves."
    )
    transfer: Transfer | None = Field(
        default=None,
        description="What becomes of the broker's replicas. `Filling`: the broker is new, and gets its share. `Draining`: the spec no longer has it; it is removed when other brokers have all of its replicas. `Replaced`: it has been away for too long, and other brokers have its replicas until it is back. `Balancing`: replicas are being balanced over the brokers, as requested.",
    )


class ListenerStatus(Model):
    """Address at which clients connect to a listener."""

    name: str = Field(description="Name of the listener.")
    bootstrap_servers: str = Field(description="Value for `bootstrap.servers`.")


class MessagingClusterStatus(Status):
    """Observed state of a cluster."""

    cluster_id: str | None = Field(default=None, description="Kafka's cluster id.")
    version: str | None = Field(default=None, description="Kafka version that every node runs.")
    format_version: str | None = Field(
        default=None,
        description="The oldest Kafka version that can read the cluster's metadata: the version that the cluster was formatted with, or whose feature levels were finalized since.",
    )
    brokers: int | None = Field(default=None, description="Number of brokers.")
    nodes: list[NodeStatus] = Field(default_factory=list, description="Kafka nodes that Sluice runs.")
    listeners: list[ListenerStatus] = Field(default_factory=list, description="Where clients connect.")
    storage: list[BrokerStorage] = Field(
        default_factory=list,
        description="Usage of the brokers' disks. Sluice updates it when a disk becomes nearly full, and when it has room again.",
        json_schema_extra={"x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["broker"]},
    )
    unclean_elections: list[UncleanElectionRecord] = Field(
        default_factory=list, description="Unclean elections that were allowed, and their results."
    )
    ca_secret_name: str | None = Field(default=None, description="Secret whose `ca.crt` clients trust.")
    logins: bool | None = Field(
        default=None,
        description="True when all nodes understand logins, so that Users' credentials can be rotated and revoked (`spec.keys`). It stays true.",
    )
    upgrade: UpgradeStatus | None = Field(default=None, description="The latest upgrade.")
    features: list[FeatureChange] = Field(
        default_factory=list,
        description="Feature levels that can be raised after upgrades. Until they are raised, you can go back to the older version.",
    )
    finalize: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{FINALIZE_ANNOTATION}` that Sluice has seen. To raise feature levels again, set another value.",
    )
    roll: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{ROLL_ANNOTATION}` that Sluice has seen. To restart nodes again, set another value.",
    )
    rebalance: str | None = Field(
        default=None,
        description=f"Last value of the annotation `{REBALANCE_ANNOTATION}` that Sluice has seen. To rebalance again, set another value.",
    )
