"""The status of a restore: its plan's sizes, its progress with speed and time left, and its result."""

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

from sluice.api.restore import MOST_LISTED_TOPICS, RestoredTopicSize, RestorePhase, RestoreStatus
from sluice.plan.restore.application_steps import refer_to_application_steps
from sluice.plan.restore.frozen_plan import CAVEAT, RestorePlan
from sluice.plan.restore.missing_records_confirmation import MissingConfirmation
from sluice.plan.restore.progress import Positions, count_bytes, count_records, measure_percent
from sluice.plan.text import describe_bytes, format_count
from sluice.plan.times import describe_duration, format_time

_SPEED_WINDOW: Final = timedelta(minutes=1)
"""Workers commit every few seconds, so the speed between two looks would jump."""


class RestoreReport(NamedTuple):
    """The end of a reconciliation: ``status.restore``, if any, and whether the restore waits for somebody to act."""

    status: RestoreStatus | None
    is_blocked: bool = False


class RestoreSample(NamedTuple):
    """The ``bytes`` that were written at a time, and the ``share`` of the work that was done, from 0 to 1."""

    time: datetime
    bytes: int
    share: float


def describe_sizes(plan: RestorePlan, held: Collection[str]) -> dict[str, Any]:
    """The status's fields with the sizes of a plan's topics, without those of Sluice's journal.

    Only the workers' scan shows how much of a compacted topic is superseded. The ``held`` topics keep all records.
    """
    topics = sorted((t for t in plan.topics if not t.is_journal), key=lambda topic: (-topic.size, topic.name))
    scanned = {topic.name for topic in topics if topic.is_compacted and topic.size and topic.name not in held}
    largest = [
        RestoredTopicSize(
            name=topic.name,
            bytes=topic.size,
            estimated=topic.is_size_estimated or topic.name in scanned or None,
            tiered=plan.is_tiered(topic) or None,
        )
        for topic in topics[:MOST_LISTED_TOPICS]
    ]
    return {"total_bytes": sum(topic.size for topic in topics), "largest_topics": largest}


def add_sample(
    samples: Sequence[RestoreSample], plan: RestorePlan, positions: Positions, now: datetime
) -> list[RestoreSample]:
    """The samples by which the speed is measured: a new one, those of the last minute, and one before these."""
    older = [sample for sample in samples if sample.time <= now - _SPEED_WINDOW]
    recent = [sample for sample in samples if now - _SPEED_WINDOW < sample.time < now]
    return [*older[-1:], *recent, RestoreSample(now, count_bytes(plan, positions), _measure_share(plan, positions))]


def _measure_share(plan: RestorePlan, positions: Positions) -> float:
    """The share of a restore's work that is done, from 0 to 1.

    Each offset is weighted by its topic's archived bytes per offset, or by 1 if the plan has no sizes. A compacted
    topic counts twice, because workers first scan it for each key's last record, and then copy it.
    """
    done = whole = 0.0
    for topic in plan.topics:
        all_ranges = zip(topic.places, topic.starts, topic.ends, strict=True)
        ranges = [(place, start, end) for place, start, end in all_ranges if start < end]
        offset_count = sum(end - start for _, start, end in ranges)
        for place, start, end in ranges:
            position = positions[place]
            weight = (topic.archived_bytes / offset_count) or 1.0
            reached_by_phase = [position.offset]
            if topic.is_compacted:
                scanned = max(position.note.scanned, position.offset)
                reached_by_phase = [scanned, position.offset]
            for reached in reached_by_phase:
                done += weight * (min(reached, end) - start)
                whole += weight * (end - start)
    return done / whole if whole else 1.0


def report_progress(
    started: RestoreStatus, plan: RestorePlan, positions: Positions, samples: Sequence[RestoreSample], delay: str
) -> RestoreStatus:
    """The status of a restore that was ``started`` with that status. ``delay`` says why it doesn't advance."""
    counts, speed, left = _count(plan, positions), None, None
    if len(samples) > 1:
        first, last = samples[0], samples[-1]
        seconds = (last.time - first.time).total_seconds()
        speed = max(0, round((last.bytes - first.bytes) / seconds))
        if last.share > first.share and not delay:
            left = round((1 - last.share) * seconds / (last.share - first.share))
    written = describe_bytes(counts["bytes"])
    parts = [
        f"restoring {plan.describe()}: {counts['percent']} % done",
        f"{written} of about {describe_bytes(started.total_bytes)}" if started.total_bytes else written,
        f"{describe_bytes(speed)} per second" if speed and not delay else "",
        f"about {describe_duration(timedelta(minutes=max(1, round(left / 60))))} left" if left is not None else "",
    ]
    message = "; ".join(filter(None, [", ".join(filter(None, parts)), delay]))
    return started.model_copy(update={**counts, "bytes_per_second": speed, "seconds_left": left, "message": message})


def report_missing_confirmation(
    started: RestoreStatus,
    plan: RestorePlan,
    positions: Positions,
    samples: Sequence[RestoreSample],
    lacking: MissingConfirmation,
) -> RestoreReport:
    """The report of a running restore that can't end without a confirmation."""
    status = report_progress(started, plan, positions, samples, lacking.message)
    return RestoreReport(status.model_copy(update={"missing": lacking.entries}), is_blocked=True)


def report_interruption(before: RestoreStatus, message: str) -> RestoreStatus:
    """The status after an error, without the figures that held only at the last look."""
    return before.model_copy(
        update={"message": message, "missing": None, "bytes_per_second": None, "seconds_left": None}
    )


def report_result(
    started: RestoreStatus,
    plan: RestorePlan,
    positions: Positions,
    warnings: Sequence[str],
    now: datetime,
    *,
    is_abandoned: bool,
) -> RestoreStatus:
    """The status of a restore that has ended. ``warnings`` are those of its last steps."""
    counts, warnings = _count(plan, positions), [*plan.warnings, *warnings]
    if is_abandoned:
        message = (
            f"the restore of {plan.describe()} was abandoned at {counts['percent']} %, so records, revocations and the"
            " history of completed replays may be missing"
        )
    else:
        message = f"restored {plan.describe()}, with {format_count(counts['records'], 'record')}"
        if missing := sum(position.counts.expired + position.counts.invalid for position in positions.values()):
            message += f", but without {format_count(missing, 'offset')} that the archive was missing"
    steps = refer_to_application_steps(started.applications)
    result = {
        "phase": RestorePhase.ABANDONED if is_abandoned else RestorePhase.COMPLETED,
        "message": f"{message}. {CAVEAT}{steps}" + (". See status.restore.warnings" if warnings else ""),
        "completion_time": format_time(now),
        "warnings": warnings,
    }
    return started.model_copy(update={**counts, **result})


def _count(plan: RestorePlan, positions: Positions) -> dict[str, int]:
    percent, records = measure_percent(plan, positions), count_records(plan, positions)
    return {"percent": percent, "records": records, "bytes": count_bytes(plan, positions)}
