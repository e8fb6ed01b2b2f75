"""Keeps or deletes a deleted MessagingCluster's volumes, identity and CAs, as its ``deletionPolicy`` specifies.

No data has the MessagingCluster as owner: Kubernetes would delete owned objects whatever the spec says by then. With
``deletionPolicy: Delete``, the operator deletes the data itself while its finalizer keeps the MessagingCluster.
"""

import logging
from collections.abc import Iterator
from datetime import datetime
from typing import Final

from sluice.api.body import MutableBody
from sluice.api.objects import Cluster, Key
from sluice.api.topic import DeletionPolicy
from sluice.engine.cluster.keys.expiry_metrics import export_stored_expiry
from sluice.engine.cluster.objects import ClusterObjects
from sluice.engine.runtime import conditions
from sluice.engine.runtime.deletion import find_deletion_deadline
from sluice.engine.runtime.finalizers import add_finalizer, read_fresh, remove_finalizer
from sluice.engine.runtime.holds import all_held_topics
from sluice.engine.runtime.node_measurements import refresh_node_readiness
from sluice.engine.runtime.reconciler import Context
from sluice.manifests import labels, names
from sluice.plan.cluster.failover.sick_leader_stops import describe_paused_stop, find_kept_stop
from sluice.plan.late_requests import REQUEST_LIMIT, REQUEST_LIMIT_TEXT
from sluice.plan.text import name_items

_LOG = logging.getLogger(__name__)

_ORPHAN: Final = "orphan"
"""Finalizer of Kubernetes during ``kubectl delete --cascade=orphan``."""


class ClusterData:
    """Keeps or deletes the volumes and Secrets of MessagingClusters, as their ``deletionPolicy`` says."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._protected: dict[Key, str] = context.index.make_cluster_cache()
        """UIDs of paused clusters whose data is known to have no owner."""

    async def protect(self, cluster: Cluster, objects: ClusterObjects) -> None:
        """Keep a finalizer on the cluster only with ``deletionPolicy: Delete``; take owner references off its data.

        Raises:
            ChangedError: the object is gone, or somebody changes the same objects.
        """
        if cluster.spec.deletion_policy is DeletionPolicy.DELETE:
            await add_finalizer(self._context, cluster)
        # (An operator of the first release made the MessagingCluster the owner of data with `deletionPolicy: Delete`.)
        await _disown(objects)
        if cluster.spec.deletion_policy is DeletionPolicy.RETAIN:
            await remove_finalizer(self._context, cluster)

    async def pause(self, cluster: Cluster) -> None:
        """Reconcile a paused cluster: only protect its data, and write its status.

        Raises:
            ChangedError: as with `protect`.
        """
        stopped = None
        if cluster.spec.external is None:
            objects = ClusterObjects(self._context.kube, cluster)
            if self._protected.get(cluster.key) != cluster.uid:
                await objects.load()
                export_stored_expiry(self._context, objects)
            await self.protect(cluster, objects)
            self._protected[cluster.key] = cluster.uid
            cluster = await refresh_node_readiness(self._context, cluster)
            stopped = await self._describe_stop(cluster)
        await conditions.write_paused(self._context, cluster, stopped=stopped)

    async def _describe_stop(self, cluster: Cluster) -> str | None:
        """A message if all StatefulSets of a paused cluster are scaled to 0, or that of a sick broker is; else None."""
        marks = {labels.CLUSTER: cluster.name}
        nodes = await self._context.kube.list("apps/v1", "StatefulSet", cluster.namespace, marks)
        stopped = [body["metadata"] for body in nodes if body["spec"].get("replicas") == 0]
        if nodes and len(stopped) == len(nodes):
            return "all nodes are stopped, because their StatefulSets are scaled to 0"
        kept = find_kept_stop(cluster.status.sick_leader_stops)
        for meta in stopped:
            if kept is not None and meta["labels"].get(labels.NODE_ID) == str(kept.broker):
                return describe_paused_stop(cluster.namespace, meta["name"], kept)
        return None

    async def finalize(self, cluster: Cluster) -> None:
        """Delete or keep the data of a cluster that is being deleted, as its spec says now; then remove its finalizer.

        Data stays, whatever the spec says, if topics are held or the request has expired. Every step can be repeated.
        Volumes go first and the identity last: without it, volumes can't be told from those of another Kafka cluster.

        Raises:
            ChangedError: the object is gone, or its spec has just changed.
        """
        if cluster.spec.external is None:
            cluster = await read_fresh(self._context, cluster)
            objects = ClusterObjects(self._context.kube, cluster)
            await objects.load()
            held = all_held_topics(self._context.index).within(cluster.key)
            if held:
                _LOG.warning(
                    "%s: keeping the cluster's volumes and credentials, because %s",
                    cluster.key,
                    name_items("topic", held, "are") + " under a RetentionHold",
                )
            deletes = cluster.spec.deletion_policy is DeletionPolicy.DELETE
            deletes = deletes and not held and not _is_orphaning(cluster, objects)
            if deletes and self._is_too_late(cluster, objects):
                self._warn_of_kept_data(cluster)
                deletes = False
            if deletes:
                for body in [*_volumes(cluster, objects), *_secrets(objects)]:
                    if "deletionTimestamp" not in body["metadata"]:
                        what = f"{body['kind']} {body['metadata']['name']}"
                        _LOG.warning("%s: deleting %s, because deletionPolicy is Delete", cluster.key, what)
                        await objects.delete(body)
            else:
                await _disown(objects)
        await remove_finalizer(self._context, cluster)

    def _is_too_late(self, cluster: Cluster, objects: ClusterObjects) -> bool:
        """Whether the time limit for deleting the cluster's data has passed before the first volume was deleted.

        Kafka has kept running since the request, so the volumes may contain newer records.
        """
        volumes = list(_volumes(cluster, objects))
        deadline = find_deletion_deadline(self._context, cluster)
        has_begun = not volumes or any(_was_deleted_in_time(body, deadline) for body in volumes)
        return not has_begun and self._context.clock() > deadline

    def _warn_of_kept_data(self, cluster: Cluster) -> None:
        message = (
            f"the cluster's volumes and Secrets are kept, because Sluice couldn't delete them within "
            f"{REQUEST_LIMIT_TEXT} after the MessagingCluster was deleted, and they may contain newer records. Apply "
            "the MessagingCluster again to continue using them, or apply it and delete it again to delete them"
        )
        _LOG.warning("%s: %s", cluster.key, message)
        self._context.events.publish(cluster, "Warning", "VolumesKept", message)


def _was_deleted_in_time(claim: MutableBody, deadline: datetime) -> bool:
    """Whether a claim was deleted while the request was valid. At any other time, somebody else has deleted it."""
    deleted = claim["metadata"].get("deletionTimestamp")
    return deleted is not None and deadline - REQUEST_LIMIT <= datetime.fromisoformat(deleted) <= deadline


async def _disown(objects: ClusterObjects) -> None:
    uid = objects.cluster.uid
    for body in [*objects.all("PersistentVolumeClaim"), *_secrets(objects)]:
        references = body["metadata"].get("ownerReferences") or []
        others = [reference for reference in references if reference.get("uid") != uid]
        if len(others) != len(references):
            await objects.patch(body, {"metadata": {"ownerReferences": others or None}})


def _is_orphaning(cluster: Cluster, objects: ClusterObjects) -> bool:
    """Whether nodes outlive the MessagingCluster, since it is deleted with ``--cascade=orphan``."""
    # Kubernetes removes its `orphan` finalizer once it has taken the owner references off the dependent objects. That
    # can happen before Sluice sees the finalizer, so a StatefulSet without an owner counts as well.
    return _ORPHAN in cluster.finalizers or any(
        not body["metadata"].get("ownerReferences") for body in objects.all("StatefulSet")
    )


def _volumes(cluster: Cluster, objects: ClusterObjects) -> Iterator[MutableBody]:
    """Volumes with this cluster's data, also of pools that have left the spec."""
    identity = objects.read_secret(names.identity_secret(cluster.name))
    ours = {identity.get("cluster-id"), cluster.status.cluster_id} - {None}
    for body in objects.all("PersistentVolumeClaim"):
        data_of = (body["metadata"].get("annotations") or {}).get(labels.CLUSTER_ID_ANNOTATION)
        if data_of is None or data_of in ours:
            yield body


def _secrets(objects: ClusterObjects) -> Iterator[MutableBody]:
    """Secrets that outlive a cluster, the identity last."""
    name = objects.cluster.name
    for secret in (
        names.quorum_ca_secret(name),
        names.cluster_issuer_secret(name),
        names.clients_issuer_secret(name),
        names.clients_ca_secret(name),
        names.cluster_ca_secret(name),
        names.identity_secret(name),
    ):
        body = objects.get("Secret", secret)
        if body is not None and objects.is_ours(body):
            yield body
