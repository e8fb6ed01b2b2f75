"""``python -m bench.production.rediscovery N``: the known defects of release 0.3.0 that N histories come upon.

Run it with that release's package first in ``PYTHONPATH``. It prints the first seed of each defect as JSON.
"""

from __future__ import annotations

import gc
import json
import re
import sys
from typing import Any, Final
from unittest.mock import patch

from tests.simulation.history import draw
from tests.simulation.simulation import Simulation

_ROLLBACK: Final = "an upgrade is rolled back only if the new revision is at fault"
SYMPTOMS: Final = {
    "a new broker drops the cluster's defaults": "the settings in effect .*log.retention.ms=",
    "stray folders stay for ever": "stray folders whose records are safe are deleted",
    "the metric of lag is always 0": "the metric of replication lag shows",
    "controllers aren't spread over zones": "losing one zone stops no writes: .* has the voters",
    "an upgrade kills a broker that recovers its logs": "recovers its logs is left alone: Sluice deletes",
    "a pod without a machine rolls an upgrade back": f"{_ROLLBACK}: .*can't be scheduled",
    "the budget ignores the brokers of a removed pool": "Sluice never takes .*: an eviction .*has left the spec",
    "an eviction and a restart take two nodes down": "Sluice never takes .*: Sluice's stop .*just evicted",
    "finished moves stay throttled": "only moving partitions are throttled: .* doesn't move",
    "a replaced broker blocks all drains": "drains can go on: .*other brokers have the replicas of",
    "a second change undoes the running upgrade": f"{_ROLLBACK}: the spec no longer asks for it",
    "a volume that somebody else grows stalls the cluster": "the cluster is ready: InvalidSpec: .*volumes can't shrink",
    "a rebalance leaves partitions on too few racks": "on as many racks as it can be: .*after a rebalance",
}
"""Each defect, and the words of a broken promise by which it is recognized. The checks know nothing of these."""


def list_broken_promises(seed: int) -> list[str]:
    """All that a history breaks. It goes on after each, or the most frequent defects would hide the others."""
    broken: list[str] = []
    with patch.object(Simulation, "violate", lambda _, check, details: broken.append(f"{check}: {details}")):
        if error := draw("production", seed).violation:
            raise RuntimeError(f"seed {seed}: {error}")
    return broken


def search(histories: int) -> dict[str, Any]:
    """The first seed that shows each defect, with the broken promise."""
    found: dict[str, Any] = {}
    for seed in range(1, histories + 1):
        for text in list_broken_promises(seed):
            for defect, symptom in SYMPTOMS.items():
                if defect not in found and re.search(symptom, text):
                    found[defect] = {"seed": seed, "broken": text[:300]}
                    print(f"seed {seed}: {defect}", file=sys.stderr, flush=True)
        if len(found) == len(SYMPTOMS):
            break
    return found


if __name__ == "__main__":
    gc.freeze()
    gc.set_threshold(50_000)  # as in the simulation's own command
    print(json.dumps(search(int(sys.argv[1]))))
