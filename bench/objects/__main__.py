"""``python -m bench.objects``: thousands of objects on a real API server and a real Kafka, and one operator.

Eight clients make, alter and delete them side by side; the API server asks the operator's webhooks each time. Seconds
run from the first request to the last object that is ``Ready``, or gone. ``--only`` measures one part, ``--count`` with
another number of objects, which takes less of a machine that others work on.
"""

from __future__ import annotations

import argparse
import asyncio
import tempfile
from collections.abc import Collection
from pathlib import Path
from typing import Final

from rich.console import Console

from bench.common import tell
from bench.objects.parts import Bench
from bench.objects.results import Results
from bench.objects.stage import stage
from sluice.kube.client import Kube

RESULTS: Final = Path(__file__).parents[1] / "results" / "objects.json"
PARTS: Final = ("topics", "users", "many", "silence")
MANY: Final = 10_000
IDLE_SECONDS: Final = 600.0
"""As long as from one comparison of everything with the API server to the next."""


async def measure(
    folder: Path, results: Results, parts: Collection[str], count: int, idle: float, console: Console
) -> None:
    """Measure parts in their order."""
    with stage(folder) as here:
        kube = await Kube.connect(kubeconfig=str(here.kubeconfig), field_manager="bench")
        try:
            await here.prepare(kube)
            bench = Bench(here, kube, results, console.print)
            if "topics" in parts:
                await bench.topics(count, idle, changes=True)
            if "users" in parts:
                await bench.users(count)
            if "many" in parts:
                await bench.topics(MANY, idle, changes=False)
            if "silence" in parts:  # last, because its hundred clusters stay
                await bench.silence()
        finally:
            await kube.close()


def main() -> None:
    """Read the arguments, measure, and tell."""
    parser = argparse.ArgumentParser(prog="python -m bench.objects", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure this part alone (may be repeated)")
    parser.add_argument("--count", type=int, default=2000, help="number of Topics, and of Users")
    parser.add_argument("--idle-seconds", type=float, default=IDLE_SECONDS, help="how long nothing happens")
    parser.add_argument("--output", type=Path, default=RESULTS, help="file of the results")
    arguments = parser.parse_args()
    console = Console()
    results = Results(arguments.output)
    if arguments.only:
        results.load()
    with tempfile.TemporaryDirectory(prefix="sluice-bench-") as folder:
        parts = arguments.only or PARTS
        asyncio.run(measure(Path(folder), results, parts, arguments.count, arguments.idle_seconds, console))
    tell(console, results, arguments.output)


if __name__ == "__main__":
    main()
