"""The benchmarks of drawn histories: their seeds and their counts."""

import json
from types import SimpleNamespace

import pytest

from bench.simulation import histories
from bench.simulation.__main__ import main
from harness.simulation.coverage.pairs import list_pairs

FIRST = 2_000_001


@pytest.fixture
def bench(tmp_path, monkeypatch):
    """The benchmark, in which the seeds in ``failing`` break a promise."""
    file = tmp_path / "simulation.json"

    def draw(_, seeds):
        bench.drawn.extend(seed - FIRST for seed in seeds)
        failed = [f"topics:{seed}" for seed in seeds if seed in bench.failing]
        violations = {"a promise": failed} if failed else {}
        never_met = ["left out by all", f"left out by {seeds[0]}"]
        return {"histories": len(seeds), "cpu_seconds": 1, "violations": violations, "pairs_never_met": never_met}

    def run(count, *arguments):
        main(["--only", "histories", "--histories", str(count), "--output", str(file), *arguments])
        stored = json.loads(file.read_text())
        return stored["figures"], stored["histories"]["measured"]

    bench = SimpleNamespace(drawn=[], failing=set(), run=run)
    monkeypatch.setattr(histories.HistorySeries, "_draw", draw)
    return bench


def test_a_failed_seed_is_repeated_until_it_passes_and_its_first_failure_stays_on_record(bench):
    failure = {"a promise": [f"topics:{FIRST + 1}"]}
    bench.failing.add(FIRST + 1)
    bench.run(3)
    figures, measured = bench.run(0)
    assert (figures["histories"], figures["violations"], measured["first_violations"]) == (3, 1, failure)
    bench.failing.clear()
    figures, measured = bench.run(0)
    assert (figures["histories"], figures["violations"], measured["first_violations"]) == (3, 0, failure)
    assert bench.drawn == [0, 1, 2, 1, 1]


def test_a_new_count_draws_new_seeds_and_still_reports_an_earlier_seed_that_fails(bench):
    bench.failing.add(FIRST)
    bench.run(2)
    assert bench.run(2)[0]["histories"] == 4
    figures, measured = bench.run(2, "--anew")
    assert (figures["histories"], figures["violations"], measured["first_violations"]) == (2, 1, {})
    assert bench.drawn == [0, 1, 0, 2, 3, 0, 4, 5]


def test_blind_spots_are_those_that_all_of_the_latest_new_seeds_have(bench):
    figures, _ = bench.run(200)
    assert figures["feature_pairs_met"] == round(1 - 1 / len(list_pairs()), 3)
    bench.run(1)
    _, measured = bench.run(0)
    assert measured["pairs_never_met"] == [f"left out by {FIRST + 200}", "left out by all"]
