"""Whether a standby can be promoted now, and the next step of its promotion."""

import json
from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import timedelta
from enum import Enum, auto
from typing import Final, NamedTuple

from sluice.api.restore import RestoreFrom
from sluice.api.standby import Promotion, PromotionMode
from sluice.manifests.names import content_hash
from sluice.plan.restore.frozen_plan import describe_holes
from sluice.plan.restore.missing_records_confirmation import LEFT_BEHIND
from sluice.plan.standby.allowed_standbys import list_unlisted_blockers
from sluice.plan.standby.handover import Handover, HandoverStage
from sluice.plan.standby.old_regions import list_old_primary_blockers
from sluice.plan.standby.open_now import opens_now
from sluice.plan.standby.opening import name_promotion
from sluice.plan.standby.progress import StandbyProgress, name_standby_holes
from sluice.plan.standby.record import ApprovedPromotion, StandbyRecord
from sluice.plan.standby.tail import TAIL_PATIENCE
from sluice.plan.standby.ways_out import offer_giving_up
from sluice.plan.text import join_some, name_items
from sluice.plan.times import describe_duration

_LONGEST_DELAY: Final = timedelta(minutes=2)
"""Nobody can write while the standby catches up with a closed primary, so it has to be close behind at the start."""
_RENEW_REQUEST_MS: Final = 120_000
"""The primary doesn't close for an old request, because its standby may be gone."""
_KEY_REMAINS: Final = (
    "A topic that you give up keeps its erased key. You then have to repeat the Erasure for this cluster"
)
_HOW_TO_CANCEL: Final = "To cancel the switchover and reopen the primary, remove spec.restoreFrom.promote"


@dataclass(frozen=True)
class PromotionBlockers:
    """The reasons against a promotion.

    Attributes:
        problems: these stop the standby from following, so they block every promotion.
        differences: the ways in which a switchover wouldn't be exact.
        before_closing: further reasons not to close the primary now.
        entries: the entries of ``allowMissing`` that these reasons ask for.
        refusals: those ``problems`` that block a failover even if it has all records.
    """

    problems: Sequence[str]
    differences: Sequence[str]
    before_closing: Sequence[str]
    entries: Sequence[str]
    refusals: Sequence[str] = ()

    @property
    def of_switchover(self) -> list[str]:
        """The reasons why a switchover doesn't start."""
        return [*self.problems, *self.differences, *self.before_closing]


class PromotionAction(Enum):
    """The next step of a promotion."""

    NONE = auto()
    APPROVE = auto()
    """Wait for the approvals, and then write the promotion to the audit log and to the standby's record."""
    REQUEST = auto()
    """Ask the primary's operator to close the primary."""
    WITHDRAW = auto()
    """Take back a request that the primary hasn't accepted, until the blockers are gone."""
    WAIT = auto()
    BLOCK = auto()
    """Wait for a person."""
    CANCEL = auto()
    FIX_LAST_COMMIT = auto()
    """Stop following the archive, so that a failover's topics and groups come from the same commit."""
    WAIT_FOR_TAIL = auto()
    """Wait for a failover's tail, which is all that is missing, for as long as the workers make progress."""
    TAKE_OVER = auto()


class PromotionDecision(NamedTuple):
    """An action, and the message for the status if the promotion can't continue immediately."""

    action: PromotionAction
    message: str = ""


def find_wanted_promotion(spec: RestoreFrom | None, record: StandbyRecord) -> Promotion | None:
    """The promotion in the spec, unless it was meant for another standby."""
    return spec.promote if spec and spec.promote and spec.promote.standby_id == record.id else None


def list_left_behind(spec: RestoreFrom) -> tuple[str, ...]:
    """The topics that may remain on the primary: unarchived ones in a switchover, and unfilled ones in a failover."""
    entries = sorted(set(spec.allow_missing or ()))
    return tuple(entry.removeprefix(LEFT_BEHIND) for entry in entries if entry.startswith(LEFT_BEHIND))


def list_given_up(record: StandbyRecord) -> tuple[str, ...]:
    """The topics that an approved failover doesn't wait for."""
    request = record.promotion.request if record.promotion else None
    return request.left_behind if request and request.mode is PromotionMode.FAILOVER else ()


def dump_request(spec: RestoreFrom) -> dict[str, object] | None:
    """The fields of ``promote`` that approvals refer to. An ``openNow`` that has no effect isn't among them."""
    if spec.promote is None:
        return None
    if opens_now(spec.promote):
        return spec.promote.manifest()
    return spec.promote.model_copy(update={"open_now": None}).manifest()


def hash_promotion(spec: RestoreFrom, record: StandbyRecord) -> str:
    """The hash that approvals refer to. It includes no commit, which would change faster than anybody can approve."""
    return content_hash([dump_request(spec), list_left_behind(spec), record.cancellations])


def end_promotion_before(record: StandbyRecord, first_ignored: int | None) -> StandbyRecord:
    """The record in which an approved promotion needs none of the archive commits that the user has given up."""
    approved = record.promotion
    if approved is None or first_ignored is None:
        return record
    last = first_ignored - 1
    limited = replace(
        approved,
        commit=min(approved.commit, last),
        last_commit=min(approved.last_commit, last),
        tail_commit=approved.tail_commit if approved.tail_commit <= last else 0,
    )
    return replace(record, promotion=limited)


def is_own_request(handover: Handover, record: StandbyRecord) -> bool:
    """Whether the promotion in the agreement is that of this standby."""
    return handover.request is not None and handover.request.kafka_id == record.kafka_id


def list_promotion_blockers(
    spec: RestoreFrom,
    record: StandbyRecord,
    handover: Handover,
    progress: StandbyProgress,
    problems: Sequence[str],
    delay: timedelta | None,
) -> PromotionBlockers:
    """The reasons against a promotion of a standby that has these ``problems``, and is ``delay`` behind.

    ``handover`` is the agreement between the standby and its primary. The ``problems`` block every promotion. The
    differences would make a switchover inexact, and ``before_closing`` only keeps a switchover from starting.
    ``entries`` are the ``allowMissing`` entries that would lift some of these reasons.
    """
    differences, entries = _list_differences(spec, record, progress)
    # The remaining reasons only keep a switchover from starting, and this one is past its request.
    if is_own_request(handover, record) and handover.stage is not HandoverStage.REQUESTED:
        return PromotionBlockers(problems, differences, (), entries)

    before_closing = _list_reasons_to_wait(progress, delay)
    if handover.request is not None and not is_own_request(handover, record):
        before_closing.append(f"a switchover to another standby, {handover.request.cluster}, is in progress")
    if handover.primary is None:
        before_closing.append(
            "the primary's operator hasn't responded, so it isn't running or is too old for a switchover. Start it, or"
            " upgrade Sluice in that region to 0.6.0"
        )
    else:
        before_closing += list_old_primary_blockers(handover.primary)
        before_closing += [*handover.primary.blockers, *list_unlisted_blockers(handover.primary, record.id)]
        if unarchived := sorted(set(handover.primary.unarchived) - set(list_left_behind(spec))):
            new_entries = [f"{LEFT_BEHIND}{name}" for name in unarchived]
            entries += new_entries
            before_closing.append(
                f"the archive doesn't include the primary's {name_items('topic', unarchived)}. Change spec.topics of"
                " the primary's Archive or, to leave these records behind, add"
                f" {join_some(list(map(json.dumps, new_entries)))} to spec.restoreFrom.allowMissing"
            )
    return PromotionBlockers(problems, differences, before_closing, entries)


def _list_differences(
    spec: RestoreFrom, record: StandbyRecord, progress: StandbyProgress
) -> tuple[list[str], list[str]]:
    """The ways in which the standby's records differ from the primary's, and the ``allowMissing`` entries for them."""
    entries = []
    differences = [
        f"{outdated}. Sluice fills such a topic again as soon as the archive has a complete restore point of it. To"
        " fill it with the records that the archive has now, delete it on the standby"
        for outdated in progress.list_outdated()
    ]
    differences += progress.list_kept()
    if progress.mixed:
        differences.append(
            f"a client has written to {name_items('topic', progress.mixed)} on the standby. Stop that client, and then"
            " delete each such topic on the standby, so that Sluice fills it again"
        )
    if progress.holes and (entry := name_standby_holes(record, progress.holes)) not in (spec.allow_missing or ()):
        entries.append(entry)
        differences.append(
            f"the standby is missing records in the primary's offsets {describe_holes(progress.holes)}. To switch over"
            f' without these records, add "{entry}" to spec.restoreFrom.allowMissing'
        )
    return differences, entries


def _list_reasons_to_wait(progress: StandbyProgress, delay: timedelta | None) -> list[str]:
    """The reasons why the standby isn't close enough behind its primary to start a switchover."""
    if waits := progress.list_waits():
        return waits
    if delay is not None and delay > _LONGEST_DELAY and not progress.list_kept():
        return [
            f"the standby is more than {describe_duration(_LONGEST_DELAY)} behind. Check the conditions of the"
            " primary's Archive, and the logs of the standby's workers. An open transaction on the primary also delays"
            " the standby until it ends"
        ]
    return []


def decide_promotion(
    spec: RestoreFrom,
    record: StandbyRecord,
    handover: Handover,
    progress: StandbyProgress,
    blockers: PromotionBlockers,
    now_ms: int,
) -> PromotionDecision:
    """The next step towards the promotion in the spec, for a standby that hasn't been promoted yet.

    ``handover`` is the agreement between the standby and its primary. A failover only needs its approval. A switchover
    is also requested from the primary, and finishes when the primary has closed.
    """
    wanted = find_wanted_promotion(spec, record)
    approved = record.promotion
    is_approved = approved is not None and approved.request.id == hash_promotion(spec, record)
    if wanted is not None and wanted.mode is PromotionMode.FAILOVER:
        # It replaces a switchover without cancelling it, so that a primary that has closed remains closed.
        if approved is None or not is_approved:
            return PromotionDecision(PromotionAction.APPROVE)
        return _decide_failover(wanted, approved, record, progress, blockers)
    # The spec has withdrawn or changed a promotion that was already approved or requested.
    if not is_approved and (approved is not None or is_own_request(handover, record)):
        return PromotionDecision(PromotionAction.CANCEL)
    if wanted is None:
        return PromotionDecision(PromotionAction.NONE)
    if decision := _decide_after_cancellation(record, handover):
        return decision
    stage = handover.stage if is_own_request(handover, record) else HandoverStage.OPEN
    if stage not in (HandoverStage.OPEN, HandoverStage.REQUESTED):
        return _decide_accepted_switchover(handover, progress, blockers)
    return _decide_request(wanted, stage, handover, blockers, now_ms, is_approved=is_approved)


def _decide_failover(
    wanted: Promotion,
    approved: ApprovedPromotion,
    record: StandbyRecord,
    progress: StandbyProgress,
    blockers: PromotionBlockers,
) -> PromotionDecision:
    """The next step of an approved failover."""
    # The groups' offsets come from the last applied commit, which has to know every partition.
    fill_commits = [fill.commit for fill in record.fills.values()]
    commit = max([approved.last_commit or approved.commit, *fill_commits])
    # In a disaster, most problems matter only if they keep records from arriving.
    reasons = blockers.refusals if progress.has_reached(commit) else blockers.problems
    noun = name_promotion(wanted)
    lacks_only_tail = progress.without_tail and replace(progress, without_tail=()).has_reached(commit)
    if lacks_only_tail and not blockers.refusals:
        return PromotionDecision(PromotionAction.WAIT_FOR_TAIL, _describe_tail_wait(noun, progress, blockers))
    decision = _decide_takeover(noun, progress, commit, reasons)
    # Before the takeover, the standby stops following, so that topics and groups come from the same commit.
    if decision.action is PromotionAction.TAKE_OVER and not approved.last_commit:
        return PromotionDecision(PromotionAction.FIX_LAST_COMMIT)
    # A problem has its own way out. Giving up a topic that only waits because of that problem would lose records.
    if decision.action is PromotionAction.WAIT and (waits := list_failover_waits(progress)):
        return decision._replace(message=f"the {noun} is waiting, because {'. Also, '.join(waits)}")
    if progress.erasing:
        return decision._replace(message=f"{decision.message}. {_KEY_REMAINS}")
    return decision


def list_failover_waits(progress: StandbyProgress) -> list[str]:
    """The work that has to finish before a failover, each with the entries that give up its topics."""
    waits = []
    if progress.filling:
        (filling,) = replace(progress, erasing=()).list_waits()
        waits.append(f"{filling}. {offer_giving_up(progress.filling)}")
    if progress.erasing:
        (erasing,) = replace(progress, filling=()).list_waits()
        waits.append(f"{erasing}. {offer_giving_up(progress.erasing)}. {_KEY_REMAINS}")
    return waits


def _describe_tail_wait(noun: str, progress: StandbyProgress, blockers: PromotionBlockers) -> str:
    message = (
        f"the {noun} is waiting, because the records behind open transactions haven't reached"
        f" {name_items('topic', progress.without_tail)} yet. It continues without these records if the workers make no"
        f" progress for {describe_duration(TAIL_PATIENCE)}"
    )
    return ". Also, ".join([message, *blockers.problems])


def _decide_after_cancellation(record: StandbyRecord, handover: Handover) -> PromotionDecision | None:
    """The next step if the agreement shows that the approved switchover was cancelled; otherwise None."""
    if record.promotion is None:
        return None
    reason = handover.find_cancellation(record.promotion.request.id)
    if reason is None:
        return None
    if not reason:  # this operator was interrupted while it cancelled the switchover
        return PromotionDecision(PromotionAction.CANCEL)
    message = f"the switchover was cancelled: {reason}. Remove spec.restoreFrom.promote before you try again"
    return PromotionDecision(PromotionAction.BLOCK, message)


def _decide_request(
    wanted: Promotion,
    stage: HandoverStage,
    handover: Handover,
    blockers: PromotionBlockers,
    now_ms: int,
    *,
    is_approved: bool,
) -> PromotionDecision:
    """The next step of a switchover that the primary's operator hasn't accepted yet."""
    is_requested = stage is HandoverStage.REQUESTED
    refusal = _explain_refusal(wanted, handover, blockers)
    if refusal is not None:
        return PromotionDecision(PromotionAction.WITHDRAW if is_requested else PromotionAction.BLOCK, refusal)
    # The primary ignores an old request, so the request is renewed while the standby waits.
    if handover.request is None or now_ms - handover.request.time_ms >= _RENEW_REQUEST_MS:
        return PromotionDecision(PromotionAction.REQUEST if is_approved else PromotionAction.APPROVE)
    return _wait_for_primary(handover, "to accept the request" if is_requested else "to close the primary")


def _decide_accepted_switchover(
    handover: Handover, progress: StandbyProgress, blockers: PromotionBlockers
) -> PromotionDecision:
    """The next step of a switchover for which the primary is closing or has closed."""
    if handover.stage is not HandoverStage.CLOSED or handover.final is None:
        return _wait_for_primary(handover, "to close the primary")
    reasons = [*blockers.problems, *blockers.differences]
    action, message = _decide_takeover("switchover", progress, handover.final.commit, reasons)
    return PromotionDecision(action, f"the primary is closed, and {message}. {_HOW_TO_CANCEL}")


def _wait_for_primary(handover: Handover, step: str) -> PromotionDecision:
    message = f"the switchover is waiting for the primary's operator {step}"
    if handover.primary and handover.primary.waits_for:
        message += f": {handover.primary.waits_for}"
    return PromotionDecision(PromotionAction.WAIT, message)


def _explain_refusal(wanted: Promotion, handover: Handover, blockers: PromotionBlockers) -> str | None:
    reasons = blockers.of_switchover
    if handover.primary and (why := handover.primary.stop_clients_because) and not wanted.clients_stopped:
        reasons.append(
            f"Sluice can't close the primary: {why}. Stop all its clients, and then set"
            " spec.restoreFrom.promote.clientsStopped: true"
        )
    if not reasons:
        return None
    return (
        f"the switchover can't start, and the primary remains open: {'. Also, '.join(reasons)}. The switchover starts"
        " automatically when this is resolved, unless you remove spec.restoreFrom.promote"
    )


def _decide_takeover(noun: str, progress: StandbyProgress, commit: int, reasons: Sequence[str]) -> PromotionDecision:
    if reasons:
        return PromotionDecision(PromotionAction.BLOCK, f"the {noun} can't finish: {'. Also, '.join(reasons)}")
    if progress.has_reached(commit):
        return PromotionDecision(PromotionAction.TAKE_OVER)
    why = ", and ".join(progress.list_waits()) or "the workers are copying the last archived records"
    return PromotionDecision(PromotionAction.WAIT, f"the {noun} is waiting, because {why}")
