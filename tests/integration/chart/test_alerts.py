"""The alerts as Prometheus itself sees them: rules that it takes, and what fires when, and what doesn't."""

from __future__ import annotations

import subprocess
from pathlib import Path

from e2e.cluster.embedded import binaries
from tests.support.helm import CHART

TESTS = Path(__file__).parent / "rules" / "alerts_test.yaml"


def promtool(*arguments: str) -> None:
    done = subprocess.run([str(binaries.promtool()), *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_prometheus_takes_the_rules() -> None:
    promtool("check", "rules", "--lint=all", "--lint-fatal", str(CHART / "rules" / "alerts.yaml"))


def test_alerts_fire_when_they_should_and_at_no_other_time() -> None:
    promtool("test", "rules", str(TESTS))
