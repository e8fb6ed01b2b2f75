"""The time that is left of each deleted object's grace period, by the operator's monotonic clock."""

import asyncio
from collections.abc import Callable
from datetime import datetime

from sluice.api.body import Body
from sluice.api.objects import Key
from sluice.engine.runtime.index import Index, IndexChange
from sluice.plan.renames import count_grace_left, is_tracked_by_argo_cd


class GraceTimers:
    """Counts each grace period from the moment at which this process first asks about it.

    The API server's clock may differ from the operator's by more than the period, so ``deletionTimestamp`` can't be its
    start. Nothing is stored, so a new operator starts the period again.
    """

    def __init__(self, index: Index, clock: Callable[[], datetime]) -> None:
        self._index = index
        self._clock = clock
        self._started: dict[str, float] = {}
        """By UID. `Index.make_cache` would look at all entries for each deletion, and these come in thousands."""
        index.subscribe(self._drop_deleted)

    def seconds_left(self, key: Key) -> float:
        """Seconds for which a deleted object still waits for a successor; 0 for every other object."""
        body = self._index.get(key)
        if body is None or "deletionTimestamp" not in body["metadata"] or not is_tracked_by_argo_cd(body):
            return 0.0
        now = asyncio.get_running_loop().time()
        waited = now - self._started.setdefault(body["metadata"]["uid"], now)
        return count_grace_left(body, waited, self._clock())

    def _drop_deleted(self, _key: Key, _change: IndexChange, before: Body | None, after: Body | None) -> None:
        if before is None:
            return
        uid = before["metadata"]["uid"]
        if after is None or after["metadata"]["uid"] != uid:
            self._started.pop(uid, None)
