"""Every test is in a suite, the table names only what exists, and CI fails on a skip that it doesn't list."""

import json
import os
import subprocess
import sys
from fnmatch import filter as matching

import pytest

from hack.suites import BY_NAME, CORE, EVERY_SUITE, LEVELS, PARTS, SIMULATION, SKIPS, SUITES, names_test
from harness.builds.cache import ROOT

FILES = [
    str(path.relative_to(ROOT))
    for top in ROOT.iterdir()
    if not top.name.startswith(".") and top.name not in ("artifacts", "build") and not (top / "pyvenv.cfg").exists()
    for path in (top, *top.rglob("*"))
    if path.is_file() and "__pycache__" not in path.parts
]
NAMES = [name for suite in EVERY_SUITE for name in suite.tests]


def list_owners(test, suites):
    return [suite.name for suite in suites if suite.has(test)]


def run_pytest(*arguments, folder=ROOT, **settings):
    inherited = {name: value for name, value in os.environ.items() if name != "CI"}
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *arguments]
    return subprocess.run(command, cwd=folder, env=inherited | settings, capture_output=True, text=True)


@pytest.mark.timeout(600)  # it imports all slow tests, and so finds their broken imports, too
def test_every_slow_test_is_in_one_suite_and_one_part_and_every_name_in_the_table_is_of_a_test():
    done = run_pytest("--collect-only", *LEVELS.values())
    assert done.returncode == 0, done.stdout
    tests = [line for line in done.stdout.splitlines() if line.startswith(tuple(LEVELS.values())) and "::" in line]
    for suites in (EVERY_SUITE, (CORE, *PARTS)):
        misplaced = [test for test in tests if len(list_owners(test, suites)) != 1]
        assert misplaced == [], "add them to a suite in hack/suites.py"
    names = [*NAMES, *(name for names in SKIPS.values() for name in names)]
    assert [name for name in names if not any(names_test(name, test) for test in (*tests, *FILES))] == []


def test_no_file_of_tests_lies_where_no_suite_looks():
    files = matching(FILES, "*/test_*.py") + matching(FILES, "test_*.py")
    assert len(files) > 300
    assert [file for file in files if not any(suite.may_have(file) for suite in EVERY_SUITE)] == []
    assert [name for name in NAMES if not name.startswith(("tests/unit/", *LEVELS.values()))] == []


def test_only_the_two_suites_that_run_unit_tests_have_any():
    assert [name for suite in SUITES for name in suite.tests if name.startswith("tests/unit/")] == []
    assert SIMULATION.levels == []


def test_no_two_suites_have_the_same_name_of_tests():
    assert sorted(NAMES) == sorted(set(NAMES))


def test_no_part_has_the_name_of_another_part_or_suite():
    names = [suite.name for whole in EVERY_SUITE for suite in (whole, *whole.parts)]
    assert sorted(names) == sorted(BY_NAME)


def test_make_prints_the_suites_for_the_hosted_workflow_without_the_python_environment(tmp_path):
    command = ["make", "--no-print-directory", "suites", f"VENV={tmp_path / 'missing'}"]
    printed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    assert json.loads(printed) == ["core", "simulation", *(suite.name for suite in SUITES)]
    assert not (tmp_path / "missing").exists()


@pytest.mark.parametrize(
    ("test", "suite"),
    [
        ("tests/unit/plan/test_new.py::test_it", "core"),
        ("tests/unit/engine/topic/test_new.py::test_it", "simulation"),
        ("tests/integration/cluster/test_new.py::test_it", "cluster"),
        ("tests/integration/cluster/test_leaders.py::test_it", "failover"),
        ("tests/integration/replay/test_rewind.py::test_a_time_rewind_runs_once_and_can_be_undone[utc]", "core"),
        ("tests/integration/replay/test_rewind.py::test_a_time_rewind_runs_once_and_can_be_undone_again", "replay"),
        ("tests/integration/unheard_of/test_new.py::test_it", None),
        ("e2e/test_new.py::test_it", None),
    ],
)
def test_a_test_belongs_to_the_suite_that_names_it_most_closely(test, suite):
    assert list_owners(test, EVERY_SUITE) == ([suite] if suite else [])


def test_two_suites_that_share_a_file_get_each_of_its_tests_once(tmp_path):
    for file, tests in {"rewind": ["a_time_rewind_runs_once_and_can_be_undone", "other"], "new": ["new"]}.items():
        path = tmp_path / f"tests/integration/replay/test_{file}.py"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"def test_{test}(): ...\n" for test in tests))

    def collected(suite):
        said = with_the_plugin(tmp_path, "--collect-only", f"--suite={suite}").stdout
        return {line.partition("::test_")[2] for line in said.splitlines() if "::" in line}

    assert collected(CORE.name) == {"a_time_rewind_runs_once_and_can_be_undone"}
    assert collected("replay") == {"other", "new"}
    assert collected("replay-jobs") == {"other", "new"}
    assert collected("replay-workers") == set()


def with_the_plugin(folder, *arguments, **settings):
    own = {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "SLUICE_STATE": str(folder / "state")}
    return run_pytest("-q", "-p", "tests.support.suites", *arguments, folder=folder, **own, **settings)


SKIPPING = "import pytest\ndef test_it(): pytest.skip('no such program')\n"


@pytest.mark.parametrize(
    ("file", "text", "settings", "fails"),
    [
        ("test_any.py", SKIPPING, {}, False),
        ("test_any.py", SKIPPING, {"CI": "true"}, True),
        ("test_any.py", "import pytest\npytest.importorskip('no_such_module')\n", {"CI": "true"}, True),
        ("test_any.py", "import pytest\n@pytest.mark.xfail\ndef test_it(): 1 / 0\n", {"CI": "true"}, True),
        ("e2e/test_dashboards.py", SKIPPING, {"CI": "true", "SLUICE_CLUSTER": "kind"}, False),
        ("e2e/test_dashboards.py", SKIPPING, {"CI": "true", "SLUICE_CLUSTER": "embedded"}, True),
    ],
    ids=["outside of CI", "not listed", "a whole file", "an expected failure", "listed", "listed for other machines"],
)
def test_in_ci_a_skip_fails_unless_it_is_listed_for_such_a_machine(file, text, settings, fails, tmp_path):
    (tmp_path / file).parent.mkdir(exist_ok=True)
    (tmp_path / file).write_text(text)
    done = with_the_plugin(tmp_path, **settings)
    assert (done.returncode != 0, "CI allows only the skips" in done.stdout) == (fails, fails), done.stdout
