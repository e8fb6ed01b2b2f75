"""What ``make test``, the suites and CI run, leave out, remove, and say at their end."""

import json
import os
import signal
import subprocess
from collections import Counter, defaultdict
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from hack import ci, run_suites
from hack.phases import Result
from hack.suites import BY_NAME, PARTS
from harness.builds.cache import ROOT

NAMES = [part.name for part in PARTS]


class PlayedPhases:
    """Phases that note that they ran, on a clock of their own. A suite's first phase takes all of its ``minutes``."""

    def __init__(self):
        self.ran = []
        self.nodes = {}
        self.failing = set()
        self.minutes = defaultdict(lambda: 10, {"cluster-down": 1})
        self.now = 1000.0

    def __call__(self, names, deadline):
        self.ran += names
        suite = names[0].partition("SUITE=")[2]
        if suite in BY_NAME and suite not in self.nodes:
            self.nodes[suite] = os.environ.get("NODES")
            self.now += 60 * self.minutes[suite]
        elif names == ["cluster-down"] and deadline is not None:
            self.now += 60 * self.minutes["cluster-down"]
        stopped = deadline is not None and self.now > deadline
        if stopped:
            self.now = deadline
        return [Result(name, 1, int(name in self.failing), [], stopped=stopped) for name in names]


@pytest.fixture
def phases(tmp_path, monkeypatch):
    played = PlayedPhases()
    monkeypatch.setattr(run_suites, "run_phases", played)
    monkeypatch.setattr(run_suites, "cluster_runs", lambda: False)
    monkeypatch.setattr(run_suites, "TIMES", tmp_path / "times.json")
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(run_suites, "time", SimpleNamespace(time=lambda: played.now, monotonic=lambda: played.now))
    with patch.dict(os.environ, SLUICE_BEGUN="1000"):
        for name in ("KEEP", "NODES", "SLUICE_CLUSTER", "SLUICE_STOP_MINUTE"):
            os.environ.pop(name, None)
        yield played


BUILT = ["check", "binaries", "e2e-images"]
TESTED = [*BUILT, "integration SUITE=core", "e2e SUITE=core"]


@pytest.mark.parametrize(
    ("before", "failing", "code", "ran"),
    [
        (False, None, 0, [*TESTED, "cluster-down"]),
        (True, None, 0, TESTED),
        (False, "check", 1, BUILT),
        (False, "binaries", 1, BUILT),
        (False, "e2e SUITE=core", 1, [*TESTED, "cluster-down"]),
        (True, "e2e SUITE=core", 1, TESTED),
        (False, "cluster-down", 1, [*TESTED, "cluster-down"]),
    ],
)
def test_a_cluster_is_removed_at_the_end_only_if_this_run_made_it(before, failing, code, ran, phases, monkeypatch):
    phases.failing = {failing}
    monkeypatch.setattr(run_suites, "cluster_runs", lambda: before)
    assert run_suites.main("core") == code
    assert phases.ran == ran


def test_a_cluster_that_is_kept_has_the_three_nodes_that_later_suites_need(phases):
    os.environ["KEEP"] = "1"
    assert run_suites.main("core") == 0
    assert (phases.ran, phases.nodes) == (TESTED, {"core": "3"})


def test_a_suites_scenarios_run_also_if_its_integration_tests_fail(phases):
    phases.failing = {"integration SUITE=keys"}
    assert run_suites.main("keys") == 1
    assert (phases.ran, phases.nodes) == (["integration SUITE=keys", "e2e SUITE=keys", "cluster-down"], {"keys": "3"})


def test_the_simulation_needs_no_servers(phases):
    assert run_suites.main("simulation") == 0
    assert phases.ran == ["unit SUITE=simulation"]


def test_a_suite_without_scenarios_needs_no_kubernetes(phases):
    assert run_suites.main("cert-manager") == 0
    assert phases.ran == ["integration SUITE=cert-manager"]


def test_make_test_tells_its_time_beside_its_budget_and_is_not_failed_by_it(phases, capsys):
    phases.now += 60 * 30
    assert run_suites.main("core") == 0
    minutes = 30 + phases.minutes["core"]
    assert f"make test took {minutes:.1f} minutes; its budget on two cores is 25: OVER" in capsys.readouterr().out
    assert json.loads(run_suites.TIMES.read_text())["minutes"] == pytest.approx(minutes)


def test_make_test_all_runs_all_levels_whole(phases, capsys):
    assert run_suites.main("all") == 0
    assert phases.ran == ["check", "binaries", "images", "unit SUITE=simulation", "integration", "e2e", "cluster-down"]
    assert os.environ["NODES"] == "3"
    assert capsys.readouterr().out.endswith("make test-all took 10.0 minutes\n")


def test_a_mistyped_suite_is_refused_with_those_that_exist(phases, capsys):
    assert run_suites.main("replays") == 2
    assert "there is no suite or part replays: choose archive, " in capsys.readouterr().err


def test_a_part_runs_alone_by_its_name(phases):
    assert run_suites.main("replay-workers") == 0
    assert phases.ran == ["integration SUITE=replay-workers"]


def test_make_test_fails_if_it_is_stopped_and_still_removes_its_cluster(phases, capsys):
    os.environ["SLUICE_STOP_MINUTE"] = "80"
    phases.minutes["core"] = 100
    assert run_suites.main("core") == 1
    assert phases.ran[-1] == "cluster-down"
    assert "make test was stopped after 81.0 minutes" in capsys.readouterr().out


@pytest.fixture
def run_ci(phases, monkeypatch, capsys):
    """Run the rest of CI from this minute on. Returns its exit code, and the entries of its last three lines."""
    os.environ["SLUICE_STOP_MINUTE"] = "80"

    def run(minute, code_of_test=0):
        phases.now = 1000 + 60 * minute
        phases.nodes.clear()
        code = ci.main(code_of_test)
        lines = [line.partition(":") for line in capsys.readouterr().out.splitlines()[-3:]]
        return code, {title: entries.strip().split(", ") for title, _, entries in lines}

    monkeypatch.setattr(ci, "read_commit", lambda: "a commit")
    return run


@pytest.fixture
def keys_first(monkeypatch):
    parts = sorted(PARTS, key=lambda part: part.name != "keys")
    monkeypatch.setattr(ci, "shuffle_parts", lambda _: parts)


def test_a_commit_has_one_order_of_all_parts():
    commit = ci.read_commit()
    assert ci.shuffle_parts(commit) == ci.shuffle_parts(commit)
    assert sorted(part.name for part in ci.shuffle_parts(commit)) == sorted(NAMES)


@pytest.mark.parametrize("slowness", [1, 1.6], ids=["usual computer", "slow computer"])
def test_long_and_short_parts_start_about_equally_often(slowness, phases, run_ci, monkeypatch):
    for index, name in enumerate(NAMES):
        phases.minutes[name] = slowness * (2 + index % 12)
    monkeypatch.setattr(run_suites, "report", lambda _: None)
    started = Counter()
    for commit in range(1500):
        monkeypatch.setattr(ci, "read_commit", lambda commit=commit: f"{commit:040x}")
        run_ci(30 * slowness)
        started.update(name for name in phases.nodes if name != "simulation")
    average = started.total() / len(NAMES)
    assert [name for name in NAMES if not 0.5 * average < started[name] < 1.5 * average] == []


@pytest.mark.parametrize(("minute", "parts"), [(22, 4), (23, 3), (52, 1), (53, 0), (69, 0)])
def test_ci_runs_the_simulation_and_then_the_parts_that_should_finish_by_minute_72(minute, parts, run_ci):
    order = [part.name for part in ci.shuffle_parts("a commit")]
    code, lines = run_ci(minute)
    assert code == 0
    assert [entry.split()[0] for entry in lines["passed"]] == ["core", "simulation", *order[:parts]]
    assert lines["failed"] == ["none"]
    assert lines["not run"] == order[parts:]


def test_a_part_that_still_runs_at_minute_80_is_listed_as_not_run(phases, run_ci, keys_first):
    phases.minutes["keys"] = 60
    code, lines = run_ci(30)
    assert code == 0
    assert phases.ran == ["unit SUITE=simulation", "integration SUITE=keys"]
    assert lines["passed"] == ["core (30.0 min)", "simulation (10.0 min)"]
    assert lines["not run"][0] == "keys (stopped after 40.0 min)"
    assert len(lines["not run"]) == len(PARTS)


def test_a_part_that_had_a_failure_before_it_was_stopped_fails_the_run(phases, run_ci, keys_first):
    phases.minutes["keys"] = 60
    phases.failing = {"integration SUITE=keys"}
    code, lines = run_ci(30)
    assert code == 1
    assert lines["failed"] == ["keys (stopped after 40.0 min)"]


def test_nothing_starts_after_a_make_test_that_was_stopped(phases, run_ci):
    code, lines = run_ci(82, code_of_test=2)
    assert code == 1
    assert phases.ran == []
    assert lines["failed"] == ["core (82.0 min)"]
    assert lines["not run"][0] == "simulation"


def test_a_slow_removal_of_the_cluster_is_stopped_before_minute_85_and_listed(phases, run_ci, keys_first):
    phases.minutes["cluster-down"] = 60
    code, lines = run_ci(52)
    assert code == 0
    assert "cluster-down (stopped after 0.0 min)" in lines["not run"]
    assert phases.now == 1000 + 60 * 84.5


@pytest.mark.parametrize(("code", "failing", "failed"), [(2, None, "core"), (0, "e2e SUITE=keys", "keys")])
def test_ci_continues_after_a_failure_and_fails(code, failing, failed, phases, run_ci, keys_first):
    phases.failing = {failing}
    code_of_ci, lines = run_ci(22, code)
    assert code_of_ci == 1
    assert len(phases.nodes) == 5
    assert [entry.split()[0] for entry in lines["failed"]] == [failed]


@pytest.mark.parametrize("code", [0, 2])
def test_the_script_of_ci_calls_make_test_and_passes_its_exit_code_on(code, tmp_path):
    (tmp_path / "bin").mkdir()
    for program, ending in (("make", code), ("python", 0)):
        (tmp_path / "bin" / program).write_text(
            f'#!/bin/sh\necho "{program} $* CI=$CI $SLUICE_STOP_MINUTE"\nexit {ending}\n'
        )
        (tmp_path / "bin" / program).chmod(0o755)
    settings = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "VENV": str(tmp_path)}
    said = subprocess.run(["bash", ROOT / ".ci" / "run"], env=settings, capture_output=True, text=True, check=True)
    assert said.stdout.splitlines() == ["make test CI=true 80", f"python -m hack.ci {code} CI=true 80"]
