"""Reference page of the operator's metrics, made from the registry that it serves them from."""

from collections.abc import Iterable
from typing import Final, NamedTuple

from prometheus_client.metrics import MetricWrapperBase

from sluice.observability.bulk_gauge import BulkGauge
from sluice.observability.metrics import Metrics, ProbeMetrics
from sluice.observability.object_counter import ObjectCounter

PAGE: Final = "metrics.md"
PROCESS: Final = (
    "process_cpu_seconds_total",
    "process_max_fds",
    "process_open_fds",
    "process_resident_memory_bytes",
    "process_start_time_seconds",
    "process_virtual_memory_bytes",
)
"""Process metrics of the client library, on Linux only. Listed by name, so that the page is the same everywhere."""
_OF_OBJECTS: Final = "namespace"
"""The label that marks metrics about objects, which only the leader reports."""


class Metric(NamedTuple):
    """A metric of the operator, under the name with which Prometheus scrapes it."""

    name: str
    type: str
    labels: tuple[str, ...]
    documentation: str


def pages() -> dict[str, str]:
    """The Markdown reference page of the metrics, by its file name."""
    return {PAGE: metrics_page()}


def metrics_page() -> str:
    """The Markdown page that lists every metric with its type, labels and help text."""
    all_metrics = list_metrics()
    lines = [
        "# Metrics",
        "",
        "Each operator replica serves these metrics at `/metrics` on port 8080. To learn how to scrape them, which "
        "metrics",
        "the brokers serve, and which alerts are included, see [Monitoring](../guides/monitoring.md).",
        "",
        "A histogram's series are `<name>_bucket` (with the label `le`), `<name>_sum` and `<name>_count`.",
        "",
        "## Metrics about objects",
        "",
        (
            "Only the leading replica has these metrics. Series of deleted objects and brokers disappear, "
            "unless stated otherwise."
        ),
        "",
        *_table(metric for metric in all_metrics if _OF_OBJECTS in metric.labels),
        "",
        "## Metrics about the operator",
        "",
        *_table(metric for metric in all_metrics if _OF_OBJECTS not in metric.labels),
        "",
        "Prometheus' client library adds these metrics of the process:",
        f"{', '.join(f'`{name}`' for name in PROCESS)}.",
        "",
    ]
    return "\n".join(lines)


def list_metrics() -> list[Metric]:
    """All metrics of an operator, in the order of their names."""
    operator_metrics = Metrics()
    probe = ProbeMetrics(operator_metrics.registry)
    collectors = [
        m
        for owner in (operator_metrics, probe)
        for m in vars(owner).values()
        if isinstance(m, MetricWrapperBase | BulkGauge | ObjectCounter)
    ]
    return sorted(map(_describe, collectors))


def _describe(collector: MetricWrapperBase | BulkGauge | ObjectCounter) -> Metric:
    (family,) = collector.describe()
    name = f"{family.name}_total" if family.type == "counter" else family.name
    # The library has no public way to get the labels of a metric that has no series yet.
    return Metric(name, family.type, tuple(collector._labelnames), family.documentation)


def _table(found: Iterable[Metric]) -> list[str]:
    rows = [
        f"| `{metric.name}` | {metric.type} | {', '.join(f'`{label}`' for label in metric.labels)} |"
        f" {metric.documentation} |"
        for metric in found
    ]
    return ["| name | type | labels | is |", "|---|---|---|---|", *rows]
