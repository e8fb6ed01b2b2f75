"""A collector of traces on loopback, which decodes with OpenTelemetry's own protocol classes."""

import json
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.common.v1.common_pb2 import AnyValue
from opentelemetry.proto.trace.v1.trace_pb2 import Status

from sluice.observability.tracing import WORKER_FILE, ReplayTrace


@dataclass(frozen=True)
class ReceivedSpan:
    """A span with ids in hexadecimal digits, and times in nanoseconds."""

    name: str
    trace_id: str
    span_id: str
    parent_id: str
    start: int
    end: int
    has_failed: bool
    attributes: dict[str, Any]
    resource: dict[str, Any]


def decode_spans(bodies: Iterable[bytes]) -> list[ReceivedSpan]:
    """The spans in the bodies of requests."""
    return [
        ReceivedSpan(
            span.name,
            span.trace_id.hex(),
            span.span_id.hex(),
            span.parent_span_id.hex(),
            span.start_time_unix_nano,
            span.end_time_unix_nano,
            span.status.code == Status.STATUS_CODE_ERROR,
            {one.key: _read_value(one.value) for one in span.attributes},
            {one.key: _read_value(one.value) for one in of_process.resource.attributes},
        )
        for body in bodies
        for of_process in ExportTraceServiceRequest.FromString(body).resource_spans
        for of_scope in of_process.scope_spans
        for span in of_scope.spans
    ]


def _read_value(value: AnyValue) -> Any:
    kind = value.WhichOneof("value")
    return [_read_value(one) for one in value.array_value.values] if kind == "array_value" else getattr(value, kind)


@dataclass
class TraceCollector:
    """The requests so far. They get no answer while ``answers`` is cleared."""

    url: str = ""
    bodies: list[bytes] = field(default_factory=list)
    authorizations: set[str | None] = field(default_factory=set)
    answers: threading.Event = field(default_factory=threading.Event)

    def find(self, name: str | None = None) -> list[ReceivedSpan]:
        """The spans of this name, or all."""
        return [span for span in decode_spans(list(self.bodies)) if name in (None, span.name)]


@contextmanager
def running_collector() -> Iterator[TraceCollector]:
    """A collector on a free port."""
    collector = TraceCollector()
    collector.answers.set()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            assert (self.path, self.headers["Content-Type"]) == ("/v1/traces", "application/x-protobuf")
            collector.authorizations.add(self.headers["Authorization"])
            collector.bodies.append(self.rfile.read(int(self.headers["Content-Length"])))
            collector.answers.wait()
            self.send_response(200)
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: Any) -> None:
            """Keep the test's output free of requests."""

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        collector.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield collector
        finally:
            collector.answers.set()
            server.shutdown()


def write_worker_file(folder: Path, url: str, **variables: str) -> ReplayTrace:
    """Switch tracing on for the workers whose credentials are in a folder; returns their trace."""
    trace = ReplayTrace.derive("uid")
    described = {"trace": trace, "variables": {"OTEL_EXPORTER_OTLP_ENDPOINT": url, **variables}, "files": {}}
    (folder / WORKER_FILE).write_text(json.dumps(described))
    return trace
