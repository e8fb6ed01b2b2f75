"""The Archive reconciler: its list of steps, and the handling of deleted Archives."""

import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from typing import Final

from sluice.api.base import Condition
from sluice.api.objects import Archive, Key, cluster_key
from sluice.api.reasons import Reason
from sluice.archive.errors import ArchiveError
from sluice.engine.archive import bucket, root_rotation_summaries_audit, vault_root_key
from sluice.engine.archive.agreement import read_newest_agreement
from sluice.engine.archive.connect_offsets import ConnectOffsetsSearch
from sluice.engine.archive.expiry import ExpiryStep
from sluice.engine.archive.handover.previous_primary import release_previous_primary
from sluice.engine.archive.handover.steps import HandoverSteps, abandon_switchover, report_failed_pass
from sluice.engine.archive.key_replacement import ErasedRecordsStep, LeakedKeysStep, end_finished_rewrite
from sluice.engine.archive.locks import LockStep
from sluice.engine.archive.lost_amendments import follow_amendments
from sluice.engine.archive.maximum_retention import keep_maximum_retentions
from sluice.engine.archive.older_restore_points import OlderPointsStep
from sluice.engine.archive.read_check import ReadCheckStep
from sluice.engine.archive.repairs import follow_repairs
from sluice.engine.archive.replaced_objects import ReplacedObjectsStep
from sluice.engine.archive.status import ArchiveGaps, ArchiveStatusWriter, measure_restore_point
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.suitability_check import SuitabilityCheckStep
from sluice.engine.archive.unarchived_state import find_unarchived_state
from sluice.engine.archive.verification import verify_archive
from sluice.engine.archive.writer import (
    ArchiveWriters,
    limit_archived_topics,
    revoke_writer,
    select_archived_topics,
    stop_writer,
)
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.bulk import collect_errors
from sluice.engine.runtime.conditions import is_ready, write_paused
from sluice.engine.runtime.deletion import finalize_resources
from sluice.engine.runtime.errors import ChangedError, UserError, WaitingError
from sluice.engine.runtime.first_steps import DueObjects
from sluice.engine.runtime.loop import explain_error, log_failure
from sluice.engine.runtime.reconciler import Context, Outcome, Results
from sluice.engine.runtime.steps import AnyStep, DepartureReason, list_unknown_conditions, notify_leaving, run_steps
from sluice.kafka.errors import KafkaError, KafkaRefusedError
from sluice.kube.errors import KubeError
from sluice.plan.standby.handover import HandoverStage

logger = logging.getLogger(__name__)

_PASSING: Final = (Reason.BUCKET_UNREACHABLE, Reason.KEY_MANAGER_UNREACHABLE)
_UNFIT: Final = (Reason.FOREIGN_BUCKET, Reason.ARCHIVE_DAMAGED, Reason.NEWER_FORMAT)
"""If the archive can't be opened for these reasons, a writer would take the names of objects that must be put back."""


def _continue_without(step: Callable[[ArchiveScan], Awaitable[None]]) -> Callable[[ArchiveScan], Awaitable[None]]:
    """Wrap a step that manages Jobs and Secrets, so that its failure doesn't stop expiry and object locks."""

    async def run(scan: ArchiveScan) -> None:
        try:
            await step(scan)
        except ChangedError:
            raise
        except (UserError, WaitingError) as error:
            scan.failure = scan.failure or error
        except KubeError as error:
            if is_ready(scan.archive) and not error.is_refusal:
                raise  # the loop reports a passing error only if it repeats
            scan.failure = scan.failure or WaitingError(*explain_error(error), bucket.AGAIN_SECONDS)

    return run


def _retry_soon_for_standby(archive: Archive, result: Outcome | Exception) -> Outcome | Exception:
    """Shorten the pause after a primary's failure, which can grow to minutes, and would delay reopening or closing it.

    The first failures of a ready Archive are retried soon anyway, and aren't reported.
    """
    shown = archive.status.handover
    if isinstance(result, Outcome) or shown is None or shown.stage == HandoverStage.PROMOTED:
        return result
    if isinstance(result, (UserError, WaitingError)):
        result.retry_after = min(result.retry_after or bucket.AGAIN_SECONDS, bucket.AGAIN_SECONDS)
        return result
    if isinstance(result, KafkaRefusedError):
        return UserError(result.reason, result.message, bucket.AGAIN_SECONDS)
    if is_ready(archive):
        return result
    log_failure(logger, str(archive.key), result)
    return WaitingError(*explain_error(result), bucket.AGAIN_SECONDS)


class ArchiveReconciler:
    """Reconciles Archives, each by itself, every ten seconds. Deleting one deletes nothing in its bucket."""

    kind = "Archive"

    def __init__(self, context: Context) -> None:
        self._context = context
        self._writers = ArchiveWriters(context)
        self._status = ArchiveStatusWriter(context)
        self._older_points = OlderPointsStep(context.index)
        self._handover = HandoverSteps()
        self._connect_offsets = ConnectOffsetsSearch(context.index)
        self._steps: Sequence[AnyStep[ArchiveScan]] = (
            vault_root_key.measure_rotation,
            self._handover.guard(
                bucket.check_spec,
                bucket.open_archive,
                follow_amendments,
                self._status.note_last_commit,
                _continue_without(verify_archive),
                follow_repairs,
                self._older_points,
            ),
            # Add no step from here to `follow_outcome` unless the agreement with the standbys depends on it.
            bucket.connect_archived_cluster,
            bucket.create_archive,
            bucket.refuse_second_archive,
            read_newest_agreement,
            self._handover.follow_outcome,
            bucket.follow_timeline,
            # From here on, this Archive is the one that writes.
            bucket.check_before_writing,
            bucket.begin_timeline,
            root_rotation_summaries_audit.rotate_root_key,
            select_archived_topics,
            keep_maximum_retentions,
            limit_archived_topics,
            _continue_without(self._writers),
            self._handover.advance_switchover,
            root_rotation_summaries_audit.write_summaries,
            root_rotation_summaries_audit.audit_last_commit,
            find_unarchived_state,
            self._connect_offsets,
            ReadCheckStep(),
            ArchiveGaps(),
            _continue_without(end_finished_rewrite),
            vault_root_key.destroy_dropped_keys,
            ErasedRecordsStep(),
            LeakedKeysStep(),
            ExpiryStep(context),
            self._older_points,  # again, so that the status never offers a point that has just expired
            ReplacedObjectsStep(),
            follow_amendments,  # again, since the steps before may have added amendments
            LockStep(),
            SuitabilityCheckStep(),
        )

    def lane(self, key: Key) -> str:
        """Each Archive has its own lane, so that a slow bucket delays no other."""
        return str(key)

    def list_unknown_conditions(self, archive: Archive, reason: Reason, why: str) -> list[Condition]:
        """The conditions that stop being true while the Archive's reconciliation fails, as ``Unknown``."""
        return list_unknown_conditions(self._steps, archive, reason, why)

    async def reconcile(self, keys: Sequence[Key]) -> Mapping[Key, Outcome | Exception]:
        """Reconcile the Archives with these keys."""
        due: DueObjects[Archive] = DueObjects(self._context, keys)
        results: Results = {**dict.fromkeys(keys, Outcome()), **due.unreadable}
        for key in due.gone:
            await notify_leaving(self._steps, key, None, DepartureReason.GONE)
            self._writers.forget(key)
            self._handover.reset(key)
            self._context.archives.forget(key)
        for archive in due.finalizing:
            await notify_leaving(self._steps, archive.key, archive, DepartureReason.DELETING)
            cluster = cluster_key(archive.spec.cluster_ref, archive.namespace)
            results |= await finalize_resources(
                self._context, cluster, [archive], due=[archive], undo=self._revoke, instead=self._release
            )
        for archive in due.paused:  # its writer stops sooner or later, so the alert needs the metrics
            measure_restore_point(self._context, archive, archive.status.restore_point)
            await write_paused(self._context, archive)
        for archive in due.live:
            try:
                result = await self._run_steps(ArchiveScan(context=self._context, resources=[archive]))
            except (KubeError, TimeoutError) as error:
                result = error
            results[archive.key] = _retry_soon_for_standby(archive, result)
        return results

    async def _revoke(self, archives: list[Archive]) -> dict[Key, Exception]:
        async def undo(archive: Archive) -> None:
            await abandon_switchover(self._context, archive)
            # Its status may have learned of the promotion only now.
            await release_previous_primary(self._context, self._context.archives.find(archive.namespace, archive.name))
            await revoke_writer(self._context, archive)

        return await collect_errors(archives, undo)

    async def _release(self, archives: list[Archive]) -> dict[Key, Exception]:
        return await collect_errors(archives, lambda archive: release_previous_primary(self._context, archive))

    async def _run_steps(self, scan: ArchiveScan) -> Outcome | Exception:
        """Run the Archive's steps and write its status. Return the outcome, or the error that has stopped the steps.

        After an error in the archive or the spec, the writer's credentials are still renewed, so that archiving
        continues. The writer is stopped only if the archive can't be opened because it is foreign, damaged or of a
        newer format.
        """
        key = scan.archive.key
        measure_restore_point(self._context, scan.archive, scan.archive.status.restore_point)
        try:
            if ended := await run_steps(self._steps, scan):
                return ended[key]
            await self._status.write(scan, self._steps)
            if scan.failure is not None:
                scan.failure.keeps_measurements = True
                raise scan.failure
        except ArchiveError as error:
            reason, message = explain_archive_error(error)
            is_unfit_for_writing = reason in _UNFIT and scan.found is None
            await self._spare_writer(scan, stop=is_unfit_for_writing)
            error_class = WaitingError if reason in _PASSING else UserError
            return error_class(reason, message, bucket.AGAIN_SECONDS)
        except UserError as error:
            await self._spare_writer(scan, stop=False)
            await report_failed_pass(scan)
            error.retry_after = error.retry_after or bucket.AGAIN_SECONDS
            return error
        except KafkaRefusedError as error:
            await report_failed_pass(scan)
            return error
        except (WaitingError, KafkaError) as error:
            return error
        return Outcome(bucket.AGAIN_SECONDS)

    async def _spare_writer(self, scan: ArchiveScan, *, stop: bool) -> None:
        """After a failed pass, let the writer go on with the keys that it has, or else stop it."""
        try:
            await (stop_writer(scan) if stop else self._writers.renew_credentials(scan.archive))
        except (KafkaError, KubeError, WaitingError) as error:
            logger.warning("%s: can't change its writer's credentials now: %s", scan.archive.key, error)
