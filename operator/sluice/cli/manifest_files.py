"""Reads other people's manifests: YAML or JSON, from a file, a folder or standard input."""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

import yaml

from sluice.cli.text_files import decode_text
from sluice.plan.importing.from_strimzi import RENDER_FIRST

_SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})
_TEMPLATE: Final = "it is a template"


class _ManifestLoader(yaml.SafeLoader):
    """Takes a plain ``=`` for text, as Kubernetes does."""


_ManifestLoader.add_constructor("tag:yaml.org,2002:value", lambda _, node: node.value)


class _KubectlLoader(_ManifestLoader):
    """Reads plain values as kubectl does: ``y`` is true, ``1e3`` a number, and dates and ``1:30`` are text."""

    def resolve(self, kind: Any, value: Any, implicit: Any) -> Any:
        tag = super().resolve(kind, value, implicit)  # type: ignore[no-untyped-call]
        if kind is not yaml.ScalarNode or not implicit[0]:
            return tag
        if ":" in value or tag.endswith("timestamp"):
            return self.DEFAULT_SCALAR_TAG
        if re.fullmatch(r"[-+]?[0-9]+(\.[0-9]*)?[eE][-+]?[0-9]{1,2}", value):
            return "tag:yaml.org,2002:float"
        return "tag:yaml.org,2002:bool" if value in ("y", "Y", "n", "N") else tag


_KubectlLoader.bool_values = {**yaml.SafeLoader.bool_values, "y": True, "n": False}


@dataclass(frozen=True)
class DocumentPlace:
    """The place of a document or of its part. ``path`` begins with the document's number in the file's ``text``."""

    file: str
    text: str
    path: tuple[str | int, ...]

    def enter(self, step: str | int) -> DocumentPlace:
        """The place of a field or an item."""
        return replace(self, path=(*self.path, step))

    def find_line(self, path: tuple[str | int, ...]) -> int | None:
        """The line of a field, or of the nearest one around it; None in JSON values in a row."""
        node, line = _compose(self.text), None
        for step in (*self.path, *path):
            if isinstance(node, yaml.MappingNode):
                parts = {key.value: (key, value) for key, value in node.value}
            else:
                parts = {at: (item, item) for at, item in enumerate(node.value) if isinstance(item, yaml.Node)}
            if step not in parts:
                break
            line, node = parts[step][0].start_mark.line + 1, parts[step][1]
        return line


@lru_cache(4)
def _compose(text: str) -> yaml.Node:
    try:
        return yaml.SequenceNode("", list(yaml.compose_all(text.replace("\t", " "), yaml.SafeLoader)))
    except yaml.YAMLError:
        return yaml.SequenceNode("", [])


@dataclass
class ManifestFiles:
    """The documents read from manifest files, a message for each unreadable file, and notes on skipped files."""

    documents: list[Any] = field(default_factory=list)
    unread: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    places: list[DocumentPlace] = field(default_factory=list)
    """One for each document."""
    patches: set[Path] = field(default_factory=set)
    """The files that a kustomization in the folder names as patches."""
    patched_kinds: dict[Path, set[str]] = field(default_factory=dict)
    """The kinds that each kustomization names, as it does for the targets of its patches and replacements."""
    malformed: set[str] = field(default_factory=set)
    """Those of the messages in ``unread`` that only an edit of the file ends."""


def read_manifests(source: str, kinds: Collection[str], *, to_check: bool = False) -> ManifestFiles:
    """Read a file, standard input (``-``), or those files in a folder and below it that mention one of these kinds.

    ``to_check``: the manifests are checked, not converted, so values get the types that kubectl gives them.
    """
    found, path, verb = ManifestFiles(), Path(source), "check" if to_check else "convert"
    is_folder = source != "-" and path.is_dir()
    for file in _list_files(path, found, verb) if is_folder else [path]:
        if is_folder and file.stem.lower() == "kustomization":
            found.patches.update(_list_patches(file))
            with suppress(OSError, ValueError):  # its note says that it isn't used
                found.patched_kinds[file] = set(re.findall(r"\bkind\W+(\w+)", decode_text(file.read_bytes())))
            found.notes.append(
                f"{file} isn't applied. For its patches and namespace, {verb} kubectl kustomize's output"
            )
            continue
        try:
            data = sys.stdin.buffer.read() if source == "-" else file.read_bytes()
            letters = data.replace(b"\0", b"").lower()
            if is_folder and not any(kind.lower().encode() in letters for kind in kinds):
                continue
            if is_folder and file.suffix.lower() not in _SUFFIXES:
                found.notes.append(
                    f"{file} is skipped, since its name ends with {file.suffix}. If it is a template, {verb} its"
                    " rendered output"
                )
            else:
                documents = _parse(text := decode_text(data), kinds, to_check=to_check)
                found.documents += documents
                found.places += [DocumentPlace(str(file), text, (at,)) for at in range(len(documents))]
        except (OSError, ValueError) as error:
            why = error.strerror if isinstance(error, OSError) else error
            found.unread.append(f"{'the input' if source == '-' else file} can't be read: {why}")
            if isinstance(error, ValueError) and not str(error).startswith(_TEMPLATE):
                found.malformed.add(found.unread[-1])
    return found


def _list_patches(kustomization: Path) -> Iterator[Path]:
    with suppress(OSError, ValueError, yaml.YAMLError, AttributeError, TypeError):  # its note says that it isn't used
        fields = yaml.safe_load(decode_text(kustomization.read_bytes()))
        for patch in (*(fields.get("patches") or ()), *(fields.get("patchesStrategicMerge") or ())):
            yield (kustomization.parent / (patch if isinstance(patch, str) else patch.get("path", ""))).resolve()


def _list_files(folder: Path, found: ManifestFiles, verb: str) -> list[Path]:
    """Manifests and templates (``topic.yaml.j2``) below a folder, but no hidden ones. Skips are noted in ``found``."""

    def note_unread(error: OSError) -> None:
        found.unread.append(f"{error.filename} can't be read: {error.strerror}")

    files: list[Path] = []
    for parent, folders, names in os.walk(folder, onerror=note_unread):
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        links = (path for name in folders if (path := Path(parent, name)).is_symlink())
        found.notes += [
            f"{link} is skipped, since it is a link to a folder. {verb.title()} it separately" for link in links
        ]
        files += (Path(parent, name) for name in names if not name.startswith("."))
    return sorted(
        file for file in files if file.name == "Kustomization" or _SUFFIXES & set(map(str.lower, file.suffixes))
    )


def _parse(text: str, kinds: Collection[str], *, to_check: bool) -> list[Any]:
    try:
        return list(_parse_json(text))
    except json.JSONDecodeError:
        pass  # YAML is next, and its errors name line and cause
    try:
        return list(_parse_yaml(_KubectlLoader(text) if to_check else _ManifestLoader(text), kinds))
    except yaml.YAMLError as error:
        if "{{" in text:
            advice = RENDER_FIRST.replace("convert", "check") if to_check else RENDER_FIRST
            raise ValueError(f"{_TEMPLATE}. {advice}") from None
        mark, problem = getattr(error, "problem_mark", None), getattr(error, "problem", None)
        where = f"line {mark.line + 1} isn't YAML: {problem}" if mark else " ".join(str(error).split())
        raise ValueError(where) from None


def _parse_json(text: str) -> Iterator[Any]:
    """One value, or several in a row, as jq prints them."""
    decoder, rest = json.JSONDecoder(object_pairs_hook=_build_object), text.strip()
    while rest:
        value, end = decoder.raw_decode(rest)
        yield value
        rest = rest[end:].lstrip()


def _build_object(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    fields = dict(pairs)
    for key, value in pairs:
        if fields[key] is not value and fields[key] != value:
            raise ValueError(f"an object has the field {key} twice, with different values: remove one")
    return fields


def _parse_yaml(loader: _ManifestLoader, kinds: Collection[str]) -> Iterator[Any]:
    while loader.check_node() and (node := loader.get_node()) is not None:
        nodes = _list_nodes(node)
        if any(isinstance(child, yaml.ScalarNode) and child.value in kinds for child in nodes):
            for child in nodes:
                _check_keys(child)
        yield loader.construct_document(node)


def _list_nodes(root: yaml.Node) -> list[yaml.Node]:
    nodes, seen = [root], {root}
    for node in nodes:
        if not isinstance(node, yaml.ScalarNode):
            parts = [entry[1] if isinstance(node, yaml.MappingNode) else entry for entry in node.value]
            nodes += [part for part in parts if part not in seen]
            seen.update(parts)
    return nodes


def _check_keys(node: yaml.Node) -> None:
    """Refuse a mapping that has a key twice with different values. PyYAML would silently keep the last."""
    values: dict[str, yaml.Node] = {}
    for key, value in node.value if isinstance(node, yaml.MappingNode) else ():
        if isinstance(key, yaml.ScalarNode) and values.setdefault(key.value, value).value != value.value:
            raise ValueError(
                f"line {key.start_mark.line + 1} has the field {key.value} a second time: remove one, or put ---"
                " between two objects"
            )
