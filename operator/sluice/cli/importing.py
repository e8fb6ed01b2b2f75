"""Implementation of ``sluice import``. The operator takes the inventory, so a kubeconfig is enough."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import typer

from sluice.api.base import API_VERSION
from sluice.api.objects import KINDS, Cluster
from sluice.cli.inventory import request_inventory
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.manifest_files import read_manifests
from sluice.cli.printing import format_documents
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.plan.importing.conversion import NAMED_BY, Conversion
from sluice.plan.importing.from_kafka import Importer
from sluice.plan.importing.from_strimzi import STRIMZI_KINDS, convert_strimzi
from sluice.plan.text import format_count, name_items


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
    result = convert_strimzi(files.documents, cluster, namespace, strimzi_cluster, home)
    if not (result.manifests or result.left_out or result.skipped):
        nothing = (
            f"found nothing to convert: {'the input' if source == '-' else source} contains no KafkaTopic or KafkaUser"
        )
        causes = files.unread or [", only ".join([nothing, *result.ignored])]
        return print_failure("\n".join([*causes, *files.notes]))
    result.left_out[:0] = files.unread
    result.ignored += files.notes
    return _write(result, folder)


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
            return print_failure(f"the manifests can't be written: {error}")
        where = f" to {folder}"
    typer.echo("\n".join(import_report_lines(result, where)), err=True)
    return 1 if result.left_out else 0


def _write_files(manifests: Sequence[Mapping[str, Any]], folder: Path) -> None:
    """Write a file for each kind. Write none if any of the files exists, since somebody may have edited it.

    Raises:
        OSError: a file exists, or can't be written.
    """
    by_kind = {kind: [body for body in manifests if body["kind"] == kind] for kind in NAMED_BY}
    files = {
        folder / f"{KINDS[kind].plural}.yaml": format_documents(bodies) for kind, bodies in by_kind.items() if bodies
    }
    if there := [str(file) for file in files if file.exists()]:
        raise FileExistsError(
            f"{name_items('file', there, 'exist')} already. Choose a different directory, or delete the existing files"
        )
    folder.mkdir(parents=True, exist_ok=True)
    for file, text in files.items():
        file.write_text(text, encoding="utf-8")


def import_report_lines(result: Conversion, where: str) -> list[str]:
    """Report of an import: objects written, objects left out and why, and resources that no object declares."""
    counts = [(kind, sum(body["kind"] == kind for body in result.manifests)) for kind in NAMED_BY]
    lines = [f"written{where}: " + ", ".join(format_count(count, kind) for kind, count in counts)]
    for title, entries in (
        ("not written", result.left_out),
        ("written for the cluster's namespace, although the name belongs to a tenant", result.of_tenants),
        ("written with differences", result.notes),
        ("left unchanged in Kafka, without a manifest", result.undeclared),
        ("skipped, because no new object is needed", result.skipped),
        ("ignored", result.ignored),
    ):
        if entries:
            lines += [f"{title}:", *(f"  {line}" for line in entries)]
    return lines
