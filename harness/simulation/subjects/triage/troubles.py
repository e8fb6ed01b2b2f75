"""The ways in which a Redrive or a dismissal is requested, and what can happen to it before it ends."""

import itertools

from harness.simulation.subjects.replays.workers import ENDED

_OF_OPERATOR = {f"operator dies at write {writes}": writes for writes in (1, 2, 3, 4, 6, 8, 11, 15, 20, 26)}
_OF_WORKER = {f"worker dies at write {writes}": writes for writes in (1, 2, 3, 4, 5, 6, 8)}
_INTERRUPTIONS = ("cancelled", "deleted", "deleted while the operator dies")
DISMISSAL_TROUBLES = (*[None] * 6, *list(_OF_OPERATOR)[:6], *_INTERRUPTIONS)
REDRIVE_TROUBLES = (
    *[None] * 14,
    *_OF_OPERATOR,
    *_OF_WORKER,
    *_INTERRUPTIONS * 2,
    "worker killed",
    "worker evicted",
    "worker killed, and cancelled",
    "deadline",
)
SLOW_TROUBLES = (*_INTERRUPTIONS, "worker killed", "worker evicted", "worker killed, and cancelled", "deadline")
"""These meet a Redrive that has sent some of its dead letters."""
_ENDS = "a Redrive or a dismissal ends as its user has asked"


def name_jobs(prefix):
    return (f"{prefix}-{number}" for number in itertools.count(1))


def is_too_scattered(simulation, attempt):
    """Whether a Redrive has stopped because it can't record more offsets, which takes the lowered limit."""
    return simulation.sites.has_little_room and attempt.phase == "Failed" and "can't record more" in attempt.message


def must_accept_waiting_again(simulation, message):
    """Whether a Redrive was refused for dead letters that wait again, which takes a recovery."""
    return simulation.recoveries.count > 0 and "[WaitingAgain]" in message


def run_command(simulation, name, *arguments):
    """Run a command that waits for the ReplayJob ``name``; returns its result, and the Attempt or None.

    The exit code 3 is left to the caller to judge.
    """
    workers = simulation.sites.primary.region.workers
    command = (*arguments, "--name", name, "--yes", "-n", workers.namespace)
    result, attempt = workers.create_by_command(name, {}, *command)
    if not attempt and must_accept_waiting_again(simulation, result.output):
        result, attempt = workers.create_by_command(name, {}, *command, "--accept", "WaitingAgain")
    has_failed = result.exit_code not in (0, 3) or (attempt and attempt.phase != "Completed")
    if has_failed and not (attempt and is_too_scattered(simulation, attempt)):
        simulation.violate(_ENDS, result.output)
    return result, attempt


def run_manifest(simulation, name, spec, trouble, is_under_way):
    """Create a ReplayJob, let it meet the trouble, and return its Attempt when it has ended."""
    site = simulation.sites.primary
    attempt = site.region.workers.create(name, spec)
    if attempt is None:
        simulation.violate("a valid replay is accepted", simulation.notices[-1].text)

    def has_ended():
        return attempt.phase in ENDED or site.region.get(attempt.key) is None

    site.region.operator.writes_left = _OF_OPERATOR.get(trouble)
    site.writes_of_next_pod = _OF_WORKER.get(trouble)
    if trouble in SLOW_TROUBLES:
        _watch(simulation, lambda: is_under_way() or has_ended())
        _interrupt(site, attempt, trouble)
    is_stopped = trouble in (*_INTERRUPTIONS, "worker killed, and cancelled", "deadline")
    if not simulation.sites.wait_until(has_ended, 120) or not (is_stopped or _has_ended_well(simulation, attempt)):
        simulation.violate(_ENDS, f"{attempt.phase}: {attempt.words}")
    site.region.operator.writes_left = None
    site.writes_of_next_pod = None
    if trouble and trouble.startswith("deleted"):
        simulation.sites.expect(_ENDS, lambda: site.region.get(attempt.key) is None)
    simulation.sites.expect(_ENDS, lambda: site.region.operator.alive)
    return attempt


def _has_ended_well(simulation, attempt):
    if attempt.phase == "Refused":
        return must_accept_waiting_again(simulation, attempt.message)
    return attempt.phase == "Completed" or is_too_scattered(simulation, attempt)


def _watch(simulation, has_happened):
    """Wait in ever longer steps, so that a quick request is still met in its middle."""
    step = 0.005
    for _ in range(200):
        if has_happened():
            return
        simulation.wait(step)
        step = min(1.3 * step, 0.25)


def _interrupt(site, attempt, trouble):
    region = site.region
    pods = [name for name in site.jobs.containers if name.startswith(f"{attempt.key.name}-")]
    for pod in pods if trouble.startswith("worker") else ():
        (site.jobs.evict if trouble == "worker evicted" else site.jobs.kill)(pod)
    if trouble.endswith("cancelled"):
        region.command("replay", "cancel", attempt.key.name, "-n", attempt.key.namespace, ctrl_c=30)
    elif trouble.startswith("deleted"):
        region.delete(attempt.key)
        if trouble != "deleted":
            region.operator.writes_left = 1 + region.seed % 4
