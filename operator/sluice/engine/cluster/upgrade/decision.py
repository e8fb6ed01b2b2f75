"""Observes nodes for the plan of upgrades, and gets from it the next step and what each node is to run now."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Any

from sluice.api.maintenance import ROLL_ANNOTATION
from sluice.api.objects import Cluster
from sluice.api.upgrade import RETRY_ANNOTATION, Upgrade, UpgradePhase, UpgradeStatus
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.cluster.pod_templates import explain_missing_needs
from sluice.engine.cluster.step_values import KafkaView, NodeDecision, NodesView, ObservedCluster
from sluice.engine.cluster.upgrade.measurements import UpgradeWatches
from sluice.engine.cluster.upgrade.restarts import find_cold_brokers, node_states, why_stale
from sluice.engine.probe.prober import ProbeTargets
from sluice.engine.runtime.reconciler import Context
from sluice.kube import pki
from sluice.manifests import node_files, revision
from sluice.manifests.metadata import Body
from sluice.manifests.node import Node
from sluice.manifests.statefulset import revision_of
from sluice.plan.certificates import why_renew
from sluice.plan.cluster.failover.termination_message import describe_termination, infrastructure_failure_time
from sluice.plan.cluster.kafka_pod import kafka_status, pod_condition, serving_since
from sluice.plan.cluster.pod_health import unready_since
from sluice.plan.cluster.restart_gate import NodeHealth
from sluice.plan.cluster.upgrade import steps
from sluice.plan.cluster.upgrade.soak import UpgradeNode
from sluice.plan.cluster.upgrade.steps import ObservedUpgrade, RecordUpgrade
from sluice.plan.maintenance_windows import RestartPermission, maintenance_permission

_KEYSTORE = "keystore.pem"


async def decide_upgrade_step(
    context: Context,
    watches: UpgradeWatches,
    probing: ProbeTargets,
    cluster: Cluster,
    observed: ObservedCluster,
    kafka: KafkaView,
) -> NodeDecision:
    """Decide the next restart or upgrade step. The only effects are measuring, and warming up restarted brokers."""
    now, view, measured, back = context.clock(), observed.view, None, {}
    if cluster.spec.probe.enabled:
        measured = partial(probing.results_since, cluster.key)
        if back := find_cold_brokers(view.members, probing.warmed_at(cluster.key), now):
            probing.warm_up(cluster.key, back)
    upgrade = ObservedUpgrade(
        target=view.target,
        members=view.members,
        kafka=kafka.state,
        window=await watches.window(cluster, observed, kafka.state, measured),
        from_version=kafka.identity.version,
        to_version=observed.version,
        retry=cluster.annotations.get(RETRY_ANNOTATION) or None,
        permission=restart_permission(cluster, now),
        vetoes=_vetoes(observed, kafka, back),
    )
    step = steps.plan_upgrade_step(view.upgrade, upgrade, cluster.spec.upgrade or Upgrade(), context.clock())
    return NodeDecision(step, replace(view, upgrade=step.status) if isinstance(step, RecordUpgrade) else view, back)


def restart_permission(cluster: Cluster, now: datetime) -> RestartPermission:
    """Permission to restart nodes for changes that no user asked for: by a maintenance window, or an annotation."""
    token = cluster.annotations.get(ROLL_ANNOTATION) or None
    return maintenance_permission(cluster.spec.maintenance_windows, token, cluster.status.roll, now)


def _vetoes(observed: ObservedCluster, kafka: KafkaView, cold: Mapping[int, str]) -> dict[int, str]:
    """Reasons to leave nodes alone for a moment, by node id."""
    vetoes = {}
    for node in (member.node for member in observed.view.members):
        if node.certificate_expired and kafka.may_answer:
            vetoes[node.id] = f"{node.name}: {node.trouble}; Sluice restarts it if Kafka doesn't answer within a minute"
        elif node.health is NodeHealth.READY and observed.settling and node.id in kafka.fenced:
            vetoes[node.id] = f"{node.name} may just have started: Kafka doesn't list it as a broker yet"
        elif node.health is NodeHealth.READY and cold:
            vetoes[node.id] = f"Sluice first warms up brokers that have just come back: {', '.join(cold.values())}"
    return vetoes


def view_revisions(
    objects: ClusterObjects,
    nodes: Sequence[Node],
    targets: Mapping[int, Body],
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
    # Stored rollback revisions end with their upgrade: the next upgrade must roll back to this one's result.
    complete = record is not None and record.phase is UpgradePhase.COMPLETE
    pending = steps.is_upgrading(record) or any(
        (present := objects.get("StatefulSet", node.name)) is not None
        and node.id in targets
        and not revision.has_same_design(present, targets[node.id])
        for node in nodes
    )
    bodies: dict[int, Body] = {}
    rolling_back: set[int] = set()
    ways_back: dict[int, revision.PreviousRevision] = {}
    for node in nodes:
        if (wanted := targets.get(node.id)) is None:
            continue
        present = objects.get("StatefulSet", node.name)
        bodies[node.id] = wanted
        if present is None or present is wanted:
            continue
        if at_once and (releases_too or not revision.only_release_differs(present, wanted)):
            continue
        previous = None if complete else revision.previous_revision(present)
        if revision.has_same_design(present, wanted) and not (previous and steps.needs_rollback(record, target)):
            if previous is not None and pending:
                bodies[node.id] = revision.carry_previous(wanted, present)
                ways_back[node.id] = previous
        elif previous is not None and steps.is_upgrade_in_charge(record, target):
            bodies[node.id] = revision.rollback_revision(
                wanted, previous, find_reusable_secrets(objects, wanted, present, now)
            )
            rolling_back.add(node.id)
            ways_back[node.id] = previous
        else:
            bodies[node.id] = revision.kept_revision(
                wanted, present, find_reusable_secrets(objects, wanted, present, now)
            )
            if steps.needs_rollback(record, target) and _is_half_restarted(objects, node, present):
                rolling_back.add(node.id)
    states = node_states(objects, nodes, bodies, ends, now)
    return NodesView(
        bodies,
        [
            UpgradeNode(
                node=replace(state, leaving=node.id in leaving),
                why_target=_why_target(bodies.get(node.id), targets.get(node.id)),
                target_lacks=explain_missing_needs(targets.get(node.id), objects.absent),
                since=ways_back[node.id].since if node.id in ways_back else None,
                worked=node.id not in ways_back or ways_back[node.id].worked,
                rolling_back=node.id in rolling_back,
                ready_since=serving_since(objects.get("Pod", node.pod)),
                unready_since=unready_since(objects.get("Pod", node.pod)),
                restarts=_count_restarts(objects.get("Pod", node.pod)),
                ended=describe_termination(kafka_status(objects.get("Pod", node.pod))),
                progress_at=objects.recoveries[node.name].at if node.name in objects.recoveries else None,
                release_only=_is_unrequested(objects, node, targets.get(node.id)),
                hopeless=state.health is NodeHealth.STUCK and _is_to_blame(objects.get("Pod", node.pod)),
            )
            for node, state in zip(nodes, states, strict=True)
        ],
        record,
        target,
    )


def _why_target(body: Mapping[str, Any] | None, target: Mapping[str, Any] | None) -> str | None:
    if body is None or target is None or revision.has_same_design(body, target):
        return None
    return why_stale(body["spec"]["template"], target)


def _is_unrequested(objects: ClusterObjects, node: Node, target: Mapping[str, Any] | None) -> bool:
    present = objects.get("StatefulSet", node.name)
    if present is None or target is None or revision.has_same_design(present, target):
        return False
    return revision.only_release_differs(present, target)


def _is_half_restarted(objects: ClusterObjects, node: Node, present: Mapping[str, Any]) -> bool:
    """Whether the operator died in a restart: the StatefulSet is written, and the pod of the former one still there."""
    pod = objects.get("Pod", node.pod)
    return pod is not None and "deletionTimestamp" not in pod["metadata"] and revision_of(pod) != revision_of(present)


def _is_to_blame(pod: Mapping[str, Any] | None) -> bool:
    """Whether a pod fails because of its revision, and not for lack of a machine or a disk."""
    return pod_condition(pod, "PodScheduled").get("status") != "False" and not infrastructure_failure_time(pod)


def _count_restarts(pod: Mapping[str, Any] | None) -> int:
    """Restarts of Kafka's container; none if its disk or its machine was why it ended last."""
    return 0 if infrastructure_failure_time(pod) else int(kafka_status(pod).get("restartCount", 0))


def find_reusable_secrets(objects: ClusterObjects, wanted: Body, present: Body, now: datetime) -> frozenset[str]:
    """TLS Secrets of a node's present and previous template that differ from ``wanted`` only in host names.

    The node keeps them until it is upgraded: with its former addresses it needs its former names, and renewing its
    certificate first would restart every node twice.
    """
    previous = revision.previous_revision(present)
    templates = [present["spec"]["template"], *([previous.template] if previous else [])]
    stored = {name for template in templates if (name := revision.tls_secret_of(template)) is not None}
    target = objects.read_secret(revision.tls_secret_of(wanted["spec"]["template"]) or "")
    return frozenset(name for name in stored if _is_reusable(objects.read_secret(name), target, now))


def _is_reusable(stored: Mapping[str, str], target: Mapping[str, str], now: datetime) -> bool:
    """Whether a certificate is as good as a new one, but for its names, and its node trusts the same authorities."""
    stored, target = node_files.without_quorum_ca(stored), node_files.without_quorum_ca(target)
    if _KEYSTORE not in stored or {**stored, _KEYSTORE: ""} != {**target, _KEYSTORE: ""}:
        return False
    pair, new = pki.parse_keystore(stored[_KEYSTORE]), pki.parse_keystore(target[_KEYSTORE])
    if pair is None or new is None:
        return False
    for authority in pki.certificates_in(target["cluster-ca.pem"])[:1]:
        facts, wanted = pki.inspect_certificate(pair, authority), pki.inspect_certificate(new, authority)
        if facts is not None and wanted is not None:
            return why_renew(facts, wanted.common_name, facts.names, now) is None
    return False
