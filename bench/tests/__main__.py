"""``python -m bench.tests``: how long ``make test`` takes with empty caches, and how long ``make test-all`` takes.

``cold`` runs in a new clone of the last commit. ``all`` runs in this checkout, with its caches. A run in which a test
fails isn't recorded.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from bench.common import keep_part
from hack.cache import ROOT
from hack.run_suites import TIMES, cluster_runs

RESULTS: Final = Path(__file__).parents[1] / "results" / "tests.json"
_OF_THIS_MAKE: Final = ("SLUICE_BEGUN", "MAKEFLAGS", "MAKELEVEL", "VENV")


def time_target(target: str, tree: Path, settings: Mapping[str, str]) -> dict[str, Any]:
    """Run a target as CI does; its minutes, and those of its parts. Raises CalledProcessError if it fails."""
    inherited = {name: value for name, value in os.environ.items() if name not in _OF_THIS_MAKE}
    subprocess.run(["make", target], cwd=tree, env={**inherited, **settings, "CI": "true"}, check=True)
    times = json.loads((tree / TIMES.relative_to(ROOT)).read_text())
    return {
        "minutes": round(times["minutes"], 1),
        "phases": [
            {"make": "setup", "minutes": round(times["setup_minutes"], 1)},
            *(
                {
                    "make": phase["name"],
                    "minutes": round(phase["seconds"] / 60, 1),
                    "busy_cores": round(phase["cores"], 1),
                    "pytest": phase["closing"],
                }
                for phase in times["phases"]
            ),
        ],
    }


def time_cold_test() -> dict[str, Any]:
    """``make test`` without anything that Sluice, Go, Maven or pip have cached. The clone stays if it fails."""
    folder = Path(tempfile.mkdtemp(prefix="sluice-cold-"))
    folder.chmod(0o755)  # apt downloads as a user of its own
    print(f"a new clone and empty caches: {folder}", flush=True)
    subprocess.run(["git", "clone", "--quiet", ROOT, folder / "sluice"], check=True)
    caches = {name: str(folder / name.lower()) for name in ("SLUICE_CACHE", "GOCACHE", "GOMODCACHE", "PIP_CACHE_DIR")}
    maven = f"{os.environ.get('MAVEN_OPTS', '')} -Dmaven.repo.local={folder / 'maven'}"
    measured = time_target("test", folder / "sluice", {**caches, "MAVEN_OPTS": maven})
    subprocess.run(["chmod", "-R", "u+w", folder], check=True)  # Go's modules are read-only
    subprocess.run(["rm", "-rf", folder], check=True)
    return measured


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure the parts; the file keeps what it has of the other."""
    parser = argparse.ArgumentParser(prog="python -m bench.tests", description=__doc__)
    parser.add_argument("--only", action="append", choices=("cold", "all"))
    parser.add_argument("--output", type=Path, default=RESULTS)
    options = parser.parse_args(arguments)
    if cluster_runs():
        print("A local Kubernetes runs, so its start wouldn't be timed: run `make cluster-down`", file=sys.stderr)
        return 2
    for part in options.only or ("cold", "all"):
        try:
            measured = time_cold_test() if part == "cold" else time_target("test-all", ROOT, {})
        except subprocess.CalledProcessError as error:
            print(f"{error} Its time isn't recorded.", file=sys.stderr)
            return 1
        keep_part(options.output, part, {f"test_{part}_minutes": measured["minutes"]}, measured)
        print(f"test_{part}_minutes = {measured['minutes']}", flush=True)
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
