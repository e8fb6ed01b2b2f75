"""Phases of ``make test``: what is kept of their words, and what is said at the end."""

from pathlib import Path

import pytest

from hack import phases
from hack.phases import CLOSING, Result, report


@pytest.mark.parametrize(
    "line",
    [
        "3 passed in 36.43s",
        "2 failed, 1 passed, 9 deselected in 39.05s",
        "===== 1 failed, 8 passed, 218 warnings in 3.86s =====",
        "12 passed, 2 skipped in 62.01s (0:01:02)",
    ],
)
def test_closing_lines_of_pytest_are_kept(line: str) -> None:
    assert CLOSING.match(line)


@pytest.mark.parametrize(
    "line", ["3 files passed to ruff", "localhost/sluice/operator: built in 3 s", "passed in 3.0s"]
)
def test_other_lines_are_not(line: str) -> None:
    assert not CLOSING.match(line)


def test_a_failed_phase_is_named_with_where_to_look(capsys: pytest.CaptureFixture[str]) -> None:
    passed = Result("check", 61.2, 0, ["500 passed in 20.00s"])
    report([passed, Result("e2e SUITE=keys", 30, 2, ["1 failed in 29.00s"])])
    said = capsys.readouterr().out
    assert "`make e2e SUITE=keys` failed. All it said: artifacts/logs/e2e-keys.log" in said
    assert said.rstrip().splitlines()[-2:] == ["check: 500 passed in 20.00s", "e2e: 1 failed in 29.00s"]


@pytest.fixture
def logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(phases, "LOGS", tmp_path)
    return tmp_path


def test_phases_side_by_side_say_which_line_is_whose(
    logs: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    tree = tmp_path / "tree"
    tree.mkdir()
    (tree / "Makefile").write_text("slow:\n\t@sleep 0.2; echo built\nimages:\n\t@echo 3 passed in 1.0s; exit 3\n")
    monkeypatch.setattr(phases, "ROOT", tree)
    slow, images = phases.run_phases(["slow", "images"])
    said = capsys.readouterr().out.splitlines()
    assert "slow   │ built" in said
    assert "images │ 3 passed in 1.0s" in said
    assert (slow.code, slow.closing) == (0, [])
    assert (images.code, images.closing) == (2, ["3 passed in 1.0s"])
    assert (logs / "slow.log").read_text() == "built\n"


def test_the_report_names_each_failed_test(
    logs: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    failed = "FAILED e2e/test_keys.py::test_rotation - assert not refused"
    lines = ["ERROR    sluice:reconciler.py:7 a line of a captured log", failed, "1 failed in 1.0s"]
    (tmp_path / "Makefile").write_text("e2e:\n" + "".join(f"\t@echo '{line}'\n" for line in lines) + "\t@exit 1\n")
    monkeypatch.setattr(phases, "ROOT", tmp_path)
    report(phases.run_phases(["e2e"]))
    assert capsys.readouterr().out.splitlines()[-3:] == ["", f"e2e: {failed}", "e2e: 1 failed in 1.0s"]
