"""``sluice import`` writes files that people go on to edit."""

import io
import json
import os
from pathlib import Path
from typing import Any

import pytest
import yaml
from typer.testing import CliRunner

from sluice.cli.importing import run_strimzi
from sluice.cli.main import app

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
    assert "topics.yaml exists already. Choose a different directory" in capsys.readouterr().err


@pytest.mark.parametrize("text", ["", "---\n# nothing\n", "apiVersion: v1\nkind: List\nitems: []\n"])
def test_input_without_objects_is_a_failure(
    text: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
    assert run_strimzi("demo", "-", None, None) == 1
    assert capsys.readouterr() == ("", "found nothing to convert: the input contains no KafkaTopic or KafkaUser\n")


ACCENTED = TOPIC.replace("{name: orders}", "{name: orders, annotations: {owner: Zoë, sign: =}}")
AS_JSON = json.dumps(yaml.safe_load(ACCENTED.replace("=", '"="')), indent="\t")


@pytest.mark.parametrize(
    "data",
    [
        *(ACCENTED.replace("\n", "\r\n").encode(one) for one in ("utf-8", "utf-8-sig", "utf-16")),
        f"\ufeff{ACCENTED}".encode("utf-16-be"),
        f"[{AS_JSON}]".encode(),
        f'{{"kind": "Service"}}\n{AS_JSON}\n'.encode(),
    ],
)
def test_any_saving_of_a_manifest_gives_the_same_utf_8_in_any_locale(
    data: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    written = io.BytesIO()
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(data), "ascii"))
    monkeypatch.setattr("sys.stdout", io.TextIOWrapper(written, "ascii"))
    assert run_strimzi("demo", "-", None, None) == 0
    assert yaml.safe_load(written.getvalue())["metadata"]["annotations"] == {"owner": "Zoë", "sign": "="}


@pytest.mark.parametrize(
    ("data", "said"),
    [
        (TOPIC.replace("3", "{{ .Values.partitions }}").encode(), "it is a template. Render it first"),
        ((TOPIC + TOPIC.replace("orders", "bills")).encode(), "in line 7, the field metadata appears twice"),
        (b'{"kind": "KafkaTopic", "spec": {}, "spec": 1}', "the field spec appears twice"),
        (ACCENTED.encode("latin-1"), "line 3 isn't valid UTF-8"),
        (TOPIC.encode("utf-16-be"), "line 1 contains a zero byte"),
        (f"{TOPIC}...\n{TOPIC}".encode(), "in line 6, kubectl ignores the text from here"),
        (TOPIC.replace("spec", "\tspec").encode(), "line 4 isn't YAML"),
    ],
)
def test_a_file_that_cannot_be_read_is_named_with_the_cause(
    data: bytes, said: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "topic.yaml").write_bytes(data)
    assert run_strimzi("demo", str(tmp_path / "topic.yaml"), None, None) == 1
    assert said in capsys.readouterr().err


def test_a_folder_is_read_with_its_folders_and_only_files_with_topics_or_users_count(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    files = {"a/orders.yml": TOPIC, ".old/orders.yaml": TOPIC + "x: 1", "pod.yaml": "{{ x", "kustomization.yaml": ""}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    assert run_strimzi("demo", str(tmp_path), None, None) == 0
    assert "kustomization.yaml isn't applied" in capsys.readouterr().err
    (tmp_path / "bills.yaml").write_text(TOPIC.replace("orders", "{{ .name }}"))
    assert run_strimzi("demo", str(tmp_path), None, None) == 1
    out, err = capsys.readouterr()
    assert "name: orders" in out
    assert f"not written:\n  {tmp_path / 'bills.yaml'} can't be read" in err


@pytest.mark.parametrize("has_more", [True, False])
def test_linked_folders_and_templates_are_named_as_skipped(
    has_more: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    folder = tmp_path / "kafka"
    folder.mkdir()
    (folder / "shared").symlink_to(tmp_path)
    (folder / "bills.yaml.j2").write_text(TOPIC.replace("orders", "{{ name }}"))
    (folder / "pod.yaml.j2").write_text("kind: Pod")
    if has_more:
        (folder / "orders.yaml").write_text(TOPIC)
    assert run_strimzi("demo", str(folder), None, None) == (0 if has_more else 1)
    said = capsys.readouterr().err
    assert f"{folder / 'shared'} is skipped" in said
    assert f"{folder / 'bills.yaml.j2'} is skipped" in said
    assert "pod.yaml" not in said


def test_a_folder_that_cannot_be_listed_is_a_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def list_unless_closed(path: str, scandir: Any = os.scandir) -> Any:
        if Path(path).name == "closed":
            raise PermissionError(13, "Permission denied", path)
        return scandir(path)

    (tmp_path / "closed").mkdir()
    (tmp_path / "orders.yaml").write_text(TOPIC)
    monkeypatch.setattr(os, "scandir", list_unless_closed)
    assert run_strimzi("demo", str(tmp_path), None, None) == 1
    assert f"{tmp_path / 'closed'} can't be read: Permission denied" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("line", "own", "namespace", "home"),
    [
        ("team/demo", "shop", "shop", "team"),
        ("team/demo", "team", "team", None),
        ("team/demo", None, None, "team"),
        ("team/demo -n shop", "old", "shop", "team"),
        ("demo -n team", "shop", "team", None),
    ],
)
def test_objects_refer_to_a_cluster_in_another_namespace_and_stay_in_their_own(
    line: str, own: str | None, namespace: str | None, home: str | None
) -> None:
    topic = TOPIC.replace("orders", f"orders, namespace: {own}") if own else TOPIC
    result = CliRunner().invoke(app, ["import", *line.split(), "--from-strimzi", "-"], input=topic)
    body = yaml.safe_load(result.stdout)
    assert (result.exit_code, body["metadata"].get("namespace")) == (0, namespace)
    assert body["spec"]["clusterRef"] == {"name": "demo", **({"namespace": home} if home else {})}
    assert ("list namespace shop in spec.allowedNamespaces" in result.stderr) == (namespace == "shop")
