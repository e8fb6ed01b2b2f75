"""Plugins of the tests (pytest allows ``pytest_plugins`` only here, at the root), and how hypothesis runs."""

import gc
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

# A failed assertion in one of these helpers shows its values, as an assertion in a test does.
pytest.register_assert_rewrite(
    "tests.unit",
    "tests.integration",
    "harness.integration",
    "harness.manual",
    "harness.simulated_engine",
    "harness.simulation.played_kafka",
)

pytest_plugins = [
    "harness.servers.shared_brokers",
    "tests.support.fixtures",
    "tests.support.checks",
    "tests.support.produced_messages",
    "tests.support.suites",
]

# Tests use the dependencies and the compiled code that this tree asks for. If nothing changed, this takes milliseconds.
if (Path(sys.prefix) / ".stamp").exists() and "PYTEST_XDIST_WORKER" not in os.environ:
    root = Path(__file__).parent
    subprocess.run([root / "hack/setup.sh", "python"], env={**os.environ, "VENV": sys.prefix}, check=True)

# How fast an example is depends on what else the machine does, and is nothing that a test may fail for. Each run draws
# others, so that a few each time come to many; with CI set, always the same. What is rare has a number at its test.
settings.register_profile("sluice", max_examples=50, deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("sluice")

# A shell starts background jobs with Ctrl-C ignored, and the commands that tests interrupt would inherit that.
if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.default_int_handler)

# With Python's own thresholds, everything that pytest has imported and collected is looked through again and again.
gc.set_threshold(20_000, 20, 100)
# The same for kubectl, Helm and promtool.
os.environ.setdefault("GOGC", "400")
