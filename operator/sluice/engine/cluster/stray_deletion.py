"""Carries out a user's request to delete stray folders.

Each state is stored before its step, and the audit entry is written before the state ``Deleting``. So the operator may
die anywhere: its successor writes the same entry again, which readers drop, or deletes the folders that are left.
"""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final, cast

from sluice.api.cluster import MESSAGING_CLUSTER, MessagingClusterStatus
from sluice.api.node_restart import hash_request
from sluice.api.objects import Cluster, Key, known_status
from sluice.api.reasons import Reason
from sluice.api.stray_deletion import StrayDeletion, StrayDeletionState, parse_stray_deletion
from sluice.engine.cluster.step_values import KafkaView
from sluice.engine.runtime import conditions
from sluice.engine.runtime.errors import ClusterNotReadyError
from sluice.engine.runtime.holds import all_held_topics, read_held_topics
from sluice.engine.runtime.reconciler import Context
from sluice.journal.audit_entries import AuditEntry, AuditFact
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.errors import KafkaError
from sluice.kafka.supervisors import SupervisorError, Supervisors
from sluice.manifests import names
from sluice.plan.cluster.node_requests.stray_deletion import (
    describe_deletion_end,
    describe_deletion_start,
    end_deletion,
    explain_obstacle,
    postpone_deletion,
    read_deletion_request,
)
from sluice.plan.replicas.stray_folders import HeldNames, StrayFolder
from sluice.plan.topic.retention_check_findings import topics_named_by_holds

_AUDIT_SECONDS: Final = 10.0


async def delete_requested_strays(
    context: Context, cluster: Cluster, kafka: KafkaView, forget_folders: Callable[[Key], None]
) -> Cluster:
    """Take the request as far as possible, and return the cluster with its record.

    ``forget_folders`` is called when the known list of the cluster's stray folders may have become outdated.
    """
    supervisors = context.supervisors
    if supervisors is None:
        return cluster
    cluster = await _store(context, cluster, read_deletion_request(cluster.status.stray_deletion, cluster.annotations))
    for state in (StrayDeletionState.WAITING, StrayDeletionState.DELETING):
        record = cluster.status.stray_deletion
        if record is None or record.state is not state:
            continue
        if kafka.answers:
            record = await _try_step(context, supervisors, cluster, record)
        else:
            record = postpone_deletion(record, "Kafka isn't responding", context.clock())
        if state is StrayDeletionState.DELETING:
            forget_folders(cluster.key)
        cluster = await _store(context, cluster, record)
    return cluster


async def _try_step(
    context: Context, supervisors: Supervisors, cluster: Cluster, record: StrayDeletion
) -> StrayDeletion:
    """Take the next step of the deletion, or postpone it with the reason why it failed."""
    try:
        return await _take_step(context, supervisors, cluster, record)
    except (KafkaError, ClusterNotReadyError) as error:
        why = error.message
    except SupervisorError as error:
        why = f"the request to the broker failed: {error}"
    except TimeoutError:
        why = "Sluice can't write to the audit log"
    return postpone_deletion(record, why, context.clock())


async def _take_step(
    context: Context, supervisors: Supervisors, cluster: Cluster, record: StrayDeletion
) -> StrayDeletion:
    """Take the next step of a requested deletion of stray folders, and return the updated record.

    A waiting request is audited and becomes ``Deleting``. In that state, the broker's supervisor process is asked to
    delete the folders. Before either step, the request ends if there is an obstacle, such as a hold.
    """
    request = parse_stray_deletion(record.request)
    node = next((node for node in cluster.status.nodes if node.id == request.broker), None)
    if node is None:
        return end_deletion(record, f"the cluster has no broker {request.broker}")
    host = names.node_host(cluster.name, cluster.namespace, node.name)
    admin = await context.clusters.admin_of(cluster.key)
    settings = await context.clusters.settings_of(cluster)

    on_disk = await supervisors.list_stray_folders(host, settings)
    remaining = [folder for folder in on_disk if folder.name in request.folders]
    completed_record = record.model_copy(update={"state": StrayDeletionState.DELETED, "message": None})
    if record.state is StrayDeletionState.DELETING and not remaining:
        return completed_record
    held = await _read_holds(context, cluster, admin)
    obstacle = explain_obstacle(record, remaining, held, context.clock())
    if obstacle is not None:
        return end_deletion(record, obstacle)

    if record.state is StrayDeletionState.WAITING:
        async with asyncio.timeout(_AUDIT_SECONDS):
            entry = _build_entry(record, request.broker, remaining)
            await context.audit.write(cluster, cluster, admin, [entry], "the deletion can't start")
        return record.model_copy(update={"state": StrayDeletionState.DELETING, "message": None})

    context.fence()
    deleted_names = await supervisors.delete_stray_folders(host, settings, [folder.name for folder in remaining])
    if all(folder.name in deleted_names for folder in remaining):
        return completed_record
    return record.model_copy(update={"message": None})  # the supervisor's time for one request was over


async def _read_holds(context: Context, cluster: Cluster, admin: KafkaAdmin) -> HeldNames:
    """The objects are read last, because a hold may be created while Kafka is queried. A new hold has no status."""
    by_acl = await read_held_topics(admin)
    held = all_held_topics(context.index)
    listed = topics_named_by_holds(context.index.of_cluster(cluster.key, "RetentionHold"))
    return HeldNames({*by_acl, *listed, *held.within(cluster.key)}, held.by_id.keys())


def _build_entry(record: StrayDeletion, broker: int, folders: Sequence[StrayFolder]) -> AuditEntry:
    detail = {
        "node": broker,
        "folders": [folder.name for folder in folders],
        "message": describe_deletion_start(record, broker, folders),
    }
    if record.by:
        detail["by"] = record.by
    return AuditEntry(fact=AuditFact.STRAY_DELETION_REQUESTED, detail=detail, distinct=hash_request(record.request))


async def _store(context: Context, cluster: Cluster, record: StrayDeletion | None) -> Cluster:
    """Write a changed record, and return the cluster with the record as stored. An older CRD drops it."""
    before = cluster.status.stray_deletion
    if record is None or record == before:
        return cluster
    patch = conditions.merge_patch(before.manifest() if before else {}, record.manifest())
    await conditions.write_fields(context, cluster, {"strayDeletion": patch})
    status = cast("MessagingClusterStatus", known_status(MESSAGING_CLUSTER, context.index.get(cluster.key) or {}))
    stored = status.stray_deletion
    if stored is not None and not stored.is_open:
        is_deleted = stored.state is StrayDeletionState.DELETED
        message = describe_deletion_end(stored)
        context.events.publish(cluster, "Normal" if is_deleted else "Warning", Reason.STRAY_FOLDERS, message)
    return replace(cluster, status=cluster.status.model_copy(update={"stray_deletion": stored}))
