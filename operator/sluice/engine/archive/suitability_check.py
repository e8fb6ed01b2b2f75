"""Tests that the bucket accepts the requests that expiry, Erasures and object locks need.

Without this test, an archive might not send these requests for months.
"""

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import Condition, ConditionType
from sluice.api.objects import Archive, Key, find_condition
from sluice.api.reasons import Reason
from sluice.archive.errors import ArchiveError, BucketRefusedError, DamagedArchiveError
from sluice.archive.store.bucket_check import check_deleting, check_locking
from sluice.archive.store.interface import ObjectStore
from sluice.archive.upkeep.old_packs import check_pack_not_hidden, find_old_packs
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.errors import WaitingError
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport

_AFTER_SUCCESS: Final = timedelta(days=1)
_AFTER_FAILURE: Final = timedelta(minutes=10)


@dataclass(frozen=True)
class _SuitabilityResult:
    state: object
    time: datetime
    condition: Condition

    def is_current(self, state: object, now: datetime) -> bool:
        lasts = _AFTER_SUCCESS if self.condition.status == "True" else _AFTER_FAILURE
        return self.state == state and abs(now - self.time) < lasts


class SuitabilityCheckStep(ReportingStep[Archive, ArchiveScan]):
    """Writes to the bucket, so it has to run after the steps that decide whether this Archive may write.

    A failure stops nothing, because an archive without deletions is still a backup. It has a condition of its own for
    the alert and the exit code: ``ExpiredOnTime`` is also false during each hold, and restores still work.
    """

    conditions = (ConditionType.BUCKET_SUITABLE,)

    def __init__(self) -> None:
        self._results: dict[Key, _SuitabilityResult] = {}

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._results.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``BucketSuitable``."""
        archive = scan.archive
        now = scan.context.clock()
        state = archive.uid, archive.generation, id(scan.repository.store)  # other credentials give another store
        result = self._results.get(archive.key)
        if result is None or not result.is_current(state, now):
            try:
                result = _SuitabilityResult(state, now, await _check_suitability(scan))
            except ArchiveError as error:
                raise WaitingError(*explain_archive_error(error)) from error
            self._results[archive.key] = result
            _warn_of_new_failure(scan, result.condition)
        return {archive.key: StepReport(conditions=[result.condition])}


async def _check_suitability(scan: ArchiveScan) -> Condition:
    """Test deletions and object locks in the bucket, and return the result as the ``BucketSuitable`` condition."""
    store = scan.repository.store
    unlocked = await _open_without_lock(scan)
    problems = []
    success_message = "Sluice successfully deleted a test object, as expiry and Erasures do"
    try:
        if protection := await check_deleting(store, unlocked):
            success_message = (
                f"Sluice can't test deletions yet, because {protection}. This protection can also delay Erasures"
            )
    except BucketRefusedError as error:
        problems.append(f"expiry and Erasures would fail, because a test of deletions failed: {error}")
    try:
        if store.lock:
            await check_locking(store, store.lock.compute_end(scan.context.archives.read_clock_ms()))
            success_message += ". The bucket extends and enforces object locks"
    except BucketRefusedError as error:
        problems.append(f"records may lose their protection, because a test of object locks failed: {error}")
    problems += await _find_hidden_pack(scan)
    reason = Reason.BUCKET_CHECK_FAILED if problems else Reason.BUCKET_CHECK_PASSED
    return make_condition(ConditionType.BUCKET_SUITABLE, not problems, reason, "; ".join(problems) or success_message)


async def _open_without_lock(scan: ArchiveScan) -> ObjectStore:
    """A store whose new objects aren't locked for ``keep``."""
    if scan.repository.store.lock is None:
        return scan.repository.store
    archives = scan.context.archives
    return archives.open_store(await archives.read_bucket(scan.archive), None)


async def _find_hidden_pack(scan: ArchiveScan) -> list[str]:
    try:
        packs = await find_old_packs(scan.repository.catalog)
        if packs:
            await check_pack_not_hidden(scan.repository.store, packs[0])
    except DamagedArchiveError:
        return []  # The Readable condition reports a lost commit.
    except BucketRefusedError as error:
        return [str(error)]
    return []


def _warn_of_new_failure(scan: ArchiveScan, condition: Condition) -> None:
    before = find_condition(scan.archive, ConditionType.BUCKET_SUITABLE)
    if condition.status == "False" and (before is None or before.status != "False"):
        scan.context.events.publish(
            scan.archive, "Warning", Reason.BUCKET_CHECK_FAILED, condition.message, action="Archive"
        )
