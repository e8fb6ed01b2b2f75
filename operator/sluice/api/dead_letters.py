"""Headers of dead letters that the workers, the operator and the commands all need to know."""

import re
from typing import Final

REASON_HEADER: Final = "sluice-dead-letter-reason"
SOURCE_HEADER: Final = "sluice-dead-letter-source"
JOB_HEADER: Final = "sluice-dead-letter-job"

CLOUD_STREAM_HEADERS: Final = (
    "x-original-topic",
    "x-original-partition",
    "x-original-offset",
    "x-original-timestamp",
    "x-original-timestamp-type",
    "x-exception-fqcn",
    "x-exception-message",
    "x-exception-stacktrace",
)
"""The headers of Spring Cloud Stream. They are listed in full, since applications use names like x-original-url."""
# The causes of suppressed exceptions are indented, so they don't match.
_CAUSE: Final = re.compile(rb"^Caused by: ([\w$]+(?:\.[\w$]+)+)(?=[:\r\n]|\Z)", re.MULTILINE)


def find_root_cause(stack_trace: bytes | None) -> bytes | None:
    """The class of the innermost cause in the header with a Java stack trace; None if it has no cause.

    Spring Cloud Stream has no header for the cause, and the class that it reports is nearly always its own wrapper.
    """
    causes: list[bytes] = _CAUSE.findall(stack_trace or b"")
    return causes[-1] if causes else None
