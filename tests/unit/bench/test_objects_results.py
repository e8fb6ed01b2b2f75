"""What was measured of objects is kept with what it was measured on."""

import asyncio
import json
from pathlib import Path
from typing import Any

from bench.objects.clients import Expected
from bench.objects.results import WANTED, Results


def test_a_part_that_is_measured_alone_leaves_the_other_figures(tmp_path: Path) -> None:
    file = tmp_path / "objects.json"
    Results(file).add(ready_2000_s=27.04, single_p50_ms=55)
    again = Results(file)
    again.load()
    again.add(single_p50_ms=50.26)
    assert json.loads(file.read_text())["figures"] == {"ready_2000_s": 27.0, "single_p50_ms": 50.3}


def test_figures_of_other_versions_are_left_out(tmp_path: Path) -> None:
    file = tmp_path / "objects.json"
    Results(file).add(ready_2000_s=27)
    kept = json.loads(file.read_text())
    kept["versions"]["kafka"] = "3.9.0"
    file.write_text(json.dumps(kept))
    again = Results(file)
    again.load()
    assert again.figures() == {}


def test_the_longest_standstill_is_that_of_any_operator(tmp_path: Path) -> None:
    results = Results(tmp_path / "objects.json")
    for seconds in (0.04, 0.07, 0.05):
        results.stalled(seconds)
    assert results.figures() == {"longest_stall_ms": 70}


def test_times_have_no_goals_because_they_depend_on_the_computer() -> None:
    assert [name for name in WANTED if name.endswith(("_s", "_ms"))] == []


async def test_objects_are_as_expected_when_the_last_one_is() -> None:
    def event(name: str, ready: bool) -> dict[str, Any]:
        return {"metadata": {"name": name}, "ready": ready}

    expected = Expected(["a", "b"], lambda _, body: body["ready"])
    for body in (event("a", True), event("b", False), event("other", True), event("a", False)):
        expected.see("MODIFIED", body)
    assert not expected.met.done()
    expected.see("MODIFIED", event("b", True))
    assert expected.met.done()
    await asyncio.wait_for(expected.met, 1)
