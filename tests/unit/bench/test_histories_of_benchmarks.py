"""The benchmarks of drawn histories: their seeds, their counts, and their run on the former release."""

import json

import pytest

from bench.simulation import histories, rediscovery
from bench.simulation.__main__ import main
from e2e.support.releases import is_known
from tests.simulation.coverage.pairs import list_pairs

FIRST = 2_000_001


def test_each_run_draws_new_seeds_and_repeats_those_that_failed_once_the_sources_change(tmp_path, monkeypatch):
    drawn, failing, file = [], {FIRST + 1}, tmp_path / "simulation.json"

    def draw(_, seeds):
        drawn.extend(seeds)
        failed = [f"topics:{seed}" for seed in seeds if seed in failing]
        violations = {"a promise": failed} if failed else {}
        never_met = ["left out by all", f"left out by {seeds[0]}"]
        return {"histories": len(seeds), "cpu_seconds": 1, "violations": violations, "pairs_never_met": never_met}

    def run(*arguments):
        main(["--only", "histories", "--histories", "3", "--output", str(file), *arguments])
        figures = json.loads(file.read_text())["figures"]
        return figures["histories"], figures["histories_since_last_find"], figures["violations"]

    monkeypatch.setattr(histories.HistorySeries, "_draw", draw)
    assert [run(), run()] == [(3, 1, 1), (6, 4, 1)]
    assert json.loads(file.read_text())["figures"]["feature_pairs_met"] == round(1 - 1 / len(list_pairs()), 3)
    failing.clear()
    monkeypatch.setattr(histories, "_hash_sources", lambda: "mended")
    assert [run(), run("--anew")] == [(9, 3, 0), (3, 3, 0)]
    assert [seed - FIRST for seed in drawn] == [0, 1, 2, 3, 4, 5, 1, 6, 7, 8, 9, 10, 11]


@pytest.mark.skipif(not is_known(rediscovery.RELEASE_0_3), reason="a shallow clone lacks the release")
def test_the_simulation_runs_on_the_former_release_and_finds_a_defect_there():
    symptom = rediscovery.Symptom("production", "stray folders whose records are safe are deleted")
    assert rediscovery.rediscover(rediscovery.RELEASE_0_3, {"stray folders stay": symptom})["defects"]
