"""``sluice doctor``: what is wrong with a cluster, since when, what it blocks, and the next command."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

import typer
import yaml

from sluice.api.body import Body, status_of
from sluice.api.objects import Key
from sluice.cli.doctor.bundle import SupportBundle
from sluice.cli.doctor.collect import DoctorCollector
from sluice.cli.kubernetes import current_namespace, find_namesake, open_kubernetes
from sluice.cli.printing import format_output, format_table
from sluice.cli.usage_errors_and_suggestions import print_failure
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.plan.doctor.cluster_checks import ClusterFacts, diagnose_cluster, point_to_namesake
from sluice.plan.doctor.finding import DoctorFinding, Severity, is_healthy, sort_findings
from sluice.plan.doctor.unread_objects import FailedRead
from sluice.plan.doctor.webhook import diagnose_webhook, lacks_permission, make_guarded_topic
from sluice.plan.times import format_duration, format_time

_STYLE: Final = {
    Severity.CRITICAL: typer.colors.BRIGHT_RED,
    Severity.ERROR: typer.colors.RED,
    Severity.WARNING: typer.colors.YELLOW,
    Severity.NOTE: typer.colors.BLUE,
}


def run_doctor(name: str, output: str | None, bundle: Path | None, namespace: str | None, context: str | None) -> int:
    """Print the findings, and write a support archive if asked; return exit code 1 if any is worse than a note."""
    if bundle is not None and bundle.exists():
        return print_failure(f"{bundle} already exists: choose a different file name")
    key = Key("MessagingCluster", namespace or current_namespace(context), name)
    return asyncio.run(_run(key, output, bundle, context))


async def _run(key: Key, output: str | None, bundle: Path | None, context: str | None) -> int:
    """Diagnose the cluster, write the support bundle if requested, print the findings, and return the exit code."""
    now = datetime.now(UTC)
    async with open_kubernetes(context) as kube:
        collector = DoctorCollector(kube, key)
        facts, findings = await _diagnose(kube, collector, key, now)
        capabilities = read_capabilities(facts.cluster)
        diagnosis = diagnosis_document(key, findings, now)
        if capabilities:
            diagnosis["capabilities"] = capabilities
        features = tabulate_capabilities(capabilities)
        if bundle is not None:
            text = describe_diagnosis(key, findings, now) + features
            files = {"findings.txt": text, "findings.json": format_output(diagnosis, "json")}
            try:
                await SupportBundle(kube, collector, facts).write(bundle, files, now)
            except OSError as error:
                return print_failure(f"{bundle} can't be written: {error.strerror or error}")
            typer.echo(
                f"wrote the support bundle to {bundle}. Secrets were removed, but check its contents before you share"
                " it",
                err=True,
            )
    if output == "json":
        typer.echo(format_output(diagnosis, "json"))
    elif output == "yaml":
        typer.echo(yaml.safe_dump(diagnosis, sort_keys=False, allow_unicode=True), nl=False)
    else:
        typer.echo(describe_diagnosis(key, findings, now, colours=True) + features)
    return 0 if is_healthy(findings) else 1


async def _diagnose(
    kube: Kube, collector: DoctorCollector, key: Key, now: datetime
) -> tuple[ClusterFacts, list[DoctorFinding]]:
    """Collect the facts about a cluster, try its admission webhook, and return the facts with the sorted findings."""
    facts = await collector.collect()
    refusal = None if facts.cluster is None else await try_webhook(kube, key)
    if lacks_permission(refusal):
        facts = replace(facts, hidden={**facts.hidden, "webhook": FailedRead("create", "Topic", key.namespace)})
    findings = diagnose_cluster(facts, now)
    is_unknown_here = facts.cluster is None and not facts.objects
    if is_unknown_here and (namesake := await find_namesake(kube, key)):
        findings = point_to_namesake(findings, key, namesake)
    return facts, sort_findings([*findings, *diagnose_webhook(key, refusal)])


def diagnosis_document(key: Key, findings: Sequence[DoctorFinding], now: datetime) -> dict[str, Any]:
    """The doctor's findings as a document for ``-o json`` and ``-o yaml``."""
    return {
        "cluster": {"namespace": key.namespace, "name": key.name},
        "at": format_time(now),
        "healthy": is_healthy(findings),
        "findings": [finding.manifest() for finding in findings],
    }


def describe_diagnosis(key: Key, findings: Sequence[DoctorFinding], now: datetime, *, colours: bool = False) -> str:
    """The doctor's findings as text for people, the worst first. ``colours`` adds a terminal's escape sequences."""
    if not findings:
        return f"{key}: nothing is wrong"
    summary = "nothing is wrong, but the following is worth knowing" if is_healthy(findings) else "something is wrong"
    lines = [f"{key}: {summary}"]
    for finding in findings:
        word = finding.severity.label.upper()
        if colours:
            word = typer.style(word, fg=_STYLE[finding.severity], bold=True)
        since = ""
        if finding.since:
            age = format_duration((now - finding.since).total_seconds())
            since = f", since {finding.since:%Y-%m-%d %H:%M:%S} UTC ({age})"
        lines += [
            "",
            f"{word} {_format_key(finding.about)}: {finding.reason}{since}",
            f"  what:   {finding.what}",
            f"  blocks: {finding.blocks}",
            f"  next:   {finding.next}",
        ]
    return "\n".join(lines)


def _format_key(key: Key) -> str:
    return str(key) if key.namespace else f"{key.kind} {key.name}"


def read_capabilities(cluster: Body | None) -> list[Body]:
    """The features that work on an external Kafka, from the cluster's status; empty for a cluster that Sluice runs."""
    return list(status_of(cluster or {}).get("capabilities") or ())


def tabulate_capabilities(capabilities: Sequence[Body]) -> str:
    """A paragraph to follow the findings, with a line for each feature; empty without features."""
    if not capabilities:
        return ""
    rows = ((feature["name"], feature["works"].lower(), feature.get("message", "")) for feature in capabilities)
    table = format_table(("FEATURE", "WORKS", "MESSAGE"), rows)
    return f"\n\nFeatures on this Kafka cluster (checked without changing anything):\n{table}"


async def try_webhook(kube: Kube, cluster: Key) -> str | None:
    """Test the admission webhook by creating a Topic in a dry run; return the API server's refusal, or None."""
    try:
        await kube.create(make_guarded_topic(cluster), dry_run=True)
    except KubeError as error:
        return str(error.body.get("message") or error)
    return None
