"""The DeletedTopic that a Topic leaves behind, and the Topic that restores it."""

import hashlib
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from sluice.api.base import API_VERSION, GROUP, ClusterReference
from sluice.api.choices import DeletionPolicy
from sluice.api.cluster import MessagingClusterSpec
from sluice.api.deleted_topic import AWAITS_NAMESPACE, BEFORE_WINDOW, RESTORE_ANNOTATION, DeletedTopicSpec, FormerTopic
from sluice.api.duration import milliseconds
from sluice.api.floor import Floor
from sluice.api.objects import DeletedTopic, Key, Topic
from sluice.plan.renames import IMPLIED_WINDOW, has_tracking_id
from sluice.plan.topic.changes import kafka_name
from sluice.plan.topic.retention_classes import class_of
from sluice.plan.window.minimum_retention import mark_minimum_retentions_left
from sluice.plan.window.status_recovery import backup_annotation

KIND: Final = "DeletedTopic"
_NAME_LENGTH: Final = 200
_NOT_RESTORED: Final = (f"{GROUP}/", "kubectl.kubernetes.io/", "argocd.argoproj.io/tracking-id")
"""Prefixes of annotations that a restored Topic doesn't get. With its tracking id, Argo CD would prune it."""
_TRACKING_LABELS: Final = (
    "app.kubernetes.io/instance",
    "argocd.argoproj.io/instance",
    "applyset.kubernetes.io/part-of",
)
"""Labels by which Argo CD and ``kubectl apply --prune`` recognize their objects, and prune those that Git lacks."""


def window_of(topic: Topic, cluster: MessagingClusterSpec) -> str | None:
    """A Topic's deletion window: the longer of its own and its class's. None if it has none, or retains its topic."""
    if topic.spec.deletion_policy is not DeletionPolicy.DELETE:
        return None
    longest = max(_list_written_windows(topic, cluster), key=milliseconds, default=None)
    return longest if longest is not None and milliseconds(longest) > 0 else None


def implies_window(topic: Topic, cluster: MessagingClusterSpec) -> bool:
    """Whether Argo CD tracks a Topic that deletes its topic, and nobody has chosen a window for it, not even ``0s``."""
    deletes = topic.spec.deletion_policy is DeletionPolicy.DELETE
    return deletes and has_tracking_id(topic.annotations) and not _list_written_windows(topic, cluster)


def _list_written_windows(topic: Topic, cluster: MessagingClusterSpec) -> list[str]:
    class_ = class_of(topic.spec, cluster)
    # If the Topic's retention class no longer exists, the window that the status recorded replaces the class's.
    recorded = topic.status.deletion_window if topic.spec.retention is not None else None
    windows = (topic.spec.deletion_window, class_.deletion_window if class_ else recorded)
    return [window for window in windows if window is not None]


def deleted_topic_name(topic: Topic) -> str:
    """Name of a Topic's DeletedTopic, derived from the Topic's name and UID."""
    return f"{topic.name[:_NAME_LENGTH].rstrip('.-')}-{hashlib.sha256(topic.uid.encode()).hexdigest()[:8]}"


def deleted_topic(
    topic: Topic,
    spec: Mapping[str, Any],
    cluster: Key,
    minimums: Sequence[Floor],
    now: datetime,
    *,
    cluster_spec: MessagingClusterSpec | None,
    retained: bool,
    awaited: str | None = None,
) -> dict[str, Any]:
    """Build the manifest of the DeletedTopic for a Topic that is being deleted, and whose status has a topic id.

    Args:
        spec: the Topic's spec as it is stored, with fields that only a later release knows.
        cluster: the DeletedTopic is created in this cluster's namespace, to outlive the Topic's namespace.
        cluster_spec: the cluster's spec, unless the cluster is gone or read-only: then the topic is retained.
        retained: whether the topic stays permanently, so that only its minimum retentions are remembered.
        awaited: the UID of the Topic's namespace, if the window is implied.
    """
    # The class may have gone with the Topic.
    class_ = (class_of(topic.spec, cluster_spec) if cluster_spec else None) or topic.status.retention
    window = None
    if cluster_spec is not None and not retained:
        window = IMPLIED_WINDOW if awaited else window_of(topic, cluster_spec) or "0s"
    new_spec = DeletedTopicSpec(
        cluster_ref=ClusterReference(name=cluster.name, namespace=cluster.namespace),
        topic_name=kafka_name(topic),
        topic_id=topic.status.topic_id or "",
        deleted_at=now,
        window=window,
        floors=mark_minimum_retentions_left(minimums, now) if retained else list(minimums),
        at_most=class_.at_most if class_ else None,
        former=FormerTopic(
            namespace=topic.namespace,
            name=topic.name,
            labels=dict(topic.labels),
            annotations={key: text for key, text in topic.annotations.items() if not key.startswith(_NOT_RESTORED)},
            spec=dict(spec),
            origin=topic.status.origin,
            retention=topic.status.retention,
            config_keys=topic.status.config_keys,
        ),
    )
    metadata: dict[str, Any] = {"name": deleted_topic_name(topic), "namespace": cluster.namespace}
    if awaited:
        metadata["annotations"] = {AWAITS_NAMESPACE: awaited}
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": metadata, "spec": new_spec.manifest()}


def successor_of(window: DeletedTopic, topic_id: str) -> dict[str, Any]:
    """Build the manifest of the DeletedTopic that replaces one whose topic was restored from an archive with this id.

    Like a DeletedTopic from a backup, it learns the topic's previous settings from an annotation, and its window begins
    again. The restored Kafka doesn't have the window's ACL.
    """
    suffix = hashlib.sha256(f"{window.name} {topic_id}".encode()).hexdigest()[:8]
    name = f"{window.spec.former.name[:_NAME_LENGTH].rstrip('.-')}-{suffix}"
    annotations = dict(window.annotations)
    if window.status.settings or window.status.restored is not None:
        annotations[BEFORE_WINDOW] = backup_annotation(window.status.model_copy(update={"denies_writes": False}))
    metadata = {"name": name, "namespace": window.namespace, "labels": dict(window.labels), "annotations": annotations}
    spec = window.spec.model_copy(update={"topic_id": topic_id})
    return {"apiVersion": API_VERSION, "kind": KIND, "metadata": metadata, "spec": spec.manifest()}


def list_tracking_labels(window: DeletedTopic) -> list[str]:
    """Names of the deleted Topic's labels that the restored Topic doesn't get."""
    return [name for name in _TRACKING_LABELS if name in window.spec.former.labels]


def restoring_topic(window: DeletedTopic) -> dict[str, Any]:
    """Build the manifest of the deleted Topic, with the annotation that restores its topic from the window."""
    deleted = window.spec.former
    labels = {name: value for name, value in deleted.labels.items() if name not in _TRACKING_LABELS}
    metadata: dict[str, Any] = {"name": deleted.name, "namespace": deleted.namespace}
    if labels:
        metadata["labels"] = labels
    metadata["annotations"] = {**deleted.annotations, RESTORE_ANNOTATION: window.name}
    return {"apiVersion": API_VERSION, "kind": "Topic", "metadata": metadata, "spec": deleted.spec}
