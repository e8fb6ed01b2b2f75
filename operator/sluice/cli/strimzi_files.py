"""Finds out which of the files that ``import`` couldn't use have to do with Strimzi's objects."""

import os
import re
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any, Final

from sluice.cli.manifest_files import (
    ManifestFiles,
    is_kustomization,
    make_searchable,
    may_define_objects,
    only_lists_files,
    parse_kustomization,
)
from sluice.plan.importing.strimzi_objects import STRIMZI_GROUPS
from sluice.plan.text import format_count, join_some

_SOURCES: Final = ("resources", "bases", "components", "generators", "transformers", "helmCharts")
"""The fields of a kustomization from which its objects can come."""
_KAFKA_WORDS: Final = re.compile("kafka|strimzi", re.IGNORECASE)


def set_aside_unrelated_files(files: ManifestFiles, kinds: Collection[str]) -> list[str]:
    """Remove the messages about files that can't affect objects of these kinds. Return one line for all, if any."""
    search = _StrimziSearch(kinds)
    unrelated = {message: path for message, path in files.subjects.items() if not search.affects_objects(path)}
    files.unread = [message for message in files.unread if message not in unrelated]
    files.notes = [message for message in files.notes if message not in unrelated]
    if not unrelated:
        return []
    names = sorted(map(str, unrelated.values()))
    return [
        f"{format_count(len(names), 'file')} with no apparent effect on Strimzi's objects: {join_some(names, 3)}. If"
        " such a file does define or change them, convert the output of helm template or kubectl kustomize"
    ]


class _StrimziSearch:
    """Searches files for Strimzi's objects, and reads each file once. A file that can't be opened may contain some."""

    def __init__(self, kinds: Collection[str]) -> None:
        groups = "|".join(map(re.escape, STRIMZI_GROUPS))
        # Mere references don't match: the label strimzi.io/kind, kind="Kafka" in PromQL, and a Role's API group.
        kind = rf"(?<![\w/])kind\W*(:|\s=)\W*({'|'.join(kinds)})\b"
        self._definition = re.compile(rf"{kind}|({groups})/v\d".encode(), re.IGNORECASE)
        self._visits: dict[Path, tuple[bool, list[Path]]] = {}

    def affects_objects(self, path: Path) -> bool:
        """Whether a file, or a link to a directory, may define or change one of the objects."""
        if is_kustomization(path) and only_lists_files(path):
            return False
        pending = [path]
        seen = {path}
        while pending:
            current = pending.pop()
            if current not in self._visits:
                self._visits[current] = self._visit(current)
            is_found, following = self._visits[current]
            if is_found:
                return True
            pending += [other for other in following if other not in seen]
            seen.update(following)
        return False

    def _visit(self, path: Path) -> tuple[bool, list[Path]]:
        """Whether a path itself may define one of the objects, and the paths that it leads to."""
        try:
            if path.is_dir():
                return False, list(_list_entries(path))
            data = path.read_bytes()
        except OSError:
            return True, []
        if self._definition.search(make_searchable(data)):
            return True, []
        if not is_kustomization(path):
            return False, []
        return _follow_kustomization(path, data)


def _list_entries(directory: Path) -> Iterator[Path]:
    for entry in directory.resolve().iterdir():
        is_directory = entry.is_dir() and entry.name != ".git"
        if is_directory or (entry.is_file() and may_define_objects(entry)):
            yield entry


def _follow_kustomization(file: Path, data: bytes) -> tuple[bool, list[Path]]:
    """Whether a kustomization may load Strimzi's objects from elsewhere, and the local paths that it may load."""
    try:
        sources = _list_sources(parse_kustomization(data))
    except ValueError, AttributeError, TypeError:
        return True, []
    # Its own directory counts too, because the import reads the manifests that the kustomization leaves out.
    local = [file.parent.resolve()]
    for source in sources:
        if os.path.exists(file.parent / source):
            local.append((file.parent / source).resolve())
        elif _KAFKA_WORDS.search(source):  # all that is known of a remote base or a chart is its name
            return True, []
    return False, local


def _list_sources(kustomization: Any) -> list[str]:
    entries = [entry for field in _SOURCES for entry in kustomization.get(field) or ()]
    return [str(entry.get("name") if isinstance(entry, dict) else entry) for entry in entries]
