"""The step that records whether a group was created or adopted, and deletes it with its object if the spec says so."""

import logging
from collections.abc import Sequence
from datetime import datetime
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.body import Body
from sluice.api.group import GroupOrigin
from sluice.api.objects import AnyResource, Cluster, ConsumerGroup, Key, Topic, cluster_key, key_of
from sluice.api.reasons import Reason
from sluice.api.topic import DeletionPolicy
from sluice.concurrent_tasks import iterate_cooperatively
from sluice.engine.group.deleted_group_store import DeletedGroupStore, read_present_offsets
from sluice.engine.group.step_interface import GroupScan, GroupStep, ObservedGroup
from sluice.engine.runtime import deletion
from sluice.engine.runtime.bulk import collect_errors, get_readable
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.deletion_grace import read_namespace_uid
from sluice.engine.runtime.errors import ClusterRefusesNamespaceError, WaitingError
from sluice.engine.runtime.finalizers import add_finalizer, finalizer_of, read_fresh
from sluice.engine.runtime.kafka_clients import kafka_id
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.renames import list_other_names
from sluice.engine.runtime.steps import DepartureReason, Reports, StepReport
from sluice.journal.group_snapshots import SnapshotTopic
from sluice.journal.internal_topic import protect_internal_topics
from sluice.journal.ledger import TOPIC as LEDGER
from sluice.journal.ledger import Ledger
from sluice.journal.rewind_ledger import snapshot_record
from sluice.kafka.admin.client import KafkaAdmin
from sluice.kafka.admin.group_offsets import get_metadata, get_offsets
from sluice.kafka.errors import KafkaRefusedError
from sluice.plan.group.deleted_group import DeletedGroup, describe_postponed_deletion, sweep_key
from sluice.plan.group.deletion import (
    DELETION_EXPIRED,
    describe_active_group,
    explain_kept_group,
    explain_protected_group,
    group_origin,
)
from sluice.plan.group.snapshot_schedule import recorded_snapshots
from sluice.plan.group.start_positions import group_id
from sluice.plan.kafka_types import SHARE
from sluice.plan.ownership import allows_namespace
from sluice.plan.renames import IMPLIED_WINDOW, has_tracking_id, is_tracked_by_argo_cd
from sluice.plan.tenant.prefixes import Tenancy
from sluice.plan.times import format_time
from sluice.plan.topic.changes import kafka_name
from sluice.plan.window.deleted_topic import KIND
from sluice.plan.window.group_offsets import last_snapshots, may_get_window
from sluice.plan.window.lookup import parse_windows
from sluice.plan.window.minimum_retention import add_duration

logger = logging.getLogger(__name__)

_KIND: Final = "ConsumerGroup"
_ORIGIN_ONLY: Final = {origin: StepReport({"origin": origin}) for origin in (None, *GroupOrigin)}


class DeletionStep(GroupStep):
    """Deletes the group in Kafka with its object. It sends no request for a group whose policy is Retain.

    It runs for all groups: the origin can be seen only in the first scan, and the policy may be set later.
    """

    fields = ("origin",)
    conditions = (ConditionType.DELETED_WITH_OBJECT,)

    async def run(self, scan: GroupScan) -> Reports:
        """Record whether each group was created or adopted, and add the finalizer where one is needed."""
        reports: dict[Key, StepReport | Exception] = {observed.key: _report(scan, observed) for observed in scan.groups}
        lacking = [group for group in scan.resources if _lacks_finalizer(self._context, group)]
        return reports | await collect_errors(lacking, lambda group: add_finalizer(self._context, group))

    async def leave(self, key: Key, group: ConsumerGroup | None, why: DepartureReason) -> None:
        """Delete the group and its snapshots, if its object is being deleted and asks for that."""
        if group is None or why is not DepartureReason.DELETING or not _deletes(group):
            return
        if finalizer_of(_KIND) not in group.finalizers:  # done already: another finalizer keeps the object
            return
        if list_other_names(self._context, key):  # it was renamed
            return
        cluster = cluster_key(group.spec.cluster_ref, group.namespace)
        errors = await deletion.finalize_resources(self._context, cluster, [], due=[group], undo=self._undo)
        for error in errors.values():
            raise error

    async def _undo(self, groups: list[ConsumerGroup]) -> deletion.Errors:
        for group in groups:
            why = await self._delete(group)
            if why is not None:
                warn_of_kept_group(self._context, group, group_id(group), why)
        return {}

    async def _delete(self, group: ConsumerGroup) -> str | None:
        """Delete the group from Kafka, now or in a day. Return None, or the reason why it is kept instead.

        A group that still has members raises `WaitingError`.
        """
        context = self._context
        name = group_id(group)
        deadline = deletion.find_deletion_deadline(context, group)
        if context.clock() > deadline:
            return DELETION_EXPIRED
        try:
            cluster = context.clusters.resolve(group.spec.cluster_ref, group.namespace)
        except ClusterRefusesNamespaceError:
            return f"the MessagingCluster no longer allows namespace {group.namespace}"
        if not Tenancy(cluster).may_claim(_KIND, group.namespace, name):
            return (
                f"spec.tenants of the MessagingCluster doesn't allow namespace {group.namespace} to use this group id"
            )

        admin = await context.clusters.connect(group.spec.cluster_ref, group.namespace)
        why = await find_reason_to_keep(context, cluster, admin, group)
        if why is not None:
            return why
        if has_tracking_id(group.annotations) and await self._postpone(cluster, admin, group, deadline):
            return None
        if not await delete_idle_group(context, cluster, admin, group):
            raise WaitingError(Reason.GROUP_ACTIVE, describe_active_group(name, deadline))
        return None

    async def _postpone(self, cluster: Cluster, admin: KafkaAdmin, group: ConsumerGroup, deadline: datetime) -> bool:
        """Leave a group with offsets in Kafka for a day, if its object can return. Returns whether it is left."""
        context = self._context
        namespace_uid = await read_namespace_uid(context, group.namespace)
        if namespace_uid is None:
            return False
        now = context.clock()
        offsets = await read_present_offsets(admin, group, now)
        if not offsets.positions:
            return False
        current = await read_fresh(context, group)
        until = add_duration(now, IMPLIED_WINDOW)
        deleted = DeletedGroup(
            group=current, namespace_uid=namespace_uid, offsets=offsets, stops_by=deadline, until=until
        )
        await DeletedGroupStore(context, cluster).add(deleted)
        context.enqueue(sweep_key(cluster.key))
        message = describe_postponed_deletion(group_id(group), until)
        logger.info("%s: %s", group.key, message)
        context.events.publish(group, "Normal", Reason.IN_DELETION_WINDOW, message)
        return True


async def find_reason_to_keep(
    context: Context, cluster: Cluster, admin: KafkaAdmin, group: ConsumerGroup
) -> str | None:
    """The reason why the group isn't this deleted object's to delete; None if it is."""
    name = group_id(group)
    cluster_id = await kafka_id(cluster, admin)
    claims = list_allowed_claims(context, cluster, name)
    return explain_kept_group(group, cluster_id, claims, _list_claims_elsewhere(context, cluster, name))


async def delete_idle_group(context: Context, cluster: Cluster, admin: KafkaAdmin, group: ConsumerGroup) -> bool:
    """Delete a group and then its snapshots from Kafka. Returns False if it has members, and so remains."""
    name = group_id(group)
    if not await save_window_offsets(context, cluster, admin, name):
        return False
    # An object that still exists may have got another policy. That of a postponed deletion is gone.
    current = await read_fresh(context, group) if group.deleting else group
    try:
        await admin.delete_group(name)
    except KafkaRefusedError as error:
        if error.code != "NON_EMPTY_GROUP":
            raise
        return False
    logger.warning("%s: deleted group %s, because deletionPolicy is Delete", group.key, name)

    snapshots = recorded_snapshots(current, await kafka_id(cluster, admin))
    if snapshots is not None and snapshots.kept:
        to_delete = [(group.namespace, snapshot) for snapshot in snapshots.kept]
        await SnapshotTopic(admin, context.fence).write([], to_delete)
    return True


def warn_of_kept_group(context: Context, about: AnyResource, name: str, why: str) -> None:
    """Log and publish that the group ``name`` stays in Kafka although its deletion was requested."""
    message = (
        f"group {name} was not deleted from Kafka, because {why}. To delete it, use kafka-consumer-groups.sh --delete"
    )
    logger.warning("%s: %s", about.key, message)
    context.events.publish(about, "Warning", "GroupKept", message)


def _deletes(group: ConsumerGroup) -> bool:
    return group.spec.deletion_policy is DeletionPolicy.DELETE


def _lacks_finalizer(context: Context, group: ConsumerGroup) -> bool:
    # The limits of backpressure are only in the status, which a successor needs even if no operator saw it arrive.
    is_needed = _deletes(group) or group.spec.backpressure is not None
    # Under Argo CD, every successor arrives after the deletion.
    body = context.index.get(group.key)
    is_needed = is_needed or (body is not None and is_tracked_by_argo_cd(body))
    return is_needed and finalizer_of(_KIND) not in group.finalizers


def _report(scan: GroupScan, observed: ObservedGroup) -> StepReport:
    """Report whether the group was created or adopted, and whether it will be deleted with its object."""
    group = observed.group
    origin = group_origin(group, scan.cluster_id, absent=observed.absent)
    if not _deletes(group):
        return _ORIGIN_ONLY[origin]
    why = "the cluster is read-only" if scan.read_only else explain_protected_group(group, origin)
    reason, message = (
        (Reason.KEPT, f"group {observed.id} will be kept in Kafka when this object is deleted, because {why}")
        if why
        else (Reason.READY, "")
    )
    condition = make_condition(ConditionType.DELETED_WITH_OBJECT, why is None, reason, message)
    return StepReport({"origin": origin}, [condition])


async def save_window_offsets(context: Context, cluster: Cluster, admin: KafkaAdmin, group: str) -> bool:
    """Before a group is deleted, save its offsets in topics with a deletion window, so that a restore finds them.

    Returns False if there are offsets to save, and the group still has members.

    Raises:
        KafkaError: the offsets can't be read or saved now.
    """
    awaiting_window = await _list_topics_awaiting_window(context, cluster)
    if not awaiting_window and not context.index.of_cluster(cluster.key, KIND):
        return True
    group_type = (await admin.list_groups()).get(group)
    if group_type is None or group_type == SHARE:
        return True

    answers = await admin.each_group_position({group: None})
    committed = answers.all()[group]
    positions = get_offsets(committed)
    names = {place.topic for place in positions}
    names_to_describe = sorted(names.intersection(map(kafka_name, awaiting_window)))
    in_kafka = await admin.describe_topics(names_to_describe)
    topics_with_ids = [
        (topic, in_kafka[kafka_name(topic)].id) for topic in awaiting_window if kafka_name(topic) in in_kafka
    ]
    windows = parse_windows(context.index.claiming(cluster.key, KIND, names))
    snapshots = last_snapshots(
        group, positions, get_metadata(committed), topics_with_ids, windows, format_time(context.clock())
    )
    if not snapshots:
        return True

    described = await admin.each_group([group])
    if not described.all()[group].empty:
        return False
    if cluster.spec.external is None:
        await protect_internal_topics(admin, (LEDGER,))
    for namespace, snapshot in snapshots:
        await Ledger(admin, context.fence).put(*snapshot_record(namespace, snapshot))
    return True


async def _list_topics_awaiting_window(context: Context, cluster: Cluster) -> list[Topic]:
    """The cluster's Topics whose deletion would open a deletion window."""
    bodies = context.index.of_cluster(cluster.key, "Topic")
    deleting = [body for body in bodies if body["spec"].get("deletionPolicy") == DeletionPolicy.DELETE]
    topics = [get_readable(context, key_of(body)) async for body in iterate_cooperatively(deleting)]
    return [topic for topic in topics if topic is not None and may_get_window(topic, cluster.spec)]


def list_allowed_claims(context: Context, cluster: Cluster, group: str) -> Sequence[Body]:
    """The cluster's ConsumerGroups for this group id, in namespaces that may use it."""
    tenancy = Tenancy(cluster)
    claims = []
    for body in context.index.claiming(cluster.key, _KIND, [group]):
        namespace = body["metadata"]["namespace"]
        if allows_namespace(cluster, namespace) and tenancy.may_claim(_KIND, namespace, group):
            claims.append(body)
    return claims


def _list_claims_elsewhere(context: Context, cluster: Cluster, group: str) -> list[Body]:
    """The ConsumerGroups for this group id that refer to other existing MessagingClusters."""
    claims: list[Body] = []
    for other in context.index.clusters_of(_KIND):
        if other != cluster.key and context.index.get(other) is not None:
            claims += context.index.claiming(other, _KIND, [group])
    return claims
