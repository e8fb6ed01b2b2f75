"""Commands that people copy from a message into a shell."""

import re
import shlex
from collections.abc import Iterable
from typing import Final

_ACTIVE_IN_DOUBLE_QUOTES: Final = re.compile(r'["$`\\]|!(?!=)')
"""An exclamation mark starts a history expansion, except in the operator ``!=``."""


def join_for_shell(words: Iterable[str]) -> str:
    """The words as one line, each with the most readable quotes that keep it unchanged."""
    return " ".join(map(_quote, words))


def _quote(word: str) -> str:
    if not word.isprintable():
        return f"$'{''.join(map(_escape, word))}'"
    if "'" in word and not _ACTIVE_IN_DOUBLE_QUOTES.search(word):
        return f'"{word}"'
    return shlex.quote(word)


def _escape(character: str) -> str:
    """Characters that a terminal would act on are written as escapes of their bytes."""
    if character.isprintable() and character not in "\\'":
        return character
    return "".join(f"\\{byte:03o}" for byte in character.encode())
