"""The benchmark of drawn histories: its seeds, its counts, and its run on the former release."""

import json

import pytest

from bench.production import histories
from bench.production.__main__ import main
from e2e.support.releases import is_known


def test_each_run_draws_new_seeds_and_repeats_those_that_failed_once_the_sources_change(tmp_path, monkeypatch):
    drawn, failing, file = [], {1_000_002}, tmp_path / "production.json"

    def draw(seeds):
        drawn.extend(seeds)
        failed = [f"production:{seed}" for seed in seeds if seed in failing]
        return {"histories": len(seeds), "cpu_seconds": 1, "violations": {"a promise": failed} if failed else {}}

    def run(*arguments):
        main(["--only", "histories", "--histories", "3", "--output", str(file), *arguments])
        figures = json.loads(file.read_text())["figures"]
        return figures["histories"], figures["violations"]

    monkeypatch.setattr(histories, "_draw", draw)
    monkeypatch.setattr(histories, "rediscover", lambda _: {})
    assert [run(), run()] == [(3, 1), (6, 1)]
    failing.clear()
    monkeypatch.setattr(histories, "_hash_sources", lambda: "mended")
    assert run("--anew") == (3, 0)
    assert [seed - 1_000_000 for seed in drawn] == [1, 2, 3, 4, 5, 6, 2, 7, 8, 9]


@pytest.mark.skipif(not is_known(histories.FORMER_RELEASE), reason="a shallow clone lacks the release")
def test_the_simulation_runs_on_the_former_release_and_finds_a_defect_there():
    assert histories.rediscover(1)
