"""Converts keys and headers from the notation that ``topic tail`` prints to the bytes that the topic contains."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from sluice.plan.browse.decoding import RecordSchemas
from sluice.plan.browse.hex_notation import format_hex, looks_like_hex
from sluice.plan.browse.raw_record import RawRecord
from sluice.plan.browse.record_text import is_plain
from sluice.plan.browse.search_selection import SearchSelection
from sluice.schema.framing import KEY_HEADER
from sluice.schema.record_schema_version_lookup import VersionFinder

_HEX_AS_TEXT: Final = re.compile(rb"0x[0-9a-fA-F]{2}")


def needs_sample(selection: SearchSelection, schemas: RecordSchemas) -> bool:
    """Whether the meaning of a selection depends on what the topic's records look like."""
    values = (header.partition("=")[2] for header in selection.headers)
    may_be_bytes = not selection.hex and any(map(looks_like_hex, (*selection.keys, *selection.key_prefixes, *values)))
    return may_be_bytes or (schemas.key is not None and not all(map(selection.is_bytes, selection.keys)))


def resolve_words(selection: SearchSelection, schemas: RecordSchemas, sample: Sequence[RawRecord]) -> SearchSelection:
    """Rewrite a search's keys and header values as hex where the topic stores bytes rather than the typed text.

    A key with a schema is replaced by its possible encodings. A word such as ``0x1f`` means bytes if the ``sample`` has
    binary data in that place. The selection is returned unchanged if no word stands for bytes. Raise `ValueError` if a
    key doesn't fit the keys' schema.
    """
    binary_keys = schemas.key is not None or are_bytes(record.key for record in sample)
    # `hex` applies to the whole selection, so every word is rewritten. `words` notes whether any of them needs that.
    words = _WordResolver(is_hex=selection.hex)
    keys = []
    for key in selection.keys:
        if schemas.key is None or selection.is_bytes(key):
            keys.append(words.resolve(key, is_binary=binary_keys))
            continue
        # A word that looks like hex may mean those bytes or a value of the schema, so the search looks for both.
        if looks_like_hex(key):
            keys.append(words.resolve(key, is_binary=binary_keys))
        keys += map(format_hex, _encode_key(key, VersionFinder(schemas.key), sample))
        words.has_bytes = True
    prefixes = [words.resolve(prefix, is_binary=binary_keys) for prefix in selection.key_prefixes]
    headers = []
    for header in selection.headers:
        name, equals, value = header.partition("=")
        sampled_values = (data for record in sample for other, data in record.headers if other == name)
        headers.append(name + equals + words.resolve(value, is_binary=are_bytes(sampled_values)))
    text = selection.text and words.resolve(selection.text, is_binary=False)
    if not words.has_bytes:
        return selection
    return replace(selection, keys=keys, key_prefixes=prefixes, headers=headers, text=text, hex=True)


class _WordResolver:
    """Rewrites typed words for a selection with ``hex``. ``has_bytes``: some word needs such a selection."""

    def __init__(self, *, is_hex: bool) -> None:
        self._is_hex = is_hex
        self.has_bytes = is_hex

    def resolve(self, word: str, *, is_binary: bool) -> str:
        """The word with the same meaning under ``hex``. ``is_binary``: the topic contains bytes in that place."""
        if self._is_hex or not word.startswith("0x"):
            return word
        if is_binary and looks_like_hex(word):
            self.has_bytes = True
            return word
        return format_hex(word.encode())  # so that it stays text beside a word that is bytes


def are_bytes(parts: Iterable[bytes | None]) -> bool:
    """Whether some are shown as ``0x…``, and none is a text in that notation."""
    present = [part for part in parts if part]
    return not all(map(is_plain, present)) and not any(map(_HEX_AS_TEXT.match, present))


def _encode_key(key: str, finder: VersionFinder, sample: Sequence[RawRecord]) -> list[bytes]:
    from sluice.plan.browse.encoding import list_encodings

    has_id_in_header = any(name == KEY_HEADER for record in sample for name, _ in record.headers)
    encodings = list_encodings(key, finder, with_bare=has_id_in_header)
    if not encodings and not looks_like_hex(key):
        raise ValueError(
            f"--key {key} doesn't match any version of the {finder.current.text.format} schema of this topic's keys: "
            "write the key as topic tail shows it, in JSON or as 0x…"
        )
    return encodings
