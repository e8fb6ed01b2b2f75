"""``python -m bench.production``: histories of a large cluster, 100,000 partitions, and an hour of the operator.

The exit code is 1 if a goal is missed.
"""

import argparse
import importlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from bench.common import keep_part
from bench.production.results import PartResult

RESULTS: Final = Path(__file__).parents[1] / "results" / "production.json"
PARTS: Final = ("histories", "partitions", "features", "soak")
"""Modules of this package, each with ``add_arguments(parser)`` and ``measure(options) -> PartResult``."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parts = {name: importlib.import_module(f"bench.production.{name}") for name in PARTS}
    parser = argparse.ArgumentParser(prog="python -m bench.production", description=__doc__)
    parser.add_argument("--only", action="append", choices=parts, help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    for name, module in parts.items():
        module.add_arguments(parser.add_argument_group(name))
    options = parser.parse_args(arguments)
    missed = False
    for name in options.only or parts:
        result: PartResult = parts[name].measure(options)
        if not result.is_trial or options.output != RESULTS:
            keep_part(options.output, name, result.figures, result.measured)
        for figure, value in result.figures.items():
            print(f"{figure} = {value}", flush=True)
        for miss in result.list_misses():
            missed = True
            print(f"MISSED: {miss}", flush=True)
    return int(missed)


if __name__ == "__main__":
    raise SystemExit(main())
