"""Verifications of an archive, on its schedule and on request."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from sluice.api.archive import VERIFY_ANNOTATION, VerificationStatus
from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Archive
from sluice.api.reasons import Reason
from sluice.engine.archive.maintenance import MaintenanceState, end_maintenance, maintenance_objects, run_maintenance
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import make_condition, stamp_conditions
from sluice.engine.runtime.errors import WaitingError
from sluice.plan.archive.spec_checks import find_next_time
from sluice.plan.times import format_time

_TASK: Final = "verify"


async def verify_archive(scan: ArchiveScan) -> None:
    """Step: begin a verification that is due, or follow the one that runs. It needs no cluster."""
    context, archive, now = scan.context, scan.archive, scan.context.clock()
    run, request = archive.status.verification, archive.annotations.get(VERIFY_ANNOTATION)
    if scan.found is None:
        return
    if run is None or run.completion_time is not None:
        if not _is_due(archive, now):
            # The previous Job is still there if the operator stopped just after storing its result.
            objects = maintenance_objects(archive, _TASK)
            if run is not None and await context.kube.get("batch/v1", "Job", archive.namespace, objects.job):
                await end_maintenance(context, archive, _TASK)
            return
        run = VerificationStatus(start_time=now.replace(microsecond=0), request=request)
        await scan.store({"verification": {**run.manifest(), "request": request, "completionTime": None}})
    # The Job has a copy of the root key, which opens nothing after a rotation. Other arguments replace the Job.
    arguments = {"start": format_time(run.start_time), "rootKey": archive.spec.encryption.confirmed_copy}
    records = {"recordsDamage": archive.status.writer_since is not None}  # without a writer, it only reads the bucket
    try:
        state = await run_maintenance(context, archive, _TASK, {**arguments, **records})
    except WaitingError as error:  # a full quota must not stop the writer's steps
        state = MaintenanceState(delay=error.message)
    if state.result is None and state.error is None:
        if state.delay is not None:
            waiting = make_condition(ConditionType.VERIFIED, None, Reason.WORKERS_NOT_STARTED, state.delay)
            await scan.store({"conditions": replace_condition(scan, waiting)})
        elif state.percent is not None:
            if any(
                condition.reason == Reason.WORKERS_NOT_STARTED
                for condition in archive.status.conditions
                if condition.type == "Verified"
            ):
                running = make_condition(ConditionType.VERIFIED, None, Reason.PROGRESSING, "a verification is running")
                await scan.store({"conditions": replace_condition(scan, running)})
            await scan.store({"verification": {**run.manifest(), "percent": state.percent}})
        return
    is_sound = state.result is not None and state.result["sound"]
    message = state.result["message"] if state.result else f"the verification couldn't be completed: {state.error}"
    reason = Reason.VERIFIED if is_sound else Reason.VERIFICATION_FAILED
    defects = None if is_sound or state.result is None else message
    if state.result and state.result.get("onlyRecords"):  # `follow_repairs` takes over, by what the Job has recorded
        await scan.found.catalog.refresh_amendments()
        reason = Reason.REPAIRED if is_sound else Reason.RECORDS_DAMAGED
    if state.result and state.result.get("repairs"):
        message += f". {state.result['repairs']}"
    conditions = replace_condition(scan, make_condition(ConditionType.VERIFIED, is_sound, reason, message))
    ended = {"completionTime": format_time(now), "percent": None, "defects": defects}
    await scan.store({"verification": ended, "conditions": conditions})
    context.events.publish(archive, "Normal" if is_sound else "Warning", reason, message, action="Verify")
    await end_maintenance(context, archive, _TASK)


def _is_due(archive: Archive, now: datetime) -> bool:
    """Return whether to start a verification, because of a new request or the schedule."""
    previous, request = archive.status.verification, archive.annotations.get(VERIFY_ANNOTATION)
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
