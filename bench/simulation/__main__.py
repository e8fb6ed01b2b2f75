"""``python -m bench.simulation``: random histories of the whole operator, and the cost of large and of many replays.

The exit code is 1 if a figure misses its goal.

A history takes about a second of CPU time on average, and the most expensive themes run less often than the others.
Each run adds its histories to those in the result file, so you can interrupt it. Each run first repeats the seeds that
have ever failed, so ``--only histories --histories 0`` checks the fixes without drawing more seeds.

In the result file, ``first_violations`` lists the new seeds that failed, by check, and ``violations`` lists those that
still fail. The file also lists the fields and enum values that the latest new seeds never set, and the pairs of
features that never met.
"""

import argparse
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from bench.simulation import histories, scale
from bench.simulation.histories import ROOT
from harness.simulation.coverage.fields import list_fields
from harness.simulation.coverage.pairs import list_pairs

RESULTS: Final = ROOT / "bench" / "results" / "simulation.json"
AT_LEAST: Final = {"histories": 10_000, "fields_drawn": 0.8, "feature_pairs_met": 0.9}
AT_MOST: Final = {"violations": 0, "plan_10000_stall_ms": 500, "history_10000_extra_mb": 50}
_SERIES: Final = histories.HistorySeries(2_000_001, 120, ("--blind-spots",))

Part = tuple[dict[str, float], object]


def _measure_histories(options: argparse.Namespace) -> Part:
    total = _SERIES.read_total(options)
    for _ in _SERIES.extend(total, options):
        keep_part(options.output, histories.PART, _list_figures(total), total)
    return _list_figures(total), total


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    pairs = list_pairs()
    return {
        "histories": total["histories"],
        "violations": histories.count_violations(total),
        "feature_pairs_met": round(1 - len(total.get("pairs_never_met", pairs)) / len(pairs), 3),
    }


def _measure_fields(_: argparse.Namespace) -> Part:
    """Show again for each field that a check depends on it. This rewrites ``drawn.tsv``."""
    undrawn, fields = histories.run_module("harness.simulation.coverage", ["--verify"]), len(list_fields())
    return {"fields_drawn": round(1 - len(undrawn) / fields, 3)}, {"fields": fields, "not_drawn": undrawn}


def _measure_scale(_: argparse.Namespace) -> Part:
    figures = scale.measure()
    return figures, figures


PARTS: Final = {
    "scale": _measure_scale,
    "fields": _measure_fields,
    histories.PART: _measure_histories,
}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.simulation", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    histories.add_arguments(parser.add_argument_group(histories.PART), int(AT_LEAST["histories"]))
    options = parser.parse_args(arguments)
    missed = False
    for part in options.only or PARTS:
        figures, measured = PARTS[part](options)
        keep_part(options.output, part, figures, measured)
        for name, value in figures.items():
            misses = value < AT_LEAST[name] if name in AT_LEAST else value > AT_MOST[name]
            missed |= misses
            print(f"{name} = {value} ({'MISSES' if misses else 'meets'} {(AT_LEAST | AT_MOST)[name]})", flush=True)
    return int(missed)


if __name__ == "__main__":
    raise SystemExit(main())
