"""Verifications of an archive, on its schedule and on request."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from sluice.api.archive import VERIFY_ANNOTATION, VerificationStatus
from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.engine.archive.maintenance import MaintenanceState, end_maintenance, maintenance_objects, run_maintenance
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import make_condition, stamp_conditions
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.reconciler import Context
from sluice.plan.archive.spec_checks import find_next_time
from sluice.plan.times import format_time

_TASK: Final = "verify"


async def verify_archive(scan: ArchiveScan) -> None:
    """Step: begin a verification that is due, or follow the one that runs. It needs no cluster."""
    archive = scan.archive
    now = scan.context.clock()
    if scan.found is None:
        return

    run = archive.status.verification
    if run is None or run.completion_time is not None:
        if not _is_due(archive, now):
            if run is not None:
                await _end_leftover_job(scan.context, archive)
            return
        request = archive.annotations.get(VERIFY_ANNOTATION)
        run = VerificationStatus(start_time=now.replace(microsecond=0), request=request)
        await scan.store({"verification": {**run.manifest(), "request": request, "completionTime": None}})

    state = await _run_job(scan.context, archive, run)
    if state.result is None and state.error is None:
        await _report_progress(scan, archive, run, state)
        return

    if state.result and state.result.get("onlyRecords"):  # `follow_repairs` takes over, by what the Job has recorded
        await scan.found.catalog.refresh_amendments()
    await _report_result(scan, archive, state, now)
    await end_maintenance(scan.context, archive, _TASK)


async def _end_leftover_job(context: Context, archive: Archive) -> None:
    """Delete the previous Job, which is still there if the operator stopped just after storing its result."""
    objects = maintenance_objects(archive, _TASK)
    if await context.kube.get("batch/v1", "Job", archive.namespace, objects.job):
        await end_maintenance(context, archive, _TASK)


async def _run_job(context: Context, archive: Archive, run: VerificationStatus) -> MaintenanceState:
    arguments = {
        "start": format_time(run.start_time),
        # The Job has a copy of the root key, which opens nothing after a rotation. Other arguments replace the Job.
        "rootKey": archive.spec.encryption.confirmed_copy,
        "recordsDamage": archive.status.writer_since is not None,  # without a writer, it only reads the bucket
    }
    try:
        return await run_maintenance(context, archive, _TASK, arguments)
    except WaitingError as error:  # a full quota must not stop the writer's steps
        return MaintenanceState(delay=error.message)


async def _report_progress(
    scan: ArchiveScan, archive: Archive, run: VerificationStatus, state: MaintenanceState
) -> None:
    """Write to the status why the verification's Job hasn't started, or how far it has got."""
    if state.delay is not None:
        waiting = make_condition(ConditionType.VERIFIED, None, Reason.WORKERS_NOT_STARTED, state.delay)
        await scan.store({"conditions": replace_condition(scan, waiting)})
        return
    if state.percent is None:
        return
    was_waiting = any(
        condition.type == "Verified" and condition.reason == Reason.WORKERS_NOT_STARTED
        for condition in archive.status.conditions
    )
    if was_waiting:
        running = make_condition(ConditionType.VERIFIED, None, Reason.PROGRESSING, "a verification is running")
        await scan.store({"conditions": replace_condition(scan, running)})
    await scan.store({"verification": {**run.manifest(), "percent": state.percent}})


async def _report_result(scan: ArchiveScan, archive: Archive, state: MaintenanceState, now: datetime) -> None:
    result = state.result
    if result is None:
        is_sound = False
        reason = Reason.VERIFICATION_FAILED
        message = f"the verification couldn't be completed: {state.error}"
        defects = None
    else:
        is_sound = result["sound"]
        reason = _choose_reason(result)
        message = result["message"]
        defects = None if is_sound else message
        if result.get("repairs"):
            message += f". {result['repairs']}"

    conditions = replace_condition(scan, make_condition(ConditionType.VERIFIED, is_sound, reason, message))
    ended = {"completionTime": format_time(now), "percent": None, "defects": defects}
    await scan.store({"verification": ended, "conditions": conditions})
    scan.context.events.publish(archive, "Normal" if is_sound else "Warning", reason, message, action="Verify")


def _choose_reason(result: Mapping[str, Any]) -> Reason:
    if result.get("onlyRecords"):
        return Reason.REPAIRED if result["sound"] else Reason.RECORDS_DAMAGED
    return Reason.VERIFIED if result["sound"] else Reason.VERIFICATION_FAILED


def _is_due(archive: Archive, now: datetime) -> bool:
    """Return whether to start a verification, because of a new request or the schedule."""
    previous = archive.status.verification
    request = archive.annotations.get(VERIFY_ANNOTATION)
    answered_request = previous.request if previous else None
    if request and request != answered_request:
        return True
    if archive.spec.verify is None:
        return False
    completed = previous.completion_time if previous else None
    next_time = find_next_time(archive.spec.verify.schedule, completed or archive.created)
    return next_time is not None and next_time <= now


def replace_condition(scan: ArchiveScan, new: Condition) -> list[dict[str, object]]:
    """The Archive's conditions with ``new`` in the place of its type, as the status stores them."""
    archive: Archive = scan.archive
    others = [condition for condition in archive.status.conditions if condition.type != new.type]
    return [condition.manifest() for condition in (*others, *stamp_conditions(archive, scan.context.clock(), [new]))]
