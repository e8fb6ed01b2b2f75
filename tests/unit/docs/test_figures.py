"""Figures in the docs are those that were measured last."""

from __future__ import annotations

import json
import re
from typing import Final

import pytest

from tests.support.docs import ROOT

TEXT: Final = (ROOT / "bench" / "README.md").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    "name",
    [
        "replay",
        "search",
        "archive",
        "standby",
        "applications",
        "contracts",
        "failover",
        "balance",
        "objects",
        "chaos",
        "retention",
        "groups",
        "keys",
        "simulation",
        "production",
        "times",
        "tests",
    ],
)
def test_each_benchmark_has_its_measured_figures(name: str) -> None:
    measured = json.loads((ROOT / "bench" / "results" / f"{name}.json").read_text(encoding="utf-8"))["figures"]
    section = TEXT.partition(f"\n## {name}\n")[2].partition("\n## ")[0]
    shown = dict(re.findall(r"^\| `(\w+)` \| [^|]+ \| ([\d.]+) \|", section, re.MULTILINE))
    assert shown
    assert {figure: float(value) for figure, value in shown.items()} == {figure: measured[figure] for figure in shown}
