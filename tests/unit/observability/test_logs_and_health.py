"""Logs a machine can read, and answers for probes."""

import json
import logging
import sys
import threading
from collections.abc import Iterable
from unittest.mock import AsyncMock, Mock

from aiohttp.test_utils import make_mocked_request
from prometheus_client import Metric
from prometheus_client.registry import Collector

from sluice.api.objects import Key
from sluice.observability.health import HealthServer
from sluice.observability.logs import JsonFormatter, reconcile_id
from sluice.observability.metrics import Metrics
from tests.support.operator_log import capture_operator_log


def line(**extra: object) -> dict[str, object]:
    """A record as it is written."""
    record = logging.LogRecord("sluice.x", logging.INFO, "f", 1, "hello %s", ("you",), None)
    record.__dict__.update(extra)
    written = JsonFormatter().format(record)
    assert "\n" not in written
    parsed: dict[str, object] = json.loads(written)
    return parsed


def test_one_line_says_what_and_which_reconciliation() -> None:
    token = reconcile_id.set("topic-7")
    try:
        written = line(kind="Topic", namespace="ns", object="a")
    finally:
        reconcile_id.reset(token)
    assert written["message"] == "hello you"
    assert (written["kind"], written["namespace"], written["object"]) == ("Topic", "ns", "a")
    assert written["reconcile"] == "topic-7"


def test_what_is_not_foreseen_does_not_get_into_the_log() -> None:
    assert "password" not in line(password="hunter2")


def test_an_exception_stays_on_the_line() -> None:
    try:
        raise ValueError("two\nlines")
    except ValueError:
        record = logging.LogRecord("x", logging.ERROR, "f", 1, "failed", (), sys.exc_info())
    assert "ValueError" in json.loads(JsonFormatter().format(record))["exception"]


def log_like_the_kafka_library(level):
    with capture_operator_log(level) as read_log:
        logging.getLogger("kafka.net.transport").error("ECONNREFUSED")
        logging.getLogger("kafka.cluster").warning("no metadata")
        logging.getLogger("kafka.net.connection").debug("a request with credentials")
        logging.getLogger("sluice.kafka.admin").warning("our own")
        return [(written["level"], written["message"]) for written in read_log()]


def test_errors_of_the_kafka_library_are_debug_lines_and_its_requests_are_never_logged() -> None:
    own = ("WARNING", "our own")
    assert log_like_the_kafka_library("INFO") == [own]
    assert log_like_the_kafka_library("DEBUG") == [("DEBUG", "ECONNREFUSED"), ("DEBUG", "no metadata"), own]


async def test_a_failing_check_is_named_and_answered_with_503() -> None:
    server = HealthServer(Metrics(), 0, healthy={"parts": lambda: True}, ready={"index": lambda: False})
    well = await server._serve_checks(server._healthy)
    assert well.status == 200
    ill = await server._serve_checks(server._ready)
    assert (ill.status, ill.text) == (503, "index: failing\n")


async def test_the_text_of_metrics_holds_up_nobody() -> None:
    written_in: list[int] = []

    class Watched(Collector):
        def collect(self) -> Iterable[Metric]:
            written_in.append(threading.get_ident())
            return []

    metrics = Metrics()
    metrics.registry.register(Watched())
    written_in.clear()
    server = HealthServer(metrics, 0, healthy={}, ready={})
    await server._serve_metrics(make_mocked_request("GET", "/metrics"))
    assert written_in
    assert threading.get_ident() not in written_in


async def served(metrics: Metrics, path: str) -> str:
    writer = AsyncMock(send_headers=Mock(), enable_chunking=Mock())
    server = HealthServer(metrics, 0, healthy={}, ready={})
    await server._serve_metrics(make_mocked_request("GET", path, writer=writer))
    return b"".join(call.args[0] for call in writer.write.call_args_list).decode()


async def test_metrics_are_served() -> None:
    metrics = Metrics()
    metrics.leader.set(1)
    metrics.replace(Key("Topic", "ns", "a"), metrics.object_ready, {("Topic", "ns", "a", "Ready"): 1})
    text = await served(metrics, "/metrics")
    assert "sluice_leader 1.0" in text
    assert 'sluice_object_ready{kind="Topic",name="a",namespace="ns",reason="Ready"} 1.0' in text


async def test_one_metric_is_served_without_the_text_of_all() -> None:
    text = await served(Metrics(), "/metrics?name[]=sluice_leader")
    assert {line.split()[0] for line in text.splitlines() if line[0] != "#"} == {"sluice_leader"}
