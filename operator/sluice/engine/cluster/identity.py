"""The identity of a cluster: created once, adopted if it exists, never overwritten."""

import secrets
import uuid
from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import replace

from sluice.api.body import spec_of, status_of
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects, record_identity
from sluice.engine.cluster.restored_nodes import owns_nodes, refuse_copy
from sluice.engine.runtime.errors import UserError
from sluice.engine.runtime.reconciler import Context
from sluice.manifests import labels, names
from sluice.manifests.metadata import decode_secret
from sluice.plan.cluster.nodes import identity
from sluice.plan.cluster.nodes.identity import ClusterIdentity, IdentityError, VolumeRecord
from sluice.plan.cluster.nodes.kafka_version import first_version
from sluice.plan.kafka_types import format_kafka_id
from sluice.versions import KAFKA_VERSIONS


async def ensure_identity(context: Context, objects: ClusterObjects) -> ClusterIdentity:
    """The cluster's identity: read, or made, or recovered from what is written on its volumes.

    Raises:
        UserError: it is damaged, or the volumes belong to another Kafka cluster.
    """
    cluster = objects.cluster
    pools = cluster.spec.node_pools or []
    stored = await _read_or_create(context, objects)
    _refuse_moved(objects, stored)
    _refuse_leftover(objects, stored)

    version = first_version(cluster.spec)
    if not stored.bootstrapped and not _has_run(objects) and not identity.starts_as_specified(stored, pools, version):
        # No node could start, as with a missing StorageClass: begin again from the present spec.
        for body in (*objects.all("StatefulSet"), *objects.all("PersistentVolumeClaim")):
            await objects.delete(body)
        again = identity.with_first_controllers(stored, cluster.name, cluster.namespace, pools, version, _random_id)
        stored = await record_identity(objects, again)

    first_ids = identity.assign_first_ids(stored.pools, pools)
    if first_ids != stored.pools:
        new_pools = frozenset(first_ids.keys() - stored.pools.keys())
        stored = replace(stored, pools=first_ids)
        with objects.attempt() as recording:
            await record_identity(objects, stored)
        if recording.failed:
            objects.unrecorded_pools = new_pools
    return stored


async def _read_or_create(context: Context, objects: ClusterObjects) -> ClusterIdentity:
    """Read the identity from its Secret, which is created if it is missing, and check it against the volumes."""
    secret_name = names.identity_secret(objects.cluster.name)
    volumes = _volumes(objects)
    body = objects.get("Secret", secret_name)
    try:
        if body is None:
            body = objects.retained_secret(secret_name, _make_or_recover(context, objects.cluster, volumes).data())
            # An identity from the volumes is the same each time, so running nodes can be looked after without it.
            with objects.attempt() if volumes else nullcontext():
                body = await objects.create(body)
        else:
            objects.refuse_foreign(body)
        stored = identity.parse_identity(decode_secret(body))
    except IdentityError as error:
        raise UserError(Reason.IDENTITY_MISMATCH, str(error)) from error

    other_ids = sorted({volume.cluster_id for volume in volumes if volume.cluster_id != stored.cluster_id})
    if other_ids:
        raise UserError(
            Reason.IDENTITY_MISMATCH,
            f"the volumes contain data of Kafka cluster {', '.join(other_ids)}, but the identity Secret belongs to "
            f"cluster {stored.cluster_id}. Restore the version of Secret {secret_name} that "
            "matches these volumes, or delete the volumes if you don't need their data",
        )
    return stored


def _make_or_recover(context: Context, cluster: Cluster, volumes: Sequence[VolumeRecord]) -> ClusterIdentity:
    if not volumes:
        pools = cluster.spec.node_pools or []
        return identity.make_identity(cluster.name, cluster.namespace, pools, first_version(cluster.spec), _random_id)
    recovered = identity.recover_identity(volumes, cluster.spec.version or cluster.status.version)
    message = (
        "the Secret with the cluster's identity was missing, so Sluice recreated it from the annotations "
        "of the PersistentVolumeClaims"
    )
    context.events.publish(cluster, "Warning", Reason.IDENTITY_MISMATCH, message)
    return recovered


def _has_run(objects: ClusterObjects) -> bool:
    """Whether a node may have written anything: one runs, or has ever had a volume."""
    volumes = objects.all("PersistentVolumeClaim")
    pods = objects.all("Pod")
    return any(spec_of(body).get("volumeName") for body in volumes) or any(
        status_of(pod).get("phase") == "Running" for pod in pods
    )


def _refuse_moved(objects: ClusterObjects, found: ClusterIdentity) -> None:
    """Start no node of a cluster whose backup was restored into another namespace.

    Its controllers would look for each other at the previous addresses, where the original may run.
    """
    home = identity.namespace_of(found)
    if home is not None and home != objects.cluster.namespace and not owns_nodes(objects):
        raise refuse_copy(objects, home)


def _refuse_leftover(objects: ClusterObjects, found: ClusterIdentity) -> None:
    """Start no restore or standby with the identity of a deleted cluster. Empty nodes would wait for its quorum."""
    cluster = objects.cluster
    has_volumes = any("deletionTimestamp" not in body["metadata"] for body in objects.all("PersistentVolumeClaim"))
    if cluster.spec.restore_from and found.bootstrapped and not has_volumes and not owns_nodes(objects):
        raise UserError(
            Reason.IDENTITY_MISMATCH,
            f"Secret {names.identity_secret(cluster.name)} remains from Kafka cluster {found.cluster_id}, whose"
            " PersistentVolumeClaims are gone. Delete that Secret, so that Sluice can create a new Kafka cluster for"
            " spec.restoreFrom. To start the earlier cluster from retained volumes instead, remove spec.restoreFrom",
        )


def _volumes(objects: ClusterObjects) -> list[VolumeRecord]:
    """Cluster identity recorded on each volume, except on volumes that Kubernetes is deleting."""
    volumes = []
    for body in objects.all("PersistentVolumeClaim"):
        meta = body["metadata"]
        marks = meta.get("labels") or {}
        notes = meta.get("annotations") or {}
        if "deletionTimestamp" in meta or labels.CLUSTER_ID_ANNOTATION not in notes:
            continue
        if labels.POOL not in marks or not str(marks.get(labels.NODE_ID, "")).isdigit():
            continue
        volumes.append(
            VolumeRecord(
                pool=marks[labels.POOL],
                node_id=int(marks[labels.NODE_ID]),
                cluster_id=notes[labels.CLUSTER_ID_ANNOTATION],
                format_version=notes.get(labels.FORMAT_VERSION_ANNOTATION) or KAFKA_VERSIONS[0],
            )
        )
    return volumes


def _random_id() -> str:
    """A random UUID as Kafka writes it; without a leading dash, which its tools would take for an option."""
    while True:
        candidate = format_kafka_id(uuid.UUID(bytes=secrets.token_bytes(16), version=4))
        if not candidate.startswith("-"):
            return candidate
