"""Implementation of ``sluice import``. The operator takes the inventory, so a kubeconfig is enough."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, Cluster, key_of
from sluice.cli.inventory import request_inventory
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.manifest_files import note_overlooked_files, read_manifests
from sluice.cli.printing import format_documents, print_note
from sluice.cli.strimzi_files import set_aside_unrelated_files
from sluice.kube.client import Kube
from sluice.plan.admission.manifest_check import CheckLevel, ManifestChange, store_manifest
from sluice.plan.importing.conversion import NAMED_BY, Conversion
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.importing.from_strimzi import convert_strimzi
from sluice.plan.importing.strimzi_cluster.repository import convert_repository
from sluice.plan.importing.strimzi_cluster.selection import FILE_CLUES, REPOSITORY_KINDS
from sluice.plan.importing.strimzi_fields import UnconvertibleError
from sluice.plan.importing.strimzi_objects import STRIMZI_KINDS
from sluice.plan.text import format_count, name_items

_CLUSTER: Final = "MessagingCluster"


def run_import(name: str, folder: Path | None, namespace: str | None, context: str | None) -> int:
    """Write manifests of a cluster's topics, users and groups; return exit code 1 if any is left out."""
    return _write(_import(name, namespace, context), folder)


def run_strimzi(
    cluster: str,
    source: str,
    folder: Path | None,
    namespace: str | None,
    strimzi_cluster: str | None = None,
    home: str | None = None,
) -> int:
    """Convert Strimzi's KafkaTopics and KafkaUsers to manifests; return exit code 1 if anything is left out."""
    files = read_manifests(source, STRIMZI_KINDS)
    unrelated = set_aside_unrelated_files(files, STRIMZI_KINDS)
    result = convert_strimzi(files.documents, cluster, namespace, strimzi_cluster, home)
    if not (result.manifests or result.left_out or result.skipped):
        nothing = (
            f"found nothing to convert: {'the input' if source == '-' else source} contains no KafkaTopic or KafkaUser"
        )
        causes = files.unread or [", only ".join([nothing, *result.ignored])]
        return _print_report([*causes, *files.notes, *unrelated], 1)
    result.left_out[:0] = files.unread
    result.ignored += [*files.notes, *unrelated]
    return _write(result, folder)


def run_strimzi_with_cluster(
    cluster: str,
    source: str,
    folder: Path | None,
    namespace: str | None,
    strimzi_cluster: str | None = None,
    home: str | None = None,
) -> int:
    """Convert a Strimzi cluster with its topics and users; return exit code 1 unless the result is complete."""
    files = read_manifests(source, REPOSITORY_KINDS, clues=FILE_CLUES)
    note_overlooked_files(files, source, REPOSITORY_KINDS)
    unrelated = set_aside_unrelated_files(files, REPOSITORY_KINDS)
    try:
        result = convert_repository(files.documents, cluster, namespace, strimzi_cluster, home)
    except UnconvertibleError as error:
        return _print_report([f"nothing was written: {error}", *files.unread, *files.notes, *unrelated], 1)
    # Each of these files may define a listener or a user.
    result.stops[:0] = [*files.unread, *files.notes]
    result.ignored += unrelated
    result.rejections += _list_rejections(result.manifests)
    return _write(result, folder)


def _list_rejections(manifests: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """The errors that ``check`` would report, which include the missing confirmations."""
    valid = {}
    findings = []
    for manifest in manifests:
        body, faults = store_manifest({**manifest, "metadata": {"namespace": "default", **manifest["metadata"]}})
        findings += [(key_of(body), fault) for fault in faults]
        if not any(fault.level is CheckLevel.ERROR for fault in faults):
            valid[key_of(body)] = body
    change = ManifestChange(valid, {}, {}, datetime.now(UTC))
    findings += [(key, finding) for key in valid for finding in change.check_object(key)]
    for key, finding in findings:
        if finding.level is CheckLevel.ERROR:
            yield f"{key.kind} {key.name}: {finding.message}"


@with_kubernetes
async def _import(kube: Kube, name: str, namespace: str) -> Conversion:
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    inventory = await request_inventory(kube, cluster)
    present = [body for kind in NAMED_BY for body in await kube.list(API_VERSION, kind, namespace)]
    return Importer(inventory, name, namespace, present).run()


def _write(result: Conversion, folder: Path | None) -> int:
    if folder is None:
        typer.echo(format_documents(result.manifests).encode(), nl=False)  # kubectl reads UTF-8, whatever the locale is
        where = ""
    else:
        try:
            _write_files(result.manifests, folder)
        except OSError as error:
            return print_note(f"the manifests can't be written: {error}", 1)
        where = f" to {folder}"
    return _print_report(import_report_lines(result, where), 0 if result.is_complete else 1)


def _print_report(lines: Sequence[str], code: int) -> int:
    """Print lines that may quote other people's files, so that none can act on the terminal or pass for two lines."""
    for line in lines:
        print_note(line)
    return code


def _write_files(manifests: Sequence[Mapping[str, Any]], folder: Path) -> None:
    """Write a file for each kind. Write none if any of the files exists, since somebody may have edited it.

    Raises:
        OSError: a file exists, or can't be written.
    """
    files = {}
    for kind in (_CLUSTER, *NAMED_BY):
        bodies = [body for body in manifests if body["kind"] == kind]
        if bodies:
            files[folder / f"{KINDS[kind].plural}.yaml"] = format_documents(bodies)
    if found := [str(file) for file in files if file.exists()]:
        raise FileExistsError(
            f"{name_items('file', found, 'exist')} already. Choose a different directory, or delete the existing files"
        )
    folder.mkdir(parents=True, exist_ok=True)
    for file, text in files.items():
        file.write_text(text, encoding="utf-8")


def import_report_lines(result: Conversion, where: str) -> list[str]:
    """Report of an import: objects written, objects left out and why, and resources that no object declares."""
    kinds = [body["kind"] for body in result.manifests]
    counted = [_CLUSTER, *NAMED_BY] if _CLUSTER in kinds else list(NAMED_BY)
    return [
        *_format_section("would stop a client", result.stops),
        *_format_section("would stop a client, unless you handle it during the move", result.precautions),
        *_format_section("to confirm or correct before you apply", result.rejections),
        f"written{where}: " + ", ".join(format_count(kinds.count(kind), kind) for kind in counted),
        *_format_section("not written", result.left_out),
        *_format_section(
            "written for the cluster's namespace, although the name belongs to a tenant", result.of_tenants
        ),
        *_format_section("written with differences", result.notes),
        *_format_section("left unchanged in Kafka, without a manifest", result.undeclared),
        *_format_section("skipped, because no new object is needed", result.skipped),
        *_format_section("ignored", result.ignored),
    ]


def _format_section(title: str, entries: Sequence[str]) -> list[str]:
    return [f"{title}:", *(f"  {line}" for line in entries)] if entries else []
