"""``python -m bench.objects``: one operator manages thousands of objects, with a real API server and real Kafka.

Eight clients create, change and delete the objects in parallel, and the API server calls the operator's webhooks for
each request. A time runs from the first request until the last object is ``Ready`` or deleted. Each Topic has one
partition, one setting and ``deletionPolicy: Delete``, and each User has a password and two ACLs. The idle figures and
the peak memory include the ten minutes after the Topics became ready.

The previous release and the current code take turns three times in two kinds of comparison. The part ``release``
compares the CPU time for creating, changing and deleting the Topics. The parts ``topics`` and ``many`` compare the CPU
time of one idle minute after a restart. Both sides then list their objects once a minute instead of every ten minutes,
so that the minute contains each kind of periodic work.
"""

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
PARTS: Final = ("topics", "release", "users", "many", "silence")
MANY: Final = 10_000
IDLE_SECONDS: Final = 600.0
"""The interval at which the operator compares all its objects with the API server."""


async def measure(
    folder: Path, results: Results, parts: Collection[str], count: int, idle: float, console: Console
) -> None:
    """Run the chosen parts in order."""
    with stage(folder) as here:
        kube = await Kube.connect(kubeconfig=str(here.kubeconfig), field_manager="bench")
        try:
            await here.prepare(kube)
            bench = Bench(here, kube, results, console.print)
            if "topics" in parts:
                await bench.topics(count, idle, changes=True)
            if "release" in parts:
                await bench.compare_changes(count)
            if "users" in parts:
                await bench.users(count)
            if "many" in parts:
                await bench.topics(MANY, idle, changes=False)
            if "silence" in parts:  # last, because its hundred clusters stay
                await bench.silence()
        finally:
            await kube.close()


def main() -> None:
    """Run the benchmark, and print its results."""
    parser = argparse.ArgumentParser(prog="python -m bench.objects", description=__doc__)
    parser.add_argument("--only", choices=PARTS, action="append", help="measure only this part (can be repeated)")
    parser.add_argument("--count", type=int, default=2000, help="number of Topics, and of Users")
    parser.add_argument("--idle-seconds", type=float, default=IDLE_SECONDS, help="duration of the idle measurement")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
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
