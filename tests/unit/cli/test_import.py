"""``sluice import`` writes files that people go on to edit."""

from __future__ import annotations

import io
from pathlib import Path

import pytest

from sluice.cli.import_run import run_strimzi

TOPIC = """\
apiVersion: kafka.strimzi.io/v1
kind: KafkaTopic
metadata: {name: orders}
spec: {partitions: 3, replicas: 1}
"""


def test_a_folder_that_has_the_files_keeps_them_all(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "strimzi.yaml").write_text(TOPIC)
    folder = tmp_path / "kafka"
    assert run_strimzi("demo", str(tmp_path / "strimzi.yaml"), folder, None) == 0
    (folder / "topics.yaml").write_text("edited")
    assert run_strimzi("demo", str(tmp_path / "strimzi.yaml"), folder, None) == 1
    assert (folder / "topics.yaml").read_text() == "edited"
    assert "topics.yaml exists already. Name another folder" in capsys.readouterr().err


@pytest.mark.parametrize("text", ["", "---\n# nothing\n", "apiVersion: v1\nkind: List\nitems: []\n"])
def test_input_without_objects_is_a_failure(
    text: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(text))
    assert run_strimzi("demo", "-", None, None) == 1
    assert capsys.readouterr() == ("", "found nothing to convert: the input has no KafkaTopic or KafkaUser\n")
