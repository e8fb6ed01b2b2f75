"""Runs random histories of a large cluster on the current code, and on earlier releases with known defects.

A history takes about 7 seconds of CPU time on a 2 GHz Xeon. Histories accumulate over runs, unless you pass ``--anew``.
To repeat the test of the earlier releases, pass ``--rediscover``.
"""

import argparse
from collections.abc import Mapping
from typing import Any, Final

from bench.common import keep_part
from bench.production.results import AT_LEAST, PartResult
from bench.simulation import histories
from bench.simulation.rediscovery import Symptom, rediscover
from harness.scenarios.releases import FOURTH, THIRD

_SERIES: Final = histories.HistorySeries(1_000_001, 25, ("--theme", "production"))
_ROLLBACK: Final = "an upgrade is rolled back only if the new revision is at fault"
_DEFECTS_OF_0_3: Final = {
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
"""Each defect, and the text of the failed check by which it is recognized. The checks don't use this table."""
_STALE: Final = "no measurement is stale"
_DEFECTS_OF_0_4: Final = {
    "one refused or terminating object stops all upkeep": (
        f"doesn't stop the replacement of a lost broker|{_STALE}.*(nearly full|more or less).*refuses or holds"
    ),
    "the last copy is deleted after a restore of the controllers": "loses its last copy .*deletion of the stray folder",
    "a pool that is being replaced loses growTo": "needs room gets it.*whose pool has left the spec",
    "an Erasure forgets a removed broker's volume": "an Erasure lists every disk .*of the removed broker",
    "replacing a listener cuts off its clients": "every address that a broker advertises .*no Service leads there",
    "a rolling restart refuses evictions until its end": "lets a waiting drain go first: a drain deletes",
    "a node that can't restart may be evicted": "a node that wouldn't come back with its data isn't evicted",
    "moves starve each other": "moves that would each fit into the throttle don't starve each other",
    "a broker that refills its disk rolls an upgrade back": f"{_ROLLBACK}: .* is ready, but didn't catch up",
    "the machine of a hung broker can't be drained": "a broker that Kafka has fenced for minutes may be evicted",
}
_SEARCHES: Final = {
    "rediscovered": (THIRD, _DEFECTS_OF_0_3),
    "rediscovered_in_0_4": (FOURTH, _DEFECTS_OF_0_4),
}
"""The searches, by the key under which their results are stored."""


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """Add this part's flags."""
    histories.add_arguments(parser, AT_LEAST["histories"])
    parser.add_argument(
        "--rediscover", action="store_true", help="look for the known defects of the earlier releases again"
    )


def measure(options: argparse.Namespace) -> PartResult:
    """Add histories to those of earlier runs."""
    total = _SERIES.read_total(options)
    for key, (release, defects) in _SEARCHES.items():
        if options.rediscover or key not in total:
            total[key] = rediscover(release, {name: Symptom("production", words) for name, words in defects.items()})
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    return PartResult(_list_figures(total), total)


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {
        "histories": total["histories"],
        "violations": histories.count_violations(total),
        "findings_rediscovered": len(total["rediscovered"]["defects"]),
        "third_findings_rediscovered": len(total["rediscovered_in_0_4"]["defects"]),
    }
