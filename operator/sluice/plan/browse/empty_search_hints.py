"""Hints about a topic's contents, for a search that found nothing.

The hints quote records, so only users who may read the topic get them.
"""

import json
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final
from uuid import UUID

from sluice.plan.browse.decoding import DataForm, DecodedPart, DecodedRecord
from sluice.plan.browse.hex_notation import format_hex, looks_like_hex
from sluice.plan.browse.record_text import format_key, format_part, quote_word
from sluice.plan.browse.search_range import ResolvedRange
from sluice.plan.browse.search_selection import SearchSelection
from sluice.plan.browse.shell_quoting import join_for_shell
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_ms

_EXAMPLES: Final = 3
_LONGEST_EXAMPLE: Final = 200
_MOST_NAMES: Final = 10


def describe_extent(whole: ResolvedRange, times: Sequence[int]) -> str:
    """The times and offsets of all that a topic has. ``times``: those of its oldest and newest records, if any."""
    subject = "the topic"
    if whole.partitions is not None:
        subject = f"in {name_items('partition', [str(number) for number in whole.partitions])}, the topic"
    filled = [span for span in whole.spans if span.start < span.end]
    if not filled:
        return f"{subject} has no records{' any more' if any(span.start for span in whole.spans) else ''}"
    offsets = f"offsets {min(span.start for span in filled):,} to {max(span.end for span in filled) - 1:,}"
    if not times:
        return f"{subject} has {offsets}, and no record with a timestamp"
    return f"{subject} has records from {format_ms(min(times))} to {format_ms(max(times))}, at {offsets}"


def describe_sample(selection: SearchSelection, sample: Sequence[DecodedRecord]) -> Iterator[str]:
    """Yield hints for a search that found nothing, from a ``sample`` of the topic's recent records.

    For the keys, headers and values that the search filters on, the hints show examples and suggest corrections.
    """
    if not sample:
        return
    among = f"among {format_count(len(sample), 'recent record')}"
    if selection.keys or selection.key_prefixes or selection.key_regex or selection.key_share:
        yield _describe_keys(selection, sample, among)
    for header in selection.headers:
        yield _describe_header(header, selection, sample, among)
    if selection.text or selection.where:
        yield _describe_value(sample, among)
        if selection.text and not selection.hex and (hint := _describe_text_elsewhere(selection.text, sample)):
            yield hint
        if looks_like_hex(selection.text or "") and not selection.hex:
            yield f"--text {selection.text} was compared as text: add --hex for these bytes"


def _describe_keys(selection: SearchSelection, sample: Sequence[DecodedRecord], among: str) -> str:
    """A hint with some of the sample's keys, and perhaps a correction. ``among`` is a phrase for the sample."""
    keys = [record.key for record in sample]
    examples = _list_examples([format_key(key) for key in keys if key.raw is not None])
    if not examples:
        return f"there is no key {among}: --where 'key == null' finds records without one"
    text_words = [word for word in (*selection.keys, *selection.key_prefixes) if not selection.is_bytes(word)]
    return f"keys look like {examples}{_suggest('--key', text_words, keys)}"


def _describe_value(sample: Sequence[DecodedRecord], among: str) -> str:
    """A hint with the sample's last value, preferably one that fits the schema. ``among`` describes the sample."""
    values = (record.value for record in reversed(sample) if record.value.raw is not None)
    # A value that doesn't fit the schema has a note.
    example = min(values, key=lambda part: part.note is not None, default=None)
    if not example:
        return f"there are only tombstones {among}"
    return f"a value looks like {_cut(format_part(example))}"


def _describe_text_elsewhere(text: str, sample: Sequence[DecodedRecord]) -> str | None:
    """A hint with the expression that finds ``text``, if a header of the sample contains it."""
    for record in reversed(sample):
        for name, part in record.headers:
            if part.form is not DataForm.HEX and text in (part.raw or b"").decode(errors="replace"):
                expression = f'headers[?{_quote_for_cel(name)}].orValue("").contains({_quote_for_cel(text)})'
                return (
                    f"--text searches only values, and header {_cut(quote_word(name))} contains this text. To search "
                    f"that header, use --where {join_for_shell([expression])}"
                )
    return None


def _quote_for_cel(text: str) -> str:
    return json.dumps(text, ensure_ascii=False)


def _describe_header(header: str, selection: SearchSelection, sample: Sequence[DecodedRecord], among: str) -> str:
    """A hint for a ``header`` filter, which is ``name`` or ``name=value``, that found no records.

    If the sample has that header, the hint shows some of its values. Otherwise it lists the sample's headers, and
    suggests one if the filter has the wrong case or separator. ``among`` is a phrase for the sample.
    """
    name, equals, value = header.partition("=")
    sampled_headers = [entry for record in sample for entry in record.headers]
    if parts := [part for other, part in sampled_headers if other == name]:
        examples = _list_examples(list(map(format_part, parts)))
        words = [value] if equals and not selection.is_bytes(value) else []
        return f"header {quote_word(name)} has values such as {examples}{_suggest(name, words, parts)}"
    names = sorted({other for other, _ in sampled_headers})
    if not names:
        return f"there is no header {among}"
    listed = join_some([_cut(quote_word(other)) for other in names], _MOST_NAMES)
    hint = f"there is no header {quote_word(name)} {among}, which have {listed}"
    correction = _correct_header_filter(header, names)
    return hint if correction is None else f"{hint}. Did you mean {correction}?"


def _correct_header_filter(header: str, names: Sequence[str]) -> str | None:
    """Return the corrected filter if ``header`` has one of the ``names`` with the wrong case or separator."""
    typed_name, equals, value = header.partition("=")
    # The longest name comes first, because a name can itself contain a colon or a space.
    for name in sorted(names, key=len, reverse=True):
        if typed_name.casefold().strip() == name.casefold():
            return f"{name}{equals}{value}"
        if header.startswith((f"{name}:", f"{name} ")):
            return f"{name}={header[len(name) :].lstrip(': =')}"
    return None


def _suggest(subject: str, words: Sequence[str], parts: Sequence[DecodedPart]) -> str:
    """Return a sentence that suggests a correction for one of the searched ``words``, or an empty string.

    ``parts`` are the keys or header values of sample records. ``subject`` is --key, or the header's name.
    """
    binary = [part.raw for part in parts if part.form is DataForm.HEX and part.raw]
    for word in words:
        if any(word.encode() == part.raw for part in parts):
            continue
        if suggestion := _suggest_text(subject, word, parts):
            return suggestion
        if binary:
            return _suggest_bytes(word, binary)
        if looks_like_hex(word):
            return ""
    return ""


def _suggest_text(subject: str, word: str, parts: Sequence[DecodedPart]) -> str | None:
    """A further sentence if a word seems to mean null, or one of the sample's strings."""
    if word == "null":
        missing = "key == null" if subject == "--key" else f"null in headersHex[?{subject!r}].orValue([])"
        return f'. To find records in which it is null, use --where "{missing}"'
    text_parts = [part for part in parts if part.form is DataForm.TEXT]
    if any(word == f'"{part.data}"' for part in text_parts):
        return ". The quotes in the output aren't part of the text, so omit them"
    for part in text_parts:
        if _simplify(part.data) == _simplify(word):
            return f". Did you mean {_cut(format_key(part))}?"
    return None


def _suggest_bytes(word: str, binary: Sequence[bytes]) -> str:
    """A further sentence for a word that was compared as text with these ``binary`` keys or header values."""
    if looks_like_hex(word):
        return ". 0x… was compared as text: add --hex for these bytes"
    if meant := _guess_bytes(word, {len(value) for value in binary}):
        return f". Did you mean {format_hex(meant)}?"
    return ". Write bytes as 0x…"


def _guess_bytes(word: str, sizes: set[int]) -> bytes | None:
    """The bytes of a number or a UUID as Java's serializers write them, or of hex without its prefix."""
    if len(sizes) > 1:
        return None
    (size,) = sizes
    if looks_like_hex(f"0x{word}") and len(word) == 2 * size:
        return bytes.fromhex(word)
    with suppress(ValueError, OverflowError):
        if size == 16:
            return UUID(word).bytes
        if size in (2, 4, 8):
            return int(word).to_bytes(size, signed=True)
    return None


def _simplify(text: str) -> str:
    return text.strip("\"' \t\r\n\ufeff").casefold()


def _list_examples(texts: Sequence[str]) -> str:
    return ", ".join(map(_cut, list(dict.fromkeys(reversed(texts)))[:_EXAMPLES]))


def _cut(text: str) -> str:
    return text if len(text) <= _LONGEST_EXAMPLE else f"{text[:_LONGEST_EXAMPLE]}..."
