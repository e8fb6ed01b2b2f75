"""A fixed number of histories with new seeds, on all cores. The seeds that have failed before run again first."""

import argparse
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

ROOT: Final = Path(__file__).parents[2]
PART: Final = "histories"
_BLIND_SPOTS: Final = ("fields_never_set", "enum_values_never_set", "pairs_never_met")


def add_arguments(parser: argparse._ArgumentGroup, histories: int) -> None:
    """Add the flags of `HistorySeries.extend`."""
    parser.add_argument("--histories", type=int, default=histories, help="how many new seeds to draw")
    parser.add_argument(
        "--minutes", type=float, default=float("inf"), help="start no new history after this many minutes"
    )
    parser.add_argument("--processes", type=int, default=os.cpu_count(), help="number of processes that run histories")
    parser.add_argument("--anew", action="store_true", help="start counting histories from 0, but still use new seeds")


def run_module(module: str, arguments: Sequence[object], **environment: str) -> Any:
    """The JSON that a module prints last. The order of sets is part of a history, so the hash seed is fixed."""
    command = [sys.executable, "-m", module, *map(str, arguments)]
    environment = {**os.environ, **environment, "PYTHONHASHSEED": "0"}
    ended = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, check=False)
    if not ended.stdout:
        raise SystemExit(f"{' '.join(command)} has failed")
    return json.loads(ended.stdout.splitlines()[-1])


@dataclass(frozen=True)
class HistorySeries:
    """The histories of one benchmark. Seeds below ``first_seed`` are for tests, and for the work on the simulation."""

    first_seed: int
    seeds_per_process: int
    arguments: Sequence[str]
    """The arguments for ``python -m harness.simulation``."""

    def read_total(self, options: argparse.Namespace) -> dict[str, Any]:
        """The counts and failures that earlier runs have stored."""
        stored = json.loads(options.output.read_text()) if options.output.exists() else {}
        total: dict[str, Any] = {"next_seed": self.first_seed, "histories": 0, "cpu_seconds": 0, "ever_failed": []}
        total |= stored.get(PART, {}).get("measured", {})
        if options.anew:
            total |= {"histories": 0, "cpu_seconds": 0, "first_violations": {}}
        return total

    def extend(self, total: dict[str, Any], options: argparse.Namespace) -> Iterator[None]:
        """Add histories to ``total``. It yields whenever ``total`` should be stored, so a run can be interrupted.

        ``first_violations`` has the new seeds that failed, by check. ``violations`` has the seeds that still fail.
        """
        total["violations"] = {}
        if total["ever_failed"]:
            _add_violations(total["violations"], self._draw(total["ever_failed"]))
        blind_spots: dict[str, list[str]] = {}
        for result in self._draw_new(total["next_seed"], options):
            total["next_seed"] += result["histories"]
            total["histories"] += result["histories"]
            total["cpu_seconds"] += round(result["cpu_seconds"])
            _add_violations(total["violations"], result)
            _add_violations(total.setdefault("first_violations", {}), result)
            total["ever_failed"] += _list_failed_seeds(result)
            for name in result.keys() & _BLIND_SPOTS:
                blind_spots[name] = sorted(set(result[name]).intersection(blind_spots.get(name, result[name])))
            total |= blind_spots
            yield

    def _draw_new(self, first_seed: int, options: argparse.Namespace) -> Iterator[Any]:
        seeds = range(first_seed, first_seed + options.histories)
        pieces = [seeds[at : at + self.seeds_per_process] for at in range(0, len(seeds), self.seeds_per_process)]
        end = time.monotonic() + 60 * options.minutes

        def draw_in_time(piece: Sequence[int]) -> Any:
            return self._draw(piece) if time.monotonic() < end else None

        with ThreadPoolExecutor(options.processes) as pool:
            yield from filter(None, pool.map(draw_in_time, pieces))

    def _draw(self, seeds: Sequence[int]) -> Any:
        result = run_module("harness.simulation", ["--json", *self.arguments, "--seed", *seeds])
        for check, failed in result["violations"].items():
            print(f"{check}: {' '.join(failed)}", flush=True)
        return result


def count_violations(total: Mapping[str, Any]) -> int:
    """The number of histories that failed a check in the latest run."""
    return sum(map(len, total["violations"].values()))


def _add_violations(violations: dict[str, list[str]], result: Mapping[str, Any]) -> None:
    for check, failed in result["violations"].items():
        violations.setdefault(check, []).extend(failed)


def _list_failed_seeds(result: Mapping[str, Any]) -> list[int]:
    """A result names each history as ``theme:seed``."""
    names = [name for failed in result["violations"].values() for name in failed]
    return sorted(int(name.partition(":")[2]) for name in names)
