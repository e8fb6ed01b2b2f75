"""Runs random histories of an archive over three times its ``keep``. The results accumulate over runs.

The part ``histories`` runs the simulation's ``ages`` theme, with test doubles of Kafka, Kubernetes, the bucket and
Vault. A history takes about 12 seconds of CPU time on a 2 GHz Xeon. The seeds and flags work as in
``bench.simulation``, so ``aged_violations`` counts only the histories that fail on the latest code.
"""

import argparse
from typing import Any, Final

from bench.archive.results import compute_figures
from bench.common import keep_part
from bench.simulation import histories

_SERIES: Final = histories.HistorySeries(1_000_001, 10, ("--theme", "ages"))


def add_aged_histories(options: argparse.Namespace) -> dict[str, Any]:
    """Draw histories, and store the total after every few of them, so that a run can be interrupted."""
    total = _SERIES.read_total(options)
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, compute_figures({histories.PART: total}), total)
    return total
