"""Expands the volumes of pools with ``storage.growTo``. Nothing is asked of Kubernetes for clusters that have none."""

from collections.abc import Mapping, Sequence
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.body import MutableBody
from sluice.api.objects import Cluster
from sluice.api.reasons import Reason
from sluice.engine.cluster.objects import ClusterObjects, stopped_node_ids
from sluice.engine.cluster.step_values import DesiredNodes
from sluice.engine.runtime import conditions
from sluice.engine.runtime.reconciler import Context
from sluice.kube.errors import ForbiddenError, KubeError
from sluice.manifests import labels
from sluice.manifests.node import Node
from sluice.observability.metrics import Labels
from sluice.plan.cluster.nodes.desired_kafka_nodes import LeftoverNode
from sluice.plan.cluster.storage.disk_forecast import DiskSample
from sluice.plan.cluster.storage.volume_growth import (
    GrowingVolume,
    GrowthPlan,
    complete_growth_plan,
    needs_new_pod,
    plan_growth,
    report_deleted_claim,
    report_rejected_growth,
    summarize_growth,
)
from sluice.plan.cluster.storage.volumes import read_size_annotation, size_of

_TYPE: Final = ConditionType.VOLUMES_CAN_GROW


async def grow_volumes(
    context: Context,
    objects: ClusterObjects,
    desired: DesiredNodes,
    samples: Mapping[int, Sequence[DiskSample]],
    short: Mapping[int, int],
) -> list[Condition]:
    """Expand the volumes that need it, and return the condition ``VolumesCanGrow`` if any node has a limit.

    Args:
        samples: measurements of the brokers' disks, by id.
        short: bytes that brokers lack for replicas that wait to be moved to them.
    """
    cluster = objects.cluster
    limits = _list_limits(objects, desired)
    before = next((condition for condition in cluster.status.conditions if condition.type == _TYPE), None)
    classes = await _list_classes(context) if limits else None
    is_warned = before is not None and before.reason == Reason.VOLUME_LIMIT_NEAR

    plans: dict[str, GrowthPlan] = {}
    bytes_left_to_grow: dict[Labels, float] = {}
    for node, limit in limits:
        claim = objects.get("PersistentVolumeClaim", node.volume_claim)
        if claim is None or "deletionTimestamp" in claim["metadata"]:
            continue
        volume = GrowingVolume(
            claim=claim,
            grow_to=limit,
            pod=objects.get("Pod", node.pod),
            samples=samples.get(node.id, ()) if node.is_broker else None,
            short=short.get(node.id, 0),
            classes=classes,
            has_pool=isinstance(node, Node),
            is_warned=is_warned,
        )
        plan = await _advance(context, objects, node, volume)
        plans[node.volume_claim] = complete_growth_plan(plan, volume, context.clock())
        if node.is_broker:
            bytes_left_to_grow[cluster.namespace, cluster.name, str(node.id)] = plan.left

    # Sluice doesn't update a deleted claim, so that of a removed pool may not have recorded the pool's limit.
    limited_nodes = [node for node, _ in limits]
    for node in [*limited_nodes, *desired.leftover]:
        if _runs_on_deleted_claim(objects, node):
            plans[node.volume_claim] = report_deleted_claim()
    context.metrics.replace(cluster.key, context.metrics.disk_growth_left, bytes_left_to_grow)
    return [_report(context, cluster, plans, before)] if limits else []


def _runs_on_deleted_claim(objects: ClusterObjects, node: Node | LeftoverNode) -> bool:
    claim = objects.get("PersistentVolumeClaim", node.volume_claim)
    return claim is not None and "deletionTimestamp" in claim["metadata"] and objects.get("Pod", node.pod) is not None


def _list_limits(objects: ClusterObjects, desired: DesiredNodes) -> list[tuple[Node | LeftoverNode, str]]:
    """The nodes whose volumes grow, with their ``growTo``. A node of a removed pool has it until it is stopped."""
    limits: list[tuple[Node | LeftoverNode, str | None]] = [(node, node.pool.storage.grow_to) for node in desired.nodes]
    stopped = stopped_node_ids(objects)
    for node in desired.leftover:
        if node.id not in stopped:
            claim = objects.get("PersistentVolumeClaim", node.volume_claim)
            limits.append((node, read_size_annotation(claim, labels.GROW_TO_ANNOTATION)))
    return [(node, limit) for node, limit in limits if limit is not None]


async def _list_classes(context: Context) -> list[MutableBody] | None:
    try:
        return await context.kube.list("storage.k8s.io/v1", "StorageClass")
    except ForbiddenError:
        return None  # Kubernetes' response to the first expansion shows whether the class allows it


async def _advance(
    context: Context, objects: ClusterObjects, node: Node | LeftoverNode, volume: GrowingVolume
) -> GrowthPlan:
    """Expand a node's volume if it needs that, and return the plan, or the rejection if Kubernetes accepts no size.

    The plan's sizes are tried in order. A pod that is waiting on a full disk is deleted first, if its file system can
    only be expanded when the volume is mounted again.
    """
    cluster = objects.cluster
    now = context.clock()
    if volume.pod is not None and needs_new_pod(volume, now):
        with objects.attempt(node.name):
            await objects.delete(volume.pod)
            message = (
                f"Sluice deleted pod {node.pod}, which was waiting on a full disk, so that Kubernetes expands the file "
                "system when it mounts the volume again"
            )
            context.events.publish(cluster, "Normal", Reason.GROWING_VOLUMES, message)
    outcome = plan = plan_growth(volume, now)
    for size in plan.sizes:
        # In the same write, so that the larger request is never taken for a lowered storage.size.
        marks = {labels.GROWN_TO_ANNOTATION: size, labels.GROWN_AT_ANNOTATION: conditions.format_time(now)}
        patch = {"metadata": {"annotations": marks}, "spec": {"resources": {"requests": {"storage": size}}}}
        try:
            await objects.patch(volume.claim, patch)
        except KubeError as error:
            if not (error.is_refusal or error.is_webhook_failure):
                raise
            outcome = report_rejected_growth(size, str(error))
        else:
            message = f"expanding volume {node.volume_claim} from {size_of(volume.claim)} to {size}, because {plan.why}"
            context.events.publish(cluster, "Normal", Reason.GROWING_VOLUMES, message)
            return plan
    return outcome


def _report(context: Context, cluster: Cluster, plans: Mapping[str, GrowthPlan], before: Condition | None) -> Condition:
    is_well, reason, message = summarize_growth(plans)
    if is_well is False and (before is None or before.message != message):
        context.events.publish(cluster, "Warning", reason, message)
    return conditions.make_condition(_TYPE, is_well, reason, message)
