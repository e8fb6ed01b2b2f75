"""Tests that an archive can be read in the ways of a restore and of a replay, long before either is needed."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

from sluice.api.base import ConditionType
from sluice.api.objects import Archive, Key
from sluice.api.reasons import Reason
from sluice.archive.errors import ArchiveError, BucketRefusedError
from sluice.archive.store.bucket_check import check_reading, check_signed_url
from sluice.archive.store.identity import IDENTITY_NAME
from sluice.archive.store.interface import ObjectStore
from sluice.archive.upkeep.old_packs import check_pack_readable, find_old_packs
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.runtime.conditions import make_condition
from sluice.engine.runtime.reconciler import Context
from sluice.engine.runtime.steps import DepartureReason, ReportingStep, Reports, StepReport
from sluice.plan.archive.commits import Pack

_EVERY: Final = timedelta(hours=1)
_PASSED: Final = "Sluice successfully read the bucket through a signed URL, as a replay does"
_AS_RESTORE: Final = ", and with spec.storage.secretName, as a restore does"
_WITH_IDENTITY: Final = (
    ". A restore uses the cloud identity of spec.template, which the operator can't test. To test it regularly, set"
    " spec.verify.schedule"
)


async def check_readers(
    context: Context, archive: Archive, store: ObjectStore, name: str, packs: Sequence[Pack] = ()
) -> None:
    """Read an object and ``packs`` with the pods' credentials, and the object by a URL that ``store`` signs."""
    storage = archive.spec.storage
    has_own_secret = storage.secret_name is not None and storage.operator_secret_name is not None
    try:
        store_of_pods = await context.archives.get_store_of_pods(archive) if has_own_secret else store
        data = await check_reading(store_of_pods, name)
        for pack in packs:
            await check_pack_readable(store_of_pods, pack)
    except BucketRefusedError as error:
        whose = "spec.storage.secretName" if storage.secret_name else "the operator's credentials"
        raise BucketRefusedError(
            f"a restore would fail, because the bucket can't be read with {whose}: {error}"
        ) from None
    await check_signed_url(store, name, data)


@dataclass(frozen=True)
class _Passed:
    state: object
    time: datetime


class ReadCheckStep(ReportingStep[Archive, ArchiveScan]):
    """Repeats the test each hour, since permissions change, and in each pass after a failure. The writer goes on."""

    conditions = (ConditionType.READABLE,)

    def __init__(self) -> None:
        self._passed: dict[Key, _Passed] = {}

    async def leave(self, key: Key, resource: Archive | None, why: DepartureReason, /) -> None:
        """Drop what is remembered about an Archive."""
        self._passed.pop(key, None)

    async def run(self, scan: ArchiveScan, /) -> Reports:
        """The condition ``Readable``."""
        archive = scan.archive
        store = scan.repository.store
        now = scan.context.clock()
        state = archive.uid, archive.generation, id(store)  # other credentials give another store
        passed = self._passed.pop(archive.key, None)
        if passed is None or passed.state != state or abs(now - passed.time) >= _EVERY:
            try:
                packs = await find_old_packs(scan.repository.catalog)
                await check_readers(scan.context, archive, store, IDENTITY_NAME, packs)
            except ArchiveError as error:
                failed = make_condition(ConditionType.READABLE, False, Reason.READ_CHECK_FAILED, str(error))
                return {archive.key: StepReport(conditions=[failed])}
            passed = _Passed(state, now)
        self._passed[archive.key] = passed
        message = _PASSED + (_AS_RESTORE if archive.spec.storage.secret_name else _WITH_IDENTITY)
        condition = make_condition(ConditionType.READABLE, True, Reason.READ_CHECK_PASSED, message)
        return {archive.key: StepReport(conditions=[condition])}
