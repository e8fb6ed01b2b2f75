"""A class's name says which class it is, wherever it is imported."""

import re
from collections import defaultdict

from harness.manual.docs import ROOT

PACKAGE = ROOT / "operator" / "sluice"
RELEASED_TWICE = {"Cause": ["api/backpressure.py", "api/keys.py"]}
"""Programs import both from ``sluice.api``, so both keep their name."""


def test_no_two_classes_have_the_same_name() -> None:
    files = defaultdict(list)
    for file in sorted(PACKAGE.rglob("*.py")):
        for name in re.findall(r"^class (_?[A-Z]\w*)", file.read_text(encoding="utf-8"), re.MULTILINE):
            files[name].append(file.relative_to(PACKAGE).as_posix())
    assert {name: places for name, places in files.items() if len(places) > 1} == RELEASED_TWICE


def test_each_level_of_tests_has_one_harness() -> None:
    harness = re.compile(r"^ *class (\w*(?:World|Rig|Stage)\b|\w+(?=\([\w.]*World\b))", re.MULTILINE)
    found = [
        (file.relative_to(ROOT).as_posix(), name)
        for folder in ("harness", "tests", "e2e")
        for file in sorted((ROOT / folder).rglob("*.py"))
        for name in harness.findall(file.read_text(encoding="utf-8"))
    ]
    assert found == [("harness/integration/world.py", "World"), ("harness/simulated_engine/world.py", "World")], (
        "use the level's World, and add functions that take it"
    )
