"""``kubectl sluice standby cancel``: withdraws a promotion on the standby, or cancels a switchover on the primary."""

from typing import Final

from sluice.api.objects import Archive, Cluster
from sluice.api.standby import CANCEL_SWITCHOVER
from sluice.cli.kubernetes import annotate_resource, get_resource, wait_for_resource, with_kubernetes
from sluice.cli.printing import INCOMPLETE, format_output, print_lines, print_note
from sluice.cli.standby import objects
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.standby.handover import HandoverStage

_UNCONFIRMED: Final = "the operator hasn't confirmed the cancellation yet, so the promotion may still finish"


@with_kubernetes
async def run_cancellation(kube: Kube, name: str, dry_run: bool, seconds: float, namespace: str) -> int:
    """Cancel the promotion in which this cluster takes part, and return the exit code."""
    cluster: Cluster = await get_resource(kube, objects.KIND, namespace, name)
    if objects.get_standby(cluster) is not None and not objects.is_promoted(cluster):
        return await _cancel_on_standby(kube, cluster, dry_run, seconds)
    codes = []
    handovers = await objects.list_handovers(kube, cluster)
    for archive, handover in handovers:
        if handover.stage == HandoverStage.PROMOTED:
            fail(_explain_too_late(handover.new_primary))
        if handover.id is not None:
            codes.append(await _cancel_on_primary(kube, archive, handover.id, dry_run, seconds))
    if not handovers and objects.find_requested_promotion(cluster) is not None:
        fail(_explain_too_late(name))
    if not codes:
        fail(
            f"{name} reports no switchover, so nothing was cancelled. A request that is blocked or waits for approval"
            " hasn't reached the primary yet. To cancel such a request, run this command for the standby"
        )
    return max(codes)


def _explain_too_late(new_primary: str | None) -> str:
    return (
        f"it is too late to cancel, because {new_primary} is already the primary. To switch back, create a new standby"
    )


def _is_cancelled(cluster: Cluster) -> bool:
    standby = objects.get_standby(cluster)
    is_idle = (standby is None or standby.promotion is None) and objects.find_requested_promotion(cluster) is None
    return is_idle and objects.explain_stale_status(cluster) is None


async def _cancel_on_standby(kube: Kube, cluster: Cluster, dry_run: bool, seconds: float) -> int:
    """Remove the promotion from the standby's spec, and wait until the operator confirms; return the exit code."""
    if objects.is_opening(cluster):
        fail(f"{cluster.name} is opening, because its spec.restoreFrom was removed. To cancel that, put the field back")
    is_requested = cluster.spec.restore_from is not None and cluster.spec.restore_from.promote is not None
    if not is_requested and _is_cancelled(cluster):
        fail(f"no promotion of {cluster.name} is requested, so there is nothing to cancel")
    if dry_run:
        print_lines(f"to cancel the promotion, remove spec.restoreFrom.promote from the manifest of {cluster.name}")
        return 0
    if is_requested:
        cluster = await objects.patch_promotion(kube, cluster, None)
    cluster = await wait_for_resource(
        kube,
        cluster,
        lambda current: current.paused or objects.is_promoted(current) or _is_cancelled(current),
        seconds,
        poll_seconds=objects.POLL_SECONDS,
    )
    if objects.is_promoted(cluster):
        fail(_explain_too_late(cluster.name))
    if objects.is_independent_copy(cluster):
        fail(
            f"it is too late to cancel, because {cluster.name} has already opened as an independent copy. It isn't the"
            " primary, so make sure that no client uses it by accident"
        )
    if objects.find_requested_promotion(cluster) is not None:
        fail("spec.restoreFrom.promote was set again. If the field is in Git, remove it there")
    if not _is_cancelled(cluster):
        return print_note(f"{_UNCONFIRMED}. To reopen a closed primary, run this command for the primary", INCOMPLETE)
    print_lines(
        f"the promotion is cancelled, and {cluster.name} remains a standby. If the primary was closed, its operator"
        " reopens it. If spec.restoreFrom.promote is in Git, remove it there too"
    )
    return 0


async def _cancel_on_primary(kube: Kube, archive: Archive, switchover: str, dry_run: bool, seconds: float) -> int:
    """Annotate the primary's Archive to cancel the switchover with this id, and wait; return the exit code."""
    annotations = {CANCEL_SWITCHOVER: switchover}
    if dry_run:
        print_note(f"nothing was changed. To cancel the switchover, add this to the manifest of {archive.key}:")
        print(format_output({"metadata": {"annotations": annotations}}, "yaml"))
        return 0

    def has_ended(current: Archive) -> bool:
        shown = current.status.handover
        return shown is None or shown.id != switchover or shown.stage == HandoverStage.PROMOTED

    await annotate_resource(kube, archive, annotations)
    archive = await wait_for_resource(kube, archive, has_ended, seconds, poll_seconds=objects.POLL_SECONDS)
    if not has_ended(archive):
        return print_note(f"{_UNCONFIRMED}. Check the conditions of {archive.key}", INCOMPLETE)
    if (handover := archive.status.handover) is not None and handover.id is not None:
        is_late = handover.stage == HandoverStage.PROMOTED
        fail(
            _explain_too_late(handover.new_primary)
            if is_late
            else f"another switchover was requested: {handover.message}"
        )
    print_lines(
        f"switchover {switchover} is cancelled, and {archive.spec.cluster_ref.name} remains the primary. Before the"
        " next switchover, remove spec.restoreFrom.promote from the standby"
    )
    return 0
