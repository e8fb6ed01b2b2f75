"""Many drawn histories on all cores. Each run continues behind the seeds of earlier runs, and adds to their count."""

from __future__ import annotations

import argparse
import hashlib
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
    parser.add_argument("--histories", type=int, default=histories, help="how many to add in this run")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no more histories after this time")
    parser.add_argument("--processes", type=int, default=os.cpu_count(), help="how many draw histories at once")
    parser.add_argument("--anew", action="store_true", help="count from 0; the seeds are new all the same")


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
    """Of ``python -m tests.simulation``."""

    def read_total(self, options: argparse.Namespace) -> dict[str, Any]:
        """The counts and violations that earlier runs have stored."""
        stored = json.loads(options.output.read_text()) if options.output.exists() else {}
        total = {"next_seed": self.first_seed, "histories": 0, "cpu_seconds": 0, "ever_failed": [], "violations": {}}
        total |= stored.get(PART, {}).get("measured", {})
        return total | {"histories": 0, "cpu_seconds": 0} if options.anew else total

    def extend(self, total: dict[str, Any], options: argparse.Namespace) -> Iterator[None]:
        """Add histories to ``total``. It yields whenever ``total`` should be stored, so a run can be interrupted.

        If the sources have changed, each seed that ever failed runs again, so ``violations`` has what fails now.
        """
        if total.get("sources") != (sources := _hash_sources()):
            total |= {"sources": sources, "first_seed_of_sources": total["next_seed"], "violations": {}}
            for name in _BLIND_SPOTS:
                total.pop(name, None)
            if total["ever_failed"]:
                _note_violations(total, self._draw(total["ever_failed"]))
        seeds = range(total["next_seed"], total["next_seed"] + options.histories)
        pieces = [seeds[at : at + self.seeds_per_process] for at in range(0, len(seeds), self.seeds_per_process)]
        end = time.monotonic() + 60 * options.minutes
        with ThreadPoolExecutor(options.processes) as pool:
            for result in filter(None, pool.map(lambda piece: time.monotonic() < end and self._draw(piece), pieces)):
                total["next_seed"] += result["histories"]
                total["histories"] += result["histories"]
                total["cpu_seconds"] += round(result["cpu_seconds"])
                _note_violations(total, result)
                for name in result.keys() & _BLIND_SPOTS:
                    total[name] = sorted(set(result[name]).intersection(total.get(name, result[name])))
                yield

    def _draw(self, seeds: Sequence[int]) -> Any:
        return run_module("tests.simulation", ["--json", *self.arguments, "--seed", *seeds])


def count_violations(total: Mapping[str, Any]) -> int:
    """The histories that break a promise on the present sources."""
    return sum(map(len, total["violations"].values()))


def count_since_last_find(total: Mapping[str, Any]) -> int:
    """The latest histories that ran on the same sources, and of which none broke a promise."""
    first = max([total["first_seed_of_sources"], *(seed + 1 for seed in total["ever_failed"])])
    return int(min(total["histories"], total["next_seed"] - first))


def _hash_sources() -> str:
    """A digest of the package and the simulation. The measures in ``coverage`` only watch a history."""
    paths = sorted(path for folder in ("operator", "tests/simulation") for path in (ROOT / folder).rglob("*.py"))
    sources = (path.read_bytes() for path in paths if path.parent.name != "coverage")
    return hashlib.sha256(b"".join(sources)).hexdigest()[:16]


def _note_violations(total: dict[str, Any], result: Mapping[str, Any]) -> None:
    for check, failed in result["violations"].items():
        total["violations"].setdefault(check, []).extend(failed)
        total["ever_failed"] = sorted({*total["ever_failed"], *(int(name.partition(":")[2]) for name in failed)})
        print(f"{check}: {' '.join(failed)}", flush=True)
