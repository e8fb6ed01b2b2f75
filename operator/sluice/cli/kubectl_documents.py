"""Split a file into documents and objects as kubectl does: its encoding, JSON or YAML, separators, and Lists."""

import codecs
import json
import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final

import yaml

from sluice.cli.kubectl_scalars import convert_number
from sluice.cli.kubectl_yaml import ReadingRemark, YamlDocument, YamlNode, remark_on_duplicate

_JSON_SPACE: Final = re.compile(r"[ \t\r\n]*")


@dataclass
class ManifestDocument:
    """A document's value as kubectl reads it, and its text, which begins in ``first_line`` of the file."""

    value: Any
    text: str
    first_line: int
    remarks: list[ReadingRemark] = field(default_factory=list)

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
            parts: dict[Any, tuple[YamlNode, YamlNode]] = {
                getattr(key.event, "value", None): (key, value) for key, value in node.list_pairs()
            }
            if isinstance(node.event, yaml.SequenceStartEvent):
                parts = {at: (item, item) for at, item in enumerate(node.children)}
            if step not in parts:
                break
            line = parts[step][0].line
            node = parts[step][1].follow_alias()
        return line


def read_documents(data: bytes) -> list[ManifestDocument]:
    """The documents of a file, without the empty ones. Raises a ValueError with the cause if kubectl can't read it."""
    encoding = "utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    text = data.decode(encoding, errors="replace")
    if "\0" in text:
        raise ValueError("kubectl reads only UTF-8, and UTF-16 with a byte-order mark: save the file in UTF-8")
    documents, end = _read_json(text) if text.lstrip().startswith("{") else ([], 0)
    for chunk, line in _split_yaml(text[end:], text.count("\n", 0, end) + 1):
        parsed = YamlDocument(chunk, line)
        documents.append(ManifestDocument(parsed.build_value(), chunk, line, parsed.remarks))
    has_replaced_bytes = "\ufffd" in text and "\ufffd" not in data.decode(encoding, errors="ignore")
    if has_replaced_bytes:
        for document in documents:
            _remark_on_encoding(document)
    return [document for document in documents if document.value is not None]


def _remark_on_encoding(document: ManifestDocument) -> None:
    position = document.text.find("\ufffd")
    if position >= 0:
        line = document.first_line + document.text.count("\n", 0, position)
        why = "this line isn't in UTF-8, so kubectl replaces some of its characters: save the file in UTF-8"
        document.remarks.append(ReadingRemark(line, why))


def _read_json(text: str) -> tuple[list[ManifestDocument], int]:
    """Read consecutive JSON values, as jq prints them. Return them and the position at which YAML may continue.

    As in kubectl, YAML may follow the first value or replace it, but after two values the rest has to be JSON. Each
    document gets a remark for each field that appears twice with different values.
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
    end = 0
    line = 1
    start = _skip_space(text, 0)
    previous_start = 0
    while start < len(text):
        line += text.count("\n", previous_start, start)
        try:
            value, end = decoder.raw_decode(text, start)
        except json.JSONDecodeError as error:
            if len(documents) > 1:
                raise ValueError(
                    f"line {error.lineno} isn't JSON, although the documents before it are: {error.msg}"
                ) from None
            # kubectl goes on in the next line, or at the first character of this one that isn't white space.
            newline = text.find("\n", end, start)
            return documents, newline + 1 if newline >= 0 else start
        except RecursionError:
            raise ValueError(f"the document in line {line} is nested too deeply") from None
        remarks = [remark_on_duplicate(line, name) for name in repeated]
        documents.append(ManifestDocument(value, text[start:end], line, remarks))
        repeated.clear()
        previous_start = start
        start = _skip_space(text, end)
    return documents, len(text)


def _skip_space(text: str, start: int) -> int:
    found = _JSON_SPACE.match(text, start)
    return found.end() if found else start


def _parse_number(text: str) -> Any:
    if not math.isfinite(float(text)):
        raise ValueError(f"the number {text[:30]} is too large: put it in quotes")
    return convert_number(int(text) if text.lstrip("-").isdigit() else float(text))


def _split_yaml(text: str, first_line: int) -> Iterator[tuple[str, int]]:
    """Each document's text and first line. kubectl splits at each line that begins with ``---``, before it parses."""
    lines: list[str] = []
    for number, line in enumerate(text.replace("\r\n", "\n").removesuffix("\n").split("\n"), first_line):
        if line.startswith("---") and line[3:].strip()[:1] not in ("", "#"):
            raise ValueError(f"in line {number}, kubectl allows only a comment after ---: move the rest to a new line")
        if line.startswith("%") and not any(earlier.strip()[:1] not in ("", "#") for earlier in lines):
            raise ValueError(f"line {number} is a directive, which kubectl can't read: remove it")
        if line.startswith("---") and lines:
            yield "".join(lines), first_line
            lines = []
            first_line = number + 1
        else:
            lines.append(f"{line}\n")
    yield "".join(lines), first_line


def list_items(document: dict[str, Any]) -> list[Any] | None:
    """The objects of a List, which is any document with ``items``; None for a single object.

    Items without ``kind`` and ``apiVersion`` get those that the List stands for, as in the answers of an API server.
    """
    if "items" not in document or not isinstance(items := document["items"] or [], list):
        return None
    implied = {"apiVersion": document.get("apiVersion"), "kind": str(document.get("kind")).removesuffix("List")}
    return [item | implied if isinstance(item, dict) and not any(map(item.get, implied)) else item for item in items]
