"""Mark quotations from Kafka records in messages, and redact them where record contents must not appear.

A quotation stands between two marks, so that it can be found in a condition, a log, or a worker's termination message.
They look like quotation marks, but nobody types the first one.
"""

import re
from collections.abc import Collection, Mapping
from typing import Any, Final

REDACTED: Final = "(redacted)"
_OPEN: Final = "\u201f"
_CLOSE: Final = "\u201d"
_QUOTED: Final = re.compile(rf"(?:{_OPEN}|\\+u201f).*?(?:{_CLOSE}|\\+u201d|$)", re.MULTILINE)
"""Also as JSON escapes it, and without its end, where a text was cut."""


def quote_record_text(text: str) -> str:
    """Wrap text from a Kafka record in the marks by which `strip_record_text` finds it."""
    inner = text.replace(_OPEN, '"').replace(_CLOSE, '"')
    return f"{_OPEN}{''.join(char if char.isprintable() else ' ' for char in inner)}{_CLOSE}"


def strip_record_text(text: str) -> str:
    """Replace all quotations from Kafka records in a text with `REDACTED`."""
    # Workers import this module only to quote, and start faster without the API's models.
    from sluice.plan.released_messages import replace_unmarked_records

    return replace_unmarked_records(_QUOTED.sub(REDACTED, text), REDACTED)


def redact_record_texts(part: Mapping[str, Any], texts: Collection[str]) -> dict[str, Any]:
    """Copy a part of a status, with the fields named in ``texts`` and all other quotations from records redacted."""
    shown = [name for name in texts if part.get(name)]
    cleaned = {name: strip_record_text(value) if isinstance(value, str) else value for name, value in part.items()}
    cleaned |= {name: REDACTED if isinstance(part[name], str) else [REDACTED] for name in shown}
    # Without a mark, a reason that comes with the record may quote it.
    if shown and isinstance(reason := part.get("reason"), str) and _OPEN not in reason:
        cleaned["reason"] = REDACTED
    return cleaned
