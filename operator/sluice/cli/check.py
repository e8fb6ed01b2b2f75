"""Implementation of ``sluice check``: it reads manifests, and prints the findings with file and line."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import typer

from sluice.api.base import API_VERSION, GROUP
from sluice.api.body import Body
from sluice.api.objects import KINDS, Key
from sluice.cli.kubectl_documents import list_items
from sluice.cli.manifest_files import DocumentPlace, ManifestFiles, read_manifests
from sluice.cli.printing import INCOMPLETE, format_output
from sluice.cli.usage_errors_and_suggestions import describe_bad_name, fail
from sluice.plan.admission.manifest_check import CheckLevel, ManifestChange, ManifestFinding, store_manifest
from sluice.plan.admission.manifest_size import warn_of_size
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.text import format_count

_MARKS: Final = (API_VERSION, f"{GROUP}/v", "apiVersion: sluice", "clusterRef")
"""A file in a folder is read if it has one of these."""
_RENDER: Final = "render it first, with kubectl kustomize FOLDER | kubectl sluice check -"
_TEMPLATE: Final = "it is a template. Render it first, such as with helm template or envsubst, and check the output"
_ONE_LIST: Final = "kubectl can't apply an array, or a List within a List: make the objects the items of one kind: List"
_PREVIOUS: Final = (
    "to compare with a Git ref, check it out first: git worktree add --detach /tmp/old REF, then --against "
    "/tmp/old/FOLDER"
)


@dataclass(kw_only=True)
class _ManifestSet:
    """The objects of one side of a change. ``places`` has the invalid ones too, ``is_whole``: no file is unread."""

    bodies: dict[Key, Body] = field(default_factory=dict)
    places: dict[Key, DocumentPlace] = field(default_factory=dict)
    findings: list[dict[str, Any]] = field(default_factory=list)
    is_whole: bool = True
    invalid: dict[Key, Body] = field(default_factory=dict)
    faults: set[str] = field(default_factory=set)
    """The messages of the findings that only an edit of the manifests ends."""
    remarks: list[dict[str, Any]] = field(default_factory=list)
    """Findings about applying the files. They don't keep previous manifests from being compared."""

    def remark(self, level: CheckLevel, message: str, file: str, line: int, key: Key | None = None) -> None:
        about = key._asdict() if key else {}
        self.remarks.append({"level": level.value, "file": file, "line": line, **about, "message": message})

    def report(self, finding: ManifestFinding, key: Key | None = None, place: DocumentPlace | None = None) -> None:
        place = place or (self.places[key] if key else None)
        where = {"file": place.file, "line": place.find_line(finding.path)} if place else {}
        about = key._asdict() if key else {}
        self.findings.append({"level": finding.level.value, **where, **about, "message": finding.message})


def run_check(sources: Sequence[str], against: Sequence[str], namespace: str, output: str | None) -> int:
    """Check manifests and their change; return 1 after an error, 3 if the check is incomplete, and otherwise 0."""
    _check_arguments(sources, against)
    new = _read_set(sources, namespace)
    old = _read_set(against, namespace)
    new.findings += new.remarks
    _report_uncompared(new, old)
    _report_empty_sets(new, old, sources, against)
    change = ManifestChange(new.bodies, old.bodies, old.invalid, datetime.now(UTC))
    _check_objects(change, new, old)
    changed = sum(key not in new.bodies or change.is_changed(key) for key in new.places)
    return _print_result(new, changed, output)


def _check_arguments(sources: Sequence[str], against: Sequence[str]) -> None:
    if [*sources, *against].count("-") > 1:
        fail("standard input can be read only once: write the other manifests to a file", 2)
    for source in (*sources, *against):
        if source == "-" or (source and Path(source).exists()):
            continue
        advice = f": {_PREVIOUS}" if source in against else ""
        fail(f"{source!r} isn't a file or directory{advice}", 2)


def _report_uncompared(new: _ManifestSet, old: _ManifestSet) -> None:
    """Add the problems of the previous manifests to the findings of ``new``, because they prevent a comparison."""
    for found in old.findings:
        if found["level"] == CheckLevel.UNCHECKED:
            continue
        # A fault in a previous manifest is only a warning. Otherwise, the change that fixes it would fail the check.
        level = CheckLevel.WARNING if found["message"] in old.faults else CheckLevel.INCOMPLETE
        message = f"not compared with --against: {found['message']}"
        new.findings.append({**found, "level": level.value, "message": message})


def _report_empty_sets(new: _ManifestSet, old: _ManifestSet, sources: Sequence[str], against: Sequence[str]) -> None:
    if not new.places and new.is_whole:
        message = (
            f"found no Sluice objects in {', '.join(sources)}. Specify a directory that contains manifests, or "
            "render the manifests first"
        )
        new.report(ManifestFinding(CheckLevel.ERROR, message))
    elif not old.places and old.is_whole:
        cause = "--against contains no Sluice objects" if against else "--against isn't set"
        message = f"{cause}, so every object is treated as new, and changes aren't checked"
        new.report(ManifestFinding(CheckLevel.UNCHECKED, message))


def _check_objects(change: ManifestChange, new: _ManifestSet, old: _ManifestSet) -> None:
    for key in new.bodies:
        for finding in change.check_object(key):
            new.report(finding, key)
    if not new.is_whole:
        return  # an object that seems to be removed may be in a file that couldn't be read
    for key in old.bodies:
        if key not in new.places:
            for finding in change.check_removal(key):
                new.report(finding, key, old.places[key])


def _print_result(checked: _ManifestSet, changed: int, output: str | None) -> int:
    """Print the findings and their totals, and return the exit code."""
    counts = Counter(found["level"] for found in checked.findings)
    if counts[CheckLevel.ERROR]:
        code = 1
    elif counts[CheckLevel.INCOMPLETE]:
        code = INCOMPLETE
    else:
        code = 0
    if output:
        summary = {
            "passed": code == 0,
            "objects": len(checked.places),
            "changed": changed,
            "findings": checked.findings,
        }
        text = format_output(summary, output)
    else:
        totals = ", ".join(f"{level}: {counts[level]}" for level in CheckLevel)
        objects = f"{format_count(len(checked.places), 'object')}, {changed} new or changed"
        verdict = "Failed" if code else "Passed"
        text = "\n".join([*map(_format_finding, checked.findings), f"{verdict}: {objects} ({totals})"])
    typer.echo(text.encode())
    return code


def _format_finding(found: Body) -> str:
    where = ":".join(str(found[part]) for part in ("file", "line") if found.get(part))
    about = str(Key(found["kind"], found["namespace"], found["name"])) if "kind" in found else ""
    return escape_controls(": ".join(filter(None, (where, found["level"], about, found["message"]))))


def _read_set(sources: Sequence[str], namespace: str) -> _ManifestSet:
    found = _ManifestSet()
    for source in sources:
        files = read_manifests(source, _MARKS, to_check=True)
        _report_files(found, files)
        for document, place in zip(files.documents, files.places, strict=True):
            objects = list(_list_objects(document, place))
            _add_remarks(found, place, [inner for _, inner in objects])
            for body, inner in objects:
                if Path(place.file).resolve() in files.patches:
                    found.report(ManifestFinding(CheckLevel.INCOMPLETE, f"this is a patch: {_RENDER}"), place=inner)
                else:
                    _add_object(found, body, inner, namespace)
    return found


def _report_files(found: _ManifestSet, files: ManifestFiles) -> None:
    """Report the files that patch Sluice objects, couldn't be read, or were skipped."""
    if files.unread:
        found.is_whole = False
    found.faults |= files.malformed
    for file, kinds in files.patched_kinds.items():
        if kinds & KINDS.keys():
            found.report(ManifestFinding(CheckLevel.INCOMPLETE, f"{file} patches Sluice objects: {_RENDER}"))
    for message in files.unread:
        found.report(ManifestFinding(CheckLevel.ERROR, message))
    for message in files.notes:
        found.report(ManifestFinding(CheckLevel.UNCHECKED, message))


def _add_remarks(found: _ManifestSet, place: DocumentPlace, objects: list[DocumentPlace]) -> None:
    """Report where kubectl would apply less than a document says, if that may concern objects of Sluice."""
    if objects or API_VERSION in place.document.text:
        for line, message, is_error in place.document.remarks:
            found.remark(CheckLevel.ERROR if is_error else CheckLevel.WARNING, message, place.file, line)
    if any(inner.path and inner.path[:-1] != ("items",) for inner in objects):
        # An array on standard input may be jq's selection from manifests that are applied in another way.
        level = CheckLevel.WARNING if place.file == "-" else CheckLevel.ERROR
        found.remark(level, _ONE_LIST, place.file, place.find_line(()))


def _list_objects(document: Any, place: DocumentPlace) -> Iterator[tuple[Body, DocumentPlace]]:
    """The objects that are meant for Sluice, also those in Lists and arrays."""
    if isinstance(document, list):
        for at, item in enumerate(document):
            yield from _list_objects(item, place.enter(at))
    elif isinstance(document, dict):
        kind = str(document.get("kind"))
        version = document.get("apiVersion")
        if kind not in KINDS and (items := list_items(document)) is not None:
            yield from _list_objects(items, place.enter("items"))
        elif str(version).lower().startswith("sluice") or (kind in KINDS and "." not in str(version)):
            yield document, place


def _add_object(found: _ManifestSet, body: Body, place: DocumentPlace, namespace: str) -> None:
    """Validate an object, and add it to ``found``: to ``bodies`` if it is valid, and otherwise to ``invalid``."""
    metadata = _complete_metadata(body, namespace, len(found.places))
    key = Key(str(body.get("kind")), str(metadata["namespace"]), str(metadata["name"]))
    problem = _explain_bad_identity(found, body, key)
    found.places.setdefault(key, place)
    completed = {**body, "metadata": metadata}
    if problem:
        stored = body
        errors = [ManifestFinding(CheckLevel.ERROR, problem)]
    else:
        stored, errors = store_manifest(completed)
    for error in errors:
        found.report(error, key, place)
    if errors:
        found.faults |= {error.message for error in errors} - {_TEMPLATE}
        found.invalid[key] = stored
        return
    if warning := warn_of_size(completed):
        found.remark(CheckLevel.WARNING, warning, place.file, place.find_line(()), key)
    found.bodies[key] = stored


def _complete_metadata(body: Body, namespace: str, number: int) -> dict[str, Any]:
    """An object's metadata with a namespace and a name. ``number`` replaces the random part of a generated name."""
    metadata = body["metadata"] if isinstance(body.get("metadata"), dict) else {}
    generated = f"{metadata['generateName']}{number}" if "generateName" in metadata else ""
    return {**metadata, "name": metadata.get("name") or generated, "namespace": metadata.get("namespace") or namespace}


def _explain_bad_identity(found: _ManifestSet, body: Body, key: Key) -> str | None:
    """The problem with an object's kind, namespace or name, if there is one."""
    if key.kind not in KINDS or body.get("apiVersion") != API_VERSION:
        return f"set apiVersion: {API_VERSION}, and set kind to one of {', '.join(KINDS)}"
    if not key.name:
        return "set metadata.name"
    if any("{{" in part or "${" in part for part in key):
        return _TEMPLATE
    if (first := found.places.get(key)) is not None:
        return (
            f"this object is also defined in {first.file}:{first.find_line(())}: remove one, or check each "
            "environment separately"
        )
    return describe_bad_name(key.kind, key.name) or describe_bad_name("Namespace", key.namespace)
