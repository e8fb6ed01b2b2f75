"""Progress and next step of a replay, decided from committed positions and from the state of its workers."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import Enum
from itertools import islice, zip_longest
from typing import Any, Final

from sluice.api.reasons import Reason
from sluice.api.replay import ReplayProgress
from sluice.api.replay_plan import Place, ReplayPlan
from sluice.api.replay_progress import ReplayOutage
from sluice.api.replay_validation import InvalidRecord
from sluice.manifests.workers import OUTAGE_EXIT_CODES
from sluice.plan.replay.expression_report import total_problems
from sluice.plan.replay.handled_dead_letters import collect_handled, list_unrecorded
from sluice.plan.replay.planning.gaps import read_gaps
from sluice.plan.replay.position.expression_problems import count_unevaluated
from sluice.plan.replay.position.handled_offsets import HandledOffsets
from sluice.plan.replay.position.offset_metadata import MOST_SAMPLES, NOTHING, NUMBERS, Counts, PartitionOwner
from sluice.plan.replay.position.pause import WorkerPause
from sluice.plan.replay.position.restore_stall_reason import NO_NOTE, DamagedRange, RestoreNote
from sluice.plan.workers.pods import JobState, WorkerExit

FROM_THERE: Final = (
    "continuing could copy records twice. Check which records the target contains, delete this ReplayJob, and apply "
    "it with another spec.runId and a range that starts after those records"
)
_GO_ON: Final = (
    "The records that were already copied remain in the target. To continue from there, delete this ReplayJob and "
    "apply it again"
)


@dataclass(frozen=True, kw_only=True)
class CommittedPosition:
    """A replay's committed offset in one source partition, with the contents of its metadata.

    ``owner`` is its worker after a reassignment, and ``transaction`` identifies the committing transaction.
    ``leader_epoch`` is that of the last source record before the offset, or -1. ``bookmarks`` are for
    `translate_bookmark`.
    """

    offset: int
    counts: Counts = NOTHING
    pause: WorkerPause | None = None
    owner: PartitionOwner | None = None
    transaction: str = ""
    leader_epoch: int = -1
    bookmarks: tuple[int, ...] = ()
    note: RestoreNote = NO_NOTE
    handled: HandledOffsets | None = None

    @property
    def damage(self) -> DamagedRange | None:
        """The damaged offsets before which a restore's worker has stopped this partition, until it gets past them."""
        damage = self.note.damage
        return damage if damage is not None and self.offset < damage.end else None


@dataclass(frozen=True)
class ProgressSample:
    """An earlier measurement of a replay's progress, from which its rate is computed."""

    time: datetime
    offsets: int
    records: int


class ReplayStep(Enum):
    """The next step for a replay whose plan is frozen and whose start is recorded."""

    COMPLETE = "every position is at its end"
    FAIL = "it can't go on"
    START = "workers have to be started"
    RESUME = "suspended workers have to be resumed"
    WATCH = "workers are on it"


@dataclass(frozen=True)
class ReplayDecision:
    """A running replay's next step, with reason and message of a failure; ``for_good``: a retry must fail too."""

    step: ReplayStep
    reason: Reason = Reason.RUNNING
    message: str = ""
    for_good: bool = False
    has_advice: bool = False
    """Whether the message already says how to continue."""


def describe_replay_failure(decision: ReplayDecision) -> str:
    """The message of a failed replay, with advice on how to continue unless the message has some already."""
    resumes = decision.reason in (Reason.WORKER_FAILED, Reason.DEADLINE_EXCEEDED)
    return f"{decision.message.rstrip('.')}. {_GO_ON}" if resumes and not decision.has_advice else decision.message


def lowest_positions(plan: ReplayPlan, recorded: Sequence[int], last_read: Mapping[Place, int]) -> dict[Place, int]:
    """The lowest valid position in each partition: the highest of its start, the status and the last reading."""
    known = recorded if len(recorded) == len(plan.partitions) else [0] * len(plan.partitions)
    return {
        p.place: max(p.start, before, last_read.get(p.place, 0))
        for p, before in zip(plan.partitions, known, strict=True)
    }


def decide_replay_step(
    plan: ReplayPlan,
    positions: Mapping[Place, CommittedPosition],
    lower_bounds: Mapping[Place, int],
    workers: JobState,
    started: datetime | None,
    deadline_seconds: int | None,
    now: datetime,
) -> ReplayDecision:
    """Decide a running replay's next step. Committed positions alone decide completion, not the workers' state."""
    if lost := _check_positions(positions, lower_bounds):
        return lost
    if is_copy_complete(plan, positions):
        return ReplayDecision(ReplayStep.COMPLETE, Reason.COMPLETED)
    if workers.failure:
        return ReplayDecision(ReplayStep.FAIL, *workers.failure, has_advice=workers.cause is not None)
    if started and deadline_seconds and now >= started + timedelta(seconds=deadline_seconds):
        late = f"the replay didn't finish within {deadline_seconds} s (spec.activeDeadlineSeconds)"
        return ReplayDecision(
            ReplayStep.FAIL, Reason.DEADLINE_EXCEEDED, "; ".join(filter(None, (late, workers.not_started)))
        )
    if not workers.exist:
        return ReplayDecision(ReplayStep.START)
    return ReplayDecision(ReplayStep.RESUME if workers.suspended else ReplayStep.WATCH)


def is_copy_complete(plan: ReplayPlan, positions: Mapping[Place, CommittedPosition]) -> bool:
    """Whether the committed position of every partition has reached the end of its range."""
    return all(p.place in positions and positions[p.place].offset >= p.end for p in plan.partitions)


def _check_positions(
    positions: Mapping[Place, CommittedPosition], lower_bounds: Mapping[Place, int]
) -> ReplayDecision | None:
    """The failure of a replay whose committed position is missing or has gone back, or None.

    Only a position that went back fails for good: a retry couldn't detect that, while a missing one is still missing.
    """
    gone = [place for place in lower_bounds if place not in positions]
    if gone:
        some = ", ".join(map(_name_place, gone[:5]))
        of = f"the replay's committed position in {'partition' if len(gone) == 1 else 'partitions'} {some}"
        why = "expired, or someone reset or deleted the replay's consumer group, or deleted the target topic"
        return ReplayDecision(ReplayStep.FAIL, Reason.POSITION_LOST, f"{of} no longer exists: it {why}; {FROM_THERE}")
    back = [
        f"partition {_name_place(place)} went back from {least} to {positions[place].offset}"
        for place, least in lower_bounds.items()
        if positions[place].offset < least
    ]
    if back:
        message = f"the replay's committed position in {', '.join(back[:5])}; {FROM_THERE}"
        return ReplayDecision(ReplayStep.FAIL, Reason.POSITION_LOST, message, for_good=True)
    return None


def _name_place(place: Place) -> str:
    topic, number = place
    return f"{number} of {topic}" if topic else str(number)


def measure_progress(
    plan: ReplayPlan, positions: Mapping[Place, CommittedPosition], before: ProgressSample | None, now: datetime
) -> tuple[ReplayProgress, ProgressSample]:
    """The replay's progress, with the rate since ``before``; and the sample to compare with next."""
    offsets = [positions[partition.place].offset for partition in plan.partitions]
    gaps = read_gaps(plan)
    done = 0
    for partition, offset in zip(plan.partitions, offsets, strict=True):
        done += min(max(offset - partition.start, 0), partition.end - partition.start)
        if partition.partition in gaps:
            done -= gaps[partition.partition].within(partition.start, offset).count
    totals: dict[str, Any] = {}
    for name in NUMBERS:
        totals[name] = sum(getattr(position.counts, name) for position in positions.values())
    sample = ProgressSample(now, done, totals["records"])
    records_per_second, offsets_per_second = _measure_rates(before, sample)
    left = plan.offsets - done
    problems = total_problems(
        (partition.place, count)
        for partition in plan.partitions
        for count in positions[partition.place].counts.problems
    )
    progress = ReplayProgress(
        offsets_done=done,
        percent=min(99, done * 100 // plan.offsets) if left else 100,
        **totals,
        unevaluated=count_unevaluated(problems),
        expression_problems=problems or None,
        unrecorded_partitions=list_unrecorded(plan, totals["filtered"], collect_handled(plan, positions)) or None,
        invalid_records=_invalid_records(plan, positions),
        records_per_second=round(max(0.0, records_per_second)),
        seconds_left=_estimate_seconds_left(left, offsets_per_second),
        positions=offsets,
    )
    return progress, sample


def _measure_rates(before: ProgressSample | None, now: ProgressSample) -> tuple[float, float]:
    """The records and the offsets per second between two samples; 0 without an earlier sample."""
    if before is None or now.time <= before.time:
        return 0.0, 0.0
    seconds = (now.time - before.time).total_seconds()
    return (now.records - before.records) / seconds, (now.offsets - before.offsets) / seconds


def _estimate_seconds_left(offsets: int, offsets_per_second: float) -> int | None:
    if not offsets:
        return 0
    return round(offsets / offsets_per_second) if offsets_per_second > 0 else None


def final_progress(
    plan: ReplayPlan, positions: Mapping[Place, CommittedPosition], now: datetime
) -> ReplayProgress | None:
    """The progress of a replay that has stopped permanently; None if it never began, or its positions are unknown."""
    known = plan.partitions and all(p.place in positions for p in plan.partitions)
    return measure_progress(plan, positions, None, now)[0] if known else None


def _invalid_records(plan: ReplayPlan, positions: Mapping[Place, CommittedPosition]) -> list[InvalidRecord]:
    """Samples of invalid records, from each partition in turn, so that one partition doesn't hide the others."""
    of_each = [
        [(p.topic or "", p.partition, sample) for sample in positions[p.place].counts.samples] for p in plan.partitions
    ]
    turns = (record for turn in zip_longest(*of_each) for record in turn if record is not None)
    return [
        InvalidRecord(topic=topic or None, partition=partition, **sample._asdict())
        for topic, partition, sample in sorted(islice(turns, MOST_SAMPLES))
    ]


def find_outage(exits: Iterable[WorkerExit], before: ReplayOutage | None, moved: datetime) -> ReplayOutage | None:
    """The outage that stalls a replay, by the last worker that gave up waiting for Kafka; None without one.

    ``before`` is the outage known so far, if no position has moved since. ``moved`` is the time of the last progress.
    """
    gave_up = [end for end in exits if end.exit_code in OUTAGE_EXIT_CODES and end.at is not None and end.at >= moved]
    if not gave_up:
        return before
    reason = Reason.KAFKA_UNREACHABLE if gave_up[0].code == "UNREACHABLE" else Reason.RUNNING
    return ReplayOutage(since=before.since if before else moved, reason=reason.value, message=gave_up[0].error)
