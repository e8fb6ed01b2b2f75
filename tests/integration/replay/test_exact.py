"""Random replays on a real Kafka: each copies exactly what the documented rules specify."""

import os
from collections.abc import Iterator

import pytest

from harness.replay_checks.checker import EXACT, Check, noted
from harness.servers.kafka import KafkaCluster
from tests.integration.support.replay_cases import Bound, Case, Clock, End, Part, Records
from tests.integration.support.replay_drawn import drawn
from tests.integration.support.replay_trials import Trials, smallest

DAY = 86_400_000
REPLAYS = int(os.environ.get("SLUICE_TEST_REPLAYS", "60"))
"""How many replays are drawn. docs/development/testing.md says how to have more."""
FIRST = int(os.environ.get("SLUICE_TEST_FIRST_REPLAY") or 0)
"""Number of the first, by which it is drawn; others follow."""
SIDE_BY_SIDE = 100


@pytest.fixture(scope="module")
def trials(broker: KafkaCluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Trials]:
    """One Kafka for all cases."""
    made = Trials(broker, tmp_path_factory.mktemp("trials"))
    yield made
    made.close()


def test_a_time_range_in_a_copied_topic_selects_its_records_regardless_of_their_commit_time(trials: Trials) -> None:
    """A copy is written in transactions, and the markers at their ends have the time of the copy."""
    february = tuple(Records(count=24, at=day * DAY, step=3_600_000, end=End.COMMITTED, seed=day) for day in range(28))
    case = Case((Part(february),), start=Bound("time", 9 * DAY), end=Bound("time", 19 * DAY))
    (outcome,) = trials.run([case])
    assert not outcome.trouble, str(outcome)
    assert outcome.records == 240


def test_one_record_with_a_later_timestamp_hides_none_of_the_records_that_follow_it(trials: Trials) -> None:
    today = Records(clock=Clock.AHEAD)
    readings = Records(count=100, step=60_000)
    case = Case((Part((today, readings)),), start=Bound("time"), end=Bound("time", 28 * DAY))
    (outcome,) = trials.run([case])
    assert not outcome.trouble, str(outcome)
    assert outcome.records == 100


def test_a_time_range_starts_after_deleted_records_with_matching_timestamps(trials: Trials) -> None:
    """Kafka then says that there is no record of that time, whatever the next segment has."""
    deleted, early = Records(count=5, at=20 * DAY), Records(count=5)
    of_range = Records(count=5, at=30 * DAY)
    case = Case((Part((deleted, early, of_range), deleted=5),), start=Bound("time", 15 * DAY))
    (outcome,) = trials.run([case])
    assert not outcome.trouble, str(outcome)
    assert outcome.records == 5


@pytest.mark.timeout(0)
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")  # by workers that die at their first step
def test_a_short_range_after_an_offset_is_scanned_completely_regardless_of_earlier_large_records(
    trials: Trials,
) -> None:
    written = (Records(count=11, filler=150_000, batch=1, seed=1), Records(count=62, seed=2))
    case = Case(parts=(Part(written=written),), start=Bound(by="offset", value=55), end=Bound(by="time", value=-DAY))
    (outcome,) = trials.run([case])
    assert not outcome.trouble, outcome


@pytest.mark.parametrize("start", range(0, REPLAYS, SIDE_BY_SIDE))
def test_randomly_drawn_replays_copy_what_the_documented_rules_specify(trials: Trials, start: int) -> None:
    numbers = range(FIRST + start, FIRST + min(start + SIDE_BY_SIDE, REPLAYS))
    outcomes = dict(zip(numbers, trials.run([drawn(number) for number in numbers]), strict=True))
    failed = {number: outcome for number, outcome in outcomes.items() if outcome.trouble}
    result = f"{len(failed)} aren't" if failed else EXACT
    noted.append(Check(f"{len(numbers)} drawn replays", sum(one.records for one in outcomes.values()), result))
    if not failed:
        return
    first = smallest(trials, min(failed.values(), key=lambda outcome: len(str(outcome.case))))
    again = "SLUICE_TEST_REPLAYS=1 SLUICE_TEST_FIRST_REPLAY={} .venv/bin/pytest tests/integration/replay/test_exact.py"
    texts = [f"{again.format(number)} -k drawn\n{outcome}" for number, outcome in failed.items()]
    pytest.fail("\n\n".join([f"{len(failed)} of {len(numbers)} aren't exact", *texts, f"made small:\n{first}"]), False)
