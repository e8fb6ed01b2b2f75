"""A phase that is still running at the deadline is stopped with all of its processes, and its failures still count."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from hack import phases
from harness.builds.cache import ROOT
from harness.waiting import wait_until

NEVER = 600
"""Seconds for which the processes of these tests sleep."""


@pytest.fixture
def tree(tmp_path, monkeypatch):
    monkeypatch.setattr(phases, "ROOT", tmp_path)
    monkeypatch.setattr(phases, "LOGS", tmp_path)
    return tmp_path


def start(tree, script):
    (tree / "script").write_text(script)
    (tree / "Makefile").write_text("part:\n\t@bash script\n")
    return phases.Phase("part")


def wait_for_output(tree, text):
    log = tree / "part.log"
    wait_until(lambda: log.exists() and text in log.read_text(), f"the output {text}")


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] not in "ZX"
    except OSError:
        return False


def test_a_phase_is_stopped_only_if_it_still_runs_at_the_deadline(tree, monkeypatch):
    monkeypatch.setattr(phases, "GRACE_SECONDS", 1)
    (tree / "Makefile").write_text(f"late:\n\t@sleep {NEVER}\n")
    deadline = time.time() + 0.5
    (late,) = phases.run_phases(["late"], deadline)
    assert time.time() >= deadline
    assert late.stopped
    assert late.code == 0

    (tree / "Makefile").write_text("punctual:\n\t@exit 3\n")
    (punctual,) = phases.run_phases(["punctual"], time.time() + NEVER)
    assert not punctual.stopped
    assert punctual.code == 2


def test_no_process_of_a_stopped_phase_remains_and_no_other_process_is_killed(tree, monkeypatch):
    monkeypatch.setattr(phases, "GRACE_SECONDS", 0.2)
    sleeper = f"sh -c 'echo $$ >> pids; exec sleep {NEVER}'"
    script = [
        "trap '' INT",
        f"{sleeper} &",
        f"(setsid {sleeper} &)",  # a daemon, whose parent has exited
        f'setsid env -i PATH="$PATH" {sleeper} &',  # a server with an environment of its own
        "wait",
    ]
    (tree / "pids").touch()
    with subprocess.Popen(["sleep", str(NEVER)]) as other:
        try:
            phase = start(tree, "\n".join(script))
            wait_until(lambda: len((tree / "pids").read_text().split()) == 3, "three processes")
            assert phase.finish().stopped
            assert [pid for pid in (tree / "pids").read_text().split() if is_running(pid)] == []
            assert other.poll() is None
        finally:
            other.kill()


def test_a_server_is_killed_although_the_interruption_ends_its_parent_first(tree):
    server = f"setsid env -i PATH=\"$PATH\" sh -c 'echo $$ > pid; echo started; exec sleep {NEVER}'"
    phase = start(tree, f"{server} &\nexec sleep {NEVER}")
    wait_for_output(tree, "started")
    assert phase.finish().stopped
    assert not is_running(int((tree / "pid").read_text()))


TESTS = f"""
import time, pytest

@pytest.fixture
def server():
    yield
    open("cleaned", "w").close()
    raise RuntimeError("the interruption has broken the server")

def test_first():
    assert {{passes}}

def test_slow(server):
    open("waiting", "w").close()
    time.sleep({NEVER})
"""


@pytest.mark.parametrize(
    ("passes", "options"),
    [(True, ""), (False, ""), (False, "-p xdist.plugin -n 1")],
    ids=["no failure", "a failure", "a failure in a worker"],
)
def test_a_stopped_pytest_cleans_up_and_fails_only_if_a_test_had_failed_before(passes, options, tree, monkeypatch):
    file = "tests/integration/docs/test_new.py"
    (tree / file).parent.mkdir(parents=True)
    (tree / file).write_text(TESTS.format(passes=passes))
    (tree / "pytest.ini").touch()
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    for name in [name for name in os.environ if name.startswith(("PYTEST_XDIST", "PYTEST_ADDOPTS"))]:
        monkeypatch.delenv(name)
    phase = start(tree, f"exec {sys.executable} -m pytest -q -p tests.support.suites --suite=docs {options}")
    try:
        wait_until((tree / "waiting").exists, "the slow test")
        if not passes:
            wait_for_output(tree, phases.FAILING)
    finally:
        result = phase.finish()
    assert result.stopped
    assert result.code == (0 if passes else 1)
    assert result.closing == ([] if passes else [f"FAILING {file}::test_first"])
    assert (tree / "cleaned").exists()
