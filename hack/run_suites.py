"""``make test``, ``make test-<suite>`` and ``make test-all``: ``python -m hack.run_suites core|<suite>|all``.

Each phase is a target of the Makefile, so that it can be run again alone. A local Kubernetes that a run made is removed
at its end, whatever happened (with ``KEEP=1`` it stays); one that was there before is used, and stays. With
``SLUICE_STOP_MINUTE``, a phase that still runs at that minute of the outermost ``make`` or ``.ci/run`` is stopped.
"""

import json
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict, dataclass, field
from types import FrameType
from typing import Final

from hack.phases import Result, report, run_phases
from hack.suites import BUDGET_MINUTES, BY_NAME, CORE, LEVELS, SIMULATION, Suite
from harness.builds.cache import ROOT

TIMES: Final = ROOT / "artifacts" / "times.json"
"""The last run's minutes, and those of its phases."""
CLEANUP: Final = "cluster-down"
CLEANUP_SECONDS: Final = 270
"""The time after the deadline at which the removal of the local Kubernetes is stopped too. It can take minutes."""
ALL: Final = Suite("all", tests=())
"""Every test in one run, which starts the shared servers once and not for each suite."""


@dataclass
class SuiteRun:
    """How a suite went."""

    name: str
    minutes: float = 0
    phases: list[Result] = field(default_factory=list)

    @property
    def failed(self) -> bool:
        return any(phase.code != 0 for phase in self.phases)

    @property
    def stopped(self) -> bool:
        return any(phase.stopped for phase in self.phases)

    @property
    def passed(self) -> bool:
        return not self.failed and not self.stopped


def stages(suite: Suite) -> list[list[str]]:
    """The phases of a suite, one list after the other. Those of a list run side by side."""
    if suite is ALL:
        return [["check", "binaries", "images"], *stages(SIMULATION), *([level] for level in LEVELS)]
    if suite is SIMULATION:
        return [[f"unit SUITE={suite.name}"]]
    tests = [f"{level} SUITE={suite.name}" for level in suite.levels]
    if suite is CORE:
        return [["check", "binaries", "e2e-images"], tests]
    # Here both levels start Kafka clusters. A dozen JVMs at once starve each other, and clients' writes time out.
    return [[phase] for phase in tests]


def cluster_runs() -> bool:
    """Whether there is a local Kubernetes already (or one of a kubeconfig that the demo is in)."""
    command = [sys.executable, "-m", "harness.local_kubernetes", "status"]
    return subprocess.run(command, cwd=ROOT, capture_output=True).returncode == 0


def run_suites(suites: Sequence[Suite], may_begin: Callable[[Suite], bool] = lambda _: True) -> list[SuiteRun]:
    """Run each suite that may begin when its turn comes, also after a failure; one ends at a failed check or build."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, _stop)
    given = cluster_runs()
    if given:
        print("A local Kubernetes runs already: the scenarios use it, and it stays.")
    kept = os.environ.get("KEEP") == "1"
    sized = not given and "NODES" not in os.environ and os.environ.get("SLUICE_CLUSTER") != "kubeconfig"
    runs: list[SuiteRun] = []
    touched = False
    deadline = read_deadline()
    try:
        for suite in filter(may_begin, suites):
            if deadline is not None and time.time() >= deadline:
                break
            if sized:
                # On three nodes pods are spread, and a machine can be lost. One is quicker, but not worth keeping.
                os.environ["NODES"] = "1" if suite is CORE and not kept else "3"
            begun = time.monotonic()
            runs.append(run := SuiteRun(suite.name))
            for names in stages(suite):
                touched = touched or any(name.split()[0] == "e2e" for name in names)
                run.phases += run_phases(names, deadline)
                run.minutes = (time.monotonic() - begun) / 60
                if run.stopped or (run.failed and "check" in names):
                    break
    finally:
        if touched and not given and not kept:
            removal = run_phases([CLEANUP], None if deadline is None else deadline + CLEANUP_SECONDS)
            runs.append(SuiteRun(CLEANUP, removal[0].seconds / 60, removal))
        report([phase for run in runs for phase in run.phases])
    return runs


def _stop(number: int, _: FrameType | None) -> None:
    raise SystemExit(128 + number)


def read_deadline() -> float | None:
    """The time of ``SLUICE_STOP_MINUTE`` in seconds since the epoch, if that variable is set."""
    minute = os.environ.get("SLUICE_STOP_MINUTE")
    if not minute:
        return None
    return _read_start() + 60 * float(minute)


def _read_start() -> float:
    return float(os.environ.get("SLUICE_BEGUN") or time.time())


def minutes_since_start() -> Callable[[], float]:
    """A clock that began with the outermost ``make`` or ``.ci/run``, so that it counts the setup."""
    begun = _read_start()
    return lambda: (time.time() - begun) / 60


def main(name: str) -> int:
    """Run a suite, a part or all tests; 0 if all pass. The time is told, and fails nothing."""
    if name != ALL.name and name not in BY_NAME:
        print(f"there is no suite or part {name}: choose {', '.join(sorted(BY_NAME))} or all", file=sys.stderr)
        return 2
    clock = minutes_since_start()
    runs = run_suites([BY_NAME.get(name, ALL)])
    minutes = clock()
    target = "test" if name == CORE.name else f"test-{name}"
    phases = [asdict(phase) for run in runs for phase in run.phases]
    setup = minutes - sum(run.minutes for run in runs)
    TIMES.parent.mkdir(exist_ok=True)
    TIMES.write_text(json.dumps({"minutes": minutes, "setup_minutes": setup, "phases": phases}))
    print()
    if not runs or any(run.stopped for run in runs):
        print(f"make {target} was stopped after {minutes:.1f} minutes, because SLUICE_STOP_MINUTE was reached")
        return 1
    if name == CORE.name:
        over = ": OVER BUDGET" if minutes > BUDGET_MINUTES else ""
        print(f"make {target} took {minutes:.1f} minutes; its budget on two cores is {BUDGET_MINUTES}{over}")
    else:
        print(f"make {target} took {minutes:.1f} minutes")
    return int(not all(run.passed for run in runs))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
