"""``python -m bench.standby.histories``: drawn histories of a standby.

The exit code is 1 if a figure misses its goal.

A run draws 500 new histories of the simulation's ``standby`` theme, and needs no servers.
"""

import argparse
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from bench.simulation import histories
from bench.standby.results import AT_LEAST, list_missed

_RESULTS: Final = histories.ROOT / "bench" / "results" / "standby.json"
_SERIES: Final = histories.HistorySeries(3_000_001, 20, ("--theme", "standby"))


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {"histories": total["histories"], "failed_histories": histories.count_violations(total)}


def main(arguments: Sequence[str] | None = None) -> int:
    """Add histories to those of earlier runs. The file keeps what it has of the benchmark's other parts."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.standby.histories",
        description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    histories.add_arguments(parser.add_argument_group(histories.PART), int(AT_LEAST["histories"]))
    parser.add_argument("--output", type=Path, default=_RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    total = _SERIES.read_total(options)
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    keep_part(options.output, histories.PART, figures := _list_figures(total), total)
    missed = list_missed(figures)
    for name, value in figures.items():
        print(f"{name} = {value}{' (MISSES its goal)' if name in missed else ''}", flush=True)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
