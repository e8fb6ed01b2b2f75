"""Structured logging, with one JSON object on each line that also identifies the current reconciliation."""

import contextvars
import json
import logging
import sys
from datetime import UTC, datetime
from typing import Final

reconcile_id: contextvars.ContextVar[str] = contextvars.ContextVar("reconcile_id", default="")
"""Id of the reconciliation that the current task works for. Every log line of the task carries it."""

_EXTRA: Final = ("kind", "namespace", "object", "failures", "identity", "count")
"""Keys that callers may pass as ``extra``: a closed set, so that no secret is logged by accident."""
_QUIET: Final = ("kopf", "aiohttp", "asyncio", "kubernetes")
_KAFKA_LIBRARY: Final = "kafka"


class JsonFormatter(logging.Formatter):
    """Formats log records as JSON, one line each."""

    def format(self, record: logging.LogRecord) -> str:
        """Format a log record as one line of JSON, with the id of the current reconciliation."""
        line: dict[str, object] = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname,
            "logger": record.name,
            "message": record.getMessage(),
        }
        if current := reconcile_id.get():
            line["reconcile"] = current
        for name in _EXTRA:
            value = getattr(record, name, None)
            if value is not None:
                line[name] = value
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line, ensure_ascii=False, default=str)


def configure_logging(level: str) -> None:
    """Write Sluice's log to standard error as JSON. Libraries log from WARNING on, except the Kafka library.

    The Kafka library logs an error for each attempt to reach a broker that restarts, without the cluster's name. Those
    failures also reach Sluice as exceptions, so the library's warnings and errors count as debug lines.
    """
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(JsonFormatter())
    handler.addFilter(_lower_kafka_library_level)
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.INFO)
    logging.getLogger("sluice").setLevel(level)
    for name in _QUIET:
        logging.getLogger(name).setLevel(logging.WARNING)
    # Never below WARNING, because the library's own debug lines contain whole requests, with credentials.
    logging.getLogger(_KAFKA_LIBRARY).setLevel(logging.WARNING if level == "DEBUG" else logging.CRITICAL)


def _lower_kafka_library_level(record: logging.LogRecord) -> bool:
    if record.name.partition(".")[0] == _KAFKA_LIBRARY and record.levelno < logging.CRITICAL:
        record.levelno = logging.DEBUG
        record.levelname = "DEBUG"
    return True
