"""What ``make test``, the suites and CI run, leave out, remove, and say at their end."""

import json
import os
import signal
import subprocess
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from hack import ci, run_suites
from hack.cache import ROOT
from hack.phases import Result
from hack.suites import BY_NAME, CORE, SIMULATION, SUITES

NAMES = [suite.name for suite in SUITES]


class PlayedPhases:
    """Phases that note that they ran, on a clock of their own. A suite takes the minutes that the table says."""

    def __init__(self):
        self.ran, self.nodes, self.failing, self.now = [], {}, set(), 1000.0

    def __call__(self, names):
        self.ran += names
        if (suite := BY_NAME.get(names[0].partition("SUITE=")[2])) and suite.name not in self.nodes:
            self.nodes[suite.name] = os.environ.get("NODES")
            self.now += 60 * suite.minutes
        return [Result(name, 1, int(name in self.failing), []) for name in names]


@pytest.fixture
def phases(tmp_path, monkeypatch):
    played = PlayedPhases()
    monkeypatch.setattr(run_suites, "run_phases", played)
    monkeypatch.setattr(run_suites, "cluster_runs", lambda: False)
    monkeypatch.setattr(run_suites, "TIMES", tmp_path / "times.json")
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(run_suites, "time", SimpleNamespace(time=lambda: played.now, monotonic=lambda: played.now))
    with patch.dict(os.environ, SLUICE_BEGUN="1000"):
        for name in ("KEEP", "NODES", "SLUICE_CLUSTER"):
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
    minutes = 30 + BY_NAME["core"].minutes
    assert f"make test took {minutes:.1f} minutes; its budget on two cores is 25: OVER" in capsys.readouterr().out
    assert json.loads(run_suites.TIMES.read_text())["minutes"] == pytest.approx(minutes)


def test_make_test_all_runs_all_levels_whole(phases, capsys):
    assert run_suites.main("all") == 0
    assert phases.ran == ["check", "binaries", "images", "unit SUITE=simulation", "integration", "e2e", "cluster-down"]
    assert os.environ["NODES"] == "3"
    assert "its budget on two cores is 100\n" in capsys.readouterr().out


def test_a_mistyped_suite_is_refused_with_those_that_exist(phases, capsys):
    assert run_suites.main("replays") == 2
    assert "there is no suite replays: take replay, " in capsys.readouterr().err


def test_each_suite_is_the_first_in_some_turn():
    assert [ci.order_suites(turn, [])[0].name for turn in range(len(SUITES))] == NAMES


@pytest.mark.parametrize(
    ("changed", "first"),
    [
        ("operator/sluice/engine/group/lag_meter.py", "groups"),
        ("tests/integration/retention/test_holds.py", "retention"),
        ("e2e/test_chaos.py", "failover"),
        ("tests/integration/cert_manager/go.mod", "cert-manager"),
    ],
)
def test_a_suite_whose_sources_or_tests_have_changed_comes_first_in_any_turn(changed, first):
    for turn in range(len(SUITES)):
        order = [suite.name for suite in ci.order_suites(turn, ["README.md", changed])]
        assert (order[0], sorted(order)) == (first, sorted(NAMES))


def test_recent_changes_are_those_of_the_day_up_to_the_last_commit_and_of_branches_merged_in_it(tmp_path):
    def git(hours, *arguments):
        date = f"{1_700_000_000 + hours * 3600} +0000"
        settings = os.environ | {"GIT_COMMITTER_DATE": date, "GIT_CONFIG_GLOBAL": os.devnull}
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments]
        subprocess.run(command, cwd=tmp_path, env=settings, check=True, capture_output=True)

    def commit(hours, file):
        (tmp_path / file).write_text(file)
        git(hours, "add", ".")
        git(hours, "commit", "-m", file)

    git(0, "init", "--initial-branch=main")
    commit(0, "first")
    git(1, "switch", "--create", "side")
    commit(1, "of a branch")
    git(1, "switch", "main")
    commit(75, "too old")
    commit(77, "recent")
    git(100, "merge", "side", "-m", "merge")
    assert ci.recent_changes(tmp_path)[1] == {"recent", "of a branch"}


def test_every_suite_fits_into_cis_hour_if_it_comes_first_after_the_simulation():
    before = CORE.minutes + SIMULATION.minutes
    assert [suite.name for suite in SUITES if before + suite.minutes > ci.LIMIT_MINUTES] == []


@pytest.fixture
def in_ci(phases, monkeypatch):
    monkeypatch.setattr(ci, "recent_changes", lambda _: (0, set()))
    return phases


def test_ci_begins_no_suite_that_would_end_after_an_hour_but_a_later_one_that_fits(in_ci, capsys):
    shortest = min(SUITES, key=lambda suite: suite.minutes)
    in_ci.now += 60 * (60 - shortest.minutes) - 1
    assert ci.main(0) == 0
    assert list(in_ci.nodes) == [shortest.name]
    left_out = ", ".join(name for name in (SIMULATION.name, *NAMES) if name != shortest.name)
    assert capsys.readouterr().out.endswith(f"failed:   none\nleft out: {left_out}\n")


@pytest.mark.parametrize(("code", "failing", "failed"), [(2, None, "core"), (0, "e2e SUITE=replay", "replay")])
def test_ci_goes_on_after_a_failure_and_fails(code, failing, failed, in_ci, capsys):
    in_ci.failing = {failing}
    assert ci.main(code) == 1
    assert list(in_ci.nodes)[:3] == [SIMULATION.name, *NAMES[:2]]
    passed, failures, _ = capsys.readouterr().out.splitlines()[-3:]
    assert f"{NAMES[1]} (" in passed
    assert failures.startswith(f"failed:   {failed} (")


@pytest.mark.parametrize("code", [0, 2])
def test_the_script_of_ci_calls_make_test_and_passes_its_exit_code_on(code, tmp_path):
    (tmp_path / "bin").mkdir()
    for program, ending in (("make", code), ("python", 0)):
        (tmp_path / "bin" / program).write_text(f'#!/bin/sh\necho "{program} $* CI=$CI"\nexit {ending}\n')
        (tmp_path / "bin" / program).chmod(0o755)
    settings = {"PATH": f"{tmp_path / 'bin'}:{os.environ['PATH']}", "VENV": str(tmp_path)}
    said = subprocess.run(["bash", ROOT / ".ci" / "run"], env=settings, capture_output=True, text=True, check=True)
    assert said.stdout.splitlines() == ["make test CI=true", f"python -m hack.ci {code} CI=true"]
