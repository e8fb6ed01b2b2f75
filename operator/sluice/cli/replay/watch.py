"""``sluice replay watch``: follow a replay to its end, with a bar in a terminal, and in lines where output is piped."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from rich.console import Console, RenderableType
from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn
from rich.text import Text

from sluice.api.objects import ReplayJob
from sluice.api.replay import ENDED, Mode, ReplayPhase, Wanted
from sluice.cli.kubernetes import get_resource, with_kubernetes
from sluice.cli.replay.plan_output import describe_after_phase, describe_ready, find_ready_condition, print_lines
from sluice.cli.replay.unevaluated import describe_unevaluated
from sluice.kube.client import Kube
from sluice.plan.replay.control import ControlAct, apply_control_tokens, wanted_state
from sluice.plan.replay.expression_report import count_unmatched, selects_unevaluated
from sluice.plan.text import format_count

_POLL_SECONDS: Final = 1.0
"""Seconds between two reads of the ReplayJob; the operator writes progress at most every two seconds."""
_COMPLETED: Final = (ReplayPhase.COMPLETED, ReplayPhase.ALREADY_COMPLETED)


def run_watch(name: str, namespace: str | None, context: str | None) -> int:
    """Follow a replay to its end; return exit code 0 if it has succeeded."""
    ended = _watch(name, namespace, context)
    print_lines(*describe_unevaluated(ended, context), describe_ending(ended))
    return 0 if has_succeeded(ended) else 1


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
    if job.status.phase in _COMPLETED and job.spec.mode is Mode.REWIND:
        control = apply_control_tokens(job.annotations, job.status.control, (ControlAct.UNDO,))
        return wanted_state(control) is not Wanted.UNDO
    return job.status.phase in ENDED or is_finished_dry_run(job)


def describe_ending(job: ReplayJob) -> str:
    """The last line of ``replay watch``: the final phase, the counts of records, and the duration."""
    status = job.status
    text = f"{job.name}: {status.phase.value if status.phase else 'Pending'}"
    if job.spec.mode is Mode.REWIND:
        return f"{text} ({describe_after_phase(job)})"
    if status.progress is not None:
        text += f", {format_count(status.progress.records, 'record')}, {format_count(status.progress.bytes, 'byte')}"
        now = status.progress
        left_out = (
            (count_unmatched(now, included=selects_unevaluated(job.spec)), "left out"),
            (now.unevaluated, "not evaluated"),
            (now.superseded, "superseded"),
            (now.present, "present already"),
            (now.invalid, "invalid"),
            (now.exhausted, "replayed too often"),
            (now.unroutable, "without a way back"),
            (now.unresolvable, "pointing to deleted records"),
            (now.expired, "offsets deleted before they were copied"),
        )
        text += "".join(f", {number:,} {why}" for number, why in left_out if number)
    if status.start_time and status.completion_time:
        text += f" in {(status.completion_time - status.start_time).total_seconds():.0f} s"
    if find_ready_condition(job) is None and status.phase in _COMPLETED:
        return text
    return f"{text} ({describe_after_phase(job)})"


class ProgressLines:
    """Prints a replay's progress without a terminal: a line for each new phase, reason or tenth of the range."""

    def __init__(self) -> None:
        self._last_state: tuple[object, ...] = ()

    def show(self, job: ReplayJob) -> None:
        """Print a line if the replay's state has changed. The final message is left to `describe_ending`."""
        now, ready = job.status.progress, find_ready_condition(job)
        if is_replay_over(job):
            return
        state = (job.status.phase, ready and ready.reason, now and now.percent // 10, now and now.holding)
        if state != self._last_state:
            self._last_state = state
            phase = job.status.phase.value if job.status.phase else "Pending"
            how_far = f"{now.percent} %, {describe_progress(job)}" if now is not None else describe_after_phase(job)
            if now is not None and ready is not None and job.status.phase is ReplayPhase.SUSPENDED:
                how_far = f"{now.percent} %: {ready.message}"
            print_lines(f"{job.name}: {phase}, {how_far}")


class ProgressBar(Progress):
    """Shows a replay's progress in a terminal: a bar, with the replay's message below it."""

    def __init__(self, name: str, console: Console | None = None) -> None:
        self._caption = ""
        super().__init__(
            TextColumn("{task.description}", markup=False),
            BarColumn(),
            TextColumn("{task.percentage:>3.0f} %"),
            TimeElapsedColumn(),
            console=console,
        )
        self._task = self.add_task(name, total=None)

    def show(self, job: ReplayJob) -> None:
        """Update the bar and its caption from the ReplayJob's status."""
        now = job.status.progress
        caption = describe_ready(job) if now is None else describe_progress(job)
        self._caption = "" if is_replay_over(job) else caption  # `describe_ending` follows
        if now is not None:
            self.update(self._task, total=100, completed=now.percent)
        self.refresh()

    def get_renderables(self) -> Iterable[RenderableType]:
        """The bar and its caption. The caption is wrapped, never cut, since messages end with the remedy."""
        yield from super().get_renderables()
        if self._caption:
            yield Text(self._caption, overflow="fold")


def describe_progress(job: ReplayJob) -> str:
    """A replay's progress: records, rate and time left, or the reason that its workers pause."""
    now = job.status.progress
    if now is None:
        return ""
    records = format_count(now.records, "record")
    if job.status.phase is ReplayPhase.SUSPENDED:
        ready = find_ready_condition(job)
        return f"{records}, suspended{f': {ready.message}' if ready else ''}"
    if now.holding is not None:
        return f"{records}, holding: {now.holding}"
    rate = f", {now.records_per_second:,}/s" if now.percent < 100 else ""
    return records + rate + (f", {now.seconds_left} s left" if now.seconds_left else "")


@with_kubernetes
async def _watch(kube: Kube, name: str, namespace: str) -> ReplayJob:
    if not Console().is_terminal:
        return await _follow(kube, namespace, name, ProgressLines())
    with ProgressBar(name) as bar:
        return await _follow(kube, namespace, name, bar)


async def _follow(kube: Kube, namespace: str, name: str, view: ProgressLines | ProgressBar) -> ReplayJob:
    while True:
        job: ReplayJob = await get_resource(kube, "ReplayJob", namespace, name)
        view.show(job)
        if is_replay_over(job):
            return job
        await asyncio.sleep(_POLL_SECONDS)
