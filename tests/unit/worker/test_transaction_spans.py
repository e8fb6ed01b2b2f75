"""A worker's spans, and the header `traceparent` of the records that it changes."""

import json
import time
from types import SimpleNamespace

from harness.servers.trace_collector import running_collector, write_worker_file
from sluice.engine.runtime.traces import OperatorTraces
from sluice.kafka.record_errors import RefusedError
from sluice.observability import tracing
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.schema.schema import Schema, VersionMapping
from sluice.worker.selection.dead_letter_origin import RecordOrigin
from sluice.worker.transaction_spans import TransactionSpans
from tests.unit.worker.selection.conversions import convert
from tests.unit.worker.selection.dead_letters import CONNECT, headers_of, redriven
from tests.unit.worker.selection.source_logs import SourceBatch, rows_of

TRACEPARENT = ("traceparent", b"00-" + b"ab" * 16 + b"-" + b"cd" * 8 + b"-01")


def test_a_failed_transaction_is_named_by_its_errors_class_and_never_by_its_text(tmp_path):
    with running_collector() as collector:
        write_worker_file(tmp_path, collector.url)
        spans = TransactionSpans(tmp_path, {})
        spans.prepare(lambda: Counts(records=10))
        spans.send_commit(time.monotonic(), lambda: Counts(records=13))
        spans.send_failure(time.monotonic(), RefusedError("the key private is invalid"))
        spans._sender.close(60)
        committed, failed = collector.find()
    assert (committed.attributes["sluice.records"], committed.has_failed) == (3, False)
    assert (failed.attributes, failed.has_failed) == ({"error.type": "RefusedError"}, True)
    assert not any(b"private" in body for body in collector.bodies)


def test_a_damaged_file_is_logged_once_without_its_contents(tmp_path, caplog):
    (tmp_path / tracing.WORKER_FILE).write_text('{"sesame"')
    spans = TransactionSpans(tmp_path, {})
    spans.prepare(Counts)
    spans.prepare(Counts)
    assert caplog.messages == ["tracing.json can't be read, so spans may be missing: JSONDecodeError"]


def test_workers_get_the_operators_certificate_as_a_file_and_have_a_name_of_their_own(tmp_path, monkeypatch):
    opened = []
    monkeypatch.setattr(tracing, "open_span_sender", lambda *arguments: opened.append(arguments) or object())
    (tmp_path / "ca.pem").write_text("the CA")
    shared = {"OTEL_EXPORTER_OTLP_ENDPOINT": "https://collector.example"}
    own = {"OTEL_SERVICE_NAME": "mine", "OTEL_EXPORTER_OTLP_TRACES_CERTIFICATE": str(tmp_path / "ca.pem")}
    traces = OperatorTraces(SimpleNamespace(settings=SimpleNamespace(trace_variables=shared | own)))
    files = traces.build_worker_files("uid")
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    TransactionSpans(tmp_path, {}).prepare(Counts)
    mounted = tmp_path / "tracing-certificate.pem"
    assert opened[-1] == (shared | {"OTEL_EXPORTER_OTLP_CERTIFICATE": str(mounted)}, "sluice-worker")
    assert mounted.read_text() == "the CA"
    assert json.loads(files[tracing.WORKER_FILE])["trace"][0] == traces.find_trace_id("uid")


def test_a_redriven_record_keeps_its_one_traceparent():
    letter = (b"k", b"v", [TRACEPARENT, *headers_of(CONNECT, RecordOrigin("orders", 1))], 5)
    ((_, _, headers, _),) = rows_of(redriven([SourceBatch([letter], 0)]))
    assert [header for header in headers if header[0] == "traceparent"] == [TRACEPARENT]


def test_a_migrated_record_keeps_its_traceparent():
    mapping = VersionMapping(version=1, by="Expression", to_id=12, cel="value")
    rows = [(None, b'{"id": 7, "text": "a"}', [TRACEPARENT], 0)]
    ((_, value, headers, _),) = rows_of(convert(rows, mapping, source=Schema(format="JSONSchema", definition="{}")))
    assert (value[:5], headers) == (b"\0\0\0\0\x0c", [TRACEPARENT])
