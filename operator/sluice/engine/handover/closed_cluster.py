"""The conditions of a MessagingCluster, and of its Archive, while the cluster is closed for a standby."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.cluster import MessagingClusterStatus
from sluice.api.objects import AnyResource, Body, Cluster, find_condition, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.conditions import reconciling_conditions, stalled_conditions
from sluice.engine.runtime.reconciler import Context
from sluice.kafka.errors import KafkaError, KafkaUnreachableError
from sluice.plan.handover.acceptance import SWITCHING, read_stage
from sluice.plan.handover.closing import DENY_WRITE
from sluice.plan.standby.handover import HandoverStage

_OF_READY: Final = (ConditionType.READY, ConditionType.RECONCILING, ConditionType.STALLED)
_WITHOUT_ARCHIVE: Final = (
    "a standby has replaced this cluster, and ACLs for User:* still deny Write and Read on its topics. Delete the"
    " cluster, or delete these ACLs to use it for something else"
)


def list_closed_conditions(
    resource: AnyResource, present: Sequence[Condition], stage: str | None, message: str, now: datetime
) -> list[Condition]:
    """The ``present`` conditions with the `Ready` condition of this stage. Empty if the cluster is open."""
    own = [condition for condition in present if condition.type not in _OF_READY]
    if stage == HandoverStage.PROMOTED:
        return stalled_conditions(resource, now, Reason.DEMOTED, message, own=own)
    return reconciling_conditions(resource, now, Reason.SWITCHING_OVER, message, own=own) if stage in SWITCHING else []


def find_closing_archive(context: Context, cluster: Cluster) -> Body | None:
    """The Archive for whose standby the cluster is closed, if there is one."""
    archives = sorted(context.index.of_cluster(cluster.key, "Archive"), key=key_of)
    return next((body for body in archives if read_stage(body) in (*SWITCHING, HandoverStage.PROMOTED)), None)


async def show_closure(context: Context, cluster: Cluster, status: MessagingClusterStatus) -> MessagingClusterStatus:
    """Make the status of a closed cluster not ready. A cluster that has another problem continues to report that."""
    if not any((each.type, each.status) == (ConditionType.READY, "True") for each in status.conditions):
        return status
    if (archive := find_closing_archive(context, cluster)) is not None:
        stage, message = read_stage(archive), f"{key_of(archive)}: {archive['status']['handover']['message']}"
    elif await _remains_closed(context, cluster):
        stage, message = HandoverStage.PROMOTED, _WITHOUT_ARCHIVE
    else:
        return status
    closed = list_closed_conditions(cluster, status.conditions, stage, message, context.clock())
    return status.model_copy(update={"conditions": closed})


async def _remains_closed(context: Context, cluster: Cluster) -> bool:
    """The ACLs of a previous primary outlive its Archive."""
    ready = find_condition(cluster, ConditionType.READY)
    if ready is None or ready.reason != Reason.DEMOTED:
        return False
    try:
        return DENY_WRITE in await (await context.clusters.admin_of(cluster.key)).describe_acls(name=DENY_WRITE.name)
    except KafkaError as error:
        return isinstance(error, KafkaUnreachableError)
