"""Whether brokers are catching up, though none of their replicas is in sync yet: a large partition can take hours."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Final, NamedTuple

_PERIOD: Final = timedelta(minutes=5)
"""The time over which lags are compared. In a shorter time, a pause of the producers would look like progress."""


class _LagSample(NamedTuple):
    at: datetime
    lags: Mapping[int, int]


@dataclass(frozen=True)
class CatchUpTrend:
    """The lags of a cluster's brokers in the last minutes, and the one measurement before these; the oldest first."""

    measurements: Sequence[_LagSample] = field(default=())

    def add(self, lags: Mapping[int, int], now: datetime) -> CatchUpTrend:
        """The trend with a new measurement: the records by which each broker is behind, as far as that is known."""
        recent = [known for known in self.measurements if now - known.at < _PERIOD]
        earlier = [known for known in self.measurements if now - known.at >= _PERIOD]
        return CatchUpTrend([*earlier[-1:], *recent, _LagSample(now, lags)])

    @property
    def gaining(self) -> frozenset[int]:
        """Ids of the brokers whose lag has fallen, or was measured only once, as after a restart of the operator."""
        if not self.measurements:
            return frozenset()
        *before, latest = self.measurements
        first: dict[int, int] = {}
        for known in reversed(before):
            first.update(known.lags)
        return frozenset(broker for broker, lag in latest.lags.items() if broker not in first or lag < first[broker])
