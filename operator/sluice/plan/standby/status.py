"""The status of a standby: while it follows, at its end, and afterwards."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Final

from sluice.api.restore import RestoreFrom, RestorePhase, RestoreStatus
from sluice.api.standby import (
    MOST_LISTED,
    PreviousPrimary,
    PreviousPrimaryState,
    PromotionMode,
    StandbyState,
    StandbyStatus,
    StrandedRange,
)
from sluice.manifests.names import RECORD_TOPIC
from sluice.plan.archive.amendments import NewTimeline
from sluice.plan.archive.commits import RestorePoint
from sluice.plan.restore.application_steps import refer_to_application_steps
from sluice.plan.restore.progress import Positions, count_bytes, count_records, measure_percent
from sluice.plan.standby.allowed_standbys import explain_unlisted_promotion
from sluice.plan.standby.handover import Handover, LossReport
from sluice.plan.standby.record import StandbyRecord
from sluice.plan.text import format_count, join_some, name_items
from sluice.plan.times import format_duration, format_time

TAKEN_BACK: Final = "it has taken the archive back"
_NEW_OFFSETS: Final = "The records have new offsets, so don't use offsets that you have stored outside Kafka"
_OPENED: Final = (
    "the standby is open as an independent copy, with the records that a failover would have. It hasn't replaced the"
    " primary, so make sure that clients use only one of the two clusters"
)


def describe_standby(record: StandbyRecord, positions: Positions, state: StandbyState) -> RestoreStatus:
    """The part of the status that follows from the record and the positions."""
    plan, promotion = record.plan, record.promotion
    return RestoreStatus(
        phase=RestorePhase.RUNNING,
        kafka_id=record.kafka_id,
        archive_id=record.archive_id,
        plan_hash=promotion.request.id if promotion else record.start_hash,
        approval=promotion.approval if promotion else record.approval,
        start_time=record.start_time,
        topics=sum(not topic.is_journal for topic in plan.topics),
        percent=measure_percent(plan, positions),
        records=count_records(plan, positions),
        bytes=count_bytes(plan, positions),
        standby=StandbyStatus(
            id=record.id,
            state=state,
            primary_kafka_id=record.primary_kafka_id,
            timeline=record.timeline,
            promotion=promotion.request.mode if promotion and not promotion.is_opening else None,
        ),
    )


def update_standby(status: RestoreStatus, **fields: object) -> RestoreStatus:
    """The status with other values in ``standby``."""
    return status.model_copy(update={"standby": status.standby and status.standby.model_copy(update=fields)})


def measure_delay_seconds(complete_until: str | None, now: datetime) -> int | None:
    """The age of ``completeUntil``. That time is from the primary's clock, which may be a little ahead."""
    return max(0, int((now - datetime.fromisoformat(complete_until)).total_seconds())) if complete_until else None


def describe_delay_before_failover(standby: StandbyStatus, now: datetime) -> str:
    """The standby's delay at this moment, however old its status is, and what it means for a failover."""
    if standby.complete_until is None:
        return "the standby's delay is unknown, because it hasn't reported a time up to which it has all records"
    # The operator's own measurement is a lower limit, in case this computer's clock is behind.
    seconds = max(measure_delay_seconds(standby.complete_until, now) or 0, standby.delay_seconds or 0)
    return (
        f"the standby's delay is {format_duration(seconds)}, so records that were written after"
        f" {standby.complete_until} may be lost"
    )


def report_standby_interruption(status: RestoreStatus, why: str, now: datetime) -> RestoreStatus:
    """The status of a standby that Sluice can't look at now. Its delay grows, and it can't be promoted."""
    if status.standby is None:
        return status
    delay = measure_delay_seconds(status.standby.complete_until, now)
    return update_standby(status, delay_seconds=delay, switchover_blockers=[why], failover_blockers=[why])


def warn_of_other_topics(point: RestorePoint) -> list[str]:
    """A warning about the primary's topics that a restore point doesn't include."""
    if not point.others:
        return []
    return [
        (
            f"this cluster doesn't have {format_count(point.others, 'topic')} of the primary that the archive didn't"
            f" include or hadn't finished copying, such as {join_some(point.other_names)}"
        )
    ]


def warn_of_unselected_topics(names: Collection[str]) -> list[str]:
    """A warning about copied topics that the standby's own Archive doesn't select."""
    message = (
        f"{name_items('topic', sorted(names))} won't be archived after a promotion. Use the same spec.topics in the"
        " Archives of both regions, and the same labels and residency in their Topic objects"
    )
    return [message] if names else []


def warn_of_exempt_topics(names: Collection[str]) -> list[str]:
    """A warning about copied topics in ``allowMissing``, where an entry may be left from another purpose."""
    message = (
        f"spec.restoreFrom.allowMissing lists the copied {name_items('topic', sorted(names))}, so even a switchover may"
        " miss the last records and committed offsets. A failover gives up such a topic, and doesn't wait until"
        " an erased key has left it. Remove each such entry, unless the brokers write to the topic"
    )
    return [message] if names else []


def report_standby_end(
    status: RestoreStatus,
    mode: PromotionMode | None,
    warnings: Sequence[str],
    now: datetime,
    incomplete: Sequence[str] = (),
) -> RestoreStatus:
    """The result of a promotion or, without a ``mode``, of a standby whose ``restoreFrom`` was removed."""
    steps = refer_to_application_steps(status.applications)
    message = f"{_describe_end(status, mode, incomplete)}. {_NEW_OFFSETS}{steps}"
    if warnings:
        message += ". See status.restore.warnings"
    result: dict[str, object] = {
        "phase": RestorePhase.COMPLETED if mode else RestorePhase.ABANDONED,
        "message": message,
        "completion_time": format_time(now),
        "warnings": list(warnings),
    }
    if not mode:
        result["standby"] = None
    status = update_standby(status, incomplete=list(incomplete[:MOST_LISTED]) or None)
    return status.model_copy(update=result)


def _describe_end(status: RestoreStatus, mode: PromotionMode | None, incomplete: Sequence[str]) -> str:
    """The sentences on how a standby has ended, and on the records that it may be missing.

    ``mode`` is None if ``restoreFrom`` was removed. The standby was then opened if the status has a ``point_time``, and
    otherwise abandoned. ``incomplete`` lists the topics that may be missing more than the others.
    """
    if mode is PromotionMode.SWITCHOVER:
        which = "all records that spec.restoreFrom.allowMissing doesn't list" if incomplete else "all records"
        message = (
            f"the switchover succeeded. This cluster is the primary and has {which}, and each consumer group continues"
            " where it committed"
        )
        if incomplete:
            message += f", except that groups may repeat the last records of {name_items('topic', incomplete)}"
        return message
    if mode is PromotionMode.FAILOVER or status.point_time:
        result_of = "the failover is complete, and this cluster is the primary" if mode else _OPENED
        message = (
            f"{result_of}. Records that were written after"
            f" {status.point_time} may be missing, transactions of that time may be incomplete, and consumer groups"
            " repeat the records that they processed after that time"
        )
        if incomplete:
            message += (
                f". In {name_items('topic', incomplete)}, earlier records may be missing too, or the records may not"
                " match the groups' offsets"
            )
        return message
    return (
        "the standby was abandoned, so this cluster is now an independent copy that may be missing records. It"
        " hasn't replaced the primary, so make sure that clients use only one of the two clusters"
    )


def show_agreement(status: RestoreStatus, handover: Handover, timelines: Sequence[NewTimeline]) -> RestoreStatus:
    """The status of a promoted cluster, updated with the present state of the previous primary.

    ``handover`` is the promotion's agreement in the bucket, to which the previous primary reports. ``timelines`` are
    the archive generations. If another cluster has written a generation since the promotion, the message says so.
    """
    if (standby := status.standby) is None:
        return status
    # The Kafka ids of the archive's primaries since the generation that this standby followed.
    later = [timeline.kafka_id for timeline in timelines if timeline.number > standby.timeline]
    loss, why_open = handover.loss, handover.open_because or explain_unlisted_promotion(handover, standby.id)
    if standby.primary_kafka_id in later:  # release 0.4.0 doesn't record its reopening in the agreement
        why_open = TAKEN_BACK
    if handover.promoted == status.kafka_id:
        previous = describe_previous_primary(loss, was_closed=handover.was_closed_by_acls, why_open=why_open)
    else:
        why = "the bucket doesn't contain this promotion, which was made on a copy of the bucket or without any"
        archiving = later[-1] if later else handover.successor or standby.primary_kafka_id
        if handover.successor not in ("", status.kafka_id):
            why += f". Kafka cluster {handover.successor} has replaced that primary too, and may also be in use"
        previous = describe_unclosed_primary(why, None if archiving == status.kafka_id else archiving)
    status = update_standby(status, previous_primary=previous)
    if set(later) <= {status.kafka_id}:
        return status
    since = (
        "and has since taken the archive back from another cluster"
        if later[-1] == status.kafka_id
        else f"but the archive's primary is now Kafka cluster {later[-1]}. To use this Kafka cluster for a new standby,"
        f" delete its Archive and MessagingCluster, and then all its topics, including {RECORD_TOPIC}"
    )
    return status.model_copy(update={"message": f"this cluster was promoted at {status.completion_time}, {since}"})


def describe_unclosed_primary(why: str, archive_owner: str | None) -> PreviousPrimary:
    """Describe a previous primary that will never learn of the promotion, and the steps that the user has to take.

    ``archive_owner`` is the Kafka cluster that the archive belongs to, or None if this cluster has taken it over.
    """
    sentences = [
        f"the previous primary may accept writes, and won't close automatically, because {why}",
        "If this cluster replaces it, close it yourself as soon as you can reach it: stop its clients, and delete its"
        " User objects, or add an ACL there that denies Write on all topics for User:*",
        "Sluice can't count the records that only the previous primary has",
    ]
    if archive_owner is not None:
        sentences.append(
            f"If this cluster isn't archived yet, set spec.allowTakeoverFrom: {archive_owner} in its Archive or, if"
            " the bucket or its root key is lost, create that Archive again with a new bucket"
        )
    sentences.append("Afterwards, remove spec.restoreFrom to end this warning")
    return PreviousPrimary(state=PreviousPrimaryState.MAY_BE_OPEN, message=". ".join(sentences))


def doubt_previous_primary(status: RestoreStatus, why: str) -> RestoreStatus:
    """The status of a promoted cluster that can't read the agreement, and so wouldn't notice a reopening."""
    if (previous := status.standby and status.standby.previous_primary) is None:
        return status
    if previous.state is PreviousPrimaryState.MAY_BE_OPEN:
        return status
    doubt = describe_previous_primary(None, was_closed=False, why_open=why)
    changed = previous.model_copy(update={"state": doubt.state, "message": doubt.message})
    return update_standby(status, previous_primary=changed)


def describe_previous_primary(loss: LossReport | None, *, was_closed: bool, why_open: str = "") -> PreviousPrimary:
    """Describe whether the previous primary is closed, and which of its records the promotion didn't copy.

    ``loss`` is the report of that cluster's operator, or None until it arrives. Until then, ``was_closed`` shows
    whether a switchover has closed the cluster. ``why_open`` is a known reason that it may be open, and overrides both.
    """
    is_closed = not why_open and (loss.is_closed if loss else was_closed)
    state = PreviousPrimaryState.CLOSED if is_closed else PreviousPrimaryState.MAY_BE_OPEN
    if is_closed:
        message = "the previous primary is closed"
    elif why_open:
        message = (
            f"the previous primary may accept writes, because {why_open}. Make sure that clients use only one of the"
            " two clusters. If the previous primary no longer exists, remove spec.restoreFrom to end this warning"
        )
    else:
        why = "Sluice can't close it with ACLs" if loss else "its operator hasn't confirmed that it is closed"
        message = f"the previous primary may still accept writes, because {why}. Make sure that no client uses it"
        message += ". If it will never return, remove spec.restoreFrom to end this warning"
    if loss is None:
        return PreviousPrimary(state=state, message=message)
    if offsets := sum(span.end - span.start for span in loss.stranded):
        names = name_items("topic", sorted({span.topic for span in loss.stranded}))
        message += (
            f". It has {format_count(offsets, 'offset')} of {names} that the promotion didn't copy. To get the"
            " ReplayJobs that copy them, run kubectl sluice standby show for that cluster"
        )
    if not loss.is_compared:
        message += ". Sluice couldn't check whether its logs have changed at offsets that the standby had copied"
    stranded = [StrandedRange(**span._asdict()) for span in loss.stranded[:MOST_LISTED]]
    return PreviousPrimary(state=state, message=message, stranded_offsets=offsets, stranded=stranded or None)


def list_notes_when_ready(spec: RestoreFrom | None, restore: RestoreStatus) -> list[str]:
    """The sentences that a restore adds to the ``Ready`` condition of a cluster that is ready."""
    if restore.phase is not RestorePhase.COMPLETED:
        return [restore.message]
    if (standby := restore.standby) is None:
        late = "spec.restoreFrom.follow has no effect, because it was set after the restore had started"
        return [late] if spec and spec.follow else []
    notes, previous = [], standby.previous_primary
    if previous and (previous.state is PreviousPrimaryState.MAY_BE_OPEN or previous.stranded_offsets):
        notes.append(previous.message)
    if not standby.has_restore_point:
        notes.append("the archive doesn't have a restore point of this cluster yet")
    return notes
