"""Output of ``sluice replay plan``: a replay's frozen plan, and the estimate of a dry run."""

import asyncio
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

import typer

from sluice.api.base import ConditionType
from sluice.api.objects import ReplayJob, find_condition
from sluice.api.replay import ENDED, ReplayPhase
from sluice.api.replay_estimate import MigratedRecord, ReplayEstimate
from sluice.api.replay_plan import ReplayPlan
from sluice.api.replay_target import TargetSchema
from sluice.cli.browse.options import AccessFlags
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.plan_review import format_description
from sluice.cli.printing import INCOMPLETE, format_output, format_table, print_lines, print_note
from sluice.cli.replay.flag_names import add_flag_names
from sluice.kube.client import Kube
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.replay.description.replay import describe_replay
from sluice.plan.replay.expression_report import describe_problems, selects_unevaluated
from sluice.plan.replay.planning.refusal import list_unaccepted
from sluice.plan.text import format_count
from sluice.plan.times import format_duration
from sluice.plan.warnings.stored_warnings import (
    read_warnings,
)
from sluice.plan.warnings.warning_codes import ReplayWarning, list_texts

_START_SECONDS: Final = 20
"""Overhead of a replay before and after its workers copy: pods start, and the operator checks them at intervals."""


def run_plan(
    name: str,
    namespace: str | None,
    context: str | None,
    output: str | None = None,
    *,
    records: bool | None = None,
    user: str | None = None,
    config: Path | None = None,
) -> int:
    """Print a replay's plan, and for a schema migration some records before and after it; return the exit code.

    ``records`` is True for ``--records`` and False for ``--no-records``. If it is None, records are read when ``user``
    or ``config`` is given, and for the text output of a dry run whose status has no examples.

    The exit code is 1 if there is no plan or the replay is refused, 2 if records are requested for a replay that
    doesn't migrate, and 3 if requested records can't be shown.
    """
    job = _read(name, namespace, context)
    status = job.status
    migrates = job.spec.target_ is not None and job.spec.target_.schema_ is TargetSchema.MIGRATE
    are_records_requested = bool(user or config) if records is None else records
    if are_records_requested and not migrates:
        return print_note(f"{name} doesn't migrate records, so leave out --records, --user and --config", 2)
    shows_records_by_default = records is None and not output and _is_dry_run_without_examples(job)
    shows_records = migrates and (are_records_requested or shows_records_by_default)

    code = 0 if output else print_plan(job)
    migrated = None
    if shows_records and status.plan is not None and status.plan.offsets:
        migrated = _read_migrated(job, status.plan, AccessFlags(None, user, config, namespace, context))
    if output:
        code = _print_plan_data(job, migrated, output)
    elif migrated:
        print_lines(*migrated_lines(migrated))
    if status.phase is ReplayPhase.REFUSED and status.plan_hash is not None:
        return print_note(f"{name} was refused: {add_flag_names(describe_after_phase(job))}", 1)
    has_read_nothing = migrated == []  # None means that no records were to be read
    return INCOMPLETE if are_records_requested and has_read_nothing else code


def _print_plan_data(job: ReplayJob, migrated: Sequence[MigratedRecord] | None, output: str) -> int:
    """Print a replay's plan as JSON or YAML; return exit code 1 if it has none yet."""
    parts = job.status.model_dump(mode="json", by_alias=True, exclude_none=True, include={"plan", "estimate", "rewind"})
    if migrated is not None:
        parts["migrated"] = [record.manifest() for record in migrated]
    print(format_output(parts, output))
    return 0 if parts else 1


def _is_dry_run_without_examples(job: ReplayJob) -> bool:
    estimate = job.status.estimate
    return job.spec.dry_run and not (estimate and estimate.migrated)


def _read_migrated(job: ReplayJob, plan: ReplayPlan, flags: AccessFlags) -> list[MigratedRecord]:
    """Some records as the plan migrates them; if there are none, the reason is printed."""
    from sluice.cli.replay.migrated_records import read_migrated_records  # late: it loads a worker's libraries

    try:
        found = asyncio.run(read_migrated_records(job, plan, flags))
        if not found:
            print_note("no migrated records are shown, because the replay selects none of the sampled values")
    except typer.Exit:
        print_note(
            "as a result, no migrated records are shown. A dry run with spec.validation.samples: Full (replay create "
            "--samples Full) stores some examples in its status, where everyone who may read ReplayJobs can see them"
        )
        return []
    return found


def print_plan(job: ReplayJob) -> int:
    """Print a replay's plan for people; return exit code 1 if it has none yet."""
    if job.status.plan_hash is None:
        state = f" and is {job.status.phase}" if job.status.phase in ENDED else " yet"
        print_lines(f"{job.name} has no plan{state}: {describe_after_phase(job)}")
        return 1
    warnings = map(add_flag_names, list_plan_warnings(job))
    print_lines(*format_description(describe_replay(job), warnings))
    if (expected := job.status.estimate) is not None:
        print_lines(*estimate_lines(expected, included=selects_unevaluated(job.spec)))
        _print_table(sample_table(expected))
    return 0


def format_plan(job: ReplayJob) -> list[str]:
    """The lines of a replay's plan, with its warnings."""
    return format_description(describe_replay(job), list_plan_warnings(job))


def _print_table(table: str) -> None:
    if table:  # an empty range has no samples
        print(table, flush=True)


def list_plan_warnings(job: ReplayJob) -> list[str]:
    """The warnings of a replay's plan, whatever its mode, the heaviest first; empty while it has no plan."""
    return list_texts(read_plan_warnings(job))


def read_plan_warnings(job: ReplayJob) -> list[ReplayWarning]:
    """The warnings of a replay's plan, without those that its refusal already contains."""
    plan = job.status.rewind or job.status.plan
    in_refusal = list_refusing_warnings(job)
    return [warning for warning in read_warnings(plan) if warning not in in_refusal] if plan else []


def list_refusing_warnings(job: ReplayJob) -> list[ReplayWarning]:
    """The risks for which a dry run was refused; empty for any other ReplayJob."""
    plan = job.status.rewind or job.status.plan
    if not job.spec.dry_run or job.status.phase is not ReplayPhase.REFUSED or plan is None:
        return []
    return list_unaccepted(job.spec, read_warnings(plan))


def describe_ready(job: ReplayJob) -> str:
    """Reason and message of the replay's condition Ready, or a note that the condition is still missing."""
    ready = find_condition(job, ConditionType.READY)
    return f"{ready.reason}: {ready.message}" if ready else "the operator hasn't processed it yet"


def describe_after_phase(job: ReplayJob) -> str:
    """Reason and message of the condition Ready, without a reason that only repeats the replay's phase."""
    return describe_ready(job).removeprefix(f"{job.status.phase.value}: " if job.status.phase else "")


def migrated_lines(records: Sequence[MigratedRecord]) -> Iterator[str]:
    """The values of records before and after their migration."""
    for record in records:
        version = "" if record.version is None else f", version {record.version}"
        yield f"record {record.topic}/{record.partition}/{record.offset}{version}"
        yield escape_controls(f"  before: {record.before}")
        yield escape_controls(f"  invalid: {record.reason}" if record.after is None else f"  after:  {record.after}")


def estimate_lines(found: ReplayEstimate, *, included: bool = False) -> Iterator[str]:
    """The estimate of a dry run, in sentences. ``included`` is the result of `selects_unevaluated`."""
    text = (
        f"the replay would write about {format_count(found.records, 'record')} and {format_count(found.bytes, 'byte')}"
    )
    if found.seconds is not None:
        whole = found.seconds + _START_SECONDS
        text += ", in under a minute" if whole < 60 else f", in about {format_duration(whole)}"
    yield f"{text} (estimated from {format_count(found.looked_at, 'record')} sampled across the range)"
    if found.invalid:
        yield f"about {format_count(found.invalid, 'record', 'are')} invalid"
    yield from describe_problems(found.expression_problems or (), included=included, estimated=True)
    if found.problem:
        yield f"the replay would fail: {found.problem}"
    yield from migrated_lines(found.migrated or ())


def sample_table(found: ReplayEstimate) -> str:
    """A table of a dry run's sample records: with keys and values if it has reported them, else with their sizes."""
    has_contents = any(sample.key is not None or sample.value is not None for sample in found.samples)
    rows = []
    for sample in found.samples:
        time = "" if sample.timestamp is None else sample.timestamp.isoformat(timespec="milliseconds")
        key = _format_size(sample.key_bytes)
        value = _format_size(sample.value_bytes)
        if has_contents:
            key = _show_content(sample.key, key)
            value = _show_content(sample.value, value)
        rows.append((f"{sample.topic}/{sample.partition}/{sample.offset}", time, key, value, ", ".join(sample.headers)))
    return format_table(("RECORD", "TIME", "KEY", "VALUE", "HEADERS"), rows)


def _format_size(size: int | None) -> str:
    return "none" if size is None else format_count(size, "byte")


def _show_content(text: str | None, size: str) -> str:
    """A sample's key or value if it is text, and otherwise its size."""
    return text if text and not re.search(r"[\x00-\x08\ufffd]", text) else size


@with_kubernetes
async def _read(kube: Kube, name: str, namespace: str) -> ReplayJob:
    return await get_resource(kube, "ReplayJob", namespace, name)
