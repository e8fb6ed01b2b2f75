"""Reads one YAML document, with the values that kubectl gives it, and within limits on its size and depth.

kubectl's parser is a port of libyaml, so libyaml's events are used here. PyYAML's own scanner refuses tabs that both
accept, and its loaders treat merges, anchors and keys differently, and have no limits.
"""

import math
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

import yaml

from sluice.cli.kubectl_scalars import TAG_PREFIX, convert_key, convert_number, resolve_scalar

LARGEST_DOCUMENT: Final = 32 * 2**20
MOST_VALUES: Final = 3_000_000
"""Keys count too. A List of usual objects reaches `LARGEST_DOCUMENT` first."""
MOST_LEVELS: Final = 100
"""Twice the depth of large CRDs, and little enough for the recursive functions that process a manifest."""
_MOST_VALUES_PER_CHARACTER: Final = 20
"""Relative to a document's text, because many small documents could otherwise each expand to `MOST_VALUES`."""
_MOST_GROWTH: Final = 100
"""The factor by which aliases may multiply the length of a document's text."""


class DocumentLimitError(ValueError):
    """A document is too large or too deep, whether or not its syntax is valid."""

    @classmethod
    def for_size(cls, line: int, limit: str) -> DocumentLimitError:
        """The error for a document that starts in ``line``, and contains more than ``limit``."""
        return cls(
            f"the document in line {line} contains more than {limit}: split it into several files, or into YAML"
            " documents with --- between them"
        )

    @classmethod
    def for_depth(cls, line: int) -> DocumentLimitError:
        """The error for a document that starts in ``line``, and has too many levels."""
        return cls(f"the document in line {line} is nested too deeply: use at most {MOST_LEVELS} levels")


def make_mark_error(line: int) -> ValueError:
    """The error for a byte-order mark in a place where kubectl doesn't skip it, as in files that were joined."""
    return ValueError(f"line {line} begins with a byte-order mark: remove it")


class ReadingRemark(NamedTuple):
    """Something that kubectl accepts, though it then applies less than the file says, or something else."""

    line: int
    message: str
    is_error: bool = False


@dataclass(eq=False, slots=True)
class YamlScalar:
    """A scalar as it is written. ``is_plain``: it has no quotes, and is no block."""

    line: int
    text: str
    tag: str | None
    is_plain: bool


@dataclass(eq=False, slots=True)
class YamlCollection:
    """A list with its items, or a mapping with its keys and values in turn. An alias is its anchor's node."""

    line: int
    is_mapping: bool
    children: list[YamlNode]
    levels: int

    def list_pairs(self) -> Iterator[tuple[YamlNode, YamlNode]]:
        """The keys and values of a mapping."""
        return zip(self.children[::2], self.children[1::2], strict=True)


type YamlNode = YamlScalar | YamlCollection


@dataclass
class _YamlAnchor:
    """A node, and what each alias of it adds to the document. ``node`` is None until the node is complete."""

    node: YamlNode | None = None
    values: int = 0
    characters: int = 0


class YamlDocument:
    """The first document of a text that begins in ``first_line`` of its file. Raises a ValueError that names a line.

    Attributes:
        root: None if the text has only comments.
        remarks: an ordered set, because each alias repeats the remarks on its anchor.
    """

    def __init__(self, text: str, first_line: int) -> None:
        self._text = text.removeprefix("\ufeff")
        self._first_line = first_line
        self._anchors: dict[str, _YamlAnchor] = {}
        self._values = self._characters = 0
        self.remarks: dict[ReadingRemark, None] = {}
        self.root = self._parse()

    def _parse(self) -> YamlNode | None:
        if (at := self._text.find("\n\ufeff")) >= 0:  # it would become part of a key
            line = self._first_line + self._text.count("\n", 0, at + 1)
            raise make_mark_error(line)
        try:
            return self._parse_first(yaml.parse(self._text, yaml.CSafeLoader))
        except yaml.MarkedYAMLError as error:
            mark: Any = error.problem_mark
            raise ValueError(f"line {self._first_line + mark.line} isn't YAML: {error.problem}") from None
        except yaml.reader.ReaderError as error:
            line = self._first_line + self._text.encode().count(b"\n", 0, error.position)
            raise ValueError(f"line {line} has a control character: remove it") from None

    def _parse_first(self, events: Iterator[Any]) -> YamlNode | None:
        next(events)
        if isinstance(next(events), yaml.StreamEndEvent):
            return None
        root = self._compose(next(events), events, MOST_LEVELS)
        end = next(events).end_mark
        if ignored := re.search(r"(?m)^[ \t]*(?!\.\.\.\s)[^#\s]", self._text[end.index :]):
            line = self._first_line + self._text.count("\n", 0, end.index + ignored.end())
            why = "kubectl ignores the text from here to the next ---: correct its indentation, or put --- before it"
            self.remarks[ReadingRemark(line, why, is_error=True)] = None
        return root

    def _compose(self, event: Any, events: Iterator[Any], levels_left: int) -> YamlNode:
        """Return the node that starts with ``event``, and take its children from ``events``."""
        line = self._first_line + event.start_mark.line
        if isinstance(event, yaml.AliasEvent):
            return self._follow_alias(event.anchor, line, levels_left)
        if event.anchor is None:
            return self._compose_new(event, events, line, levels_left)
        anchor = self._anchors[event.anchor] = _YamlAnchor()
        values, characters = self._values, self._characters
        anchor.node = node = self._compose_new(event, events, line, levels_left)
        anchor.values = self._values - values
        anchor.characters = self._characters - characters
        return node

    def _compose_new(self, event: Any, events: Iterator[Any], line: int, levels_left: int) -> YamlNode:
        self._values += 1
        if self._values > MOST_VALUES:
            raise DocumentLimitError.for_size(self._first_line, f"{MOST_VALUES:,} keys and values")
        if isinstance(event, yaml.ScalarEvent):
            self._characters += len(event.value)
            return YamlScalar(line, event.value, event.tag, is_plain=not event.style)
        if not levels_left:
            raise DocumentLimitError.for_depth(self._first_line)
        children = []
        while not isinstance(inner := next(events), yaml.CollectionEndEvent):
            children.append(self._compose(inner, events, levels_left - 1))
        levels = 1 + max(map(_count_levels, children), default=0)
        return YamlCollection(line, isinstance(event, yaml.MappingStartEvent), children, levels)

    def _follow_alias(self, name: Any, line: int, levels_left: int) -> YamlNode:
        """Return an anchor's node, and count it as if it were written out here, before anything is expanded."""
        anchor = self._anchors.get(name)
        if anchor is None:
            raise ValueError(f"line {line} has *{name}, but its document has no such anchor before it")
        if anchor.node is None:
            raise ValueError(f"in line {line}, an anchor contains itself: remove *{name}")
        if _count_levels(anchor.node) > levels_left:
            raise DocumentLimitError.for_depth(self._first_line)
        self._values += anchor.values
        self._characters += anchor.characters
        most_values = min(MOST_VALUES, _MOST_VALUES_PER_CHARACTER * len(self._text))
        most_characters = min(LARGEST_DOCUMENT, _MOST_GROWTH * len(self._text))
        if self._values > most_values or self._characters > most_characters:
            raise DocumentLimitError(
                f"in line {line}, too many aliases multiply the size of the document: use fewer aliases"
            )
        return anchor.node

    def build_value(self) -> Any:
        """The document as the JSON that kubectl makes of it. No two parts of the result are the same object."""
        return None if self.root is None else self._build(self.root)

    def _build(self, node: YamlNode) -> Any:
        if isinstance(node, YamlCollection):
            return self._build_mapping(node) if node.is_mapping else [self._build(item) for item in node.children]
        value = _read_scalar(node)
        if isinstance(value, float) and not math.isfinite(value):
            raise ValueError(f"line {node.line} has .inf or .nan: put it in quotes")
        return convert_number(value)

    def _build_mapping(self, node: YamlCollection) -> dict[str, Any]:
        """Convert a mapping to a dict, and add a remark wherever a later entry replaces one of its own fields.

        kubectl applies keys and merges (``<<``) in their order, so a merge replaces the keys above it, unlike in
        standard YAML.
        """
        mapping: dict[str, Any] = {}
        explicit_keys: set[str] = set()
        for key, value in node.list_pairs():
            is_merge = _is_merge(key)
            added = self._build_merged(value, key.line) if is_merge else {_build_key(key): self._build(value)}
            make_remark = _remark_on_merge if is_merge else remark_on_duplicate
            for name in added:
                if name in explicit_keys and added[name] != mapping[name]:
                    self.remarks[make_remark(key.line, name)] = None
            mapping |= added
            if not is_merge:
                explicit_keys.update(added)
        return mapping

    def _build_merged(self, value: YamlNode, line: int) -> dict[str, Any]:
        sources: Sequence[YamlNode] = [value]
        if isinstance(value, YamlCollection) and not value.is_mapping:
            sources = value.children
        merged: dict[str, Any] = {}
        for source in reversed(sources):
            if not (isinstance(source, YamlCollection) and source.is_mapping):
                raise ValueError(f"in line {line}, << needs a mapping, or a list of mappings")
            merged |= self._build_mapping(source)
        return merged


def _count_levels(node: YamlNode) -> int:
    return node.levels if isinstance(node, YamlCollection) else 0


def _is_merge(key: YamlNode) -> bool:
    if not isinstance(key, YamlScalar) or key.text != "<<":
        return False
    return key.is_plain if key.tag is None else key.tag in ("!", f"{TAG_PREFIX}merge")


def _build_key(key: YamlNode) -> str:
    if not isinstance(key, YamlScalar):
        raise ValueError(f"line {key.line} has a list or a mapping as a key: put it in quotes")
    if (text := convert_key(_read_scalar(key))) is None:
        raise ValueError(f"line {key.line} has a key that is empty, null or a very large number: put it in quotes")
    return text


def _read_scalar(node: YamlScalar) -> Any:
    try:
        return resolve_scalar(node.text, node.tag, is_plain=node.is_plain)
    except ValueError as error:
        raise ValueError(f"in line {node.line}, {error}") from None


def remark_on_duplicate(line: int, name: str) -> ReadingRemark:
    """The remark on a key that a mapping has twice, with different values."""
    why = f"the field {name} appears twice, and kubectl ignores the first value: remove one, or put --- between objects"
    return ReadingRemark(line, why, is_error=True)


def _remark_on_merge(line: int, name: str) -> ReadingRemark:
    return ReadingRemark(line, f"kubectl replaces the field {name} above << with the merged value: move << to the top")
