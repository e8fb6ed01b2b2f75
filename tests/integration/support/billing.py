"""The consumer of ``examples/replay-safe-consumer`` as a process, which a test can interrupt at an exact point.

``python -m tests.integration.support.billing SIGNAL before|after FUNCTION …`` runs the consumer, and sends it the
signal when it first reaches that function.
"""

import os
import runpy
import signal
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

ROOT: Final = Path(__file__).resolve().parents[3]
EXAMPLE: Final = ROOT / "examples" / "replay-safe-consumer"


@dataclass
class BillingProcess:
    """A running consumer."""

    process: subprocess.Popen[bytes]
    log: Path
    errors: Path

    def lines(self) -> list[str]:
        """What it has printed about records. Fails if it has exited."""
        assert self.process.poll() is None, self.errors.read_text()
        return self.log.read_text().splitlines()


@contextmanager
def running_billing(folder: Path, *arguments: str, interrupted: str = "") -> Iterator[BillingProcess]:
    """Run ``billing.py --secret secret`` in a folder; ``interrupted`` is, for example, ``SIGKILL after send``."""
    program = ["-m", __name__, *interrupted.split()] if interrupted else [str(EXAMPLE / "billing.py")]
    number = len(list(folder.glob("billing-*.log")))
    log, errors = folder / f"billing-{number}.log", folder / f"billing-{number}.errors"
    with log.open("wb") as out, errors.open("wb") as err:
        command = [sys.executable, *program, "--secret", "secret", *arguments]
        environment = os.environ | {"PYTHONPATH": str(ROOT)}
        process = subprocess.Popen(command, cwd=folder, env=environment, stdout=out, stderr=err)
    try:
        yield BillingProcess(process, log, errors)
        if process.poll() is None:
            process.terminate()
            assert process.wait(60) == 0, errors.read_text()
    finally:
        process.kill()
        process.wait()


def query(folder: Path, sql: str) -> list[tuple[Any, ...]]:
    """Rows from the consumer's database."""
    with closing(sqlite3.connect(folder / "billing.db", timeout=60)) as db:
        return db.execute(sql).fetchall()


def _run_interrupted(signal_name: str, when: str, function: str, *arguments: str) -> None:
    main = runpy.run_path(str(EXAMPLE / "billing.py"))["main"]
    original = main.__globals__[function]

    def interrupt_once(*args: Any) -> Any:
        main.__globals__[function] = original
        if when == "before":
            signal.raise_signal(signal.Signals[signal_name])
        result = original(*args)
        if when == "after":
            signal.raise_signal(signal.Signals[signal_name])
        return result

    main.__globals__[function] = interrupt_once
    sys.argv[1:] = arguments
    main()


if __name__ == "__main__":
    _run_interrupted(*sys.argv[1:])
