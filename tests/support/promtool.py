"""The chart's alert rules, and Prometheus's tool that tests them."""

import subprocess

from harness.chart.helm import CHART
from harness.local_kubernetes.embedded import binaries

RULES = CHART / "rules" / "alerts.yaml"


def promtool(*arguments: str) -> None:
    """Run promtool, and fail with its output unless it succeeds."""
    done = subprocess.run([str(binaries.promtool()), *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
