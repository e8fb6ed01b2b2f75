"""``python -m bench.balance``: a rebalance by traffic on four real brokers, and the plan for 100,000 partitions.

The exit code is 1 if a goal is missed, or if the brokers weren't loaded as the benchmark intends.
"""

import argparse
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.balance.planning import compare_planning
from bench.balance.rebalance import measure_rebalance
from bench.balance.results import list_missed
from bench.common import keep_part, print_figures

RESULTS: Final = Path(__file__).parents[1] / "results" / "balance.json"

Part = Callable[[Callable[[str], None]], tuple[Mapping[str, float], object]]
"""A function that takes a function for printing progress, and returns figures and the underlying measurements."""


def _rebalance(say: Callable[[str], None]) -> tuple[Mapping[str, float], object]:
    with tempfile.TemporaryDirectory(prefix="sluice-bench-") as folder:
        outcome = measure_rebalance(Path(folder), say)
    if faults := outcome.list_setup_faults():
        raise SystemExit(f"The run isn't recorded, because {', and '.join(faults)}: {outcome.describe()}")
    return outcome.figures(), outcome.describe()


def _planning(say: Callable[[str], None]) -> tuple[Mapping[str, float], object]:
    say("planning for 100,000 partitions")
    return compare_planning()


PARTS: Final[Mapping[str, Part]] = {"rebalance": _rebalance, "planning": _planning}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parser = argparse.ArgumentParser(prog="python -m bench.balance", description=__doc__)
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    began = time.monotonic()

    def say(text: str) -> None:
        print(f"[{time.monotonic() - began:3.0f} s] {text}", flush=True)

    figures: dict[str, float] = {}
    for name in options.only or PARTS:
        own, measured = PARTS[name](say)
        keep_part(options.output, name, own, measured)
        figures |= own
    missed = list_missed(figures)
    print_figures(Console(), figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
