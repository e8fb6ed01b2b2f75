"""Selection of records by a replay's rules, evaluated for many records at once."""

from collections.abc import Callable
from functools import cache, lru_cache, partial
from itertools import repeat
from typing import Final

import numpy as np
from numpy.typing import NDArray

from sluice.api.replay_marks import COUNT_HEADER, JOB_HEADER
from sluice.cel.regex import compile_regex
from sluice.kafka.records.codec import Ints, Mask
from sluice.kafka.records.columns import RecordColumns
from sluice.kafka.records.headers import Header, header_prefix, read_headers
from sluice.kafka.records.key_hashes import hash_keys
from sluice.worker.selection.record_rules import BytesMatch, HeaderRule, RecordRules

Test = Callable[[bytes], bool]
TestAll = Callable[[bytes, Ints, Ints], Mask]
"""For data, and where values begin and end in it."""

_REMEMBERED: Final = 16_384
"""Keys come again and again, and an expression costs more than looking a key up."""
_WORD: Final = 8
"""Bytes that are compared as one number."""
_FEW_KEYS: Final = 4
"""Up to this many, comparing all records with each key is quicker than looking each record up."""


class RecordMatcher:
    """Compiled rules that select records by their keys and headers."""

    def __init__(self, rules: RecordRules) -> None:
        self._key = _test_all(rules.key) if rules.key is not None else None
        self._share = rules.hash_range
        headers = list(rules.headers)
        if rules.exclude_replayed:
            headers += [HeaderRule(name, absent=True) for name in (JOB_HEADER, COUNT_HEADER)]
        self._headers = [
            (rule, header_prefix(rule.name), _test(rule.value) if rule.value else None) for rule in headers
        ]

    def select(self, columns: RecordColumns, among: Mask) -> Mask:
        """The records of ``among`` that match all key and header rules.

        Raises:
            CorruptBatchError: headers that have to be read are damaged.
        """
        taken = self.by_key(columns, among)
        for rule, begins, test in self._headers:
            taken = _by_header(columns, taken, rule, begins, test)
        return taken

    def by_key(self, columns: RecordColumns, among: Mask) -> Mask:
        """The records of ``among`` that match the key rule and the hash range."""
        taken = among
        if self._key is not None:
            taken = self._by_test(columns, taken, self._key)
        if self._share is not None:
            taken = _by_hash(columns, taken, *self._share)
        return taken

    @staticmethod
    def _by_test(columns: RecordColumns, among: Mask, test: TestAll) -> Mask:
        rows = np.nonzero(among & (columns.key_sizes >= 0))[0]
        begins = columns.keys[rows]
        ends = begins + columns.key_sizes[rows]
        return _only(rows, test(columns.data, begins, ends), len(columns))


@cache
def compile_matcher(rules: RecordRules) -> RecordMatcher:
    """Compile the key and header rules, cached for all partitions."""
    return RecordMatcher(rules)


def _test(match: BytesMatch) -> Test:
    if match.exact:
        return frozenset(value.encode() for value in match.exact).__contains__
    if match.prefix:
        prefixes = tuple(value.encode() for value in match.prefix)
        return lambda value: value.startswith(prefixes)
    if match.regex is None:
        raise ValueError("an empty rule")
    return compile_regex(match.regex)


def _test_all(match: BytesMatch) -> TestAll:
    """A test of many places of the data. It runs in C, but for what remains of expressions."""
    if match.prefix:
        return partial(_begin_with, tuple(value.encode() for value in match.prefix))
    if 0 < len(match.exact) <= _FEW_KEYS:
        return partial(_equal, tuple(value.encode() for value in match.exact))
    test = _test(match)
    if match.regex is not None:
        test = lru_cache(_REMEMBERED)(test)

    def each(data: bytes, begins: Ints, ends: Ints) -> Mask:
        results = map(test, map(data.__getitem__, map(slice, begins.tolist(), ends.tolist(), strict=True)))
        return np.fromiter(results, np.bool_, len(begins))

    return each


def _equal(values: tuple[bytes, ...], data: bytes, begins: Ints, ends: Ints) -> Mask:
    """Mask of values that are one of ``values``. They are compared from their ends, where keys differ most."""
    matches, raw = np.zeros(len(begins), np.bool_), np.frombuffer(data, np.uint8)
    for value in values:
        rows = np.flatnonzero(ends - begins == len(value))
        for at in reversed(range(len(value))):
            if not len(rows := rows[raw[begins[rows] + at] == value[at]]):
                break
        matches[rows] = True
    return matches


def _begin_with(prefixes: tuple[bytes, ...], data: bytes, begins: Ints, ends: Ints) -> Mask:
    """Return the mask of the values ``data[begin:end]`` that start with one of ``prefixes``.

    For speed, each value's first eight bytes are compared as one number. ``startswith`` only decides what remains:
    values near the end of ``data``, and possible matches if a prefix is longer than eight bytes.
    """
    matches = np.zeros(len(begins), np.bool_)
    inside = np.flatnonzero(begins <= len(data) - _WORD)
    undecided = np.ones(len(begins), np.bool_)
    if len(inside):
        # An overlapping view, in which entry i is the eight bytes from position i on.
        words: NDArray[np.uint64] = np.ndarray((len(data) - _WORD + 1,), "<u8", data, strides=(1,))
        first_words, sizes = words[begins[inside]], ends[inside] - begins[inside]
        has_same_start = np.zeros(len(inside), np.bool_)
        for prefix in prefixes:
            start = prefix[:_WORD]
            mask = np.uint64((1 << 8 * len(start)) - 1)
            has_same_start |= (first_words & mask == np.uint64(int.from_bytes(start, "little"))) & (
                sizes >= len(prefix)
            )
        undecided[inside] = has_same_start
        if all(len(prefix) <= _WORD for prefix in prefixes):
            matches[inside] = has_same_start
            undecided[inside] = False
    rest = np.flatnonzero(undecided)
    bounds = begins[rest].tolist(), ends[rest].tolist()
    matches[rest] = np.fromiter(map(data.startswith, repeat(prefixes), *bounds), np.bool_, len(rest))
    return matches


def _only(asked: Ints, hits: Mask, count: int) -> Mask:
    mask = np.zeros(count, np.bool_)
    mask[asked[hits]] = True
    return mask


def _by_header(columns: RecordColumns, among: Mask, rule: HeaderRule, begins: bytes, test: Test | None) -> Mask:
    """Return the records of ``among`` that satisfy a header rule.

    ``begins`` is the header's encoded name, and records that don't contain those bytes aren't parsed. ``test`` checks
    the header's value, and is None if any value matches.
    """
    matches = np.zeros(len(columns), np.bool_)
    data = columns.data
    if begins not in data:  # no record has a header with this name
        return among.copy() if rule.absent else matches
    name = rule.name.encode()
    rows = np.nonzero(among & (columns.counts > 0))[0]
    places = (column[rows].tolist() for column in (columns.headers_at, columns.ends, columns.counts))
    for index, at, end, count in zip(rows.tolist(), *places, strict=True):
        if begins not in data[at:end]:
            continue
        for header in read_headers(data, at, end, count):
            if header.name == name and (test is None or _passes(header, data, test)):
                matches[index] = True
                break
    return among & ~matches if rule.absent else matches


def _passes(header: Header, data: bytes, test: Test) -> bool:
    return not header.null and test(data[header.begin : header.end])


def _by_hash(columns: RecordColumns, among: Mask, start: int, end: int) -> Mask:
    rows = np.nonzero(among & (columns.key_sizes >= 0))[0]
    hashes = hash_keys(columns, rows)
    shares = (hashes.astype(np.uint64) * np.uint64(100)) >> np.uint64(32)
    return _only(rows, (shares >= start) & (shares < end), len(columns))
