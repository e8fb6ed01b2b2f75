"""Read one YAML document as kubectl does.

kubectl's parser is a port of libyaml, so libyaml's events are used here. PyYAML's own scanner refuses tabs that both
accept, and its loaders treat merges, anchors and keys differently.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

import yaml

from sluice.cli.kubectl_scalars import TAG_PREFIX, convert_key, convert_number, resolve_scalar

_MOST_ALIASED: Final = 400_000
"""Values that a document may get through aliases. kubectl also refuses a document that is nearly all aliases."""


class ReadingRemark(NamedTuple):
    """Something that kubectl accepts, though it then applies less than the file says, or something else."""

    line: int
    message: str
    is_error: bool = False


@dataclass(eq=False)
class YamlNode:
    """A node with the event that begins it. ``children``: the items, the keys and values in turn, or an alias' node."""

    event: Any
    line: int
    children: list[YamlNode] = field(default_factory=list)

    def list_pairs(self) -> list[tuple[YamlNode, YamlNode]]:
        """The keys and values of a mapping; none for other nodes."""
        is_mapping = isinstance(self.event, yaml.MappingStartEvent)
        return list(zip(self.children[::2], self.children[1::2], strict=True)) if is_mapping else []

    def follow_alias(self) -> YamlNode:
        """The node that an alias stands for, or else this node."""
        return self.children[0] if isinstance(self.event, yaml.AliasEvent) else self


class YamlDocument:
    """The first document of a text that begins in ``first_line`` of its file. Raises a ValueError that names a line.

    Attributes:
        root: None if the text has only comments.
    """

    def __init__(self, text: str, first_line: int) -> None:
        self._text = text.removeprefix("\ufeff")
        self._first_line = first_line
        self._anchors: dict[str, YamlNode] = {}
        self._values = self._aliased = 0
        self._bad_key_line: int | None = None
        self.remarks: list[ReadingRemark] = []
        self.root = self._parse()

    def _parse(self) -> YamlNode | None:
        """Parse the text, and return its root node. Raise a ValueError with the line if kubectl would reject it.

        libyaml rejects an escaped single quote that kubectl accepts. So each such backslash is removed, and the text is
        parsed again.
        """
        if (at := self._text.find("\n\ufeff")) >= 0:  # as in files that were joined; kubectl takes it for a letter
            line = self._first_line + self._text.count("\n", 0, at + 1)
            raise ValueError(f"line {line} begins with a byte-order mark: remove it")
        while True:
            try:
                return self._parse_first(yaml.parse(self._text, yaml.CSafeLoader))
            except yaml.MarkedYAMLError as error:
                mark: Any = error.problem_mark
                if "escape" not in str(error.problem) or not self._text.startswith("\\'", mark.index):
                    raise ValueError(f"line {self._first_line + mark.line} isn't YAML: {error.problem}") from None
                self._text = self._text[: mark.index] + self._text[mark.index + 1 :]  # only kubectl knows this escape
            except yaml.reader.ReaderError as error:
                line = self._first_line + self._text.encode().count(b"\n", 0, error.position)
                raise ValueError(f"line {line} has a control character: remove it") from None
            except RecursionError:
                raise ValueError(f"the document in line {self._first_line} is nested too deeply") from None

    def _parse_first(self, events: Iterator[Any]) -> YamlNode | None:
        next(events)
        if isinstance(next(events), yaml.StreamEndEvent):
            return None
        root = self._compose(next(events), events, in_flow=False)
        end = next(events).end_mark
        if ignored := re.search(r"(?m)^[ \t]*(?!\.\.\.\s)[^#\s]", self._text[end.index :]):
            line = self._first_line + self._text.count("\n", 0, end.index + ignored.end())
            why = "kubectl ignores the text from here to the next ---: correct its indentation, or put --- before it"
            self.remarks.append(ReadingRemark(line, why, is_error=True))
        return root

    def _compose(self, event: Any, events: Iterator[Any], *, in_flow: bool) -> YamlNode:
        """Return the node that starts with ``event``, and take its children from ``events``.

        ``in_flow`` means that the node is inside ``[]`` or ``{}``.
        """
        node = YamlNode(event, self._first_line + event.start_mark.line)
        if isinstance(event, yaml.AliasEvent):
            if event.anchor not in self._anchors:
                raise ValueError(f"line {node.line} has *{event.anchor}, but its document has no such anchor before it")
            node.children.append(self._anchors[event.anchor])
            return node
        self._anchors[event.anchor] = node
        if isinstance(event, yaml.ScalarEvent):
            self._refuse_newer_syntax(node, in_flow=in_flow)
            return node
        while not isinstance(inner := next(events), yaml.CollectionEndEvent):
            node.children.append(self._compose(inner, events, in_flow=bool(event.flow_style)))
        return node

    def _refuse_newer_syntax(self, node: YamlNode, *, in_flow: bool) -> None:
        """Refuse what libyaml has learned since it was ported to Go."""
        event = node.event
        if in_flow and not event.style and "?" in event.value:
            raise ValueError(f"line {node.line} has a ? in a value within [] or {{}}: put the value in quotes")
        if event.style == '"' and "\\/" in re.findall(
            r"\\.", self._text[event.start_mark.index : event.end_mark.index]
        ):
            raise ValueError(f"line {node.line} has the escape \\/, which kubectl doesn't support: write /")

    def build_value(self) -> Any:
        """The document as the JSON that kubectl makes of it."""
        if self.root is None:
            return None
        try:
            value = self._build(self.root, is_aliased=False)
        except RecursionError:
            raise ValueError(f"in the document in line {self.root.line}, an anchor contains itself") from None
        try:
            json.dumps(value, allow_nan=False)
        except TypeError:
            why = "has a key that is empty, null or a very large number: put it in quotes"
            raise ValueError(f"line {self._bad_key_line} {why}") from None
        except ValueError:
            raise ValueError(f"the document in line {self.root.line} has .inf or .nan: put it in quotes") from None
        return value

    def _build(self, node: YamlNode, *, is_aliased: bool) -> Any:
        """Convert a node to its Python value. ``is_aliased`` means that it was reached through an alias.

        Such values are counted, because nested aliases can expand a small document enormously.
        """
        self._values = self._values + 1
        self._aliased = self._aliased + is_aliased
        if self._aliased > _MOST_ALIASED or (self._values > 1000 and self._aliased > 0.99 * self._values):
            raise ValueError(f"the anchor around line {node.line} is referenced by too many aliases")
        if isinstance(node.event, yaml.AliasEvent):
            return self._build(node.follow_alias(), is_aliased=True)
        if isinstance(node.event, yaml.SequenceStartEvent):
            return [self._build(item, is_aliased=is_aliased) for item in node.children]
        if isinstance(node.event, yaml.MappingStartEvent):
            return self._build_mapping(node, is_aliased=is_aliased)
        return convert_number(_read_scalar(node))

    def _build_mapping(self, node: YamlNode, *, is_aliased: bool) -> dict[str, Any]:
        """Convert a mapping to a dict, and add a remark wherever a later entry replaces one of its own fields.

        kubectl applies keys and merges (``<<``) in their order, so a merge replaces the keys above it, unlike in
        standard YAML. A mapping that is reached through an alias gets no remarks, because its anchor already has them.
        """
        mapping: dict[str, Any] = {}
        explicit_keys: set[str] = set()
        for key, value in node.list_pairs():
            is_merge = _is_merge(key.event)
            if is_merge:
                added = self._build_merged(value, is_aliased=is_aliased)
            else:
                added = {self._build_key(key): self._build(value, is_aliased=is_aliased)}
            if not is_aliased:
                replaced = [name for name in added if name in explicit_keys and added[name] != mapping[name]]
                make_remark = _remark_on_merge if is_merge else remark_on_duplicate
                self.remarks.extend(make_remark(key.line, name) for name in replaced)
            mapping |= added
            if not is_merge:
                explicit_keys.update(added)
        return mapping

    def _build_key(self, key: YamlNode) -> Any:
        if not isinstance(key.follow_alias().event, yaml.ScalarEvent):
            raise ValueError(f"line {key.line} has a list or a mapping as a key: put it in quotes")
        if (text := convert_key(_read_scalar(key.follow_alias()))) is not None:
            return text
        # kubectl refuses it only in the conversion to JSON, when a later key may have replaced its mapping.
        self._bad_key_line = self._bad_key_line or key.line
        return key

    def _build_merged(self, value: YamlNode, *, is_aliased: bool) -> dict[str, Any]:
        merged: dict[str, Any] = {}
        for source in reversed(value.children) if isinstance(value.event, yaml.SequenceStartEvent) else [value]:
            if not isinstance(source.follow_alias().event, yaml.MappingStartEvent):
                raise ValueError(f"in line {value.line}, << needs a mapping, or a list of mappings")
            merged |= self._build(source, is_aliased=is_aliased)
        return merged


def _is_merge(key: Any) -> bool:
    return (
        isinstance(key, yaml.ScalarEvent) and key.value == "<<" and (key.implicit[0] or key.tag == f"{TAG_PREFIX}merge")
    )


def _read_scalar(node: YamlNode) -> Any:
    try:
        return resolve_scalar(node.event.value, node.event.tag, is_plain=not node.event.style)
    except ValueError as error:
        raise ValueError(f"in line {node.line}, {error}") from None


def remark_on_duplicate(line: int, name: str) -> ReadingRemark:
    """The remark on a key that a mapping has twice, with different values."""
    why = f"the field {name} appears twice, and kubectl ignores the first value: remove one, or put --- between objects"
    return ReadingRemark(line, why, is_error=True)


def _remark_on_merge(line: int, name: str) -> ReadingRemark:
    return ReadingRemark(line, f"kubectl replaces the field {name} above << with the merged value: move << to the top")
