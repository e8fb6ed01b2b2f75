"""A minute of drawn histories, and what the simulation itself promises."""

import ast
import json
import subprocess
import sys

import pytest

from harness.manual.docs import ROOT
from harness.simulation.history import draw, repeat, shrink
from harness.simulation.subject import Subject, action
from harness.simulation.themes import COMMON, THEMES

_HISTORIES = {
    "topics": 4,
    "retention": 6,
    "users": 4,
    "archives disasters": 2,
    "production": 4,
    "standby": 1,
    "applications": 6,
    "triage": 3,
    "careless_groups": 4,
}
_OTHER_THEMES = [theme for theme in THEMES if theme not in " ".join(_HISTORIES).split()]
"""They cost more, and get one history each. They share a process, whose start costs more than a history."""


@pytest.mark.timeout(600)
@pytest.mark.parametrize(("themes", "count"), [*_HISTORIES.items(), (" ".join(_OTHER_THEMES), len(_OTHER_THEMES))])
def test_drawn_histories_break_no_promise(themes, count):
    # In a process of its own, which fixes the order of sets.
    command = [sys.executable, "-m", "harness.simulation", "--json", f"--histories={count}", "--theme", *themes.split()]
    if themes == "standby":  # seed 1 draws several promotions, which take too long
        command.append("--seed=3")
    ended = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ended.stdout, ended.stderr
    result = json.loads(ended.stdout.splitlines()[-1])
    assert (result["histories"], result["violations"]) == (count, {})


def test_a_seed_decides_all_that_users_see():
    first, second = (draw("retention", 3, 20) for _ in range(2))
    assert first.notices
    assert (first.acts, first.notices) == (second.acts, second.notices)


class _Fuse(Subject):
    name = "fuse"
    is_lit = False

    @action(3, always=True)
    def light(self):
        self.is_lit = True

    @action(3, always=True)
    def stamp(self):
        if self.is_lit:
            self.simulation.violate("nothing explodes", "it was lit")


def test_a_history_that_fails_is_shrunk_to_the_acts_that_it_needs(monkeypatch):
    monkeypatch.setitem(THEMES, "fuse", (*COMMON, _Fuse))
    drawn = draw("fuse", 1)
    shrunk = shrink(drawn)
    assert len(drawn.acts) > 2
    assert shrunk.write_story() == [
        "with story('fuse', 1) as simulation:",
        "    simulation.fuse.light()",
        "    simulation.fuse.stamp()",
    ]
    assert repeat("fuse", 1, shrunk.acts).violation.check == "nothing explodes"


class _Encore(Subject):
    name = "encore"

    @action(is_epilogue=True, times=range(100))
    def bow(self, times):
        """It only has to be drawn."""


@pytest.mark.parametrize(("seed", "added"), [(7, []), (8, ["bow"])])
def test_an_epilogue_ends_some_histories_and_changes_no_other_act(monkeypatch, seed, added):
    monkeypatch.setitem(THEMES, "plain", COMMON)
    monkeypatch.setitem(THEMES, "encore", (*COMMON, _Encore))
    plain, extended = (draw(theme, seed, 5).acts for theme in ("plain", "encore"))
    assert (extended[:5], [act.name for act in extended[5:]]) == (plain, added)


def test_checks_import_none_of_the_decisions_that_they_judge():
    files = sorted((ROOT / "harness" / "simulation" / "subjects").rglob("*.py"))
    nodes = [node for file in files for node in ast.walk(ast.parse(file.read_text()))]
    names = [f"{node.module}.{one.name}" for node in nodes if isinstance(node, ast.ImportFrom) for one in node.names]
    names += [one.name for node in nodes if isinstance(node, ast.Import) for one in node.names]
    assert names
    assert [name for name in names if name.startswith("sluice.plan")] == []
