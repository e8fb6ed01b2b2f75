"""A Kafka node's own metrics: a few of those that it serves for Prometheus.

The operator reads them itself, so that upgrades are judged in clusters without a Prometheus, too.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from datetime import datetime
from typing import Final

from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from sluice.http_requests import open_session
from sluice.manifests import names
from sluice.observability.http_pages import FetchError, fetch_page
from sluice.plan.cluster.pods.log_recovery import LogRecovery
from sluice.plan.cluster.upgrade.client_counters import ClientCounters, ClientFailure, FailureKind, is_client_error
from sluice.plan.cluster.upgrade.load_analysis import LoadCounters

STARTED: Final = "process_start_time_seconds"
IDLE: Final = "kafka_server_kafkarequesthandlerpool_requesthandleravgidlepercent_total"
"""Idle nanoseconds, averaged over all request handlers: its rate is their idle share (KIP-1207)."""
COLLECTING: Final = "jvm_gc_collection_seconds_sum"
OFFLINE: Final = "kafka_log_logmanager_offlinelogdirectorycount"
"""Only brokers have it."""
LEADERLESS: Final = "kafka_controller_kafkacontroller_offlinepartitionscount"
"""Each controller counts the offline partitions of the whole cluster."""
BELOW_MIN_ISR: Final = "kafka_server_replicamanager_underminisrpartitioncount"
"""Each broker counts the partitions that it leads."""
REMAINING_LOGS: Final = "kafka_log_logmanager_remaininglogstorecover"
REMAINING_SEGMENTS: Final = "kafka_log_logmanager_remainingsegmentstorecover"
"""A broker has these two only while it loads its logs."""
ERRORS: Final = "kafka_network_requestmetrics_errorspersec_total"
"""Responses by request and error code, on all listeners together."""
FAILED_LOGINS: Final = "kafka_server_socket_server_metrics_failed_authentication"
CLOSED: Final = "kafka_server_socket_server_metrics_connection_close"
CREATED: Final = "kafka_server_socket_server_metrics_connection_creation"
"""These three count from the start of the process, by listener and network thread."""
ACCEPT_RATE: Final = "kafka_server_socket_server_metrics_connection_accept_rate"

_INTERNAL_LISTENERS: Final = frozenset({names.CONTROLLER_LISTENER, names.REPLICATION_LISTENER})
_SECONDS: Final = 3.0
_CONCURRENT: Final = "Cycles"
"""Collectors of this name (ZGC's and Shenandoah's) count time in which the program goes on."""


async def read_node(address: str, broker: bool, clock: Callable[[], datetime]) -> LoadCounters:
    """Read the metrics of the node at ``address`` (``host:port``). ``broker``: whether it has that role.

    Raises:
        FetchError: the node doesn't answer, or lacks a metric.
    """
    of_clients = (ERRORS, FAILED_LOGINS, CLOSED, CREATED, ACCEPT_RATE) if broker else ()
    page = await _fetch_metrics(address, STARTED, IDLE, COLLECTING, OFFLINE, *of_clients)
    return parse_node_metrics(page, broker, clock().timestamp())


async def read_log_recovery(address: str) -> LogRecovery | None:
    """The logs and segments that the broker at ``address`` has yet to load; None if it isn't loading logs.

    Raises:
        FetchError: the broker doesn't answer.
    """
    totals = sum_metrics(await _fetch_metrics(address, REMAINING_LOGS, REMAINING_SEGMENTS))
    if REMAINING_LOGS not in totals:
        return None
    return LogRecovery(int(totals[REMAINING_LOGS]), int(totals.get(REMAINING_SEGMENTS, 0)))


async def _fetch_metrics(address: str, *metrics: str) -> str:
    async with open_session(_SECONDS) as session:
        status, page = await fetch_page(session, f"http://{address}/metrics", [("name[]", name) for name in metrics])
    if status != 200:
        raise FetchError(f"{address} answers with status {status}")
    return page.decode(errors="replace")


def sum_metrics(page: str) -> dict[str, float]:
    """Sum each metric's samples in a Prometheus text page, by name; raise `FetchError` if it can't be parsed."""
    return _sum_samples(_parse_samples(page))


def _parse_samples(page: str) -> Iterator[Sample]:
    try:
        for family in text_string_to_metric_families(page):
            yield from family.samples
    except ValueError as error:
        raise FetchError(f"its response can't be parsed as metrics: {error}") from error


def _sum_samples(samples: Iterable[Sample]) -> dict[str, float]:
    totals: dict[str, float] = {}
    for sample in samples:
        if not sample.labels.get("gc", "").endswith(_CONCURRENT):
            totals[sample.name] = totals.get(sample.name, 0.0) + sample.value
    return totals


def parse_node_metrics(page: str, broker: bool, at: float) -> LoadCounters:
    """Read a Kafka node's counters from its metrics page; raise `FetchError` if one is missing or malformed."""
    samples = list(_parse_samples(page))
    totals = _sum_samples(samples)
    expected = [STARTED, IDLE, COLLECTING]
    if broker:
        expected.append(OFFLINE)
    if missing := [name for name in expected if name not in totals]:
        raise FetchError(f"its metrics don't include {missing[0]}")
    return LoadCounters(
        at=at,
        started=totals[STARTED],
        idle=totals[IDLE] / 1e9,
        collecting=totals[COLLECTING],
        offline=int(totals.get(OFFLINE, 0)),
        clients=_collect_client_counters(samples) if broker and CLOSED in totals else None,
    )


def _collect_client_counters(samples: Iterable[Sample]) -> ClientCounters:
    """The counters of a broker's client listeners, which are named as in the spec."""
    failures: dict[ClientFailure, float] = defaultdict(float)
    by_listener: dict[str, dict[str, float]] = defaultdict(lambda: defaultdict(float))
    for sample in samples:
        labels = sample.labels
        if not math.isfinite(sample.value):
            continue
        if sample.name == ERRORS and is_client_error(labels.get("request", ""), labels.get("error", "NONE")):
            failures[ClientFailure(FailureKind.ERROR, labels["request"], labels["error"])] += sample.value
        elif "listener" in labels and labels["listener"] not in _INTERNAL_LISTENERS:
            by_listener[sample.name][labels["listener"].lower()] += sample.value
    for metric, kind in ((FAILED_LOGINS, FailureKind.LOGIN), (CLOSED, FailureKind.CLOSED)):
        failures |= {ClientFailure(kind, listener): total for listener, total in by_listener[metric].items()}
    return ClientCounters(dict(failures), dict(by_listener[CREATED]), dict(by_listener[ACCEPT_RATE]))
