"""The rest of ``.ci/run`` after ``make test``: the simulation, then parts of the other suites in a random order.

``python -m hack.ci CODE``, with the exit code of ``make test``. Runs remember nothing: the commit decides the order.
"""

import random
import subprocess
import sys
from collections.abc import Sequence
from typing import Final

from hack.phases import Result
from hack.run_suites import CLEANUP, SuiteRun, minutes_since_start, run_suites
from hack.suites import CORE, PART_MINUTES, PARTS, SIMULATION, Suite
from harness.builds.cache import ROOT

END_MINUTE: Final = 72
"""A part starts only if it should finish by this minute. ``.ci/run`` sets the later minute at which it is stopped."""


def read_commit() -> str:
    """The hash of the commit that is checked out."""
    command = ["git", "rev-parse", "HEAD"]
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.strip()


def shuffle_parts(commit: str) -> list[Suite]:
    """All parts, in an order that depends only on the commit."""
    parts = list(PARTS)
    random.Random(commit).shuffle(parts)  # noqa: S311
    return parts


def print_summary(suites: Sequence[Suite], runs: Sequence[SuiteRun], minutes: float) -> None:
    """Print the last lines of a run, which list each suite or part exactly once."""
    passed = []
    failed = []
    not_run = []
    for run in runs:
        duration = f"stopped after {run.minutes:.1f} min" if run.stopped else f"{run.minutes:.1f} min"
        entry = f"{run.name} ({duration})"
        if run.failed:
            failed.append(entry)
        elif run.stopped:
            not_run.append(entry)
        elif run.name != CLEANUP:
            passed.append(entry)
    started = {run.name for run in runs}
    not_run += [suite.name for suite in suites if suite.name not in started]
    print(f"\n── CI, after {minutes:.1f} minutes (to run one of these: make test-<name>) ".ljust(81, "─"))
    for title, entries in (("passed:", passed), ("failed:", failed), ("not run:", not_run)):
        print(f"{title:<9}{', '.join(entries) or 'none'}")


def main(code_of_test: int) -> int:
    """Run them; 0 if ``make test`` has passed, and no other test has failed."""
    clock = minutes_since_start()
    core = SuiteRun(CORE.name, clock(), [Result("test", clock() * 60, code_of_test, [])])
    parts = shuffle_parts(read_commit())
    print(f"\nci: the simulation, then these parts while they should finish by minute {END_MINUTE}:")
    print(*(part.name for part in parts), flush=True)

    def may_begin(suite: Suite) -> bool:
        # Every part is given the same time. With an estimate for each, a slow computer would run only the short ones.
        return suite is SIMULATION or clock() + PART_MINUTES <= END_MINUTE

    suites = [SIMULATION, *parts]
    runs = [core, *run_suites(suites, may_begin)]
    print_summary(suites, runs, clock())
    return 1 if any(run.failed for run in runs) else 0


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1])))
