"""Decodes text files in UTF-8, UTF-16 or UTF-32, with or without a byte-order mark."""

import json


def decode_text(data: bytes) -> str:
    """The text of a file in UTF-8, UTF-16 (as PowerShell writes it) or UTF-32, with or without a byte-order mark.

    Raises:
        ValueError: it has another encoding.
    """
    try:
        return data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} isn't text in UTF-8: save the file in UTF-8") from None
