"""Random Redrives on a real Kafka: each dead letter is sent once to the documented partition."""

import os

import pytest

from harness.replay_checks.checker import EXACT, Check, noted
from tests.integration.support.redrive_trials import RedriveTrials, draw_case

REDRIVES = int(os.environ.get("SLUICE_TEST_REDRIVES", "30"))
FIRST = int(os.environ.get("SLUICE_TEST_FIRST_REDRIVE") or 0)
SIDE_BY_SIDE = 60


@pytest.fixture(scope="module")
def trials(broker, tmp_path_factory):
    made = RedriveTrials(broker, tmp_path_factory.mktemp("redrives"))
    yield made
    made.close()


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")  # by workers that die at their first step
@pytest.mark.parametrize("start", range(0, REDRIVES, SIDE_BY_SIDE))
def test_random_redrives_send_each_key_to_the_documented_partition(trials, start):
    cases = [draw_case(FIRST + number) for number in range(start, min(start + SIDE_BY_SIDE, REDRIVES))]
    outcomes = trials.run(cases)
    failed = [
        "\n  ".join([f"SLUICE_TEST_REDRIVES=1 SLUICE_TEST_FIRST_REDRIVE={case.number}", str(case), *outcome.trouble])
        for case, outcome in zip(cases, outcomes, strict=True)
        if outcome.trouble
    ]
    result = f"{len(failed)} aren't" if failed else EXACT
    noted.append(Check(f"{len(cases)} drawn Redrives", sum(outcome.records for outcome in outcomes), result))
    assert not failed, "\n\n".join(failed)
