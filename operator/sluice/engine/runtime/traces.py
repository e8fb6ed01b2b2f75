"""The operator's spans: of reconciliations that change something, and of the beginning and the end of replays."""

import json
import logging
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from sluice.api.objects import Key, key_of
from sluice.api.reasons import Reason
from sluice.engine.runtime.errors import WaitingError
from sluice.kafka.admin.client import KafkaAdmin
from sluice.observability import tracing
from sluice.observability.logs import reconcile_id
from sluice.observability.tracing import FinishedSpan, ReplayTrace, SpanAttributes

if TYPE_CHECKING:
    from kafka.protocol.api_message import ApiMessage

    from sluice.engine.runtime.reconciler import Context

_LOG = logging.getLogger(__name__)

_MOST_NAMES: Final = 20
_ROOT_SECONDS: Final = 0.001
"""A root is sent before its replay ends. Jaeger warns of a span that has no length at all."""
_TLS_OPTIONS: Final = ("CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY")
"""Options that name files, which only the operator's pod has."""


def note_kubernetes_request(verb: str, kind: str, code: str) -> None:
    """Note an answered request as a change, if it was a successful write of something other than a report."""
    if verb not in ("GET", "LIST") and code.startswith("2") and not kind.endswith(("Review", "Event")):
        tracing.note_change(f"Kubernetes {verb} {kind}")


class TracedKafkaAdmin(KafkaAdmin):
    """Notes each write as a change, unless it only validates. A write without an answer may have been done."""

    async def write(self, request: ApiMessage, what: str, *, node: int | None = None) -> Any:
        if not getattr(request, "validate_only", False):
            tracing.note_change(f"Kafka {request.name.removesuffix('Request')}")
        return await super().write(request, what, node=node)


class OperatorTraces:
    """Sends the operator's spans. While tracing is off, its methods do nothing."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._sender = tracing.open_span_sender(context.settings.trace_variables, "sluice-operator")
        self._rooted: dict[Key, str] = {}
        """The UIDs of the ReplayJobs whose root this process has sent."""

    def close(self) -> None:
        """Send the last spans, in bounded time."""
        if self._sender is not None:
            self._sender.close()

    def find_trace_id(self, uid: str) -> str | None:
        """The id of the trace of the ReplayJob with this UID; None while tracing is off."""
        return None if self._sender is None else ReplayTrace.derive(uid).trace_id

    @contextmanager
    def trace_reconciliation(self, keys: Sequence[Key], results: Mapping[Key, object]) -> Iterator[None]:
        """Send a span for the block if it changes something. The block fills ``results``."""
        if self._sender is None:
            yield
            return
        context = self._context
        first = keys[0]
        replay = context.index.get(first) if first.kind == "ReplayJob" else None  # each has a lane of its own
        start = context.clock().timestamp()
        # Each write to Kafka or Kubernetes in the block adds its name to this set, through `note_change`.
        changes = set[str]()
        token = tracing.CHANGES.set(changes)
        try:
            yield
        finally:
            tracing.CHANGES.reset(token)
            if changes:
                attributes: SpanAttributes = {
                    "sluice.objects": [f"{key.namespace}/{key.name}" for key in keys[:_MOST_NAMES]],
                    "sluice.object_count": len(keys),
                    "sluice.changes": sorted(changes),
                    "sluice.operator": context.settings.identity,
                    "sluice.reconcile_id": reconcile_id.get(),
                }
                error = next(filter(None, map(_name_failure, results.values())), None)
                end = context.clock().timestamp()
                self._send(
                    FinishedSpan(
                        name=f"reconcile {first.kind}", start=start, end=end, attributes=attributes, error=error
                    ),
                    replay,
                )
            if context.index.get(first) is None:
                self._rooted.pop(first, None)

    def send_replay_end(self, key: Key, phase: str, attributes: SpanAttributes, error: str | None) -> None:
        """Send the span that lasts from a ReplayJob's creation to its end."""
        if self._sender is not None and (replay := self._context.index.get(key)) is not None:
            end = self._context.clock().timestamp()
            attributes = {**_name_replay(key), **attributes}
            self._send(
                FinishedSpan(
                    name=f"replay {phase}", start=_creation_time(replay), end=end, attributes=attributes, error=error
                ),
                replay,
            )

    def build_worker_files(self, uid: str) -> dict[str, str]:
        """The files with which the workers of the ReplayJob with this UID add to its trace; none if tracing is off."""
        if self._sender is None:
            return {}
        own = self._context.settings.trace_variables
        variables = {name: text for name, text in own.items() if not name.endswith(_TLS_OPTIONS)}
        variables.pop("OTEL_SERVICE_NAME", None)
        files = {}
        # The TLS files exist only in the operator's pod, so workers get copies. This maps each variable to its copy.
        file_names = {}
        for option in _TLS_OPTIONS:
            path = tracing.read_otlp_option(own, option)
            if path is not None:
                name = file_names[f"OTEL_EXPORTER_OTLP_{option}"] = f"{tracing.TRACE_FILES}-{option.lower()}.pem"
                try:
                    files[name] = Path(path).read_text()
                except (OSError, ValueError) as error:
                    _LOG.warning("workers send no traces: OTEL_EXPORTER_OTLP_%s can't be read: %s", option, error)
                    return {}
        described = {"trace": ReplayTrace.derive(uid), "variables": variables, "files": file_names}
        return {**files, tracing.WORKER_FILE: json.dumps(described, sort_keys=True)}

    def _send(self, span: FinishedSpan, replay: Mapping[str, Any] | None) -> None:
        """Send a span, in the trace of the ReplayJob ``replay`` if there is one.

        The root goes first, and is the same from each process: a predecessor may have died with it in its queue.
        """
        if self._sender is None:
            return
        if replay is not None:
            key = key_of(replay)
            uid = replay["metadata"]["uid"]
            span = replace(span, trace=ReplayTrace.derive(uid))
            if self._rooted.get(key) != uid:
                self._rooted[key] = uid
                created = _creation_time(replay)
                attributes = {**_name_replay(key), "sluice.replay.uid": uid}
                end = created + _ROOT_SECONDS
                self._sender.send(
                    FinishedSpan(
                        name="replay", start=created, end=end, attributes=attributes, trace=span.trace, is_root=True
                    )
                )
        self._sender.send(span)


def _name_replay(key: Key) -> SpanAttributes:
    return {"sluice.replay": f"{key.namespace}/{key.name}"}


def _creation_time(body: Mapping[str, Any]) -> float:
    return datetime.fromisoformat(body["metadata"]["creationTimestamp"]).timestamp()


def _name_failure(result: object) -> str | None:
    """The reason of a failure, or else its class; None for a success, and for waiting."""
    if not isinstance(result, Exception) or isinstance(result, WaitingError):
        return None
    reason = getattr(result, "reason", None)
    return reason.value if isinstance(reason, Reason) else type(result).__name__
