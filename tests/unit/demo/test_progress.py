"""A run that fails says which step it was, why, and how to see more."""

import io
import sys
from pathlib import Path

import pytest
from rich.console import Console

from demo.__main__ import explain
from demo.progress import StepFailedError, Steps


@pytest.fixture
def console() -> Console:
    return Console(file=io.StringIO(), width=200)


def said(console: Console) -> str:
    assert isinstance(console.file, io.StringIO)
    return console.file.getvalue()


def test_a_failed_step_is_named_with_the_last_output_of_its_command(
    console: Console, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SLUICE_STATE", str(tmp_path / "none"))
    steps = Steps(console, tmp_path, 10)
    with steps.step("Kubernetes") as step:
        step.result("v1")
    script = "print('first'); print('no space left on device'); raise SystemExit(3)"
    with pytest.raises(StepFailedError) as failure, steps.step("Images") as step:
        step.command([sys.executable, "-c", script])
    explain(console, failure.value)
    text = said(console)
    assert "✓  1/10 Kubernetes" in text
    assert "✗  2/10 Images" in text
    assert "The step “Images” failed:" in text
    assert "ended with 3" in text
    assert "no space left on device" in text
    assert str(failure.value.log) in text
    assert "first" in failure.value.log.read_text()


def test_what_a_step_does_is_said_now_and_then_where_there_is_no_terminal(
    console: Console, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("demo.progress._HEARTBEAT", 0.0)
    with Steps(console, tmp_path, 1).step("Images") as step:
        step.say("building")
        step.say("building")
        step.say("loading")
    text = said(console)
    assert text.count("building") == 1
    assert "loading" in text
