"""Decides an erasure's next step from its status alone, so that the operator may die after any step.

Kafka never compacts the segment that is being written, and closes it only when a record comes. So there are two
tombstones: the first one supersedes the key's records, and the second one closes the segment that has the first.
"""

from datetime import datetime, timedelta
from enum import Enum
from typing import Final, NamedTuple

from sluice.api.erasure import Compaction, ErasureStatus
from sluice.plan.erasure.archives import is_only_hiding
from sluice.plan.erasure.compaction_settings import ROLL_MS

ROLL_AFTER: Final = timedelta(milliseconds=ROLL_MS + 2_000)
"""Wait from lowering ``max.compaction.lag.ms`` to the second tombstone, with a margin for rounded times."""
ROLL_WITHIN: Final = timedelta(minutes=2)
"""Time after which ``max.compaction.lag.ms`` is restored, even if the second tombstone couldn't be written."""
ROLL_AGAIN: Final = timedelta(minutes=5)
"""Least time between two tries to roll: a segment whose first timestamp is in the future stays open until then."""
ERASURE_TIMEOUT: Final = timedelta(hours=24)


class RecordAhead(NamedTuple):
    """A record whose timestamp is in the future, which kept the last tombstone from rolling its segment."""

    at: datetime
    partition: int
    offset: int


class ErasureStep(Enum):
    """The next step of an erasure."""

    SEARCH = "search"
    """Read the topic, and make the plan."""
    BEGIN = "begin"
    """Once approved: search the records that came after the plan, and record the topic's settings."""
    HIDE = "hide"
    """Once approved: hide the key in archives, if Kafka has nothing to compact."""
    MARK = "mark"
    """Write the first tombstones."""
    START_ROLL = "start roll"
    AWAIT_ROLL = "await roll"
    ROLL = "roll"
    """Write the second tombstones."""
    END_ROLL = "end roll"
    PROVE = "prove"
    GIVE_UP = "give up"


def next_erasure_step(
    status: ErasureStatus, now: datetime, *, unproved: bool = False, ahead: RecordAhead | None = None
) -> ErasureStep:
    """Decide an unfinished erasure's next step. ``unproved``: a check has just found records with the key."""
    if status.plan is None:
        return ErasureStep.SEARCH
    if status.compaction is None:
        return ErasureStep.HIDE if is_only_hiding(status) else ErasureStep.BEGIN
    if not status.compaction.tombstones:
        return ErasureStep.GIVE_UP if now - status.compaction.started_at > ERASURE_TIMEOUT else ErasureStep.MARK
    return _next_compaction_step(status.compaction, now, ahead, unproved=unproved)


def _next_compaction_step(
    state: Compaction, now: datetime, ahead: RecordAhead | None, *, unproved: bool
) -> ErasureStep:
    """The next step of an erasure after its first tombstones were written.

    Kafka compacts only closed segments. To *roll* a segment, Sluice lowers ``max.compaction.lag.ms``, waits, and writes
    a second tombstone. It then tries to *prove* that the key is gone. While that fails (``unproved``), it rolls again
    at growing intervals. ``ahead`` is a record with a future timestamp, which keeps its segment open until that time.
    """
    if state.rolling_since is not None:
        passed = now - state.rolling_since
        if passed < ROLL_AFTER:
            return ErasureStep.AWAIT_ROLL
        return ErasureStep.ROLL if passed < ROLL_WITHIN else ErasureStep.END_ROLL
    if state.rolled_at is None:
        return ErasureStep.START_ROLL
    if unproved and now - state.started_at > ERASURE_TIMEOUT:
        return ErasureStep.GIVE_UP
    # Each pause is as long as all before it, so that a day has few tombstones.
    due = state.rolled_at + (state.rolled_at - state.started_at)
    due = max(state.rolled_at + ROLL_AGAIN, min(due, ahead.at) if ahead else due)
    return ErasureStep.START_ROLL if unproved and now > due else ErasureStep.PROVE


def poll_interval(since: datetime, now: datetime, most: float = 60.0, *, least: float = 1.0) -> float:
    """Seconds until the next check of something awaited ``since``: a tenth of the wait so far, within limits."""
    return min(most, max(least, (now - since).total_seconds() / 10))
