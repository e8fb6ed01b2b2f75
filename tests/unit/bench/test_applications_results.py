"""The applications' benchmark notices each kind of wrong result, and computes its figures from the rounds."""

from dataclasses import replace

import pytest

from bench.applications.click_counting import Click, ClickTopics, compare_clicks
from bench.applications.results import RecoveryReports, compute_figures, count_gaps, forget_applications, list_missed
from sluice.plan.restore.frozen_plan import ArchiveHole
from sluice.plan.standby.progress import StandbyProgress

OLD = [Click(0, "ann", 0, 1000), Click(1, "bob", 0, 4999), Click(2, "eve", 1, 2000), Click(3, "ann", 0, 5000)]
NEW = [Click(100, "ann", 0, 10_000)]
RIGHT = ClickTopics(
    clicks=[*OLD, *NEW],
    teams={"ann": "red", "bob": "red", "eve": "blue"},
    team_totals=[("red", 2), ("blue", 1), ("red", 4)],
    # No later click has closed the window of the blue team's partition, or the red team's last window.
    team_windows=[("red@0", 2), ("red@5000", 1)],
    user_totals=[("ann", 3), ("bob", 1), ("eve", 1)],
)
RATE = 2


def compare_results(acknowledged=(OLD, NEW), **changes):
    found = compare_clicks(replace(RIGHT, **changes), acknowledged, RATE)
    return found.wrong, found.lost, found.repeated_s


def test_exact_results_have_no_differences():
    assert compare_results() == (0, 0, 0)
    assert compare_results(user_totals=None) == (0, 0, 0)


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        pytest.param({"team_totals": [("red", 4), ("red", 1), ("blue", 1)]}, (1, 3, 0), id="a total has restarted"),
        pytest.param({"team_totals": [("red", 4)]}, (1, 1, 0), id="a total is missing"),
        pytest.param({"team_totals": [("red", 7), ("blue", 1)]}, (1, 0, 1.5), id="a total is too high"),
        pytest.param({"team_totals": [("red", 3), ("blue", 2)]}, (2, 1, 0.5), id="two errors don't cancel out"),
        pytest.param({"team_totals": [*RIGHT.team_totals, ("green", 1)]}, (1, 0, 0.5), id="a total has no input"),
        pytest.param({"team_windows": [*RIGHT.team_windows] * 2}, (2, 0, 0), id="final results are repeated"),
        pytest.param({"team_windows": [("red@5000", 1)]}, (1, 2, 0), id="a final result is missing"),
        pytest.param({"team_windows": [("red@0", 1), ("red@5000", 1)]}, (1, 1, 0), id="a final result is too low"),
        pytest.param({"team_windows": [*RIGHT.team_windows, ("blue@0", 1)]}, (1, 0, 0), id="a window closes early"),
        pytest.param({"user_totals": [("ann", 1), ("bob", 1), ("eve", 1)]}, (1, 2, 0), id="at least once loses"),
        pytest.param({"user_totals": [("ann", 9), ("bob", 1), ("eve", 1)]}, (0, 0, 0), id="at least once repeats"),
    ],
)
def test_each_difference_is_counted(changes, expected):
    assert compare_results(**changes) == expected


def test_a_click_that_the_copy_has_duplicated_is_counted_twice():
    assert compare_results(clicks=[*RIGHT.clicks, OLD[2]], team_totals=[("red", 4), ("blue", 2)]) == (1, 0, 0.5)


def test_a_disaster_may_lose_the_last_clicks_of_a_partition_but_a_switchover_may_not():
    assert compare_results(acknowledged=([*OLD, Click(4, "ann", 0, 6000)], NEW)) == (1, 0, 0)


def test_a_missing_click_before_a_surviving_one_is_lost():
    assert compare_results(acknowledged=([Click(-1, "ann", 0, 500), *OLD], NEW)) == (1, 1, 0)


QUIET = RecoveryReports(archive=[], messages=["restored 3 topics"], incomplete=[], confirmed=[])


@pytest.mark.parametrize(
    "changes",
    [{"archive": ["3 to 8 of a-0"]}, {"incomplete": ["a"]}, {"confirmed": ["offsets/1/a"]}],
)
def test_each_way_to_report_a_gap_is_counted(changes):
    assert count_gaps(QUIET) == 0
    assert count_gaps(replace(QUIET, **changes)) == 1


def test_the_gaps_in_a_promotions_own_warnings_are_counted_once_each():
    hole = ArchiveHole("clicks", "a", 0, 3, 9)
    gap = ArchiveHole("clicks-teams-by-team-repartition", "b", 1, 100, 125)
    warnings = StandbyProgress(
        commit=1, oldest_commit=1, filling=[], outdated={}, holes=[hole], gaps=[gap], mixed=[]
    ).list_warnings()
    assert count_gaps(replace(QUIET, messages=[*warnings, *warnings])) == 2


def make_round(number, gaps=0, **applications):
    results = {
        name: dict(zip(("wrong", "lost", "repeated_s"), numbers, strict=True)) for name, numbers in applications.items()
    }
    return {"round": number, "gaps": gaps, "applications": results}


def test_switchovers_must_be_exact_and_disasters_must_lose_nothing():
    figures = compute_figures(
        {
            "switchover": [make_round(1, gaps=1, streams=(2, 50, 9.0), debezium=(3, 50, None))],
            "failover": [make_round(1, streams=(70, 0, 0.4)), make_round(2, streams=(70, 1, 1.2))],
            "restore": [make_round(1, gaps=2, debezium=(70, 6, None))],
        }
    )
    assert figures == {
        "recoveries": 5,
        "switchover_wrong_results": 5,
        "disaster_lost_results": 7,
        "disaster_repeated_s": 1.2,
        "false_gaps": 3,
    }
    assert set(list_missed(figures, 5)) == figures.keys() - {"recoveries"}


def test_an_incomplete_run_has_no_figures_for_what_it_did_not_measure_and_misses_a_goal():
    figures = compute_figures({"switchover": [make_round(1, streams=(0, 0, 0.0))], "failover": []})
    assert figures == {"recoveries": 1, "switchover_wrong_results": 0, "false_gaps": 0}
    assert list_missed(figures, 1) == []
    assert list_missed(figures, 2) == ["recoveries"]


def test_running_one_application_again_keeps_the_other_results_and_the_gaps_of_their_round():
    second = make_round(2, streams=(0, 0, 0.0))
    rounds = [make_round(1, gaps=1, streams=(1, 0, 0.0), debezium=(2, 0, None)), second]
    assert forget_applications(rounds, 1, ["streams"]) == [make_round(1, gaps=1, debezium=(2, 0, None)), second]
    assert forget_applications(rounds, 1, ["streams", "debezium"]) == [second]
