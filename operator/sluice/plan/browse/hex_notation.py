"""Bytes as ``topic tail`` shows them, and as ``--hex`` takes them: ``0x00ff``."""

import re
from typing import Final

_HEX: Final = re.compile(r"0x(?:[0-9a-fA-F]{2})+")


def format_hex(data: bytes) -> str:
    """Bytes in the notation."""
    return f"0x{data.hex()}"


def looks_like_hex(word: str) -> bool:
    """Whether a word is valid in the notation. It may still be meant as text, such as the address of a wallet."""
    return bool(_HEX.fullmatch(word))


def parse_word(word: str, *, is_hex: bool) -> bytes:
    """The bytes of a word: its UTF-8, unless ``is_hex`` is set and it begins with ``0x``. Raises ValueError."""
    if not is_hex or not word.startswith("0x"):
        return word.encode()
    if word != "0x" and not looks_like_hex(word):
        raise ValueError(f"{word[:40]} isn't valid with --hex: write two hexadecimal digits for each byte")
    return bytes.fromhex(word[2:])
