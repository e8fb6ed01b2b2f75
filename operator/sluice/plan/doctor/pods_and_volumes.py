"""The doctor's findings about pods, volumes and the Kubernetes nodes that they are on."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body, spec_of, status_of
from sluice.api.objects import Key
from sluice.manifests import labels
from sluice.plan.cluster.failover.lost_kubernetes_nodes import describe_lost_machines, volume_machine_labels
from sluice.plan.cluster.nodes.termination_message import DiskTrouble, termination_message
from sluice.plan.doctor.finding import DoctorFinding, Severity, parse_time
from sluice.plan.pod_start_problems import has_ended
from sluice.plan.text import format_occurrences
from sluice.plan.workers.pods import worker_exits

_STARTS: Final = timedelta(minutes=5)
"""Time for a pod to become ready. (A broker that recovers its log may take longer: its startup is watched.)"""
_RECENT: Final = timedelta(hours=1)
"""Time for which a container's termination is still reported after its restart."""
_IMAGE: Final = frozenset({"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName"})

_ITS_NODE: Final = "the Kafka node that uses this volume"
_AFTER_SCHEDULING: Final = "WaitForFirstConsumer"
_ELSEWHERE: Final = ("volume node affinity conflict", "didn't match PersistentVolume's node affinity")
"""The scheduler's words, of older and newer releases, if no machine has both what the pod needs and its volume."""


def diagnose_pod(pod: Body, blocks: str, now: datetime) -> Iterator[DoctorFinding]:
    """Findings on why a pod isn't ready, and on recent container crashes. ``blocks``: the effect, for the report."""
    key = Key("Pod", pod["metadata"]["namespace"], pod["metadata"]["name"])
    if _owner(pod) == "Job" and (has_ended(pod) or worker_exits([pod])):
        return  # its ReplayJob reports the result
    deadline = parse_time(pod["metadata"].get("deletionTimestamp"))
    if deadline is not None:
        if now - deadline >= _STARTS:
            node = spec_of(pod).get("nodeName") or "its node"
            what = f"its deletion is overdue; {node} may be unreachable"
            yield DoctorFinding(
                severity=Severity.ERROR,
                about=key,
                reason="Terminating",
                what=what,
                blocks=blocks,
                next=_describe(key),
                since=deadline,
            )
        return
    scheduled = _find_condition(pod, "PodScheduled")
    if _find_condition(pod, "Ready").get("status") == "True":
        yield from _diagnose_restarts(key, _list_container_statuses(pod), blocks, now)
    elif scheduled.get("status") == "False":
        what = f"it can't be scheduled: {scheduled.get('message') or scheduled.get('reason') or 'no reason is given'}"
        since = parse_time(scheduled.get("lastTransitionTime")) or _find_unready_time(pod)
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason="Unschedulable",
            what=what,
            blocks=blocks,
            next=_describe(key),
            since=since,
        )
    else:
        yield from _diagnose_unready_pod(key, pod, blocks, now)


def _diagnose_unready_pod(key: Key, pod: Body, blocks: str, now: datetime) -> list[DoctorFinding]:
    """The most specific findings on a pod that isn't ready, although nothing prevents its scheduling."""
    containers = _list_container_statuses(pod)
    stuck: list[DoctorFinding] = []
    for container in containers:
        stuck += _diagnose_disk(key, pod["metadata"], container, blocks) or _diagnose_waiting(key, container, blocks)
    if stuck:
        return stuck
    status = status_of(pod)
    since = _find_unready_time(pod)
    if status.get("phase") == "Failed":
        what = status.get("message") or status.get("reason") or "it has failed, and no reason is given"
        return [
            DoctorFinding(
                severity=Severity.ERROR,
                about=key,
                reason="Failed",
                what=what,
                blocks=blocks,
                next=_describe(key),
                since=since,
            )
        ]
    if crashes := list(_diagnose_restarts(key, containers, blocks, now)):
        return crashes
    is_late = since is None or now - since >= _STARTS
    severity = Severity.ERROR if is_late else Severity.NOTE
    if containers:
        return [
            DoctorFinding(
                severity=severity,
                about=key,
                reason="NotReady",
                what="its containers aren't ready",
                blocks=blocks,
                next=_logs(key),
                since=since,
            )
        ]
    return [
        DoctorFinding(
            severity=severity,
            about=key,
            reason="NotReady",
            what="its containers aren't started",
            blocks=blocks,
            next=_describe(key),
            since=since,
        )
    ]


def _find_condition(body: Body, type_: str) -> Body:
    status = status_of(body)
    conditions = {condition["type"]: condition for condition in status.get("conditions") or ()}
    return conditions.get(type_) or {}


def _list_container_statuses(pod: Body) -> list[Body]:
    status = status_of(pod)
    return [*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())]


def _find_unready_time(pod: Body) -> datetime | None:
    """The time since which an unready pod hasn't been ready."""
    changed = _find_condition(pod, "Ready").get("lastTransitionTime")
    return parse_time(changed) or parse_time(pod["metadata"].get("creationTimestamp"))


def diagnose_sidecars(pod: Body, now: datetime) -> Iterator[DoctorFinding]:
    """Findings about unready sidecars, in a pod in which Kafka itself is ready."""
    for finding in diagnose_pod(pod, "only this sidecar's own work; Kafka keeps running without it", now):
        yield replace(finding, severity=max(finding.severity, Severity.WARNING))


def diagnose_missing_pod(
    name: str, namespace: str, pods: Sequence[Body], blocks: str, *, new: bool
) -> Iterator[DoctorFinding]:
    """A finding if a Kafka node's pod doesn't exist. ``new``: it ran a moment ago, so this is only a note."""
    if not any(pod["metadata"]["name"] == name for pod in pods):
        key = Key("Pod", namespace, name)
        stateful_set = name.rpartition("-")[0]
        what = (
            f"the pod doesn't exist, though StatefulSet {stateful_set} should have created it. Check the StatefulSet's"
            " Events for the reason"
        )
        then = f"kubectl -n {namespace} describe statefulset {stateful_set}"
        yield DoctorFinding(
            severity=Severity.NOTE if new else Severity.ERROR,
            about=key,
            reason="NoPod",
            what=what,
            blocks=blocks,
            next=then,
        )


def diagnose_volume(claim: Body, classes: Sequence[Body], now: datetime) -> Iterator[DoctorFinding]:
    """Findings for a volume claim that is unbound, lost, terminating or resizing. ``classes``: StorageClasses."""
    meta, status = claim["metadata"], status_of(claim)
    key = Key("PersistentVolumeClaim", meta["namespace"], meta["name"])
    then = f"kubectl -n {key.namespace} describe persistentvolumeclaim {key.name}"
    if (since := parse_time(meta.get("deletionTimestamp"))) is not None:
        what = "it is being deleted: its data will be lost as soon as no pod uses it"
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason="Terminating",
            what=what,
            blocks="nothing yet, but its Kafka node will soon lose its data",
            next=then,
            since=since,
        )
        return
    created = parse_time(meta.get("creationTimestamp"))
    if status.get("phase") == "Lost":
        what = "its PersistentVolume no longer exists"
        yield DoctorFinding(
            severity=Severity.ERROR, about=key, reason="Lost", what=what, blocks=_ITS_NODE, next=then, since=created
        )
    elif status.get("phase") != "Bound":
        late = created is None or now - created >= _STARTS
        what = f"it has no volume yet: {explain_unbound_claim(claim, classes)}"
        yield DoctorFinding(
            severity=Severity.ERROR if late else Severity.NOTE,
            about=key,
            reason="NotBound",
            what=what,
            blocks=_ITS_NODE,
            next=then,
            since=created,
        )
    for condition in status.get("conditions") or ():
        if condition["type"] in ("FileSystemResizePending", "Resizing") and condition["status"] == "True":
            what = condition.get("message") or "it is being resized"
            at = parse_time(condition.get("lastTransitionTime"))
            yield DoctorFinding(
                severity=Severity.NOTE,
                about=key,
                reason=condition["type"],
                what=what,
                blocks="the new size",
                next=then,
                since=at,
            )


def diagnose_lost_volume(claim: Body, disks: Sequence[Body], machines: Sequence[Body]) -> Iterator[DoctorFinding]:
    """A finding if a claim's PersistentVolume (among ``disks``) is on a lost Kubernetes node (``machines``)."""
    meta, name = claim["metadata"], spec_of(claim).get("volumeName")
    cluster = (meta.get("labels") or {}).get(labels.CLUSTER, "")
    then = f"kubectl -n {meta['namespace']} describe messagingclusters.sluice.dev {cluster}"
    for disk in (disk for disk in disks if disk["metadata"]["name"] == name):
        if (where := describe_lost_machines(volume_machine_labels(disk), machines)) is not None:
            key = Key("PersistentVolumeClaim", meta["namespace"], meta["name"])
            yield DoctorFinding(
                severity=Severity.ERROR,
                about=key,
                reason="MachineLost",
                what=f"its volume is on {where}",
                blocks=_ITS_NODE,
                next=then,
            )


def diagnose_machine(node: Body, pods: Sequence[Body]) -> Iterator[DoctorFinding]:
    """Findings for a Kubernetes node that runs some of these pods, and isn't ready or is under pressure."""
    name = node["metadata"]["name"]
    here = sorted(pod["metadata"]["name"] for pod in pods if spec_of(pod).get("nodeName") == name)
    if not here:
        return
    ready = _find_condition(node, "Ready")
    then = f"kubectl describe node {name}"
    key = Key("Node", "", name)
    if ready.get("status") != "True":
        what = ready.get("message") or "its kubelet doesn't report it as ready"
        since = parse_time(ready.get("lastTransitionTime"))
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason="NodeNotReady",
            what=what,
            blocks=f"its pods: {', '.join(here)}",
            next=then,
            since=since,
        )
    for type_ in ("DiskPressure", "MemoryPressure", "PIDPressure"):
        condition = _find_condition(node, type_)
        if condition.get("status") == "True":
            what = condition.get("message") or type_
            since = parse_time(condition.get("lastTransitionTime"))
            yield DoctorFinding(
                severity=Severity.WARNING,
                about=key,
                reason=type_,
                what=what,
                blocks=f"its pods may be evicted: {', '.join(here)}",
                next=then,
                since=since,
            )


def _diagnose_disk(key: Key, meta: Body, container: Body, blocks: str) -> list[DoctorFinding]:
    """A finding if a Kafka container's termination message reports a full, unwritable or failed disk."""
    words = termination_message(container)
    if words.disk is None:
        return []
    at = parse_time(((container.get("lastState") or {}).get("terminated") or {}).get("finishedAt"))
    cluster = (meta.get("labels") or {}).get(labels.CLUSTER, "")
    then = {
        DiskTrouble.FULL: f"kubectl -n {key.namespace} edit messagingclusters.sluice.dev {cluster}",
        DiskTrouble.UNWRITABLE: _describe(key),
        DiskTrouble.FAILED: _logs(key, previous=True),
    }
    word = f"Disk{words.disk.value.capitalize()}"
    return [
        DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason=word,
            what=words.disk_advice,
            blocks=blocks,
            next=then[words.disk],
            since=at,
        )
    ]


def _diagnose_waiting(key: Key, container: Body, blocks: str) -> Iterator[DoctorFinding]:
    """A finding if a container can't start: its image can't be pulled, it keeps crashing, or has another error."""
    waiting = (container.get("state") or {}).get("waiting") or {}
    ended = (container.get("lastState") or {}).get("terminated") or {}
    reason = str(waiting.get("reason") or "")
    message = str(waiting.get("message") or "no details were given")
    at = parse_time(ended.get("finishedAt"))
    if reason in _IMAGE:
        what = f"image {container.get('image')} can't be pulled: {message}"
        yield DoctorFinding(
            severity=Severity.ERROR, about=key, reason=reason, what=what, blocks=blocks, next=_describe(key), since=at
        )
    elif reason == "CrashLoopBackOff":
        if ended.get("reason") == "OOMKilled":
            reason = "OOMKilled"
        times = format_occurrences(container.get("restartCount", 0))
        what = f"it has crashed {times}; last termination: {_exit(ended)}"
        last_output = termination_message(container)
        if detail := last_output.error or last_output.text:
            what += f": {detail}"
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason=reason,
            what=what,
            blocks=blocks,
            next=_logs(key, previous=True),
            since=at,
        )
    elif reason.endswith("Error"):
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason=reason,
            what=message,
            blocks=blocks,
            next=_describe(key),
            since=at,
        )


def _diagnose_restarts(key: Key, containers: Sequence[Body], blocks: str, now: datetime) -> Iterator[DoctorFinding]:
    """Containers that died within the last hour, and are back or starting."""
    for container in containers:
        ended = (container.get("lastState") or {}).get("terminated") or {}
        at = parse_time(ended.get("finishedAt"))
        if at is None or now - at > _RECENT or not container.get("restartCount"):
            continue
        word = "OOMKilled" if ended.get("reason") == "OOMKilled" else "Restarted"
        how = f"it was restarted {format_occurrences(container['restartCount'])}; last termination: {_exit(ended)}"
        yield DoctorFinding(
            severity=Severity.WARNING,
            about=key,
            reason=word,
            what=how,
            blocks=blocks,
            next=_logs(key, previous=True),
            since=at,
        )


def _exit(ended: Body) -> str:
    reason = ended.get("reason") or "no reason given"
    if reason == "OOMKilled":
        reason = "OOMKilled (it needs more memory than its limit)"
    return f"{reason}, exit code {ended.get('exitCode', 'unknown')}"


def _owner(pod: Body) -> str:
    return next((owner["kind"] for owner in pod["metadata"].get("ownerReferences") or ()), "")


def _describe(key: Key) -> str:
    return f"kubectl -n {key.namespace} describe pod {key.name}"


def _logs(key: Key, *, previous: bool = False) -> str:
    return f"kubectl -n {key.namespace} logs {key.name} --tail=50" + (" --previous" if previous else "")


def explain_unbound_claim(claim: Body, classes: Sequence[Body]) -> str:
    """The reason that a claim gets no volume, as far as its StorageClass explains it; ``classes``: all that exist."""
    name = spec_of(claim).get("storageClassName")
    if not name:
        return (
            "it specifies no StorageClass, and the Kubernetes cluster has no default class. Choose a class from"
            " `kubectl get storageclass` and mark it as the default with the annotation"
            " storageclass.kubernetes.io/is-default-class=true. Kubernetes then uses that class for the claim"
        )
    if classes and all(body["metadata"]["name"] != name for body in classes):
        return f"there is no StorageClass {name}. Create it, or delete the cluster and set another storageClassName"
    return f"StorageClass {name} hasn't provisioned one"


def diagnose_volume_zones(pod: Body, claims: Sequence[Body], classes: Sequence[Body]) -> Iterator[DoctorFinding]:
    """Findings for a pod's volumes that were created before it was scheduled, in a zone where it may not run."""
    if not _is_kept_from_its_volumes(pod):
        return
    immediate_classes = {
        body["metadata"]["name"] for body in classes if body.get("volumeBindingMode", "Immediate") != _AFTER_SCHEDULING
    }
    volumes = spec_of(pod).get("volumes") or ()
    mounted_claims = {(volume.get("persistentVolumeClaim") or {}).get("claimName") for volume in volumes}
    for claim in claims:
        meta = claim["metadata"]
        class_name = spec_of(claim).get("storageClassName")
        if meta["name"] not in mounted_claims or class_name not in immediate_classes:
            continue
        key = Key("PersistentVolumeClaim", meta["namespace"], meta["name"])
        what = (
            f"its volume is in a location where its pod isn't allowed to run, because StorageClass {class_name} "
            "creates volumes before pods are scheduled. If the cluster uses zones or racks, use a class with "
            f"volumeBindingMode {_AFTER_SCHEDULING}"
        )
        command = f"kubectl describe storageclass {class_name}"
        since = parse_time(meta.get("creationTimestamp"))
        yield DoctorFinding(
            severity=Severity.ERROR,
            about=key,
            reason="WrongZone",
            what=what,
            blocks=_ITS_NODE,
            next=command,
            since=since,
        )


def _is_kept_from_its_volumes(pod: Body) -> bool:
    """Whether the scheduler reports that a pod can't run where its volumes are."""
    conditions = status_of(pod).get("conditions") or ()
    message = next((str(entry.get("message")) for entry in conditions if entry["type"] == "PodScheduled"), "")
    return any(words in message for words in _ELSEWHERE)
