"""The known defects of an earlier release that today's histories find in its package, CRDs and chart.

`rediscover` runs this module in a process that has that package first in ``PYTHONPATH``.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from bench.simulation.histories import ROOT, run_module
from tests.simulation.history import draw
from tests.simulation.launch import prepare_process
from tests.simulation.simulation import Simulation

RELEASE_0_3: Final = "a59a791f"
RELEASE_0_4: Final = "6dc17d0b"
RELEASE_0_5: Final = "b091b28b"
_CODEC: Final = "operator/sluice/kafka/records/libcodec.so"
_MOST_HISTORIES: Final = 100
"""The largest number of histories for each theme."""


class Symptom(NamedTuple):
    """The theme in which a defect shows, and a regular expression for the broken promise with its details."""

    theme: str
    pattern: str


def rediscover(release: str, symptoms: Mapping[str, Symptom]) -> dict[str, Any]:
    """The release's commit, and the first history that shows each of these defects in it."""
    with tempfile.TemporaryDirectory() as folder:
        command = ["git", "archive", release, "operator", "crds", "helm"]
        archive = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "--extract", "--no-same-owner", "-C", folder], input=archive, check=True)
        shutil.copy(ROOT / _CODEC, Path(folder, _CODEC))  # today's codec has all functions of that release's
        defects = run_module("bench.simulation.rediscovery", [json.dumps(symptoms)], PYTHONPATH=f"{folder}/operator")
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
