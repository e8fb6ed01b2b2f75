"""The parts of MessagingClusters and Archives that all ``standby`` commands read and change."""

from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from sluice.api.archive import HandoverStatus
from sluice.api.base import API_VERSION, PAUSED_ANNOTATION, ConditionType
from sluice.api.objects import Archive, Cluster, clusters_of, find_condition, key_of, parse
from sluice.api.reasons import Reason
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import Promotion, StandbyState, StandbyStatus
from sluice.cli.kubernetes import get_resource
from sluice.kube.client import Kube
from sluice.plan.browse.standby_view import summarise_standby
from sluice.plan.standby.transactions import describe_long_transactions
from sluice.plan.times import format_time

KIND: Final = "MessagingCluster"
POLL_SECONDS: Final = 1.0
_RECENT: Final = timedelta(minutes=1)
"""Even the largest standby is checked more often."""


def get_standby(cluster: Cluster) -> StandbyStatus | None:
    """The status of a standby that has started, or that was promoted."""
    return cluster.status.restore.standby if cluster.status.restore else None


def is_promoted(cluster: Cluster) -> bool:
    """Whether the cluster was a standby, and its promotion has finished."""
    return (standby := get_standby(cluster)) is not None and standby.state is StandbyState.PROMOTED


def is_independent_copy(cluster: Cluster) -> bool:
    """Whether the standby has opened without becoming the primary, as it does if another cluster was first."""
    return cluster.status.restore is not None and cluster.status.restore.phase is RestorePhase.ABANDONED


def is_opening(cluster: Cluster) -> bool:
    """Whether the cluster is still a standby, although its ``restoreFrom`` was removed."""
    return cluster.spec.restore_from is None and get_standby(cluster) is not None and not is_promoted(cluster)


def find_requested_promotion(cluster: Cluster) -> Promotion | None:
    """The promotion in the spec, unless it was meant for an earlier standby."""
    standby = get_standby(cluster)
    source = cluster.spec.restore_from
    return source.promote if standby and source and source.promote and source.promote.standby_id == standby.id else None


def is_spec_processed(cluster: Cluster) -> bool:
    """Whether the status is about the current spec."""
    ready = find_condition(cluster, ConditionType.READY)
    return ready is not None and ready.observed_generation == cluster.generation


def is_awaiting_approval(cluster: Cluster) -> bool:
    """Whether the request in the current spec is waiting for approvals."""
    restore = cluster.status.restore
    return restore is not None and restore.phase is RestorePhase.AWAITING_APPROVAL and is_spec_processed(cluster)


def suggest_glass_reason(cluster: Cluster) -> str:
    """The value for ``--break-glass`` in a printed command. A tired person would paste a placeholder unchanged."""
    request = find_requested_promotion(cluster)
    return request.reason if request is not None and request.reason else "REASON"


def explain_stale_status(cluster: Cluster) -> str | None:
    """The reason why a standby's status doesn't show whether a promotion would work now; None if it does."""
    ready = find_condition(cluster, ConditionType.READY)
    now = datetime.now(UTC)
    summary = summarise_standby(cluster.status.restore, now)
    if cluster.paused:
        return f"{cluster.name} is paused. Remove its {PAUSED_ANNOTATION} annotation"
    failures = [Reason.KAFKA_UNREACHABLE]
    if summary is None or summary.measured_at is None or now - summary.measured_at > _RECENT:
        # A single rejected object has these reasons too, but the operator then goes on checking the standby.
        failures += [Reason.INVALID_SPEC, Reason.INTERNAL_ERROR]
    if ready is not None and ready.reason in failures:
        return f"the operator can't check the standby: {ready.message}"
    if summary is not None and summary.stale and summary.measured_at is not None:
        return (
            f"the standby's status was last updated at {format_time(summary.measured_at)}. Check the cluster's"
            " conditions, that its operator is running, and that this computer's clock is correct"
        )
    return None if is_spec_processed(cluster) else "the operator hasn't processed the latest change to the spec yet"


def list_application_messages(restore: RestoreStatus | None) -> list[str]:
    """The steps that applications need."""
    return [step.message for step in (restore.applications if restore else None) or ()]


def describe_transactions(standby: StandbyStatus) -> str:
    """The primary's long transactions, and what a switchover does to them."""
    return describe_long_transactions(standby.long_transactions, can_abort=not standby.stop_clients_because)


def explain_missing_standby(cluster: Cluster) -> str:
    """The message for a cluster without the status of a standby."""
    source = cluster.spec.restore_from
    restore = cluster.status.restore
    if source is None or not source.follow:
        return f"{cluster.name} isn't a standby, because it doesn't set spec.restoreFrom.follow"
    why = restore.message if restore else "the operator hasn't processed it yet"
    return f"{cluster.name} isn't following a primary: {why}"


async def list_archives(kube: Kube, cluster: Cluster) -> list[Archive]:
    """The Archives that refer to the cluster."""
    bodies = await kube.list(API_VERSION, "Archive", cluster.namespace)
    return [await get_resource(kube, *key_of(body)) for body in bodies if cluster.key in clusters_of(body)]


async def list_handovers(kube: Kube, cluster: Cluster) -> list[tuple[Archive, HandoverStatus]]:
    """The cluster's Archives that a standby follows, or has followed until its promotion."""
    archives = await list_archives(kube, cluster)
    return [(archive, handover) for archive in archives if (handover := archive.status.handover) is not None]


async def patch_promotion(kube: Kube, cluster: Cluster, promote: Mapping[str, Any] | None) -> Cluster:
    """Replace or remove ``spec.restoreFrom.promote``, and return the changed cluster."""
    # A merge patch would keep the optional fields of an earlier request.
    cleared = {"reason": None, "clientsStopped": None, "deadline": None, "openNow": None}
    value = None if promote is None else {**cleared, **promote}
    patch = {"metadata": {"uid": cluster.uid}, "spec": {"restoreFrom": {"promote": value}}}
    return parse(await kube.patch(API_VERSION, *cluster.key, patch), to_act=False)
