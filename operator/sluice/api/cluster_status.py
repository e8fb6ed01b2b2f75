"""The status of a MessagingCluster. Commands that show a cluster load it without the spec in `sluice.api.cluster`."""

from pydantic import Field

from sluice.api.base import ANNOTATE_COMMAND, Model, Status
from sluice.api.capabilities import CapabilityStatus
from sluice.api.certificates import FirstExpiry, KeysStatus
from sluice.api.choices import AuthenticationType
from sluice.api.failover import SickLeader, SickLeaderStop, UncleanElectionRecord
from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.node_audit import NodeAudit
from sluice.api.node_requests import DRAIN_ANNOTATION, NodeDrain
from sluice.api.node_restart import RESTART_ANNOTATION, RequestedRestart
from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.placement import REBALANCE_ANNOTATION, Transfer
from sluice.api.rebalance_request import RebalanceAdviceStatus
from sluice.api.restore import RestoreStatus
from sluice.api.settings_trial import SettingsTrial
from sluice.api.storage_status import BrokerStorage, BrokerStrayFolders, BrokerVolume
from sluice.api.stray_deletion import DELETE_STRAY_ANNOTATION, StrayDeletion
from sluice.api.upgrade import FINALIZE_ANNOTATION, FeatureChange, UpgradeStatus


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


class CheckedImage(Model):
    """The result of checking a custom broker image."""

    name: str = Field(description="The value of `spec.image` that was checked.")
    has_login_classes: bool = Field(description="Whether the image contains the Java classes for key rotation.")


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
        "revoking credentials requires this support. Once true, the field remains true.",
    )
    checked_image: CheckedImage | None = Field(default=None, description="Whether `spec.image` supports key rotation.")
    keys: KeysStatus | None = Field(
        default=None,
        description="Ages of the cluster's certificates and CAs, and the progress of their rotation.",
    )
    first_expiry: FirstExpiry | None = Field(
        default=None,
        description="The certificate that expires first, among the cluster's CAs, its nodes' certificates and the "
        "certificates that you provide for listeners.",
    )
    restore: RestoreStatus | None = Field(
        default=None, description="Status of the restore from an archive (`spec.restoreFrom`)."
    )
    demoted: bool | None = Field(
        default=None,
        description="True if a standby has replaced this cluster, for as long as the cluster remains closed.",
    )
    upgrade: UpgradeStatus | None = Field(default=None, description="Status of the latest upgrade.")
    settings_trial: SettingsTrial | None = Field(
        default=None, description="Status of the latest trial of tightened limits on one broker."
    )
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
