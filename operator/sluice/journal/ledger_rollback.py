"""Reads the entries of Redrives and dismissals that release 0.6.0 has altered for a rollback to release 0.5.0."""

from typing import Any, Final

_ADDED_END_TIMES: Final = "addedEndTimes"
_DESTINATIONS: Final = "destinations"


def undo_rollback_changes(fields: dict[str, Any]) -> None:
    """Remove the end times in the year 9999 from the plan in an entry's ``fields``, and put its destinations back.

    The end times stay if release 0.5.0 has written the entry again, because that release drops their list.
    """
    for index in fields.get(_ADDED_END_TIMES, ()):
        del fields["plan"]["partitions"][index]["toTime"]
    if _DESTINATIONS in fields:
        fields["plan"][_DESTINATIONS] = fields[_DESTINATIONS]
