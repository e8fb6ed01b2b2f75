"""An archive's writer starts without Typer, and reads its Job's command as Typer does."""

from __future__ import annotations

import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from sluice.cli import container_start
from sluice.cli.main import app
from sluice.manifests.archives import writer_program
from sluice.worker.errors import ExitCode

REQUIRED = ["archive-worker", "--plan", "absent", "--credentials", "c", "--topics", "t"]


@pytest.mark.parametrize("bucket_secret", [None, "bucket"])
def test_the_jobs_command_starts_the_same_writer_as_through_typer(monkeypatch, bucket_secret):
    _, *words = writer_program(Mock(), 1, "0" * 64, bucket_secret).command
    main = Mock(return_value=15)
    monkeypatch.setattr("sluice.worker.archiver.process.main", main)
    monkeypatch.setattr(container_start, "gc", SimpleNamespace(disable=Mock(), freeze=Mock(), enable=Mock()))
    monkeypatch.setattr(sys, "argv", ["sluice", *words])
    with pytest.raises(SystemExit) as ended:
        container_start.run_command()
    container_start.gc.enable.assert_called_once()
    assert ended.value.code == CliRunner().invoke(app, words).exit_code == 15
    direct, through_typer = main.call_args_list
    assert direct == through_typer


@pytest.mark.parametrize(
    "words",
    [
        [],
        ["version"],
        ["replay-worker", *REQUIRED[1:]],
        REQUIRED[:-2],
        [*REQUIRED, "--help"],
        [*REQUIRED, "--unknown", "x"],
        [*REQUIRED, "--bucket=b", "--plan-sha256=0"],
    ],
)
def test_any_other_command_is_left_to_typer(words):
    assert container_start.read_writer_options(words) is None


def test_the_writer_loads_neither_typer_nor_a_replays_code(tmp_path):
    script = (
        "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr));"
        "from sluice.cli.container_start import run_command; run_command()"
    )
    done = subprocess.run([sys.executable, "-c", script, *REQUIRED], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == ExitCode.BAD_PLAN, done.stderr
    loaded = set(done.stderr.split())
    assert "sluice.worker.archiver.session" in loaded
    assert not loaded & {"typer", "pydantic", "boto3", "sluice.worker.process", "sluice.worker.assignment"}
