"""Remembers how long previous logins and open listeners have been unused. This is more recent than the status."""

from collections.abc import Mapping

from sluice.api.keys import UnusedPeriod
from sluice.api.objects import Key
from sluice.engine.runtime.index import Index


class UnusedPeriods:
    """The latest periods of each object of one kind, by the name of the previous login or the open listener."""

    def __init__(self, index: Index, kind: str) -> None:
        self._periods: dict[Key, Mapping[str, UnusedPeriod | None]] = index.make_cache(kind)

    def recall(self, key: Key, name: str, stored: UnusedPeriod | None) -> UnusedPeriod | None:
        """The latest period. ``stored`` is the one in the status, which counts if another operator has checked later.

        A use that this operator has seen ends the period even if the status couldn't be written.
        """
        known = self._periods.get(key, {}).get(name, stored)
        if known is not None and stored is not None and stored.checked_at > known.checked_at:
            return stored
        return known

    def remember(self, key: Key, periods: Mapping[str, UnusedPeriod | None]) -> None:
        """Replace all periods of an object."""
        if periods:
            self._periods[key] = periods
        else:
            self._periods.pop(key, None)
