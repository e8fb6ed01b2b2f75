"""The two steps that the Archive's reconciler takes for standbys, and the cleanup when an Archive is deleted."""

import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Final

from sluice.api.objects import Archive, Key, cluster_key
from sluice.api.standby import CANCEL_SWITCHOVER, SWITCHOVER_CANCELLED_BY
from sluice.archive.errors import ArchiveError, BucketUnreachableError, KeyManagerUnreachableError, NameTakenError
from sluice.engine.archive.bucket import AGAIN_SECONDS, NO_TOPICS, choose_scan_timeline
from sluice.engine.archive.handover.agreement import PrimaryAgreement
from sluice.engine.archive.handover.allowed_standbys import drop_removed_standbys, explain_unallowed, refuse_promotion
from sluice.engine.archive.handover.previous_primary import LossUpdates, keep_closed
from sluice.engine.archive.handover.switchover import ClosingWatch, close_primary, reopen_primary, report_or_accept
from sluice.engine.archive.handover.transactions import read_open_transactions
from sluice.engine.archive.handover.without_catalog import find_own_generation, open_own_agreement
from sluice.engine.archive.maintenance import end_maintenance
from sluice.engine.archive.step_values import ArchiveScan
from sluice.engine.archive.writer import stop_writer
from sluice.engine.runtime.archives import explain_archive_error
from sluice.engine.runtime.errors import ChangedError, ClusterNotReadyError, NotLeaderError, UserError, WaitingError
from sluice.engine.runtime.reconciler import Context, Outcome
from sluice.engine.runtime.steps import AnyStep, Reports
from sluice.kafka.errors import KafkaError
from sluice.kube.errors import KubeError
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.generations import was_restored_after
from sluice.plan.handover.acceptance import SWITCHING
from sluice.plan.handover.closure import is_behind_status
from sluice.plan.standby.deadline import explain_missed_deadline
from sluice.plan.standby.handover import Handover, HandoverStage
from sluice.plan.standby.status import TAKEN_BACK
from sluice.plan.standby.transactions import TransactionWatch, track_long_transactions

logger = logging.getLogger(__name__)

_SOON: Final = Outcome(1.0)


class HandoverSteps:
    """The primary's side of the agreement. While the cluster is closed, the steps end the reconciliation."""

    def __init__(self) -> None:
        # By Archive: the readings during a switchover, the pace of loss reports, and the open transactions.
        self._watches: dict[Key, ClosingWatch] = {}
        self._losses: dict[Key, LossUpdates] = {}
        self._transactions: dict[Key, TransactionWatch] = {}

    def reset(self, key: Key) -> None:
        """Drop the state of an Archive that is deleted, or that has no handover to follow."""
        self._watches.pop(key, None)
        self._losses.pop(key, None)
        self._transactions.pop(key, None)

    def guard(self, *steps: Callable[[ArchiveScan], Awaitable[None]]) -> AnyStep[ArchiveScan]:
        """Join steps before `follow_outcome`, so that their failure keeps the primary neither closed nor open.

        Their error is raised after the agreement has been followed, unless a standby has replaced the cluster.
        """

        async def run(scan: ArchiveScan) -> Reports | None:
            try:
                for step in steps:
                    await step(scan)
            except ChangedError, NotLeaderError:
                raise
            except Exception as error:
                # A second attempt would delay the report of an outage, which matters more if there is no standby.
                is_outage = isinstance(error, (BucketUnreachableError, KeyManagerUnreachableError))
                if is_outage and scan.archive.status.handover is None:
                    raise
                if ended := await self._follow_after_failure(scan):
                    return ended
                raise
            return None

        return run

    async def _follow_after_failure(self, scan: ArchiveScan) -> Reports | None:
        """The part of `follow_outcome` that needs only the agreement: reopen the primary, or close it for good."""
        try:
            agreement = await open_own_agreement(scan)
            if agreement is None:
                return None
            if agreement.handover.stage is not HandoverStage.PROMOTED:
                # A cluster that takes the archive over cancels any switchover in the agreement itself.
                await _follow_cancellation(agreement, is_superseded=False)
            elif not agreement.handover.open_because and not _was_filled_again(agreement):
                return await self._follow_promotion(agreement)
        except (ArchiveError, KafkaError, KubeError, UserError, WaitingError) as error:
            # The condition shows the first error, which often has the same cause, and the next pass tries again.
            level = logging.DEBUG if scan.archive.status.handover is None else logging.WARNING
            logger.log(level, "%s: can't follow the agreement with its standbys now: %s", scan.archive.key, error)
        return None

    async def follow_outcome(self, scan: ArchiveScan) -> Reports | None:
        """Step: act on a promotion or a cancelled switchover, as the agreement in the bucket shows it.

        The agreement is the record that a primary and its standbys share, and each archive generation has its own.
        Returns an outcome if that ends the reconciliation, as it does for a primary that was replaced, and None to
        continue. Sets ``scan.handover`` if this cluster is the primary of a standby. The step runs before those of the
        archive writer, because they may fail.
        """
        own_generation = find_own_generation(scan)
        if own_generation is None:
            await _hide_handover(scan)
            return None

        # A cluster is superseded once another Kafka cluster has started a later generation.
        is_superseded = own_generation != scan.repository.catalog.amendments.timelines[-1]
        already_read = None if is_superseded else scan.newest_handover
        handover = already_read or await scan.repository.handovers.read(own_generation.number)
        agreement = PrimaryAgreement(scan, own_generation.number, handover)
        try:
            if handover.stage is HandoverStage.PROMOTED:
                is_released = is_superseded and await _release_if_reused(agreement)
                if not is_released:
                    return await self._follow_promotion(agreement)
            else:
                await _follow_cancellation(agreement, is_superseded=is_superseded)
                if not is_superseded:
                    await drop_removed_standbys(agreement)
                    await _withdraw_unread_report(agreement)
        except NameTakenError:  # a standby has changed the agreement first, so it has to be read again
            return {scan.archive.key: _SOON}

        if is_superseded or not _has_standby_or_request(agreement):
            self.reset(scan.archive.key)
            await _hide_handover(scan)
        else:
            scan.handover = agreement.handover
        return None

    async def _follow_promotion(self, agreement: PrimaryAgreement) -> Reports | None:
        """Step down as the primary, unless the promoted standby isn't allowed to replace it."""
        if refusal := await explain_unallowed(agreement):
            await refuse_promotion(agreement, refusal)
            return None
        return {agreement.scan.archive.key: await self._step_down(agreement)}

    async def advance_switchover(self, scan: ArchiveScan) -> Reports | None:
        """Step: report to the standbys, and close the cluster for a switchover. It needs a running archive writer.

        Returns None to let the later steps run. It returns an outcome, with the time until the next attempt, during a
        switchover, after a failed reopening, and if the standby has changed the agreement first (`NameTakenError`).
        """
        if scan.handover is not None or scan.archive.spec.standbys is not None:
            await scan.repository.keyrings.ensure_promotion_key()  # before any standby can get a report
        if scan.handover is None or not scan.has_writer:
            return None
        key = scan.archive.key
        agreement = PrimaryAgreement(scan, scan.timeline.number, scan.handover)
        scan.has_reported = True
        try:
            try:
                await self._advance(agreement)
                detail = agreement.handover.primary.waits_for if agreement.handover.primary else ""
            except (KafkaError, ClusterNotReadyError) as error:
                detail = error.message
                await _report_failure(agreement)
        except NameTakenError:
            return {key: _SOON}
        if agreement.handover.stage is HandoverStage.OPEN and agreement.handover.denied:  # the reopening has failed
            return {key: _SOON}
        await agreement.show(detail)
        if agreement.handover.stage in SWITCHING:
            return {key: Outcome(watch.pause.total_seconds()) if (watch := self._watches.get(key)) else _SOON}
        self._watches.pop(key, None)
        self._losses.pop(key, None)
        return None

    async def _advance(self, agreement: PrimaryAgreement) -> None:
        key = agreement.scan.archive.key
        if agreement.handover.stage not in SWITCHING:
            await report_or_accept(agreement, await self._find_long_transactions(agreement))
        if agreement.handover.stage in SWITCHING and (request := agreement.handover.request) is not None:
            if key not in self._watches or self._watches[key].request_id != request.id:
                await agreement.show()  # before any ACL, because `abandon_switchover` relies on the status
                self._watches[key] = ClosingWatch(request.id)
            await close_primary(agreement, request, self._watches[key])

    async def _find_long_transactions(self, agreement: PrimaryAgreement) -> tuple[str, ...] | None:
        scan = agreement.scan
        report = agreement.handover.primary
        found = await read_open_transactions(scan)
        now = scan.context.clock()
        watch = self._transactions.get(scan.archive.key) or TransactionWatch(now)
        watch, names = track_long_transactions(watch, report.long_transactions if report else None, found, now)
        self._transactions[scan.archive.key] = watch
        return names

    async def _step_down(self, agreement: PrimaryAgreement) -> Outcome:
        """Stop archiving a cluster that a standby has replaced, and keep it closed. Returns when to check it again."""
        scan = agreement.scan
        key = agreement.scan.archive.key
        try:  # first, so that no other failure leaves two clusters open
            await keep_closed(agreement, self._losses.setdefault(key, LossUpdates(scan.context.clock())))
        except KafkaError as error:
            shown = scan.archive.status.handover
            if shown is not None and shown.stranded_offsets is not None:  # the status keeps the last count
                raise
            await agreement.show(f"it may still be open: {error.message}", replace(agreement.handover, loss=None))
        if task := scan.archive.status.rewriting:
            await end_maintenance(scan.context, scan.archive, task)
            await scan.store({"rewriting": None})
        if scan.archive.status.topics is not None:
            await scan.store(NO_TOPICS)
        await stop_writer(scan)
        if agreement.handover.loss is not None:
            self._watches.pop(key, None)
        # After a switchover, check again quickly until the stranded offsets have been counted.
        return _SOON if key in self._watches else Outcome(AGAIN_SECONDS)


async def _release_if_reused(agreement: PrimaryAgreement) -> bool:
    """Record that a previous primary no longer stays closed, if it is in use again. Returns whether it is.

    It is in use again if it is taking the archive back, or if it was filled from the archive after the promotion.
    """
    scan = agreement.scan
    handover = agreement.handover
    if isinstance(choose_scan_timeline(scan), NewTimeline):  # this cluster may write to the archive again
        # The release is recorded before any ACL is deleted, so that the agreement never describes an open cluster as
        # closed.
        await agreement.write(handover.release(TAKEN_BACK))
        await reopen_primary(agreement, "it is taking the archive back")
        return True
    if _was_filled_again(agreement):
        await agreement.write(handover.release("it has been emptied and restored since"))
        return True
    return False


def _was_filled_again(agreement: PrimaryAgreement) -> bool:
    scan = agreement.scan
    last_commit_of_standby = max(agreement.handover.point_commit, agreement.handover.copied_commit)
    return was_restored_after(scan.archive, agreement.timeline, last_commit_of_standby, scan.cluster.status.restore)


def _has_standby_or_request(agreement: PrimaryAgreement) -> bool:
    return bool(agreement.handover.standbys or agreement.handover.request)


async def _withdraw_unread_report(agreement: PrimaryAgreement) -> None:
    """Remove the primary's report if no standby is left. It would become outdated, and mislead a later standby."""
    if not _has_standby_or_request(agreement):
        await agreement.write(replace(agreement.handover, primary=None))


async def _hide_handover(scan: ArchiveScan) -> None:
    if scan.archive.status.handover is not None:
        await scan.store({"handover": None})
        scan.context.enqueue(scan.cluster.key)


async def _follow_cancellation(agreement: PrimaryAgreement, *, is_superseded: bool) -> None:
    """Cancel a switchover that can't or mustn't continue, and reopen the primary if no switchover is in progress."""
    archive = agreement.scan.archive
    handover = agreement.handover
    refusal = await explain_unallowed(agreement) if handover.stage in SWITCHING else None
    if refusal:
        reopened = handover.cancel(refusal) if handover.request else replace(handover, stage=HandoverStage.OPEN)
        await agreement.write(reopened)
        handover = agreement.handover

    why = _explain_cancellation(agreement.scan, archive, handover, is_superseded=is_superseded)
    if why is not None:
        await agreement.write(handover.cancel(why))

    if agreement.handover.stage not in SWITCHING:
        await reopen_primary(agreement)
        shown = archive.status.handover.stage if archive.status.handover else None
        if shown in SWITCHING or (shown == HandoverStage.REQUESTED and agreement.handover.request is None):
            await agreement.show()


def _explain_cancellation(
    scan: ArchiveScan, archive: Archive, handover: Handover, *, is_superseded: bool
) -> str | None:
    """The reason to cancel the requested switchover, if there is a request and a reason."""
    request = handover.request
    if request is None:
        return None
    if is_superseded:
        return "another Kafka cluster has taken over the archive"
    if archive.annotations.get(CANCEL_SWITCHOVER) == request.id:
        user = archive.annotations.get(SWITCHOVER_CANCELLED_BY) or "someone"
        return f"{user} set {CANCEL_SWITCHOVER} on the primary's {archive.key}"
    earlier = handover.find_cancellation(request.id)
    if earlier is not None:
        return earlier
    return explain_missed_deadline(request, scan.context.archives.read_clock_ms()) or None


async def report_failed_pass(scan: ArchiveScan) -> None:
    """Tell the standbys that the pass has ended before their report, which would still call a switchover possible."""
    if scan.handover is None or scan.has_reported:
        return
    timeline = scan.repository.catalog.amendments.timelines[-1].number
    try:
        await _report_failure(PrimaryAgreement(scan, timeline, scan.handover))
    except ArchiveError as error:  # the condition shows the first error, and the next pass tries again
        logger.warning("%s: can't report a failure to its standbys now: %s", scan.archive.key, error)


async def _report_failure(agreement: PrimaryAgreement) -> None:
    """Report to the standbys that a request to the primary has failed, unless the primary is already closed.

    The text is fixed, because Kafka's errors vary and each change is written to the bucket. The status has the error.
    """
    handover = agreement.handover
    if handover.stage is HandoverStage.CLOSED or handover.primary is None:
        return
    message = f"a request to the primary has failed: see the status of its {agreement.scan.archive.key}"
    if handover.stage is HandoverStage.OPEN:
        report = replace(handover.primary, blockers=(message,), waits_for="")
    else:
        report = replace(handover.primary, waits_for=message)
    await agreement.write(replace(handover, primary=report))


async def abandon_switchover(context: Context, archive: Archive) -> None:
    """Cancel the switchover of an Archive that is being deleted, because nothing could reopen its cluster later."""
    shown = archive.status.handover
    timeline = archive.status.timeline
    if shown is None or timeline is None or shown.stage not in (HandoverStage.REQUESTED, *SWITCHING):
        return
    scan = ArchiveScan(context=context, resources=[archive])
    cluster = cluster_key(archive.spec.cluster_ref, archive.namespace)
    scan.cluster, scan.admin = await context.clusters.connect_for_cleanup(cluster)
    try:
        agreement = await _open_for_deletion(scan, timeline)
        if agreement.handover.stage is HandoverStage.PROMOTED:
            if not await explain_unallowed(agreement):
                await keep_closed(agreement, LossUpdates(context.clock()))
            return
        if agreement.handover.request is not None:
            await agreement.write(agreement.handover.cancel(f"the primary's {archive.key} was deleted"))
        await reopen_primary(agreement)
        await _hide_handover(scan)
    except ArchiveError as error:
        reason, message = explain_archive_error(error)
        raise WaitingError(reason, f"Sluice has to cancel the switchover first: {message}", AGAIN_SECONDS) from error


async def _open_for_deletion(scan: ArchiveScan, timeline: int) -> PrimaryAgreement:
    """Read the agreement, also in a damaged archive, unless the damage has made the agreement outdated."""
    archives = scan.context.archives
    try:
        scan.found = await archives.open(scan.archive)
    except ArchiveError:
        scan.found = await archives.open_without_catalog(scan.archive)
        if is_behind_status(await scan.found.handovers.read(timeline), scan.archive.status.handover):
            raise
    return PrimaryAgreement(scan, timeline, await scan.found.handovers.read(timeline))
