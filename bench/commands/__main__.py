"""``python -m bench.commands``: the time of five commands, of shell completion, and of the start of two processes.

The benchmark needs the running demo (``make demo``). In each case, the previous release, the current code and the floor
take turns (see `bench.earlier_release`), and the figures compare the medians of the elapsed times. All use the same
Python and the same libraries, and are started without kubectl. The first run of each program isn't counted, because it
compiles the bytecode.

A command's floor is a script that imports only the libraries that the command can't avoid, and sends the requests that
were recorded in one run of the command (see `bench.commands.floor`). It uses port-forwards if the command did. It
doesn't wait for the operator's report, as ``group show`` has to.

The start of a worker or of the operator is the time to parse its command line and to import its modules.

The exit code is 1 if a figure misses its goal.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from typing import Final

from rich.console import Console
from rich.table import Table

from bench.common import keep_part, print_figures
from bench.earlier_release import CURRENT, SLOWDOWN_GOAL, find_checkout, select_code, take_turns
from demo.quickstart import GROUP, NAMESPACE, REPLAY_NAME, SOURCE
from harness.scenarios.environment import ROOT, connect
from harness.scenarios.kubectl import Kubectl
from harness.scenarios.releases import PREVIOUS

RESULTS: Final = ROOT / "bench" / "results" / "commands.json"
COMMANDS: Final = {
    "replay_list": (["replay", "list"], REPLAY_NAME),
    "topic_get": (["topic", "get", f"{SOURCE}/2:68"], "2:68"),
    "group_show": (["group", "show", GROUP], "COMMITTED"),
    "status": (["status"], GROUP),
    "topic_timeline": (["topic", "timeline", SOURCE], "per bar"),
}
"""The words of each command, and a text that it prints only if it has worked."""
COMPLETIONS: Final = {
    "complete_flag": (["topic", "timeline", "--fr"], "--from"),
    "complete_topic": (["topic", "timeline", SOURCE[:3]], SOURCE),
}
STARTS: Final = {
    "worker_start": ("replay-worker", "sluice.worker.process"),
    "operator_start": ("operator", "sluice.handlers.process"),
}
"""The command of each process, and the module that it imports before it begins to work."""
AT_MOST: Final = {"commands_vs_release": SLOWDOWN_GOAL, "commands_vs_floor": 1.2, "completion_vs_release": 1.1}
_SCRIPTS: Final = Path(sys.executable).parent
_START: Final = """
import importlib, sys
from sluice.cli.main import app
app([sys.argv[1], "--help"], standalone_mode=False)
print(importlib.import_module(sys.argv[2]).__file__)
"""

Seconds = dict[str, dict[str, list[float]]]
"""The time of each run, by case and then by ``release``, ``current`` or ``floor``."""


@dataclass(frozen=True)
class TimedProgram:
    """A command line with its environment, and a text that its output must contain."""

    words: Sequence[str | Path]
    environment: Mapping[str, str]
    expected: str = ""

    def run(self) -> float:
        """Run the program, and return its seconds. Raises `SystemExit` if it hasn't worked."""
        began = time.perf_counter()
        done = subprocess.run(self.words, env=self.environment, cwd=ROOT, capture_output=True, text=True, timeout=120)
        seconds = time.perf_counter() - began
        # A command's exit code also reports the state of the demo, so its output decides.
        has_worked = self.expected in done.stdout if self.expected else done.returncode == 0
        if not has_worked:
            raise SystemExit(f"{' '.join(map(str, self.words))} failed:\n{done.stdout}{done.stderr}")
        return seconds


def prepare_cases(kubectl: Kubectl, folder: Path) -> dict[str, dict[str, TimedProgram]]:
    """The programs to compare, by case and side. ``folder`` gets the bytecode, and the requests for the floors."""
    shared = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    shared["KUBECONFIG"] = str(kubectl.kubeconfig)
    shared["PATH"] = f"{kubectl.binary.parent}{os.pathsep}{os.environ['PATH']}"
    shared["PYTHONPYCACHEPREFIX"] = str(folder / "bytecode")  # also for libraries that were installed without any
    codes = {"release": PREVIOUS, "current": CURRENT}
    sides = {side: {**shared, **select_code(code)} for side, code in codes.items()}

    def on_both_sides(words: Sequence[str | Path], expected: str) -> dict[str, TimedProgram]:
        return {side: TimedProgram(words, environment, expected) for side, environment in sides.items()}

    cases = {}
    for name, (words, expected) in COMMANDS.items():
        words = ["-n", NAMESPACE, *words]
        requests = folder / f"{name}.json"
        recorder = [sys.executable, "-m", "bench.commands.recording", str(requests), *words]
        TimedProgram(recorder, sides["current"], expected).run()
        cases[name] = on_both_sides([_SCRIPTS / "kubectl-sluice", *words], expected)
        cases[name]["floor"] = TimedProgram([sys.executable, Path(__file__).with_name("floor.py"), requests], shared)
    for name, (words, expected) in COMPLETIONS.items():
        cases[name] = on_both_sides([_SCRIPTS / "kubectl_complete-sluice", "-n", NAMESPACE, *words], expected)
    for name, arguments in STARTS.items():
        starter = [sys.executable, "-c", _START, *arguments]
        # The module's path shows that each side runs its own code.
        cases[name] = {
            side: TimedProgram(starter, sides[side], str(find_checkout(code) / "operator"))
            for side, code in codes.items()
        }
    return cases


def measure_rounds(cases: Mapping[str, Mapping[str, TimedProgram]], rounds: int) -> Seconds:
    """Run the programs of each case once without counting, and then ``rounds`` times in turns."""
    seconds: Seconds = {name: {side: [] for side in programs} for name, programs in cases.items()}
    for name, programs in cases.items():
        print(f"measuring {name}", flush=True)
        for program in programs.values():
            program.run()
        for side in take_turns(list(programs), rounds):
            seconds[name][side].append(round(programs[side].run(), 4))
    return seconds


def compute_figures(seconds: Seconds) -> dict[str, float]:
    """The ratios of the medians, and the figures that have goals."""

    def compare(name: str, side: str) -> float:
        return median(seconds[name]["current"]) / median(seconds[name][side])

    figures = {
        "commands_vs_release": max(compare(name, "release") for name in COMMANDS),
        "commands_vs_floor": max(compare(name, "floor") for name in COMMANDS),
        "completion_vs_release": max(compare(name, "release") for name in COMPLETIONS),
    }
    for name in (*COMMANDS, *STARTS):
        figures |= {f"{name}_vs_{side}": compare(name, side) for side in seconds[name] if side != "current"}
    return {name: round(value, 2) for name, value in figures.items()}


def _count_requests(file: Path) -> dict[str, int]:
    recording = json.loads(file.read_text())
    return {
        "kubernetes": len(recording["kubernetes"]),
        "kafka": sum(len(connection["frames"]) for connection in recording["kafka"]),
        "port_forwards": sum(bool(connection["forward"]) for connection in recording["kafka"]),
    }


def _make_table(seconds: Seconds) -> Table:
    table = Table("median seconds", PREVIOUS, "current", "floor")
    for name, sides in seconds.items():
        table.add_row(name, *(f"{median(times):.2f}" for times in sides.values()))
    return table


def main(arguments: Sequence[str] | None = None) -> int:
    """Measure, and write the result file."""
    parser = argparse.ArgumentParser(prog="python -m bench.commands", description=__doc__)
    parser.add_argument("--rounds", type=int, default=7, help="number of runs of each program")
    parser.add_argument("--output", type=Path, default=RESULTS, help="path of the result file")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory() as folder:
        cases = prepare_cases(connect().kubectl, Path(folder))
        requests = {name: _count_requests(Path(folder, f"{name}.json")) for name in COMMANDS}
        seconds = measure_rounds(cases, options.rounds)
    figures = compute_figures(seconds)
    keep_part(options.output, "commands", figures, {"release": PREVIOUS, "seconds": seconds, "requests": requests})
    missed = [name for name, goal in AT_MOST.items() if figures[name] > goal]
    console = Console()
    console.print(_make_table(seconds))
    print_figures(console, figures, missed, options.output)
    return int(bool(missed))


if __name__ == "__main__":
    raise SystemExit(main())
