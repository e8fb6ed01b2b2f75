"""``status.handover`` of a primary's Archive."""

from collections.abc import Sequence
from itertools import accumulate
from typing import Any, Final

from sluice.api.archive import HandoverStatus
from sluice.api.base import ANNOTATE_COMMAND
from sluice.api.standby import CANCEL_SWITCHOVER, StrandedRange
from sluice.plan.standby.handover import Handover, HandoverStage, LossReport
from sluice.plan.text import format_count, join_sentences, name_items
from sluice.plan.times import format_ms

_MOST_RANGE_BYTES: Final = 500_000
_RANGE_BYTES: Final = 80
"""The size of a range in JSON, without its topic's name."""


def build_handover_status(handover: Handover, detail: str = "", compacted: Sequence[str] = ()) -> HandoverStatus:
    """Describe an agreement. ``detail`` is what the operator is waiting for, or why it can't continue."""
    fields: dict[str, Any] = {
        "stage": handover.stage.value,
        "message": join_sentences(filter(None, _describe_stage(handover, detail))),
        "standbys": sorted(handover.standbys.values()),
    }
    if handover.request:
        fields["id"] = handover.request.id
        fields["mode"] = handover.request.mode
        fields["new_primary"] = handover.request.cluster
        fields["new_primary_kafka_id"] = handover.request.kafka_id
    if handover.loss:
        fields |= _build_loss_fields(handover, handover.loss, compacted)
    return HandoverStatus(**fields)


def _build_loss_fields(handover: Handover, loss: LossReport, compacted: Sequence[str]) -> dict[str, Any]:
    """The status fields for the records that remained on the previous primary. Only the ranges that fit are listed."""
    sizes = [2 * len(stranded.topic) + _RANGE_BYTES for stranded in loss.stranded]
    fitting = sum(total <= _MOST_RANGE_BYTES for total in accumulate(sizes))
    listed = loss.stranded[:fitting]
    topics = {stranded.topic for stranded in listed}
    may_have_more = bool(handover.incomplete or not loss.is_closed or not loss.is_compared)
    return {
        "stranded_offsets": sum(stranded.end - stranded.start for stranded in loss.stranded),
        "may_have_more": may_have_more or None,
        "stranded_partitions": len(loss.stranded),
        "stranded": [StrandedRange(**stranded._asdict()) for stranded in listed] or None,
        "compacted": sorted(topics.intersection(compacted)) or None,
        "state_topics": sorted(topics.intersection(handover.state_topics)) or None,
    }


def format_listed_standbys(status: HandoverStatus) -> str:
    """The standbys of a primary as the commands print them. Empty for a previous primary."""
    if status.stage == HandoverStage.PROMOTED or not status.standbys:
        return ""
    return f"{', '.join(status.standbys)} (listed in the archive, state unknown)"


def build_refused_promotion_status(handover: Handover, why: str) -> HandoverStatus:
    """Describe a primary that remains open, although the agreement contains a promotion."""
    request = handover.request
    message = (
        f"the bucket reports that {request.cluster if request else 'a standby'} has been promoted, but this cluster"
        f" remains open, because {why}. Both clusters may now accept writes, and the other standbys have stopped. To"
        " close this cluster, add the promoted standby's id to spec.standbys or, if it is already listed, remove that"
        " field. To keep this cluster as the primary instead, set spec.allowTakeoverFrom if the Ready condition offers"
        " that, or else archive it to another prefix. Then create its standbys again"
    )
    return HandoverStatus(
        stage=HandoverStage.OPEN.value,
        message=message,
        warnings=[message],
        standbys=sorted(handover.standbys.values()),
        new_primary=request.cluster if request else None,
        new_primary_kafka_id=request.kafka_id if request else None,
    )


def _describe_stage(handover: Handover, detail: str) -> list[str]:
    if (request := handover.request) is None:
        listed = format_count(len(handover.standbys), "standby")
        return [f"this cluster is the primary, and its archive lists {listed}", detail]
    if handover.stage is HandoverStage.PROMOTED:
        replaced = f"{request.cluster} has replaced this cluster as the primary, in a {request.mode.lower()}"
        sentences = [replaced, detail]
        if handover.loss:
            sentences += _describe_loss(handover.loss, handover)
        return sentences
    state = {
        HandoverStage.REQUESTED: f"the switchover to {request.cluster} can't start yet",
        HandoverStage.CLOSING: f"this cluster is closing for the switchover to {request.cluster}",
        HandoverStage.CLOSED: f"this cluster is closed, and is waiting for {request.cluster} to take over",
    }[handover.stage]
    deadline = f"the switchover's deadline is {format_ms(request.deadline_ms)}" if request.deadline_ms else ""
    cancel = (
        f"to cancel the switchover, annotate the Archive with {CANCEL_SWITCHOVER}={request.id} ({ANNOTATE_COMMAND})"
    )
    return [state, detail, deadline, cancel]


def _describe_loss(loss: LossReport, handover: Handover) -> list[str]:
    sentences = [_describe_stranded(loss, handover.state_topics)] if loss.stranded else []
    if incomplete := handover.incomplete:
        sentences.append(
            f"the new primary's copy of {name_items('topic', incomplete)} is incomplete at earlier offsets or"
            " inconsistent, which the warnings in its status.restore describe. Those records remain readable here"
        )
    if not loss.is_compared:
        sentences.append(
            "Sluice couldn't check whether this cluster has lost records and reused their offsets, because the"
            " standby's last archive commit has expired, the archive is damaged, or Sluice may not read the topics."
            " Records at such offsets aren't counted as stranded"
        )
    return sentences or ["the new primary has all of this cluster's records"]


def _describe_stranded(loss: LossReport, state_topics: Sequence[str]) -> str:
    """The message about the records that only the previous primary has, with advice.

    Those in ``state_topics``, which contain the state of applications, must not be copied to the new primary.
    """
    offsets, topics = sum(each.end - each.start for each in loss.stranded), {each.topic for each in loss.stranded}
    message = (
        f"the promotion didn't copy {format_count(offsets, 'offset')} of {name_items('topic', sorted(topics))}, which"
        " the Archive's status.handover.stranded lists"
    )
    state = sorted(topics.intersection(state_topics))
    if state:
        message += (
            f". Don't copy the records of {name_items('topic', state)}, because they contain applications' state that"
            " wouldn't match the consumer groups' offsets"
        )
    if len(state) == len(topics):
        return f"{message}. Stop this cluster's consumers, because they can still read these records"
    which = "the other" if state else "these"
    return (
        f"{message}. Unless you have already done so, copy {which} records before retention deletes them, and stop this"
        " cluster's consumers, because they can still read them"
    )
