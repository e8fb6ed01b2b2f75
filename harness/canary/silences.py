"""Canaries with which a topic or group falls silent, while no counter shows a refusal.

Sluice can't tell a hidden refusal from a client that has stopped for good. It has to pause for both, and to roll back
at the progress deadline.
"""

from collections.abc import Callable
from typing import Final

from harness.canary.bad_changes import LARGE_RECORD, REQUEST_LIMIT, apply_bad_setting, expect_rollback, restore_spec
from harness.canary.case import Case, make_harmless_change, read_harmless_setting, start_health_checks
from harness.canary.clients import Task
from harness.canary.harmless import act_in_soak, start_groups, start_producer
from harness.canary.trial import Trial

_HEALTH_CHECKS_PER_SECOND: Final = 5
"""The refused producer loses about four connections a second, and a refusal has to triple a broker's rate."""


def _refuse_behind_health_checks(trial: Trial) -> None:
    trial.start(Task("Java", "produce synchronously", ("shop",), trial.topic, size=LARGE_RECORD))
    start_health_checks(trial, _HEALTH_CHECKS_PER_SECOND)
    apply_bad_setting(trial, *REQUEST_LIMIT)
    if not _has_paused(trial):
        trial.findings.not_measured = "the health checks didn't hide the refusal"


def _has_paused(trial: Trial) -> bool:
    return any(report.reason == "ClientsFailing" for report in trial.observer.reports)


def _stop_client(trial: Trial, stop: Callable[[int], None]) -> None:
    """Apply a setting that affects no client. ``stop`` is called in the first soak, with the canary's id."""
    undo = read_harmless_setting(trial)
    trial.change(make_harmless_change(), "queued.max.requests")
    try:
        act_in_soak(trial, stop)
        expect_rollback(trial)
    finally:
        trial.keep_upgrade_status()
    if not _has_paused(trial):
        trial.findings.problems.append("the upgrade was rolled back without a pause")
    restore_spec(trial, undo)


def _end_batch_job(trial: Trial) -> None:
    (job,) = trial.start(Task("Java", "produce", ("import",), trial.topic))

    def end_job(_: int) -> None:
        job.stop()
        trial.note("the batch job has ended")

    _stop_client(trial, end_job)


def _kill_consumer(trial: Trial) -> None:
    start_producer(trial)
    consumers = start_groups(trial)

    def kill(canary: int) -> None:
        consumers[canary].kill()
        trial.note(f"the consumer of the group {consumers[canary].task.names[0]} is killed")

    _stop_client(trial, kill)


HIDDEN_REFUSAL: Final = Case(
    "hidden-1", "Health checks hide that a request limit refuses a producer", _refuse_behind_health_checks, minutes=6
)
STOPPED_CLIENTS: Final = (
    Case("stopped-1", "A batch job ends during the canary's soak", _end_batch_job, minutes=6),
    Case("stopped-2", "A consumer that the canary coordinates is killed for good", _kill_consumer, minutes=6),
)
