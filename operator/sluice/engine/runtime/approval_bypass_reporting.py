"""Reports that a replay, an erasure or a restore begins without the approvals that it needs."""

import logging

from sluice.api.objects import AnyResource
from sluice.api.reasons import Reason
from sluice.api.replay_approval import ReplayApproval
from sluice.engine.runtime.reconciler import Context
from sluice.plan.approval.approvers import describe_broken_glass

logger = logging.getLogger(__name__)


def report_broken_glass(context: Context, resource: AnyResource, approval: ReplayApproval | None) -> None:
    """Publish the Event and count the metric of the alert, if the glass was broken for this new approval.

    Call it before the approval is stored: if the operator dies in between, the next one reports it again.
    """
    if approval is None or approval.broken_glass is None:
        return
    message = f"plan {approval.plan_hash} is starting {describe_broken_glass(approval)}"
    logger.warning("%s: %s", resource.key, message)
    # A write that fails is retried, and must not count a second time.
    if context.events.publish(resource, "Warning", Reason.GLASS_BROKEN, message):
        context.metrics.glass_broken.count(resource.key, resource.key)
