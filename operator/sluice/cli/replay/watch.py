"""``sluice replay watch``: follow a replay, with its progress on standard error and its result on standard output."""

import asyncio
import shlex
from typing import Final

import typer

from sluice.api.base import ConditionType
from sluice.api.objects import ReplayJob, find_condition
from sluice.api.reasons import Reason
from sluice.api.replay import ENDED, ReplayPhase
from sluice.api.replay_phase import UNDO_WAITING
from sluice.api.replay_spec import Mode
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.printing import print_lines
from sluice.cli.progress import ProgressBar
from sluice.cli.replay.expression_error_output import describe_unevaluated
from sluice.cli.replay.flag_names import add_flag_names
from sluice.cli.replay.plan_output import describe_after_phase
from sluice.cli.replay.retry_note import print_retry_note
from sluice.cli.usage_errors_and_suggestions import list_place_flags
from sluice.kube.client import Kube
from sluice.plan.browse.terminal_escaping import escape_controls
from sluice.plan.replay.expression_report import count_unmatched, selects_unevaluated
from sluice.plan.replay.handled_dead_letters import count_unsent
from sluice.plan.replay.suspend_resume_cancel import ControlAct, is_undo_pending
from sluice.plan.text import format_count
from sluice.plan.times import format_duration

_WORKER_PROBLEMS: Final = (Reason.WORKERS_NOT_STARTED, Reason.WORKERS_FAILING)
_POLL_SECONDS: Final = 1.0
"""Seconds between two reads of the ReplayJob; the operator writes progress at most every two seconds."""
_COMPLETED: Final = (ReplayPhase.COMPLETED, ReplayPhase.ALREADY_COMPLETED)


def run_watch(name: str, namespace: str | None, context: str | None) -> int:
    """Follow a replay to its end; return exit code 0 if it has succeeded, or 3 if it couldn't send dead letters."""
    ended = _watch(name, namespace, context)
    print_lines(*describe_unevaluated(ended, context), add_flag_names(describe_ending(ended)))
    print_retry_note(ended, shlex.join(list_place_flags(ended.namespace, context)))
    if not has_succeeded(ended):
        return 1
    return 3 if count_unsent(ended.spec, ended.status.progress) else 0


def has_succeeded(job: ReplayJob) -> bool:
    """Whether a replay has completed, a dry run has its plan, or a Rewind that was to be undone is undone."""
    phase = job.status.phase
    if job.spec.mode is Mode.REWIND and ControlAct.UNDO.annotation in job.annotations:
        return phase is ReplayPhase.UNDONE
    return phase in _COMPLETED or is_finished_dry_run(job)


def is_finished_dry_run(job: ReplayJob) -> bool:
    """Whether the ReplayJob is a dry run that has its plan, and so won't change any more."""
    return bool(job.spec.dry_run) and job.status.phase is ReplayPhase.PLANNED


def is_replay_over(job: ReplayJob) -> bool:
    """Whether the replay has reached its final phase. A completed Rewind hasn't while its undo is pending."""
    return (job.status.phase in ENDED and not is_undo_pending(job)) or is_finished_dry_run(job)


def name_phase(job: ReplayJob) -> str:
    """The replay's phase for people, who mustn't take a Rewind for finished while its undo waits."""
    return UNDO_WAITING if is_undo_pending(job) else (job.status.phase or ReplayPhase.PENDING).value


def describe_ending(job: ReplayJob) -> str:
    """The last line of ``replay watch``: the final phase, the counts of records, and the duration."""
    text = f"{job.name}: {describe_final_counts(job)}"
    has_no_message = find_condition(job, ConditionType.READY) is None and job.status.phase in _COMPLETED
    if has_no_message and job.spec.mode is not Mode.REWIND:
        return text
    return f"{text} ({describe_after_phase(job)})"


def describe_final_counts(job: ReplayJob) -> str:
    """The final phase of a replay, with the counts of records and the duration unless it is a Rewind."""
    status = job.status
    text = status.phase.value if status.phase else "Pending"
    if job.spec.mode is Mode.REWIND:
        return text
    progress = status.progress
    if progress is not None:
        text += f", {format_count(progress.records, 'record')}, {format_count(progress.bytes, 'byte')}"
    if status.start_time and status.completion_time:
        text += f" in {format_duration((status.completion_time - status.start_time).total_seconds())}"
    if progress is not None:
        left_out = (
            (count_unmatched(progress, included=selects_unevaluated(job.spec)), "not selected"),
            (progress.unevaluated, "not evaluated"),
            (progress.foreign, "of other groups"),
            (progress.superseded, "superseded"),
            (progress.present, "already present"),
            (progress.invalid, "invalid"),
            (progress.exhausted, "replayed too often"),
            (progress.unroutable, "unroutable"),
            (progress.unresolvable, "pointing to deleted records"),
            (progress.expired, "offsets deleted before they were copied"),
        )
        text += "".join(f", {number:,} {why}" for number, why in left_out if number)
    return text


class ReplayProgressView:
    """Shows a replay's progress: a line for each new phase or reason, and in a terminal a bar below these lines.

    Messages are printed as lines because the bar cuts long text, and a message ends with what the user should do.
    """

    def __init__(self, bar: ProgressBar) -> None:
        self._bar = bar
        self._last_state: tuple[object, ...] = ()

    def show(self, job: ReplayJob) -> None:
        """Print a line if the replay's state has changed, and update the bar."""
        progress = job.status.progress
        phase = name_phase(job)
        if (state := self._read_state(job)) != self._last_state:
            self._last_state = state
            self._bar.clear()
            typer.echo(escape_controls(f"{job.name}: {phase}, {_describe_state(job)}"), err=True)
        self._bar.show(progress.percent if progress else None, describe_progress(job) or phase)

    def _read_state(self, job: ReplayJob) -> tuple[object, ...]:
        """The values whose change is worth a new line."""
        progress = job.status.progress
        ready = find_condition(job, ConditionType.READY)
        state = (job.status.phase, ready and ready.reason, progress and progress.holding)
        if not self._bar.is_visible:  # a line for each tenth of the range stands in for the bar
            return (*state, progress and progress.percent // 10)
        is_waiting = progress is None or job.status.phase is ReplayPhase.SUSPENDED
        return (*state, ready.message if ready and is_waiting else None)


def _describe_state(job: ReplayJob) -> str:
    progress = job.status.progress
    ready = find_condition(job, ConditionType.READY)
    if progress is None:
        return describe_after_phase(job)
    if ready is not None and (job.status.phase is ReplayPhase.SUSPENDED or ready.reason in _WORKER_PROBLEMS):
        return f"{progress.percent}%: {ready.message}"
    return f"{progress.percent}%, {describe_progress(job)}"


def describe_progress(job: ReplayJob) -> str:
    """A replay's progress: records, rate and time left, or the reason that its workers pause."""
    progress = job.status.progress
    if progress is None:
        return ""
    records = format_count(progress.records, "record")
    if job.status.phase is ReplayPhase.SUSPENDED:
        ready = find_condition(job, ConditionType.READY)
        return f"{records}, suspended{f': {ready.message}' if ready else ''}"
    if progress.holding is not None:
        return f"{records}, waiting: {progress.holding}"
    rate = f", {progress.records_per_second:,}/s" if progress.percent < 100 else ""
    return records + rate + (f", {format_duration(progress.seconds_left)} left" if progress.seconds_left else "")


@with_kubernetes
async def _watch(kube: Kube, name: str, namespace: str) -> ReplayJob:
    with ProgressBar() as bar:
        view = ReplayProgressView(bar)
        while True:
            job: ReplayJob = await get_resource(kube, "ReplayJob", namespace, name)
            if is_replay_over(job):
                return job
            view.show(job)
            await asyncio.sleep(_POLL_SECONDS)
