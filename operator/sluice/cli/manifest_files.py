"""Reads the user's manifests, in YAML or JSON, from a file, a directory or standard input."""

import os
import re
import sys
from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Final

from sluice.cli.kubectl_documents import ManifestDocument, read_documents
from sluice.cli.kubectl_yaml import DocumentLimitError
from sluice.plan.browse.text_decoding import decode_text
from sluice.plan.importing.strimzi_fields import RENDERING

_SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})
_TEMPLATE_SUFFIXES: Final = frozenset(
    {".cue", ".gotmpl", ".j2", ".jsonnet", ".libsonnet", ".tf", ".tftpl", ".tmpl", ".tpl"}
)


@dataclass(frozen=True)
class DocumentPlace:
    """A document in its file, or the part of it that ``path`` leads to."""

    file: str
    document: ManifestDocument
    path: tuple[str | int, ...] = ()

    def enter(self, step: str | int) -> DocumentPlace:
        """The place of a field or an item."""
        return replace(self, path=(*self.path, step))

    def find_line(self, path: tuple[str | int, ...]) -> int:
        """The line of a field, or of the nearest one around it."""
        return self.document.find_line((*self.path, *path))


@dataclass(kw_only=True)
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
    subjects: dict[str, Path] = field(default_factory=dict)
    """For the messages about single entries of a folder that weren't used, the entry."""

    def add_note(self, subject: Path, note: str) -> None:
        """Add a note on an entry of a folder."""
        self.notes.append(note)
        self.subjects[note] = subject


class _TemplateError(ValueError):
    """A file can't be parsed, because it is a template. ``verb``: what the command does with manifests."""

    def __init__(self, verb: str) -> None:
        super().__init__(f"it is a template. {RENDERING}, and {verb} the output")


def read_manifests(
    source: str, kinds: Collection[str], *, to_check: bool = False, clues: Collection[str] = ()
) -> ManifestFiles:
    """Read a file, standard input (``-``), or those files in a folder and below it that mention one of these kinds.

    ``to_check``: the manifests are checked, not converted, so the caller reports the remarks on the documents.
    ``clues``: the texts of which a file has to contain one, if the names of the kinds are too common for that.
    """
    found = ManifestFiles()
    path = Path(source)
    if source == "-":
        with _note_errors(found, "the input"):
            _add_documents(found, path, sys.stdin.buffer.read(), kinds, to_check=to_check)
    elif path.is_dir():
        _read_directory(found, path, kinds, clues or kinds, to_check=to_check)
    else:
        with _note_errors(found, str(path)):
            _add_documents(found, path, path.read_bytes(), kinds, to_check=to_check)
    return found


def _read_directory(
    found: ManifestFiles, directory: Path, kinds: Collection[str], clues: Collection[str], *, to_check: bool
) -> None:
    """Add the documents of the manifests below a directory to ``found``, with notes on the files that are skipped.

    Only files that contain one of the strings in ``clues`` are parsed. The other arguments are as for `read_manifests`.
    """
    verb = "check" if to_check else "convert"
    for file in _list_files(directory, found, verb, with_hidden=to_check):
        if is_kustomization(file):
            _note_kustomization(found, file, verb)
            continue
        with _note_errors(found, str(file), file):
            data = file.read_bytes()
            if not _mentions_any(data, clues):
                continue
            suffix = file.suffix if to_check else file.suffix.lower()
            if suffix in _SUFFIXES:
                _add_documents(found, file, data, kinds, to_check=to_check)
            else:
                found.add_note(
                    file,
                    f"{file} is skipped, because its name ends with {file.suffix}. If it is a template, {verb} its"
                    " rendered output",
                )


def _mentions_any(data: bytes, clues: Collection[str]) -> bool:
    letters = make_searchable(data).lower()
    return any(clue.lower().encode() in letters for clue in clues)


def make_searchable(data: bytes) -> bytes:
    """A file's bytes, in which ASCII words can be found whatever the encoding is.

    Files are selected before they are decoded, so that an unrelated file in a rejected encoding causes no error.
    """
    return data.replace(b"\0", b"")


def _note_kustomization(found: ManifestFiles, file: Path, verb: str) -> None:
    found.patches.update(_list_patches(file))
    with suppress(OSError, ValueError):  # its note says that it isn't used
        found.patched_kinds[file] = set(re.findall(r"\bkind\W+(\w+)", decode_text(file.read_bytes())))
    note = f"{file} isn't applied. To include its patches and namespace, {verb} the output of kubectl kustomize"
    found.add_note(file, note)


def _add_documents(found: ManifestFiles, file: Path, data: bytes, kinds: Collection[str], *, to_check: bool) -> None:
    text = decode_text(data)
    try:
        documents = read_documents(text)
    except ValueError as error:
        if "{{" in text and not isinstance(error, DocumentLimitError):
            raise _TemplateError("check" if to_check else "convert") from None
        raise
    if not to_check:
        _report_remarks(found, file, documents, kinds)
    found.documents += [document.value for document in documents]
    found.places += [DocumentPlace(str(file), document) for document in documents]


def _report_remarks(
    found: ManifestFiles, file: Path, documents: list[ManifestDocument], kinds: Collection[str]
) -> None:
    """Raise a ValueError if a conversion would lose a part of a document with these kinds, and note other remarks."""
    definition = re.compile(rf"\bkind\W+({'|'.join(map(re.escape, kinds))})(List)?\b")
    for document in documents:
        if not (document.remarks and definition.search(document.text)):
            continue
        for line, message, is_error in document.remarks:
            if is_error:
                raise ValueError(f"in line {line}, {message}")
            found.notes.append(f"{file}:{line}: {message}")


@contextmanager
def _note_errors(found: ManifestFiles, name: str, subject: Path | None = None) -> Iterator[None]:
    """Turn an error in reading or parsing a file into a message in ``found``. ``subject``: a folder's file."""
    try:
        yield
    except (OSError, ValueError) as error:
        cause = error.strerror if isinstance(error, OSError) else error
        message = f"{name} can't be read: {cause}"
        found.unread.append(message)
        if subject is not None:
            found.subjects[message] = subject
        if isinstance(error, ValueError) and not isinstance(error, _TemplateError):
            found.malformed.add(message)


def note_overlooked_files(found: ManifestFiles, source: str, kinds: Collection[str]) -> None:
    """Add notes on the hidden files and templates that define one of these kinds, which `read_manifests` skips."""
    if source == "-":
        return
    definition = re.compile(rf"\bkind\W+({'|'.join(kinds)})\b".encode())
    for file in _walk_outside_git(source):
        cause = _explain_skip(file, source)
        if cause is None:
            continue
        try:
            if definition.search(make_searchable(file.read_bytes())):
                found.add_note(file, f"{file} is skipped, because {cause}")
        except OSError as error:
            found.add_note(file, f"{file} can't be read: {error.strerror}")


def _walk_outside_git(source: str) -> Iterator[Path]:
    for parent, folders, names in os.walk(source):
        folders[:] = sorted(name for name in folders if name != ".git")
        for name in sorted(names):
            yield Path(parent, name)


def _explain_skip(file: Path, source: str) -> str | None:
    """The reason that a manifest or a template isn't read. None if the file is read, or is of another type."""
    if _has_manifest_suffix(file):
        is_hidden = any(part.startswith(".") for part in file.relative_to(source).parts)
        return (
            "it or its directory is hidden. If you need it, rename it or convert its directory" if is_hidden else None
        )
    if file.suffix.lower() in _TEMPLATE_SUFFIXES:
        return f"its name ends with {file.suffix}. If it is a template, convert its rendered output"
    return None


def _has_manifest_suffix(file: Path) -> bool:
    """Whether any of a file's suffixes is that of a manifest, as in ``topic.yaml`` and ``topic.yaml.j2``."""
    return any(suffix.lower() in _SUFFIXES for suffix in file.suffixes)


def may_define_objects(file: Path) -> bool:
    """Whether a file has the name of a manifest, a template or a kustomization."""
    return _has_manifest_suffix(file) or file.suffix.lower() in _TEMPLATE_SUFFIXES or is_kustomization(file)


def is_kustomization(file: Path) -> bool:
    """Whether a file has the name of a kustomization."""
    return file.stem.lower() == "kustomization"


def parse_kustomization(data: bytes) -> Any:
    """The fields of a kustomization. Raises a ValueError if it can't be read completely."""
    documents = read_documents(decode_text(data))
    if len(documents) > 1 or any(remark.is_error for document in documents for remark in document.remarks):
        raise ValueError("a kustomization has to be one document, in which each field appears once")
    return documents[0].value if documents else {}


def only_lists_files(kustomization: Path) -> bool:
    """Whether a kustomization lists all manifests beside it, nothing outside its folder, and changes nothing."""
    folder = kustomization.parent.resolve()
    with suppress(OSError, ValueError, AttributeError, TypeError):  # its note says that it isn't used
        fields = parse_kustomization(kustomization.read_bytes())
        listed = {(folder / resource).resolve() for resource in fields.get("resources") or ()}
        beside = {file for file in folder.iterdir() if file.suffix in _SUFFIXES and file.name != kustomization.name}
        is_inside = all(path.exists() and path.is_relative_to(folder) for path in listed)
        return set(fields) <= {"apiVersion", "kind", "resources"} and is_inside and beside <= listed
    return False


def _list_patches(kustomization: Path) -> Iterator[Path]:
    with suppress(OSError, ValueError, AttributeError, TypeError):  # its note says that it isn't used
        fields = parse_kustomization(kustomization.read_bytes())
        for patch in (*(fields.get("patches") or ()), *(fields.get("patchesStrategicMerge") or ())):
            yield (kustomization.parent / (patch if isinstance(patch, str) else patch.get("path", ""))).resolve()


def _list_files(folder: Path, found: ManifestFiles, verb: str, *, with_hidden: bool) -> list[Path]:
    """Manifests and templates (``topic.yaml.j2``) below a folder, but not in hidden folders. ``found`` notes skips.

    ``with_hidden``: also manifests whose own names are hidden, which kubectl applies.
    """

    def note_unread(error: OSError) -> None:
        found.unread.append(f"{error.filename} can't be read: {error.strerror}")

    files: list[Path] = []
    for parent, folders, names in os.walk(folder, onerror=note_unread):
        folders[:] = sorted(name for name in folders if not name.startswith("."))
        for name in folders:
            path = Path(parent, name)
            if path.is_symlink():
                found.add_note(
                    path, f"{path} is skipped, because it is a link to a directory. {verb.title()} it separately"
                )
        for name in names:
            path = Path(parent, name)
            if not name.startswith(".") or (with_hidden and path.suffix in _SUFFIXES):
                files.append(path)
    return sorted(file for file in files if file.name == "Kustomization" or _has_manifest_suffix(file))
