"""``python -m bench.times``: a namespace's deletion, a replay's revocation, and the event loop's longest steps.

The exit code is 1 if a figure misses its goal.
"""

import argparse
import asyncio
import logging
import os
import statistics
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from bench.common import keep_part
from bench.times import on_kubernetes, stalls
from harness.scenarios.environment import USUAL_IMAGES, prepare
from harness.scenarios.teardown import POOLS

RESULTS: Final = Path(__file__).parents[1] / "results" / "times.json"
PROMISED: Final = {"namespace_deletion_s": 60, "revocation_s": 10, "longest_step_ms": 500}
_TIMES: Final = 3


def _namespace() -> tuple[dict[str, float], object]:
    environment = prepare(images=USUAL_IMAGES)
    found = {state: on_kubernetes.deletion_seconds(environment, state) for state in POOLS}
    return {"namespace_deletion_s": max(found.values())}, found


def _revocation() -> tuple[dict[str, float], object]:
    found = on_kubernetes.revocation_seconds(prepare(images=USUAL_IMAGES), _TIMES)
    return {"revocation_s": max(found)}, found


def _stalls() -> tuple[dict[str, float], object]:
    logging.basicConfig(filename=os.devnull)  # a line for each of thousands of deleted topics
    found = {
        name: [asyncio.run(stalls.longest_step_ms(story)) for _ in range(_TIMES)]
        for name, story in stalls.stories().items()
    }
    return {"longest_step_ms": max(map(statistics.median, found.values()))}, found


PARTS: Final = {"stalls": _stalls, "namespace": _namespace, "revocation": _revocation}


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parser = argparse.ArgumentParser(prog="python -m bench.times", description=__doc__)
    parser.add_argument("--only", action="append", choices=PARTS, help="measure only this part (can be repeated)")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    missed = False
    for part in options.only or PARTS:
        figures, measured = PARTS[part]()
        keep_part(options.output, part, figures, measured)
        for name, value in figures.items():
            missed |= value > PROMISED[name]
            print(f"{name} = {value} ({'MISSES' if value > PROMISED[name] else 'within'} {PROMISED[name]})", flush=True)
    return int(missed)


if __name__ == "__main__":
    raise SystemExit(main())
