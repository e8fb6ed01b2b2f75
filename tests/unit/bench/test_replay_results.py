"""Figures of replays are ratios of medians, of contestants that were measured together; inputs are replaced whole."""

import json
from dataclasses import replace
from pathlib import Path

import pytest

from bench.replay.__main__ import RESULTS
from bench.replay.inputs import BADLY_BATCHED, ENCRYPTED, INPUTS, OPENED, ROUNDS, WELL_BATCHED, WHOLE
from bench.replay.long_range import Look, projected
from bench.replay.measured import Run
from bench.replay.results import Results

PROMISED = {
    "exact_vs_limit",
    "exact_vs_librdkafka",
    "exact_vs_mirrormaker",
    "exact_vs_kcat",
    "cpu_per_gb_vs_librdkafka",
    "opened_vs_librdkafka",
    "badly_batched_vs_librdkafka",
    "worker_rss_mb",
    "tls_vs_reading_and_limit",
    "tls_vs_librdkafka",
    "by_time_tls_vs_whole_tls",
    "by_time_tls_vs_librdkafka",
    "by_time_tls_cpu_vs_whole_tls",
}


def runs(*seconds: float) -> list[Run]:
    return [Run(one, one / 2, 80.0) for one in seconds]


def test_all_inputs_together_give_all_figures_that_are_promised(tmp_path: Path) -> None:
    results = Results(tmp_path / "replay.json")
    for kind in INPUTS.values():
        results.add(kind.name, 100, {contestant: runs(1.0) for contestant in kind.contestants})
    assert results.figures().keys() >= PROMISED


def test_the_worst_of_the_well_batched_inputs_is_told(tmp_path: Path) -> None:
    results = Results(tmp_path / "replay.json")
    for kind, limit in zip(WELL_BATCHED, (0.9, 0.95, 0.8, 1.0), strict=True):
        results.add(
            kind.name,
            100,
            {
                "limit": runs(limit),
                "limit-parallel": runs(limit / 2),
                "sluice": runs(9.0, 1.0, 1.0),
                **dict.fromkeys(("librdkafka", "kcat", "mirrormaker"), runs(5.0)),
            },
        )
    figures = results.figures()
    assert (figures["exact_vs_limit"], figures["exact_vs_limit_parallel"]) == (0.8, 0.4)
    assert figures["exact_vs_kcat"] == 5.0
    assert figures["cpu_per_gb_vs_librdkafka"] == 0.2


def test_over_tls_speed_and_cpu_time_are_held_against_those_of_the_same_run(tmp_path: Path) -> None:
    results = Results(tmp_path / "replay.json")
    seconds = {"limit-tls": 4, "reading-tls": 2, "sluice": 2.5, "sluice-tls": 5, "sluice-since-tls": 8}
    results.add(ENCRYPTED.name, 100, {name: runs(one) for name, one in {**seconds, "librdkafka-tls": 40}.items()})
    figures = results.figures()
    assert (figures["tls_vs_limit"], figures["tls_vs_reading_and_limit"]) == (0.8, 1.2)
    assert (figures["tls_vs_librdkafka"], figures["by_time_tls_vs_librdkafka"]) == (8.0, 5.0)
    assert (figures["tls_cpu_vs_plain"], figures["by_time_tls_cpu_vs_whole_tls"]) == (2.0, 1.6)
    assert figures["by_time_tls_vs_whole_tls"] == 0.625


def test_an_input_measured_again_replaces_its_runs_and_no_others(tmp_path: Path) -> None:
    file = tmp_path / "replay.json"
    first = Results(file)
    first.add(OPENED.name, 100, {"sluice-opened": runs(1.0), "librdkafka-opened": runs(3.0)})
    first.add(BADLY_BATCHED.name, 100, {"sluice": runs(1.0), "librdkafka": runs(2.0)})
    second = Results(file)
    second.load()
    second.add(OPENED.name, 100, {"sluice-opened": runs(1.0), "librdkafka-opened": runs(4.0)})
    figures = json.loads(file.read_text())["figures"]
    assert (figures["opened_vs_librdkafka"], figures["badly_batched_vs_librdkafka"]) == (4.0, 2.0)


def test_what_was_measured_otherwise_is_not_mixed_in(tmp_path: Path) -> None:
    file = tmp_path / "replay.json"
    Results(file).add(OPENED.name, 100, {"sluice-opened": runs(1.0), "librdkafka-opened": runs(3.0)})
    file.write_text(file.read_text().replace('"kafka": "4', '"kafka": "3'))
    with pytest.raises(SystemExit, match="measure all inputs"):
        Results(file).load()


def test_who_runs_seldom_runs_spread_over_the_rounds() -> None:
    for contestant, wanted in WHOLE.contestants.items():
        taken = [number for number in range(1, ROUNDS + 1) if WHOLE.takes_part(contestant, number)]
        assert len(taken) == wanted


def test_memory_that_grows_with_the_range_is_seen_in_a_short_one() -> None:
    flat = [Look(number * 250_000_000, 100.0, 90.0, number, 2.0) for number in range(1, 9)]
    assert projected(flat)["rss_mb_of_50_gb"] == 100.0
    growing = [
        replace(look, worker_rss_mb=100.0 + (now := look.bytes / 1e9), worker_rss_now_mb=90.0 + now) for look in flat
    ]
    assert projected(growing)["rss_mb_of_50_gb"] == pytest.approx(150.0)


def test_memory_that_goes_up_and_down_is_not_taken_for_growing() -> None:
    sizes = [90.0, 120.0, 100.0, 110.0, 95.0, 125.0, 100.0, 110.0]
    looks = [Look(number * 250_000_000, max(sizes[:number]), sizes[number - 1], number, 2.0) for number in range(1, 9)]
    assert projected(looks)["rss_mb_of_50_gb"] == 125.0


def test_what_is_kept_of_a_long_range_can_be_read_and_says_what_the_figures_say() -> None:
    """Otherwise a single input couldn't be measured anew: the others stay as they are in the file."""
    kept = json.loads(RESULTS.read_text())
    found = projected([Look(**look) for look in kept["long_range"]])
    assert found == pytest.approx({name: kept["figures"][name] for name in found}, rel=0.01)
