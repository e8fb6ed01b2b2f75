"""The part of ``.ci/run`` after ``make test``: the simulation, then as many suites as fit, recent changes first.

``python -m hack.ci CODE``, with the exit code of ``make test``. Runs remember nothing: the history decides.
"""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Collection
from pathlib import Path
from typing import Final

from hack.cache import ROOT
from hack.phases import Result
from hack.run_suites import SuiteRun, minutes_since_start, run_suites
from hack.suites import CORE, SIMULATION, SUITES, Suite

LIMIT_MINUTES: Final = 60
"""No suite begins that would end later."""
_DAY_SECONDS: Final = 86_400


def recent_changes(tree: Path) -> tuple[int, set[str]]:
    """The hash of the last commit, and the files that were changed in the day up to it."""

    def log(*options: str) -> str:
        command = ["git", "-c", "core.quotePath=false", "log", *options]
        return subprocess.run(command, cwd=tree, stdout=subprocess.PIPE, text=True, check=True).stdout

    commit, committed = log("-1", "--format=%H %ct").split()
    # A merge brings what its branch has changed, however long ago.
    changes = ("--name-only", "--no-renames", "--first-parent", "-m", "--format=")
    return int(commit, 16), set(filter(None, log(f"--since=@{int(committed) - _DAY_SECONDS}", *changes).splitlines()))


def order_suites(turn: int, changed: Collection[str]) -> list[Suite]:
    """Suites that the changes concern, then the others. Both begin at the place ``turn``: none is always the last."""
    first = turn % len(SUITES)
    return sorted((*SUITES[first:], *SUITES[:first]), key=lambda suite: not suite.concerns(changed))


def main(code_of_test: int) -> int:
    """Run them; 0 if ``make test`` and all that ran have passed."""
    clock = minutes_since_start()
    core = SuiteRun(CORE.name, clock(), [Result("test", clock() * 60, code_of_test, [])])
    suites = [SIMULATION, *order_suites(*recent_changes(ROOT))]
    print(f"\nci: suites in this order, as far as they end by minute {LIMIT_MINUTES}:", *(one.name for one in suites))
    runs = [core, *run_suites(suites, lambda suite: clock() + suite.minutes <= LIMIT_MINUTES)]
    ran = {run.name for run in runs}
    print(f"\n── CI, after {clock():.1f} minutes ".ljust(81, "─"))
    for title, passed in (("passed:", True), ("failed:", False)):
        named = [f"{run.name} ({run.minutes:.1f} min)" for run in runs if run.passed is passed]
        print(f"{title:<10}{', '.join(named) or 'none'}")
    print(f"left out: {', '.join(suite.name for suite in suites if suite.name not in ran) or 'none'}")
    return int(not all(run.passed for run in runs))


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
