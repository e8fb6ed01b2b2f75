"""Decides when to commit the offsets of the first waiting dead letters, so that the archive contains them."""

from datetime import datetime, timedelta
from typing import Final, NamedTuple

from sluice.api.objects import ConsumerGroup
from sluice.engine.group.step_interface import GroupScan
from sluice.engine.runtime.waiting_groups import WaitingCommit, save_waiting_offsets

_PAUSES: Final = {
    # Kafka deletes the offsets of a group without members after offsets.retention.minutes, by default seven days.
    WaitingCommit.FINAL: timedelta(hours=1),
    WaitingCommit.PROVISIONAL: timedelta(0),
    WaitingCommit.FAILED: timedelta(minutes=2),
}


class _Attempt(NamedTuple):
    ledger: object
    time: datetime
    pause: timedelta


class WaitingOffsetsKeeper:
    """Keeps the offsets of one dead-letter topic up to date, and keeps them from expiring."""

    def __init__(self) -> None:
        self._last: _Attempt | None = None

    async def save(self, scan: GroupScan, group: ConsumerGroup, topic: str, version: int) -> None:
        """Commit the offsets if they may have changed or are due. ``version`` is that of the topic's replays."""
        ledger = (scan.admin, version)  # each client counts its own versions
        last = self._last
        is_due = last is None or last.ledger != ledger or abs(scan.now - last.time) >= last.pause
        if is_due and not scan.read_only:
            result = await save_waiting_offsets(scan.context, scan.cluster, scan.admin, topic, group)
            self._last = _Attempt(ledger, scan.now, _PAUSES[result])
