"""Sending spans by OTLP over HTTP, from a thread with a bounded queue. Only this module imports OpenTelemetry."""

import os
import secrets
import ssl
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

import requests
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor
from opentelemetry.sdk.trace.sampling import Decision
from opentelemetry.sdk.util.instrumentation import InstrumentationScope
from opentelemetry.trace import SpanContext, Status, StatusCode, TraceFlags

from sluice import __version__
from sluice.observability.tracing import FinishedSpan, read_otlp_option

_LAST_SECONDS: Final = 2.0
"""Longest time that a process which ends waits for the collector."""
_DEFAULTS: Final = {"OTEL_BSP_SCHEDULE_DELAY": "1000"}
"""A killed process loses the spans of one second, instead of the usual five."""
_PROTOCOL: Final = "http/protobuf"
_SCOPE: Final = InstrumentationScope("sluice", __version__)


class _CollectorAdapter(requests.adapters.HTTPAdapter):
    """Accepts the same certificates as `sluice.tls_trust` does. urllib3's own context has the strict checks."""

    def __init__(self) -> None:
        super().__init__()
        # It starts without CAs, and urllib3 adds those that the exporter names.
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def build_connection_pool_key_attributes(self, *arguments: Any, **options: Any) -> Any:
        host, pool = super().build_connection_pool_key_attributes(*arguments, **options)
        return host, {**pool, "ssl_context": self._context}


def _open_session() -> requests.Session:
    session = requests.Session()
    session.mount("https://", _CollectorAdapter())
    return session


class SpanSender:
    """Sends spans without ever waiting for the collector. When the queue is full, the oldest spans are dropped."""

    def __init__(self, variables: Mapping[str, str], service: str) -> None:
        """``variables`` are the ``OTEL_`` variables; ``service`` is the service's name unless they set another.

        Raises:
            ValueError: a variable is wrong.
        """
        if not (read_otlp_option(variables, "ENDPOINT") or "").startswith(("http://", "https://")):
            raise ValueError(
                "OTEL_EXPORTER_OTLP_ENDPOINT is not a valid URL. Set it to a URL such as http://collector.tracing:4318"
            )
        protocol = read_otlp_option(variables, "PROTOCOL") or _PROTOCOL
        if protocol != _PROTOCOL:
            raise ValueError(
                f"OTEL_EXPORTER_OTLP_PROTOCOL is {protocol}, but Sluice sends only {_PROTOCOL}. Remove the variable,"
                " and use the collector's port for HTTP, usually 4318"
            )
        with _replace_variables({**_DEFAULTS, **variables}):
            own = {"service.version": __version__}
            if "OTEL_SERVICE_NAME" not in variables:
                own["service.name"] = service
            provider = TracerProvider(resource=Resource.create(own), shutdown_on_exit=False)
            self._processor = BatchSpanProcessor(OTLPSpanExporter(session=_open_session()))
        self._resource = provider.resource
        self._sampler = provider.sampler
        # Without the id of this process, each operator's root is the same, and a backend can drop the repetitions.
        shared = {name: value for name, value in self._resource.attributes.items() if name != "service.instance.id"}
        self._root_resource = Resource(shared)

    def send(self, span: FinishedSpan) -> None:
        """Queue a finished span for export.

        A span without a ``trace`` becomes a trace of its own, which the sampler may drop. A replay's spans are always
        sent, because the ReplayJob's status refers to their trace. They are either its root or children of the root.
        """
        span_id = secrets.randbits(64)
        parent = None
        if span.trace is None:
            trace_id = secrets.randbits(128)
            if self._sampler.should_sample(None, trace_id, span.name).decision is not Decision.RECORD_AND_SAMPLE:
                return
        elif span.is_root:
            trace_id = int(span.trace.trace_id, 16)
            span_id = int(span.trace.root_id, 16)
        else:
            trace_id = int(span.trace.trace_id, 16)
            parent = _make_context(trace_id, int(span.trace.root_id, 16))

        attributes = dict(span.attributes)
        if span.error:
            attributes["error.type"] = span.error
        self._processor.on_end(
            ReadableSpan(
                span.name,
                _make_context(trace_id, span_id),
                parent,
                self._root_resource if span.is_root else self._resource,
                attributes,
                status=Status(StatusCode.ERROR if span.error else StatusCode.UNSET),
                start_time=int(span.start * 1e9),
                end_time=int(span.end * 1e9),
                instrumentation_scope=_SCOPE,
            )
        )

    def close(self, seconds: float = _LAST_SECONDS) -> None:
        """Send the queued spans, and wait at most ``seconds`` for that."""
        closing = threading.Thread(target=self._processor.shutdown, name="last spans", daemon=True)
        closing.start()
        closing.join(seconds)


def _make_context(trace_id: int, span_id: int) -> SpanContext:
    return SpanContext(trace_id, span_id, is_remote=False, trace_flags=TraceFlags(TraceFlags.SAMPLED))


@contextmanager
def _replace_variables(variables: Mapping[str, str]) -> Iterator[None]:
    """Have just these ``OTEL_`` variables in the environment for a while: OpenTelemetry reads them nowhere else."""
    own = {name: os.environ.pop(name) for name in list(os.environ) if name.startswith("OTEL_")}
    os.environ.update(variables)
    try:
        yield
    finally:
        for name in variables:
            del os.environ[name]
        os.environ.update(own)
