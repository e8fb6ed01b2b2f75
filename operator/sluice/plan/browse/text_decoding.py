"""Turns the bytes of users' files and streams into text: UTF-8, or UTF-16 after a byte-order mark."""

from typing import Final

import webencodings

_INVALID: Final = "isn't valid UTF-8, or UTF-16 with a byte-order mark"
_ZERO_BYTE: Final = "contains a zero byte, as UTF-32 and UTF-16 without a byte-order mark do"


class NotTextError(ValueError):
    """Some bytes aren't text. The message continues a sentence whose subject is their line.

    Attributes:
        before: the text that the chunk contains before these bytes.
    """

    def __init__(self, problem: str, before: str) -> None:
        super().__init__(problem)
        self.before = before


class TextDecoder:
    """Decodes a stream, which may be cut into chunks anywhere."""

    def __init__(self) -> None:
        self._decoder = webencodings.IncrementalDecoder(webencodings.UTF8, errors="strict")

    def decode(self, chunk: bytes, *, is_last: bool) -> str:
        """The characters that a chunk completes. Raises NotTextError."""
        try:
            text: str = self._decoder.decode(chunk, is_last)
            if self._decoder.encoding is None and chunk.endswith(b"\n"):
                # The library waits for three bytes, which would delay a short first line. No mark contains a line feed.
                text = self._decoder.decode(b"", final=True)
        except UnicodeDecodeError as error:
            before = error.object[: error.start].decode(error.encoding)
            _reject_zero(before)
            raise NotTextError(_INVALID, before) from None
        _reject_zero(text)
        return text


def _reject_zero(text: str) -> None:
    """UTF-32 and unmarked UTF-16 can pass for valid text, but each of their line breaks then contains a zero."""
    before, zero, _ = text.partition("\0")
    if zero:
        raise NotTextError(_ZERO_BYTE, before) from None


def decode_text(data: bytes) -> str:
    """The text of a complete file. Raises a ValueError with the line, the cause and the solution."""
    try:
        return TextDecoder().decode(data, is_last=True)
    except NotTextError as error:
        line = error.before.count("\n") + 1
        raise ValueError(f"line {line} {error}: save the file in UTF-8") from None
