"""Which variables switch traces on, and what arrives at a collector."""

import os
import subprocess
import sys

import pytest

from harness.servers.trace_collector import running_collector
from sluice.engine.runtime.settings import Settings
from sluice.observability.tracing import FinishedSpan, ReplayTrace, find_trace_variables, open_span_sender

ENDPOINT = "OTEL_EXPORTER_OTLP_ENDPOINT"
URL = "http://127.0.0.1:4318"
TRACE = ReplayTrace.derive("uid")


def send(*spans, **variables):
    with running_collector() as collector:
        sender = open_span_sender({ENDPOINT: collector.url, **variables}, "sluice-operator")
        for span in spans:
            sender.send(span)
        sender.close(60)
        return collector.find()


@pytest.mark.parametrize(
    ("environment", "is_on"),
    [
        ({ENDPOINT: URL}, True),
        ({"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": URL}, True),
        ({ENDPOINT: "", "OTEL_SERVICE_NAME": "mine"}, False),
        ({ENDPOINT: URL, "OTEL_SDK_DISABLED": "True"}, False),
        ({ENDPOINT: URL, "OTEL_TRACES_EXPORTER": "none"}, False),
    ],
)
def test_an_endpoint_switches_traces_on_unless_another_variable_forbids_them(environment, is_on):
    assert find_trace_variables({**environment, "HOME": "/"}) == (environment if is_on else {})


def test_printed_settings_have_no_headers():
    settings = Settings.from_environment({ENDPOINT: URL, "OTEL_EXPORTER_OTLP_HEADERS": "key=sesame"})
    assert "sesame" in str(settings.trace_variables)
    assert "sesame" not in repr(settings)


@pytest.mark.parametrize(
    ("variables", "cause"),
    [
        ({ENDPOINT: "collector:4317"}, "is not a valid URL"),
        ({ENDPOINT: URL, "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, "Sluice sends only http/protobuf"),
        ({ENDPOINT: URL, "OTEL_BSP_MAX_QUEUE_SIZE": "0"}, "max_queue_size"),
    ],
)
def test_wrong_variables_are_logged_and_stop_nothing(variables, cause, caplog):
    before = dict(os.environ)
    assert open_span_sender(variables, "sluice-operator") is None
    assert cause in caplog.text
    assert dict(os.environ) == before


def test_a_span_arrives_under_its_root_with_its_times_and_its_failure():
    root, child = send(
        FinishedSpan(name="replay", start=1, end=1, attributes={}, trace=TRACE, is_root=True),
        FinishedSpan(
            name="transaction", start=2, end=3.5, attributes={"sluice.shard": 1}, error="FencedError", trace=TRACE
        ),
        OTEL_SERVICE_NAME="mine",
        OTEL_RESOURCE_ATTRIBUTES="site=north",
    )
    assert (root.trace_id, root.span_id, root.parent_id, root.has_failed) == (*TRACE, "", False)
    assert (child.trace_id, child.parent_id, child.start, child.end) == (*TRACE, 2 * 10**9, 35 * 10**8)
    assert (child.has_failed, child.attributes) == (True, {"sluice.shard": 1, "error.type": "FencedError"})
    assert (child.resource["service.name"], child.resource["site"]) == ("mine", "north")


def test_a_sampler_leaves_the_spans_of_replays_alone():
    spans = (
        FinishedSpan(name="reconcile Topic", start=1, end=2, attributes={}),
        FinishedSpan(name="transaction", start=1, end=2, attributes={}, trace=TRACE),
    )
    assert [span.name for span in send(*spans)] == ["reconcile Topic", "transaction"]
    assert [span.name for span in send(*spans, OTEL_TRACES_SAMPLER="always_off")] == ["transaction"]


def test_switched_off_neither_operator_nor_worker_imports_opentelemetry(tmp_path):
    program = (
        "import sys, pathlib, sluice.worker.process, sluice.engine.runtime.traces;"
        "from sluice.observability.tracing import open_span_sender;"
        "from sluice.worker.transaction_spans import TransactionSpans;"
        "assert open_span_sender({}, 'operator') is None;"
        "TransactionSpans(pathlib.Path(sys.argv[1]), {}).prepare(None);"
        "assert 'opentelemetry' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", program, str(tmp_path)], check=True)
