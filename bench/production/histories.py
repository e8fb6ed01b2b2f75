"""Drawn histories of a cluster in production: on this package, and on that of release 0.3.0 with its known defects."""

from __future__ import annotations

import argparse
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from bench.production.results import AT_LEAST, PartResult

ROOT: Final = Path(__file__).parents[2]
_PART: Final = "histories"
FORMER_RELEASE: Final = "a59a791f"
_CODEC: Final = "operator/sluice/kafka/records/libcodec.so"
_FIRST_SEED: Final = 1_000_001
"""Lower seeds are for tests, and for the work on the simulation."""
_SEEDS_PER_PROCESS: Final = 50
_SEARCHED_HISTORIES: Final = 200


def add_arguments(parser: argparse._ArgumentGroup) -> None:
    """Add this part's flags."""
    parser.add_argument("--histories", type=int, default=AT_LEAST["histories"], help="how many to add in this run")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no more histories after this time")
    parser.add_argument("--processes", type=int, default=os.cpu_count(), help="how many draw histories at once")
    parser.add_argument("--anew", action="store_true", help="count from 0; the seeds are new all the same")
    parser.add_argument("--rediscover", action="store_true", help="search release 0.3.0 though the file has a result")


def measure(options: argparse.Namespace) -> PartResult:
    """Add histories to those of earlier runs. The file is written after every few, so a run can be interrupted."""
    stored = json.loads(options.output.read_text()) if options.output.exists() else {}
    total = {"next_seed": _FIRST_SEED, "ever_failed": [], "violations": {}} | stored.get(_PART, {}).get("measured", {})
    if options.anew or "histories" not in total:
        total |= {"histories": 0, "cpu_seconds": 0}
    if options.rediscover or "rediscovered" not in total:
        total["rediscovered"] = {"package": FORMER_RELEASE, "defects": rediscover(_SEARCHED_HISTORIES)}
    if total.get("sources") != (sources := _hash_sources()):
        # Seeds before this one that never failed were drawn on earlier sources only.
        total |= {"sources": sources, "first_seed_of_sources": total["next_seed"], "violations": {}}
        if total["ever_failed"]:
            _note_violations(total, _draw(total["ever_failed"]))
    for result in _draw_new(total["next_seed"], options):
        total["next_seed"] += result["histories"]
        total["histories"] += result["histories"]
        total["cpu_seconds"] += round(result["cpu_seconds"])
        _note_violations(total, result)
        keep_part(options.output, _PART, _list_figures(total), total)
    return PartResult(_list_figures(total), total)


def _list_figures(total: Mapping[str, Any]) -> dict[str, float]:
    return {
        "histories": total["histories"],
        "violations": sum(map(len, total["violations"].values())),
        "findings_rediscovered": len(total["rediscovered"]["defects"]),
    }


def _hash_sources() -> str:
    """A digest of the package and the simulation."""
    paths = sorted(path for folder in ("operator", "tests/simulation") for path in (ROOT / folder).rglob("*.py"))
    return hashlib.sha256(b"".join(path.read_bytes() for path in paths)).hexdigest()[:16]


def _run_module(module: str, arguments: Sequence[object], **environment: str) -> Any:
    """The JSON that a module prints last. The order of sets is part of a history, so the hash seed is fixed."""
    command = [sys.executable, "-m", module, *map(str, arguments)]
    environment = {**os.environ, **environment, "PYTHONHASHSEED": "0"}
    ended = subprocess.run(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, check=False)
    if not ended.stdout:
        raise SystemExit(f"{' '.join(command)} has failed")
    return json.loads(ended.stdout.splitlines()[-1])


def _draw(seeds: Sequence[int]) -> Any:
    return _run_module("tests.simulation", ["--json", "--theme", "production", "--seed", *seeds])


def _draw_new(first: int, options: argparse.Namespace) -> Iterator[Any]:
    """The results of the seeds from ``first`` on, in their order."""
    seeds, end = range(first, first + options.histories), time.monotonic() + 60 * options.minutes
    pieces = [seeds[start : start + _SEEDS_PER_PROCESS] for start in range(0, len(seeds), _SEEDS_PER_PROCESS)]
    with ThreadPoolExecutor(options.processes) as pool:
        yield from filter(None, pool.map(lambda piece: time.monotonic() < end and _draw(piece), pieces))


def _note_violations(total: dict[str, Any], result: Mapping[str, Any]) -> None:
    for check, failed in result["violations"].items():
        total["violations"].setdefault(check, []).extend(failed)
        total["ever_failed"] = sorted({*total["ever_failed"], *(int(one.partition(":")[2]) for one in failed)})
        print(f"{check}: {' '.join(failed)}", flush=True)


def rediscover(histories: int) -> Any:
    """The known defects that today's simulation finds in the former release's package, CRDs and chart."""
    with tempfile.TemporaryDirectory() as folder:
        command = ["git", "archive", FORMER_RELEASE, "operator", "crds", "helm"]
        archive = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "--extract", "--no-same-owner", "-C", folder], input=archive, check=True)
        # The package loads its compiled codec when it is imported. These histories never call it.
        shutil.copy(ROOT / _CODEC, Path(folder, _CODEC))
        return _run_module("bench.production.rediscovery", [histories], PYTHONPATH=f"{folder}/operator")
