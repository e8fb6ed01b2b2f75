"""Checks which known defects of an earlier release the current simulation finds in its package, CRDs and chart.

`rediscover` runs this module in a process that imports that package, and draws up to 100 histories of each theme. These
histories continue after a failed check, and a defect is recognized by the check that fails and by the details of the
failure.
"""

import json
import re
import sys
from collections.abc import Mapping
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from bench.earlier_release import select_code
from bench.simulation.histories import run_module
from harness.simulation.history import draw
from harness.simulation.launch import prepare_process
from harness.simulation.simulation import Simulation

_MOST_HISTORIES: Final = 100
"""The largest number of histories for each theme."""


class Symptom(NamedTuple):
    """The theme in which a defect shows, and a regular expression for the broken promise with its details."""

    theme: str
    pattern: str


def rediscover(release: str, symptoms: Mapping[str, Symptom]) -> dict[str, Any]:
    """The release's commit, and the first history that shows each of these defects in it."""
    defects = run_module("bench.simulation.rediscovery", [json.dumps(symptoms)], **select_code(release))
    return {"package": release, "defects": defects}


def _list_broken_promises(theme: str, seed: int) -> list[str]:
    """All checks that a history fails.

    The history continues after a failed check, because the most frequent defects would otherwise hide the others. A
    later act may then fail, because it relies on the broken guarantee. That only ends the history.
    """
    broken: list[str] = []
    with patch.object(Simulation, "violate", lambda _, check, details: broken.append(f"{check}: {details}")):
        if (error := draw(theme, seed).violation) and not broken:
            raise RuntimeError(f"{theme}:{seed}: {error}")
    return broken


def _search(symptoms: Mapping[str, Symptom]) -> dict[str, Any]:
    found: dict[str, Any] = {}
    for seed in range(1, _MOST_HISTORIES + 1):
        missing = {defect: symptom for defect, symptom in symptoms.items() if defect not in found}
        broken = {
            theme: _list_broken_promises(theme, seed) for theme in sorted({one.theme for one in missing.values()})
        }
        for defect, (theme, pattern) in missing.items():
            if text := next((text for text in broken[theme] if re.search(pattern, text)), None):
                found[defect] = {"theme": theme, "seed": seed, "broken": text[:300]}
                print(f"{theme}:{seed}: {defect}", file=sys.stderr, flush=True)
    return found


if __name__ == "__main__":
    prepare_process()
    print(json.dumps(_search({defect: Symptom(*symptom) for defect, symptom in json.loads(sys.argv[1]).items()})))
