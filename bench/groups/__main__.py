"""``python -m bench.groups``: thousands of consumer groups on a real API server and a real Kafka, and one operator.

Each group has a member, ten partitions and a lag objective. Records arrive and groups commit all the time, and
``/metrics`` is read every 15 seconds. `bench.groups.scale` and `bench.groups.backpressure` describe the parts.
"""

import argparse
import asyncio
import tempfile
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.common import tell
from bench.earlier_release import ROUNDS
from bench.groups.backpressure import backpressure
from bench.groups.results import GroupResults
from bench.groups.scale import scale

RESULTS: Final = Path(__file__).parents[1] / "results" / "groups.json"

PARTS: Final = ("1000", "10000", "backpressure")


def measure(part: str, rounds: int, results: GroupResults, console: Console) -> None:
    """Measure one part."""
    if part != "backpressure":
        scale(int(part), rounds, results, console.print)
        return
    with tempfile.TemporaryDirectory(prefix="sluice-bench-") as folder:
        asyncio.run(backpressure(RESULTS.with_name("backpressure.svg"), Path(folder), results, console.print))


def main() -> None:
    """Run the benchmark, and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.groups", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure only this part (can be repeated)")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help="number of runs of the release and of this code")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    arguments = parser.parse_args()
    console = Console()
    results = GroupResults(arguments.output)
    if arguments.only:
        results.load()
    for name in arguments.only or PARTS:
        measure(name, arguments.rounds, results, console)
    tell(console, results, arguments.output)


if __name__ == "__main__":
    main()
