"""The time for which a deleted object waits for others that need it, because tools delete a folder in any order."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from sluice.api.body import Body
from sluice.api.objects import Key
from sluice.engine.runtime.reconciler import Context
from sluice.plan.renames import GRACE

RECHECK_SECONDS: Final = 2.0
_LONGEST_DELAY: Final = timedelta(minutes=2)
"""Kafka may be gone for ever. Users that are left afterwards report the logins that remain."""


class DeletionWait:
    """Remembers, for deleted objects of one kind, the fewest objects that each has waited for, and since when."""

    def __init__(self, context: Context, kind: str) -> None:
        self._context = context
        self._fewest: dict[Key, tuple[int, datetime]] = context.index.make_cache(kind)

    def continues(self, key: Key, awaited: Sequence[Body]) -> bool:
        """Whether the object still waits for those that are being deleted, or whose deletion may follow.

        The wait starts again whenever one is gone, because deleting thousands takes longer than any fixed time.
        """
        if not awaited:
            return False
        now = self._context.clock()
        if key not in self._fewest or len(awaited) < self._fewest[key][0]:
            self._fewest[key] = len(awaited), now
        is_under_way = any("deletionTimestamp" in body["metadata"] for body in awaited)
        return now - self._fewest[key][1] < (_LONGEST_DELAY if is_under_way else GRACE)
