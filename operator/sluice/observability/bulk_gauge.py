"""A gauge for hundreds of thousands of series: it keeps plain numbers, and writes its own text.

A series of the library's gauges has a lock and takes about a kilobyte, and a scrape builds several objects for it.
"""

import math
from array import array
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import batched
from typing import Final

from prometheus_client import CollectorRegistry
from prometheus_client.metrics_core import GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from sluice.api.objects import Key

Values = tuple[object, ...]
"""Values of labels."""
_OWNERS_PER_PIECE: Final = 200


class Registry(CollectorRegistry):
    """A Prometheus registry that keeps `BulkGauge`s, which write their own text, apart from the ``plain`` metrics."""

    def __init__(self) -> None:
        super().__init__()
        self.plain = CollectorRegistry()
        self.bulk: list[BulkGauge] = []

    def register(self, collector: Collector) -> None:
        """Add a metric."""
        super().register(collector)
        if isinstance(collector, BulkGauge):
            self.bulk.append(collector)
        else:
            self.plain.register(collector)


class BulkGauge(Collector):
    """A compact Prometheus gauge whose series are grouped by Kubernetes object."""

    def __init__(self, name: str, documentation: str, labelnames: Sequence[str], registry: Registry) -> None:
        self._name = name
        self._documentation = documentation
        self._labelnames = tuple(labelnames)
        self._series: dict[Key, tuple[Values, Sequence[Values], Sequence[float]]] = {}
        """NaN stands for no series."""
        registry.register(self)

    def set(self, owner: Key, common: Values, rest: Sequence[Values], numbers: Sequence[float | None]) -> None:
        """Replace an object's series. Each has the label values ``common``, one entry of ``rest``, and one number.

        None in ``numbers`` leaves that series out.
        """
        self._series[owner] = common, rest, array("d", [math.nan if n is None else n for n in numbers])

    def forget(self, owner: Key | None) -> None:
        """Remove the series of an object, or all for None."""
        if owner is None:
            self._series.clear()
        else:
            self._series.pop(owner, None)

    def describe(self) -> Iterable[Metric]:
        """The gauge's name and help without series, for the Prometheus registry."""
        return [GaugeMetricFamily(self._name, self._documentation)]

    def collect(self) -> Iterable[Metric]:
        """All series of the gauge, as a metric family of the Prometheus library."""
        family = GaugeMetricFamily(self._name, self._documentation)
        for common, rest, numbers in list(self._series.values()):
            for own, number in zip(rest, numbers, strict=True):
                if not math.isnan(number):
                    family.add_sample(self._name, _drop_empty_labels(self._labelnames, (*common, *own)), number)
        return [family]

    def text(self, names: Sequence[str] = ()) -> Iterator[bytes]:
        """The metric in Prometheus' text format, in pieces; nothing if ``names`` has only other metrics."""
        if names and self._name not in names:
            return
        yield f"# HELP {self._name} {self._documentation}\n# TYPE {self._name} gauge\n".encode()
        owners = list(self._series.values())
        for piece in batched(owners, _OWNERS_PER_PIECE, strict=False):
            lines: list[str] = []
            # An object's series share the label values `common`, and each has its own in `rest`. NaN means no series.
            for common, rest, numbers in piece:
                start = f"{self._name}{{{_common(self._labelnames[: len(common)], common)}"
                ends = _ends(self._labelnames[len(common) :], tuple(rest), bool(common))
                lines += [f"{start}{end}{n!r}\n" for end, n in zip(ends, numbers, strict=True) if not math.isnan(n)]
            yield "".join(lines).encode()


def _drop_empty_labels(names: Sequence[str], values: Values) -> dict[str, str]:
    """Labels without the empty ones, which are the same as missing ones to Prometheus."""
    return {name: str(value) for name, value in zip(names, values, strict=False) if value != ""}


def _labels(names: Sequence[str], values: Values) -> str:
    return ",".join([f'{name}="{_escape(value)}"' for name, value in sorted(_drop_empty_labels(names, values).items())])


@lru_cache(maxsize=16_384)
def _common(names: tuple[str, ...], values: Values) -> str:
    """The text of the labels that begin all series of an object. Its metrics share it."""
    return _labels(names, values)


@lru_cache(maxsize=4096)
def _ends(names: tuple[str, ...], rest: tuple[Values, ...], comma: bool) -> list[str]:
    """The text of each series from its own labels to its number. Groups of one topic share it."""
    return [f"{',' if comma and own else ''}{_labels(names, own)}}} " for own in rest]


def _escape(value: str) -> str:
    return value.replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")
