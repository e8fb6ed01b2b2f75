"""The processes in which the benchmark runs tests."""

import subprocess
import sys

from harness.manual.docs import ROOT

INTERRUPTED_DURING_FORK = """
import os, signal
from bench.mutants.forks import fork

os.register_at_fork(after_in_parent=lambda: signal.raise_signal(signal.SIGINT))
try:
    fork(lambda connection: None)
except KeyboardInterrupt:
    print("stopped")
"""


def test_an_interrupt_during_a_fork_stops_the_benchmark():
    assert subprocess.check_output([sys.executable, "-c", INTERRUPTED_DURING_FORK], cwd=ROOT, text=True) == "stopped\n"
