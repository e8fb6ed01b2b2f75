"""``sluice restore approve``: the approval of a cluster's restore from its archive, or of a standby's promotion."""

import typer

from sluice.api.objects import Cluster
from sluice.api.restore import RestorePhase, RestoreStatus
from sluice.api.standby import PromotionMode
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.plan_review import ApprovalFlags, approve_plan, format_description
from sluice.cli.standby.objects import (
    describe_transactions,
    find_requested_promotion,
    is_awaiting_approval,
    is_opening,
    is_spec_processed,
)
from sluice.cli.usage_errors_and_suggestions import fail
from sluice.kube.client import Kube
from sluice.plan.approval.plan_description import PlanDescription
from sluice.plan.restore.description import describe_restore
from sluice.plan.standby.description import describe_opening, describe_promotion
from sluice.plan.standby.open_now import opens_now


@with_kubernetes
async def run_restore_approve(kube: Kube, name: str, is_named: bool, flags: ApprovalFlags, namespace: str) -> int:
    """Approve a restore's plan, or let it begin without approvals; return the exit code.

    ``is_named``: the user has typed the cluster's name, as every command that promotes a standby requires.
    """
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    restore = cluster.status.restore
    is_standby = _is_standby(cluster)
    noun = _name_request(cluster)
    if restore is None or restore.phase is not RestorePhase.AWAITING_APPROVAL:
        subject = "request" if is_standby else noun
        detail = f": {restore.message}" if restore else ""
        fail(f"MessagingCluster {name} has no {subject} that is waiting for approval{detail}")
    if not is_named and (is_opening(cluster) or find_requested_promotion(cluster)):
        fail(
            f"the {noun} would make {name} the primary, so you must specify the cluster to approve it. Run this "
            f"command again with the arguments {name} -n {namespace}"
        )
    if flags.plan is not None and flags.plan != restore.plan_hash:
        fail(
            f"you specified plan {flags.plan}, but the current {noun} plan of {name} is {restore.plan_hash}. To review"
            " that plan, run this command in a terminal without --plan"
        )
    if flags.shows_plan and not is_spec_processed(cluster):
        fail(
            f"the operator hasn't processed the latest change to the spec of {name} yet, so its plan can't be shown."
            " Run this command again in a few seconds"
        )
    await approve_plan(kube, cluster, restore.plan_hash, flags, format_restore_plan, _find_waiting_plan)
    if flags.break_glass is not None:
        outcome = f"the {noun} may start without approvals (break-glass)"
    elif is_standby:
        outcome = f"the {noun} (plan {restore.plan_hash}) is approved"
    else:
        outcome = f"plan {restore.plan_hash} is approved"
    where = "with kubectl sluice standby show" if is_standby else "in the MessagingCluster's status.restore"
    typer.echo(f"{name}: {outcome}. You can follow the {noun} {where}")
    return 0


def _is_standby(cluster: Cluster) -> bool:
    source = cluster.spec.restore_from
    return is_opening(cluster) or (source is not None and source.follow)


def _name_request(cluster: Cluster) -> str:
    """The noun for what the approval would start."""
    if is_opening(cluster):
        return "opening"
    if promotion := find_requested_promotion(cluster):
        return "failover with openNow" if opens_now(promotion) else promotion.mode.lower()
    return "standby" if _is_standby(cluster) else "restore"


def _find_waiting_plan(cluster: Cluster) -> str | None:
    """The plan's hash is in the status and the request in the spec, so they match only if the status is current."""
    restore = cluster.status.restore
    return restore.plan_hash if restore is not None and is_awaiting_approval(cluster) else None


def format_restore_plan(cluster: Cluster) -> list[str]:
    """The lines of the restore, promotion or opening that is waiting for approval, with its warnings."""
    restore = cluster.status.restore
    if restore is None:
        return []
    return format_description(_describe_request(cluster, restore), _list_warnings(cluster, restore))


def _describe_request(cluster: Cluster, restore: RestoreStatus) -> PlanDescription:
    source = cluster.spec.restore_from
    if source is None:
        return describe_opening(cluster.name, restore)
    if (promotion := find_requested_promotion(cluster)) is not None:
        return describe_promotion(cluster.name, source, promotion, restore)
    return describe_restore(cluster.name, source, restore)


def _list_warnings(cluster: Cluster, restore: RestoreStatus) -> list[str]:
    promotion = find_requested_promotion(cluster)
    is_switchover = promotion is not None and promotion.mode is PromotionMode.SWITCHOVER
    if is_switchover and restore.standby is not None and restore.standby.long_transactions:
        return [describe_transactions(restore.standby), *restore.warnings]
    return restore.warnings
