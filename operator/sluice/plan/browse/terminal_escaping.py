"""Text from Kafka, made harmless for a terminal."""

import json
import re
from typing import Final

_DOUBTFUL: Final = re.compile(r"[^ -~]")


def escape_controls(text: str) -> str:
    """The text with escapes for each character that is invisible, or that a terminal could act on.

    These are JSON's escapes, so one line of JSON keeps its meaning.
    """
    if text.isprintable():
        return text
    return _DOUBTFUL.sub(lambda found: found[0] if found[0].isprintable() else json.dumps(found[0])[1:-1], text)


def quote_text(text: str) -> str:
    """The text as a string of JSON, in which blanks at its ends and invisible characters can be seen."""
    return escape_controls(json.dumps(text, ensure_ascii=False))
