"""The soak's figures follow from its samples, and it reports what it didn't get done."""

import asyncio
import os

from bench.production import soak_schedule
from bench.production.results import PartResult
from bench.production.soak_schedule import Act, avoid_calm, plan_acts
from bench.production.soak_usage import Usage, compute_figures, read_usage

HOUR = 3600


def sample_hour(megabytes, open_files=lambda _: 50, until=HOUR):
    return [Usage(at, megabytes(at), 400 if at > 100 else 0, 0, open_files(at), 20) for at in range(0, until + 1, 5)]


def test_growth_counts_only_after_twenty_minutes_and_a_short_peak_counts_too():
    figures = compute_figures(sample_hour(lambda at: min(at, 1200) / 10 + 12 * at / HOUR), HOUR)
    assert PartResult(figures, None).list_misses() == [
        "soak_peak_mb is 400, and should be at most 350",
        "soak_growth_mb_per_hour is 12.0, and should be at most 10",
    ]


def test_files_that_stay_open_count_and_those_of_a_burst_do_not():
    bursts = compute_figures(sample_hour(lambda _: 200, lambda at: 80 if at > 3580 else 50), HOUR)
    leak = compute_figures(sample_hour(lambda _: 200, lambda at: 50 + at // 600), HOUR)
    assert (bursts["soak_open_files_growth"], leak["soak_open_files_growth"]) == (0, 4)


def test_only_a_growing_number_of_files_or_threads_misses_a_goal():
    def list_misses(change):
        samples = [Usage(1200, 200, 200, 0, 50, 20), Usage(HOUR, 200, 200, 0, 50 + change, 20 + change)]
        return PartResult(compute_figures(samples, HOUR), None).list_misses()

    assert list_misses(-12) == list_misses(3) == []
    assert list_misses(4) == [
        "soak_open_files_growth is 4, and should be at most 3",
        "soak_threads_growth is 4, and should be at most 3",
    ]


def test_an_operator_that_ended_early_has_no_figure_for_growth():
    assert "soak_growth_mb_per_hour" not in compute_figures(sample_hour(lambda _: 200, until=1800), HOUR)


def test_an_opened_file_is_seen():
    before = read_usage(os.getpid(), 0)
    with open(os.devnull):
        assert read_usage(os.getpid(), 0).open_files == before.open_files + 1
    assert 0 < before.rss_mb <= before.peak_mb


def test_every_turn_is_due_before_the_last_calm_and_none_begins_in_a_calm():
    for act in plan_acts(HOUR, 1):
        assert (act.first + soak_schedule._PLANNED_SHARE * (act.wanted - 1) / act.wanted) * HOUR < 3420
    assert [avoid_calm(at, HOUR) for at in (1019, 1021, 1200, 3419, 3421)] == [1019, 1200, 1200, 3419, HOUR]


async def test_a_turn_that_fails_is_reported_and_made_up_for(monkeypatch):
    async def perform(_, number):
        if number == 1:
            raise TimeoutError("no effect")

    async def no_sleep(_):
        pass

    monkeypatch.setattr(asyncio, "sleep", no_sleep)
    act = Act("change", perform, wanted=3)
    await act.run(None, HOUR)
    assert (act.begun, act.took_effect, act.failures) == (4, 3, {"TimeoutError: no effect": 1})
