"""A run of faults can be resumed, and its figures are those of all legs."""

import json
from pathlib import Path

from bench.chaos.results import Leg, Results
from harness.chaos.experiment import Recovery


def _leg(seed: int, whole: float, *violations: str) -> Leg:
    recoveries = [Recovery("pod killed", whole, 0.5)]
    return Leg(seed, 60.0, {"pod killed": 1, "node lost": 2}, 1000, 0, 1, violations, len(violations), recoveries)


def test_legs_of_several_runs_add_up(tmp_path: Path) -> None:
    file = tmp_path / "chaos.json"
    Results(file).add(_leg(1, 4.0))
    resumed = Results(file)
    resumed.load()
    resumed.add(_leg(2, 8.0, "event-1: 7: acknowledged, and not in the log"))
    kept = json.loads(file.read_text())
    assert kept["figures"] == {"faults": 6, "acknowledged": 2000, "violations": 1, "replays": 2}
    assert kept["recovery"]["pod killed"]["until_whole_s"]["max"] == 8.0
    assert [leg["seed"] for leg in kept["inputs"]["legs"]] == [1, 2]
