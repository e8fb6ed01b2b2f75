"""``python -m bench.simulation``: drawn histories of the whole operator, and the cost of large and of many replays.

The exit code is 1 if a figure misses what is wanted.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from bench.simulation import scale

ROOT: Final = Path(__file__).parents[2]
RESULTS: Final = ROOT / "bench" / "results" / "simulation.json"
AT_LEAST: Final = {"histories": 10_000, "findings_rediscovered": 25}
AT_MOST: Final = {"violations": 0, "plan_10000_stall_ms": 500, "history_10000_extra_mb": 50}
_SEEDS_PER_PROCESS: Final = 90

Part = tuple[dict[str, float], object]


def _hash_sources() -> str:
    """A digest of the package and the simulation."""
    paths = sorted(path for folder in ("operator", "tests/simulation") for path in (ROOT / folder).rglob("*.py"))
    return hashlib.sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()[:16]


def _run_histories(seeds: Sequence[int], end: float = float("inf")) -> Any:
    """The counts and violations of these seeds; None if the time for beginning is over."""
    if time.monotonic() > end:
        return None
    command = [sys.executable, "-m", "tests.simulation", "--json", "--seed", *map(str, seeds)]
    environment = os.environ | {"PYTHONHASHSEED": "0"}  # or else it starts a second time
    ended = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, check=False)
    if not ended.stdout:
        raise SystemExit(f"the simulation failed with one of the seeds {seeds[0]} to {seeds[-1]}")
    return json.loads(ended.stdout.splitlines()[-1])


def _note_violations(total: dict[str, Any], result: Any) -> None:
    for check, failed in result["violations"].items():
        total["violations"].setdefault(check, []).extend(failed)
        total["ever_failed"] = sorted({*total["ever_failed"], *(int(one.partition(":")[2]) for one in failed)})
        print(f"{check}: {' '.join(failed)}", flush=True)


def _measure_histories(options: argparse.Namespace) -> Part:
    """Go on behind the seeds of earlier runs. If the sources have changed, repeat each seed that ever failed.

    ``violations`` so counts what fails on these sources. Seeds before ``first_seed_of_sources`` that never failed were
    drawn on earlier sources only.
    """
    stored = json.loads(options.output.read_text()) if options.output.exists() and not options.anew else {}
    total = stored.get("histories", {}).get("measured", {"last_seed": 0, "cpu_seconds": 0, "ever_failed": []})
    seeds = range(total["last_seed"] + 1, total["last_seed"] + 1 + options.histories)
    pieces = [seeds[start : start + _SEEDS_PER_PROCESS] for start in range(0, len(seeds), _SEEDS_PER_PROCESS)]
    end = time.monotonic() + 60 * options.minutes
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        repeated = None
        if total.get("sources") != _hash_sources():
            total |= {"sources": _hash_sources(), "first_seed_of_sources": seeds.start, "violations": {}}
            repeated = pool.submit(_run_histories, total["ever_failed"]) if total["ever_failed"] else None
        results = pool.map(_run_histories, pieces, [end] * len(pieces))
        if repeated:
            _note_violations(total, repeated.result())
        for result in filter(None, results):
            total["last_seed"] += result["histories"]
            total["cpu_seconds"] += round(result["cpu_seconds"])
            _note_violations(total, result)
    return {"histories": total["last_seed"], "violations": sum(map(len, total["violations"].values()))}, total


def _count_rediscovered(_: argparse.Namespace) -> Part:
    """These were measured once, on the package before its mends."""
    files = sorted((ROOT / "tests" / "simulation" / "rediscovered").glob("*.json"))
    entries = [entry for file in files for entry in json.loads(file.read_text())]
    seeds = {entry["finding"]: f"{entry['theme']}:{entry['seed']} at {entry['simulation']}" for entry in entries}
    return {"findings_rediscovered": len(seeds)}, {"package": "ebd9779a", "seeds": dict(sorted(seeds.items()))}


def _measure_scale(_: argparse.Namespace) -> Part:
    figures = scale.measure()
    return figures, figures


PARTS: Final = {"scale": _measure_scale, "rediscovered": _count_rediscovered, "histories": _measure_histories}


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure the parts; the file keeps what it has of the others."""
    parser = argparse.ArgumentParser(prog="python -m bench.simulation", description=__doc__)
    parser.add_argument("--only", action="append", choices=PARTS, help="this part; can be given several times")
    parser.add_argument("--histories", type=int, default=AT_LEAST["histories"], help="how many to add in this run")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no more histories after this time")
    parser.add_argument("--anew", action="store_true", help="forget the histories of earlier runs")
    parser.add_argument("--output", type=Path, default=RESULTS)
    options = parser.parse_args(arguments)
    missed = False
    for part in options.only or PARTS:
        figures, measured = PARTS[part](options)
        keep_part(options.output, part, figures, measured)
        for name, value in figures.items():
            misses = value < AT_LEAST[name] if name in AT_LEAST else value > AT_MOST[name]
            missed |= misses
            print(f"{name} = {value} ({'MISSES' if misses else 'meets'} {(AT_LEAST | AT_MOST)[name]})", flush=True)
    return int(missed)


if __name__ == "__main__":
    raise SystemExit(main())
