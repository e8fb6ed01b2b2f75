"""``python -m bench.archive``: an archive's speed, cost and safety, with a real broker and a real S3 server.

The exit code is 1 if a figure misses its goal.

The broker uses TLS, and SeaweedFS doesn't. The docstring of each part's module in ``bench/archive`` describes its
method. These arguments run a single part or a quick trial:

    --only histories --histories 100
    --only faults --seed 7 --output /tmp/archive.json
    --scale 0.05 --rounds 1 --peer-rounds 0 --output /tmp/archive.json
"""

import argparse
import asyncio
import json
import math
import os
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final

from rich.console import Console

from bench.archive.aged_histories import add_aged_histories
from bench.archive.aged_restore import measure_aged_restore
from bench.archive.compacted_restore import measure_compacted_restore
from bench.archive.copies import SIZES, measure_copies, measure_tenfold
from bench.archive.erasures import measure_erasures
from bench.archive.expiry import COMMITS, measure_expiry
from bench.archive.faults import USUAL_MIX, run_faults
from bench.archive.following import measure_following
from bench.archive.idle import IDLE_SECONDS, measure_idle
from bench.archive.many_keys_restore import measure_many_keys_restore
from bench.archive.peer import build_peer
from bench.archive.programs import ProgramCost
from bench.archive.quiet_history import COPY_COMMITS
from bench.archive.results import AT_LEAST, COPY_PARTS, compute_figures, list_missed, tabulate_costs
from bench.archive.scene import ArchiveServers, start_servers
from bench.archive.slow_link import measure_slow_link
from bench.archive.year import measure_year
from bench.common import keep_part, print_figures
from bench.simulation import histories

RESULTS: Final = Path(__file__).parents[1] / "results" / "archive.json"
PARTS: Final = (
    *COPY_PARTS,
    "tenfold",
    "compacted",
    "many-keys",
    "year",
    "erasures",
    "following",
    "slow-link",
    "aged",
    "faults",
    *COMMITS,
    "idle",
    histories.PART,
)
"""In this order, so that no deletion of a thousand partitions disturbs a comparison."""
_PARTITIONS: Final = 1000
_FOLLOWING_SECONDS: Final = 90
_COMMITS_A_DAY: Final = 24
_AGED_COMMITS: Final = [200, 800]
_COMPACTED_KEYS: Final = 10_500
"""The number of keys in each partition. Each key has a value of 1 kB."""
_MANY_KEYS: Final = 5_000_000


def measure_part(part: str, servers: ArchiveServers, options: argparse.Namespace, console: Console) -> dict[str, Any]:
    """Run one part, and return its measurements as JSON."""
    scale, partitions = options.scale, max(10, round(_PARTITIONS * options.scale))
    if part == "year":
        return measure_year(servers, partitions)
    if part == "erasures":
        with servers.make_bucket() as bucket:
            return asdict(asyncio.run(measure_erasures(servers.s3, bucket, math.ceil(_COMMITS_A_DAY * scale))))
    if part == "following":
        return asdict(asyncio.run(measure_following(servers, partitions, max(20, _FOLLOWING_SECONDS * scale))))
    if part == "slow-link":
        return asdict(asyncio.run(measure_slow_link(servers, scale)))
    if part == "aged":
        return measure_aged_restore(servers, partitions, options.commits, console.print)
    if part == "compacted":
        return measure_compacted_restore(servers, max(100, round(_COMPACTED_KEYS * scale)))
    if part == "idle":
        return measure_idle(servers, IDLE_SECONDS * scale)
    if part == "many-keys":
        return measure_many_keys_restore(servers, max(100, round(_MANY_KEYS * scale)))
    if part in COMMITS:
        return asdict(asyncio.run(measure_expiry(part, servers, scale)))
    if part == "faults":
        mix = {fault: math.ceil(count * scale) for fault, count in USUAL_MIX.items()}
        result = run_faults(servers.folder / "faults", servers.s3, options.seed, mix)
        for violation in result.violations:
            console.print(violation, markup=False)
        return vars(result)
    rounds = (options.rounds, options.peer_rounds)
    if part == "tenfold":
        records = int(10 * SIZES["200 B"].records * scale)
        return _describe_costs(records, asyncio.run(measure_tenfold(servers, records, *rounds, console.print)))
    records = int(SIZES[part].records * scale)
    return _describe_costs(records, asyncio.run(measure_copies(servers, SIZES[part], records, *rounds, console.print)))


def _describe_costs(records: int, costs: Mapping[str, Sequence[ProgramCost]]) -> dict[str, Any]:
    return {"records": records, "costs": {contestant: list(map(asdict, of)) for contestant, of in costs.items()}}


def _read_parts(file: Path) -> dict[str, Any]:
    kept = json.loads(file.read_text()) if file.exists() else {}
    return {part: kept[part]["measured"] for part in PARTS if part in kept}


def _parse_options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.archive", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--only", action="append", choices=PARTS, help="measure only this part, and keep the others' results"
    )
    parser.add_argument("--scale", type=float, default=1.0, help="share of records, partitions and faults, for a trial")
    parser.add_argument("--rounds", type=int, default=5, help="number of copies by Sluice and by the raw uploader")
    parser.add_argument(
        "--peer-rounds", type=int, default=2, help="number of copies by the peer (0 also skips its build)"
    )
    parser.add_argument("--seed", type=int, default=1, help="random seed for the faults and their traffic")
    parser.add_argument(
        "--commits",
        type=int,
        nargs=2,
        default=_AGED_COMMITS,
        help="numbers of archive commits in the two restores of the part `aged`",
    )
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    histories.add_arguments(parser.add_argument_group(histories.PART), int(AT_LEAST["aged_histories"]))
    options = parser.parse_args(arguments)
    if (options.scale != 1 or not options.peer_rounds) and options.output == RESULTS:
        parser.error("--scale and --peer-rounds 0 need another --output, because only complete runs are kept")
    if options.scale <= 0 or options.rounds < 1 or not 0 <= options.peer_rounds <= options.rounds:
        parser.error("--scale and --rounds must be above 0, and --peer-rounds from 0 to --rounds")
    if options.commits != _AGED_COMMITS and options.output == RESULTS:
        parser.error("--commits needs another --output, because only measurements of the usual size are kept")
    if not COPY_COMMITS <= options.commits[0] < options.commits[1]:
        parser.error(f"--commits must be two ascending numbers from {COPY_COMMITS} on")
    return options


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure the parts, and write the file after each."""
    options, console = _parse_options(arguments), Console(highlight=False)
    chosen = [part for part in PARTS if part in (options.only or PARTS)]
    if options.peer_rounds and set(chosen) & {*COPY_PARTS, "tenfold"}:
        build_peer()
    parts = _read_parts(options.output)
    with ExitStack() as stack:
        servers = None
        for part in chosen:
            console.print(part)
            if part == histories.PART:  # it needs no servers, and stores its own results
                parts[part] = add_aged_histories(options)
                continue
            servers = servers or stack.enter_context(start_servers())
            began, load = time.monotonic(), round(os.getloadavg()[0], 2)
            parts[part] = measure_part(part, servers, options, console)
            parts[part] |= {"load_before": load, "minutes": round((time.monotonic() - began) / 60, 1)}
            keep_part(options.output, part, compute_figures(parts), parts[part])
    console.print(tabulate_costs(parts))
    missed = list_missed(figures := compute_figures(parts))
    print_figures(console, figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
