"""The log as the operator's process writes it."""

import io
import json
import logging
from contextlib import contextmanager, redirect_stderr

from sluice.observability.logs import configure_logging


@contextmanager
def capture_operator_log(level):
    """Configure logging as the operator does, and yield a function that returns the lines so far, parsed."""
    root = logging.getLogger()
    handlers = list(root.handlers)
    levels = {logger: logger.level for logger in (root, logging.getLogger("sluice"), logging.getLogger("kafka"))}
    stream = io.StringIO()
    with redirect_stderr(stream):
        configure_logging(level)
    try:
        yield lambda: [json.loads(line) for line in stream.getvalue().splitlines()]
    finally:
        root.handlers[:] = handlers
        for logger, previous in levels.items():
            logger.setLevel(previous)
