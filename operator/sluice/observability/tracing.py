"""The part of tracing that doesn't need OpenTelemetry, which is imported only if tracing is enabled.

A span is sent whole when its work is over, and its parent is a replay's root. So a killed process loses its own last
spans, and leaves no other span without a parent.
"""

import hashlib
import logging
from collections.abc import Mapping, Sequence
from contextvars import ContextVar
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from sluice.observability.trace_sender import SpanSender

_LOG = logging.getLogger(__name__)

TRACE_FILES: Final = "tracing"
"""The beginning of the names of those files in the workers' Secret that are for traces, and not for Kafka."""
WORKER_FILE: Final = f"{TRACE_FILES}.json"
"""The file in the workers' Secret with their `ReplayTrace` and their variables. It exists only while tracing is on."""
CHANGES: Final[ContextVar[set[str] | None]] = ContextVar("changes", default=None)
"""The kinds of changes that the running reconciliation has made; None unless it is traced."""
SpanAttributes = Mapping[str, str | int | Sequence[str]]


class ReplayTrace(NamedTuple):
    """The ids of a replay's trace and of its root span, in hexadecimal digits."""

    trace_id: str
    root_id: str

    @classmethod
    def derive(cls, uid: str) -> ReplayTrace:
        """Derive the ids from a ReplayJob's UID, so that each operator finds the same."""
        digest = hashlib.sha256(uid.encode()).hexdigest()
        return cls(digest[:32], digest[32:48])


@dataclass(frozen=True, kw_only=True)
class FinishedSpan:
    """A span, with times in Unix seconds. Without a ``trace`` it is a trace of its own.

    ``error`` is a reason or the name of a class, and never a message: messages may quote keys and values.
    """

    name: str
    start: float
    end: float
    attributes: SpanAttributes
    error: str | None = None
    trace: ReplayTrace | None = None
    is_root: bool = False


def note_change(change: str) -> None:
    """Note that the running reconciliation changes something, which gives it a span."""
    changes = CHANGES.get()
    if changes is not None:
        changes.add(change)


def find_trace_variables(environment: Mapping[str, str]) -> dict[str, str]:
    """The ``OTEL_`` variables if they switch tracing on; else none."""
    variables = {name: text for name, text in environment.items() if name.startswith("OTEL_") and text}
    is_off = variables.get("OTEL_SDK_DISABLED", "").lower() == "true" or variables.get("OTEL_TRACES_EXPORTER") == "none"
    return variables if read_otlp_option(variables, "ENDPOINT") and not is_off else {}


def read_otlp_option(variables: Mapping[str, str], option: str) -> str | None:
    """An option of the exporter, such as ``ENDPOINT``: the one for traces, or else the one for all signals."""
    return variables.get(f"OTEL_EXPORTER_OTLP_TRACES_{option}") or variables.get(f"OTEL_EXPORTER_OTLP_{option}")


def open_span_sender(variables: Mapping[str, str], service: str) -> SpanSender | None:
    """A sender as the variables describe it. Wrong variables are logged and give None: they must stop no replay."""
    if not variables:
        return None
    from sluice.observability.trace_sender import SpanSender

    try:
        return SpanSender(variables, service)
    except (ValueError, RuntimeError, OSError) as error:
        _LOG.error("no traces are sent, because the OTEL_ variables are invalid: %s", error)
        return None
