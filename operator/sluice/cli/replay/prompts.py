"""The dry runs of commands, and the prompt before a Rewind that may skip records.

Offsets are in Kafka, which this command may not reach. The operator reaches it: a dry run, created and deleted here,
shows what a replay would do.
"""

import asyncio
import secrets
import time
from collections.abc import Iterable, Mapping
from typing import Any, Final

import typer

from sluice.api.base import DRY_RUN_OF, ConditionType
from sluice.api.objects import ReplayJob, find_condition, has_true_condition, parse
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED
from sluice.api.replay_spec import Mode, ReplayJobSpec
from sluice.cli.kubernetes import get_resource
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.replay.plan_output import describe_ready, format_plan, list_plan_warnings
from sluice.cli.usage_errors_and_suggestions import is_interactive
from sluice.kube.client import Kube
from sluice.kube.errors import KubeError
from sluice.plan.replay.rewind.descriptions import describe_skips
from sluice.plan.replay.rewind.direction import apply_direction

KIND: Final = "ReplayJob"
_PLAN_SECONDS: Final = 20.0
"""Timeout for a plan or a refusal. The operator delays a refusal briefly if a Topic's change could solve it."""
_POLL_SECONDS: Final = 0.5
_MISSING: Final = (Reason.TOPIC_NOT_FOUND, Reason.CLUSTER_NOT_FOUND, Reason.ARCHIVE_NOT_FOUND)
_TTL_SECONDS: Final = 60
"""Seconds after which the operator deletes a dry run that this command couldn't delete any more."""


async def plan_dry_run(kube: Kube, body: Mapping[str, Any]) -> ReplayJob:
    """Create a dry run of the manifest ``body``, wait for its plan or refusal, delete it, and return its last state."""
    name = f"{body['metadata']['name'][:40].rstrip('.-')}-look-{secrets.token_hex(3)}"
    annotations = {DRY_RUN_OF: body["metadata"]["name"]}
    metadata = {"namespace": body["metadata"]["namespace"], "name": name, "annotations": annotations}
    spec = {**body["spec"], "dryRun": True, "ttlSecondsAfterFinished": _TTL_SECONDS}
    await kube.create({**body, "metadata": metadata, "spec": spec})
    try:
        until = time.monotonic() + _PLAN_SECONDS
        while True:
            job: ReplayJob = await get_resource(kube, KIND, metadata["namespace"], name)
            if _has_plan_or_obstacle(job) or time.monotonic() > until:
                return job
            await asyncio.sleep(_POLL_SECONDS)
    finally:
        try:
            await kube.delete(body["apiVersion"], KIND, metadata["namespace"], name)
        except KubeError as error:
            typer.echo(
                f"the temporary dry run {name} couldn't be deleted, and the operator will delete it later: {error}",
                err=True,
            )


def _has_plan_or_obstacle(job: ReplayJob) -> bool:
    """Whether a replay has its plan, or shows why it won't have one soon."""
    if job.status.plan_hash is not None or job.status.phase in ENDED or has_true_condition(job, ConditionType.STALLED):
        return True
    ready = find_condition(job, ConditionType.READY)
    return ready is not None and ready.reason == Reason.WAITING_FOR_REPLAY


async def try_before_creating(kube: Kube, body: Mapping[str, Any], *, has_warned: bool) -> ReplayJob | None:
    """Run the manifest ``body`` as a dry run for `may_create` to judge. Returns None if no dry run is needed.

    A Rewind needs one for its warnings, unless the caller prints them (``has_warned``), and if it may skip records.
    """
    spec = ReplayJobSpec.model_validate(body["spec"])
    shows_warnings = spec.mode is Mode.REWIND and not has_warned
    return await plan_dry_run(kube, body) if _may_skip_records(spec) or shows_warnings else None


def may_create(job: ReplayJob, body: Mapping[str, Any], *, has_warned: bool) -> bool:
    """Return whether to create the manifest ``body``, given its dry run ``job``.

    The user is asked if records would be skipped. Otherwise the dry run's warnings are printed, unless the
    caller does that (``has_warned``).
    """
    if asks_about_skips(job):
        return _confirm_skips(job, body)  # which shows the whole plan
    if not has_warned:
        print_warnings(map(add_flag_names, list_plan_warnings(job)))
    return True


async def read_first_verdict(kube: Kube, body: Mapping[str, Any]) -> ReplayJob | None:
    """A new replay once the operator has judged it, or as it is after a timeout; None if it can't be read."""
    namespace = body["metadata"]["namespace"]
    name = body["metadata"]["name"]
    until = time.monotonic() + _PLAN_SECONDS
    while True:
        try:
            found = await kube.get(body["apiVersion"], KIND, namespace, name)
        except KubeError as error:  # the replay exists, so the command has succeeded
            print_warnings([f"{name} was created, but can't be read back to check whether it can start: {error}"])
            return None
        job: ReplayJob | None = parse(found) if found else None
        if job is None or has_verdict(job) or time.monotonic() > until:
            return job
        await asyncio.sleep(_POLL_SECONDS)


def has_verdict(job: ReplayJob) -> bool:
    """Whether the operator has planned or refused a new replay, or has reported what the replay waits for."""
    if job.spec.mode is Mode.REWIND and not job.spec.dry_run:  # it is planned only after the consumers have stopped
        return find_condition(job, ConditionType.READY) is not None
    return _has_plan_or_obstacle(job) or _describe_missing(job) is not None


def warn_if_missing(job: ReplayJob) -> bool:
    """Warn if a new replay is waiting for a topic, a cluster or an archive that doesn't exist; return whether it is."""
    missing = _describe_missing(job)
    if missing is not None:
        print_warnings([f"{job.name} can't start yet: {missing}"])
    return missing is not None


def _describe_missing(job: ReplayJob) -> str | None:
    """The operator's message on a topic, cluster or archive that doesn't exist, or None."""
    ready = find_condition(job, ConditionType.READY)
    return ready.message if ready is not None and ready.reason in _MISSING else None


def asks_about_skips(trial: ReplayJob) -> bool:
    """Whether `may_create` will show the plan of this dry run and ask, because it skips records or can't tell."""
    if not _may_skip_records(trial.spec) or trial.status.phase in ENDED:  # the Rewind itself will be refused too
        return False
    return trial.status.rewind is None or bool(describe_skips(trial.status.rewind))


def _may_skip_records(spec: ReplayJobSpec) -> bool:
    return spec.mode is Mode.REWIND and not apply_direction(spec).only_back


def _confirm_skips(job: ReplayJob, body: Mapping[str, Any]) -> bool:
    """Show the dry run ``job`` of a Rewind that may skip records, and ask the user. Without a terminal, decline."""
    rewind = job.status.rewind
    name = body["metadata"]["name"]
    skips = "" if rewind is None else describe_skips(rewind)
    if rewind is None:
        typer.echo(
            f"{name}: Sluice can't determine whether the group would skip records: {describe_ready(job)}", err=True
        )
    else:
        for line in format_plan(job):
            typer.echo(add_flag_names(line), err=True)
    if is_interactive():
        return typer.confirm(f"Skip {skips}?" if skips else "Create the Rewind anyway?", err=True)
    cause = f"would skip {skips}" if skips else "may skip records"
    typer.echo(f"{name}: not created, because the group {cause}. To confirm that, add --yes", err=True)
    return False


def print_warnings(warnings: Iterable[str]) -> None:
    """Print warnings of a plan to stderr."""
    for warning in warnings:
        typer.echo(f"warning: {warning}", err=True)
