"""Calculates when a deletion window ends. A write restarts the countdown, and a minimum retention can extend it."""

from datetime import datetime

from sluice.api.deleted_topic import DeletedTopicStatus
from sluice.api.floor import Floor
from sluice.api.objects import DeletedTopic
from sluice.plan.window.minimum_retention import add_duration, minimum_retention_end


def update_countdown(window: DeletedTopic, end_offsets: int, now: datetime, *, empty: bool) -> DeletedTopicStatus:
    """The status with the window's end. The countdown restarts whenever a record is written, as by a super user.

    A write shows as a change of ``end_offsets``. The window ends at the later of two times: its own duration after the
    last write, and the end of the topic's minimum retentions, which don't apply to an ``empty`` topic.
    """
    status = window.status
    stopped_at = status.stopped_at if status.stopped_at and status.end_offsets == end_offsets else now
    minimums = [] if empty else window.spec.floors
    until = max(
        [
            add_duration(stopped_at, window.spec.window or "0s"),
            *(minimum_retention_end(minimum, stopped_at) for minimum in minimums),
        ]
    )
    return status.model_copy(update={"stopped_at": stopped_at, "end_offsets": end_offsets, "until": until})


def deciding_minimum_retention(window: DeletedTopic) -> Floor | None:
    """The minimum retention that keeps the topic for longer than its deletion window, if any."""
    since, until = window.status.stopped_at or window.spec.deleted_at, window.status.until
    if until is None or until <= add_duration(since, window.spec.window or "0s"):
        return None
    return max(window.spec.floors, key=lambda minimum: minimum_retention_end(minimum, since), default=None)
