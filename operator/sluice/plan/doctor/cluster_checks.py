"""Diagnosis of a cluster: a pure function of what was observed.

It needs no operator and no Kafka: nearly all input comes from Kubernetes, so it has findings even when neither answers.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta
from typing import Any, Final

from sluice.api.base import PAUSED_ANNOTATION
from sluice.api.body import Body, annotations_of, labels_of, spec_of, status_of
from sluice.api.objects import Key, is_paused, key_of
from sluice.api.placement import Transfer
from sluice.api.reasons import Reason
from sluice.manifests import labels
from sluice.plan.cluster.config.setting_names import find_misplaced_settings, warn_of_unknown_settings
from sluice.plan.cluster.nodes.kafka_container_status import lacks_sidecars
from sluice.plan.cluster.spec_conflicts import known_conflicts
from sluice.plan.doctor.finding import DoctorFinding, Severity, parse_time, sort_findings
from sluice.plan.doctor.leftover_data import diagnose_leftover_data
from sluice.plan.doctor.node_requests import diagnose_node_requests
from sluice.plan.doctor.object_advice import SOON, diagnose_object, is_dry_run
from sluice.plan.doctor.open_listeners import diagnose_open_listeners
from sluice.plan.doctor.pods_and_volumes import (
    diagnose_lost_volume,
    diagnose_machine,
    diagnose_missing_pod,
    diagnose_pod,
    diagnose_sidecars,
    diagnose_volume,
    diagnose_volume_zones,
)
from sluice.plan.doctor.quorum_zones import diagnose_quorum_zones
from sluice.plan.doctor.rebalance_advice import diagnose_imbalance
from sluice.plan.doctor.unread_objects import FailedRead, diagnose_unread
from sluice.plan.doctor.webhook import GUARDED_ACTIONS
from sluice.plan.replicas.drains import list_annotated_brokers
from sluice.plan.text import format_count

EXPIRES_SOON: Final = timedelta(days=30)
_WORK_OF_OPERATOR: Final = "all spec changes, certificate renewals and automatic recovery; Kafka itself keeps running"
_LEASES: Final = 2.0
"""A Lease counts as abandoned after this many lease durations without renewal, which allows for clock skew."""
_OPERATORS: Final = "kubectl get deployments -A -l app.kubernetes.io/name=sluice"

_ROLES: Final = ("controller", "broker")


@dataclass(frozen=True, kw_only=True)
class OperatorFacts:
    """One release of the operator. ``watches``: namespaces, all if empty. ``configuration``: its webhooks' name."""

    deployment: Body
    pods: Sequence[Body] = ()
    lease_name: str = ""
    lease: Body | None = None
    watches: Sequence[str] = ()
    configuration: str = ""
    webhooks: Sequence[Body] = ()
    """Its ValidatingWebhookConfiguration and its MutatingWebhookConfiguration, as far as they are there."""


@dataclass(frozen=True)
class CertificateExpiry:
    """The earliest expiry among the certificates of a Secret or other object. ``next``: the command to suggest."""

    about: Key
    not_after: datetime
    next: str


@dataclass(frozen=True)
class UnwritableCounts:
    """Numbers of partitions that take no writes: without a leader, and with too few replicas in sync."""

    leaderless: int = 0
    below_min_isr: int = 0


@dataclass(frozen=True, kw_only=True)
class ClusterFacts:
    """Observed state of one cluster and its surroundings.

    Attributes:
        volumes: PersistentVolumeClaims.
        disks: PersistentVolumes of those whose pods find no machine.
        classes: StorageClasses, if a claim isn't bound or a pod isn't scheduled.
        machines: nodes of Kubernetes.
        unwritable: as Kafka's nodes count them, as far as they answer.
        hidden: the rejected request for each kind of object that couldn't be read.
    """

    key: Key
    cluster: Body | None = None
    objects: Sequence[Body] = ()
    pods: Sequence[Body] = ()
    volumes: Sequence[Body] = ()
    disks: Sequence[Body] = ()
    classes: Sequence[Body] = ()
    machines: Sequence[Body] = ()
    operators: Sequence[OperatorFacts] = ()
    certificates: Sequence[CertificateExpiry] = ()
    unwritable: UnwritableCounts = UnwritableCounts()
    hidden: Mapping[str, FailedRead] = field(default_factory=dict)


def diagnose_cluster(facts: ClusterFacts, now: datetime) -> list[DoctorFinding]:
    """All findings about a cluster, its objects, its pods and the operator, the most severe first."""
    stopped = "Pod" not in facts.hidden and is_stopped(facts.cluster, facts.pods)
    findings = list(_diagnose_resource(facts, now))
    for body in facts.objects:
        if not is_dry_run(body):
            findings += diagnose_object(body, now)
    findings += _diagnose_partitions(facts)
    findings += _diagnose_pods(facts, now)
    if not stopped:
        findings += _diagnose_missing_pods(facts, now)
    findings += _diagnose_operators(facts, now)
    findings += _diagnose_certificates(facts, now)
    findings += diagnose_unread(facts.key, facts.hidden)
    return sort_findings(diagnose_stopped(facts.cluster, findings) if stopped and facts.cluster else findings)


def _diagnose_resource(facts: ClusterFacts, now: datetime) -> Iterator[DoctorFinding]:
    """Findings on the MessagingCluster itself, or that it doesn't exist. ``hidden``: kinds that can't be read."""
    if facts.cluster is not None:
        yield from diagnose_object(facts.cluster, now)
        yield from diagnose_majority_down(facts.cluster)
        yield from diagnose_conflicts(facts.cluster)
        yield from diagnose_setting_names(facts.cluster)
        yield from diagnose_node_requests(facts.cluster, now)
        yield from diagnose_open_listeners(facts.cluster, now)
        yield from diagnose_leftover_data(facts.cluster)
        yield from diagnose_imbalance(facts.cluster)
        yield from diagnose_quorum_zones(facts.cluster, facts.pods, facts.machines)
    elif "MessagingCluster" not in facts.hidden:
        blocks = f"everything that refers to it: {format_count(len(facts.objects), 'object')}"
        then = "kubectl get messagingclusters.sluice.dev -A"
        yield DoctorFinding(
            severity=Severity.CRITICAL,
            about=facts.key,
            reason="NotFound",
            what="this MessagingCluster doesn't exist",
            blocks=blocks,
            next=then,
        )


def point_to_namesake(findings: Sequence[DoctorFinding], key: Key, namesake: Key) -> list[DoctorFinding]:
    """Replace the finding that cluster ``key`` is missing with a hint at ``namesake``, which its namespace uses."""
    there = f"{namesake.namespace}/{namesake.name}"
    what = (
        f"namespace {key.namespace} has no MessagingCluster {key.name}. The objects in this namespace use the "
        f"MessagingCluster {there}"
    )
    hint = DoctorFinding(
        severity=Severity.WARNING,
        about=key,
        reason="NotFound",
        what=what,
        blocks="this diagnosis",
        next=f"kubectl sluice doctor {there}",
    )
    return sort_findings(hint if (old.about, old.reason) == (key, "NotFound") else old for old in findings)


def _diagnose_partitions(facts: ClusterFacts) -> Iterator[DoctorFinding]:
    """A finding if partitions accept no writes, which can happen while every pod runs."""
    symptoms = []
    if facts.unwritable.leaderless:
        symptoms.append(f"{facts.unwritable.leaderless} without a leader")
    if facts.unwritable.below_min_isr:
        symptoms.append(f"{facts.unwritable.below_min_isr} with fewer in-sync replicas than min.insync.replicas")
    if symptoms:
        what = f"some partitions can't accept writes with acks=all: {', '.join(symptoms)}"
        blocks = "producers and replays that write to these partitions, and restarts of Kafka nodes"
        then = f"kubectl -n {facts.key.namespace} get pods -l {labels.CLUSTER}={facts.key.name} -o wide"
        yield DoctorFinding(
            severity=Severity.CRITICAL,
            about=facts.key,
            reason="PartitionsUnavailable",
            what=what,
            blocks=blocks,
            next=then,
        )


def _diagnose_pods(facts: ClusterFacts, now: datetime) -> Iterator[DoctorFinding]:
    """Findings on pods, volumes and Kubernetes nodes. ``blocks`` describes the work that a pod's failure prevents."""
    for pod in facts.pods:
        marks = labels_of(pod)
        if labels.REPLAY_JOB in marks:
            blocks = f"this worker's share of ReplayJob {marks[labels.REPLAY_JOB]}"
        elif archive := marks.get(labels.owner_label("Archive")):
            blocks = f"this pod's work for Archive {archive}"
        else:
            blocks = "partitions that have no other in-sync replica, and restarts of other Kafka nodes"
        yield from (diagnose_sidecars(pod, now) if lacks_sidecars(pod) else diagnose_pod(pod, blocks, now))
        yield from diagnose_volume_zones(pod, facts.volumes, facts.classes)
    for claim in facts.volumes:
        yield from diagnose_volume(claim, facts.classes, now)
        if "Node" not in facts.hidden:
            yield from diagnose_lost_volume(claim, facts.disks, facts.machines)
    for machine in facts.machines:
        yield from diagnose_machine(machine, facts.pods)


def _diagnose_missing_pods(facts: ClusterFacts, now: datetime) -> Iterator[DoctorFinding]:
    """Findings for Kafka nodes that have no pod."""
    if "Pod" in facts.hidden:
        return
    keep_running = list_annotated_brokers(annotations_of(facts.cluster))
    for node in status_of(facts.cluster or {}).get("nodes") or ():
        if node.get("transfer") == Transfer.DRAINING and not node.get("ready") and node.get("id") not in keep_running:
            continue  # it has stopped, or may
        blocks = "partitions that have no other in-sync replica, and restarts of other Kafka nodes"
        new = (away := parse_time(node.get("awaySince"))) is not None and now - away < SOON
        yield from diagnose_missing_pod(f"{node['name']}-0", facts.key.namespace, facts.pods, blocks, new=new)


def _diagnose_operators(facts: ClusterFacts, now: datetime) -> Iterator[DoctorFinding]:
    """Findings if no operator watches the cluster's namespace, or it can't run, or has no leader."""
    if "Deployment" in facts.hidden:
        return
    watching = [release for release in facts.operators if not release.watches or facts.key.namespace in release.watches]
    if not watching:
        others = ", ".join(_key(release.deployment).name for release in facts.operators)
        about = Key("Namespace", "", facts.key.namespace)
        reason = "NotWatched" if others else "NoOperator"
        what = (
            f"no operator watches this namespace: watchNamespaces of {others} doesn't include it"
            if others
            else "this Kubernetes cluster has no Deployment of the Sluice operator"
        )
        blocks = "all spec changes, certificate renewals and automatic recovery; Kafka itself keeps running"
        yield DoctorFinding(
            severity=Severity.CRITICAL, about=about, reason=reason, what=what, blocks=blocks, next=_OPERATORS
        )
    for release in watching:
        yield from _diagnose_release(release, facts.hidden, now)


def _diagnose_release(
    operator: OperatorFacts, hidden: Mapping[str, FailedRead], now: datetime
) -> Iterator[DoctorFinding]:
    """Findings on one installed operator: its pods, its Deployment, its Lease and its webhooks."""
    key = _key(operator.deployment)
    show_logs = f"kubectl -n {key.namespace} logs deployment/{key.name} --tail=50"
    for pod in operator.pods:
        yield from diagnose_pod(pod, f"every object that the operator {key.name} manages", now)
    yield from _diagnose_refused_pods(operator.deployment)
    yield from _diagnose_ready_replicas(operator.deployment, show_logs)
    if "Lease" not in hidden:
        yield from _diagnose_lease(operator, show_logs, now)
    if operator.configuration and "ValidatingWebhookConfiguration" not in hidden:
        yield from _diagnose_webhooks(operator, show_logs)


def _diagnose_refused_pods(deployment: Body) -> Iterator[DoctorFinding]:
    key = _key(deployment)
    status = status_of(deployment)
    for condition in status.get("conditions") or ():
        if condition["type"] == "ReplicaFailure" and condition["status"] == "True":
            what = f"Kubernetes rejects its pods: {condition.get('message') or condition.get('reason')}"
            describe = f"kubectl -n {key.namespace} describe deployment {key.name}"
            since = parse_time(condition.get("lastTransitionTime"))
            yield DoctorFinding(
                severity=Severity.ERROR,
                about=key,
                reason="PodRefused",
                what=what,
                blocks="the creation of new operator pods",
                next=describe,
                since=since,
            )


def _diagnose_ready_replicas(deployment: Body, show_logs: str) -> Iterator[DoctorFinding]:
    if status_of(deployment).get("readyReplicas"):
        return
    key = _key(deployment)
    if spec_of(deployment).get("replicas") == 0:
        what = "the operator is scaled to 0 replicas"
        command = f"kubectl -n {key.namespace} scale deployment {key.name} --replicas=1"
    else:
        what = "none of the operator's pods is ready"
        command = show_logs
    yield DoctorFinding(
        severity=Severity.CRITICAL, about=key, reason="NoReplica", what=what, blocks=_WORK_OF_OPERATOR, next=command
    )


def _diagnose_lease(operator: OperatorFacts, show_logs: str, now: datetime) -> Iterator[DoctorFinding]:
    key = Key("Lease", _key(operator.deployment).namespace, operator.lease_name)
    lease = spec_of(operator.lease or {})
    renewed = parse_time(lease.get("renewTime"))
    longest_silence = timedelta(seconds=_LEASES * (lease.get("leaseDurationSeconds") or 15))
    if not lease.get("holderIdentity") or renewed is None:
        what = "no replica of the operator is the leader"
        yield DoctorFinding(
            severity=Severity.CRITICAL,
            about=key,
            reason="NoLeader",
            what=what,
            blocks=_WORK_OF_OPERATOR,
            next=show_logs,
        )
    elif now - renewed > longest_silence:
        what = f"{lease['holderIdentity']} was the leader, but stopped renewing its Lease"
        yield DoctorFinding(
            severity=Severity.CRITICAL,
            about=key,
            reason="NoLeader",
            what=what,
            blocks=_WORK_OF_OPERATOR,
            next=show_logs,
            since=renewed,
        )


def _diagnose_webhooks(operator: OperatorFacts, then: str) -> Iterator[DoctorFinding]:
    """Findings if a webhook configuration is missing or has no CA. ``then``: the command that shows the logs."""
    by_kind = {body["kind"]: body for body in operator.webhooks}
    for kind, blocks in (
        (
            "ValidatingWebhookConfiguration",
            "nothing: invalid objects are accepted, and their conditions report the problem later",
        ),
        ("MutatingWebhookConfiguration", GUARDED_ACTIONS),
    ):
        body, about = by_kind.get(kind), Key(kind, "", operator.configuration)
        if body is None:
            key = _key(operator.deployment)
            release = labels_of(operator.deployment).get(labels.INSTANCE, key.name)
            show_release = f"helm -n {key.namespace} status {release}"
            yield DoctorFinding(
                severity=Severity.ERROR,
                about=about,
                reason="NoWebhook",
                what="the webhook configuration is missing, so objects are accepted without validation",
                blocks=blocks,
                next=show_release,
            )
        elif not all((hook.get("clientConfig") or {}).get("caBundle") for hook in body.get("webhooks") or ()):
            what = "its caBundle is empty, so the API server can't trust the operator yet"
            yield DoctorFinding(
                severity=Severity.ERROR, about=about, reason="NoAuthority", what=what, blocks=blocks, next=then
            )


def _diagnose_certificates(facts: ClusterFacts, now: datetime) -> Iterator[DoctorFinding]:
    for cert in facts.certificates:
        left = cert.not_after - now
        if left > EXPIRES_SOON:
            continue
        ended = left <= timedelta(0)
        severity = Severity.CRITICAL if ended else Severity.WARNING
        reason = "CertificateEnded" if ended else "CertificateEnds"
        what = (
            f"its certificate {'expired' if ended else 'expires'} on {cert.not_after:%Y-%m-%d %H:%M} UTC; it should "
            "have been renewed long before that date"
        )
        blocks = (
            "connections that use this certificate"
            if ended
            else "nothing yet; once it has expired, connections that use this certificate"
        )
        yield DoctorFinding(
            severity=severity,
            about=cert.about,
            reason=reason,
            what=what,
            blocks=blocks,
            next=cert.next,
            since=cert.not_after if ended else None,
        )


def _key(body: Body) -> Key:
    return Key(body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])


def diagnose_majority_down(cluster: Mapping[str, Any]) -> Iterator[DoctorFinding]:
    """A finding if most controllers or most brokers are down."""
    status, key = status_of(cluster), key_of(cluster)
    ready = next((entry for entry in status.get("conditions") or () if entry["type"] == "Ready"), None)
    if ready is None or ready["reason"] != Reason.WAITING_FOR_NODES:
        return
    pools = cluster["spec"].get("nodePools") or ()
    roles_by_pool = {pool["name"]: pool.get("roles") or _ROLES for pool in pools}
    nodes = status.get("nodes") or ()
    for role in _ROLES:
        with_role = [node for node in nodes if role in roles_by_pool.get(node["pool"], ())]
        down = [node for node in with_role if not node["ready"]]
        is_majority_down = 2 * len(down) > len(with_role)
        if not is_majority_down:
            continue
        names = ", ".join(node["name"] for node in down)
        what = f"{len(down)} of {len(with_role)} {role}s are down: {names}"
        blocks = "reads and writes, and every change that needs Kafka"
        command = f"kubectl -n {key.namespace} get pods -l {labels.CLUSTER}={key.name} -o wide"
        since = _last_down_time(down) or parse_time(ready.get("lastTransitionTime"))
        yield DoctorFinding(
            severity=Severity.CRITICAL,
            about=key,
            reason="MostNodesDown",
            what=what,
            blocks=blocks,
            next=command,
            since=since,
        )
        return


def is_stopped(cluster: Mapping[str, Any] | None, pods: Iterable[Mapping[str, Any]]) -> bool:
    """Whether somebody has paused a cluster and stopped all of its nodes, as for the night."""
    if cluster is None or not is_paused(cluster):
        return False
    running = {pod["metadata"]["name"] for pod in pods if "deletionTimestamp" not in pod["metadata"]}
    nodes = status_of(cluster).get("nodes") or ()
    return bool(nodes) and running.isdisjoint(f"{node['name']}-0" for node in nodes)


def diagnose_stopped(cluster: Mapping[str, Any], findings: Iterable[DoctorFinding]) -> Iterator[DoctorFinding]:
    """The findings for a paused cluster without pods: how to start it, with the stop's consequences as mere notes."""
    key = key_of(cluster)
    what = (
        f"all of the cluster's nodes are stopped, and the {PAUSED_ANNOTATION} annotation prevents Sluice from starting"
        " them"
    )
    blocks = "reads and writes, and every change that needs Kafka"
    then = f"kubectl -n {key.namespace} annotate messagingclusters.sluice.dev {key.name} {PAUSED_ANNOTATION}-"
    yield DoctorFinding(severity=Severity.WARNING, about=key, reason="Stopped", what=what, blocks=blocks, next=then)
    for finding in findings:
        if finding.about != key or finding.reason != Reason.PAUSED:
            follows = finding.reason in (Reason.CLUSTER_NOT_READY, Reason.KAFKA_UNREACHABLE)
            yield replace(finding, severity=Severity.NOTE) if follows else finding


def diagnose_conflicts(cluster: Mapping[str, Any]) -> Iterator[DoctorFinding]:
    """Findings for contradictory settings that a cluster had before admission began to refuse them."""
    key = key_of(cluster)
    for sentence in sorted(known_conflicts(cluster)):
        then = f"kubectl -n {key.namespace} edit messagingclusters.sluice.dev {key.name}"
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason="ContradictorySettings",
            what=sentence,
            blocks="nothing yet",
            next=then,
        )


def diagnose_setting_names(cluster: Mapping[str, Any]) -> Iterator[DoctorFinding]:
    """Notes on the names in ``spec.config`` that aren't broker settings."""
    key = key_of(cluster)
    then = f"kubectl -n {key.namespace} edit messagingclusters.sluice.dev {key.name}"
    blocks = "nothing, but the brokers run as if the setting weren't there"
    for sentence in find_misplaced_settings(spec_of(cluster).get("config") or {}).values():
        yield DoctorFinding(
            severity=Severity.NOTE, about=key, reason="IgnoredSetting", what=sentence, blocks=blocks, next=then
        )
    for sentence in warn_of_unknown_settings(cluster):
        yield DoctorFinding(
            severity=Severity.NOTE, about=key, reason="UnknownSetting", what=sentence, blocks="nothing", next=then
        )


def _last_down_time(down: list[Mapping[str, Any]]) -> datetime | None:
    """The time at which the last of these nodes went down."""
    return max((at for node in down if (at := parse_time(node.get("awaySince"))) is not None), default=None)
