"""Formats a record's key, its value or a header's value for a line of human-readable output."""

import re
from typing import Final

from sluice.plan.browse.decoding import DataForm, DecodedPart
from sluice.plan.browse.hex_notation import format_hex
from sluice.plan.browse.terminal_escaping import escape_controls, quote_text

_WORD: Final = re.compile(r"(?!0x|null$)[A-Za-z0-9_./:@+-]+")
"""Text that needs no quotes."""
_PLAIN: Final = re.compile(rb"[ -~]*")


def is_plain(raw: bytes) -> bool:
    """Whether bytes can be typed as they are shown. Letters beyond ASCII can look alike."""
    return bool(_PLAIN.fullmatch(raw))


def quote_word(text: str) -> str:
    """The text, with quotes unless it is one plain word."""
    return text if _WORD.fullmatch(text) else quote_text(text)


def format_part(part: DecodedPart) -> str:
    """A part in its notation. A schema's null has its bytes beside it, so that it doesn't look like a tombstone."""
    if part.form is DataForm.TEXT:
        return quote_word(part.data)
    if part.form is DataForm.HEX:
        return f"0x{part.data}"
    if part.data is None and part.raw is not None:
        return f"null ({format_hex(part.raw)})"
    return escape_controls(part.format_for_people())


def format_key(key: DecodedPart) -> str:
    """A key, with its bytes if its text doesn't tell them."""
    if key.raw is None or key.data is None or key.form is DataForm.HEX:
        return format_part(key)
    is_clear = key.form is DataForm.TEXT and is_plain(key.raw)
    return format_part(key) + ("" if is_clear else f" ({format_hex(key.raw)})")
