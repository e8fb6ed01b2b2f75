"""Fixtures for the tests of the test harness and of the broker image."""

from pathlib import Path

import pytest


@pytest.fixture
def scratch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The pod's scratch folder, in which its containers leave each other word."""
    folder = tmp_path / "scratch"
    folder.mkdir()
    monkeypatch.setenv("TMPDIR", str(folder))
    return folder


@pytest.fixture
def termination_message(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """What the kubelet reads when the container has ended."""
    file = tmp_path / "termination-log"
    file.touch()
    monkeypatch.setenv("KAFKA_TERMINATION_LOG", str(file))
    return file
