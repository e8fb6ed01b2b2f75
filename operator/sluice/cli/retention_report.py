"""The reports of ``sluice retention``: the operator reads Kafka, so that a kubeconfig is enough."""

import csv
import io
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any, Final

import typer

from sluice.api.base import Model
from sluice.api.objects import Cluster
from sluice.cli.inventory import request_inventory
from sluice.cli.kubernetes import get_resource, list_visible, with_kubernetes
from sluice.cli.printing import format_output, format_table
from sluice.cli.usage_errors_and_suggestions import fail, print_failure
from sluice.kube.client import Kube
from sluice.plan.importing.inventory import RETENTION_ONLY
from sluice.plan.topic.retention_report import ExactRow, RetentionRow, retention_rows
from sluice.plan.topic.shorter_retention_effect import ChangeRow, change_rows, find_below_minimum_retention

_FORMULA: Final = ("=", "+", "-", "@", "\t", "\r")
"""A spreadsheet takes a cell that starts with one of these for a formula."""


def run_retention_report(name: str, output: str | None, namespace: str | None, context: str | None) -> int:
    """Print how long the topics of a MessagingCluster keep records."""
    rows = _rows(name, namespace, context)
    _print(RetentionRow if output is None else ExactRow, rows, output, f"{name} has no topics")
    return 0


@with_kubernetes
async def _rows(kube: Kube, name: str, namespace: str) -> list[ExactRow]:
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    facts = (await request_inventory(kube, cluster, RETENTION_ONLY)).retention
    if facts is None:
        fail("the operator's response doesn't contain the retention report: run this command again")
    missing = f"the retention class isn't shown for topics whose Topic is in a namespace other than {namespace}"
    topics = await list_visible(kube, ["Topic"], namespace, missing)
    return retention_rows(facts, (namespace, name), topics, datetime.now(UTC))


def run_changes(name: str, output: str | None, namespace: str | None, context: str | None) -> int:
    """Print what each shorter retention that awaits confirmation would delete; return 1 if a count is missing."""
    rows = _changes(name, namespace, context)
    _print(ChangeRow, rows, output, f"no Topic of {name} is waiting for confirmation of a shorter retention")
    if any(row.records is None for row in rows):
        return print_failure(
            "Sluice couldn't count the records of some Topics. See their Ready condition for the reason"
        )
    return 0


@with_kubernetes
async def _changes(kube: Kube, name: str, namespace: str) -> list[ChangeRow]:
    cluster: Cluster = await get_resource(kube, "MessagingCluster", namespace, name)
    missing = f"Topics outside namespace {namespace} aren't shown, because you don't have permission to list them"
    classes = cluster.spec.retention.classes if cluster.spec.retention else []
    topics = await list_visible(kube, ["Topic"], namespace, missing)
    for key, why in find_below_minimum_retention(cluster.key, topics).items():
        typer.echo(f"{key} is blocked even if you confirm the change: {why}", err=True)
    return change_rows(cluster.key, classes, topics)


def _print(kind: type[Model], rows: Sequence[Model], output: str | None, if_none: str) -> None:
    if output in ("json", "yaml"):
        print(format_output([row.manifest() for row in rows], output))
    elif output == "csv":
        print(report_csv(kind, rows), end="")
    elif rows:
        print(report_table(kind, rows))
    else:
        print(if_none)


def report_table(kind: type[Model], rows: Sequence[Model]) -> str:
    """A report for people, with a column for each field of its rows."""
    headings = [name.replace("_", " ").strip().upper() for name in kind.model_fields]
    return format_table(headings, ([_write_cell(getattr(row, name)) for name in kind.model_fields] for row in rows))


def report_csv(kind: type[Model], rows: Sequence[Model]) -> str:
    """A report as CSV. Cells that a spreadsheet would take for formulas are escaped."""
    file = io.StringIO()
    writer = csv.writer(file, lineterminator="\n")
    writer.writerow(field.alias or name for name, field in kind.model_fields.items())
    for row in rows:
        writer.writerow(_write_csv_cell(getattr(row, name)) for name in kind.model_fields)
    return file.getvalue()


def _write_csv_cell(value: Any) -> str:
    cell = _write_cell(value)
    looks_like_formula = cell.startswith(_FORMULA) and not isinstance(value, int)
    return f"'{cell}" if looks_like_formula else cell


def _write_cell(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return ", ".join(value) if isinstance(value, list) else "" if value is None else str(value)
