"""A Prometheus counter for rare incidents of an object.

The series of a deleted object are removed, but only after a delay that lets an alert fire.
"""

import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from prometheus_client import CollectorRegistry
from prometheus_client.metrics_core import CounterMetricFamily, Metric
from prometheus_client.registry import Collector

from sluice.api.objects import Key

_EXPORTED_FOR: Final = 600.0
"""Seconds after an object's deletion in which Prometheus can still scrape what the object did last."""
_REMEMBERED_FOR: Final = 3 * 3600.0
"""Seconds after an object's deletion in which another one of its name counts on. The alerts compare the last hour with
the hour before, and would miss a series that came back with its previous value."""


@dataclass
class _Series:
    owner: str
    value: int = 0
    deleted_at: float | None = None


class ObjectCounter(Collector):
    """A Prometheus counter whose series belong to Kubernetes objects."""

    def __init__(self, name: str, documentation: str, labelnames: Sequence[str], registry: CollectorRegistry) -> None:
        self._name = name.removesuffix("_total")
        self._documentation = documentation
        self._labelnames = tuple(labelnames)
        self._series: dict[tuple[str, ...], _Series] = {}
        registry.register(self)

    def count(self, owner: Key, labels: Sequence[str]) -> None:
        """Add one to the series with these label values."""
        now = time.monotonic()
        self._series = {key: series for key, series in self._series.items() if _is_within(series, _REMEMBERED_FOR, now)}
        series = self._series.setdefault(tuple(labels), _Series(str(owner)))
        series.value += 1
        series.deleted_at = None

    def forget(self, owner: Key) -> None:
        """Let the series of a deleted object expire."""
        for series in self._series.values():
            if series.deleted_at is None and series.owner == str(owner):
                series.deleted_at = time.monotonic()

    def describe(self) -> Iterable[Metric]:
        """The counter's name and help without series, for the Prometheus registry."""
        return [CounterMetricFamily(self._name, self._documentation)]

    def collect(self) -> Iterable[Metric]:
        """The series of existing objects, and of those that were deleted a short while ago."""
        family = CounterMetricFamily(self._name, self._documentation, labels=self._labelnames)
        now = time.monotonic()
        for labels, series in list(self._series.items()):
            if _is_within(series, _EXPORTED_FOR, now):
                family.add_metric(labels, series.value)
        return [family]


def _is_within(series: _Series, seconds: float, now: float) -> bool:
    return series.deleted_at is None or now - series.deleted_at < seconds
