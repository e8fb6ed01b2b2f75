"""How far a replay is, and what follows."""

import json
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from sluice.api.reasons import Reason
from sluice.api.replay_plan import PartitionRange, Place, ReplayPlan
from sluice.plan.replay.position.offset_metadata import Counts
from sluice.plan.replay.progress import (
    CommittedPosition,
    ProgressSample,
    ReplayDecision,
    ReplayStep,
    decide_replay_step,
    describe_replay_failure,
    lowest_positions,
    measure_progress,
)
from sluice.plan.workers.pods import JobState, worker_state
from tests.unit.plan.replay.worker_pods import pod

NOW = datetime(2026, 11, 24, tzinfo=UTC)
PLAN = ReplayPlan(
    hash="h",
    planned_at=NOW,
    source_topic_id="a",
    target_topic_id="b",
    offsets=1000,
    partitions=[
        PartitionRange(partition=0, start=100, end=600, shard=0),
        PartitionRange(partition=1, start=0, end=500, shard=0),
    ],
)
FIRST: Place = ("", 0)
SECOND: Place = ("", 1)
HALF = {
    FIRST: CommittedPosition(offset=350, counts=Counts(records=200, bytes=2000)),
    SECOND: CommittedPosition(offset=250, counts=Counts(records=250, bytes=2500)),
}
ALL = {
    FIRST: CommittedPosition(offset=600, counts=Counts(records=400, bytes=4000)),
    SECOND: CommittedPosition(offset=505, counts=Counts(records=500, bytes=5000)),
}
AT_WORK = JobState(exist=True)
FAILED = JobState(True, (Reason.WORKER_FAILED, "they failed"))


START = lowest_positions(PLAN, (), {})


def step(
    positions: dict[Place, CommittedPosition],
    workers: JobState = AT_WORK,
    deadline: int | None = None,
    lower_bounds: Mapping[Place, int] = START,
) -> tuple[ReplayStep, Reason]:
    found = decide_replay_step(PLAN, positions, lower_bounds, workers, NOW - timedelta(seconds=60), deadline, NOW)
    return found.step, found.reason


def test_workers_are_started_and_watched() -> None:
    assert step(HALF, JobState(exist=False))[0] is ReplayStep.START
    assert step(HALF)[0] is ReplayStep.WATCH


@pytest.mark.parametrize("workers", [AT_WORK, FAILED, JobState(exist=False)])
def test_positions_at_their_ends_complete_it_whatever_became_of_the_workers(workers: JobState) -> None:
    assert step(ALL, workers, deadline=1)[0] is ReplayStep.COMPLETE


def test_a_missing_position_fails_even_before_workers_are_started() -> None:
    assert step({FIRST: HALF[FIRST]}, JobState(exist=False)) == (ReplayStep.FAIL, Reason.POSITION_LOST)


@pytest.mark.parametrize("workers", [AT_WORK, FAILED, JobState(exist=False)])
@pytest.mark.parametrize(
    ("lower_bounds", "place", "offset"),
    [
        (START, FIRST, 99),  # before the range
        (lowest_positions(PLAN, [350, 250], {}), SECOND, 249),  # before what the status says
        (lowest_positions(PLAN, [], {FIRST: 350}), FIRST, 349),  # before what was seen since
        (
            lowest_positions(PLAN, [600, 500], {}),
            FIRST,
            599,
        ),  # a finished partition too: a worker would go on from there
    ],
)
def test_a_position_that_went_back_fails_it(
    workers: JobState, lower_bounds: Mapping[Place, int], place: Place, offset: int
) -> None:
    moved = ALL | {place: CommittedPosition(offset=offset)}
    found = decide_replay_step(PLAN, moved, lower_bounds, workers, NOW, None, NOW)
    assert (found.step, found.reason) == (ReplayStep.FAIL, Reason.POSITION_LOST)
    assert found.for_good
    assert f"partition {place[1]} went back from {lower_bounds[place]} to {offset}" in found.message


def test_the_lower_bound_is_the_highest_that_is_known() -> None:
    assert lowest_positions(PLAN, [300, 250], {FIRST: 350, SECOND: 200}) == {FIRST: 350, SECOND: 250}
    assert lowest_positions(PLAN, [50], {}) == {FIRST: 100, SECOND: 0}  # positions of another plan say nothing


def test_failed_workers_and_deadlines_fail_it() -> None:
    assert step(HALF, FAILED) == (ReplayStep.FAIL, Reason.WORKER_FAILED)
    assert step(HALF, deadline=60) == (ReplayStep.FAIL, Reason.DEADLINE_EXCEEDED)
    assert step(HALF, deadline=61)[0] is ReplayStep.WATCH


@pytest.mark.parametrize(
    ("reason", "has_advice", "says_it_itself"),
    [
        (Reason.WORKER_FAILED, False, False),
        (Reason.DEADLINE_EXCEEDED, False, False),
        (Reason.WORKER_FAILED, True, True),
        (Reason.POSITION_LOST, False, True),
    ],
)
def test_a_failure_that_can_be_gone_on_from_says_how(reason: Reason, *, has_advice: bool, says_it_itself: bool) -> None:
    message = "this ReplayJob has failed."
    told = describe_replay_failure(ReplayDecision(ReplayStep.FAIL, reason, message, has_advice=has_advice))
    way = "To continue from there, delete this ReplayJob and apply it again"
    assert told == (
        message
        if says_it_itself
        else f"{message.rstrip('.')}. The records that were already copied remain in the target. {way}"
    )


def test_progress_counts_offsets_in_the_range_and_records_that_were_written() -> None:
    first, sample = measure_progress(PLAN, HALF, None, NOW)
    assert (first.offsets_done, first.percent, first.records, first.bytes) == (500, 50, 450, 4500)
    assert (first.records_per_second, first.seconds_left) == (0, None)
    assert first.positions == [350, 250]
    later = {
        FIRST: CommittedPosition(offset=450, counts=Counts(records=300, bytes=3000)),
        SECOND: CommittedPosition(offset=250, counts=Counts(records=250, bytes=2500)),
    }
    second, _ = measure_progress(PLAN, later, sample, NOW + timedelta(seconds=4))
    assert (second.records_per_second, second.seconds_left) == (25, 16)
    done, _ = measure_progress(PLAN, ALL, ProgressSample(NOW, 0, 0), NOW + timedelta(seconds=1))
    assert (done.percent, done.seconds_left, done.offsets_done) == (100, 0, 1000)


def test_it_is_not_said_to_be_whole_before_it_is() -> None:
    almost = {
        FIRST: CommittedPosition(offset=599, counts=Counts(records=1, bytes=1)),
        SECOND: CommittedPosition(offset=500, counts=Counts(records=1, bytes=1)),
    }
    assert measure_progress(PLAN, almost, None, NOW)[0].percent == 99


def job(*conditions: str) -> dict[str, Any]:
    return {"status": {"conditions": [{"type": c, "status": "True", "message": "gave up"} for c in conditions]}}


def test_no_job_a_running_job_and_a_failed_one() -> None:
    assert worker_state(None, ()) == JobState(exist=False)
    assert worker_state(job(), ()) == JobState(exist=True)
    assert worker_state(job("Failed"), ()).failure == (Reason.WORKER_FAILED, "the workers failed: gave up")


def test_the_termination_message_is_that_of_the_last_pod_that_said_something() -> None:
    older = pod(json.dumps({"code": "RANGE_LOST", "error": "older"}), "2026-01-01T00:00:00Z")
    newer = pod(json.dumps({"code": "POSITION_LOST", "error": "newer"}), "2026-01-02T00:00:00Z")
    noise = pod("Killed", "2026-01-03T00:00:00Z")
    fenced = pod(json.dumps({"code": "FENCED", "error": "another worker took over"}), "2026-01-04T00:00:00Z", 10)
    assert worker_state(job("Failed"), [newer, noise, fenced, older]).failure == (Reason.POSITION_LOST, "newer")


def test_records_that_rules_left_out_are_counted() -> None:
    found, _ = measure_progress(
        PLAN,
        {
            FIRST: CommittedPosition(offset=350, counts=Counts(records=200, bytes=2000, filtered=7)),
            SECOND: CommittedPosition(offset=250, counts=Counts(records=250, bytes=2500, filtered=5)),
        },
        None,
        NOW,
    )
    assert found.filtered == 12
