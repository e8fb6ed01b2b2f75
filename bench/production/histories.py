"""Drawn histories of a cluster in production: on this package, and on that of release 0.3.0 with its known defects."""

from __future__ import annotations

import argparse
from collections.abc import Mapping
from typing import Any, Final

from bench.common import keep_part
from bench.production.results import AT_LEAST, PartResult
from bench.simulation import histories
from bench.simulation.rediscovery import Symptom, rediscover

_SERIES: Final = histories.HistorySeries(1_000_001, 50, ("--theme", "production"))
_ROLLBACK: Final = "an upgrade is rolled back only if the new revision is at fault"
_SYMPTOMS: Final = {
    "a new broker drops the cluster's defaults": "the settings in effect .*log.retention.ms=",
    "stray folders stay for ever": "stray folders whose records are safe are deleted",
    "the metric of lag is always 0": "the metric of replication lag shows",
    "controllers aren't spread over zones": "losing one zone stops no writes: .* has the voters",
    "an upgrade kills a broker that recovers its logs": "recovers its logs is left alone: Sluice deletes",
    "a pod without a machine rolls an upgrade back": f"{_ROLLBACK}: .*can't be scheduled",
    "the budget ignores the brokers of a removed pool": "Sluice never takes .*: an eviction .*has left the spec",
    "an eviction and a restart take two nodes down": "Sluice never takes .*: Sluice's stop .*just evicted",
    "finished moves stay throttled": "only moving partitions are throttled: .* doesn't move",
    "a replaced broker blocks all drains": "drains can go on: .*other brokers (have|are taking over) the replicas of",
    "a second change undoes the running upgrade": f"{_ROLLBACK}: the spec no longer asks for it",
    "a volume that somebody else grows stalls the cluster": "the cluster is ready: InvalidSpec: .*volumes can't shrink",
    "a rebalance leaves partitions on too few racks": "on as many racks as it can be: .*after a rebalance",
}
"""Each defect, and the words of a broken promise by which it is recognized. The checks know nothing of these."""


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """Add this part's flags."""
    histories.add_arguments(parser, AT_LEAST["histories"])
    parser.add_argument("--rediscover", action="store_true", help="search release 0.3.0 though the file has a result")


def measure(options: argparse.Namespace) -> PartResult:
    """Add histories to those of earlier runs."""
    total = _SERIES.read_total(options)
    if options.rediscover or "rediscovered" not in total:
        total["rediscovered"] = rediscover({name: Symptom("production", words) for name, words in _SYMPTOMS.items()})
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    return PartResult(_list_figures(total), total)


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {
        "histories": total["histories"],
        "violations": histories.count_violations(total),
        "findings_rediscovered": len(total["rediscovered"]["defects"]),
    }
