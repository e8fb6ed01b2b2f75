"""The step that is due in an erasure, at the exact ends of its waits."""

from datetime import UTC, datetime, timedelta

import pytest

from sluice.api.erasure import Compaction, ErasurePlan, ErasureStatus, RecordPlace
from sluice.plan.erasure.steps import ErasureStep, RecordAhead, next_erasure_step

START = datetime(2026, 11, 24, tzinfo=UTC)
DAY = 86_400


def at(seconds):
    return START + timedelta(seconds=seconds)


def make_status(**fields):
    compaction = Compaction(started_at=START, **{"tombstones": [RecordPlace(partition=0, offset=5)]} | fields)
    return ErasureStatus.model_construct(plan=ErasurePlan.model_construct(), compaction=compaction)


def test_tombstones_that_could_not_be_written_for_a_day_are_given_up():
    status = make_status(tombstones=[])
    assert [next_erasure_step(status, at(DAY + more)) for more in (0, 1)] == [ErasureStep.MARK, ErasureStep.GIVE_UP]


@pytest.mark.parametrize(
    ("seconds", "step"),
    [(6, ErasureStep.AWAIT_ROLL), (7, ErasureStep.ROLL), (119, ErasureStep.ROLL), (120, ErasureStep.END_ROLL)],
)
def test_the_second_tombstones_are_written_only_after_the_lowered_lag_and_for_two_minutes(seconds, step):
    assert next_erasure_step(make_status(rolling_since=at(50)), at(50 + seconds)) is step


def test_an_erasure_is_given_up_after_a_day_only_if_a_check_has_just_found_the_key():
    status = make_status(rolled_at=at(DAY - 1))
    assert next_erasure_step(status, at(DAY), unproved=True) is ErasureStep.PROVE
    assert next_erasure_step(status, at(DAY + 1), unproved=True) is ErasureStep.GIVE_UP
    assert next_erasure_step(status, at(3 * DAY)) is ErasureStep.PROVE


@pytest.mark.parametrize(
    ("rolled", "ahead", "due"),
    [(10, None, 310), (1000, None, 2000), (1000, 1500, 1500), (1000, 1100, 1300), (1000, 9000, 2000)],
)
def test_the_pause_between_rolls_doubles_unless_a_future_timestamp_passes_earlier(rolled, ahead, due):
    status, record = make_status(rolled_at=at(rolled)), ahead and RecordAhead(at(ahead), 0, 1)
    steps = [next_erasure_step(status, at(due + more), unproved=True, ahead=record) for more in (0, 1)]
    assert steps == [ErasureStep.PROVE, ErasureStep.START_ROLL]
