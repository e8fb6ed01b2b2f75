"""A benchmark runs the previous release in turns with the current code, and compares their medians."""

import subprocess
import sys
from pathlib import Path

import pytest

from bench.earlier_release import (
    CURRENT,
    ReleaseComparison,
    compare_with_release,
    find_checkout,
    make_environment,
    take_turns,
)
from harness.scenarios.environment import ROOT
from harness.scenarios.releases import PREVIOUS, is_known
from sluice import __version__

PROGRAM = "import bench, sluice; print(sluice.__version__, sluice.__file__, bench.__file__, sep='\\n')"
MEASURED_PROGRAMS = (
    "bench.archive.year_plan",
    "bench.balance.planning",
    "bench.objects.operator",
    "bench.production.timed_operator",
    "bench.replay.worker",
)
NEEDS_RELEASE = pytest.mark.skipif(not is_known(PREVIOUS), reason="a shallow clone doesn't have the release")


@pytest.mark.parametrize(
    ("code", "version"), [(CURRENT, __version__), pytest.param(PREVIOUS, "0.6.0", marks=NEEDS_RELEASE)]
)
def test_a_process_imports_the_selected_package_and_the_current_benchmarks(code, version, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT / "operator"))
    output = subprocess.check_output(
        [sys.executable, "-c", PROGRAM], env=make_environment(code), cwd=tmp_path, text=True
    )
    imported, package, benchmarks = output.splitlines()
    assert imported == version
    assert Path(package) == find_checkout(code) / "operator" / "sluice" / "__init__.py"
    assert Path(benchmarks) == ROOT / "bench" / "__init__.py"


def test_the_order_is_reversed_after_each_round():
    assert "".join(take_turns("abc", 3)) == "abccbaabc"


def test_the_ratio_compares_medians_so_that_one_disturbed_run_does_not_count():
    seconds = {PREVIOUS: iter([2, 2.5, 1]), CURRENT: iter([3, 30, 2.9])}
    comparison = compare_with_release(lambda code: {"seconds": next(seconds[code])})
    assert (comparison.median("seconds"), comparison.median("seconds", PREVIOUS)) == (3, 2)
    assert comparison.ratio("seconds") == 1.5
    assert ReleaseComparison(**comparison.as_json()) == comparison


@NEEDS_RELEASE
def test_the_measured_programs_import_only_names_that_the_previous_release_has(tmp_path):
    program = f"import {', '.join(MEASURED_PROGRAMS)}"

    ended = subprocess.run(
        [sys.executable, "-c", program], env=make_environment(PREVIOUS), cwd=tmp_path, capture_output=True, text=True
    )

    assert ended.returncode == 0, ended.stderr
