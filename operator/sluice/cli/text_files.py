"""Reads a client's configuration, and the files that it refers to, such as certificates and tokens."""

from pathlib import Path

from sluice.plan.browse.text_decoding import decode_text


def read_named_file(path: Path | str) -> str:
    """The text of a file. Raises an OSError, or a ValueError whose message includes the path."""
    try:
        return decode_text(Path(path).read_bytes())
    except ValueError as error:
        raise ValueError(f"in {path}, {error}") from None
