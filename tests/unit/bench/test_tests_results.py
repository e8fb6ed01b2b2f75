"""The sum of the suites is recorded only when each suite has been measured, and the page shows what is recorded."""

import json
import re
import subprocess

import pytest

from bench.tests import __main__ as benchmark
from bench.tests.results import SUM, add_up, record_suite
from hack.suites import EVERY_SUITE
from harness.builds.cache import ROOT

NAMES = [suite.name for suite in EVERY_SUITE]


@pytest.fixture
def file(tmp_path):
    return tmp_path / "tests.json"


def test_there_is_no_sum_until_the_last_suite_is_measured_and_a_repeated_suite_counts_once(file):
    for name in NAMES[:-1]:
        record_suite(file, name, {"minutes": 2})
    results = json.loads(file.read_text())
    assert results["figures"][SUM] is None
    assert results["all_suites"]["not_measured"] == NAMES[-1:]

    record_suite(file, NAMES[-1], {"minutes": 2})
    record_suite(file, NAMES[0], {"minutes": 2.5})
    results = json.loads(file.read_text())
    assert results["figures"][SUM] == 2 * len(NAMES) + 0.5
    assert results["all_suites"]["not_measured"] == []


def test_a_sum_from_two_computers_lists_both_processors():
    runs = {
        f"suite {name}": {"measured": {"minutes": 1}, "machine": {"processor": "Xeon" if name == "keys" else "EPYC"}}
        for name in NAMES
    }
    assert add_up({"figures": {}, **runs})["all_suites"]["processors"] == ["EPYC", "Xeon"]


def test_a_suite_that_fails_isnt_recorded_and_the_next_one_still_runs(file, monkeypatch):
    def time_target(target, *_):
        if target == "test-keys":
            raise subprocess.CalledProcessError(2, target)
        return {"minutes": 1}

    monkeypatch.setattr(benchmark, "cluster_runs", lambda: False)
    monkeypatch.setattr(benchmark, "time_target", time_target)
    assert benchmark.main(["--only", "keys", "--only", "docs", "--output", str(file)]) == 1
    missing = json.loads(file.read_text())["all_suites"]["not_measured"]
    assert missing == [name for name in NAMES if name != "docs"]


def test_the_page_shows_the_recorded_sum_with_its_processors_or_that_there_is_none():
    results = json.loads(benchmark.RESULTS.read_text())
    page = (ROOT / "bench" / "README.md").read_text(encoding="utf-8")
    row = re.search(rf"^\| `{SUM}` \| ([^|]+) \| ([^|]+) \|", page, re.MULTILINE)
    if results["figures"][SUM] is None:
        assert row[2] == "Not measured yet"
    else:
        assert float(row[2]) == results["figures"][SUM]
        assert [name for name in results["all_suites"]["processors"] if name not in row[1]] == []
