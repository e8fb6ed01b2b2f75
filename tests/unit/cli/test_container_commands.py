"""The image's entrypoint runs the commands of the Jobs that the operator creates, and exits with their codes."""

import runpy
import signal
import subprocess
import sys
from pathlib import Path
from unittest.mock import Mock

import pytest

from harness.builds.cache import ROOT
from sluice.manifests.archives import writer_program
from sluice.worker.errors import ExitCode

ENTRYPOINT = str(ROOT / "operator_image" / "entrypoint")
LIST_MODULES = f"""
import atexit, runpy, sys
atexit.register(lambda: print(*sys.modules, file=sys.stderr))
runpy.run_path({ENTRYPOINT!r})
"""


@pytest.mark.parametrize("bucket_secret", [None, "bucket"])
def test_the_command_of_an_archive_writers_job_starts_the_writer(monkeypatch, bucket_secret):
    _, *words = writer_program(Mock(), 1, "0" * 64, bucket_secret).command
    main = Mock(return_value=ExitCode.STOPPED)
    monkeypatch.setattr("sluice.worker.archiver.process.main", main)
    monkeypatch.setattr(sys, "argv", ["sluice", *words])
    monkeypatch.setattr(sys, "excepthook", sys.excepthook)  # Typer replaces it
    monkeypatch.setattr(signal, "signal", Mock())  # the entrypoint's handler would stay in the process of the tests

    with pytest.raises(SystemExit) as ended:
        runpy.run_path(ENTRYPOINT)

    assert ended.value.code == ExitCode.STOPPED
    options = dict(zip(words[1::2], words[2::2], strict=True))
    paths = [Path(options[flag]) for flag in ("--plan", "--credentials", "--topics")]
    main.assert_called_once_with(*paths, Path(options["--bucket"]) if bucket_secret else None, "0" * 64)


@pytest.mark.parametrize(
    ("command", "own_module", "other_module"),
    [
        ("archive-worker --topics t", "sluice.worker.archiver.fetch_and_commit_loop", "sluice.worker.assignment"),
        ("replay-worker --shard 0", "sluice.worker.assignment", "sluice.worker.archiver.fetch_and_commit_loop"),
    ],
)
def test_a_worker_loads_only_its_own_code_and_exits_if_its_plan_is_missing(tmp_path, command, own_module, other_module):
    words = [*command.split(), "--plan", "absent", "--credentials", "c"]
    done = subprocess.run([sys.executable, "-c", LIST_MODULES, *words], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == ExitCode.BAD_PLAN, done.stderr
    loaded = set(done.stderr.split())
    assert own_module in loaded
    assert not loaded & {other_module, "sluice.api.base", "botocore", "kubernetes", "kopf"}
