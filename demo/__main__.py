"""``python -m demo up | disaster | switchover | down``: what ``make demo`` and the ``make demo-*`` targets run."""

import os
import shutil
import sys
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from rich.console import Console

from demo import disaster, switchover
from demo.progress import StepFailedError, Steps
from demo.quickstart import ROOT
from demo.run import TOTAL_STEPS, Demo
from harness.builds.cache import locked
from harness.scenarios import environment

LOGS: Final = ROOT / "build" / "demo"
USAGE: Final = "usage: python -m demo up | disaster | switchover | down"


def up(console: Console) -> int:
    """Run the demo; exit code 0 if everything, the check of the replay included, went well."""
    steps = Steps(console, LOGS, TOTAL_STEPS)
    return _run_steps(steps, Demo(steps).run, "`make demo` continues from here")


def show_disaster(console: Console) -> int:
    """Archive a cluster, destroy it and restore it; exit code 0 if the check finds no difference."""
    steps = Steps(console, disaster.FOLDER, disaster.TOTAL_STEPS)
    return _run_steps(steps, lambda: disaster.run_demo(steps), "`make demo-disaster` begins again")


def show_switchover(console: Console) -> int:
    """Move running clients to a standby; exit code 0 if the check finds no difference."""
    steps = Steps(console, switchover.FOLDER, switchover.TOTAL_STEPS)
    return _run_steps(steps, lambda: switchover.run_demo(steps), "`make demo-switchover` begins again")


def _run_steps(steps: Steps, run: Callable[[], None], next_run: str) -> int:
    console = steps.console
    begun = time.monotonic()
    setup = setup_seconds(os.environ, time.time())
    try:
        # Two runs at once would produce the same events at the same time.
        with locked("demo"):
            run()
    except StepFailedError as error:
        explain(console, error)
        console.print(
            f"Once the cause is removed, {next_run}. `make demo-down` removes what the demo made.",
            highlight=False,
        )
        return 1
    except KeyboardInterrupt:
        console.print(f"\nstopped; another {next_run}, `make demo-down` removes everything")
        return 130
    times = [("make setup", setup)] if setup is not None else []
    console.print(f"\nAll of it took {(setup or 0) + time.monotonic() - begun:.0f} s:", highlight=False)
    for name, seconds in times + steps.times:
        console.print(f"  {seconds:7.1f} s  {name}", highlight=False)
    return 0


def setup_seconds(settings: Mapping[str, str], now: float) -> float | None:
    """How long ``make setup`` took: since make began, as it says in ``SLUICE_BEGUN``; None if make wasn't there."""
    begun = settings.get("SLUICE_BEGUN", "")
    return max(0.0, now - float(begun)) if begun else None


def explain(console: Console, error: StepFailedError) -> None:
    """Say which step failed, why, and how to see more."""
    console.print(f"\n[red]The step “{error.step}” failed:[/red]")
    console.print(error.why, markup=False, highlight=False)
    console.print(f"\nThe step's whole output: {_relative(error.log)}", highlight=False)
    for line in environment.how_to_see_more():
        console.print(line, markup=False, highlight=False)


def down(console: Console) -> int:
    """Remove everything that the demo made; what was built stays in the cache."""
    steps = Steps(console, LOGS, 1)
    try:
        with steps.step("Remove what the demo made") as step:
            step.command(environment.down_command())
            for folder in (disaster.FOLDER, switchover.FOLDER):
                if folder.exists():
                    shutil.rmtree(folder)
    except StepFailedError as error:
        explain(console, error)
        return 1
    console.print("Images and programs stay, so the next `make demo` is fast. To remove them: docs/guides/demo.md")
    return 0


def _relative(path: Path) -> Path:
    return path.relative_to(ROOT) if path.is_relative_to(ROOT) else path


def main(arguments: list[str]) -> int:
    """Run the command that ``arguments`` name."""
    console = Console(soft_wrap=True)
    match arguments:
        case ["up"]:
            return up(console)
        case ["disaster"]:
            return show_disaster(console)
        case ["switchover"]:
            return show_switchover(console)
        case ["down"]:
            return down(console)
        case _:
            console.print(USAGE)
            return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
