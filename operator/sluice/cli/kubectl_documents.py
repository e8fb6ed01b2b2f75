"""The reader of manifests for ``check`` and ``import``: it splits JSON or YAML into documents, and Lists into items."""

import json
import math
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final

from sluice.cli.kubectl_scalars import convert_number
from sluice.cli.kubectl_yaml import (
    LARGEST_DOCUMENT,
    MOST_LEVELS,
    MOST_VALUES,
    DocumentLimitError,
    ReadingRemark,
    YamlCollection,
    YamlDocument,
    YamlNode,
    YamlScalar,
    make_mark_error,
    remark_on_duplicate,
)

_JSON_SPACE: Final = re.compile(r"[ \t\r\n]*")
_SEPARATOR: Final = re.compile(r"^---(.*)\n", re.MULTILINE)
_DIRECTIVE: Final = re.compile(r"(?:[ \t]*(?:#.*)?\n)*+%")

type _NodeParts = dict[str | int, tuple[int, YamlNode]]
"""The line and the node of each field or item of a collection."""


@dataclass
class ManifestDocument:
    """A document's value as kubectl reads it, and its text, which begins in ``first_line`` of the file."""

    value: Any
    text: str
    first_line: int
    remarks: list[ReadingRemark] = field(default_factory=list)
    _parts: dict[YamlCollection, _NodeParts] = field(default_factory=dict, init=False, repr=False, compare=False)

    @cached_property
    def _root(self) -> YamlNode | None:
        try:
            return YamlDocument(self.text, self.first_line).root
        except ValueError:  # JSON that isn't YAML
            return None

    def find_line(self, path: Sequence[str | int]) -> int:
        """The line of a field, or of the nearest one around it."""
        if (node := self._root) is None:
            return self.first_line
        line = node.line
        for step in path:
            if not isinstance(node, YamlCollection):
                break
            if node not in self._parts:  # a List can have thousands of items, each with a finding
                self._parts[node] = _index_parts(node)
            if step not in self._parts[node]:
                break
            line, node = self._parts[node][step]
        return line


def _index_parts(node: YamlCollection) -> _NodeParts:
    if node.is_mapping:
        return {key.text: (key.line, value) for key, value in node.list_pairs() if isinstance(key, YamlScalar)}
    return {at: (item.line, item) for at, item in enumerate(node.children)}


def read_documents(text: str) -> list[ManifestDocument]:
    """The documents of a file, without the empty ones. Raises a ValueError with the line and the cause."""
    chunks = list(_split_yaml(text))
    for chunk, line in chunks:
        if len(chunk.encode()) > LARGEST_DOCUMENT:
            raise DocumentLimitError.for_size(line, f"{LARGEST_DOCUMENT // 2**20} MiB")
    first, _ = chunks[0]
    in_json = _read_json(first) if first.lstrip().startswith(("{", "[")) else None
    documents = in_json or [_read_yaml(first, 1)]
    documents += [_read_yaml(chunk, line) for chunk, line in chunks[1:]]
    return [document for document in documents if document.value is not None]


def _split_yaml(text: str) -> Iterator[tuple[str, int]]:
    """Each document's text and first line. kubectl splits at each line that begins with ``---``, before it parses."""
    text = text.replace("\r\n", "\n").removesuffix("\n") + "\n"
    start = 0
    line = 1
    for separator in _SEPARATOR.finditer(text):
        yield text[start : separator.start()], line
        line += text.count("\n", start, separator.start())
        if separator[1].strip()[:1] not in ("", "#"):
            raise ValueError(f"in line {line}, kubectl allows only a comment after ---: move the rest to a new line")
        # kubectl keeps a separator that ends no document, so a mark after it isn't at the start of the text.
        if separator.start() == start and text.startswith("\ufeff", separator.end()):
            raise make_mark_error(line + 1)
        start = separator.end()
        line += 1
    yield text[start:], line


def _read_yaml(text: str, first_line: int) -> ManifestDocument:
    if directive := _DIRECTIVE.match(text):
        line = first_line + directive[0].count("\n")
        raise ValueError(f"line {line} is a directive, which kubectl can't read: remove it")
    parsed = YamlDocument(text, first_line)
    value = parsed.build_value()
    return ManifestDocument(value, text, first_line, list(parsed.remarks))


def _read_json(text: str) -> list[ManifestDocument] | None:
    """Read consecutive JSON values, as jq prints them. Return None if the text may be YAML, such as ``{a: 1}``.

    Each document gets a remark for each field that appears twice with different values.
    """
    documents: list[ManifestDocument] = []
    repeated: list[str] = []

    def build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
        fields = dict(pairs)
        repeated.extend(name for name, value in pairs if fields[name] is not value and fields[name] != value)
        return fields

    def refuse_constant(word: str) -> None:
        raise json.JSONDecodeError(f"{word} isn't a value", text, start)

    decoder = json.JSONDecoder(
        object_pairs_hook=build_object,
        parse_int=_parse_number,
        parse_float=_parse_number,
        parse_constant=refuse_constant,
    )
    line = 1
    start = _skip_space(text, 0)
    previous_start = 0
    while start < len(text):
        line += text.count("\n", previous_start, start)
        try:
            value, end = decoder.raw_decode(text, start)
        except json.JSONDecodeError as error:
            if not documents or text[start] == "#":
                return None
            if text[start] == "\ufeff":
                raise make_mark_error(line) from None
            raise ValueError(
                f"line {error.lineno} isn't JSON, although the text before it is: {error.msg}. Correct it, or put ---"
                " between the documents"
            ) from None
        except RecursionError:
            raise DocumentLimitError.for_depth(line) from None
        _check_limits(value, line)
        remarks = [remark_on_duplicate(line, name) for name in repeated]
        documents.append(ManifestDocument(value, text[start:end], line, remarks))
        repeated.clear()
        previous_start = start
        start = _skip_space(text, end)
    return documents


def _check_limits(value: Any, line: int) -> None:
    """Apply the limits of YAML documents to the JSON value that starts in ``line``."""
    level = [value]
    count = 1
    for _ in range(MOST_LEVELS + 1):
        mappings = [part for part in level if isinstance(part, dict)]
        collections: list[Collection[Any]] = [part for part in level if isinstance(part, list)]
        collections += [mapping.values() for mapping in mappings]
        if not collections:
            return
        count += sum(map(len, collections)) + sum(map(len, mappings))
        if count > MOST_VALUES:
            raise DocumentLimitError.for_size(line, f"{MOST_VALUES:,} keys and values")
        level = [part for collection in collections for part in collection]
    raise DocumentLimitError.for_depth(line)


def _skip_space(text: str, start: int) -> int:
    found = _JSON_SPACE.match(text, start)
    return found.end() if found else start


def _parse_number(text: str) -> Any:
    if not math.isfinite(float(text)):
        raise ValueError(f"the number {text[:30]} is too large: put it in quotes")
    return convert_number(int(text) if text.lstrip("-").isdigit() else float(text))


def list_items(document: dict[str, Any]) -> list[Any] | None:
    """The objects of a List, which is any document with ``items``; None for a single object.

    Items without ``kind`` and ``apiVersion`` get those that the List stands for, as in the answers of an API server.
    """
    if "items" not in document or not isinstance(items := document["items"] or [], list):
        return None
    implied = {"apiVersion": document.get("apiVersion"), "kind": str(document.get("kind")).removesuffix("List")}
    return [item | implied if isinstance(item, dict) and not any(map(item.get, implied)) else item for item in items]
