"""The cache of coverage, and the order of the tests that it selects."""

from pathlib import Path

from bench.mutants.coverage_map import CoverageMap, MeasuredCase, save_measurement
from bench.mutants.functions import list_functions
from bench.mutants.order import order_tests

SOURCE = """\
def check(size):
    if size < 0:
        return 0
    if size > 9:
        return cut(size, 9)
    return size
"""


def measure(cache: Path, **lines_by_test: list[int]) -> None:
    cases = [MeasuredCase(key, 1, {"old": sum(1 << line for line in lines)}) for key, lines in lines_by_test.items()]
    save_measurement(cache, {"old": SOURCE}, cases)


def test_a_function_is_found_after_it_has_moved_and_changed(tmp_path: Path) -> None:
    measure(tmp_path, small=[2, 4, 6], big=[2, 4, 5])
    [moved] = list_functions("new", "import os\n" + SOURCE.replace("size, 9", "\n            size, most=9\n        "))
    coverage = CoverageMap(tmp_path)

    assert coverage.find_keys(moved, [3]) == {"small", "big"}
    assert coverage.find_keys(moved, [7]) == {"big"}
    assert coverage.find_keys(moved, [9]) == {"small"}
    assert coverage.list_uncovered_lines(moved) == [4]


def test_another_function_with_the_same_name_has_no_coverage(tmp_path: Path) -> None:
    measure(tmp_path, small=[2, 4, 6])
    [other] = list_functions("other", "def check(name):\n    return name\n")

    assert CoverageMap(tmp_path).list_uncovered_lines(other) == [2]


def test_only_the_newest_measurement_of_each_existing_test_counts(tmp_path: Path) -> None:
    measure(tmp_path, changed=[2, 3], deleted=[2, 3], kept=[2, 4, 5])
    measure(tmp_path, changed=[2, 4, 6])
    [function] = list_functions("old", SOURCE)

    assert CoverageMap(tmp_path, {"changed", "kept"}).list_uncovered_lines(function) == [3]


def test_earlier_catchers_run_first_and_then_the_quick_tests_of_the_same_subject() -> None:
    seconds = {
        "simulation/test_histories.py::test_seed": 20,
        "user/test_logins.py::test_login": 0.1,
        "topic/test_deletion.py::test_slow": 1,
        "topic/test_deletion.py::test_quick": 0.1,
        "group/test_lag.py::test_catcher": 5,
    }
    ordered = order_tests("sluice.topic.deletion:run", seconds, {"group/test_lag.py::test_catcher"})

    assert [name.rpartition("_")[2] for name in ordered] == ["catcher", "quick", "slow", "login", "seed"]
