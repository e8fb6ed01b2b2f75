"""``python -m bench.standby``: a standby's speed, delay, switchovers and failovers, compared with MirrorMaker 2.

Each region has one broker. Sluice's two operators, its archive writer and its worker run as processes, with a real API
server and with SeaweedFS as the bucket.

The part ``catch-up`` writes its backlog behind an open transaction while all processes are running. The time starts
when that transaction is aborted, and ends when the last record is committed in the target. The backlog and the delay
are measured without TLS, and the delay includes the first seconds of traffic on new brokers. The part ``idle`` counts
the requests of a standby's operator and of one worker for five minutes, and the requests of their start count once for
each hour.

MirrorMaker runs in two setups, whose figures start with ``mirrormaker_`` and ``mirrormaker_tuned_``. Both keep the
topic's name, read only committed records, and set the group's offsets in the target. The tuned setup also uses three
tasks, large compressed batches, and intervals of 1 second instead of 60 seconds. Its ``offset.lag.max`` is 0 for
switchovers, which gives the most precise offsets, and 10,000 in the other parts, which is faster.

MirrorMaker's gap in a switchover ends when the last record is copied, although the clients only start again after three
more intervals, so that the group's offsets are as current as possible. Each setup runs three switchovers and three
failovers, unless you set ``--peer-rounds``.

For a small trial of everything, pass ``--scale 0.01 --rounds 1 --output build/standby.json``. The exit code is 1 if a
figure misses its goal.
"""

import argparse
import asyncio
import json
import random
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any, Final

from rich.console import Console

from bench.archive.idle import IDLE_SECONDS
from bench.common import keep_part, print_figures
from bench.replay.peers import connect_jars
from bench.standby import copying, promotions
from bench.standby.contestants import CONTESTANTS, SLUICE, SharedServers, open_copy, start_shared_servers
from bench.standby.idle import measure_idle_standby
from bench.standby.results import compute_figures, list_missed

RESULTS: Final = Path(__file__).parents[1] / "results" / "standby.json"
_OWN_PARTS: Final = ("undisturbed", "idle")
"""MirrorMaker has no counterpart for these."""
PARTS: Final = ("catch-up", "delay", "switchovers", "failovers", *_OWN_PARTS)
_UNDISTURBED_ROUNDS: Final = 5
_CATCH_UP_ROUNDS: Final = 3


async def _run_rounds(
    part: str, contestant: str, servers: SharedServers, options: argparse.Namespace
) -> AsyncIterator[dict[str, Any]]:
    chance, scale = random.Random(options.seed), options.scale  # noqa: S311 - the moments of faults
    if part == "catch-up":
        async with open_copy(contestant, servers) as copy:
            for _ in range(min(_CATCH_UP_ROUNDS, options.rounds)):
                yield await copying.measure_catching_up(copy, max(1000, round(3_000_000 * scale)))
    elif part == "delay":
        partitions, seconds = max(3, round(1000 * scale)), max(10, round(120 * scale))
        async with open_copy(contestant, servers, partitions) as copy:
            yield await asyncio.to_thread(copying.measure_delay, copy, partitions, seconds)
    elif part == "idle":
        yield await measure_idle_standby(servers, max(10, round(IDLE_SECONDS * scale)))
    elif part == "undisturbed":
        rounds = min(_UNDISTURBED_ROUNDS, options.rounds)
        async for result in promotions.switch_standbys(servers, rounds, chance, kills=False):
            yield result
    elif contestant == SLUICE:
        promote = promotions.switch_standbys if part == "switchovers" else promotions.fail_primaries
        async for result in promote(servers, options.rounds, chance):
            yield result
    else:
        for _ in range(min(options.peer_rounds, options.rounds)):
            async with open_copy(contestant, servers, moves_group=part == "switchovers") as copy:
                if part == "switchovers":
                    yield await promotions.switch_mirrormaker(copy, contestant, chance)
                else:
                    yield await promotions.fail_mirrormakers_source(copy, chance)


async def _measure(servers: SharedServers, options: argparse.Namespace, console: Console) -> None:
    for part in options.only or PARTS:
        kept = json.loads(options.output.read_text()) if options.output.exists() else {}
        measured = kept.get(part, {}).get("measured", {})
        for contestant in options.contestant or CONTESTANTS:
            if part in _OWN_PARTS and contestant != SLUICE:
                continue
            measured[contestant] = []
            async for result in _run_rounds(part, contestant, servers, options):
                console.print(f"{part}, {contestant}: {json.dumps(result)}", markup=False)
                measured[contestant].append(result)
                keep_part(options.output, part, compute_figures(part, measured), measured)


def _parse_options(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bench.standby", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "--only", action="append", choices=PARTS, help="measure this part, and keep the others' results"
    )
    parser.add_argument(
        "--contestant",
        action="append",
        choices=CONTESTANTS,
        help="measure only this contestant, and keep the others' results",
    )
    parser.add_argument("--scale", type=float, default=1.0, help="share of the records and partitions, for a trial")
    parser.add_argument("--rounds", type=int, default=20, help="number of switchovers, and of failovers")
    parser.add_argument(
        "--peer-rounds", type=int, default=3, help="number of switchovers and failovers for each MirrorMaker setup"
    )
    parser.add_argument("--seed", type=int, default=1, help="seed for the moments at which processes are killed")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    if min(options.scale, options.rounds, options.peer_rounds) <= 0:
        parser.error("--scale, --rounds and --peer-rounds must be above 0")
    if SLUICE not in (options.contestant or CONTESTANTS) and set(options.only or ()) & set(_OWN_PARTS):
        parser.error(f"the parts {' and '.join(_OWN_PARTS)} measure only {SLUICE}")
    if options.scale != 1 and options.output == RESULTS:
        parser.error("--scale needs another --output, because only measurements of the full size are kept")
    return options


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure the parts, and write the file after each round."""
    options, console = _parse_options(arguments), Console(highlight=False, soft_wrap=True)
    if options.contestant != [SLUICE] and not set(options.only or PARTS) <= set(_OWN_PARTS):
        connect_jars()
    with start_shared_servers() as servers:
        asyncio.run(_measure(servers, options, console))
    figures = json.loads(options.output.read_text())["figures"]
    print_figures(console, figures, missed := list_missed(figures), options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
