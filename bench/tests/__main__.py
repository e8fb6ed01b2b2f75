"""``python -m bench.tests``: how long ``make test`` takes with empty caches, and how long all suites take together.

``cold`` runs in a new clone of the last commit. The suites run one by one in this checkout, with its caches, and the
result file keeps the times of those that aren't chosen. A run in which a test fails isn't recorded.

For each suite, the result file keeps the latest time with its phases and the CPU's name. It contains the sum as soon as
every suite has been measured.
"""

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
from bench.tests.results import SUM, record_suite
from hack.run_suites import TIMES, cluster_runs
from hack.suites import EVERY_SUITE
from harness.builds.cache import ROOT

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


def measure(part: str, file: Path) -> None:
    """Run ``cold`` or one suite, and record its time. Raises CalledProcessError if it fails."""
    if part == "cold":
        measured = time_cold_test()
        keep_part(file, part, {"test_cold_minutes": measured["minutes"]}, measured)
        print(f"test_cold_minutes = {measured['minutes']}", flush=True)
        return
    record_suite(file, part, time_target(f"test-{part}", ROOT, {}))
    results = json.loads(file.read_text())
    if missing := results["all_suites"]["not_measured"]:
        print(f"{SUM} needs these suites too: {', '.join(missing)}", flush=True)
    else:
        print(f"{SUM} = {results['figures'][SUM]}", flush=True)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the chosen parts. The result file keeps the figures of the other parts."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.tests", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    suites = [suite.name for suite in EVERY_SUITE]
    parser.add_argument(
        "--only", action="append", choices=("cold", *suites), help="measure only this part (can be repeated)"
    )
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    if cluster_runs():
        print("A local Kubernetes runs, so its start wouldn't be timed: run `make cluster-down`", file=sys.stderr)
        return 2
    code = 0
    for part in options.only or ("cold", *suites):
        try:
            measure(part, options.output)
        except subprocess.CalledProcessError as error:
            print(f"{error} Its time isn't recorded.", file=sys.stderr)
            code = 1
    return code


if __name__ == "__main__":
    raise SystemExit(main())
