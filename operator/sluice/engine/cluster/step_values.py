"""Frozen values that the steps of a cluster's reconciliation pass on: nodes, answers of Kafka, decision, replicas."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.certificates import NOUNS, FirstExpiry, KeysStatus, Subject
from sluice.api.cluster import MessagingClusterSpec, NodeStatus
from sluice.api.failover import SickLeader, SickLeaderStop, UncleanElectionRecord
from sluice.api.node_requests import NodeDrain
from sluice.api.open_listeners import OpenListenerStatus
from sluice.api.placement import Transfer
from sluice.api.storage_status import BrokerStorage, BrokerStrayFolders
from sluice.api.upgrade import FeatureChange, UpgradePhase, UpgradeStatus
from sluice.engine.cluster.kafka_response_cache import KafkaSnapshot
from sluice.manifests.node import Node
from sluice.plan.cluster.config.settings_in_effect import BrokerSettings
from sluice.plan.cluster.keys.rotations import Rotation
from sluice.plan.cluster.listeners.addresses import Addresses
from sluice.plan.cluster.listeners.listener_security import ListenerSecurity
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.nodes.identity import ClusterIdentity
from sluice.plan.cluster.nodes.node_and_kafka_state import KafkaState, NodeHealth, NodeState
from sluice.plan.cluster.nodes.spec_brokers import count_spec_brokers
from sluice.plan.cluster.restarts.restart_gate import RestartNode
from sluice.plan.cluster.upgrade import node_revisions
from sluice.plan.cluster.upgrade.settings_trial import TrialStep
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import AdvanceNode, Decision, DeferRestarts, RecordUpgrade, SoakNodes
from sluice.plan.kafka_types import Broker, ClusterDescription, QuorumDescription, TopicPartition
from sluice.plan.problem import Problem
from sluice.plan.replicas.cordons import ObservedCordons
from sluice.plan.replicas.drains import DrainRequests

_SECRETS_AGAIN: Final = 3.0
"""Seconds until the next reconciliation while Users' Secrets or brokers are yet to get a CA."""


@dataclass(frozen=True, kw_only=True)
class DesiredNodes:
    """Nodes as the spec asks for them.

    Attributes:
        nodes: every node that Sluice keeps up to date.
        stateful_sets: StatefulSets by node id; a broker without an address keeps its present one, if there is one.
        leaving: ids of the brokers that the spec no longer has.
        leftover: leaving brokers that Sluice no longer updates.
        problems: parts of the spec that aren't done.
        served: names of the listeners that every broker has.
        configured_brokers: the number of brokers that the nodes' present defaults are for; 0 if unknown.
        changing_listeners: the brokers' security of each listener whose protection isn't yet the one in the spec.
        unapplied_network: objects that decide who reaches the listeners, and that couldn't be updated.
    """

    nodes: Sequence[Node]
    stateful_sets: Mapping[int, MutableBody]
    addresses: Addresses
    leaving: frozenset[int] = frozenset()
    leftover: Sequence[LeftoverNode] = ()
    problems: Sequence[Problem] = field(default=())
    served: frozenset[str] = frozenset()
    configured_brokers: int = 0
    changing_listeners: Mapping[str, Sequence[ListenerSecurity]] = field(default_factory=dict)
    unapplied_network: Sequence[str] = ()

    @property
    def broker_ids(self) -> frozenset[int]:
        """Ids of all brokers."""
        nodes = {node.id for node in self.nodes if node.is_broker}
        return frozenset(nodes | {node.id for node in self.leftover if node.broker})

    def count_brokers(self, spec: MessagingClusterSpec) -> int:
        """The number of brokers that internal topics follow: that in the spec, as far as the cluster has so many.

        A leaving broker counts only in place of a new one that Sluice may not create yet.
        """
        return max(len(self.staying), min(count_spec_brokers(spec), len(self.broker_ids)))

    def count_brokers_for_defaults(self, spec: MessagingClusterSpec) -> int:
        """The number of brokers that the replication defaults follow.

        A leaving broker never raises them. It keeps them from falling until it is gone, as its removal may be refused.
        """
        return max(self.count_brokers(spec), min(self.configured_brokers, len(self.broker_ids)))

    @property
    def staying(self) -> list[int]:
        """Ids of the brokers that the spec asks for."""
        return [node.id for node in self.nodes if node.is_broker and node.id not in self.leaving]

    @property
    def names_of_leaving(self) -> dict[int, str]:
        """Names of the brokers that the spec no longer has, by id."""
        names = {node.id: node.name for node in self.nodes} | {node.id: node.name for node in self.leftover}
        return {broker: name for broker, name in sorted(names.items()) if broker in self.leaving}


@dataclass(frozen=True, kw_only=True)
class NodesView:
    """Observed nodes, and the StatefulSet that each must have now, which the latest upgrade decides.

    Attributes:
        bodies: StatefulSets, by node id.
        upgrade: record of the latest upgrade.
        target: hashes of the spec and of the Sluice release, which identify an upgrade.
        leftover: existing nodes that Sluice no longer updates. The restart gate has to know them all the same.
        stopped: ids of the leftover nodes that were stopped for their removal.
    """

    bodies: Mapping[int, MutableBody]
    members: Sequence[UpgradeNode]
    upgrade: UpgradeStatus | None = None
    target: str = ""
    leftover: Sequence[NodeState] = ()
    stopped: frozenset[int] = frozenset()

    @property
    def nodes(self) -> list[NodeState]:
        """Every node whose pod the PodDisruptionBudget can select."""
        return [*(member.node for member in self.members), *self.leftover]

    @property
    def running(self) -> list[NodeState]:
        """Every node that has to run, including those of a removed pool that Kafka still needs."""
        return [node for node in self.nodes if node.id not in self.stopped]

    @property
    def stale(self) -> bool:
        """Whether a node has to be restarted, or upgraded nodes are still watched."""
        return node_revisions.is_upgrading(self.upgrade) or not all(member.current for member in self.members)

    @property
    def at_rest(self) -> bool:
        """Whether no upgrade is under way and no node has to be restarted now, though an upgrade may be due."""
        return not node_revisions.is_upgrading(self.upgrade) and all(m.node.why_stale is None for m in self.members)

    @property
    def ready(self) -> bool:
        """Whether Kubernetes counts every node as ready."""
        return all(node.health is NodeHealth.READY for node in self.running)

    @property
    def rolled_back(self) -> bool:
        """Whether the upgrade to the present spec was rolled back, and isn't tried again."""
        return (
            self.upgrade is not None
            and self.upgrade.phase is UpgradePhase.ROLLED_BACK
            and node_revisions.needs_rollback(self.upgrade, self.target)
            and any(member.why_target is not None for member in self.members)
        )

    def runs_version(self, version: str) -> bool:
        """Whether all nodes run ``version``, which the spec asks for, and no upgrade could take it back.

        They may still wait for a Sluice release that was installed in the middle of the upgrade.
        """
        record = self.upgrade
        if record is not None and record.phase is UpgradePhase.COMPLETE and record.to_version == version:
            return bool(self.members) and all(member.current or member.release_only for member in self.members)
        return bool(self.members) and not self.stale

    def used_roll_token(self, token: str | None, used: str | None) -> str | None:
        """The roll annotation's value to record as used: ``token``, or still ``used`` while nodes wait to restart."""
        waits = any(member.release_only for member in self.members)
        acted = self.upgrade is not None and node_revisions.is_upgrading(self.upgrade) and self.upgrade.at_once
        return used if waits and not acted else token


@dataclass(frozen=True, kw_only=True)
class KeysView:
    """The state of a cluster's certificates and CAs after a reconciliation.

    Attributes:
        status: None until brokers reload their keys.
        unloaded: the time since which each broker has files that no handshake has confirmed, by the node's name.
        reload: ids of the brokers to ask for a reload. One that has just shown its files is asked once more, since the
            kubelet may have swapped them in the middle of its reload.
        unaudited: rotations that the audit log may lack.
        problems: parts of the spec that aren't done.
        awaited: sentences on the company's certificates and CAs that wait for somebody.
        again: seconds until the next step is due.
    """

    status: KeysStatus | None = None
    unloaded: Mapping[str, datetime] = field(default_factory=dict)
    reload: Sequence[int] = ()
    unaudited: Mapping[Subject, Sequence[Rotation]] = field(default_factory=dict)
    problems: Sequence[Problem] = ()
    awaited: Sequence[str] = ()
    again: float = math.inf
    first_expiry: FirstExpiry | None = None

    def with_authorities(
        self,
        status: KeysStatus,
        unaudited: Mapping[Subject, Sequence[Rotation]],
        problems: Sequence[Problem],
        now: datetime,
    ) -> KeysView:
        """This view with the CAs' status and problems added, and the delay until their next step."""
        times = [status.of(subject).renew_at for subject in Subject]
        times += [status.ca.signs_at, status.certificates.signs_at]
        # (The status has whole seconds.)
        waits = [(time - now).total_seconds() + 1 for time in times if time is not None]
        waits = [wait for wait in waits if wait > 0]
        if status.ca.under_way and status.ca.signs_at is None:
            waits.append(_SECRETS_AGAIN)
        again = min([self.again, *waits])
        return replace(self, status=status, unaudited=unaudited, problems=[*problems, *self.problems], again=again)

    def notes(self) -> list[str]:
        """Messages for the Ready condition on CAs that are being replaced, and on waiting company certificates."""
        steps = {subject: (self.status or KeysStatus()).of(subject).under_way for subject in Subject}
        return [
            f"{NOUNS[subject]} is being replaced: {step}"
            for subject, step in steps.items()
            if step and subject is not Subject.CERTIFICATES
        ] + list(self.awaited)


@dataclass(frozen=True, kw_only=True)
class ObservedCluster:
    """A cluster as Kubernetes shows it, after everything that nodes need around them was brought up to date.

    Attributes:
        version: Kafka version that the spec asks for, as far as it can be reached.
        leftover: status of the leaving brokers that Sluice no longer updates.
        transfers: whether each broker is drained, replaced, filled or balanced, by id.
        away: since when brokers haven't served, by broker id.
        settling: a node has just become ready, so replicas may still be catching up.
        problems: parts of the spec that aren't done.
        notes: warnings for the message of the Ready condition.
        keys: certificates and CAs that brokers reload.
        has_authorities: the Secrets of the CAs are in order, so that certificates can be issued.
        drains: brokers that the annotation asks to drain.
        removed_ids: the accepted ``removedIds`` of all pools.
        claims: the size of each node's PersistentVolumeClaim in bytes, by node id.
    """

    identity: ClusterIdentity
    version: str
    desired: DesiredNodes
    view: NodesView
    leftover: Sequence[NodeStatus] = ()
    transfers: Mapping[int, Transfer] = field(default_factory=dict)
    away: Mapping[int, str] = field(default_factory=dict)
    settling: bool = False
    problems: Sequence[Problem] = ()
    notes: Sequence[str] = ()
    keys: KeysView = field(default_factory=KeysView)
    has_authorities: bool = True
    drains: DrainRequests = field(default_factory=DrainRequests)
    removed_ids: Sequence[int] = ()
    claims: Mapping[int, int] = field(default_factory=dict)


@dataclass(frozen=True)
class UncleanElectionsView:
    """Unclean elections: records for the status, and confirmations that aren't carried out.

    ``pending``: a record is new, and the next reconciliation acts on it.
    """

    records: Sequence[UncleanElectionRecord] = ()
    problems: Sequence[Problem] = ()
    pending: bool = False


@dataclass(frozen=True)
class SickLeadersView:
    """The leaders that are alone in sync. Those that are sick are marked in `NodeState.sick_since`.

    Attributes:
        partitions: the partitions in which each of them is alone, by broker id.
        watched_since: since when this operator has seen each of them alone, by broker id.
        again: seconds until they have to be observed again.
    """

    partitions: Mapping[int, Sequence[TopicPartition]] = field(default_factory=dict)
    watched_since: Mapping[int, datetime] = field(default_factory=dict)
    again: float = math.inf


@dataclass(frozen=True)
class SickLeaderReport:
    """``status.sickLeaders`` and ``status.sickLeaderStops``, their problems, and the seconds until the next check."""

    leaders: Sequence[SickLeader] = ()
    stops: Sequence[SickLeaderStop] = ()
    problems: Sequence[Problem] = ()
    again: float = math.inf


@dataclass(frozen=True)
class VoterState:
    """The KRaft quorum after all changes of its voters that were possible now.

    Attributes:
        changes: messages on the voters that were added or removed.
        waits: what further changes wait for; empty if the voters are as the spec asks.
    """

    quorum: QuorumDescription
    changes: Sequence[str] = ()
    waits: str = ""


@dataclass(frozen=True, kw_only=True)
class KafkaView:
    """Kafka's state as read in one reconciliation. If Kafka stops answering, later fields keep their defaults.

    Attributes:
        identity: identity of the cluster, after what Kafka's answers have changed of it.
        away: since when brokers haven't served, by broker id.
        gone: brokers that have been away for too long.
        snapshot: all topics and replicas, shared by the steps; None if Kafka wasn't asked, or doesn't answer.
        state: partitions and quorum for the restart gate; None if no restart or eviction needs them.
        votes: controllers that vote; None until the first ones are complete.
        rates: replication throttle rates among the broker defaults: set while replicas are moved.
        misconfigured: brokers that aren't known to use the cluster's settings. They get no replicas.
        changed_settings: the dynamic settings that were changed in this reconciliation, each with the time.
        settings: the brokers' dynamic settings; None if they weren't read.
        tightened: the limits that have to pass a trial on one broker first.
        trial: the latest trial of such limits, and what it is waiting for.
        cordons: brokers on which Kafka places no new partitions.
        warnings: sentences for the Ready condition.
        storage: brokers' disks for the status; None if they weren't measured.
        gaining: brokers whose replication lag is falling.
        clearing: as `StrayFoldersView.clearing`.
        may_have_strays: as `StrayFoldersView.may_have_strays`.
        elections: unclean elections; None: as before.
        sick_leaders: the leaders that are alone in sync.
        features: feature levels that can be raised; None: as before.
        finalized: value of the finalize annotation, once the feature levels are raised.
        problems: parts of the spec that aren't done.
        notes: sentences for the condition, on principals without a User.
        open_listeners: the status of the listeners without authentication.
        unreachable: why Kafka doesn't answer; empty if it does, or wasn't asked.
        is_starting: Kafka doesn't answer only because a broker is starting.
        brief_outage: a ready cluster has been unreachable for a moment only, so the status doesn't say it yet.
        may_answer: the outage is still too short to restart a node without asking Kafka.
    """

    identity: ClusterIdentity
    away: Mapping[int, str] = field(default_factory=dict)
    gone: frozenset[int] = frozenset()
    description: ClusterDescription | None = None
    snapshot: KafkaSnapshot | None = None
    state: KafkaState | None = None
    votes: VoterState | None = None
    rates: Mapping[str, str] = field(default_factory=dict)
    misconfigured: frozenset[int] = frozenset()
    changed_settings: Mapping[str, str] = field(default_factory=dict)
    settings: BrokerSettings | None = None
    tightened: Mapping[str, str] = field(default_factory=dict)
    trial: TrialStep = field(default_factory=lambda: TrialStep(None))
    cordons: ObservedCordons = field(default_factory=ObservedCordons)
    warnings: Sequence[str] = ()
    storage: Sequence[BrokerStorage] | None = None
    gaining: frozenset[int] = frozenset()
    clearing: frozenset[int] = frozenset()
    may_have_strays: frozenset[int] = frozenset()
    elections: UncleanElectionsView | None = None
    sick_leaders: SickLeadersView = field(default_factory=SickLeadersView)
    features: Sequence[FeatureChange] | None = None
    finalized: str | None = None
    problems: Sequence[Problem] = ()
    notes: Sequence[str] = ()
    open_listeners: Sequence[OpenListenerStatus] = ()
    unreachable: str = ""
    is_starting: bool = False
    brief_outage: bool = False
    may_answer: bool = False

    @property
    def answers(self) -> bool:
        """Whether Kafka was asked, and has answered every request."""
        return self.description is not None and not self.unreachable

    @property
    def brokers(self) -> Sequence[Broker]:
        """Registered brokers, as far as Kafka was asked."""
        return self.description.brokers if self.description is not None else ()

    @property
    def fenced(self) -> frozenset[int]:
        """Brokers that Kafka doesn't count among those that serve, whatever their pods say."""
        return frozenset(self.away) if self.answers else frozenset()


@dataclass(frozen=True, kw_only=True)
class NodeDecision:
    """The decision on a cluster's nodes: restart, upgrade, wait, or nothing to do.

    Attributes:
        view: the nodes, with the record of the latest upgrade as the step leaves it.
        cold: names of brokers that have just come back, by id: they don't lead partitions until they are warmed up.
        is_requested: the step is a restart that a user or a trial has requested, and no part of an upgrade.
        request_waits: why a requested restart has to wait; empty if it doesn't.
        is_unasked: the step is the stop of a sick leader that Sluice makes by itself.
    """

    step: Decision
    view: NodesView
    cold: Mapping[int, str] = field(default_factory=dict)
    is_requested: bool = False
    request_waits: str = ""
    is_unasked: bool = False

    @property
    def restarts(self) -> bool:
        """Whether a node is restarted now."""
        return isinstance(self.step, RestartNode | AdvanceNode)

    @property
    def keeps_template(self) -> bool:
        """Whether the node's StatefulSet must not be written, because a requested restart brings no change."""
        if not (self.is_requested and isinstance(self.step, RestartNode)):
            return False
        return self.step.node.why_stale is not None or self.step.node.id not in self.view.bodies

    @property
    def makes_progress(self) -> bool:
        """Whether a rolling restart advances: a node restarts, a soak is running, or a broker recovers its logs."""
        is_soaking = isinstance(self.step, SoakNodes) and not self.step.paused
        return self.restarts or is_soaking or (self.view.stale and any(node.recovering for node in self.view.nodes))

    def delays_evictions(self, kafka: KafkaView) -> bool:
        """Whether evictions wait: for the step that follows a record at once, or for a cold or fenced broker.

        They also wait while no broker is ready, since Kafka isn't asked about the other nodes then.
        """
        # `plan_budget` judges the nodes that don't work. One of them may be gone for good.
        awaited = kafka.fenced - {node.id for node in self.view.nodes if node.idle or not node.is_working}
        asked = kafka.description is not None or bool(kafka.unreachable)
        return isinstance(self.step, RecordUpgrade) or bool(self.cold or awaited) or not asked

    @property
    def calm(self) -> bool:
        """Whether every node is ready or idle, and none is about to be restarted (a watched canary doesn't count)."""
        if self.is_requested or self.is_unasked:
            return False
        return all(member.node.health is NodeHealth.READY or member.node.idle for member in self.view.members) and (
            isinstance(self.step, SoakNodes | DeferRestarts) or not self.view.stale or self.view.rolled_back
        )

    def may_move(self, gone: frozenset[int]) -> bool:
        """Whether replicas may begin to move, given the brokers that are ``gone``, which means away for too long.

        Normally moves wait for a rolling restart, because they would delay it or distort the measurements of upgraded
        nodes. They don't wait if the restarts are deferred, paused or rolled back. They also don't wait if a broker is
        gone, or a leaving or drained broker is overdue, because a restart might wait for that broker for ever.
        """
        if self.is_requested or self.is_unasked:
            return False
        are_restarts_paused = isinstance(self.step, DeferRestarts) or (
            isinstance(self.step, SoakNodes) and self.step.paused
        )
        has_overdue_broker = any(
            (node.leaving or node.drained) and node.broker and node.overdue and not node.idle
            for node in self.view.nodes
        )
        return bool(gone) or has_overdue_broker or are_restarts_paused or not self.view.stale or self.view.rolled_back


@dataclass(frozen=True)
class StrayFoldersView:
    """The stray folders on a cluster's disks.

    Attributes:
        entries: ``status.strayFolders``.
        clearing: brokers that get no replicas back yet: their stray folders are being deleted, or weren't listed yet.
        notes: warnings for the message of the Ready condition.
        may_have_strays: all brokers except those that serve, and had no stray folders at a check since their start.
    """

    entries: Sequence[BrokerStrayFolders] = ()
    clearing: frozenset[int] = frozenset()
    notes: Sequence[str] = ()
    may_have_strays: frozenset[int] = frozenset()


@dataclass(frozen=True, kw_only=True)
class ReplicaProgress:
    """The progress of a cluster's partition reassignments, for its status.

    Attributes:
        transfers: whether each broker is drained, replaced, filled or balanced, by id.
        waits: what the moves wait for.
        moving: replicas are on the move.
        short: bytes of room that brokers lack for the replicas that wait to be moved to them.
        problems: parts of the spec that aren't done.
        drains: the status of each drain, by id.
    """

    transfers: Mapping[int, Transfer] = field(default_factory=dict)
    waits: Sequence[str] = ()
    moving: bool = False
    problems: Sequence[Problem] = ()
    short: Mapping[int, int] = field(default_factory=dict)
    drains: Mapping[int, NodeDrain] = field(default_factory=dict)
