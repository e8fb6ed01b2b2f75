"""Stores the entries of Redrives and dismissals so that release 0.5.0 doesn't misread them after a rollback."""

from typing import Any, Final

from sluice.api.replay_plan import ReplayPlan
from sluice.plan.replay.planning.gaps import may_skip_other_groups, read_gaps

_LAST_TIME: Final = "9999-12-31T23:59:59Z"
_ADDED_END_TIMES: Final = "addedEndTimes"
_DESTINATIONS: Final = "destinations"


def add_end_times(fields: dict[str, Any], plan: ReplayPlan) -> None:
    """Give an end time to each partition in an entry's ``fields`` whose gaps may still wait for another group.

    Release 0.5.0 doesn't know gaps, and would take them for handled. But in a partition with a time, it takes nothing
    for handled. A count of filtered records wouldn't do, because that release replaces the counts with the workers'.
    """
    if not may_skip_other_groups(plan):
        return
    gaps = read_gaps(plan)
    for index, part in enumerate(plan.partitions):
        if part.partition in gaps and not plan.has_times(part):
            fields["plan"]["partitions"][index]["toTime"] = _LAST_TIME
            fields.setdefault(_ADDED_END_TIMES, []).append(index)


def hide_destinations(fields: dict[str, Any]) -> None:
    """Make release 0.5.0 ignore the entry with these ``fields`` when it looks for waiting dead letters.

    That release reads the ReplayJob of an unfinished entry, and fails as long as the object has an unknown field.
    """
    fields[_DESTINATIONS] = fields["plan"].pop(_DESTINATIONS)


def undo_rollback_changes(fields: dict[str, Any]) -> None:
    """Undo `add_end_times` and `hide_destinations`. The end times stay if release 0.5.0 has written the entry again."""
    for index in fields.get(_ADDED_END_TIMES, ()):
        del fields["plan"]["partitions"][index]["toTime"]
    if _DESTINATIONS in fields:
        fields["plan"][_DESTINATIONS] = fields[_DESTINATIONS]
