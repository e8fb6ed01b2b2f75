"""``sluice restore approve``: the approval of a cluster's restore from its archive."""

from __future__ import annotations

import typer

from sluice.api.objects import Cluster
from sluice.api.restore import RestorePhase
from sluice.cli.kubernetes import annotate_resource, get_resource, with_kubernetes
from sluice.cli.replay.control import approval_annotation
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube


@with_kubernetes
async def run_restore_approve(kube: Kube, name: str, plan: str | None, reason: str | None, namespace: str) -> int:
    """Approve a restore's plan or, with a ``reason``, let it begin without approvals; return the exit code."""
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    restore = cluster.status.restore
    if restore is None or restore.phase is not RestorePhase.AWAITING_APPROVAL:
        fail(
            f"MessagingCluster {name} has no restore that is waiting for approval"
            + (f": {restore.message}" if restore else "")
        )
    if plan is not None and plan != restore.plan_hash:
        fail(
            f"you specified plan {plan}, but the current restore plan of {name} is {restore.plan_hash}. Review the"
            " plan in status.restore before you approve it"
        )
    await annotate_resource(kube, cluster, approval_annotation(cluster.annotations, restore.plan_hash, reason))
    did = (
        f"plan {restore.plan_hash} is approved"
        if reason is None
        else "the restore may start without approvals (break-glass)"
    )
    typer.echo(f"{name}: {did}. You can follow the restore in the MessagingCluster's status.restore")
    return 0
