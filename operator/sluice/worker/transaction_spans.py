"""A span for each of a worker's transactions, in the trace of its replay."""

import json
import logging
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Final

from sluice.observability import tracing
from sluice.observability.tracing import FinishedSpan, ReplayTrace, SpanAttributes
from sluice.plan.replay.position.offset_metadata import Counts

if TYPE_CHECKING:
    from sluice.observability.trace_sender import SpanSender

log = logging.getLogger(__name__)

_COUNTED: Final = ("records", "bytes", "filtered", "invalid")


class TransactionSpans:
    """Sends spans while the mounted credentials have the operator's file for that, which may come and go."""

    def __init__(self, folder: Path, attributes: SpanAttributes) -> None:
        """``folder`` has the credentials for the target cluster. Each span gets the ``attributes``."""
        self._folder = folder
        self._attributes = attributes
        self._text = ""
        self._sender: SpanSender | None = None
        self._trace: ReplayTrace | None = None
        self._before: Counts | None = None

    def begin_session(self) -> None:
        """Count from what the new session finds committed, which may include a transaction in doubt."""
        self._before = None

    def prepare(self, count: Callable[[], Counts]) -> None:
        """Get ready for the next transaction, while none is open. ``count`` sums up what is committed."""
        try:
            self._follow_file()
        except (OSError, ValueError, KeyError, TypeError) as error:
            log.warning("%s can't be read, so spans may be missing: %s", tracing.WORKER_FILE, type(error).__name__)
        if self._sender is not None and self._before is None:
            self._before = count()

    def send_commit(self, began: float, count: Callable[[], Counts]) -> None:
        """Send the span of a transaction that is committed now; ``began`` is a time of the monotonic clock."""
        if self._before is not None:
            now = count()
            added = {f"sluice.{name}": getattr(now, name) - getattr(self._before, name) for name in _COUNTED}
            self._before = now
            self._send(began, added, None)

    def send_failure(self, began: float, error: BaseException) -> None:
        """Send the span of a transaction whose commit wasn't confirmed. It has no counts, since they are unknown."""
        self._send(began, {}, type(error).__name__)

    def close(self) -> None:
        """Send the last spans, in bounded time."""
        if self._sender is not None:
            self._sender.close()

    def _send(self, began: float, counts: SpanAttributes, error: str | None) -> None:
        if self._sender is not None:
            end = time.time()
            start = end - (time.monotonic() - began)
            attributes = {**self._attributes, **counts}
            self._sender.send(
                FinishedSpan(
                    name="transaction", start=start, end=end, attributes=attributes, error=error, trace=self._trace
                )
            )

    def _follow_file(self) -> None:
        try:
            text = (self._folder / tracing.WORKER_FILE).read_text()
        except FileNotFoundError:
            text = ""
        if text == self._text:
            return
        if self._sender is not None:
            self._sender.close(0)
        self._text, self._sender, self._before = text, None, None
        if text:
            described = json.loads(text)
            files = {variable: str(self._folder / name) for variable, name in described["files"].items()}
            self._trace = ReplayTrace(*described["trace"])
            self._sender = tracing.open_span_sender({**described["variables"], **files}, "sluice-worker")
