"""``python -m bench.standby.histories``: drawn histories of a standby, on this package and on earlier releases.

The exit code is 1 if a figure misses its goal.

A run draws 500 new histories of the simulation's ``standby`` theme, and needs no servers. The first run also draws up
to 100 histories against each of the releases 0.4.0 and 0.5.0, and counts how many of their known defects break a check.
"""

import argparse
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from bench.simulation import histories
from bench.simulation.rediscovery import Symptom, rediscover
from bench.standby.results import AT_LEAST, list_missed
from harness.scenarios.releases import FIFTH, FOURTH

_RESULTS: Final = histories.ROOT / "bench" / "results" / "standby.json"
_SERIES: Final = histories.HistorySeries(3_000_001, 20, ("--theme", "standby"))
_POSSIBLE: Final = "^a promotion that is reported as possible succeeds(?s:.*)"
_LOST: Final = "^no standby loses a copy that it can't get back"
_TAKEN: Final = "^no cluster takes the archive unasked"
_KEPT: Final = "^a loss on the primary never removes a committed record .*: DeleteTopics in shop-.* has removed "
_SOME: Final = r"[1-9]\d*"
DEFECTS_OF_0_4: Final = {
    "a reopened primary is still reported as closed": (
        "^two clusters are never both open while a status denies it: .*its previous primary is closed"
    ),
    "residency doesn't stop the copy, but stops the failover": (
        f"^a standby gets no records from outside their residency|{_POSSIBLE}must stay within"
    ),
    "a promotion that is left in Git closes the primary": "^nothing closes a primary .*an earlier standby's manifest",
    "a failover on a copy of the bucket takes the real archive": f"{_TAKEN}: .*promoted on a copy",
    "a lost ACL empties the standby": f"{_LOST}: with topics that ACLs hide",
    "the standby deletes its good copy of a damaged topic": f"{_LOST}: with lost packs",
    "the brokers' own metrics keep both clusters closed": f"{_POSSIBLE}last writes to topic strimzi",
    "a restore for staging takes the archive": f"{_TAKEN}: a restore for staging",
    "a leaderless partition blocks a failover that gives its topic up": "^a failover doesn't wait for a topic that is",
    "a cluster that was once promoted doesn't become a standby again": (
        "^a cluster with follow becomes a standby: its state is Promoted, .*old topics .*sluice-restore"
    ),
}
"""Each defect, and the text of the failed check by which it is recognized. The checks don't use this table."""
_DEFECTS_OF_0_5: Final = {
    "the standby deletes its copy of a log that the primary has lost": f"{_KEPT}{_SOME} records .* and 0 that it still",
    "the standby deletes groups that the primary has lost": "^the groups keep their offsets .*became None",
    "a few lost records make the standby delete a whole topic": f"{_KEPT}{_SOME} records .* and {_SOME} that it still",
}
_RELEASES: Final = {
    "rediscovered": (FOURTH, DEFECTS_OF_0_4),
    "rediscovered_in_0_5": (FIFTH, _DEFECTS_OF_0_5),
}


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {
        "histories": total["histories"],
        "failed_histories": histories.count_violations(total),
        "findings_rediscovered": len(total["rediscovered"]["defects"]),
        "losses_rediscovered": len(total["rediscovered_in_0_5"]["defects"]),
    }


def main(arguments: Sequence[str] | None = None) -> int:
    """Add histories to those of earlier runs. The file keeps what it has of the benchmark's other parts."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.standby.histories",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    histories.add_arguments(parser.add_argument_group(histories.PART), int(AT_LEAST["histories"]))
    parser.add_argument("--rediscover", action="store_true", help="look for the earlier releases' known defects again")
    parser.add_argument("--output", type=Path, default=_RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    total = _SERIES.read_total(options)
    for key, (release, defects) in _RELEASES.items():
        if options.rediscover or key not in total:
            total[key] = rediscover(release, {defect: Symptom("standby", words) for defect, words in defects.items()})
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    keep_part(options.output, histories.PART, figures := _list_figures(total), total)
    missed = list_missed(figures)
    for name, value in figures.items():
        print(f"{name} = {value}{' (MISSES its goal)' if name in missed else ''}", flush=True)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
