"""Figures in the docs are those that were measured last."""

import json
import re
from statistics import median
from typing import Final

import pytest

from harness.manual.docs import ROOT

TEXT: Final = (ROOT / "bench" / "README.md").read_text(encoding="utf-8")


def read_section(name: str) -> str:
    return TEXT.partition(f"\n## {name}\n")[2].partition("\n## ")[0]


@pytest.mark.parametrize(
    "name",
    [
        "replay",
        "search",
        "commands",
        "archive",
        "standby",
        "applications",
        "contracts",
        "failover",
        "canary",
        "balance",
        "objects",
        "chaos",
        "retention",
        "groups",
        "keys",
        "simulation",
        "production",
        "times",
        "mutants",
        "tests",
    ],
)
def test_each_benchmark_has_its_measured_figures(name: str) -> None:
    measured = json.loads((ROOT / "bench" / "results" / f"{name}.json").read_text(encoding="utf-8"))["figures"]
    shown = dict(re.findall(r"^\| `(\w+)` \| [^|]+ \| (-?[\d.]+) \|", read_section(name), re.MULTILINE))
    assert shown
    assert {figure: float(value) for figure, value in shown.items()} == {figure: measured[figure] for figure in shown}


def test_a_goal_is_marked_as_missed_exactly_if_its_figure_misses_it() -> None:
    rows = re.findall(r"^\| `(\w+)` \| [^|]+ \| (-?[\d.]+) \| ([≥≤]) ([\d.,]+)( \(missed\))? \|", TEXT, re.MULTILINE)
    assert rows
    for name, measured, comparison, goal, mark in rows:
        difference = float(measured) - float(goal.replace(",", ""))
        is_missed = difference < 0 if comparison == "≥" else difference > 0
        assert is_missed == bool(mark), name


def test_the_overview_counts_the_missed_goals_of_each_benchmark() -> None:
    numbers = ["None", "One", "Two", "Three", "Four", "Five", "Six"]
    rows = re.findall(r"^\| \[(\w+)\]\(#\w+\) \| [^|]+ \| (\w+)", TEXT, re.MULTILINE)
    assert rows
    for name, count in rows:
        assert numbers.index(count) == read_section(name).count("(missed)"), name


def test_the_reference_has_the_measured_speed_of_an_archive_writer() -> None:
    results = json.loads((ROOT / "bench" / "results" / "archive.json").read_text(encoding="utf-8"))
    measured = results["tenfold"]["measured"]
    megabytes = measured["records"] * 200 / 1e6
    seconds = median(run["seconds"] for run in measured["costs"]["archive"])
    cpu_seconds = median(run["cpu_seconds"] for run in measured["costs"]["archive"])
    page = (ROOT / "docs" / "reference" / "archive-behavior.md").read_text(encoding="utf-8")

    assert f"copied {megabytes / seconds:.0f} MB of record values per second" in page
    assert f"used {cpu_seconds / seconds:.0%} of one core" in page
    assert f"about {round(megabytes / cpu_seconds, -1):.0f} MB per second on a full core" in page
