"""The whole benchmark, on a project with a few functions."""

import json
import os
import subprocess
import sys
from pathlib import Path

from bench.mutants.project import SLUICE

GUARDS = """
import functools
import time

class Base:
    def note(self) -> None: ...

class Gate(Base):
    @property
    def limit(self) -> int:
        return 3

    def note(self) -> None:
        super().note()

@functools.cache
def is_full(size: int) -> bool:
    return size > 0

def wrap(size: int):
    async def read() -> int:
        return -size
    return read

def wait() -> None:
    while False: time.monotonic()

def unused(size: int) -> int:
    return min(size, size)

read = wrap(1)
is_full(0)
"""
TESTS = """
import asyncio
import pytest
from small.guards import Gate, is_full, read, wait

def test_always_fails():
    assert Gate().limit == 0

def test_limit():
    assert not hasattr(Gate, "is_broken")
    assert Gate().limit == 3
    Gate().note()

def test_full():
    assert is_full(1) and not is_full(0)
    is_full.cache_clear()

def test_read():
    assert asyncio.run(read()) == -1

@pytest.mark.timeout(0.5)
def test_wait():
    wait()
"""
MAIN = """
import sys
from pathlib import Path
from bench.mutants import draws
from bench.mutants.__main__ import main
from bench.mutants.project import Project

draws.SECONDS = 1
root = Path.cwd()
project = Project(root, root / "small", root / "test_guards.py", root / "guards.toml", root / "equivalent.toml")
sys.exit(main(sys.argv[1:], project))
"""


def test_a_draw_is_continued_and_counts_only_failures_that_the_mutation_causes(tmp_path: Path) -> None:
    (tmp_path / "small").mkdir()
    files = {
        "small/__init__.py": "",
        "small/guards.py": GUARDS,
        "test_guards.py": TESTS,
        "guards.toml": '[all]\n"small.guards" = "*"\n',
        "equivalent.toml": "",
    }
    for name, text in files.items():
        (tmp_path / name).write_text(text)

    def run(*options: str) -> str:
        command = [sys.executable, "-c", MAIN, "--jobs=2", f"--output={tmp_path / 'results.json'}", *options]
        environment = {**os.environ, "PYTHONPATH": str(SLUICE.root)}
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)

    interrupted = run("--minutes=0")
    assert "Fails without any mutation: test_guards.py::test_always_fails" in interrupted
    assert "incomplete" in interrupted

    # The cache still selects this test, which now fails for another reason than a mutation.
    (tmp_path / "test_guards.py").write_text(f"{TESTS}\nGate.is_broken = True\n")
    assert "Measuring the coverage of 1 of 5 tests" in run()

    [draw] = json.loads((tmp_path / "results.json").read_text())["draws"]
    outcomes = {mutant["change"]: mutant["outcome"] for mutant in draw["mutants"]}
    assert outcomes.pop("while [-False-]{+True+}: time.monotonic()") in ("out of time", "hung")
    assert outcomes == {
        "return [-3-]{+4+}": "survived",
        "[-super().note()-]{+pass+}": "survived",
        "return size [->-]{+>=+} 0": "caught",
        "return size > [-0-]{+1+}": "caught",
        "return [---]{+++}size": "caught",
        "while False: [-time.monotonic()-]{+pass+}": "survived",
        "return [-min-]{+max+}(size, size)": "uncovered",
    }
    assert draw["skipped_as_type_errors"] == 4
