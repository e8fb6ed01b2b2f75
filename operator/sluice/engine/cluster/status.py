"""The status of a cluster: its progress in words, its conditions, and when to reconcile it again."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import Final

from sluice.api.base import ANNOTATE_COMMAND, Condition, ConditionType
from sluice.api.cluster import MessagingClusterStatus, NodeStatus
from sluice.api.cluster_status import CheckedImage
from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.node_requests import DrainState
from sluice.api.objects import Cluster
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.api.rebalance_request import RebalanceAdviceStatus
from sluice.api.upgrade import RETRY_ANNOTATION, UpgradePhase
from sluice.engine.cluster.pinned_nodes import report_pinned_nodes
from sluice.engine.cluster.step_values import (
    KafkaView,
    NodeDecision,
    ObservedCluster,
    ReplicaProgress,
    SickLeaderReport,
    StrayFoldersView,
)
from sluice.engine.runtime import conditions
from sluice.engine.standby.remaining_keys import recall_remaining_keys
from sluice.manifests import names
from sluice.plan.cluster.keys.rotations import describe_ignored_requests
from sluice.plan.cluster.listeners.removed_listeners import list_listener_statuses
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth
from sluice.plan.cluster.readiness import ClusterReadiness, decide_readiness
from sluice.plan.cluster.restarts.restart_gate import NodesUpToDate, RestartNode, RestartWait
from sluice.plan.cluster.spec_conflicts import list_spec_conflicts
from sluice.plan.cluster.storage.disk_forecast import add_full_disks
from sluice.plan.cluster.upgrade import node_revisions
from sluice.plan.cluster.upgrade.steps import AdvanceNode, DeferRestarts, RecordUpgrade, SoakNodes
from sluice.plan.handover.closure import ClusterClosure, was_demoted
from sluice.plan.login_classes import check_image, explain_missing_keys
from sluice.plan.problem import Problem
from sluice.plan.replicas.listed_stray_folders import limit_listed_folders
from sluice.plan.replicas.rebalance_admission import read_rebalance_token
from sluice.plan.restore.result import RestoreResult
from sluice.plan.tenant.sharing import describe_unlisted_namespaces
from sluice.plan.text import format_count, is_or_are, join_sentences

READY_AGAIN: Final = 60.0
"""Seconds between reconciliations of a ready cluster (its lag metrics are measured then)."""
PROGRESS_AGAIN: Final = 30.0
"""Requeue delay when Kubernetes reports progress anyway."""
ADDRESS_AGAIN: Final = 10.0
"""Requeue delay when a Service has no address yet (Kubernetes reports that too)."""
KAFKA_AGAIN: Final = 3.0
"""Requeue delay when only Kafka shows progress."""
MOVES_AGAIN: Final = 5.0
"""Requeue delay while replicas are moved."""
LEADERS_AGAIN: Final = 10.0
"""Requeue delay while preferred leaders don't lead yet, or replicas haven't caught up."""
LOG_LEVELS_AGAIN: Final = 10.0
"""Requeue delay while kubelets deliver new log levels."""
AT_ONCE: Final = 0.05
"""Requeue delay when the next reconciliation acts on a record that was just written."""
PHASES: Final = {
    UpgradePhase.PROGRESSING: Reason.UPGRADING,
    UpgradePhase.ROLLING_BACK: Reason.UPGRADE_ROLLING_BACK,
    UpgradePhase.ROLLED_BACK: Reason.UPGRADE_ROLLED_BACK,
    UpgradePhase.REVERTED: Reason.READY,
    UpgradePhase.COMPLETE: Reason.READY,
}
"""Reasons of conditions and Events, by the phase of an upgrade."""

_TRANSFERS: Final = {
    Transfer.DRAINING: "moving replicas off",
    Transfer.REPLACED: "other brokers are taking over the replicas of",
    Transfer.FILLING: "moving replicas to",
    Transfer.BALANCING: "replicas are being balanced across",
}


@dataclass(frozen=True, kw_only=True)
class ClusterReport:
    """The results of all steps of a cluster's reconciliation, from which its status is built.

    Attributes:
        observed: the nodes, as Kubernetes shows them.
        decided: the step that was taken for the nodes.
        lost: problems with lost machines.
        guarded: no pod may be evicted until the others have caught up.
        leaders_misplaced: some partitions aren't led by their preferred leader yet.
        notes: warnings for the message of the Ready condition.
        spread: conditions on zones and machines whose loss would stop the cluster.
        growth: the condition on volumes that grow automatically, if there are any.
        log_levels: the condition on ``spec.logging``, if the cluster sets that.
        open_listener_support: the condition on the nodes' classes, if the cluster has an open listener.
        bootstrap: the condition on ``spec.bootstrapServices``, if the cluster lists any.
        restore: the result of the restore or the standby. None: that step hasn't run yet.
        closure: whether the cluster is closed for a standby. None: that step hasn't run yet.
    """

    observed: ObservedCluster
    kafka: KafkaView
    decided: NodeDecision
    replicas: ReplicaProgress
    lost: Sequence[Problem] = ()
    guarded: bool = False
    leaders_misplaced: bool = False
    notes: Sequence[str] = ()
    spread: Sequence[Condition] = ()
    growth: Sequence[Condition] = ()
    log_levels: Sequence[Condition] = ()
    open_listener_support: Sequence[Condition] = ()
    bootstrap: Sequence[Condition] = ()
    strays: StrayFoldersView = field(default_factory=StrayFoldersView)
    sick: SickLeaderReport = field(default_factory=SickLeaderReport)
    advice: RebalanceAdviceStatus | None = None
    checked_image: CheckedImage | None = None
    restore: RestoreResult | None = None
    closure: ClusterClosure | None = None

    @classmethod
    def before_kafka(cls, observed: ObservedCluster) -> ClusterReport:
        """Report on nodes alone: Kafka wasn't asked yet, and nothing decided."""
        return cls(
            observed=observed,
            kafka=KafkaView(identity=observed.identity, away=observed.away),
            decided=NodeDecision(step=NodesUpToDate(), view=observed.view),
            replicas=ReplicaProgress(transfers=observed.transfers, drains=observed.drains.statuses),
        )

    @cached_property
    def nodes(self) -> list[NodeStatus]:
        """Status of every node that runs, or is about to."""
        desired = self.observed.desired
        transfers = self.replicas.transfers
        planned = {node.id: node for node in desired.nodes}
        leader = self.kafka.votes.quorum.leader_id if self.kafka.votes is not None else None
        members = [
            NodeStatus(
                id=member.node.id,
                name=member.node.name,
                pool=planned[member.node.id].pool.name,
                zone=planned[member.node.id].zone,
                ready=member.node.health is NodeHealth.READY,
                current=member.current and member.node.id not in desired.addresses.incomplete,
            )
            for member in self.observed.view.members
        ]
        nodes = [
            node.model_copy(
                update={
                    "active_controller": node.id == leader or None,
                    "away_since": self.kafka.away.get(node.id),
                    "transfer": transfers.get(node.id),
                    "drain": self.replicas.drains.get(node.id),
                }
            )
            for node in (*members, *self.observed.leftover)
        ]
        return sorted(nodes, key=lambda node: node.id)

    @property
    def has_kafka(self) -> bool:
        """Whether it is worth sending requests to Kafka, which may answer them although the cluster isn't ready."""
        return self.kafka.identity.bootstrapped and (self.kafka.description is not None or self.kafka.brief_outage)

    def problems(self) -> list[Problem]:
        """The problems of all steps that keep parts of the spec from being applied, and a rolled-back upgrade."""
        problems = [
            *self.sick.problems,
            *self.observed.problems,
            *self.observed.keys.problems,
            *self.kafka.problems,
            *self.lost,
            *self.replicas.problems,
            *report_pinned_nodes(self.decided),
        ]
        if self.kafka.votes is not None and self.kafka.votes.waits:
            problems.append(Problem(Reason.WAITING_FOR_NODES, self.kafka.votes.waits, waiting=True))
        trial = self.kafka.trial.record
        if trial is not None and trial.phase is UpgradePhase.ROLLED_BACK:
            message = (
                f"{trial.what} was tried on broker {trial.broker}, and rolled back: {'; '.join(trial.evidence)}. "
                "Correct spec.config. To try the same limits again, run kubectl sluice upgrade retry. If you intend "
                "to refuse these clients, run kubectl sluice upgrade accept"
            )
            problems.append(Problem(Reason.UPGRADE_ROLLED_BACK, message))
        view = self.decided.view
        if view.upgrade is None or not view.rolled_back:
            return problems
        message = (
            f"an upgrade ({view.upgrade.what}) was rolled back: {'; '.join(view.upgrade.evidence)}. Sluice doesn't "
            f"try it again until the spec changes. To retry the same upgrade, set the annotation {RETRY_ANNOTATION} "
            f"to a new value with {ANNOTATE_COMMAND}"
        )
        return [*problems, Problem(Reason.UPGRADE_ROLLED_BACK, message)]

    def progress(self) -> tuple[Reason | None, str]:
        """Reason and message of what is still to be done; the reason is None if nothing is."""
        step = self.decided.step
        identity = self.kafka.identity
        if restarts := self._describe_restarts():
            return restarts
        deferred = [step.why] if isinstance(step, DeferRestarts) else []
        if unready := self._list_unready_nodes():
            return self._choose_unready_reason(), "; ".join([*unready, *deferred])
        if self.kafka.unreachable and not self.kafka.brief_outage:
            reason = self._choose_unready_reason() if self.kafka.is_starting else Reason.KAFKA_UNREACHABLE
            return reason, self.kafka.unreachable
        if not identity.bootstrapped:
            return Reason.CREATING_NODES, (
                "the nodes are running, but the controllers haven't formed their initial quorum yet"
            )

        if trial := self._describe_trial():
            return trial

        running = len(self.decided.view.running)
        parts = [f"{format_count(running, 'node', 'run')} Kafka {identity.version}", *deferred]
        drained = [node.name for node in self.nodes if node.id in self.drained]
        if drained:
            parts.append(f"{', '.join(drained)} {is_or_are(len(drained))} drained")
        return None, "; ".join([*parts, *self.describe_transfers()])

    def _describe_restarts(self) -> tuple[Reason, str] | None:
        """Reason and message of a rolling restart or an upgrade, if one is in progress."""
        phase_reason, suffix = self._phase()
        match self.decided.step:
            case RestartNode(node=node, why=why) | AdvanceNode(node=node, why=why):
                return phase_reason, f"restarting {node.name}: {why}{suffix}"
            case RestartWait(why=reasons, blocked=blocked):
                reason = Reason.ROLL_BLOCKED if blocked and not self.observed.settling else phase_reason
                return reason, f"{self._describe_remaining()}; waiting: {'; '.join(reasons)}{suffix}"
            case SoakNodes(why=why, paused=paused):
                reason = (
                    Reason.UPGRADE_PAUSED if paused and phase_reason is not Reason.CLIENTS_FAILING else phase_reason
                )
                return reason, why
            case RecordUpgrade(status=changed, message=message) if changed.phase is not UpgradePhase.ROLLED_BACK:
                # The next reconciliation follows at once, and acts on the record.
                reason = Reason.UPGRADING if phase_reason is Reason.ROLLING else phase_reason
                return reason, message or f"{self._describe_remaining()}{suffix}"
        return None

    def _describe_trial(self) -> tuple[Reason, str] | None:
        """Reason and message of a trial of tightened limits, if one is running or is about to begin."""
        record, message = self.kafka.trial.record, self.kafka.trial.message
        if record is not None and record.is_open:
            details = "; ".join(record.evidence) or message or "waiting for Kafka"
            return PHASES[record.phase], f"trying {record.what} on one broker: {details}"
        if self.kafka.tightened and (record is None or record.phase is not UpgradePhase.ROLLED_BACK):
            return Reason.UPGRADING, f"Sluice is about to try {', '.join(self.kafka.tightened)} on one broker"
        return None

    def _list_unready_nodes(self) -> list[str]:
        return [
            f"{node.name}: {node.trouble or 'it is running, but has not registered as a broker yet'}"
            for node in self.decided.view.running
            if node.health is not NodeHealth.READY or node.id in self.kafka.fenced
        ]

    def _choose_unready_reason(self) -> Reason:
        if any(node.disk_fails for node in self.decided.view.running):
            return Reason.DISK_FAILED
        return Reason.WAITING_FOR_NODES if self.kafka.identity.bootstrapped else Reason.CREATING_NODES

    def describe_transfers(self) -> list[str]:
        """Status phrases on the brokers that replicas are moved to or from, and on what the moves wait for."""
        phrases = []
        brokers = self.observed.desired.broker_ids - self.drained
        for transfer, words in _TRANSFERS.items():
            if names := [node.name for node in self.nodes if node.transfer is transfer and node.id in brokers]:
                phrases.append(f"{words} {', '.join(names)}")
        return [*phrases, *(f"waiting: {why}" for why in self.replicas.waits), *self.refused_drains]

    @cached_property
    def drained(self) -> frozenset[int]:
        """Brokers that stay in the spec, and whose drain is complete."""
        drains = self.replicas.drains
        return frozenset(id_ for id_ in self.observed.drains.requested if drains[id_].state is DrainState.DRAINED)

    @cached_property
    def refused_drains(self) -> list[str]:
        """The reasons why requested drains can't work."""
        drains = (self.replicas.drains[id_] for id_ in sorted(self.observed.drains.requested))
        return [drain.message for drain in drains if drain.state is DrainState.REFUSED and drain.message]

    def requeue_after(self) -> float:
        """Seconds until the cluster's next reconciliation."""
        kafka = self.kafka
        has_pending_election = kafka.elections is not None and kafka.elections.pending
        if isinstance(self.decided.step, RecordUpgrade) or has_pending_election:
            return AT_ONCE
        if self._is_waiting_for_kafka:
            return KAFKA_AGAIN
        if self.replicas.moving or self.strays.clearing or kafka.misconfigured or self._are_settings_pending:
            return MOVES_AGAIN
        if self._is_waiting_for_address:
            return ADDRESS_AGAIN
        if self._are_log_levels_pending:
            return LOG_LEVELS_AGAIN
        if kafka.fenced or not self.decided.view.ready or self._is_open_listener_support_unknown:
            return PROGRESS_AGAIN
        if self.leaders_misplaced or self.guarded or not self._are_disks_known:
            return LEADERS_AGAIN
        return READY_AGAIN if kafka.identity.bootstrapped else KAFKA_AGAIN

    @property
    def _is_waiting_for_kafka(self) -> bool:
        view = self.decided.view
        if view.stale and not view.rolled_back and not isinstance(self.decided.step, DeferRestarts):
            return True  # a rolling restart is in progress
        if self.kafka.unreachable or self.decided.cold or self._describe_trial():
            return True
        return self.kafka.votes is not None and bool(self.kafka.votes.waits)

    @property
    def _is_waiting_for_address(self) -> bool:
        if self.observed.desired.addresses.missing:
            return True
        # Clients are stopped, and Sluice doesn't watch the Service that is in the way.
        return any(condition.reason == Reason.CONFLICT for condition in self.bootstrap)

    @property
    def _are_log_levels_pending(self) -> bool:
        return any(
            condition.reason == Reason.LOG_LEVELS_PENDING and condition.status == "False"
            for condition in self.log_levels
        )

    @property
    def _is_open_listener_support_unknown(self) -> bool:
        return any(condition.status == "Unknown" for condition in self.open_listener_support)

    @property
    def _are_settings_pending(self) -> bool:
        return any(problem.reason is Reason.SETTINGS_NOT_IN_EFFECT for problem in self.kafka.problems)

    @property
    def _are_disks_known(self) -> bool:
        storage = self.kafka.storage
        serving = {broker.id for broker in self.kafka.brokers if not broker.fenced}
        return storage is None or serving <= {disk.broker for disk in storage}

    def _phase(self) -> tuple[Reason, str]:
        upgrade = self.decided.view.upgrade
        if upgrade is None or not node_revisions.is_upgrading(upgrade):
            return Reason.ROLLING, ""
        if upgrade.clients_failing_since is not None:
            return Reason.CLIENTS_FAILING, ""
        suffix = (f" (rolling back: {'; '.join(upgrade.evidence)})") if upgrade.evidence else ""
        return PHASES[upgrade.phase], suffix

    def _describe_remaining(self) -> str:
        members = self.decided.view.members
        upgrade = self.decided.view.upgrade
        is_rolling_back = upgrade is not None and upgrade.phase is UpgradePhase.ROLLING_BACK
        # The nodes that never got a failed change aren't current, and won't be restarted.
        left = sum(member.node.why_stale is not None if is_rolling_back else not member.current for member in members)
        if len(members) == 1:
            return "the only node is still to be restarted" if left else "the only node has been restarted"
        if not left:
            return "all nodes have been restarted"
        return f"{left} of {format_count(len(members), 'node')} {is_or_are(left)} still to be restarted"


def build_cluster_status(cluster: Cluster, report: ClusterReport, now: datetime) -> MessagingClusterStatus:
    """Build a cluster's status from the results of all steps."""
    own = [
        *_principal_conditions(cluster, report.kafka.notes, now),
        *conditions.stamp_conditions(cluster, now, [*report.spread, *report.growth, *report.log_levels]),
        *conditions.stamp_conditions(cluster, now, report.open_listener_support),
        *conditions.stamp_conditions(cluster, now, report.bootstrap),
    ]
    observed = build_observed_status(cluster, report).model_copy(update={"conditions": own})
    return complete_status(
        cluster, observed, assess_own_readiness(cluster, report), report.restore, report.closure, now
    )


def complete_status(
    cluster: Cluster,
    observed: MessagingClusterStatus,
    own: ClusterReadiness,
    restore: RestoreResult | None,
    closure: ClusterClosure | None,
    now: datetime,
) -> MessagingClusterStatus:
    """Add the restore, the closure and the ``Ready`` condition to the status of a managed or an external cluster.

    If the restore or the closure is None, the status keeps what it has recorded of that step.
    """
    restore = restore or RestoreResult(cluster.status.restore, conditions=recall_remaining_keys(cluster))
    closure = closure or ClusterClosure(is_demoted=was_demoted(cluster))
    ready = _build_ready_conditions(cluster, decide_readiness(own, restore, closure), now)
    others = list(restore.conditions)
    if why := describe_unlisted_namespaces(cluster):
        others += [conditions.make_condition(ConditionType.TENANTS_LISTED, False, Reason.SHARED_WITHOUT_TENANTS, why)]
    return observed.model_copy(
        update={
            "restore": restore.status,
            "demoted": closure.is_demoted or None,
            "conditions": [
                *ready,
                *observed.conditions,
                *conditions.stamp_conditions(cluster, now, others),
            ],
        }
    )


def _build_ready_conditions(cluster: Cluster, readiness: ClusterReadiness, now: datetime) -> list[Condition]:
    if readiness.is_stalled:
        return conditions.stalled_conditions(cluster, now, readiness.reason, readiness.message)
    if not readiness.is_ready:
        return conditions.reconciling_conditions(cluster, now, readiness.reason, readiness.message)
    own = []
    ongoing = readiness.ongoing
    if ongoing is not None:
        own.append(conditions.make_condition(ConditionType.RECONCILING, True, ongoing.reason, ongoing.message))
    return conditions.ready_conditions(cluster, now, readiness.message, reason=readiness.reason, own=own)


def build_observed_status(cluster: Cluster, report: ClusterReport) -> MessagingClusterStatus:
    """The status of the nodes and of Kafka, without conditions. Records are kept, and measurements aren't."""
    nodes = report.nodes
    kafka = report.kafka
    view = report.decided.view
    before = cluster.status
    desired = report.observed.desired
    has_all_addresses = not desired.addresses.incomplete
    runs_version_everywhere = (
        view.runs_version(kafka.identity.version) and has_all_addresses and all(node.ready for node in nodes)
    )
    full = {node.id: node.full_disk for node in view.nodes if node.broker and node.full_disk is not None}
    brokers = len(kafka.brokers) if kafka.description else None
    disks = kafka.storage or ()
    if kafka.brief_outage:
        # An election takes a few seconds, which is less than the usual time between two measurements.
        brokers = before.brokers
        disks = before.storage
        last_active = {node.id: node.active_controller for node in before.nodes}
        nodes = [node.model_copy(update={"active_controller": last_active.get(node.id)}) for node in nodes]
    return MessagingClusterStatus(
        cluster_id=kafka.identity.cluster_id,
        version=kafka.identity.version if runs_version_everywhere else before.version,
        format_version=kafka.identity.format_version,
        brokers=brokers,
        nodes=nodes,
        removed_ids=list(report.observed.removed_ids),
        listeners=list_listener_statuses(
            cluster.spec.listeners, before.listeners, desired.addresses, desired.served, desired.changing_listeners
        ),
        open_listeners=list(kafka.open_listeners),
        storage=add_full_disks(disks, full, report.observed.claims),
        volumes=before.volumes,
        stray_folders=limit_listed_folders(report.strays.entries),
        stray_deletion=before.stray_deletion,
        unclean_elections=list(kafka.elections.records if kafka.elections else before.unclean_elections),
        sick_leaders=list(report.sick.leaders),
        sick_leader_stops=list(report.sick.stops),
        ca_secret_name=names.ca_cert_secret(cluster.name),
        logins=kafka.identity.logins or None,
        checked_image=report.checked_image,
        keys=report.observed.keys.status,
        first_expiry=report.observed.keys.first_expiry,
        upgrade=view.upgrade,
        settings_trial=kafka.trial.record,
        # The first settings of a new cluster, which has no version yet, change nothing for clients.
        changed_settings={**before.changed_settings, **(kafka.changed_settings if before.version else {})},
        features=list(before.features if kafka.features is None else kafka.features),
        finalize=kafka.finalized or before.finalize,
        roll=view.used_roll_token(cluster.annotations.get(ROLL_ANNOTATION) or None, before.roll),
        rebalance=read_rebalance_token(cluster) or before.rebalance,
        rebalance_advice=report.advice,
        restart=before.restart,
        node_audit=before.node_audit,
    )


def assess_own_readiness(cluster: Cluster, report: ClusterReport) -> ClusterReadiness:
    """The readiness of the nodes and of Kafka, apart from a restore and a closure."""
    reason, message = report.progress()
    problems = []
    further_sentences = []
    for problem in report.problems():
        # Kafka keeps running without a volume's new attributes, so they must not hide a node that is down.
        if reason is Reason.DISK_FAILED and problem.reason is Reason.VOLUME_ATTRIBUTES_NOT_APPLIED:
            further_sentences.append(f"Also: {problem.message}")
        else:
            problems.append(problem)

    if problems:
        if reason is not None:
            further_sentences.insert(0, f"Also: {message}")
        return _report_problems(problems, further_sentences)
    if reason is not None:
        progress = "; ".join([message, *report.describe_transfers()])
        return ClusterReadiness(False, reason, join_sentences([progress, *further_sentences]))
    return ClusterReadiness(True, Reason.READY, _with_notes(cluster, report, message), ongoing=_describe_drains(report))


def _report_problems(problems: Sequence[Problem], asides: Sequence[str]) -> ClusterReadiness:
    """The readiness of a cluster with problems. The first problem that needs a person decides the reason."""
    message = join_sentences([*(problem.message for problem in problems), *asides])
    for problem in problems:
        if not problem.waiting:
            return ClusterReadiness(False, problem.reason, message, is_stalled=True)
    return ClusterReadiness(False, problems[0].reason, message)


def _describe_drains(report: ClusterReport) -> Problem | None:
    """The reason that a ready cluster is still reconciling: brokers are being drained, or a drain was refused."""
    draining = {broker for broker, transfer in report.replicas.transfers.items() if transfer is Transfer.DRAINING}
    if draining <= report.drained and not report.refused_drains:
        return None
    reason = Reason.REASSIGNMENT_BLOCKED if report.replicas.waits or report.refused_drains else Reason.REASSIGNING
    return Problem(reason, "; ".join(report.describe_transfers()), waiting=True)


def _principal_conditions(cluster: Cluster, notes: Sequence[str], now: datetime) -> list[Condition]:
    """The condition that a cluster has while principals lack a User, whether or not the cluster is ready."""
    type_ = ConditionType.PRINCIPALS_MANAGED
    reason = Reason.PRINCIPAL_WITHOUT_USER
    return conditions.stamp_conditions(
        cluster, now, [conditions.make_condition(type_, False, reason, note) for note in notes]
    )


def _with_notes(cluster: Cluster, report: ClusterReport, message: str) -> str:
    """Append warnings to the Ready message, such as spec conflicts, which admission refuses in new specs only."""
    kept = [explain_missing_keys(cluster)] if check_image(cluster) is False else []
    keys = [*report.observed.keys.notes(), *describe_ignored_requests(cluster.annotations, report.observed.keys.status)]
    kept += [one.message for one in report.log_levels if one.reason == Reason.LOG_LEVELS_IGNORED]
    kept += [one.message for one in report.open_listener_support if one.status == "False"]
    return join_sentences(
        [message, *list_spec_conflicts(cluster.spec), *kept, *keys, *report.observed.drains.notes, *report.notes]
    )
