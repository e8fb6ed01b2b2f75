"""The step that keeps notices about a group's positions in its status, and reports losses as a condition."""

import logging

from sluice.api.base import ConditionType
from sluice.api.group import Notice
from sluice.api.objects import ConsumerGroup
from sluice.api.reasons import Reason
from sluice.engine.group.step_interface import GroupScan, GroupStep
from sluice.engine.runtime.conditions import make_condition, write_fields
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import Reports, StepReport
from sluice.plan.group.offset_notices import describe_losses, recent_notices, stored_notices, with_notice

logger = logging.getLogger(__name__)


def notices_of(context: Context, group: ConsumerGroup) -> list[Notice]:
    """The group's notices of the last day, with those that this scan has written."""
    return recent_notices(stored_notices(context.index.get(group.key)), context.clock())


async def record_notice(context: Context, group: ConsumerGroup, notice: Notice) -> None:
    """Write a notice to the group's status. Call it before the offset commit that it reports, which hides the cause."""
    notices = with_notice(notices_of(context, group), notice)
    await write_fields(context, group, {"notices": [notice.manifest() for notice in notices]})


def publish_notice(context: Context, group: ConsumerGroup, notice: Notice) -> None:
    """Log a notice about a group's offsets, and publish it as a Warning Event."""
    logger.warning("%s: %s", group.key, notice.message)
    context.events.publish(group, "Warning", notice.reason, notice.message)


async def notify_once(context: Context, group: ConsumerGroup, notice: Notice) -> bool:
    """Write a notice to the group's status and publish it, unless the last day's notices have it; True if it is new."""
    for earlier in notices_of(context, group):
        if earlier.reason == notice.reason and (earlier.message == notice.message or earlier.loss > notice.loss):
            return False
    await record_notice(context, group, notice)
    publish_notice(context, group, notice)
    return True


class NoticesStep(GroupStep):
    """Keeps ``status.notices`` for a day, and sets ``OffsetsKept`` to False while one of them is about a loss."""

    fields = ("notices",)
    conditions = (ConditionType.OFFSETS_KEPT,)

    def wants(self, group: ConsumerGroup) -> bool:
        """Whether the group has notices from the last day."""
        return bool(notices_of(self._context, group))

    async def run(self, scan: GroupScan) -> Reports:
        """Keep each group's recent notices, and report losses among them in ``OffsetsKept``."""
        reports = {}
        for observed in scan.groups:
            notices = notices_of(self._context, observed.group)
            own = [
                make_condition(ConditionType.OFFSETS_KEPT, False, Reason(notice.reason), describe_losses(notices))
                for notice in notices
                if notice.loss
            ]
            reports[observed.key] = StepReport({"notices": notices}, own[-1:])
        return reports
