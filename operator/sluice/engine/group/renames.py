"""Passes the status of a renamed ConsumerGroup to the new object.

The status contains the group's backpressure limits, and the topics in which the group has already started.
"""

from collections.abc import Sequence

from sluice.api.objects import ConsumerGroup, Key
from sluice.engine.group.step_interface import GroupScan
from sluice.engine.runtime.errors import ChangedError
from sluice.engine.runtime.finalizers import add_finalizer
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.renames import Rename, inherit_status, list_renames, run_for_successors
from sluice.engine.runtime.steps import Reports
from sluice.plan.group.start_positions import group_id


async def take_over_groups(context: Context, keys: Sequence[Key]) -> dict[Key, Exception]:
    """Let those of these ConsumerGroups that succeed a deleted one take over from it. Returns the errors."""
    return await run_for_successors(context, keys, _take_over)


async def _take_over(context: Context, rename: Rename[ConsumerGroup]) -> None:
    if not rename.old.deleting:
        await add_finalizer(context, rename.old)  # or its status would vanish with it
    elif rename.is_due:
        message = f"this ConsumerGroup has taken over group {group_id(rename.old)} from the deleted {rename.old.key}"
        await inherit_status(context, rename, message, {})
        context.enqueue(rename.old.key)


async def postpone_successors(scan: GroupScan) -> Reports:
    """Step: a group whose predecessor was deleted during this reconciliation must not start with an empty status."""
    return {
        group.key: ChangedError(str(rename.old.key))
        for group in scan.resources
        for rename in list_renames(scan.context, group.key)
        if rename.is_due and rename.new.key == group.key
    }
