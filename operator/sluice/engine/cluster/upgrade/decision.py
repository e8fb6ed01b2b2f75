"""Collects the input of the upgrade decision, which returns the next step and the revision that each node must run."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from typing import Any

from sluice.api.body import MutableBody
from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.node_restart import NodeRestartState
from sluice.api.objects import Cluster
from sluice.api.upgrade import ACCEPT_ANNOTATION, RETRY_ANNOTATION, Upgrade, UpgradePhase, UpgradeStatus
from sluice.engine.cluster.advertised_hosts import lacks_addresses
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import explain_missing_needs
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.client_sampler import ClientSampler
from sluice.engine.cluster.upgrade.measurements import UpgradeWatches
from sluice.engine.cluster.upgrade.restarts import find_cold_brokers, node_states, why_stale
from sluice.engine.probe.prober import ProbeTargets
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.manifests import names, node_files, revision
from sluice.manifests.node import Node
from sluice.manifests.statefulset import revision_of
from sluice.plan.cluster.keys.certificates import why_renew
from sluice.plan.cluster.nodes.kafka_container_status import kafka_status, serving_since
from sluice.plan.cluster.nodes.node_and_kafka_state import NodeHealth, NodeState
from sluice.plan.cluster.nodes.termination_message import (
    describe_termination,
    infrastructure_failure_time,
    last_termination,
)
from sluice.plan.cluster.pods.pod_health import exceeded_startup_timeout, has_never_been_ready, unready_since
from sluice.plan.cluster.upgrade import node_revisions, steps
from sluice.plan.cluster.upgrade.baseline import recall_steady_offsets
from sluice.plan.cluster.upgrade.client_samples import ClientSample
from sluice.plan.cluster.upgrade.node_revisions import NodeRevisions, RevisionAssignment
from sluice.plan.cluster.upgrade.observed_upgrade import ObservedUpgrade
from sluice.plan.cluster.upgrade.pod_start_failures import Obstacle, find_obstacle, list_possible_obstacles
from sluice.plan.cluster.upgrade.soak import (
    UpgradeNode,
    find_soak_clock_start,
    has_changed_broker,
    is_soak_due,
    is_soak_running,
    soak_seconds,
    sort_upgraded,
)
from sluice.plan.cluster.upgrade.soak_analysis import explain_unchecked_clients
from sluice.plan.cluster.upgrade.steps import RecordUpgrade, SampleBaseline
from sluice.plan.maintenance_windows import RestartPermission, maintenance_permission
from sluice.plan.replicas.leadership import find_awaited_leaders, may_move_leaders
from sluice.plan.times import format_time

_KEYSTORE = "keystore.pem"
_BASELINE = timedelta(minutes=5)
"""The time before an upgrade in which the probe's latencies count as the usual ones."""


async def decide_upgrade_step(
    context: Context,
    watches: UpgradeWatches,
    sampler: ClientSampler,
    probing: ProbeTargets,
    cluster: Cluster,
    objects: ClusterObjects,
    observed: ObservedCluster,
    kafka: KafkaView,
) -> NodeDecision:
    """Decide the next restart or upgrade step. The only effects are measuring, and warming up restarted brokers."""
    now = context.clock()
    view = observed.view
    policy = cluster.spec.upgrade or Upgrade()
    read_probe = None
    cold = {}
    if cluster.spec.probe.enabled:
        read_probe = partial(probing.results_since, cluster.key)
        cold = find_cold_brokers(view.members, probing.warmed_at(cluster.key), now)
        if cold:
            probing.warm_up(cluster.key, cold)
    is_before_canary = not node_revisions.is_upgrading(view.upgrade) or not has_changed_broker(view.members)
    if returning := _find_returning_node(cluster, view):
        watches.reset(cluster.key)  # the upgraded nodes have extra work until that node has caught up

    upgrade = ObservedUpgrade(
        target=view.target,
        members=view.members,
        kafka=kafka.state,
        window=await watches.window(cluster, observed, kafka.state, read_probe),
        from_version=kafka.identity.version,
        to_version=observed.version,
        retry=cluster.annotations.get(RETRY_ANNOTATION) or None,
        permission=restart_permission(cluster, now),
        vetoes=list_restart_vetoes(observed, kafka, cold),
        has_probe=cluster.spec.probe.enabled,
        measured_before=read_probe(now - _BASELINE) if read_probe and view.stale and is_before_canary else {},
        leftover=[_observe_pod(objects, node) for node in view.leftover],
        returning=returning,
        gaining=kafka.gaining,
        accept=cluster.annotations.get(ACCEPT_ANNOTATION),
        awaiting_leadership=await _find_awaited_leaders(cluster, view, kafka, policy),
        samples=await _sample_soak(sampler, cluster, observed, kafka, policy),
        settings=cluster.status.changed_settings,
    )
    step = steps.plan_upgrade_step(view.upgrade, upgrade, policy, context.clock())
    if isinstance(step, SampleBaseline) and view.upgrade is not None and kafka.snapshot is not None:
        samples = await sampler.sample_baseline(
            cluster.key, observed.desired.nodes, kafka.snapshot, view.upgrade.started_at, step.client_seconds
        )
        step = steps.plan_upgrade_step(view.upgrade, replace(upgrade, samples=samples), policy, context.clock())
        if not isinstance(step, SampleBaseline):
            sampler.drop_samples(cluster.key)
    elif node_revisions.is_upgrading(view.upgrade):
        sampler.drop_outdated_baseline(cluster.key)
    else:
        sampler.drop_samples(cluster.key)
    if isinstance(step, RecordUpgrade):
        view = replace(view, upgrade=step.status)
    return NodeDecision(step=step, view=view, cold=cold)


async def _find_awaited_leaders(cluster: Cluster, view: NodesView, kafka: KafkaView, policy: Upgrade) -> set[int]:
    """The brokers that a soak has to wait for, because they are about to get their leaderships back."""
    # If Kafka's state is known, the snapshot already has the topics, and sends no request.
    if kafka.state is None or kafka.snapshot is None or not may_move_leaders(cluster.spec.config):
        return set()
    if is_soak_running(view.upgrade) or not is_soak_due(view.upgrade, view.members, policy):
        return set()
    return find_awaited_leaders((await kafka.snapshot.topics()).values())


async def _sample_soak(
    sampler: ClientSampler, cluster: Cluster, observed: ObservedCluster, kafka: KafkaView, policy: Upgrade
) -> Sequence[ClientSample]:
    """The samples of the clients in the running soak; none if no soak is running, or if it doesn't judge them."""
    record = observed.view.upgrade
    members = observed.view.members
    since = find_soak_clock_start(record)
    if record is None or since is None or kafka.snapshot is None:
        return ()
    if explain_unchecked_clients(record, members, policy) is not None:
        return ()
    brokers = [node for node in observed.desired.nodes if node.is_broker]
    offsets = recall_steady_offsets(record.baseline)
    seconds = soak_seconds(sort_upgraded(members), members, policy)
    return await sampler.sample_soak(cluster.key, brokers, kafka.snapshot, since, offsets, seconds)


def restart_permission(cluster: Cluster, now: datetime) -> RestartPermission:
    """Permission to restart nodes for changes that no user asked for: by a maintenance window, or an annotation."""
    token = cluster.annotations.get(ROLL_ANNOTATION) or None
    return maintenance_permission(cluster.spec.maintenance_windows, token, cluster.status.roll, now)


def _find_returning_node(cluster: Cluster, view: NodesView) -> str | None:
    """The name of a node that is ready after a requested restart, and isn't known to have caught up."""
    record = cluster.status.restart
    if record is None or record.state is not NodeRestartState.RESTARTING:
        return None
    return next((node.name for node in view.nodes if node.id == record.node and node.health is NodeHealth.READY), None)


def list_restart_vetoes(observed: ObservedCluster, kafka: KafkaView, cold: Mapping[int, str]) -> dict[int, str]:
    """Reasons to leave nodes alone for a moment, by node id."""
    vetoes = {}
    for node in observed.view.nodes:
        if node.certificate_expired and kafka.may_answer:
            vetoes[node.id] = (
                f"{node.name}: {node.trouble}. Sluice will restart it if Kafka doesn't respond within a minute"
            )
        elif node.health is NodeHealth.READY and observed.settling and node.id in kafka.fenced:
            vetoes[node.id] = (
                f"Kafka doesn't list {node.name} as a broker yet, possibly because it has only just started"
            )
        elif node.health is NodeHealth.READY and cold:
            vetoes[node.id] = f"Sluice is warming up brokers that have just restarted: {', '.join(cold.values())}"
    return vetoes


@dataclass(frozen=True, kw_only=True)
class _UpgradeRevisions:
    """The revisions of a cluster's nodes, by node id.

    Attributes:
        record: the latest upgrade.
        target: hash of what the spec asks for.
        targets: the StatefulSets that the spec asks for.
        present: the StatefulSets that exist.
        previous: the revisions that nodes would roll back to.
        assigned: the revision that each node must have now.
    """

    record: UpgradeStatus | None
    target: str
    targets: Mapping[int, MutableBody]
    present: Mapping[int, MutableBody]
    previous: Mapping[int, revision.PreviousRevision]
    assigned: Mapping[int, RevisionAssignment]

    @property
    def is_going_back(self) -> bool:
        """Whether the upgrade is being rolled back, or is about to be."""
        if node_revisions.needs_rollback(self.record, self.target):
            return True
        return self.record is not None and self.record.phase is UpgradePhase.ROLLING_BACK


def view_revisions(
    objects: ClusterObjects,
    nodes: Sequence[Node],
    targets: Mapping[int, MutableBody],
    record: UpgradeStatus | None,
    target: str,
    ends: Mapping[str, datetime],
    now: datetime,
    *,
    leaving: Collection[int] = (),
    at_once: bool = False,
    releases_too: bool = False,
) -> NodesView:
    """Nodes as they are, and the StatefulSet that each must have now, which the record of the latest upgrade decides.

    Args:
        targets: StatefulSets that the spec asks for, by node id.
        record: the latest upgrade.
        target: hash of what the spec asks for.
        ends: expiry of the certificate that each node runs with, by the node's name.
        leaving: ids of the brokers that the spec no longer has.
        at_once: a change of the spec applies to all nodes at once, since no canary could protect any.
        releases_too: so does a change that comes from another release of Sluice alone.
    """
    present = _find_staged_stateful_sets(objects, nodes, targets, at_once=at_once, releases_too=releases_too)
    previous = _read_previous_revisions(present, record)
    compared = {id_: _compare_revisions(body, previous.get(id_), targets[id_]) for id_, body in present.items()}
    assigned = node_revisions.assign_revisions(compared, record, target)

    bodies = {node.id: targets[node.id] for node in nodes if node.id in targets}
    for node in nodes:
        if node.id not in assigned:
            continue
        to_build = assigned[node.id]
        if to_build is RevisionAssignment.SUPERSEDED and _still_runs(objects, node, previous[node.id]):
            # The operator died before it restarted the node for the earlier change. That restart is needless now.
            assigned[node.id] = RevisionAssignment.WAITING
            to_build = RevisionAssignment.ROLL_BACK
        bodies[node.id] = _build(objects, to_build, targets[node.id], present[node.id], previous.get(node.id), now)

    upgrade = _UpgradeRevisions(
        record=record, target=target, targets=targets, present=present, previous=previous, assigned=assigned
    )
    members = []
    for node, state in zip(nodes, node_states(objects, nodes, bodies, ends, now), strict=True):
        if state.restarting and node.id in bodies:
            bodies[node.id] = revision.mark_restarting(bodies[node.id])
        member = _observe_pod(objects, replace(state, leaving=node.id in leaving))
        members.append(_add_revisions(objects, node, member, bodies.get(node.id), upgrade))
    return NodesView(bodies=bodies, members=members, upgrade=record, target=target)


def _find_staged_stateful_sets(
    objects: ClusterObjects,
    nodes: Sequence[Node],
    targets: Mapping[int, MutableBody],
    *,
    at_once: bool,
    releases_too: bool,
) -> dict[int, MutableBody]:
    """The existing StatefulSets, by node id, except those that get their target without an upgrade."""
    present = {}
    for node in nodes:
        wanted = targets.get(node.id)
        if wanted is None:
            continue
        body = objects.get("StatefulSet", node.name)
        if body is None or body is wanted:
            continue
        skips_upgrade = at_once and (releases_too or not revision.only_release_differs(body, wanted))
        if not skips_upgrade:
            present[node.id] = body
    return present


def _read_previous_revisions(
    present: Mapping[int, MutableBody], record: UpgradeStatus | None
) -> dict[int, revision.PreviousRevision]:
    # Stored rollback revisions end with their upgrade: the next upgrade must roll back to this one's result.
    if record is not None and record.phase is UpgradePhase.COMPLETE:
        return {}
    previous = {}
    for node_id, body in present.items():
        if stored := revision.previous_revision(body):
            previous[node_id] = stored
    return previous


def _add_revisions(
    objects: ClusterObjects, node: Node, member: UpgradeNode, body: MutableBody | None, upgrade: _UpgradeRevisions
) -> UpgradeNode:
    """Return ``member``, which describes a node's pod, with the node's place in the upgrade added.

    ``body`` is the StatefulSet that the node must have now. If the node has a revision to roll back to, the result also
    says when it was upgraded, and how it was doing then.
    """
    assignment = upgrade.assigned.get(node.id, RevisionAssignment.TARGET)
    is_superseded = assignment is RevisionAssignment.SUPERSEDED
    is_exempt = assignment is RevisionAssignment.EXEMPT
    wanted = upgrade.targets.get(node.id)
    rollback_revision = None
    if assignment not in (RevisionAssignment.TARGET, RevisionAssignment.WAITING):
        rollback_revision = upgrade.previous.get(node.id)
    # The StatefulSet was already rolled back, but the operator died before it deleted the pod.
    has_interrupted_rollback = (
        upgrade.is_going_back
        and rollback_revision is None
        and node.id in upgrade.present
        and _is_half_restarted(objects, node, upgrade.present[node.id])
    )
    member = replace(
        member,
        pool=node.pool.name,
        why_target=None if is_exempt else _why_target(body, wanted),
        target_lacks=explain_missing_needs(wanted, objects.absent),
        rolling_back=assignment is RevisionAssignment.ROLL_BACK or has_interrupted_rollback,
        release_only=_is_unrequested(objects, node, wanted),
        superseded=is_superseded,
    )
    if rollback_revision is None:
        return member

    predates_upgrade = upgrade.record is not None and format_time(rollback_revision.since) < upgrade.record.started_at
    template = upgrade.present[node.id]["spec"]["template"]
    return replace(
        member,
        since=None if is_superseded else rollback_revision.since,
        worked=rollback_revision.worked,
        lagged=rollback_revision.lagged,
        inherited=is_exempt or predates_upgrade,
        possible_obstacles=list_possible_obstacles(rollback_revision.template, template),
    )


def _compare_revisions(
    present: MutableBody, previous: revision.PreviousRevision | None, wanted: MutableBody
) -> NodeRevisions:
    """Compare a node's ``present`` StatefulSet, and its ``previous`` revision if there is one, with the ``wanted`` one.

    Each comparison has two results: whether they are equal, and whether they are equal apart from the Sluice release.
    """

    def compare(body: MutableBody) -> tuple[bool, bool]:
        same = revision.has_same_design(body, wanted)
        return same, same or revision.only_release_differs(body, wanted)

    if previous is None:
        return NodeRevisions(*compare(present))
    ran_target, ran_spec = compare(revision.rollback_revision(wanted, previous))
    return NodeRevisions(*compare(present), has_previous=True, ran_target=ran_target, ran_spec=ran_spec)


def _build(
    objects: ClusterObjects,
    assignment: RevisionAssignment,
    wanted: MutableBody,
    present: MutableBody,
    previous: revision.PreviousRevision | None,
    now: datetime,
) -> MutableBody:
    """Build the StatefulSet that a node must have now, according to its ``assignment`` in the upgrade.

    That is the ``wanted`` revision, the ``previous`` one for a rollback, or else the ``present`` one, which the node
    keeps for now. `revision.carry_previous` preserves the stored revision for a later rollback.
    """
    if assignment is RevisionAssignment.TARGET:
        return wanted
    if assignment is RevisionAssignment.UPGRADED:
        return revision.carry_previous(wanted, present)
    reusable_secrets = find_reusable_secrets(objects, wanted, present, now)
    if assignment is RevisionAssignment.ROLL_BACK and previous is not None:
        return revision.rollback_revision(wanted, previous, reusable_secrets)
    kept = revision.kept_revision(wanted, present, reusable_secrets)
    return (
        kept if assignment is RevisionAssignment.WAITING or previous is None else revision.carry_previous(kept, present)
    )


def _observe_pod(objects: ClusterObjects, state: NodeState) -> UpgradeNode:
    """Return the node with the state of its pod, such as its readiness and its crashes, regardless of its revision."""
    pod = objects.get("Pod", names.pod(state.name))
    recovery = objects.recoveries.get(state.name)
    obstacle = find_obstacle(pod, objects.delays.get(state.name))
    finished_at = last_termination(kafka_status(pod)).get("finishedAt")
    # A termination counts as a crash of Kafka only if the disk or the Kubernetes node didn't cause it.
    crashed = not infrastructure_failure_time(pod)
    return UpgradeNode(
        node=state,
        ready_since=serving_since(pod),
        unready_since=unready_since(pod),
        progress_at=None if recovery is None else recovery.at,
        new_pod=has_never_been_ready(pod),
        obstacle=obstacle,
        hopeless=state.health is NodeHealth.STUCK and crashed and obstacle in (None, Obstacle.IMAGE, Obstacle.SETUP),
        restarts=int(kafka_status(pod).get("restartCount", 0)) if crashed else 0,
        ended=describe_termination(kafka_status(pod)),
        ended_at=datetime.fromisoformat(finished_at) if finished_at and crashed else None,
        start_timed_out=exceeded_startup_timeout(pod),
    )


def _why_target(body: Mapping[str, Any] | None, target: Mapping[str, Any] | None) -> str | None:
    if body is None or target is None or revision.has_same_design(body, target):
        return None
    return why_stale(body["spec"]["template"], target)


def _is_unrequested(objects: ClusterObjects, node: Node, target: MutableBody | None) -> bool:
    """Whether a node lacks only another release of Sluice, so that its restart can wait for a maintenance window."""
    present = objects.get("StatefulSet", node.name)
    if present is None or target is None or revision.has_same_design(present, target):
        return False
    # The hash of a pool's spec covers neither assigned addresses nor the controllers of other pools.
    return revision.only_release_differs(present, target) and not lacks_addresses(objects, present, target)


def _is_half_restarted(objects: ClusterObjects, node: Node, present: Mapping[str, Any]) -> bool:
    """Whether the operator died in a restart: the StatefulSet is written, and the pod of the old one still there."""
    pod = objects.get("Pod", node.pod)
    return pod is not None and "deletionTimestamp" not in pod["metadata"] and revision_of(pod) != revision_of(present)


def _still_runs(objects: ClusterObjects, node: Node, previous: revision.PreviousRevision) -> bool:
    pod = objects.get("Pod", node.pod)
    return (
        pod is not None
        and "deletionTimestamp" not in pod["metadata"]
        and revision_of(pod) == revision_of(previous.template)
    )


def find_reusable_secrets(
    objects: ClusterObjects, wanted: MutableBody, present: MutableBody, now: datetime
) -> frozenset[str]:
    """TLS Secrets of a node's present and previous template that differ from ``wanted`` only in host names.

    The node keeps them until it is upgraded: with its previous addresses it needs its previous names, and renewing its
    certificate first would restart every node twice.
    """
    previous = revision.previous_revision(present)
    templates = [present["spec"]["template"]]
    if previous:
        templates.append(previous.template)
    stored = {name for template in templates if (name := revision.tls_secret_of(template)) is not None}
    target = objects.read_secret(revision.tls_secret_of(wanted["spec"]["template"]) or "")
    return frozenset(name for name in stored if _is_reusable(objects.read_secret(name), target, now))


def _is_reusable(stored: Mapping[str, str], target: Mapping[str, str], now: datetime) -> bool:
    """Whether a node can keep the TLS Secret with the files ``stored``, instead of getting the files ``target``.

    It can if all other files are equal, apart from the quorum's CA, and its certificate needs no renewal. The host
    names in the two certificates may differ.
    """
    stored = node_files.without_quorum_ca(stored)
    target = node_files.without_quorum_ca(target)
    # Blank out the keystores, so that only the other files are compared.
    if _KEYSTORE not in stored or {**stored, _KEYSTORE: ""} != {**target, _KEYSTORE: ""}:
        return False
    pair = pki.parse_keystore(stored[_KEYSTORE])
    new = pki.parse_keystore(target[_KEYSTORE])
    if pair is None or new is None:
        return False
    for authority in pki.certificates_in(target["cluster-ca.pem"])[:1]:
        facts = pki.inspect_certificate(pair, authority)
        wanted = pki.inspect_certificate(new, authority)
        if facts is not None and wanted is not None:
            return why_renew(facts, wanted.common_name, facts.names, now) is None
    return False
